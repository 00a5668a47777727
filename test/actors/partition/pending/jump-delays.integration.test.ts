/** Delays that begin during a clock jump end on time, whichever way the jump ends. */
import t from 'tap'
import { correctionLimits, JumpDelays } from '../../../../src/actors/partition/pending/jump-delays.ts'
import { PendingStatus } from '../../../../src/protocol/domain/pending-status.ts'
import { override } from '../../../support/override.ts'
import { Jobs, setUp as setUpJobs } from '../jobs/kit.ts'
import { bury, complete, statuses, take } from '../jobs/results-kit.ts'
import type { PartitionClusterOptions } from '../replicated-kit.ts'
import { type JumpCase, jumpCases, estimate, hourMs, jump } from './clock-jumps.ts'
import { append, ask, later, put, record, setUp, values } from './kit.ts'

const delayMs = 90_000
/** The calls of a test take less than this. */
const marginMs = 1000

override(t, correctionLimits, { batchSlotsMax: 2 })

/** Returns brokers whose clock jump has just begun, and a function that runs them until a time after that. */
async function start ({ options, begin }: JumpCase, more: PartitionClusterOptions = {}) {
  const all = { initial: [1], timing: { tickMs: 200 }, ...options, ...more }
  const { cluster, leader } = await (more.holdsJobs === true ? setUpJobs : setUp)(all)
  await cluster.run(1000)
  begin(cluster)
  const { clock } = cluster.scheduler
  const beganAt = clock.monotonicMs()
  const runTo = async (ms: number): Promise<void> => await cluster.run(beganAt + ms - clock.monotonicMs())
  return { cluster, site: new Jobs(cluster, leader), runTo }
}

for (const failsOver of [false, true]) {
  for (const jumpCase of failsOver ? [jump(15, 15), jump(720, 0), estimate(15)] : jumpCases()) {
    const title = `${jumpCase.title}${failsOver ? ', and the leader fails' : ''}`
    const initial = failsOver ? [1, 2, 3] : [1]

    t.test(`messages: ${title}`, async t => {
      const { cluster, site, runTo } = await start(jumpCase, { initial })
      const held = (id: string) => record(id, { id, 'hold-ms': hourMs, ms: delayMs })
      const [expiring, asked] = await put(
        cluster,
        site.leader,
        record('expiring', { id: 'expiring', 'hold-ms': delayMs }),
        held('asked'),
        held('signalled'),
        later('short', 40_000),
        later('plain', delayMs),
        record('replacing', { replace: 'key', ms: delayMs })
      )
      await cluster.run(10)
      await site.call(ask('release', asked!))
      await put(cluster, site.leader, record(null, { release: 'signalled' }))
      const statusOfHold = async (): Promise<number> => (await site.call(ask('query', expiring!))).messages[0].state
      await runTo(5000)
      jumpCase.end(cluster)
      if (failsOver) await site.failOver()
      await runTo(40_000 - 1)
      t.same(values(site.leader), [])
      await runTo(40_000 + marginMs)
      t.same(values(site.leader), ['short'])
      await runTo(delayMs - marginMs)
      t.equal(await statusOfHold(), PendingStatus.held)
      t.same(values(site.leader), ['short'])
      await runTo(delayMs + marginMs)
      t.same(values(site.leader), ['short', 'plain', 'replacing', 'asked', 'signalled'])
      t.equal(await statusOfHold(), PendingStatus.expired)
      await site.done()
    })

    t.test(`jobs: ${title}`, async t => {
      const { cluster, site, runTo } = await start(jumpCase, { initial, holdsJobs: true })
      const putKeyed = async (): Promise<number[]> => [
        await site.put('', { tube: 'done', ownId: 'key', keepMs: delayMs }),
        await site.put('', { tube: 'failed', ownId: 'key', keepFailedMs: delayMs })
      ]
      const keyed = await putKeyed()
      await complete(site, 'done')
      await bury(site, 'failed', 'offline')
      const ids = [await site.put('', { delayMs }), await site.put('', { tube: 'retry' })]
      await site.finish(ids[1]!, (await take(site, 'retry')).token, 'ready', { delayMs, error: 'busy' })
      const paused = await site.put('', { tube: 'paused' })
      await site.call({ kind: 'pause-tube', tube: 'paused', pauseMs: delayMs })
      await runTo(5000)
      jumpCase.end(cluster)
      if (failsOver) await site.failOver()
      t.same(await site.claim({ tubes: ['default', 'retry', 'paused'] }), [], 'nothing is due before its correction')
      await runTo(delayMs - marginMs)
      t.same(await statuses(site, ...ids), ['delayed', 'delayed (busy)'])
      t.equal(await take(site, 'paused'), undefined)
      t.same(await putKeyed(), keyed)
      await runTo(delayMs + marginMs)
      t.same(await statuses(site, ...ids), ['ready', 'ready (busy)'])
      t.equal((await take(site, 'paused')).id, paused)
      t.same(await putKeyed(), [paused + 1, paused + 2])
      await site.done()
    })
  }
}

const stopMs = 20_000
for (const [jumpCase, lateMs] of [[jump(15, 15), 0], [jump(720, 0), 0], [estimate(15), stopMs]] as const) {
  t.test(`while the broker is stopped, the jump ends: ${jumpCase.title}`, async t => {
    const { cluster, site, runTo } = await start(jumpCase)
    await put(cluster, site.leader, later('short', 40_000), later('long', delayMs))
    await site.leader.stop()
    await runTo(stopMs)
    jumpCase.end(cluster)
    site.leader.start()
    await runTo(lateMs + 40_000 - 1)
    t.same(values(site.leader), [])
    await runTo(lateMs + delayMs - 1)
    t.same(values(site.leader), ['short'])
    await runTo(lateMs + delayMs + marginMs)
    t.same(values(site.leader), ['short', 'long'])
    await site.done()
  })
}

t.test('an estimate moves, the jump ends while a put is in flight, and then the leader fails', async t => {
  const jumpCase = estimate(15)
  const { cluster, site, runTo } = await start(jumpCase, { initial: [1, 2, 3], holdsJobs: true })
  const first = await site.put('', { delayMs })
  cluster.aheadMs = hourMs
  await runTo(5000)
  const release = await site.holdCommits()
  site.send(site.putRequest('', { delayMs: delayMs - 5000 }))
  await cluster.run(10)
  jumpCase.end(cluster)
  const claim = site.send(site.claimRequest({ waitMs: 2000 }))
  await release()
  await site.failOver()
  t.same(claim()?.jobs ?? [], [])
  await runTo(delayMs - marginMs)
  t.same(await statuses(site, first, first + 1), ['delayed', 'delayed'])
  await runTo(delayMs + 2 * marginMs)
  t.same(await statuses(site, first, first + 1), ['ready', 'ready'])
  await site.done()
})

t.test('short delays come and go during an estimate: the older slots are not visited for each', async t => {
  const jumpCase = estimate(15)
  const { cluster, site } = await start({ ...jumpCase, begin: () => {} })
  await put(cluster, site.leader, later('older', 20 * hourMs))
  jumpCase.begin(cluster)
  const deliver = async (value: string): Promise<void> => {
    await put(cluster, site.leader, later(value, 100))
    await cluster.run(2 * marginMs)
  }
  await deliver('first')
  const visits = t.capture(JumpDelays.prototype, 'set', JumpDelays.prototype.set)
  await deliver('second')
  t.same(values(site.leader), ['first', 'second'])
  t.equal(visits().length, 1)
  await site.done()
})

t.test('a second sleep during the jump counts as time that has passed', async t => {
  const jumpCase = jump(15, 30)
  const { cluster, site, runTo } = await start(jumpCase)
  await put(cluster, site.leader, later('overdue', 14 * hourMs), later('waiting', 16 * hourMs))
  jumpCase.end(cluster)
  await runTo(delayMs)
  t.same(values(site.leader), ['overdue'])
  await site.done()
})

t.test('a date that a client names during a wrong jump stays, and replaces a delay', async t => {
  const jumpCase = jump(720, 0)
  const { cluster, site, runTo } = await start(jumpCase)
  const [offset] = await put(cluster, site.leader, later('moved', delayMs))
  const dueMs = Math.floor(cluster.scheduler.clock.wallMs()) + hourMs
  await site.call(ask('reschedule', offset!, dueMs))
  jumpCase.end(cluster)
  await runTo(5000)
  t.equal((await site.call(ask('query', offset!))).messages[0].dueMs, dueMs)
  await site.done()
})

t.test('the checks of a half message go on during a wrong jump and after it', async t => {
  const jumpCase = jump(720, 0)
  const { cluster, site } = await start(jumpCase)
  await site.call({
    ...append({ value: 'half', headers: [{ key: 'ringmq-transaction', value: 'shop/1' }] }),
    prepares: true
  })
  const poll = { kind: 'half-poll', group: 'shop', limit: 1 }
  t.match((await site.call(poll)).messages, [{ attempts: 1 }])
  jumpCase.end(cluster)
  t.match((await site.call(poll)).messages, [{ attempts: 2 }])
  await site.done()
})

t.test('a jump within 1970 counts as time that has passed', async t => {
  const { cluster, site } = await start(estimate(0))
  cluster.aheadMs = hourMs - cluster.scheduler.clock.wallMs()
  await put(cluster, site.leader, later('plain', hourMs))
  cluster.aheadMs += hourMs
  await cluster.run(delayMs)
  t.same(values(site.leader), ['plain'])
})
