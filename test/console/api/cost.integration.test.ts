/** The page of one group, topic or tube makes the brokers send no more beside many others than beside few. */
import t from 'tap'
import { Connection } from '../../../src/client/cluster/connection.ts'
import { Cluster } from '../../../src/client/cluster/cluster.ts'
import { api } from '../../../src/console/api/app.ts'
import { clientsOn, type RouteContext } from '../../../src/console/route-context.ts'
import { openBroker } from '../../broker/kit.ts'
import { until } from '../../support/until.ts'

const broker = await openBroker(t, { monitorIntervalMs: 200 })
const { hostname: host, port } = new URL(`http://${broker.address}`)
const cluster = new Cluster({ brokers: [{ host, port: Number(port) }], timeoutMs: 60_000 })
t.teardown(async () => await cluster.close())
const clients = clientsOn(cluster)
const [admin, queue] = [clients.client.admin(), clients.client.jobs()]

/** Runs a route in this process, so that its requests can be counted. */
async function get (path: string): Promise<any> {
  const context = { ...clients, body: Buffer.alloc(0), signal: new AbortController().signal } as RouteContext
  return await (await api.fetch(new Request(`http://localhost/api/v1${path}`), { context })).json()
}

/** Adds a topic, a group that reads it, and a tube. */
async function add (name: string): Promise<void> {
  await admin.createTopic({ name, partitions: 1 })
  await admin.resetOffsets(name, { topic: name, to: 'earliest' })
  await queue.put(name, 'work')
}

/** Returns the number of list items in all responses that a page needs. */
async function itemsFor (path: string): Promise<number> {
  const itemsIn = (value: unknown): number =>
    typeof value !== 'object' || value === null || ArrayBuffer.isView(value)
      ? 0
      : Object.values(value).reduce((sum, inner) => sum + itemsIn(inner), Array.isArray(value) ? value.length : 0)
  const { request } = Connection.prototype
  let items = 0
  Connection.prototype.request = async function (this: Connection, ...call: Parameters<typeof request>) {
    const response = await request.apply(this, call)
    items += itemsIn(response)
    return response
  } as typeof request
  try {
    await get(path)
  } finally {
    Connection.prototype.request = request
  }
  return items
}

const pages = ['/groups/own', '/topics/own', '/tubes/own']
const hasRates = async (name: string): Promise<boolean> =>
  typeof (await get(`/groups/${name}`)).outRate === 'number' && (await get(`/groups/${name}`)).inRate !== null &&
  (await get(`/tubes/${name}`)).inRate !== null

t.test('a page reads nothing about other groups, topics and tubes', async t => {
  await add('own')
  await Promise.all(['own.own.retry', 'own.own.parked'].map(async name => await admin.createTopic({ name })))
  await clients.client.producer().send({ topic: 'own.own.parked', value: 'letter' })
  await clients.client.producer().send({ topic: 'own', value: 'unread' })
  await until(async () => await hasRates('own'))
  const alone = await Array.fromAsync(pages, itemsFor)

  const others = Array.from({ length: 100 }, (_, index) => `own.other-${index}`)
  await Promise.all(others.map(add))
  await until(async () => (await get('/groups')).items.every(({ outRate }: { outRate: unknown }) => outRate !== null))
  for (const [index, page] of pages.entries()) {
    const added = await itemsFor(page) - alone[index]!
    t.ok(added < others.length / 2, `${page} reads ${added} more items beside ${others.length} others`)
  }

  t.match(await get('/groups/own'), { lag: 1, failures: { hasDeadLetters: true } }, 'a custom suffix is still found')
  t.match((await get('/topics/own')).groups, [{ group: 'own', lag: 1 }])
  t.ok(await hasRates('own'))
  t.equal((await get('/groups/missing')).status, 404)
})
