import { X509Certificate } from 'node:crypto'
import { existsSync, globSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import t from 'tap'
import { readKafkaProperties } from '../../../src/cli/profiles/kafka-properties.ts'
import { credentialsOf } from '../../../src/cli/profiles/profile.ts'
import { findProfile } from '../../../src/cli/profiles/target.ts'
import { hostsIn, parseHosts, readCertificate } from '../../../src/cli/security/certificate-hosts.ts'
import { securityFolder } from '../../security/kit.ts'
import { runProgram } from '../../support/process-stats.ts'
import { runHere } from '../in-process.ts'

const read = (path: string): string => readFileSync(path, 'utf8')
const loopback = ['localhost', '127.0.0.1', '::1']

t.test('init keeps secrets private, and away from the brokers', async t => {
  const { dir, paths, ca, adminPassword } = await securityFolder(t, ['B1.test:9093,*.svc.test', 'fd00:0::1'])
  const files = globSync(join(dir, '**', '*.*'))
  const open = files.filter(path => (statSync(path).mode & 0o077) !== 0)
  t.strictSame(open.filter(path => !['ca.pem', 'cert.pem'].includes(basename(path))), [])
  const ofBrokers = readdirSync(paths.brokerDir).map(name => read(join(paths.brokerDir, name))).join()
  for (const secret of [adminPassword, read(paths.caKey)]) t.notOk(ofBrokers.includes(secret))
  t.strictSame(hostsIn(readCertificate(paths.brokerCert)), ['b1.test', '*.svc.test', 'fd00::1', ...loopback])
  for (const profile of [findProfile(paths.profile), readKafkaProperties(paths.clientProperties)]) {
    t.strictSame(profile.brokers, ['b1.test:9093', '[fd00::1]:9092'])
    t.match(await credentialsOf(profile), { tls: { ca }, sasl: { username: 'admin', secret: { text: adminPassword } } })
  }
})

t.test('init keeps its secrets out of Git, beside the rules and files of a project', async t => {
  const dir = t.testdir({ '.gitignore': 'notes', notes: '', 'shop.js': '' })
  await runHere(t, ['security', 'init', dir, 'a'])
  const git = async (...args: string[]) => await runProgram('git', ['-C', dir, ...args], { withinMs: 60_000 })
  await git('init')
  const { stdout } = await git('ls-files', '--others', '--exclude-standard')
  t.strictSame(stdout.trim().split('\n'), ['.gitignore', 'ca.pem', 'profile.yaml', 'shop.js'])
})

t.test('init writes nothing if one of its files exists', async t => {
  const dir = t.testdir({ broker: { 'admin.scram': 'mine' } })
  t.match(await runHere(t, ['security', 'init', dir, 'a']), { code: 1, stderr: /admin.scram exists already/ })
  t.match(await runHere(t, ['security', 'init', dir, 'a', '--if-not-exists']), { code: 1 }, 'the folder is incomplete')
  t.strictSame(readdirSync(dir, { recursive: true }), ['broker', join('broker', 'admin.scram')])
  t.equal(read(join(dir, 'broker', 'admin.scram')), 'mine')
})

t.test('a host that no client can use is rejected', async t => {
  for (const host of ['0.0.0.0', '::', 'https://a', 'a b', 'a:0', '', 'a..b', '*', 'a.*.b', '10.0.0.256', 'bücher']) {
    t.throws(() => parseHosts([host]), /is not allowed/, host)
  }
})

t.test('renew keeps the hosts and the CA, and replaces the key', async t => {
  const { dir, paths, ca } = await securityFolder(t, ['b1.test'])
  const key = read(paths.brokerKey)
  t.match(await runHere(t, ['security', 'renew', dir, 'b2.test', '--valid', '90d']), { code: 0, stderr: /^$/ })
  const renewed = readCertificate(paths.brokerCert)
  t.strictSame(hostsIn(renewed), ['b1.test', ...loopback, 'b2.test'])
  t.equal(Math.round((renewed.validToDate.getTime() - Date.now()) / 86_400_000), 90)
  t.ok(renewed.verify(new X509Certificate(ca).publicKey))
  t.not(read(paths.brokerKey), key)
  t.equal(statSync(paths.brokerKey).mode & 0o777, 0o600)
  const longer = await runHere(t, ['security', 'renew', dir, 'b3.test', '--only', '--valid', '9999d'])
  t.match(longer, { code: 0, stderr: /the CA expires on/ })
  t.strictSame(hostsIn(readCertificate(paths.brokerCert)), ['b3.test', ...loopback])
  t.match(await runHere(t, ['security', 'renew', paths.brokerDir]), { code: 1, stderr: /there is no .*ca.key/ })
})

t.test('client certificates are never overwritten, and revocations add up', async t => {
  const { dir, paths } = await securityFolder(t)
  const certs = ['a', 'b'].map(name => join(paths.clients, name, 'cert.pem'))
  for (const cert of certs) {
    t.match(await runHere(t, ['security', 'issue', dir, basename(join(cert, '..'))]), { code: 0, stdout: /User:CN=/ })
    t.match(await runHere(t, ['security', 'revoke', dir, cert]), { code: 0 })
  }
  const list = Buffer.from(read(paths.crl).replaceAll(/-.*-/g, ''), 'base64').toString('hex').toUpperCase()
  for (const cert of certs) t.match(list, readCertificate(cert).serialNumber)
  t.match(await runHere(t, ['security', 'issue', dir, 'a']), { code: 1, stderr: /exists already.*--out/ })
  for (const verb of ['init', 'issue']) {
    t.match(await runHere(t, ['security', verb, dir, 'a', '--if-not-exists']), { code: 0, stdout: /exists already/ })
  }
  t.match(await runHere(t, ['security', 'issue', dir, '../a']), { code: 2 })
  const foreign = join(dir, 'foreign.pem')
  writeFileSync(foreign, (await (await securityFolder(t)).clientCertificate('a')).cert)
  for (const cert of [paths.ca, paths.brokerCert, foreign]) {
    t.match(await runHere(t, ['security', 'revoke', dir, cert]), { code: 2, stderr: /not a client certificate/ })
  }
})

t.test('a step of the rotation may be repeated, but not skipped', async t => {
  const { dir, paths } = await securityFolder(t)
  const secrets = (): string[] => read(paths.clusterSecret).trim().split('\n')
  const step = async (name: string): Promise<[number, ...string[]]> => [
    (await runHere(t, ['security', 'rotate-secret', dir, name])).code,
    ...secrets()
  ]
  const [old] = secrets()
  t.strictSame(await step('swap'), [7, old])
  writeFileSync(paths.clusterSecret, `\ufeff${old}\r\n\r\n`)
  const [, , next] = await step('add')
  t.not(next, old)
  t.strictSame([await step('add'), await step('remove')], [[0, old, next], [7, old, next]])
  t.strictSame([await step('swap'), await step('swap'), await step('add')], [0, 0, 7].map(code => [code, next, old]))
  t.strictSame([await step('remove'), await step('remove')], [[0, next], [7, next]])
  t.notOk(existsSync(paths.nextSecret))
  writeFileSync(paths.clusterSecret, `${old}\n${next}\n`)
  t.strictSame(await step('remove'), [1, old, next], 'without a record of which is new')
})
