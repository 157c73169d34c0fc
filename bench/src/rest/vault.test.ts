// test-timeout-seconds: 500
/**
 * A real Vault as the authority of people's certificates; skipped, with the reason, where none can be had.
 */
import { spawn, spawnSync } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { until } from '@hopbine/namenode/testing/until.ts'
import t, { type Test } from 'tap'
import { bootPlatform } from '../cluster/platform.ts'
import { RestClient } from '../cluster/rest-client.ts'
import { connectWith, obtain, untilStep, verdict } from './certificate-holder.ts'

/** As docs/certificates.md has it. */
const ROLE = {
  key_type: 'ec',
  allow_any_name: true,
  enforce_hostnames: false,
  allowed_uri_sans: 'hopbine://*',
  use_csr_common_name: false,
  use_csr_sans: false,
  server_flag: false,
}
const script = join(import.meta.dirname, '../../../scripts/conda-env')
const installed = spawnSync('timeout', ['200', script, 'vault=2.0.1'], { encoding: 'utf8' })
const skip =
  installed.status !== 0 && `Vault cannot be installed: ${installed.stderr.trim().split('\n').at(-1)}`

async function startVault(t: Test, folder: string, token: string): Promise<string> {
  const probe = createServer().listen(0, '127.0.0.1')
  await once(probe, 'listening')
  const address = `127.0.0.1:${(probe.address() as AddressInfo).port}`
  await once(probe.close(), 'close')
  const config = join(folder, 'vault.hcl')
  // Or it would also take the port after its own.
  writeFileSync(config, 'disable_clustering = true\n')
  const words = ['-dev-no-store-token', `-dev-root-token-id=${token}`, `-dev-listen-address=${address}`]
  const child = spawn(join(installed.stdout.trim(), 'bin/vault'), [
    'server',
    '-dev',
    `-config=${config}`,
    ...words,
  ])
  const ended = once(child, 'close')
  t.teardown(async () => {
    child.kill('SIGKILL')
    await ended
  })
  let said = ''
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', chunk => {
      said += chunk
    })
  await until('Vault serves', () => said.includes('Root Token:') || child.exitCode !== null)
  if (child.exitCode === null) return `http://${address}/v1`
  await ended
  // Somebody else may take a free port before Vault has started.
  if (said.includes('address already in use')) return startVault(t, folder, token)
  throw new Error(said)
}

t.test('Vault signs, is told of revocations, and what fails there is retried', { skip }, async t => {
  const token = randomUUID()
  const folder = mkdtempDisposableSync(join(tmpdir(), 'hopbine-vault-'))
  t.teardown(() => folder.remove())
  const tokenFile = join(folder.path, 'token')
  writeFileSync(tokenFile, 'wrong')
  const url = await startVault(t, folder.path, token)
  const vault = new RestClient(url).bearing(token)
  await vault.ok('POST', '/sys/mounts/pki', { type: 'pki' })
  await vault.ok('POST', '/pki/root/generate/internal', { common_name: 'Company', key_type: 'ec' })
  await vault.ok('POST', '/pki/roles/hopbine', ROLE)
  const root = await vault.ok<string>('GET', '/pki/ca/pem')
  const certificates = { vault: { signUrl: `${url}/pki/sign/hopbine`, tokenFile } }
  const platform = await bootPlatform({ datanodes: 0, logLevel: 'silent', platform: { certificates } })
  t.teardown(() => platform.stop())
  const list = () => platform.api.ok<string>('GET', '/ca/crl.pem')
  const ada = await platform.addUser('ada')
  const outbox = '/projects/Lab_1/outbox'

  await ada.api.ok('POST', '/projects', { name: 'Lab_1' })
  await untilStep(ada, outbox, step => step.error.includes('permission denied'))
  writeFileSync(tokenFile, token)
  await untilStep(ada, outbox, step => step.state === 'done')

  const held = await obtain(ada, 'Lab_1')
  t.match(verdict(held.chain, root, await list()), 'chain: OK')
  using fs = await connectWith(held)
  t.ok(await fs.exists('/Projects/Lab_1/Logs'))
  await ada.api.ok('DELETE', `/projects/Lab_1/certificates/${held.certificate.serial}`)
  await t.rejects(fs.exists('/Projects/Lab_1/Logs'), /was revoked/)
  await untilStep(ada, outbox, step => step.kind === 'revoke-externally' && step.state === 'done')
  t.match(verdict(held.chain, root, await list()), 'certificate revoked')

  for (const careless of [{ use_csr_common_name: true }, { use_csr_sans: true }]) {
    await vault.ok('POST', '/pki/roles/hopbine', { ...ROLE, ...careless })
    await t.rejects(obtain(ada, 'Lab_1'), /: 503 /, 'names taken from the request are not handed out')
  }
})
