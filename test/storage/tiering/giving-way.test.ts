/** Which brokers their probes of the store make unfit to lead, in virtual time. */
import t from 'tap'
import { Judge } from '../../../src/actors/controller/fitness/judge.ts'
import type { Blamed, Observation } from '../../../src/actors/controller/fitness/messages.ts'
import type { Clock } from '../../../src/base/clock.ts'
import type { MemberId } from '../../../src/base/ids.ts'
import { createMetrics, countersByThread, metrics } from '../../../src/runtime/metrics/metrics.ts'
import { ArchiveGauges } from '../../../src/broker/archive/archive-gauges.ts'
import { StoreProbe } from '../../../src/broker/archive/store-probe.ts'
import { withOddRetention } from '../../../src/config/agreed-retention.ts'
import { storeProbeMs } from '../../../src/protocol/domain/unfitness.ts'
import type { MetadataCache } from '../../../src/net/gateway/metadata-cache.ts'

const members = [1, 2, 3] as MemberId[]
const period = storeProbeMs / 1000
const holdSeconds = 60
const well = { slowestMs: 0, isQuick: true, neededBytes: 0, freeBytes: 0, down: [], flapping: [], reached: [] }

async function openCluster () {
  const judge = new Judge(members[0]!, 1000)
  const topics = [{ config: { 'remote.storage.enable': 'true' } }]
  const metadata = { cluster: {}, live: [], topics: () => topics } as unknown as MetadataCache
  const seen: Record<number, Partial<Observation>> = {}
  let [now, refused, faults] = [0, [] as number[], [] as Blamed[]]
  const clock = { monotonicMs: () => now } as Clock
  const failure = { problem: 'unavailable', message: '' } as const
  const probes = members.map(member =>
    new StoreProbe(clock, async () => refused.includes(member) ? failure : undefined)
  )
  /** Lets the store refuse some brokers for a time. Returns all that were unfit at any moment of it. */
  const pass = async (seconds: number, ...failing: number[]): Promise<number[]> => {
    const unfit = new Set<number>()
    refused = failing
    for (const end = now + 1000 * seconds; now < end; now += 1000) {
      // The brokers start at different times, so their probes do not coincide.
      for (const [index, probe] of probes.entries()) if (now >= 4000 * index) await probe.tick(metadata, true)
      const observe = (member: MemberId) => ({ ...well, store: probes[member - 1]!.access, ...seen[member] })
      faults = judge.next(faults, new Map(members.map(one => [one, observe(one) as Observation])), members, now)
      for (const fault of faults) unfit.add(fault.unfit)
    }
    return [...unfit]
  }
  await pass(3 * period)
  return { pass, topics, seen }
}

t.test('the store rejects the key of one broker, and later accepts it again', async t => {
  const { pass } = await openCluster()
  t.same(await pass(4 * period, 2), [2])
  await pass(3 * holdSeconds, 2)
  t.same(await pass(1, 2), [2], 'it stays unfit although it no longer leads anything')
  await pass(period + holdSeconds)
  t.same(await pass(1), [])
})

t.test('outages of any length hit all brokers, which notice their starts and ends at different times', async t => {
  const { pass } = await openCluster()
  const unfit = []
  for (let seconds = 1; seconds < 5 * period; seconds++) {
    unfit.push(...await pass(seconds, ...members), ...await pass(seconds))
  }
  t.same(unfit, [])
})

t.test('a rolling restart spreads a wrong key to all brokers', async t => {
  const { pass } = await openCluster()
  await pass(4 * period, 1)
  t.same(await pass(2 * holdSeconds, 1, 2), [1], 'a majority stays fit, and the choice stays too')
  await pass(period + holdSeconds, ...members)
  t.same(await pass(holdSeconds, ...members), [])
})

t.test('one broker has a wrong key, and then the disk of another stalls', async t => {
  const { pass, seen } = await openCluster()
  await pass(4 * period, 1)
  seen[2] = { slowestMs: 3000, isQuick: false }
  t.same(await pass(1, 1), [2])
})

t.test('the last tiered topic is deleted while a broker has a wrong key', async t => {
  const { pass, topics } = await openCluster()
  await pass(4 * period, 1)
  topics.pop()
  await pass(period + holdSeconds, 1)
  t.same(await pass(1, 1), [])
})

t.test('brokers start with different default retentions', async t => {
  const odd = (...times: Array<number | undefined>): number[] =>
    withOddRetention(
      times.map((ms, id) => ({ id, retention: ms ? { retentionMs: ms, retentionBytes: -1 } : undefined }))
    )
      .map(({ id }) => id)
  t.same(odd(-1, 7, -1), [1])
  t.same(odd(-1, 7), [0, 1], 'without a majority, all are named')
  t.same(odd(7, undefined, undefined), [], 'brokers of an older version do not count')
})

t.test('a probe fails, and then so does a partition on another thread', async t => {
  const allCounters = countersByThread(createMetrics(2))
  const gauges = new ArchiveGauges(allCounters[0]!, allCounters, { monotonicMs: () => 0 } as Clock)
  const count = (): number => {
    gauges.measure(new Map())
    return allCounters.reduce((sum, counters) => sum + counters.sum(metrics.archiveProblems), 0)
  }
  gauges.noteOwnJob('announce', { problem: 'unavailable', message: '' })
  t.equal(count(), 1)
  allCounters[1]!.set(metrics.archiveProblems, 1)
  t.equal(count(), 1)
})
