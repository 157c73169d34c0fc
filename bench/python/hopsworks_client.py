"""The unmodified Hopsworks client against a running service. Started by hopsworks-client.test.ts."""

import json
import os
import random
import tempfile
import unittest
import zipfile
from pathlib import Path

import hopsworks
from hopsworks_common.client.exceptions import DatasetException, RestAPIError
from hopsworks_common.core.tag_schemas_api import TagSchemasApi

SERVICE = json.loads(os.environ["HOPBINE_SERVICE"])
MIB = 1024 * 1024


def login(user, project=None):
    return hopsworks.login(
        host=SERVICE["host"],
        port=SERVICE["port"],
        project=project,
        api_key_value=SERVICE["keys"][user],
        hostname_verification=True,
        trust_store_path=SERVICE["authority"],
        cert_folder=os.path.abspath("certificates"),
        engine="python",
    )


def setUpModule():
    login("admin")
    TagSchemasApi().create("origin", {"type": "object", "properties": {"year": {"type": "integer"}}})
    for user, project in (("ada", "genomes"), ("bob", "clinic")):
        login(user)
        hopsworks.create_project(project, description=f"Work of {user}")


class Case(unittest.TestCase):
    def setUp(self):
        self.project = login("ada", "genomes")
        self.files = self.project.get_dataset_api()
        self.local = Path(tempfile.mkdtemp(dir=os.getcwd()))
        self.folder = f"Resources/{self.local.name}"
        self.files.mkdir(self.folder)

    def put(self, name, content, folder=None, **options):
        (self.local / name).write_bytes(content)
        return self.files.upload(str(self.local / name), folder or self.folder, **options)

    def get(self, path):
        return Path(self.files.download(path, str(self.local / "downloaded"), overwrite=True)).read_bytes()

    def refused(self, status, call, *arguments):
        with self.assertRaises(RestAPIError) as caught:
            call(*arguments)
        self.assertEqual(caught.exception.response.status_code, status)
        return caught.exception


class Projects(Case):
    def test_login_tells_the_project_and_fetches_its_certificate(self):
        self.assertEqual((self.project.name, self.project.description), ("genomes", "Work of ada"))
        pem = next(Path("certificates").rglob("client_cert.pem")).read_text()
        self.assertIn("BEGIN CERTIFICATE", pem)

    def test_a_wrong_key_is_refused(self):
        self.refused(401, login, "nobody", "genomes")

    def test_members_come_change_role_and_go(self):
        email = SERVICE["emails"]["bob"]
        member = self.project.add_member(email, "Data scientist")
        self.assertEqual((member.username, member.role), ("bob", "Data scientist"))
        member.update_role("Data owner")
        roles = {member.username: member.role for member in self.project.get_members()}
        self.assertEqual(roles, {"ada": "Data owner", "bob": "Data owner"})
        self.project.remove_member(email)
        self.assertEqual([member.username for member in self.project.get_members()], ["ada"])

    def test_a_data_scientist_cannot_take_data_out(self):
        path = self.put("weights", b"secret", "Models")
        self.project.add_member(SERVICE["emails"]["bob"], "Data scientist")
        login("bob", "genomes")
        self.addCleanup(self.project.remove_member, SERVICE["emails"]["bob"])
        self.assertEqual(self.get(self.put("train.py", b"print(1)")), b"print(1)")
        self.refused(403, self.get, path)
        self.refused(403, self.files.copy, path, f"{self.folder}/weights")
        self.refused(403, self.files.zip, path, self.folder)

    def test_an_administrator_manages_users(self):
        users = hopsworks.get_users_api()
        self.refused(403, users.get_users)
        login("admin")
        eve = users.register_user("Eve@example.org", "Eve", "van Dam")
        self.assertEqual((eve.username, eve.last_name), ("eve", "van Dam"))
        self.assertIn("/welcome#", eve.password)
        self.assertEqual(users.set_role(eve.id, "HOPS_ADMIN").roles, ["HOPS_ADMIN"])
        self.assertNotEqual(users.reject_user(eve.id).status, users.activate_user(eve.id).status)
        self.assertEqual(users.get_user_by_email("eve@example.org"), users.get_user(eve.id))
        self.assertIsNone(users.get_user(eve.id + 1000))

    def test_secrets(self):
        secrets = hopsworks.get_secrets_api()
        secrets.create_secret("token", "s3cret")
        secrets.create_secret("team", "for all", project="genomes")
        self.assertEqual(secrets.get("token"), "s3cret")
        self.assertEqual(secrets.get_secret("team", owner="ada").visibility, "PROJECT")
        self.assertEqual(sorted(secret.name for secret in secrets.get_secrets()), ["team", "token"])
        secrets.get_secret("token").delete()
        self.assertIsNone(secrets.get_secret("token"))
        login("bob", "clinic")
        self.assertIsNone(secrets.get_secret("team", owner="ada"))


class Files(Case):
    def test_25_mib_in_parallel_chunks(self):
        content = random.Random(1).randbytes(25 * MIB)
        self.assertTrue(self.get(self.put("big.bin", content)) == content)

    def test_many_tiny_chunks(self):
        content = random.Random(2).randbytes(2001)
        self.assertEqual(self.get(self.put("tiny.bin", content, chunk_size=100, simultaneous_chunks=7)), content)

    def test_an_empty_file(self):
        self.assertEqual(self.get(self.put("empty", b"")), b"")

    def test_overwrite_a_name_with_spaces_and_accents(self):
        path = self.put("a file é+#?.txt", b"first")
        with self.assertRaises(DatasetException):
            self.put("a file é+#?.txt", b"second")
        self.put("a file é+#?.txt", b"third", overwrite=True)
        self.assertEqual(self.get(path), b"third")
        self.assertEqual(self.files.list(self.folder), [f"/{path}"])
        self.assertEqual(self.files.read_content(f"/Projects/genomes/{path}").content, b"third")

    def test_list_copy_move_remove(self):
        a, b, c = (f"{self.folder}/{name}" for name in "abc")
        self.put("a", b"content")
        self.files.copy(a, b)
        self.files.move(b, c)
        self.assertEqual(self.files.list(f"/{self.folder}"), [f"/{a}", f"/{c}"])
        self.assertEqual(self.files.list(self.folder, offset=1, limit=1), [f"/{c}"])
        self.assertEqual(self.get(f"/Projects/genomes/{c}"), b"content")
        self.assertIn("/Resources", self.files.list("/"))
        self.files.remove(self.folder)
        self.assertFalse(self.files.exists(a))
        self.refused(404, self.files.remove, self.folder)

    def test_a_directory_is_uploaded_zipped_and_unzipped(self):
        (self.local / "tree/sub").mkdir(parents=True)
        (self.local / "tree/sub/é.txt").write_text("leaf")
        tree = self.files.upload(str(self.local / "tree"), self.folder)
        self.assertTrue(self.files.zip(tree, block=True))
        with zipfile.ZipFile(self.files.download(f"{tree}.zip", str(self.local))) as archive:
            self.assertEqual(archive.read("tree/sub/é.txt"), b"leaf")
        self.files.remove(tree)
        self.assertTrue(self.files.unzip(f"{tree}.zip", block=True))
        self.assertEqual(self.get(f"{tree}/sub/é.txt"), b"leaf")

    def test_tags_of_files_and_datasets(self):
        for path in (self.put("tagged", b""), "Models"):
            self.files.add(path, "origin", {"year": 2026})
            self.refused(400, self.files.add, path, "origin", {"year": "last"})
            self.assertEqual(self.files.get_tags(path), {"origin": {"year": 2026}})
            self.assertEqual(self.files.get_tags(path, "origin"), {"origin": {"year": 2026}})
            self.files.delete(path, "origin")
            self.assertEqual(self.files.get_tags(path), {})
            self.assertEqual(self.refused(404, self.files.get_tags, path, "origin").error_code, 370002)

    def test_share_and_unshare(self):
        self.assertEqual(self.files.mkdir("Reads"), "/Projects/genomes/Reads")
        self.put("one", b"ACGT", "Reads")
        self.files.share("Reads", "clinic")
        clinic = login("bob", "clinic")
        self.assertFalse(self.files.exists("genomes::Reads/one"))
        # The client has no call of its own for this step.
        hopsworks.client._get_instance()._send_request(
            "POST", ["project", clinic.id, "dataset", "genomes::Reads"], {"action": "ACCEPT"}
        )
        self.assertEqual([self.get(path) for path in self.files.list("genomes::Reads")], [b"ACGT"])
        self.refused(403, self.files.remove, "genomes::Reads/one")
        login("ada", "genomes")
        self.files.unshare("Reads", "clinic")
        self.files.chmod("Reads", "READ_ONLY")
        self.refused(403, self.files.remove, "Reads/one")
        login("bob", "clinic")
        self.refused(404, self.get, "genomes::Reads/one")


class Outcomes(unittest.TestResult):
    """Maps the name of each test to what went wrong in it, or to an empty string."""

    def __init__(self):
        super().__init__()
        self.started = []

    def startTest(self, test):
        self.started.append(test.id())

    def by_name(self):
        return dict.fromkeys(self.started, "") | {test.id(): why for test, why in self.errors + self.failures}


if __name__ == "__main__":
    outcomes = Outcomes()
    unittest.defaultTestLoader.loadTestsFromName("__main__").run(outcomes)
    Path("outcomes.json").write_text(json.dumps(outcomes.by_name()))
