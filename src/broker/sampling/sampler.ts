/** Takes the samples for history and alerts on thread 0, from the shared counters, the metadata and the actors. */
import { withOddRetention } from '../../config/agreed-retention.ts'
import { unfitCauses } from '../../protocol/domain/unfitness.ts'
import { noNode, type TopicImage } from '../../actors/controller/messages.ts'
import type { JobCaller, TubesListed } from '../../actors/partition/jobs/messages.ts'
import type { Clock } from '../../base/clock.ts'
import type { MemberId, TopicId } from '../../base/ids.ts'
import { suspendsExpiry } from '../../config/suspended-expiry.ts'
import { holdsDeadLetters } from '../../protocol/domain/dead-letters.ts'
import { attemptsIn, durationBounds, durationsIn } from '../../protocol/domain/attempt-figures.ts'
import { isInternal, jobsTopic } from '../../protocol/domain/internal-topics.ts'
import { lacksReplicas, safeReplicas } from '../../protocol/domain/placement/risks.ts'
import { type ThreadCounters, countersByThread, metrics } from '../../runtime/metrics/metrics.ts'
import { residentBytes } from '../../runtime/metrics/resident-memory.ts'
import { addTopicMetrics } from '../../runtime/metrics/topic-metrics.ts'
import { nextTurn, realTimers } from '../../base/host/real-timers.ts'
import type { Disk, DiskUsage } from '../../storage/disk/disk.ts'
import { KeyWatchdog } from '../monitor/blocked-keys.ts'
import { type Counters, quantile, sampleBroker, sampleTopics, totalsOf } from '../monitor/counter-samples.ts'
import { alertsPerRuleMax, type Watched } from '../monitor/evaluator.ts'
import { LagTracker, type Offsets, sampleOffsets } from '../monitor/offset-samples.ts'
import { parseQuotaSubject, sampleQuotas } from '../monitor/quota-samples.ts'
import { lagStepMs } from '../monitor/rules.ts'
import { Sample } from '../monitor/sample.ts'
import { offlinePartitions, replicasBehindByBroker, risksOf } from '../../net/gateway/cluster-status.ts'
import { settingsInForce } from '../../net/gateway/retry-owners.ts'
import type { Gateway } from '../../net/gateway/gateway.ts'
import { AssumedOffsets } from '../../net/http/assumed-offsets.ts'
import { GroupLagReader } from '../../net/http/group-lag.ts'
import { partitionRanges } from '../../net/gateway/partition-ranges.ts'
import { readQuotaUse } from '../../net/gateway/quota-use.ts'
import { askTubes, jobsLeaderOf, type TubeQuery, tubeQueryOf } from '../../net/http/tube-counts.ts'
import type { ReactorInit } from '../actor-specs.ts'
import { ageingClock, askingLeaders } from './age-readings.ts'
import { readKeys } from './key-readings.ts'
import { readRetries } from './retry-readings.ts'
import { type DeadLetterEnds, readDeadLetterEnds, sampleUncounted } from './uncounted-topics.ts'

/** Offsets take two requests for each partition, so they are read only for every third sample. */
const intervalsPerOffsets = 3
const orderedPartitionsMax = 2000
/** The least time between two samples taken on demand, so that any number of clients cause a bounded load. */
const freshMsMin = 1000
/** A sample covers all topics and committed offsets, so each adds this much to the time between two on demand. */
const freshMsPerEntry = 2
/** The longest wait for the disk or for actors. A value that takes longer is missing from the sample. */
const waitMsMax = 4000
/** How long the sampler goes on asking leaders for blocked keys and waiting retries. */
const askingMsMax = 1000
/** How long the sampler may run before it yields to the event loop, so that the thread can serve its clients. */
const sliceMs = 2

type SeenTubes = Pick<TubesListed, 'tubes' | 'omitted' | 'omittedBuried' | 'omittedWaiting'>
/** `isPartial` is set if a coordinator has not listed its groups. */
type ReadOffsets = Offsets & { readonly isPartial: boolean, readonly deadLetterEnds: DeadLetterEnds }

interface Readings {
  readonly counters: Counters
  readonly offsets: ReadOffsets | undefined
  readonly offsetsBefore: ReadOffsets | undefined
  readonly sample: Sample
}

export interface SamplerDependencies {
  readonly init: ReactorInit
  readonly clock: Clock
  readonly disk: Disk
  /** Returns the thread's current network actor, which is replaced after a crash. */
  readonly gateway: () => Gateway | undefined
  /** The peers that this broker cannot reach. */
  readonly down?: ReadonlySet<MemberId>
}

export class Sampler {
  readonly #dependencies: SamplerDependencies
  readonly #allCounters: readonly ThreadCounters[]
  readonly #groups: LagTracker
  readonly #keys: KeyWatchdog
  readonly #lagReaders = new WeakMap<Gateway, GroupLagReader>()
  #regular: Promise<Readings>
  #fresh: Readings | undefined
  #refreshing: Promise<Readings> | undefined
  #usage: Promise<DiskUsage | undefined> | undefined
  /** The groups with alerts, which are followed to their next coordinator, so that an alert ends with its cause. */
  #watchedGroups: readonly string[] = []
  #partitionsRead = 0
  #sliceStartMs = 0

  constructor (dependencies: SamplerDependencies) {
    this.#dependencies = dependencies
    this.#allCounters = countersByThread(dependencies.init.metrics)
    this.#groups = new LagTracker(lagStepMs(dependencies.init.config))
    this.#keys = new KeyWatchdog(dependencies.init.config)
    const unread = { offsets: undefined, offsetsBefore: undefined, sample: new Sample() }
    this.#regular = this.#counters().then(counters => ({ counters, ...unread }))
  }

  async next ({ tubes: watched, groups, quotas }: Watched): Promise<Sample> {
    this.#watchedGroups = groups
    const { config } = this.#dependencies.init
    const before = await this.#regular
    const everyMs = (intervalsPerOffsets - 0.5) * config.monitorIntervalMs
    const { limit, survey } = tubeQueryOf(config)
    const alertingMax = Math.max(survey.alertingMax, alertsPerRuleMax)
    const [after, tubes] = await Promise.all([
      this.#read(before, everyMs, before.offsets),
      inTime(this.#tubes({ limit, survey: { ...survey, watched, alertingMax, endsPeriod: true } }, watched))
    ])
    sampleTubes(after.sample, tubes)
    if (quotas.length > 0) await this.#followQuotas(after.sample, quotas)
    this.#regular = Promise.resolve(after)
    if (this.#ageMs(this.#fresh?.counters) > everyMs) this.#fresh = undefined
    return after.sample
  }

  async fresh (): Promise<Sample> {
    const { monitorIntervalMs: intervalMs } = this.#dependencies.init.config
    const regular = await this.#regular
    const isNewer = this.#ageMs(this.#fresh?.counters) < this.#ageMs(regular.counters)
    const before = isNewer ? this.#fresh! : regular
    const entries = this.#partitionsRead + (this.#dependencies.gateway()?.metadata.topicCount ?? 0)
    const msMin = Math.min(freshMsMin, intervalMs) + freshMsPerEntry * entries
    if (this.#ageMs(before.counters) < msMin && before.offsets !== undefined) return before.sample
    // Consumer groups commit only every few seconds, so a rate over a short time would be erratic. Compare with offsets
    // that are at least one sampling interval old.
    const base = this.#ageMs(regular.offsets) < intervalMs ? regular.offsetsBefore : regular.offsets
    this.#refreshing ??= this.#read(before, msMin, base).finally(() => {
      this.#refreshing = undefined
    })
    this.#fresh = await this.#refreshing
    return this.#fresh.sample
  }

  async freshTubes (key: string | null, caller: JobCaller | undefined): Promise<Sample> {
    const query = key === null ? tubeQueryOf(this.#dependencies.init.config) : onlyTubes([key])
    const sample = new Sample()
    sampleTubes(sample, await inTime(this.#tubes({ ...query, caller })))
    return sample
  }

  ofSettings (): Sample {
    const sample = new Sample()
    sample.set('isExpirySuspended', Number(suspendsExpiry(this.#dependencies.init.config)))
    return sample
  }

  /** @param base the earlier offsets with which the new ones are compared to compute rates */
  async #read (before: Readings, offsetsEveryMs: number, base: ReadOffsets | undefined): Promise<Readings> {
    const gateway = this.#dependencies.gateway()
    const isReady = gateway?.metadata.ready === true
    const counters = await this.#counters()
    const isDue = isReady && this.#ageMs(before.offsets) >= offsetsEveryMs
    const [usage, read, quotas] = await Promise.all([
      inTime(this.#diskUsage()),
      isDue ? inTime(this.#offsets(gateway, counters, base)) : undefined,
      isReady ? inTime(readQuotaUse(gateway, 'own')) : undefined
    ])
    const [offsetsBefore, offsets] = isDue ? [base, read] : [before.offsetsBefore, before.offsets]

    const sample = this.ofSettings()
    sampleBroker(sample, before.counters, counters, this.#dependencies.clock.wallMs())
    sample.set('broker.memory', residentBytes())
    for (const [thread, ofThread] of this.#allCounters.slice(1).entries()) {
      sample.set('thread.utilization', ofThread.at(metrics.loopUtilization), String(thread))
    }
    if (usage !== undefined) {
      sample.set('broker.diskUsed', usage.usedBytes / (usage.usedBytes + usage.freeBytes))
      sample.set('broker.diskFree', usage.freeBytes)
    }
    sample.set('hasNoController', Number((gateway?.metadata.cluster.controller ?? noNode) === noNode))
    for (const { member, name } of gateway?.metadata.cluster.brokers ?? []) {
      if (this.#dependencies.down?.has(member) === true) sample.set('isUnreachable.broker', 1, name)
    }
    if (isReady) {
      sampleCluster(sample, gateway, this.#dependencies)
      await this.#pause()
      sampleTopics(sample, before.counters, counters, id => {
        const topic = gateway.metadata.byId(id)
        return topic === undefined || isInternal(topic)
          ? undefined
          : { name: topic.name, holdsDeadLetters: holdsDeadLetters(settingsInForce(topic, gateway)) }
      })
      if (counters.topics.size >= this.#dependencies.init.config.metricsTopics) {
        sampleUncounted(sample, gateway, counters, [offsetsBefore?.deadLetterEnds, offsets?.deadLetterEnds])
      }
    }
    await this.#pause()
    if (quotas !== undefined) sampleQuotas(sample, 'used.quota', quotas)
    if (offsets?.groups === undefined || offsets.isPartial) sample.unread.add('group')
    if (offsets !== undefined) sampleOffsets(sample, offsetsBefore, offsets, this.#dependencies.clock.monotonicMs())
    await this.#pause()
    return { counters, offsets, offsetsBefore, sample }
  }

  async #counters (): Promise<Counters> {
    const { init: { topicMetrics, threads }, clock } = this.#dependencies
    const { user, system } = process.cpuUsage()
    const topics = new Map<TopicId, number[]>()
    const monotonicMs = this.#sliceStartMs = clock.monotonicMs()
    const counters = { monotonicMs, totals: totalsOf(this.#allCounters), topics, cpuSeconds: (user + system) / 1e6 }
    for (let thread = 0; thread < threads; thread++) {
      addTopicMetrics(topics, topicMetrics, thread, threads)
      await this.#pause()
    }
    return counters
  }

  /** Reads the disk usage. Concurrent calls share one request, so that requests do not pile up if the disk hangs. */
  async #diskUsage (): Promise<DiskUsage | undefined> {
    const { disk, init } = this.#dependencies
    this.#usage ??= disk.usage?.(init.config.dataDir).catch(() => undefined).finally(() => {
      this.#usage = undefined
    })
    return await this.#usage
  }

  /** Reads quotas at all leaders, so that an alert ends with its cause, and not when another broker takes the lead. */
  async #followQuotas (sample: Sample, subjects: readonly string[]): Promise<void> {
    const gateway = this.#dependencies.gateway()
    const names = new Set(subjects.map(subject => parseQuotaSubject(subject).name))
    const quotas = gateway?.metadata.ready === true
      ? await inTime(readQuotaUse(gateway, 'cluster', ({ name }) => names.has(name)))
      : undefined
    if (quotas !== undefined) sampleQuotas(sample, 'watched.quota', quotas)
    else for (const subject of subjects) sample.set('watched.quota', NaN, subject)
  }

  /**
   * Surveys the tubes if this broker leads the job queue. Returns undefined if they are unknown.
   * @param alerted  the tubes that a former leader goes on reading, so that its alerts end with their causes
   */
  async #tubes (query: TubeQuery, alerted: readonly string[] = []): Promise<SeenTubes | undefined> {
    const gateway = this.#dependencies.gateway()
    if (gateway?.metadata.ready !== true) return undefined
    const none = { tubes: [], omitted: 0 }
    const leader = jobsLeaderOf(gateway)
    if (leader === undefined) return gateway.metadata.byName(jobsTopic.name) === undefined ? none : undefined
    if (typeof leader === 'number') return await askTubes(gateway, leader, query, waitMsMax)
    if (alerted.length === 0) return none
    const { alertsJobWaitMs: waitMs } = this.#dependencies.init.config
    const survey = { watched: alerted, alertingMax: 1, waitMs }
    const listed = await askTubes(gateway, leader, { limit: 0, survey }, waitMsMax)
    return listed && followedTubes(listed, new Set(alerted), waitMs)
  }

  async #offsets (gateway: Gateway, counters: Counters, base: ReadOffsets | undefined): Promise<ReadOffsets> {
    const { init: { config }, clock } = this.#dependencies
    const reader = this.#lagReaders.get(gateway) ??
      new GroupLagReader(gateway, config.metricsGroupPartitions, new AssumedOffsets(gateway, clock))
    this.#lagReaders.set(gateway, reader)
    const ordered = orderedTopics(gateway.metadata.topics())
    const wanted = ordered.flatMap(topic => topic.partitions.map((_, index) => ({ topic, index })))
    const [lags, ranges, deadLetterEnds] = await Promise.all([
      config.metricsGroupPartitions === 0 ? { groups: [], isPartial: false } : reader.read(this.#watchedGroups),
      partitionRanges(gateway, wanted),
      readDeadLetterEnds(gateway, counters, base?.deadLetterEnds)
    ])
    const monotonicMs = clock.monotonicMs()
    const orderedEnds = new Map(
      ordered.map(({ name, partitions }) => [name, partitions.map(partition => ranges.get(partition)?.end ?? NaN)])
    )
    this.#partitionsRead = (lags?.groups ?? []).flatMap(({ topics }) => topics)
      .reduce((sum, { partitions }) => sum + partitions.length, wanted.length)
    const active = lags?.groups.filter(({ members, idleMs }) => members > 0 || idleMs < config.alertsAbandonedAfterMs)
    const hasTime = (): boolean => this.#ageMs({ monotonicMs }) < askingMsMax
    const ageing = ageingClock(clock)
    const log = askingLeaders(gateway, ageing, config)
    const [groups, keys, retries] = await Promise.all([
      lags && this.#groups.read(lags.groups, ageing.monotonicMs(), () => this.#pause(), log),
      active && readKeys(gateway, active, hasTime),
      active && readRetries(gateway, active, hasTime)
    ])
    const blockages = keys && this.#keys.observe(keys, clock.monotonicMs())
    return { monotonicMs, groups, orderedEnds, blockages, retries, deadLetterEnds, isPartial: lags?.isPartial === true }
  }

  #pause (): Promise<void> | undefined {
    const { clock } = this.#dependencies
    if (clock.monotonicMs() - this.#sliceStartMs < sliceMs) return undefined
    return nextTurn().then(() => {
      this.#sliceStartMs = clock.monotonicMs()
    })
  }

  #ageMs (reading: { readonly monotonicMs: number } | undefined): number {
    return this.#dependencies.clock.monotonicMs() - (reading?.monotonicMs ?? -Infinity)
  }
}

/** Awaits `work`, or returns undefined on timeout. A request can hang, because a crashed actor loses its timers. */
async function inTime<T> (work: Promise<T>): Promise<T | undefined> {
  const late = Promise.withResolvers<undefined>()
  const timer = realTimers.setTimeout(() => late.resolve(undefined), waitMsMax).unref()
  return await Promise.race([work, late.promise]).finally(() => realTimers.clearTimeout(timer))
}

function orderedTopics (topics: Iterable<TopicImage>): TopicImage[] {
  let remaining = orderedPartitionsMax
  return Iterator.from(topics).filter(({ slots, partitions: { length } }) => {
    if (slots === undefined || length < 2 || length > remaining) return false
    remaining -= length
    return true
  }).toArray()
}

/** Samples brokers, partitions and backups. Without a controller, only a lack of leaders is certain. */
function sampleCluster (sample: Sample, { metadata }: Gateway, { clock, down }: SamplerDependencies): void {
  const { cluster } = metadata
  const offline = offlinePartitions(cluster, metadata.topics(), down)
  if (cluster.controller !== noNode || offline > 0) sample.set('offline', offline)
  if (cluster.controller === noNode) return
  const behind = replicasBehindByBroker(metadata.topics())
  for (const { nodeId, name, fenced, unfit } of cluster.brokers) {
    sample.set('unfit.broker', unfit === undefined ? 0 : 1 + unfitCauses.indexOf(unfit), name)
    sample.set('isDown.broker', Number(fenced && nodeId !== cluster.self), name)
    sample.set('behind.broker', behind.get(nodeId) ?? 0, name)
  }
  sampleReplicas(sample, metadata)
  sampleRacks(sample, metadata)
  sample.measured('hasOddRetention.broker')
  for (const { name } of withOddRetention(cluster.brokers)) sample.set('hasOddRetention.broker', 1, name)
  sample.set('backupAge', (clock.wallMs() - (cluster.lastBackup?.createdMs ?? -Infinity)) / 1000)
}

/** A new replica counts only once it has arrived, so that a growth which never ends is reported too. */
export function sampleReplicas (sample: Sample, metadata: Gateway['metadata']): void {
  const { brokers, placement } = metadata.cluster
  sample.measured('lacking.topic')
  if (brokers.length - (placement?.draining.length ?? 0) < safeReplicas) return
  const replicasOf = (name: string): number | undefined => metadata.byName(name)?.partitions[0]?.replicas.length
  for (const topic of metadata.topics()) {
    const { length } = topic.partitions
      .filter(({ replicas, adding }) => lacksReplicas(topic, replicas.length - adding.length, replicasOf))
    if (length > 0 && !isInternal(topic)) sample.set('lacking.topic', length, topic.name)
  }
}

function sampleRacks (sample: Sample, metadata: Gateway['metadata']): void {
  const { cluster } = metadata
  sample.measured('exposed.topic', 'isExposedVoter.broker')
  if (cluster.brokers.every(({ rack }) => rack === null)) return
  const { exposedPartitions, exposedVoters } = risksOf(cluster, metadata.topics())
  for (const [topic, { length }] of Map.groupBy(exposedPartitions, ({ topic }) => topic)) {
    sample.set('exposed.topic', length, topic)
  }
  for (const { nodeId, name } of cluster.brokers) {
    if (exposedVoters?.brokers.includes(nodeId) === true) sample.set('isExposedVoter.broker', 1, name)
  }
}

function onlyTubes (watched: readonly string[]): TubeQuery {
  return { limit: 0, survey: { watched, alertingMax: 0, waitMs: 0 } }
}

/** Keeps the tubes that a former leader follows, and counts those beyond the limit on alerts as the leader does. */
function followedTubes (listed: TubesListed, alerted: ReadonlySet<string>, waitMs: number): SeenTubes {
  const { tubes, omittedBuried = 0, omittedWaiting = 0 } = listed
  const beyond = (omitted: number, holds: (tube: TubesListed['tubes'][number]) => boolean): number =>
    Math.max(0, omitted + tubes.filter(holds).length - alertsPerRuleMax)
  return {
    // The histories of the brokers are added up, so only the leader's may have the rates.
    tubes: tubes.filter(({ name }) => alerted.has(name)).map(({ putRate, deletedRate, figureRates, ...tube }) => tube),
    omitted: 0,
    omittedBuried: beyond(omittedBuried, ({ buried }) => buried > 0),
    omittedWaiting: beyond(
      omittedWaiting,
      ({ oldestReadyMs, heldBy }) => oldestReadyMs > waitMs && heldBy === undefined
    )
  }
}

function sampleTubes (sample: Sample, seen: SeenTubes | undefined): void {
  if (seen === undefined) {
    sample.unread.add('tube')
    return
  }
  sample.measured('tube.oldestReady', 'tube.buried')
  sample.omitted.set('tube', seen.omitted)
  sample.set('omittedBuried', seen.omittedBuried ?? 0)
  sample.set('omittedWaiting', seen.omittedWaiting ?? 0)
  for (const tube of seen.tubes) {
    const { name } = tube
    for (const state of ['ready', 'delayed', 'reserved', 'buried'] as const) {
      sample.set(`tube.${state}`, tube[state], name)
    }
    sample.set('tube.oldestReady', tube.oldestReadyMs / 1000, name)
    sample.set('isHeld.tube', Number(tube.pauseLeftMs > 0 || tube.heldBy !== undefined), name)
    sample.set('mayBeOlder.tube', Number(tube.ready > 0 && tube.mayBeOlder === true), name)
    sample.set('tube.put', tube.putRate ?? NaN, name)
    sample.set('tube.deleted', tube.deletedRate ?? NaN, name)
    if (tube.figureRates === undefined) continue
    const attempts = attemptsIn(tube.figureRates)
    for (const outcome of ['completed', 'retried', 'failed', 'stalled'] as const) {
      sample.set(`tube.${outcome}`, attempts[outcome], name)
    }
    for (const duration of ['wait', 'run'] as const) {
      const counts = Float64Array.from(durationsIn(tube.figureRates, duration).counts)
      sample.set(`tube.${duration}P50`, quantile(durationBounds, counts, 0.5), name)
      sample.set(`tube.${duration}P99`, quantile(durationBounds, counts, 0.99), name)
    }
  }
}
