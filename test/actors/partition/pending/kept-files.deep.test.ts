/** The files of a partition follow what is pending in it, and not what has passed through. */
import t from 'tap'
import { PendingStatus } from '../../../../src/protocol/domain/pending-status.ts'
import type { FlushMode } from '../../../../src/storage/log/log.ts'
import { directory } from '../../../replication/replica/kit.ts'
import { setUp as setUpJobs } from '../jobs/kit.ts'
import type { PartitionCluster } from '../replicated-kit.ts'
import { append, ask, done, later, put, setUp, values } from './kit.ts'

const segmentBytesMax = 10_000
const dayMs = 86_400_000
const large = 'x'.repeat(4000)
const transaction = { key: 'ringmq-transaction', value: 'shop/a' }
const jobsConfig = { segmentBytesMax, retentionMs: -1, retentionBytes: 0 }
/** An idle group costs the test little. */
const timing = { tickMs: 500 }
const mostBytes = (cluster: PartitionCluster): number => Math.max(...cluster.live.map(({ log }) => log.bytes))

for (const flush of ['always', 'interval', 'os'] satisfies FlushMode[]) {
  const flushing = { flush, flushIntervalMs: dayMs }

  t.test(`flush ${flush}: a few waiting jobs hold few files while many others pass`, async t => {
    const jobs = await setUpJobs({ config: { ...jobsConfig, ...flushing } })
    const { cluster } = jobs
    const waiting: number[] = []
    let most = 0
    // Five segments a second, each with a job that stays.
    for (let i = 0; i < 60; i++) {
      waiting.push(await jobs.put(`waits ${i}`, { delayMs: dayMs }))
      await jobs.finish(await jobs.put(large + large), 0, 'deleted')
      await cluster.run(170)
      most = Math.max(most, mostBytes(cluster))
    }
    t.ok(most < 35 * segmentBytesMax, `${most} bytes: what some seconds have written`)
    await cluster.until(() => mostBytes(cluster) < 8 * segmentBytesMax, 'the files go on all replicas', 40_000)
    jobs.leader.crash(true)
    jobs.leader.start()
    jobs.leader = await cluster.elected()
    await cluster.run(500)
    t.equal(await jobs.state(waiting[0]!), 'delayed')
    await jobs.done()
  })

  t.test(`flush ${flush}: all files that a few delayed and half messages hold go soon after their records`, async t => {
    const { cluster, leader } = await setUp({ initial: [1], config: { segmentBytesMax, ...flushing } })
    await cluster.call(leader, { ...append({ value: 'half', headers: [transaction] }), prepares: true })
    for (let i = 0; i < 40; i++) await put(cluster, leader, later(String(i), dayMs), { value: large + large })
    await cluster.call(leader, { kind: 'delete-records', offset: -1 })
    await cluster.until(() => leader.log.bytes < 6 * segmentBytesMax, 'the files go', 10_000)
    await cluster.run(2000)
    const open = Array.from(leader.disk.descriptors, ({ path }) => path)
    t.same(open.filter(path => !leader.disk.sizes.has(path)), [], 'none of them is open, which would keep its space')
    leader.crash(true)
    leader.start()
    cluster.aheadMs = dayMs
    await cluster.elected()
    const delayed = (): string[] => values(leader).filter(value => value.length < 3)
    await cluster.until(() => delayed().length === 40, 'all are delivered after a power loss')
    t.same(delayed(), Array.from({ length: 40 }, (_, i) => String(i)))
    t.match(await cluster.call(leader, ask('commit', 0)), { messages: [{ state: PendingStatus.delivered }] })
    await done(cluster)
  })
}

t.test('jobs with long names and short bodies are not carried again and again', async t => {
  const jobs = await setUpJobs({ initial: [1], timing, config: jobsConfig })
  const tube = 't'.repeat(200)
  for (let i = 0; i < 300; i++) await jobs.put('', { tube, ownId: String(i).padEnd(200, '.'), delayMs: dayMs })
  await jobs.cluster.run(70_000)
  const { logEndOffset } = jobs.leader.log
  await jobs.cluster.run(70_000)
  t.equal(jobs.leader.log.logEndOffset, logEndOffset)
  await jobs.done()
})

t.test('an idle partition with a pending message writes nothing', async t => {
  const { cluster, leader } = await setUp({ timing, config: { retentionMs: 1000 } })
  await put(cluster, leader, later('next month', 30 * dayMs))
  const [offset] = await put(cluster, leader, { value: 'now' })
  await cluster.run(200_000)
  const { logEndOffset } = leader.log
  t.equal(leader.state.starts.committed, offset! + 1, 'the other replicas were told that the record has expired')
  await cluster.run(200_000)
  t.equal(leader.log.logEndOffset, logEndOffset)
  t.ok(cluster.live.every(({ log }) => log.segmentCount <= 3))
  await done(cluster)
})

t.test('a message that waits for long does not hold one small file for each week', async t => {
  const { cluster, leader } = await setUp({ initial: [1], timing, config: { retentionMs: 1000 } })
  await put(cluster, leader, later('next year', 365 * dayMs))
  for (let week = 0; week < 24; week++) {
    await put(cluster, leader, { value: 'now' })
    await cluster.run(40_000)
  }
  t.ok(leader.log.segmentCount <= 12, `${leader.log.segmentCount} files`)
  await done(cluster)
})

t.test('a job queue whose log is empty but for a store snapshot serves after a restart', async t => {
  const jobs = await setUpJobs({ initial: [1], timing, config: { ...jobsConfig, segmentBytesMax: 1 << 30 } })
  const { cluster, leader } = jobs
  const restart = async (): Promise<void> => {
    await leader.stop()
    leader.start()
    await cluster.elected()
    await cluster.run(1000)
  }
  const storeSnapshots = async (): Promise<string[]> =>
    (await cluster.within(leader.disk.list(directory))).filter(name => name.endsWith('.rows'))
  for (let i = 0; i < 2; i++) await jobs.finish(await jobs.put('x'.repeat(600_000)), 0, 'deleted')
  await restart()
  cluster.aheadMs = 8 * dayMs
  await cluster.until(() => leader.log.bytes === 0, 'the only segment goes', 100_000)
  t.equal((await storeSnapshots()).length, 1)
  await restart()
  await jobs.put('after the week')
  t.match(await jobs.claim(), [{ text: 'after the week' }])
  cluster.aheadMs = 16 * dayMs
  await jobs.finish(3, 1, 'deleted')
  await cluster.until(() => leader.log.bytes === 0, 'the next segment goes', 100_000)
  await cluster.run(1000)
  t.same(await storeSnapshots(), [], 'a store snapshot that no start can use goes too')
  await jobs.done()
})
