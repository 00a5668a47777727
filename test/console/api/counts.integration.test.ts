/** The API counts the messages that a consumer gets, and tells which groups fail. */
import t from 'tap'
import { RingMQ } from '../../../src/client/index.ts'
import { countLimits } from '../../../src/console/api/survey/counts.ts'
import { blockGroup } from '../../broker/monitor/blocked-group.ts'
import { Brokers } from '../../support/brokers.ts'
import { until } from '../../support/until.ts'
import { apiOf, okOf } from './kit.ts'

const brokers = await Brokers.three(t, { runsHere: true, httpConsole: 'auto' })
const { address } = brokers.running.get(0)!
const api = apiOf(address)
const ok = okOf(api)
await until(async () => (await api('GET /topics')).status === 200)
const client = new RingMQ({ brokers: address })
t.teardown(async () => await client.close())
const [admin, producer] = [client.admin(), client.producer()]

const exactly = (count: number) => ({ count, accuracy: 'exact' })
const topicOf = async (name: string) => await ok(`GET /topics/${name}?count=true`)
const listed = async (group: string) => (await ok(`GET /groups?count=true&search=${group}`)).items[0]
/** A count is kept for a moment, and a busy machine may postpone it to a later request. */
async function counted (get: () => Promise<any>): Promise<unknown> {
  let found
  await until(async () => (found = await get())?.accuracy === 'exact')
  return found
}

t.test('markers, aborted and delayed messages are not counted, also by a new leader', async t => {
  const topic = 'orders'
  await admin.createTopic({ name: topic, partitions: 1, replicas: 3 })
  const message = { topic, value: 'v' }
  for (let round = 0; round < 5; round++) {
    await producer.transaction(tx => {
      for (let i = 0; i < 10; i++) tx.send(message)
    })
    const aborted = producer.transaction(tx => tx.send(message).then(() => Promise.reject(new Error('abort'))))
    await t.rejects(aborted, /^abort$/)
    await producer.send({ ...message, delay: '1h' })
  }
  const { leader, replicas } = (await topicOf(topic)).partitions[0]
  const broker = replicas.find((id: number) => id !== leader)
  await ok(`PUT /topics/${topic}/partitions/0/leader`, { broker })
  await until(async () => (await topicOf(topic)).partitions[0].leader === broker)
  await producer.sendBatch(Array.from({ length: 50 }, () => message))

  t.same(await counted(async () => (await topicOf(topic)).stored), exactly(100))
  const plain = await ok(`GET /topics/${topic}`)
  // Each round has taken four more offsets: two markers, an aborted message and a delayed one.
  t.ok(plain.offsets >= 120)
  t.equal(plain.stored, undefined, 'nothing is read without the option')
  t.same(await counted(async () => (await ok('GET /topics?count=true')).items[0].stored), exactly(100))

  await ok('PUT /groups/late/offsets', { offsets: [{ topic, partition: 0, offset: 4 }] })
  t.same(await counted(async () => (await listed('late')).unread), exactly(96), 'a lag begins inside a batch')
  t.equal((await listed('late')).lag, plain.offsets - 4)
  const reset = async (to: unknown) =>
    (await ok('POST /groups/late/reset', { to, count: true, dryRun: true })).changes[0]
  t.same(await counted(async () => (await reset('latest')).passed), exactly(96), 'a reset skips messages')
  t.same(await counted(async () => (await reset('earliest')).passed), exactly(4), 'or repeats them')
  t.same(await counted(async () => (await reset('earliest')).unread), exactly(100))
  const preview = async () => await ok(`POST /topics/${topic}/truncate`, { below: 11, count: true, dryRun: true })
  t.same(await counted(async () => (await preview()).changes[0].deleted), exactly(10))

  await producer.transaction(async tx => {
    await tx.send(message)
    let found: any
    await until(async () => (found = await topicOf(topic)).stored.count === 101)
    t.equal(found.stored.accuracy, 'estimate', 'an open transaction may yet be aborted')
  })
  t.same(await counted(async () => (await topicOf(topic)).stored), exactly(101))
})

t.test('a search and an export say where an open transaction has ended them', async t => {
  const topic = 'hidden'
  await admin.createTopic({ name: topic, partitions: 2 })
  await producer.sendBatch(['a', 'b'].map(value => ({ topic, partition: 1, value })))
  const gapsOf = async (query: string) => (await ok(`GET /topics/${topic}/messages?${query}`)).incomplete
  await producer.transaction(async tx => {
    await tx.send({ topic, partition: 1, value: 'open' })
    await producer.send({ topic, partition: 1, value: 'needle' })
    const gaps = [{ code: 'OPEN_TRANSACTION', detail: /at offset 2 of partition 1;/ }]
    for (const query of ['contains=needle', 'order=newest&limit=1']) t.match(await gapsOf(query), gaps, query)
    for (const query of ['isolation=read-uncommitted', 'partition=0', 'limit=1', 'order=newest&from=1']) {
      t.same(await gapsOf(query), [], query)
    }
    const { headers, text } = await api(`GET /topics/${topic}/messages/export?summary=true`)
    t.equal(headers['ringmq-incomplete'], 'OPEN_TRANSACTION')
    t.match(JSON.parse(text.split('\n').at(-1)!), { messages: 2, incomplete: gaps })
  })
  await until(async () => (await gapsOf('')).length === 0)
})

t.test('compacted messages are not counted', async t => {
  const topic = 'prices'
  const config = { 'cleanup.policy': 'compact', 'segment.ms': '1', 'max.compaction.lag.ms': '1' }
  await admin.createTopic({ name: topic, replicas: 1, partitions: 1, config })
  await producer.sendBatch([...'abaacaadaa'].map(key => ({ topic, key, value: 'v' })))
  let offsets: number[] = []
  await until(async () => {
    offsets = (await ok(`GET /topics/${topic}/messages`)).items.map(({ offset }: { offset: number }) => offset)
    return offsets.length === 4
  })
  let found: any
  await until(async () => (found = await topicOf(topic)).stored.count === 4)
  t.has(found, { offsets: 10, stored: exactly(4) })
  await ok('PUT /groups/table/offsets', { offsets: [{ topic, partition: 0, offset: 2 }] })
  t.same(await counted(async () => (await listed('table')).unread), exactly(offsets.filter(one => one >= 2).length))
})

t.test('a large partition is estimated from samples', async t => {
  const [topic, value, transactions] = ['large', Buffer.alloc(countLimits.exactBytes / 32), 60]
  await admin.createTopic({ name: topic, replicas: 1, partitions: 1 })
  for (let i = 0; i < transactions; i++) await producer.transaction(tx => [0, 1].map(() => tx.send({ topic, value })))
  let found: any
  await until(async () => (found = await topicOf(topic)).stored.accuracy !== 'at-most')
  const { stored, offsets } = found
  t.equal(stored.accuracy, 'estimate')
  t.ok(offsets >= 179 && Math.abs(stored.count - 120) <= 12, `${stored.count} of 120 in ${offsets} offsets`)
})

t.test('a share group fails until its message is skipped, and the preview of the skip changes nothing', async t => {
  await blockGroup(t, client, 'anna')
  t.same((await listed('accounts')).failures, { hasFailingKeys: true, retries: 0, hasDeadLetters: false })
  t.same(await counted(async () => (await listed('accounts')).unread), exactly(3))
  const message = { topic: 'transfers', partition: 0, offset: 1 }
  const skip = async (more: object) => (await ok('POST /groups/accounts/skip', { ...message, ...more })).deadLetterTopic
  t.equal(await skip({ dryRun: true }), 'transfers.accounts.dlq')
  t.equal(await skip({ dryRun: true, deadLetter: false }), null)
  t.match(await admin.listBlockedKeys('accounts'), [{ offset: 1 }])
  t.equal(await skip({}), 'transfers.accounts.dlq')
  t.same((await listed('accounts')).failures, { hasFailingKeys: false, retries: 0, hasDeadLetters: true })
  await client.deadLetters({ group: 'accounts', topic: 'transfers' }).drop({ all: true })
  await until(async () => !(await listed('accounts')).failures.hasDeadLetters)

  await ok('POST /groups/plain/reset', { to: 'earliest', topic: 'transfers', share: true })
  t.has(await ok('POST /groups/plain/skip', { ...message, dryRun: true }), { deadLetterTopic: 'transfers.plain.dlq' })
})

t.test('a consumer that retries in place fails until its handler recovers', async t => {
  const topic = 'letters'
  await admin.createTopic({ name: topic, replicas: 1, partitions: 1 })
  await producer.send({ topic, value: 'v' })
  const options = {
    retries: 1000,
    retry: { mode: 'wait', initialDelay: 100, maxDelay: 100 },
    onError: () => {}
  } as const
  const consumer = client.retryingConsumer({ group: 'printer', topics: [topic], ...options })
  let isBroken = true
  const running = consumer.forEach(() => isBroken ? Promise.reject(new Error('no paper')) : undefined)
  await until(async () => (await listed('printer'))?.failures.retries === 1)
  isBroken = false
  await until(async () => (await listed('printer')).lag === 0)
  t.equal((await listed('printer')).failures.retries, 0)
  const outdated = (facts: object) => `seen=${encodeURIComponent(JSON.stringify(facts))}`
  const refusals = [
    await api(`POST /groups/printer/reset?${outdated({ committed: [0] })}`, { to: 'earliest' }),
    await api(`DELETE /groups/printer?${outdated({ offsets: [] })}`),
    await api(`DELETE /groups/printer/offsets/${topic}?${outdated({ offsets: [] })}`)
  ]
  for (const { json } of refusals) t.equal(json.code, 'NON_EMPTY_GROUP', 'members are the reason, not their commits')
  await consumer.close()
  await running
})

t.test('a retrying consumer fails while a retry waits', async t => {
  const topic = 'mails'
  await admin.createTopic({ name: topic, replicas: 1, partitions: 2 })
  await producer.sendBatch(['good', 'bad'].map(value => ({ topic, partition: 0, value })))
  const retry = { initialDelay: '1h', maxDelay: '1h' } as const
  const consumer = client.retryingConsumer({ group: 'mailer', topics: [topic], retry, onError: () => {} })
  const running = consumer.forEach(({ value }) => String(value) === 'bad' ? Promise.reject(new Error('no')) : undefined)
  await until(async () => (await listed('mailer'))?.failures.retries === 1)
  const { findings, partitions } = await ok('GET /groups/mailer')
  t.ok(findings.some(({ code }: { code: string }) => code === 'retrying'))
  t.same(partitions.map((one: { delayedRetries: number }) => one.delayedRetries).sort(), [0, 1, null, null])
  await consumer.close()
  await running
})
