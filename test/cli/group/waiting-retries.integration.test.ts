/** The SDK, the command, the HTTP API, the metrics and the alerts agree about the retries that wait. */
import t from 'tap'
import { retryReadLimits } from '../../../src/client/admin/group-retries.ts'
import { RingMQ } from '../../../src/index.ts'
import { apiOf } from '../../console/api/kit.ts'
import { Brokers } from '../../support/brokers.ts'
import { override } from '../../support/override.ts'
import { eventually, until } from '../../support/until.ts'
import { runHere } from '../in-process.ts'

const [partitions, count] = [3, 12]
const brokers = await Brokers.three(t, {
  runsHere: true,
  monitorIntervalMs: 200,
  alertsForMs: 0,
  alertsWaitingRetries: count - 1,
  httpConsole: 'auto'
})
const addresses = [...brokers.running.values()].map(({ address }) => address)
const client = new RingMQ({ brokers: addresses, timeout: '1m' })
t.teardown(async () => await client.close())
const admin = client.admin()
await admin.createTopic({ name: 'mail', partitions })
await Promise.all(
  Array.from(
    { length: count },
    async (_, i) =>
      await client.producer().send({ topic: 'mail', partition: i % partitions, key: String(i), value: 'hello' })
  )
)

const describe = async (...words: string[]): Promise<string> =>
  (await runHere(t, ['group', 'describe', ...words, '--broker', addresses[0]!, '--timeout', '1m'])).stdout
const alerts = async () => (await admin.listAlerts()).firing.filter(({ rule }) => rule === 'RetriesWaiting')

async function untilCounted (group: string, waiting: number, notDue = waiting): Promise<void> {
  await until(async () => (await admin.getRetryInfo(group))?.waiting === waiting)
  await until(async () =>
    (await apiOf(addresses[0]!)(`GET /groups/${group}?count=true`)).json.failures?.retries === waiting
  )
  await until(async () => {
    const pages = await Promise.all(addresses.map(async one => await (await fetch(`http://${one}/metrics`)).text()))
    return pages.join('').includes(`ringmq_consumergroup_waiting_retries{consumergroup="${group}"} ${notDue}\n`)
  })
}

t.test('failed and postponed messages wait in the retry topic, and the lag stays 0', async t => {
  await using consumer = client.retryingConsumer({ group: 'aside', topics: ['mail'], backOff: '1h' })
  consumer.forEach(({ partition }, { postpone }) => {
    if (partition === 0) return postpone('1h')
    throw new Error('the server is down')
  })
  await untilCounted('aside', count)
  await until(async () => JSON.parse(await describe('aside', '--json'))[0].lag === 0)
  t.match(JSON.parse(await describe('aside', '--json')), [{ retries: { waiting: count, isPartial: false } }])
  t.match(await describe('aside'), `\nretries: ${count} messages wait for another attempt; next due at `)
  await eventually(t, alerts, [{ subject: 'aside', summary: `has ${count} messages waiting` }])
})

t.test('retries that are due while no consumer runs count too, as far as they are read', async t => {
  await client.producer().send({ topic: 'mail.aside.retry', value: 'due' })
  await untilCounted('aside', count + 1, count)
  override(t, retryReadLimits, { bytesMax: 0 })
  t.match(await describe('aside'), `retries: at least ${count} messages`)
})

t.test('the alert ends with the retry topic', async t => {
  await admin.deleteTopic('mail.aside.retry')
  await until(async () => (await alerts()).length === 0 && await admin.getRetryInfo('aside') === undefined)
  t.notMatch(await describe('aside'), 'retries')
})

t.test('one message of each partition waits in place', async t => {
  const options = { group: 'ordered', topics: ['mail'], backOff: '1h', retry: { mode: 'wait' } } as const
  await using consumer = client.retryingConsumer(options)
  consumer.forEach((_, { postpone }) => postpone('1h'))
  await untilCounted('ordered', partitions)
  t.match(await admin.getRetryInfo('ordered'), { waiting: partitions, nextDue: null })
})
