/** A broker that was down while a user was deleted must not let that user in, even if it starts without a quorum. */
import { cpSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { brokerConfig } from '../../src/config/config.ts'
import { ErrorCode } from '../../src/protocol/domain/error-code.ts'
import { banner } from '../../src/cli/broker/banner.ts'
import { Cluster } from '../../src/client/cluster/cluster.ts'
import { RingMQ } from '../../src/index.ts'
import { apis } from '../../src/protocol/apis.ts'
import { temporaryFolder } from '../broker/kit.ts'
import { RawClient } from '../support/raw-client.ts'
import { runHere } from '../cli/in-process.ts'
import { eventually, until } from '../support/until.ts'
import { openSecuredCluster, securityFolder } from './kit.ts'
import { logIn } from './raw-login.ts'

const folder = await securityFolder(t)
const certificate = await folder.clientCertificate('service')
const brokers = await openSecuredCluster(t, folder, {
  runsHere: true,
  logDir: await temporaryFolder(t),
  listeners: [{ name: 'default', auth: ['certificate', 'scram-sha-256'] }]
})

/** Runs `use` on a new connection to the third broker. */
async function outcomeOf (use: (client: RawClient) => Promise<{ errorCode: number }>): Promise<number | 'closed'> {
  const client = await RawClient.connectTls(brokers.running.get(2)!.address, { ca: folder.ca, ...certificate })
  return await use(client).then(({ errorCode }) => errorCode, () => 'closed' as const).finally(() => client.close())
}
const byPassword = async (user: string, password = 'secret') =>
  await outcomeOf(async client => await logIn(client, 'SCRAM-SHA-256', user, password))
const byCertificate = async () => await outcomeOf(async client => await client.call(apis.whoAmI, 0, {}))

t.test('until it has reached the controller, a broker admits only the administrator', async t => {
  const mq = new RingMQ({ brokers: [brokers.running.get(0)!.address], ...folder.login() })
  t.teardown(async () => await mq.close())
  for (const user of ['kept', 'deleted']) await mq.admin().setUser(user, { password: 'secret' })
  await until(async () => await byPassword('deleted') === 0)
  await brokers.stop(2)
  await mq.admin().deleteUser('deleted')
  await mq.close()
  await Promise.all([brokers.stop(0), brokers.stop(1)])

  await brokers.start(2)
  const lone = brokers.running.get(2)!
  t.equal(lone.isAdminOnly, true)
  t.match(banner(brokerConfig(folder.brokerOptions()), lone), 'only admin can log in')
  t.equal(await byPassword('admin', folder.adminPassword), 0)
  t.same([await byPassword('deleted'), await byPassword('kept'), await byCertificate()], ['closed', 'closed', 'closed'])
  for (const login of [folder.login('kept', 'secret'), { tls: { ca: folder.ca, ...certificate } }]) {
    const cluster = new Cluster({ brokers: [lone], timeoutMs: 60_000, ...login })
    await t.rejects(cluster.brokers().finally(() => cluster.close()), { canRetry: true, message: 'admits only admin' })
  }

  await brokers.start(0)
  await until(async () => await byPassword('kept') === 0 && !lone.isAdminOnly)
  t.same([await byPassword('deleted'), await byCertificate()], [ErrorCode.SASL_AUTHENTICATION_FAILED, 0])

  await brokers.stop(0)
  t.equal(await byPassword('kept'), 0, 'a broker that loses the controller later keeps its users')
})

t.test('the status names a broker that was forgotten in a rotation of the secret', async t => {
  const securityDir = await temporaryFolder(t)
  cpSync(folder.paths.brokerDir, securityDir, { recursive: true })
  await Promise.all([brokers.start(0), brokers.start(1, undefined, { securityDir })])
  const args = ['--profile', folder.paths.profile, '--broker', brokers.running.get(2)!.address, '--timeout', '3s']
  const status = async () => await runHere(t, ['security', 'status', ...args])
  await until(async () => (await status()).code === 0)
  writeFileSync(join(securityDir, 'cluster.secret'), Buffer.alloc(32, 1).toString('base64'))
  await until(async () => (await status()).stdout.includes('broker b1 runs, but the cluster counts it as down'))
  // A status leaves out a broker that misses the short timeout.
  await eventually(t, status, { code: 1, stdout: /reject each other's cluster secrets .*\w{8} on b1\b/ })
  await brokers.stop(1)
})
