/** Schedules in a partition with three replicas: changes of leader, wrong clocks, and files that must go. */
import t from 'tap'
import { spaceLimits } from '../../../../src/actors/partition/pending/disk-space.ts'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { type JobScheduleTiming, timingOf } from '../../../../src/client/schedule-timing.ts'
import { batchHeaderBytes, isControl, recordCountOf } from '../../../../src/protocol/record/record-batch.ts'
import { readRecords } from '../../../../src/protocol/record/records.ts'
import { setUp as setUpJobs } from '../jobs/kit.ts'
import type { Replying } from '../replicated-kit.ts'
import { done, put, setUp } from './kit.ts'
import { jumpCases } from './clock-jumps.ts'

const plain = { key: null, headers: [], tube: '', priority: 0, ttrMs: 0, jobKey: '', keepMs: 0 }
const set = (name: string, timing: JobScheduleTiming, tube = ''): object => ({
  kind: 'set-schedule',
  name,
  timing: timingOf(timing, tube === '' ? 'messages' : 'jobs'),
  template: { ...plain, value: Buffer.from(name), tube, ttrMs: tube === '' ? 0 : 1000 }
})
const list = { kind: 'list-schedules', after: '', tube: '' }
const control = (action: string): object => ({ kind: 'control-schedule', name: 'sweep', tube: '', action })

const ticksAt = (node: Replying): number[] =>
  node.batches().filter(({ bytes }) => !isControl(bytes, 0))
    .flatMap(({ bytes }) => [...readRecords(bytes.subarray(batchHeaderBytes), recordCountOf(bytes, 0))])
    .flatMap(({ headers }) => headers.filter(({ key }) => key === 'ringmq-tick'))
    .map(({ value }) => Number(String(Buffer.from(value!))))
const gapsOf = (ticks: readonly number[]): Set<number> => new Set(ticks.slice(1).map((tick, i) => tick - ticks[i]!))

t.test('a tick runs once, whether its write reached the next leader fully, in part or not at all', async t => {
  for (const reached of [0, 1, 2]) {
    // Each batch travels alone, so that a follower can have the change without the message.
    const { cluster, leader } = await setUp({ limits: { messageBytesMax: 1 } })
    await cluster.call(leader, set('beat', { every: '1s' }))
    await cluster.until(() => ticksAt(leader).length === 1, 'the first tick')
    await cluster.even()
    const end = leader.log.logEndOffset
    cluster.links.lose = message => message.kind === 'append-entries' && message.endOffset > end + reached
    await cluster.until(() => leader.log.logEndOffset === end + 2, 'the second tick')
    await cluster.until(() => cluster.followers.every(({ log }) => log.logEndOffset === end + reached), 'that part')
    leader.crash(false)
    cluster.tellPeers(leader.member, false)
    cluster.links.lose = () => false
    const next = await cluster.elected()
    await cluster.until(() => ticksAt(next).length >= 4, 'more ticks')
    t.same(gapsOf(ticksAt(next)), new Set([1000]))
    await done(cluster)
  }
})

t.test('schedules work after their code has failed to load once', async t => {
  const { cluster, leader } = await setUp()
  cluster.loadsNeeded = 2
  const request = set('beat', { every: '1s' })
  t.equal((await cluster.call(leader, request)).errorCode, ErrorCode.NOT_LEADER_OR_FOLLOWER)
  await cluster.run(11_000)
  t.equal((await cluster.call(leader, request)).errorCode, ErrorCode.NONE)
  await done(cluster)
})

t.test('ticks go on after a transfer of leadership that fails', async t => {
  const { cluster, leader } = await setUp()
  await cluster.call(leader, set('beat', { every: '1s' }))
  const [target] = cluster.followers
  cluster.links.apart.add(target!.member)
  for (let count = 1; count <= 4; count++) {
    await cluster.until(() => ticksAt(leader).length >= count, 'a tick')
    await cluster.run(990)
    leader.tell({ kind: 'transfer-leader', to: target!.member })
  }
  await cluster.until(() => ticksAt(leader).length >= 6, 'more ticks')
  t.same([cluster.leader === leader, gapsOf(ticksAt(leader))], [true, new Set([1000])])
  await done(cluster)
})

t.test('a deployment waits for the tick in flight, and a deposed leader rejects it', async t => {
  const jobs = await setUpJobs()
  const { cluster, leader } = jobs
  const request = set('sweep', { every: '10s', overlap: 'allow' }, 'cleanup')
  const [{ nextTicks }] = (await jobs.call(request)).schedules
  const commit = await jobs.holdCommits()
  const end = leader.log.logEndOffset
  await cluster.until(() => leader.log.logEndOffset > end, 'the tick')
  const [deployed, repeated] = [request, jobs.putRequest('x', { tube: 'cleanup', ownId: `sweep@${nextTicks[0].atMs}` })]
    .map(message => jobs.send(message))
  await cluster.run(200)
  t.same([deployed!(), repeated!(), leader.log.logEndOffset], [undefined, undefined, end + 1])
  await commit()
  await cluster.until(() => deployed!() !== undefined, 'the response')
  t.match(deployed!().schedules, [{ lastRun: 1, nextTicks: [...nextTicks.slice(1), Object], droppedTicks: 0 }])
  t.match(repeated!(), { ids: [1], known: [0] }, "a put with the run's idempotency key finds the run")

  await jobs.failOver()
  t.equal(await jobs.put('other'), 2, 'a new leader knows the ids that ticks have taken')
  const cutOff = jobs.leader
  cluster.links.apart.add(cutOff.member)
  const lost = jobs.send({ kind: 'delete-schedule', name: 'sweep', tube: '' })
  await cluster.until(() => lost() !== undefined, 'the rejection')
  t.equal(lost().errorCode, ErrorCode.NOT_LEADER_OR_FOLLOWER)
  await jobs.done()
})

t.test('a tick whose idempotency key is taken counts as dropped, and the warning says why', async t => {
  const jobs = await setUpJobs()
  const [{ nextTicks }] = (await jobs.call(set('sweep', { every: '10s' }, 'cleanup'))).schedules
  await jobs.put('x', { tube: 'cleanup', ownId: `sweep@${nextTicks[0].atMs}` })
  const { scheduleWarnings } = jobs.cluster
  await jobs.cluster.until(() => scheduleWarnings.length > 0, 'a warning')
  t.match(scheduleWarnings, [/another job has its idempotency key/])
  t.match((await jobs.call(list)).schedules, [{ droppedTicks: 1 }])
  await jobs.done()
})

t.test('a repeated call changes nothing at the next leader, and its receipt takes no capacity and expires', async t => {
  const jobs = await setUpJobs({ settings: { 'ringmq.pending.max': '2' } })
  const requests = [set('sweep', { every: '3650d' }, 'a'), control('pause'), control('trigger'), {
    kind: 'delete-schedule',
    name: 'sweep',
    tube: ''
  }]
    .map((request, sequence) => ({ ...request, retry: { sender: 'anna', sequence, ageMs: 0, timeoutMs: 1000 } }))
  const inFlight = [...requests, ...requests].map(request => jobs.send(request))
  await jobs.cluster.until(() => inFlight.every(response => response() !== undefined), 'the responses')
  t.same(inFlight.map(response => response().run ?? 0), [0, 0, 1, 0, 0, 0, 1, 0])
  await jobs.failOver()
  t.match(await jobs.call(requests[0]!), { isRepeated: true, schedules: [{ name: 'sweep' }] })
  t.same((await jobs.call(list)).schedules, [])
  await jobs.call(set('sweep', { every: '3650d' }, 'a'))
  for (const [index, request] of requests.entries()) {
    t.match(await jobs.call(request), { isRepeated: true, run: Number(index === 2) })
  }
  t.match((await jobs.call(list)).schedules, [{ isPaused: false, lastRun: -1 }])
  t.equal((await jobs.call(control('trigger'))).errorCode, ErrorCode.POLICY_VIOLATION)
  await jobs.cluster.run(130_000)
  t.match(await jobs.call(requests[1]!), { schedules: [{ isPaused: true }] })
  await jobs.done()
})

t.test('a new leader goes on with the backlog, and a clock that is set back is logged', async t => {
  const jobs = await setUpJobs()
  const [{ nextTicks }] = (await jobs.call(set('sweep', { every: '1d', window: '3d' }, 'a'))).schedules
  jobs.cluster.aheadMs = nextTicks[1].atMs - jobs.cluster.scheduler.clock.wallMs()
  await jobs.cluster.run(6000)
  await jobs.failOver()
  t.match((await jobs.call(list)).schedules, [{ lastTick: nextTicks[0], droppedTicks: 0 }])
  await jobs.finish(1, 0, 'deleted')
  await jobs.cluster.run(200)
  t.match((await jobs.call(list)).schedules, [{ lastTick: nextTicks[1], droppedTicks: 0 }])
  jobs.cluster.aheadMs -= 7_200_000
  await jobs.cluster.run(6000)
  t.match(jobs.cluster.scheduleWarnings, { length: 1, 0: /the clock was set back .* waits until/ })
  await jobs.done()
})

t.test('a tick waits for the last run if it found no leader, but not if the clock has only jumped', async t => {
  const jobs = await setUpJobs()
  const [{ nextTicks }] = (await jobs.call(set('sweep', { every: '1d', overlap: 'skip' }, 'a'))).schedules
  const jumpTo = (ms: number): void => {
    jobs.cluster.aheadMs = ms - jobs.cluster.scheduler.clock.wallMs()
  }
  for (const { atMs } of nextTicks.slice(0, 2)) {
    jumpTo(atMs + 3_600_000)
    await jobs.cluster.run(6000)
  }
  jumpTo(nextTicks[2].atMs - 1)
  await jobs.restart()
  await jobs.cluster.run(6000)
  t.match((await jobs.call(list)).schedules, [{ lastTick: nextTicks[0], droppedTicks: 1 }])
  await jobs.finish(1, 0, 'deleted')
  await jobs.cluster.run(200)
  t.match((await jobs.call(list)).schedules, [{ lastTick: nextTicks[2], droppedTicks: 1 }])
  await jobs.done()
})

t.test('ticks wait while the queue is full, and then count as missed', async t => {
  const jobs = await setUpJobs({ settings: { 'ringmq.pending.max': '2' } })
  await jobs.call(set('sweep', { every: '1s', window: '1s', overlap: 'allow' }, 'default'))
  await jobs.cluster.run(5000)
  t.match((await jobs.call(list)).schedules, [{ lastRun: 1, droppedTicks: 0 }])
  await jobs.finish(1, 0, 'deleted')
  await jobs.cluster.run(1100)
  const [{ lastRun, droppedTicks }] = (await jobs.call(list)).schedules
  t.equal(lastRun, 2)
  t.ok(droppedTicks >= 2)
  await jobs.done()
})

t.test('a program can set its schedule again on a full disk, so that it starts and works off the jobs', async t => {
  const jobs = await setUpJobs()
  const { disk } = jobs.leader
  const outcomeOf = async (name: string): Promise<number> =>
    (await jobs.call(set(name, { every: '1h' }, 'cleanup'))).errorCode
  t.equal(await outcomeOf('sweep'), ErrorCode.NONE)
  disk.capacity = disk.usedBytes + spaceLimits.floorBytesMin / 2
  await jobs.cluster.run(3000)
  t.same([await outcomeOf('new'), await outcomeOf('sweep')], [ErrorCode.KAFKA_STORAGE_ERROR, ErrorCode.NONE])
  disk.capacity = disk.usedBytes + spaceLimits.floorBytesMin / 16
  await jobs.cluster.run(3000)
  t.equal(await outcomeOf('sweep'), ErrorCode.KAFKA_STORAGE_ERROR, 'no job can be reserved either')
  await jobs.done()
})

t.test('ticks wait while the topic is compacted, and then count as missed', async t => {
  const { cluster, leader } = await setUp({ delays: false })
  const runUnder = async (policy: string): Promise<number[]> => {
    for (const node of cluster.live) node.tell({ kind: 'partition-configured', config: { 'cleanup.policy': policy } })
    await cluster.run(5000)
    return ticksAt(leader)
  }
  await cluster.call(leader, set('beat', { every: '1s', window: '1s' }))
  t.same(await runUnder('compact'), [])
  t.match(cluster.scheduleWarnings, { length: 1, 0: /cleanup.policy=compact/ })
  t.not((await runUnder('delete')).length, 0)
  t.ok((await cluster.call(leader, list)).schedules[0].droppedTicks > 0)
  await done(cluster)
})

t.test('a short jump of the clock runs nothing, and a long one silences nothing', async t => {
  const { cluster, leader } = await setUp({ guardsClock: true })
  await cluster.call(leader, set('beat', { every: '20s' }))
  const jump = async (ms: number): Promise<number> => {
    const lastMs = cluster.scheduler.clock.wallMs() + ms
    cluster.aheadMs = 1000 * 86_400_000
    await cluster.run(ms)
    cluster.aheadMs = 0
    return ticksAt(leader).filter(tick => tick > lastMs).length
  }
  t.equal(await jump(30_000), 0)
  await cluster.run(10_000)
  t.ok(await jump(80_000) > 0)
  await cluster.run(90_000)
  t.ok(cluster.scheduler.clock.wallMs() - ticksAt(leader).at(-1)! <= 20_000)
  t.match(cluster.scheduleWarnings, [/of its ticks did not run/, /check the brokers' clocks/])
  await done(cluster)
})

for (const { title, options, begin, end } of jumpCases()) {
  for (const isResumed of [false, true]) {
    t.test(`a schedule that is ${isResumed ? 'resumed' : 'set'} during a jump counts from then: ${title}`, async t => {
      const { cluster, leader } = await setUp({ initial: [1], timing: { tickMs: 500 }, ...options })
      const everyMs = 90_000
      const request = set('sweep', { every: everyMs })
      if (isResumed) { for (const call of [request, control('pause')]) await cluster.call(leader, call) }
      begin(cluster)
      const calledMs = cluster.scheduler.clock.wallMs()
      const { schedules } = await cluster.call(leader, isResumed ? control('resume') : request)
      t.ok(schedules[0].nextTicks[0].atMs > calledMs + cluster.aheadMs, 'the next run is not in the past')
      await cluster.run(100)
      await cluster.call(leader, request)
      end(cluster)
      await cluster.run(everyMs)
      t.same(ticksAt(leader), [Math.ceil((calledMs + cluster.aheadMs) / everyMs) * everyMs])
      t.same(cluster.scheduleWarnings, [])
      await done(cluster)
    })
  }
}

t.test('a schedule holds back neither retention nor the compaction of a topic whose policy has changed', async t => {
  for (const config of [{ 'retention.bytes': '5000' }, { 'cleanup.policy': 'compact' }]) {
    const { cluster, leader } = await setUp({ delays: false, config: { segmentBytesMax: 5000 } })
    await cluster.call(leader, set('rare', { every: '3650d' }))
    for (const node of cluster.live) node.tell({ kind: 'partition-configured', config })
    for (let i = 0; i < 12; i++) await put(cluster, leader, { key: 'k', value: 'x'.repeat(4000) })
    await cluster.until(() => leader.log.bytes < 25_000, 'old records are gone', 200_000)
    await cluster.even()
    for (const node of cluster.live) node.crash(false)
    for (const node of cluster.nodes.values()) node.start()
    const next = await cluster.elected()
    await cluster.run(500)
    t.match((await cluster.call(next, list)).schedules, [{ name: 'rare', bytes: 11 }])
    await done(cluster)
  }
})
