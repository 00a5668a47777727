/** No limit on connections keeps the administrator out, and the HTTP API is no way around a user's quota. */
import t from 'tap'
import { temporaryFolder } from '../broker/kit.ts'
import type { RawClient } from '../broker/raw-client.ts'
import { passwordOf, Stage } from '../client/security/stage.ts'
import { apiOf, okOf } from '../console/api/kit.ts'
import { until } from '../until.ts'
import { openSecuredBroker, securityFolder } from './kit.ts'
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
      t.equal((await apiOf(address, { ca: folder.ca, auth: `shop:${sharedPassword}` })('GET /me')).status, 503)
      t.match(JSON.stringify(await asAdmin('GET /audit?search=User:shop')), 'too many connections')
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
