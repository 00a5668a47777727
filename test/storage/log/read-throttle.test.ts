/** Throttled reads: their byte rate, their order, and their rejection when too many are waiting. */
import t from 'tap'
import { readBurstMs, ReadThrottle } from '../../../src/storage/log/reading/read-throttle.ts'
import { createBuckets, SharedBuckets } from '../../../src/runtime/threads/shared-buckets.ts'
import { VirtualScheduler } from '../../runtime/virtual-scheduler.ts'

function setUp (
  bytesPerSecond: number,
  scheduler = new VirtualScheduler(),
  buckets = createBuckets()
): {
  readonly scheduler: VirtualScheduler
  readonly throttle: ReadThrottle
  readonly begun: Array<{ readonly name: number, readonly ms: number }>
  readonly read: (name: number, bytes?: number, bytesMax?: number) => boolean
} {
  const throttle = new ReadThrottle({
    bucket: new SharedBuckets(buckets, scheduler.clock, readBurstMs).bucket(0, bytesPerSecond),
    every: (periodMs, callback) => scheduler.every(periodMs, callback)
  })
  const begun: Array<{ readonly name: number, readonly ms: number }> = []
  return {
    scheduler,
    throttle,
    begun,
    read: (name, bytes = 10_000, bytesMax = bytes) => throttle.run(bytesMax, over => {
      begun.push({ name, ms: scheduler.now })
      scheduler.later(3, () => over(bytes))
    })
  }
}

t.test('in no time more is read than the rate allows, and not much less; one after the other', async t => {
  const { scheduler, begun, read } = setUp(100_000)
  for (let i = 0; i < 100; i++) read(i)
  await scheduler.advance(12_000)
  t.same(begun.map(({ name }) => name), Array.from({ length: 100 }, (_, i) => i))
  for (const [first, { ms: from }] of begun.entries()) {
    for (const [last, { ms: to }] of begun.entries()) {
      const bytes = (last - first + 1) * 10_000
      // Besides what the rate allows: what had been saved up, and one read.
      if (last >= first && bytes > (to - from) * 100 + 10_000 + 10_000) {
        t.fail(`${bytes} bytes from ${from} to ${to} ms`)
      }
    }
  }
  t.ok(begun.at(-1)!.ms - begun[0]!.ms <= 10_000, 'all of it within the time that it takes')
})

t.test('what a read comes to counts, not what was asked for', async t => {
  const { scheduler, begun, read } = setUp(100_000)
  for (let i = 0; i < 100; i++) read(i, 1000, 50_000)
  await scheduler.advance(20_000)
  t.equal(begun.length, 100)
  const short = setUp(100_000)
  for (let i = 0; i < 20; i++) short.read(i, 50_000, 1000)
  await short.scheduler.advance(5000)
  t.ok(short.begun.length <= 12, `${short.begun.length} reads, of half a second each`)
})

t.test('a pause does not save up for a rush', async t => {
  const { scheduler, begun, read } = setUp(100_000)
  await scheduler.advance(60_000)
  for (let i = 0; i < 50; i++) read(i)
  await scheduler.advance(1000)
  t.ok(begun.length >= 10 && begun.length <= 12, `${begun.length} reads`)
})

t.test('too many are refused; and what waits at the end is never read', async t => {
  const { scheduler, throttle, begun, read } = setUp(100_000)
  let taken = 0
  while (taken < 100_000 && read(taken)) taken++
  t.ok(taken >= 10_000 && taken < 11_000, `${taken} wait`)
  await scheduler.advance(1000)
  t.ok(read(taken), 'there is room again')
  const before = begun.length
  throttle.close()
  await scheduler.advance(10_000)
  t.equal(begun.length, before)
})

t.test('the rate is the total of all threads, and one thread alone gets all of it', async t => {
  for (const busy of [1, 8]) {
    const [scheduler, buckets] = [new VirtualScheduler(), createBuckets()]
    const threads = Array.from({ length: 8 }, () => setUp(100_000, scheduler, buckets))
    for (let i = 0; i < 200; i++) threads[i % busy]!.read(i)
    await scheduler.advance(10_000)
    const reads = threads.flatMap(({ begun }) => begun).length
    t.ok(reads >= 99 && reads <= 102, `${reads} reads with ${busy} busy`)
  }
})

t.test('busy threads get equal shares, also if their reads are shorter than expected', async t => {
  for (const bytesMax of [10_000, 100_000]) {
    const [scheduler, buckets] = [new VirtualScheduler(), createBuckets()]
    const threads = Array.from({ length: 4 }, () => setUp(100_000, scheduler, buckets))
    for (let i = 0; i < 400; i++) threads[i % 4]!.read(i, 10_000, bytesMax)
    await scheduler.advance(10_000)
    const reads = threads.map(({ begun }) => begun.length)
    t.ok(reads.every(count => count >= 24 && count <= 26), `${reads.join(', ')} reads`)
  }
})
