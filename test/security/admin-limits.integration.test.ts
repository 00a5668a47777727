/** No limit on connections keeps the administrator out, and the HTTP API is no way around a user's quota. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { resetAdminPassword } from '../../src/cli/security/security-folder.ts'
import { apiVersions } from '../../src/protocol/apis/api-versions.ts'
import { temporaryFolder } from '../broker/kit.ts'
import { RawClient } from '../support/raw-client.ts'
import { passwordOf, Stage } from '../client/security/stage.ts'
import { apiOf, okOf } from '../console/api/kit.ts'
import kafkajs from '../support/kafkajs.ts'
import { until } from '../support/until.ts'
import { openSecuredBroker, securityFolder } from './kit.ts'
import { logIn } from './raw-login.ts'
import { connectAs, createUsers, sharedPassword } from './raw-users.ts'

const maxConnections = 20
const folder = await securityFolder(t)
const logDir = await temporaryFolder(t)
const { address } = await openSecuredBroker(t, folder, { threads: 1, httpConsole: 'auto', maxConnections, logDir })
const asAdmin = okOf(apiOf(address, { ca: folder.ca, auth: `admin:${folder.adminPassword}` }))
const admin = await connectAs('admin', address, folder)
t.teardown(() => admin.close())
await createUsers(admin, ['shop'])

const connectShop = async (): Promise<RawClient | undefined> =>
  await connectAs('shop', address, folder).catch(() => undefined)

for (const [name, value] of [['ringmq.connections', 1], ['connection_creation_rate', 1], [undefined]] as const) {
  t.test(`the administrator gets past ${name ?? "the broker's limit"}`, async t => {
    const setQuota = async (value: number | null): Promise<void> =>
      await asAdmin('PATCH /quotas', { entity: { ip: null }, values: { [name ?? 'ringmq.connections']: value } })
    await setQuota(value ?? 1000)
    let count = 0
    for (; count <= maxConnections; count++) {
      const client = await connectShop()
      if (client === undefined) break
      t.teardown(() => client.close())
    }
    t.ok(count <= maxConnections, 'a user is rejected')
    if (name === 'ringmq.connections') {
      for (const password of [sharedPassword, 'a guess']) {
        const asShop = apiOf(address, { ca: folder.ca, auth: `shop:${password}` })
        t.equal((await asShop('GET /me')).status, 503)
        t.equal((await asShop('POST /login', { user: 'shop', password })).status, 503)
        const client = await RawClient.connectTls(address, { ca: folder.ca })
        client.clientId = 'ringmq'
        await t.rejects(
          logIn(client, 'SCRAM-SHA-256', 'shop', password),
          /closed the connection|connection is closed/,
          'a guess gets no answer'
        )
        client.close()
      }
      t.match(JSON.stringify(await asAdmin('GET /audit?search=User:shop')), 'too many connections')
      const { Kafka, logLevel } = kafkajs
      const sasl = { mechanism: 'scram-sha-256', username: 'shop', password: sharedPassword } as const
      const options = { brokers: [address], ssl: { ca: folder.ca }, sasl, connectionTimeout: 60_000 }
      const other = new Kafka({ ...options, retry: { retries: 1 }, logLevel: logLevel.NOTHING }).admin()
      await t.rejects(other.connect(), { name: 'KafkaJSNumberOfRetriesExceeded' }, 'KafkaJS retries')
      await other.disconnect()
      const java = await RawClient.connectTls(address, { ca: folder.ca })
      await java.call(apiVersions, 3, { clientSoftwareName: 'apache-kafka-java', clientSoftwareVersion: '4' })
      await t.resolves(logIn(java, 'SCRAM-SHA-256', 'admin', folder.adminPassword), "Kafka's tools get in as admin")
      java.close()
    }
    t.equal((await new Stage(t, address, folder).admin.listUsers()).length, 1)
    await setQuota(null)
    t.equal((await asAdmin('GET /quotas')).total, 0)
  })
}

t.test("a message over HTTP counts towards its user's produce rate", async t => {
  const stage = new Stage(t, address, folder)
  await stage.addTopic('orders')
  await stage.as(t, 'web', 'producer', { topic: ['orders'] })
  await asAdmin('PATCH /quotas', { entity: { user: 'web' }, values: { producer_byte_rate: 1000 } })
  const asWeb = okOf(apiOf(address, { ca: folder.ca, auth: `web:${passwordOf('web')}` }))
  await asWeb('POST /topics/orders/messages', 'x'.repeat(25_000))
  await until(async () =>
    (await asAdmin('GET /connections?search=User:web')).items.some((one: any) => one.throttleMs > 0)
  )
})

t.test('a new password of admin shows in the audit log although the broker was down', async t => {
  const [own, logDir] = [await securityFolder(t), await temporaryFolder(t)]
  for (let start = 0; start < 2; start++) {
    await (await openSecuredBroker(t, own, { threads: 1, logDir })).close()
    await resetAdminPassword(own.dir)
  }
  t.equal(new Set(readFileSync(join(logDir, 'audit.log'), 'utf8').match(/fingerprint \w+/g)).size, 2)
})
