/** How a share consumer divides its handlers among first attempts, retries and suspects. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { RetryAllowance } from '../../../src/client/share/retry-allowance.ts'
import { Brokers } from '../../support/brokers.ts'
import { until } from '../../support/until.ts'
import { Stage } from './kit.ts'

t.jobs = 5

const brokers = await Brokers.three(t, { runsHere: true, logFlush: 'os', logInternalFlush: 'os' })
const addresses = Array.from(brokers.running.values(), ({ address }) => address)

/** Sends `count` messages with keys of their own, spread over the partitions. */
async function openStage (t: Test, partitions: number, count: number): Promise<Stage> {
  const stage = new Stage(t, addresses)
  const topic = stage.name
  await stage.client.admin().createTopic({ name: topic, partitions, replicas: 1 })
  await stage.client.producer().sendBatch(
    Array.from({ length: count }, (_, i) => ({ topic, partition: i % partitions, key: `${i}`, value: `${i}` }))
  )
  return stage
}

t.test('retries get half of the handlers, or of the time, only while first attempts arrive', async t => {
  let nowMs = 0
  const clock = { monotonicMs: () => nowMs }
  const freeAt = (allowance: RetryAllowance, atMs: number, hasFirst: boolean): number => {
    nowMs = atMs
    if (hasFirst) allowance.noteFirstAttempt()
    return allowance.free
  }
  const many = new RetryAllowance(21, clock)
  many.take(1)
  t.same([freeAt(many, 0, false), freeAt(many, 0, true), freeAt(many, 5000, false)], [20, 9, 20])
  const one = new RetryAllowance(1, clock)
  const release = one.take(1)
  nowMs = 7000
  release()
  t.same([freeAt(one, 7100, false), freeAt(one, 7300, false)], [0, 1])
  t.same([freeAt(one, 8900, true), freeAt(one, 9000, true)], [0, 1])
})

for (const concurrency of [1, 4]) {
  t.test(`with ${concurrency} handlers, a busy key and the retries at all leaders advance`, async t => {
    const stage = await openStage(t, 6, 12)
    await stage.send(['healthy'])
    const consumer = stage.start({ concurrency, backOff: 0 }, async ({ value }) => {
      if (String(value) === 'healthy') return await stage.send(['healthy'])
      await sleep(10)
      throw new Error('timed out')
    })
    await stage.saw(...Array.from({ length: 12 }, (_, i) => `${i}/3`))
    stage.seen.length = 0
    await stage.saw('healthy/1')
    await consumer.close()
    t.same(stage.errors.filter(({ message }) => message !== 'timed out'), [])
  })
}

t.test('retries that hang leave half of the handlers to a healthy key', async t => {
  const stage = await openStage(t, 6, 12)
  await stage.send(['healthy'])
  let [hanging, served] = [0, 0]
  const consumer = stage.start({ concurrency: 6 }, async ({ value, attempt }, _context, closing) => {
    if (String(value) === 'healthy') {
      if (hanging >= 3) served++
      return await stage.send(['healthy'])
    }
    if (attempt === 1) throw new Error('timed out')
    hanging++
    await once(closing, 'abort')
  })
  await until(() => served >= 20)
  t.equal(hanging, 3)
  await consumer.close()
})

t.test('one message among 40 that kills its consumers becomes the only dead letter', async t => {
  const stage = await openStage(t, 1, 40)
  await stage.lockFor(1000)
  const finished = new Set<string>()
  const args = [join(import.meta.dirname, 'crashing-worker.ts'), addresses[0]!, stage.name]
  const start = (): ReturnType<typeof spawn> => {
    const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'ignore'] })
    createInterface({ input: child.stdout }).on('line', line => finished.add(line))
    return child
  }
  let worker = start()
  t.teardown(() => worker.kill('SIGKILL'))
  const isDone = async (): Promise<boolean> => finished.size === 39 && (await stage.deadLetters()).length > 0
  for (let crashes = 0; crashes < 20 && !await isDone(); crashes++) {
    if (worker.signalCode !== null) worker = start()
    await until(async () => worker.signalCode !== null || await isDone())
  }
  t.same([finished.size, (await stage.deadLetters()).map(({ value }) => String(value))], [39, ['7']])
})

t.test('postponed messages that hang leave half of the handlers to a healthy key', async t => {
  const stage = await openStage(t, 6, 12)
  await stage.send(['healthy'])
  const postponed = new Set<string>()
  const outage = Promise.withResolvers<void>()
  let [hanging, served] = [0, 0]
  const consumer = stage.start({ concurrency: 6 }, async ({ value }, { postpone }) => {
    if (String(value) === 'healthy') {
      if (hanging >= 3) served++
      return await stage.send(['healthy'])
    }
    if (!postponed.has(String(value))) {
      postponed.add(String(value))
      return postpone('1ms')
    }
    hanging++
    await outage.promise
  })
  await until(() => served >= 10, 'the healthy key advances')
  t.equal(hanging, 3)
  outage.resolve()
  await consumer.close()
})
