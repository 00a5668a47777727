/** The share consumer with partitions on three brokers. */
import { setTimeout as sleep } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { Brokers } from '../../support/brokers.ts'
import { until } from '../../support/until.ts'
import { numbers } from '../consumer-kit.ts'
import { hourMs, Stage } from './kit.ts'

const brokers = await Brokers.three(t, { runsHere: true, logFlush: 'os', logInternalFlush: 'os' })

async function openStage (t: Test, replicas: number): Promise<Stage> {
  const stage = new Stage(t, Array.from(brokers.running.values(), ({ address }) => address))
  await stage.client.admin().createTopic({ name: stage.name, partitions: 3, replicas })
  await stage.lockFor(hourMs)
  return stage
}

t.test('one permit serves all leaders, whether the others are idle or busy', async t => {
  const stage = await openStage(t, 1)
  const { partitions } = await stage.client.admin().getTopicInfo(stage.name)
  t.equal(new Set(partitions.map(({ leader }) => leader)).size, 3)
  // If the two idle leaders kept the permit while they wait, these messages would outlast the test.
  await stage.send(numbers(300))
  let [running, runningMax] = [0, 0]
  stage.start({}, async ({ value }) => {
    runningMax = Math.max(runningMax, ++running)
    if (String(value) === 'endless') await Promise.all([stage.send(['endless']), sleep(200)])
    running--
  })
  await until(() => stage.seen.length === 300)
  await stage.send(['endless'])
  await stage.saw('endless/1')
  await Promise.all([stage.send(['b1', 'b2'], 1), stage.send(['c1', 'c2'], 2)])
  await stage.saw('b1/1', 'b2/1', 'c1/1', 'c2/1')
  t.same([runningMax, stage.errors], [1, []])
})

t.test('a busy consumer gives back what its waiting fetches have acquired', async t => {
  const stage = await openStage(t, 1)
  await stage.send(['a1'])
  stage.start({}, async ({ value }) => {
    if (String(value) !== 'a2') return
    await Promise.all([stage.send(['b1'], 1), stage.send(['c1'], 2)])
    await sleep(300)
    stage.seen.push('busy')
    await stage.saw('b1/1', 'c1/1')
  })
  await stage.saw('a1/1')
  await sleep(200)
  await stage.send(['a2'])
  await stage.saw('busy')
  // With six members, each partition has two.
  for (let i = 0; i < 5; i++) stage.start()
  await stage.saw('b1/1', 'c1/1')
  t.equal(stage.seen.length, 5)
})

t.test('acknowledgements reach the next leader', async t => {
  const released = Promise.withResolvers<void>()
  const stages = await Promise.all((['key', 'none'] as const).map(async orderBy => {
    const stage = await openStage(t, 3)
    for (const partition of [0, 1, 2]) await stage.send([`${partition}a`], partition)
    const consumer = stage.start({ orderBy, concurrency: 9 }, () => released.promise)
    await stage.saw('0a/1', '1a/1', '2a/1')
    return { stage, consumer }
  }))
  await brokers.stop(0)
  released.resolve()
  for (const { stage, consumer } of stages) {
    await consumer.close()
    for (const partition of [0, 1, 2]) await stage.send([`${partition}b`], partition)
    stage.start({ orderBy: undefined })
    await stage.saw('0b/1', '1b/1', '2b/1')
    t.same([stage.seen.length, stage.errors], [6, []])
  }
})
