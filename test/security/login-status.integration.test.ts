/** What `security status`, the metric and the alert say about logins, and the names that certificates get. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { brokerConfig } from '../../src/config/config.ts'
import { listenersOf } from '../../src/config/listeners.ts'
import { type Broker, RingMQ } from '../../src/index.ts'
import { checkLogins } from '../../src/security/login-checks.ts'
import { temporaryFolder } from '../broker/kit.ts'
import { runHere } from '../cli/in-process.ts'
import { Receiver } from '../broker/monitor/receiver.ts'
import { eventually, until } from '../support/until.ts'
import { openSecuredBroker, securityFolder } from './kit.ts'
import { TokenIssuer } from './token-issuer.ts'

const folder = await securityFolder(t)
const { ca } = folder

const asAdmin = async (t: Test, { address }: Broker, ...args: string[]) =>
  await runHere(t, [...args, '--profile', folder.paths.profile, '--broker', address])

/** Makes a call that only a super user may make. */
async function listUsers ({ address }: Broker, login: object): Promise<void> {
  const client = new RingMQ({ brokers: address, timeout: '1m', tls: { ca }, ...login })
  await client.admin().listUsers().finally(async () => await client.close())
}

t.test('an outage of the issuer is a fault, unless the broker has its keys from before', async t => {
  const [issuer, receiver] = [await TokenIssuer.start(t, folder), await Receiver.open(t)]
  const dataDir = await temporaryFolder(t)
  const options = { ...issuer.brokerOptions(), ...receiver.options, securitySuperUsers: ['User:oauth:app'] }
  const start = async (more = {}) => await openSecuredBroker(t, folder, { ...options, dataDir, threads: 1, ...more })
  const statusIs = async (code: number, text: RegExp) =>
    await until(async () => {
      const status = await asAdmin(t, broker, 'security', 'status')
      return status.code === code && text.test(status.stdout)
    }, `the status has ${text}`)
  const logIn = async (claims = {}) =>
    await listUsers(broker, { sasl: { mechanism: 'OAUTHBEARER', token: await issuer.token('app', claims) } })
  const down = issuer.respond = response => response.writeHead(503).end()

  let broker = await start()
  await statusIs(1, /admits nobody by token at listener default: .*status 503/)
  await receiver.sees('firing', 'LoginUnavailable')
  await eventually(t, () => folder.getText(broker, '/metrics'), /^ringmq_logins_unavailable\S* 1$/m)
  receiver.status = 500
  issuer.respond = undefined
  await statusIs(0, /default\W+token\W+ready/)
  await t.resolves(logIn({ groups: Array(1000).fill(crypto.randomUUID()) }), 'a token of 52 kB')
  await t.rejects(logIn({ aud: 'other' }), { code: 'SASL_AUTHENTICATION_FAILED' })
  await until(() => existsSync(join(dataDir, 'meta', 'token-keys')))
  await until(() => receiver.requests.some(({ text }) => /"resolved".*LoginUnavailable/.test(text)))
  await broker.close()

  receiver.status = 200
  issuer.respond = down
  broker = await start({ alertsForMs: 60_000 })
  await statusIs(0, /status 503.*The previous keys stay in use/)
  await t.resolves(logIn())
  await t.resolves(receiver.sees('resolved', 'LoginUnavailable'), 'a resolution is retried after a restart')
  await broker.close()

  broker = await start({ oauthIssuer: 'https://another.test' })
  await statusIs(1, /admits nobody by token.*status 503/)
})

t.test('a fault of the TLS files counts for the logins that depend on it', async t => {
  const auth = ['plain', 'certificate']
  const listeners = listenersOf(brokerConfig({
    ...folder.brokerOptions(),
    listeners: [{ name: 'default', auth }, { name: 'inside', bind: '127.0.0.1:0', tls: 'optional', auth }]
  })).slice(0, 2)
  const faults = (certificates: string | undefined, ...names: string[]): string[] => {
    const tlsLockouts = { certificates, listeners: names.map(listener => ({ listener, fault: 'expired' })) }
    return checkLogins({ listeners, hasSignIn: false }, { tlsLockouts }).map(({ fault }) => fault)
  }
  t.same(faults('no CA'), ['', 'no CA', '', 'no CA'])
  t.same(faults(undefined, 'default'), ['expired', 'expired', '', ''])
  t.same(faults(undefined, 'inside'), ['', '', '', 'expired'])
})

t.test('rules name the user of a certificate, and a misspelled subject is refused', async t => {
  const broker = await openSecuredBroker(t, folder, {
    securityMappingRules: 'RULE:^CN=svc-(.*)$/$1/L, DEFAULT',
    securitySuperUsers: ['User:mailer', 'User:CN = root'],
    listeners: [{ name: 'default', auth: ['certificate', 'scram-sha-256'] }]
  })
  const logIn = async (name: string) =>
    await listUsers(broker, { tls: { ca, ...await folder.clientCertificate(name) } })
  for (const name of ['svc-Mailer', 'root']) await t.resolves(logIn(name), name)
  await t.rejects(logIn('mailer'), { code: 'CLUSTER_AUTHORIZATION_FAILED' })
  const access = ['--operation', 'Read', '--topic', 'a']
  for (
    const args of [['acl', 'grant', ...access], ['acl', 'why', ...access], ['quota', 'set', '--produce-rate', '1MB']]
  ) {
    const { code, stderr } = await asAdmin(t, broker, ...args, '--user', 'CN=mailer, O=Acme')
    t.not(code, 0)
    t.match(stderr, 'write "User:CN=mailer,O=Acme"')
  }
})
