import { chmodSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { readProfileFile } from '../../../src/cli/profiles/profile-file.ts'
import { credentialsOf } from '../../../src/cli/profiles/profile.ts'
import { chooseTarget, findProfile, type NamedBrokers } from '../../../src/cli/profiles/target.ts'
import { useVariables } from '../environment.ts'
import { runHere } from '../in-process.ts'

const profiles = `# Written by hand.
prod:
  broker_addrs: [prod.test:9093, localhost]
  tls: { enabled: true }
  sasl: { username: shop, password_file: shop.password }
plain:
  broker_addrs: plain.test
  sasl.username: shop
broken:
  broker_addrs: a
  tls: { ca: ca.pem }
`

/** @returns the folder of profiles.yaml */
function useProfiles (t: Test, text = profiles, variables = {}): string {
  const home = t.testdir({ ringmq: { 'profiles.yaml': text, 'shop.password': '\ufeffse cret\r\n' } })
  useVariables(t, { XDG_CONFIG_HOME: home, RINGMQ_PROFILE: undefined, RINGMQ_PASSWORD: undefined, ...variables })
  return join(home, 'ringmq')
}

const named = (from: NamedBrokers['from'], ...list: string[]): NamedBrokers => ({ from, list })

t.test("a profile's credentials go only to its own brokers", async t => {
  useProfiles(t)
  const own = ['prod.test:9093', 'localhost']
  for (const from of ['file', 'variable', 'default'] as const) {
    t.strictSame(chooseTarget({ profile: 'prod' }, named(from, 'other.test')).brokers, own, from)
  }
  t.throws(() => chooseTarget({ profile: 'prod' }, named('flag', 'prod.test', 'other.test')), /not sent to other.test/)
  t.match(chooseTarget({ profile: 'prod' }, named('flag', 'PROD.test:1', '127.0.0.1:2')), {
    brokers: ['PROD.test:1', '127.0.0.1:2'],
    flags: ' --profile prod --broker PROD.test:1,127.0.0.1:2'
  })
  t.throws(() => chooseTarget({ profile: 'plain' }, named('flag', 'plain.test:1')), /not sent/, 'without TLS')
  t.ok(chooseTarget({ profile: 'plain' }, named('flag', 'plain.test:9092')).profile)
})

t.test('RINGMQ_PROFILE yields to flags, but not to a configuration file', async t => {
  useProfiles(t, profiles, { RINGMQ_PROFILE: 'plain' })
  t.match(chooseTarget({}, named('file', 'other.test')), { brokers: ['plain.test'], flags: ' --profile plain' })
  t.throws(() => chooseTarget({}, named('variable', 'other.test')), /not sent/)
  t.equal(chooseTarget({ profile: 'prod' }, named('default', 'a')).profile!.label, 'profile prod')
  t.equal(chooseTarget({ profile: '' }, named('flag', 'other.test')).profile, undefined)
})

t.test('the default profile applies unless other brokers are named', async t => {
  useProfiles(t, profiles.replace('prod:', 'default:'))
  t.match(chooseTarget({}, named('default', 'a')), { brokers: ['prod.test:9093', 'localhost'], profile: { sasl: {} } })
  t.ok(chooseTarget({}, named('flag', 'prod.test:9093')).profile)
  for (const other of [named('file', 'other.test'), named('flag', 'prod.test:1')]) {
    const { brokers, profile } = chooseTarget({}, other)
    t.strictSame([brokers, profile], [other.list, undefined])
  }
})

t.test("Kafka's properties take their brokers from the user, never from a configuration file", async t => {
  const commandConfig = join(useProfiles(t), 'client.properties')
  writeFileSync(commandConfig, 'security.protocol=SSL')
  t.strictSame(chooseTarget({ commandConfig }, named('variable', 'a')).brokers, ['a'])
  t.throws(() => chooseTarget({ commandConfig }, named('file', 'a')), /no bootstrap.servers/)
  writeFileSync(commandConfig, 'security.protocol=SSL\nbootstrap.servers=own')
  t.strictSame(chooseTarget({ commandConfig }, named('flag', 'a')).brokers, ['a'])
  t.strictSame(chooseTarget({ profile: commandConfig }, named('file', 'a')).brokers, ['own'])
})

t.test('a password comes from the file beside the profile, or else from the variable', async t => {
  const folder = useProfiles(t, profiles, { RINGMQ_PASSWORD: 'other' })
  t.strictSame((await credentialsOf(findProfile('prod'))).sasl!.secret, { text: 'se cret' })
  t.strictSame((await credentialsOf(findProfile('plain'))).sasl!.secret, { text: 'other' })
  for (
    const [text, message] of [['hunter2 \r\n', /has a space/], ['a\nhunter2', /2 lines/], ['\n', /0 lines/]] as const
  ) {
    writeFileSync(join(folder, 'shop.password'), text)
    t.notMatch((await t.rejects(credentialsOf(findProfile('prod')), message) as Error).message, /hunter2/)
  }
})

t.test('mistakes in a profile are named', async t => {
  const folder = useProfiles(t)
  t.throws(() => findProfile('broken'), /broken.tls.ca: unknown key in .*profiles.yaml:11/)
  t.throws(() => findProfile('prd'), /there is no profile prd.*prod/)
  const path = join(folder, 'one.yaml')
  for (
    const [text, message] of [
      ['sasl: { username: a, password: hunter2 }', /^sasl.password: unknown key(?!.*hunter2)/s],
      ['sasl: { mechanism: plain, username: a }', /PLAIN without TLS/],
      ['sasl: { password_file: a }', /username is missing/],
      ['sasl: { username: a, token_file: a }', /either/],
      ['tls: { ca_file: }', /tls.ca_file .* has no value$/],
      ['tls: { ca_file: "" }', /tls.ca_file is empty/],
      ['tls: { cert_file: a }', /needs tls.cert_file and tls.key_file/],
      ['tls: { enabled: false, ca_file: a }', /tls.enabled is false/]
    ] as const
  ) {
    writeFileSync(path, `broker_addrs: a\n${text}`)
    t.throws(() => readProfileFile(path), message, text)
  }
  chmodSync(join(folder, 'profiles.yaml'), 0o666)
  t.throws(() => findProfile('prod'), /other users can change it/)
})

t.test('profiles are added and removed, and the rest of the file stays', async t => {
  const path = join(useProfiles(t), 'profiles.yaml')
  t.match(await runHere(t, ['profile', 'add', 'ops', '--from', 'prod', '--username', 'ops']), { code: 0 })
  t.match(findProfile('ops'), {
    brokers: ['prod.test:9093', 'localhost'],
    tls: {},
    sasl: { username: 'ops', secret: undefined }
  })
  t.match(await runHere(t, ['profile', 'add', 'ops', '--broker', 'a']), { code: 1, stderr: /exists already/ })
  t.match(await runHere(t, ['profile', 'add', 'ops', '--broker', 'a', '--if-not-exists']), { code: 0 })
  t.match(await runHere(t, ['profile', 'remove', 'broken']), { code: 0 })
  t.match(JSON.parse((await runHere(t, ['profile', 'list', '--json'])).stdout), [
    { name: 'prod', tls: true },
    { name: 'plain', tls: false },
    { name: 'ops', mechanism: 'SCRAM-SHA-256' }
  ])
  t.match(readFileSync(path, 'utf8'), /^# Written by hand/)
})

t.test('the first profile creates a private file', async t => {
  const home = t.testdir()
  useVariables(t, { XDG_CONFIG_HOME: home })
  t.match(await runHere(t, ['profile', 'add', '2026', '--broker', 'a,b', '--tls']), { code: 0 })
  t.equal(statSync(join(home, 'ringmq', 'profiles.yaml')).mode & 0o777, 0o600)
  t.strictSame(findProfile('2026').brokers, ['a', 'b'])
})
