/** Share consumers that stop fetching, handlers that hang, and groups whose messages or progress are deleted. */
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { openBroker } from '../../broker/kit.ts'
import { eventually, until } from '../../support/until.ts'
import { failing, hourMs, Stage } from './kit.ts'

t.jobs = 4

const broker = await openBroker(t, { monitorIntervalMs: 200 })
const metrics = async (): Promise<string> => await (await fetch(`http://${broker.address}/metrics`)).text()

function test (name: string, body: (t: Test, stage: Stage) => Promise<void>): void {
  t.test(name, async t => await body(t, new Stage(t, broker.address)))
}

const groupOf = async ({ client, name }: Stage) => (await client.admin().getGroupInfo(name))!
const lagOf = async (stage: Stage) =>
  (await groupOf(stage)).offsets.find(({ topic }) => topic === stage.name)?.unfinished
const lossesOf = ({ errors }: Stage) => errors.filter(({ code }) => code === 'OFFSET_OUT_OF_RANGE')

for (const state of ['hung', 'stopping']) {
  test(`another consumer reads the partitions of one that is ${state}`, async (t, stage) => {
    await stage.client.admin().createTopic({ name: stage.name, partitions: 2 })
    await stage.send(['a1', 'a2'])
    const work = Promise.withResolvers<void>()
    const slow = stage.start({}, () => work.promise)
    await stage.saw('a1/1')
    stage.start()
    if (state === 'stopping') {
      slow.close()
      await until(async () =>
        (await groupOf(stage)).members!.map(one => one.assignment?.length ?? 0).sort().join() === '0,2'
      )
    }
    await Promise.all([stage.send(['b1'], 0), stage.send(['c1'], 1)])
    await stage.saw('b1/1', 'c1/1')
    t.equal(stage.seen.length, 3, 'its key still waits')
    work.resolve()
    await stage.saw('a2/1')
    t.same([stage.seen.length, stage.errors], [4, []])
  })
}

test('a timeout fails the attempt, and a dead letter claims no time of a first failure', async (t, stage) => {
  for (const timeout of [0, -1, 'soon']) t.throws(() => stage.start({ timeout } as never), { code: 'INVALID_ARGUMENT' })
  await stage.send(['a1', 'a2'])
  stage.start(
    { timeout: '20ms', retries: 1 },
    ({ offset }, { cutoff }) => offset === 0 && sleep(hourMs, 0, { signal: cutoff })
  )
  await stage.saw('a2/1')
  t.same([stage.seen, stage.errors.map(({ code }) => code)], [['a1/1', 'a1/2', 'a2/1'], ['TIMEOUT', 'TIMEOUT']])
  const [letter] = await stage.deadLetters()
  t.match(letter, { attempts: 2, error: /longer than 20 ms/, lastFailure: Date })
  t.equal(letter!.firstFailure, null)
})

test('the key of a handler that overruns its timeout waits for it', async (t, stage) => {
  await stage.lockFor(hourMs)
  await stage.send(['a1', 'a2'])
  stage.start({ timeout: '20ms', concurrency: 2 }, async ({ offset, attempt }, { cutoff }) => {
    if (offset > 0 || attempt > 1) return
    await once(cutoff, 'abort')
    await sleep(1200)
    stage.seen.push('returned')
  })
  await stage.saw('a2/1')
  t.same(stage.seen, ['a1/1', 'returned', 'a1/2', 'a2/1'])
  t.match(stage.errors, [{ code: 'TIMEOUT' }])
})

test('a handler that never ends is abandoned, and frees its permit', async (t, stage) => {
  await stage.send(['a1'])
  const consumer = stage.start(
    { orderBy: 'none', timeout: '20ms' },
    ({ attempt }) => attempt === 1 && new Promise(() => {})
  )
  await stage.saw('a1/2')
  await consumer.close()
  t.same(stage.seen, ['a1/1', 'a1/2'])
  t.match(stage.errors, [{ code: 'TIMEOUT', message: /may still be running/ }])
})

test('the wait for a deserializer does not count against the timeout', async (t, stage) => {
  await stage.send(['a1'])
  stage.start({ timeout: '20ms', deserializers: { value: bytes => sleep(100, bytes) } })
  await stage.saw('a1/1')
  t.same(stage.errors, [])
})

test('deleted messages are reported although none is left to fetch', async (t, stage) => {
  const admin = stage.client.admin()
  await stage.send(['a1', 'b1', 'a2'])
  stage.start({ backOff: '30s' }, failing('a1'))
  await stage.saw('b1/1')
  await until(async () => await lagOf(stage) === 2)
  await admin.deleteRecords(stage.name, { 0: 3 })
  const alerts = async () => (await admin.listAlerts()).firing.filter(({ subject }) => subject === stage.name)
  await until(async () => lossesOf(stage).length > 0 && (await alerts()).length > 0)
  t.match(lossesOf(stage), [{ message: `up to 2 of the messages in partition 0 of ${stage.name}` }])
  await eventually(t, alerts, [{ rule: 'UnfinishedMessagesDeleted', summary: /up to 2 unfinished messages/ }])
  await eventually(t, metrics, `ringmq_consumergroup_lost_offsets{consumergroup="${stage.name}"} 2\n`)
  await eventually(t, metrics, /^ringmq_share_lost_total\S* [1-9]/m)
})

test('a stopped group has the right lag after a deletion, and learns of its loss when it starts', async (t, stage) => {
  await stage.send(['a1', 'a2', 'b1', 'b2', 'b3', 'b4', 'a3'])
  const first = stage.start({}, failing('a1'))
  await stage.saw('b4/1')
  await first.close()
  await stage.client.admin().deleteRecords(stage.name, { 0: 4 })
  t.equal(await lagOf(stage), 1)
  await eventually(t, metrics, `lag_sum{consumergroup="${stage.name}"} 1\n`)
  stage.start()
  await stage.saw('a3/1')
  t.match(lossesOf(stage), [{ message: 'up to 2 of' }])
})

test('a group gets what was redriven while it was stopped, but not what a deleted group left', async (t, stage) => {
  await stage.send(['a1', 'a2'])
  const first = stage.start({ retries: 0 }, failing('a1'))
  await stage.saw('a2/1')
  await first.close()
  t.match(await stage.deadLetters(), [{ firstFailure: Date }])
  await stage.client.deadLetters({ group: stage.name, topic: stage.name }).redrive({ all: true })
  const second = stage.start()
  await until(() => stage.seen.length === 3)
  await second.close()
  await stage.client.admin().deleteGroup(stage.name)
  stage.seen.length = 0
  for (let i = 0; i < 2; i++) stage.start()
  await stage.saw('a2/1')
  await until(async () => {
    const { offsets } = await groupOf(stage)
    return new Set(offsets.map(({ topic }) => topic)).size === 2 && offsets.every(({ unfinished }) => unfinished === 0)
  })
  t.same(stage.seen, ['a1/1', 'a2/1'])
})

test('a new group gets a redriven letter whose original is gone', async (t, stage) => {
  await stage.send(['a1', 'a2'])
  const first = stage.start({ retries: 0 }, failing('a1'))
  await stage.saw('a2/1')
  await first.close()
  await stage.client.admin().deleteGroup(stage.name)
  await stage.client.admin().deleteRecords(stage.name, { 0: 2 })
  await stage.client.deadLetters({ group: stage.name, topic: stage.name }).redrive({ all: true })
  stage.start()
  await until(() => stage.seen.length === 3)
  t.equal(stage.seen[2], 'a1/1')
})
