// test-timeout-seconds: 600
/** A team's first day with the real commands against a real `up`; each test goes on from the one before. */
import { X509Certificate } from 'node:crypto'
import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { boastfulRequest } from '@hopbine/bench/rest/certificate-holder.ts'
import t from 'tap'
import { Installation, run } from '../testing/installation.ts'

const installation = new Installation()
t.teardown(() => installation.remove())
await installation.up(['--platform', 'on', '--certificate-hours', '2'])
const { home } = installation
const PASSWORD = 'correct horse battery\n'

/** What it printed: its results, or after a failure its sentence. Throws at any other exit code. */
async function hopbine(line: string, { input = '', code = 0 } = {}): Promise<string> {
  const ended = await run(line.split(' '), { input, env: { HOPBINE_HOME: home } })
  if (ended.code !== code) throw new Error(`hopbine ${line}: ${JSON.stringify(ended)}`)
  return (code === 0 ? ended.out : ended.err).trimEnd()
}
const fails = (line: string, code = 1) => hopbine(line, { code })
const json = async (line: string) =>
  (await hopbine(`${line} --json`)).split('\n').map(each => JSON.parse(each))

t.test('people sign in with their links, and later with their passwords', async t => {
  t.match(await fails('project list'), 'hopbine project list: nobody is signed in')
  t.match(
    await hopbine(`login ${await hopbine('admin link')}`, { input: PASSWORD }),
    /^signed in as admin until/,
  )
  for (const name of ['bob', 'ada']) {
    await hopbine(`login ${await hopbine(`user create ${name} ${name}@example.org --as admin`)}`, {
      input: PASSWORD,
    })
  }
  t.match(await hopbine('login bob', { input: 'wrong\n', code: 1 }), /password/)
  t.match(await fails('login bob', 2), /standard input/)
  t.match(await hopbine('user whoami'), /^ada +ada@example.org +active$/m)
  t.match(await json('user set bob --full-name Robert --unlock --as admin'), [
    { fullName: 'Robert', isAdmin: false },
  ])
  t.equal(statSync(join(home, 'logins/ada/login.json')).mode & 0o777, 0o600)
})

t.test('files of a project are put, moved to the trash, and bound by its quota', async t => {
  await hopbine('project create lab')
  await hopbine('dataset create lab genomes --searchable yes --description Reads\u001b[2J')
  await hopbine('fs --project lab -put - genomes/a', { input: 'ACGT' })
  await hopbine('fs --project LAB -cp genomes/a genomes/b')
  const { trash } = JSON.parse(await hopbine('fs --project lab --json -rm genomes/b'))
  t.equal(await hopbine(`fs --project lab -cat ${trash}`), 'ACGT')
  await fails('fs --project lab -rm -r genomes')
  t.equal((await json('audit lab --action issueCertificate')).length, 1, 'one certificate served them all')
  t.match(await hopbine('quota set lab --bytes 1k --gpus none --as admin'), /^bytes +\d+ +1 K$/m)
  t.match(await hopbine('fs --project lab -put - genomes/c', { input: 'x'.repeat(2000), code: 1 }), /quota/i)
  await hopbine('dataset define-tag species {"type":"string"} --as admin')
  await hopbine('dataset tag lab genomes species "yeast"')
  t.match(await hopbine('search yeast --as bob'), /^lab +genomes +on request +Reads\uFFFD\[2J$/m)
})

t.test('a dataset is shared and taken back, and the audit has the refusal', async t => {
  const bob = 'fs --as bob --project shop'
  await hopbine('project create shop --as bob')
  await hopbine('share offer lab genomes shop')
  t.match(await hopbine('dataset list shop --as bob'), /^lab::genomes +READ_ONLY .* pending/m)
  await hopbine('share accept shop lab::genomes --as bob')
  t.equal(await hopbine(`${bob} -cat shared-datasets/lab/genomes/a`), 'ACGT')
  await fails(`${bob} -mkdir shared-datasets/lab/genomes/mine`)
  t.match(
    await hopbine('audit --denied --last 1 --as admin'),
    /^TIME.*\n.* shop__bob +owner +mkdir.* denied .*$/,
  )
  await hopbine('share revoke lab genomes shop')
  t.match(await fails(`${bob} -cat shared-datasets/lab/genomes/a`), /No such file/)
})

t.test('a certificate is replaced when it was revoked with a membership, or is due', async t => {
  const list = 'fs --as bob --project lab -ls genomes'
  const [{ id }] = await json('request join lab --as bob')
  await hopbine(`request grant lab ${id}`)
  t.match(await hopbine(list), 'lab__ada')
  await hopbine('member remove lab bob')
  t.match(await fails(list), /no member/)
  await hopbine('member add lab bob --role observer')
  await hopbine(list)
  const file = join(home, 'logins/bob/local/lab.json')
  const saved = JSON.parse(readFileSync(file, 'utf8'))
  writeFileSync(file, JSON.stringify({ ...saved, renewSeconds: 1 }))
  await hopbine(list)
  const { key, certificate } = JSON.parse(readFileSync(file, 'utf8'))
  t.not(key, saved.key)
  t.equal(Math.round((certificate.expiresSeconds - certificate.issuedSeconds) / 3600), 2)
  await hopbine('logout --as bob')
  t.match(await fails(list), /bob is not signed in/)
  t.match(await hopbine('cert list lab'), new RegExp(`${certificate.serial} +lab__bob .* revoked`))
})

t.test('certificates for other programs are downloaded and signed', async t => {
  await hopbine(`cert download lab ${home}/stores --format jks`)
  t.equal(readFileSync(`${home}/stores/keystore.jks`).readUInt32BE(), 0xfeedfeed)
  writeFileSync(`${home}/me.csr`, boastfulRequest().csr)
  t.equal(new X509Certificate(await hopbine(`cert sign lab ${home}/me.csr`)).subject, 'CN=lab__ada')
})

t.test('another machine signs in with a key, over HTTPS that it can verify', async t => {
  const input = await hopbine('apikey create laptop --days 1')
  const away = `--home ${home}/away`
  const login = `login --api-key ${away} --url ${installation.upFile()?.platform?.url}`
  t.match(await fails('login ada --url http://data.example.org', 2), /https:/)
  t.match(await hopbine(login, { input, code: 1 }), /--ca-file/)
  t.notOk(existsSync(`${home}/away`))
  await hopbine(`${login} --ca-file ${home}/pki/ca.pem`, { input })
  t.equal(await hopbine(`fs ${away} --project lab -cat genomes/a`), 'ACGT')
  await hopbine('apikey revoke laptop')
  t.match(await fails(`dataset list lab ${away}`), /hopbine login/)
})

t.test('nothing is deleted by a slip', async t => {
  t.match(await fails('project delete lab', 2), /--yes/)
  t.match(await fails('project delet lab', 2), /did you mean `hopbine project delete`/)
  await fails('dataset delete lab .. --yes')
  t.equal(await hopbine('project delete lab --yes'), 'deleted project lab')
})
