/** Tests the parts of `ringmq bench scaling`, also for machines with more cores than the one that runs the test. */
import t from 'tap'
import { parseBroker } from '../../../src/base/address.ts'
import { Counted, sharedCounts, stopThreads, ThreadCounts } from '../../../src/cli/bench/counts.ts'
import { openCluster } from '../../../src/cli/bench/open-cluster.ts'
import { measure } from '../../../src/cli/bench/round.ts'
import { saturate } from '../../../src/cli/bench/saturate-load.ts'
import { svgChart, textChart } from '../../../src/cli/bench/scaling/chart.ts'
import { type Evidence, limitOf } from '../../../src/cli/bench/scaling/limit.ts'
import { planScaling } from '../../../src/cli/bench/scaling/plan.ts'
import { notesOf, panelsOf, type Result } from '../../../src/cli/bench/scaling/report.ts'
import { RingMQ } from '../../../src/index.ts'
import { openBroker } from '../../broker/kit.ts'
import { until } from '../../support/until.ts'

t.test('the broker doubles up to the cores, and the client grows with it', async t => {
  const threadsOn = (cores: number): string =>
    planScaling({}, cores).steps.map(({ brokerThreads, load }) => `${brokerThreads}+${load.threads}`).join(' ')
  t.equal(threadsOn(1), '1+1')
  t.equal(threadsOn(6), '1+2 2+4 4+2 6+3')
  t.equal(threadsOn(32), '1+2 2+4 4+8 8+16 16+16 32+16')
  t.strictSame(planScaling({ threads: '10,2, 2' }, 2).steps.map(step => step.brokerThreads), [2, 10])
})

t.test('wrong flags are rejected by name', async t => {
  for (const threads of ['1,,2', '1-4', '0', '1,257']) {
    t.throws(() => planScaling({ threads }, 2), /--threads.*such as 1,2,6/)
  }
  t.throws(() => planScaling({ svg: 'chart.png' }, 2), /--svg.*chart\.svg/)
  t.throws(() => planScaling({ clientThreads: '0' }, 2), /--client-threads/)
  t.throws(() => planScaling({ flush: 'never' }, 2), /--flush/)
  t.throws(() => planScaling({ dir: import.meta.filename }, 2), /--dir/)
  t.throws(() => planScaling({ svg: import.meta.dirname }, 2), /--svg/)
  t.throws(() => planScaling({ diskSpace: '1KiB' }, 2), /raise --disk-space/)
})

t.test('the limit is what was saturated', async t => {
  const limit = (changes: Partial<Evidence>): string => limitOf({
    machineCores: 32,
    idleCores: 28,
    diskWaitCores: 0,
    clientThreads: 2,
    clientCores: 1,
    brokerThreads: 2,
    brokerCores: 1,
    busyShares: [0.5, 0.5],
    isSynced: false,
    ...changes
  })
  t.equal(limit({}), 'load')
  t.equal(limit({ brokerCores: 2, busyShares: [1, 1] }), 'broker')
  t.equal(limit({ clientCores: 2 }), 'client')
  t.equal(limit({ busyShares: [1, 0.1] }), 'uneven')
  t.equal(limit({ busyShares: [1, 1], idleCores: 0 }), 'cores', 'other programs took them')
  t.equal(limit({ busyShares: [1, 1], machineCores: 2, idleCores: Infinity }), 'cores', 'idle time is unknown')
  t.equal(limit({ busyShares: [1, 1], diskWaitCores: 1 }), 'disk', 'writes block the threads')
  t.equal(limit({ brokerCores: 2, isSynced: true }), 'disk', 'the CPU time is that of syncs')
  t.equal(limit({ brokerThreads: null, brokerCores: null, busyShares: [] }), 'unknown')
})

const resultWith = (brokerThreads: number): Result => {
  const round = { messagesPerSecond: 100 * brokerThreads, messagesPerCore: 100, p99Ms: 1 } as Result
  return { ...round, brokerThreads, limit: 'broker', rounds: [round] }
}

t.test('notes name the flags that distort the rate per core', async t => {
  t.strictSame(notesOf(planScaling({}, 2), [resultWith(2)]), [])
  t.match(notesOf(planScaling({ threads: '4' }, 2), [resultWith(4)]), [/more than 2 threads share cores/])
  t.match(notesOf(planScaling({ warmUp: '1s' }, 2), [resultWith(2)]), [/--warm-up/])
})

t.test('bars show their ratio to the first', async t => {
  t.strictSame(panelsOf([1, 2].map(resultWith))[0]!.bars.map(({ text }) => text), ['100', '200 (2.00×)'])
})

t.test('a ratio has its range over the rounds that both rows have finished', async t => {
  const results = [[1, 2, 1], [2, 3]].map(rates => ({ ...resultWith(rates[0]!), rounds: rates.map(resultWith) }))
  t.equal(panelsOf(results)[0]!.bars[1]!.text, '200 (2.00×, 1.50–2.00)')
})

t.test('bars are proportional, and fit the terminal', async t => {
  const bars = [10, 4, 0].map(value => ({ label: 'a', value, text: String(value), isCompared: value === 4 }))
  t.equal(textChart([{ title: 'Rate', bars }], 18), 'Rate\n  a ▇▇▇▇▇▇▇▇▇▇ 10\n  a ░░░░ 4\n  a  0')
  t.match(svgChart([{ title: 'Rate', bars }], ['<&']), /width="480".*width="192".*width="0".*&lt;&amp;/s)
})

t.test('the load counts the messages that the broker has stored', async t => {
  const target = { brokers: [parseBroker((await openBroker(t)).address)], credentials: {}, targetFlags: '' }
  const cluster = openCluster({ ...target, timeoutMs: 60_000 })
  t.teardown(() => cluster.close())
  const start = async (size: string, counts: SharedArrayBuffer): Promise<void> => {
    await cluster.createTopic(size, 2, 1, [{ name: 'max.message.bytes', value: '20000' }])
    const { load } = planScaling({ size, batch: '3', connections: '2' }, 1).steps[0]!
    await saturate({ ...load, ...target, topic: size, thread: 0, counts }, new ThreadCounts(counts, 0))
  }
  for (const size of ['10', '5000']) {
    const counts = sharedCounts(1)
    await Promise.all([
      start(size, counts),
      until(() => Counted.now(counts).messages > 300).then(() => stopThreads(counts))
    ])
    const ranges = await cluster.offsets(await cluster.topic(size), [0, 1])
    const uncounted = ranges.get(0)!.end + ranges.get(1)!.end - Counted.now(counts).messages
    t.ok(uncounted >= 0 && uncounted <= 2 * 5 * 3, `${uncounted} were in flight`)
  }
  await t.rejects(start('10000', sharedCounts(1)), { code: 'MESSAGE_TOO_LARGE' })
})

t.test('a round of reads writes no more beforehand than its disk space allows', async t => {
  const broker = await openBroker(t)
  const step = planScaling({ threads: '1', connections: '2', size: '1KiB', batch: '16' }, 2).steps[0]!
  const options = {
    ...step,
    load: { ...step.load, work: 'consume' as const },
    warmUpMs: 0,
    durationMs: 50,
    keepsTopic: true
  }
  const target = { brokers: [parseBroker(broker.address)], credentials: {}, targetFlags: '' }
  await measure(target, { ...options, filledMax: 16 }, () => {}, AbortSignal.timeout(60_000))
  await using sdk = new RingMQ({ brokers: broker.address })
  const [topic] = await sdk.admin().listTopics()
  const { partitions } = await sdk.admin().getTopicInfo(topic!.name)
  const written = partitions.reduce((sum, { end }) => sum + end, 0)
  t.ok(written >= 16 && written < 200_000, `${written} messages; without the limit, there would be 262,144`)
})
