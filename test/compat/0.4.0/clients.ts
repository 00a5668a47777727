/** Today's SDK works with the release's broker, and the release's SDK with today's, beside what the other has left. */
import type { Test } from 'tap'
import { retryingMark } from '../../../src/protocol/domain/dead-letters.ts'
import type { RingMQ } from '../../../src/index.ts'
import { apis } from '../../../src/protocol/apis.ts'
import { until } from '../../support/until.ts'
import { type Clients, importPackage, install } from '../kit/installation.ts'
import { firstPartition } from '../kit/offsets.ts'
import { openRelease } from './release.ts'

const onError = (): void => {}
/** These keys have the same narrow hash. */
const [failing, colliding] = ['customer-15097', 'customer-23831']

/** `worker` makes one dead letter and skips another message, and `other` redrives both letters. */
async function checkLetters (t: Test, worker: RingMQ, other: RingMQ, hasWideHashes: boolean): Promise<void> {
  const [group, topic] = ['shipping', 'orders']
  await worker.admin().createTopic({ name: topic, partitions: 1 })
  const sent = await worker.producer().sendBatch(
    ([[failing, 'stuck'], [colliding, 'colliding'], [failing, 'next'], ['anna', 'bad']] as const)
      .map(([key, value]) => ({ topic, key, value }))
  )
  const [letters, done] = [other.deadLetters({ group, topic }), [] as string[]]
  let isRepaired = false
  const options = { group, topics: [topic], orderBy: 'key', maxRetries: 0, onError } as const
  await using consumer = worker.shareConsumer(options)
  const stuck = Promise.withResolvers<void>()
  consumer.run(async ({ value }) => {
    if (!isRepaired && String(value) === 'stuck') return await stuck.promise
    if (!isRepaired && String(value) === 'bad') throw new Error('no van')
    done.push(String(value))
  }, { concurrency: 4 })
  await until(async () => (await Array.fromAsync(letters.list())).length === 1)
  if (hasWideHashes) await until(() => done.length > 0)
  t.same(done, hasWideHashes ? ['colliding'] : [])

  await worker.admin().skipMessage(group, { topic, partition: 0, offset: sent[0]!.offset })
  stuck.resolve()
  await until(() => done.length === 2)
  const listed = await Array.fromAsync(letters.list())
  t.same(listed.map(({ value, headers }) => [String(value), { ...headers }]).sort(), [['bad', {}], ['stuck', {}]])
  isRepaired = true
  t.equal(await letters.redrive({ all: true }), 2)
  await until(() => done.length === 4)
  t.same(done.sort(), ['bad', 'colliding', 'next', 'stuck'])
}

/** Today's consumer marks its retry in place, and `successor` finds that mark as a crash would leave it. */
async function checkMark (t: Test, { sdk, raw }: Clients, successor: RingMQ): Promise<void> {
  const [groupId, name] = ['billing', 'bills']
  await sdk.admin().createTopic({ name, partitions: 1 })
  await sdk.producer().sendBatch(['good', 'bad'].map(value => ({ topic: name, value })))
  const options = { group: groupId, topics: [name], retry: { mode: 'wait', initialDelay: '1h', maxDelay: '1h' }, onError } as const
  const committed = async () =>
    await raw.ask(apis.offsetFetch, 5, { groupId, topics: [{ name, partitionIndexes: [0] }] }, firstPartition)
  await using first = sdk.retryingConsumer(options)
  first.forEach(({ value }) => String(value) === 'bad' ? Promise.reject(new Error('no price')) : undefined)
  await until(async () => (await committed()).metadata?.startsWith(retryingMark) === true)
  const { committedOffset, metadata } = await committed()
  await first.close()
  const topics = [{ name, partitions: [{ index: 0, committedOffset, committedMetadata: metadata }] }]
  await raw.ask(apis.offsetCommit, 7, { groupId, memberId: '', topics }, firstPartition)

  const calls: string[] = []
  await using second = successor.retryingConsumer(options)
  second.forEach(({ value, attempt }) => {
    calls.push(`${value}/${attempt}`)
  })
  await until(async () => (await committed()).committedOffset > committedOffset)
  t.same(calls, ['bad/1'])
  t.notMatch((await committed()).metadata ?? '', retryingMark)
}

async function checkJobs (t: Test, sdk: RingMQ): Promise<void> {
  const queue = sdk.jobs()
  await queue.putBatch(Array(4).fill({ topic: 'mails', body: '' }))
  for (const job of await queue.reserveBatch('mails', 3)) await queue.bury(job)
  t.equal(await queue.kickBuried('mails', 1), 1)
  t.equal(await queue.empty('mails', { state: 'buried' }), 2)
  t.match(await queue.stats('mails'), { ready: 2, buried: 0 })

  await queue.put('pages', 'old', { debounceId: 'page' })
  const replaced = (await queue.reserve('pages'))!
  await queue.put('pages', 'new', { debounceId: 'page' })
  await queue.release(replaced)
  t.same((await queue.peekBatch('pages', 'ready', 2)).map(({ body }) => String(body)), ['new'])
}

export async function checkClients (t: Test, { isBrokerOlder }: { isBrokerOlder: boolean }): Promise<void> {
  const { root } = openRelease()
  const brokers = await install(t, 1)
  await brokers.start({ roots: isBrokerOlder ? [root] : [] })
  await using today = await brokers.connect()
  await using released = await brokers.connect(await importPackage(root))
  const [{ sdk }, other] = isBrokerOlder ? [today, released] : [released, today]

  await t.test('dead letters and skips', async t => await checkLetters(t, sdk, other.sdk, !isBrokerOlder))
  await t.test('the mark of a retry in place', async t => await checkMark(t, today, released.sdk))
  await t.test('kicks, deletions by state and a release that cancels', async t => await checkJobs(t, sdk))
  await t.test('a deletion leaves a job that has left its state', async t => {
    const job = { topic: 'mails', id: await sdk.jobs().put('mails', '') }
    t.notOk(await today.jobs.finish(job, undefined, { to: 'deleted', from: 'buried' }))
    t.ok(await today.jobs.finish(job, undefined, { to: 'deleted', from: 'ready' }))
  })
}
