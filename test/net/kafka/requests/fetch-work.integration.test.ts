/** The cost of a waiting fetch is linear in its partitions. */
import t from 'tap'
import { stalePosition } from '../../../../src/storage/log/reading/stale-plans.ts'
import { until } from '../../../support/until.ts'
import { type AnyMessage, fetched, NetworkKit, partitionId, topic } from '../../network-kit.ts'
import { batchOf, fetchFrom, partitionsOf, recordsIn } from '../../../broker/requests.ts'

const forLong = { maxWaitMs: 300_000, minBytes: 2 ** 31 - 1 }
/** Of this thread: a busy machine changes it little. */
const cpuMs = (): number => {
  const { user, system } = process.threadCpuUsage()
  return (user + system) / 1000
}
const planOf = (bytes: number) => ({
  segmentBase: 0,
  fileId: 1,
  position: 0,
  indexed: true,
  bytes,
  offset: 0,
  endOffset: 1,
  highWatermark: 1,
  hot: true
})

t.test('without a session too a partition is fetched once, from where it was named last', async t => {
  const requested: number[] = []
  const kit = await NetworkKit.open(t, {
    partitions: 3,
    react: (message, out) => {
      if (message.kind !== 'fetch') return
      requested.push(message.offset)
      fetched(message, out)
    }
  })
  const client = await kit.connect(t)
  const entries = Array.from({ length: 60_000 }, (_, i) => ({ topic, partition: 2 - i % 3, offset: i }))
  const response = await fetchFrom(client, entries, { maxWaitMs: 0 })
  t.strictSame(requested, [59_997, 59_998, 59_999])
  t.strictSame([...partitionsOf(response).keys()], [2, 1, 0].map(index => `${topic}/${index}`))
})

t.test('a fetch that waits is answered when all its partitions together have enough', async t => {
  const open = new Map<number, AnyMessage>()
  let count = 0
  const kit = await NetworkKit.open(t, {
    partitions: 3,
    react: (message, out) => {
      const { kind, offset, bytes } = message
      if (kind === 'fetch' && message.beyond < 0) fetched(message, out, { plan: planOf(40) })
      else if (kind === 'fetch') open.set(offset, { ...message })
      else if (kind === 'now') {
        fetched(open.get(offset)!, out, { highWatermark: ++count, plan: bytes === 0 ? null : planOf(bytes) })
      }
    }
  })
  const client = await kit.connect(t)
  let done = false
  const result = fetchFrom(client, [0, 1, 2].map(partition => ({ topic, partition, offset: partition, bytes: 100 })), {
    ...forLong,
    minBytes: 200
  }).then(() => {
    done = true
  })
  await until(() => open.size === 3)
  const now = (offset: number, bytes: number): void =>
    kit.system.tell(partitionId, { kind: 'now', offset, bytes } as AnyMessage)
  const tooFew: ReadonlyArray<[offset: number, bytes: number, sum: string]> = [
    [0, 1000, '100, which is all it takes of one, and 40 and 40'],
    [1, 59, '199'],
    [0, 0, 'one has been cut off'],
    [2, 100, '159']
  ]
  for (const [offset, bytes, sum] of tooFew) {
    now(offset, bytes)
    await new Promise(resolve => setTimeout(resolve, 20))
    t.notOk(done, sum)
  }
  now(0, 41)
  await t.resolves(result, '200')
})

t.test('a fetch whose file was replaced after its plan reads the new file, instead of returning nothing', async t => {
  let fileId = 0
  const kit = await NetworkKit.open(t, {
    react: (message, out) => {
      if (message.kind === 'fetch') fetched(message, out, { plan: { ...planOf(100), fileId: ++fileId } })
    },
    reader: {
      read: (_directory, plan, _bytesMax, _minOneBatch, done) => {
        if (plan.fileId === 1) done(undefined, undefined, stalePosition)
        else done(undefined, { bytes: batchOf(['kept']), release: () => {} })
      }
    }
  })
  const response = await fetchFrom(await kit.connect(t), [{ topic }], { maxWaitMs: 0 })
  t.same(recordsIn(partitionsOf(response).get(`${topic}/0`)!.records), [{ offset: 0, value: 'kept' }])
})

t.test('readers of committed messages wait for more of these, others for more of any', async t => {
  const requested: AnyMessage[] = []
  const kit = await NetworkKit.open(t, {
    react: (message, out) => {
      if (message.kind !== 'fetch') return
      requested.push({ ...message })
      fetched(
        message,
        out,
        message.beyond < 0
          ? { highWatermark: 9, lastStableOffset: 4 }
          : { highWatermark: 12, lastStableOffset: 10, plan: planOf(40) }
      )
    }
  })
  const client = await kit.connect(t)
  for (const [isolationLevel, beyond, abortedTransactions] of [[0, 9, null], [1, 4, []]] as const) {
    const partition = partitionsOf(await fetchFrom(client, [{ topic }], { ...forLong, minBytes: 1, isolationLevel }))
      .get(`${topic}/0`)
    t.match(partition, { highWatermark: 12, lastStableOffset: 10 })
    t.same(partition!.abortedTransactions, abortedTransactions)
    t.match(requested.splice(0), [
      { beyond: -1, committedOnly: isolationLevel === 1 },
      { beyond, committedOnly: isolationLevel === 1 }
    ])
  }
})

t.test('what comes while a fetch waits costs no look at all its partitions', async t => {
  const count = 20_000
  const times: number[] = []
  const subscriptions: AnyMessage[] = []
  let subscribed = 0
  const kit = await NetworkKit.open(t, {
    partitions: count,
    react: (message, out) => {
      if (message.kind === 'moved') {
        times.push(cpuMs())
        for (const subscription of subscriptions) fetched(subscription, out, { highWatermark: 1 })
      } else if (message.kind === 'fetch' && message.beyond < 0) {
        if (times.length === 0) times.push(cpuMs())
        fetched(message, out)
      } else if (message.kind === 'fetch') {
        if (message.beyond === 0) subscriptions.push({ ...message })
        if (++subscribed === count || subscribed === count * 2) times.push(cpuMs())
      }
    }
  })
  const client = await kit.connect(t)
  // The partitions share a few actors, so their offsets must differ for each to get a subscription of its own.
  const targets = Array.from({ length: count }, (_, partition) => ({ topic, partition, offset: partition }))
  fetchFrom(client, targets, forLong).catch(() => {})
  await until(() => subscribed === count)
  kit.system.tell(partitionId, { kind: 'moved' } as AnyMessage)
  await until(() => subscribed === count * 2)
  const [began, allSubscribed, moved, resubscribed] = times as [number, number, number, number]
  t.ok(
    resubscribed - moved < 5 * (allSubscribed - began),
    `${resubscribed - moved} ms after ${allSubscribed - began} ms for the begin`
  )
})
