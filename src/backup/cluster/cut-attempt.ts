/**
 * One attempt to take a cut. docs/internals/backup.md explains why its steps come in this order.
 *
 * The cut is repeated if partitions or an internal topic are added meanwhile. So it is if ordered slots are released,
 * because their table could then disagree with the partitions' fences.
 */
import type { TopicId } from '../../base/ids.ts'
import { uint53 } from '../../base/prng.ts'
import { cutLimits, type CutStep, noCut } from '../../protocol/domain/cut-steps.ts'
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import { groupsTopic, jobsTopic, transactionsTopic } from '../../protocol/domain/internal-topics.ts'
import { backupStep } from '../../protocol/apis/backup-step.ts'
import { zeroUuid } from '../../protocol/schema.ts'
import type { LogBounds } from '../manifest.ts'
import type { Cut, CutPartition } from '../source.ts'
import {
  type Brokers,
  clusterWaits,
  type Description,
  isCoordinator,
  keyOf,
  leaderlessAdvice,
  type Located,
  nameOf,
  reasonOf,
  Unavailable
} from './brokers.ts'
import { RemoteLog } from './remote-log.ts'
import { Surveys } from './surveys.ts'

interface Failure {
  readonly replica: Located
  readonly reason: string
}

/** A hold is renewed this many times within its lifetime, so that it survives a few lost renewals. */
const renewals = 6
/** An error names at most this many partitions for each reason. */
const namesMax = 10
/** Transactions are paused from the first of four marks until `resume`. */
const pauseRoundTrips = 4
const metadataLog = { topic: 'metadata', topicId: zeroUuid as TopicId, partition: 0, holds: '', slotRelease: '' }

export class CutAttempt {
  readonly #brokers: Brokers
  readonly #excluded: ReadonlySet<string>
  readonly #cutId: number
  /** The replica of each partition that takes part in the cut. */
  #replicas: readonly Located[] = []
  /** Every replica that has taken a hold, including those that have since lost their leadership. */
  readonly #holders = new Map<string, Located>()
  readonly #bounds = new Map<string, LogBounds>()
  /** What must be added to the monotonic clock to get a broker's time. */
  #clockOffsetMs = 0
  readonly #released = new AbortController()

  /** The caller must call {@link release} in the end. */
  constructor (brokers: Brokers, excluded: readonly string[]) {
    this.#brokers = brokers
    this.#excluded = new Set(excluded)
    this.#cutId = Math.max(1, uint53(brokers.io.random))
  }

  /** Has each partition's leader take a hold, and waits for the partitions that have no leader. */
  async hold (): Promise<void> {
    this.#keepRenewing().catch(() => {})
    await this.#brokers.retrying(clusterWaits.leaderMs, async () => {
      const description = await this.#brokers.describe(noCut)
      this.#clockOffsetMs = description.wallMs - this.#brokers.io.clock.monotonicMs()
      this.#replicas = this.#included(description)
      await this.#step('hold', this.#replicas)
    }).catch((error: unknown) => {
      throw error instanceof Unavailable
        ? new Unavailable(`${error.message}; ${leaderlessAdvice}`, error.errorCode)
        : error
    })
  }

  /** @throws Unavailable  if the cut must be repeated */
  async take (): Promise<Cut> {
    const { clock } = this.#brokers.io
    const pausedAtMs = clock.monotonicMs()
    const coordinators = this.#holding(transactionsTopic.holds)
    const order = this.markOrder().map(holds => this.#holding(holds))
    for (const replicas of order.slice(0, -1)) await this.#step('mark', replicas)
    // The last partitions refer to no other topic, so the search for new topics need not wait for them.
    const [current] = await Promise.all([this.#brokers.describe(noCut), this.#step('mark', order.at(-1)!)])
    await this.#addNewTopics(current)
    await this.#resume(coordinators)
    const pauseMs = coordinators.length === 0 ? 0 : Math.min(clock.monotonicMs() - pausedAtMs, cutLimits.pauseMsMax)
    await this.confirm()

    const description = await this.readMetadata()
    const { end, lastTerm } = description.bounds!
    const excluded = description.partitions.values().filter(({ topic }) => this.#excluded.has(topic))
    const surveys = new Surveys(this.#brokers, this.#cutId)
    return {
      ...description.facts,
      createdMs: Math.floor(pausedAtMs + this.#clockOffsetMs),
      pauseMs: Math.ceil(pauseMs),
      metadata: { end, lastTerm, state: description.state },
      partitions: this.#matching(description).map(replica => this.#partitionOf(replica, surveys)),
      excludedIds: [...new Set(excluded.map(({ topicId }) => topicId))]
    }
  }

  /** Describes the cluster, and downloads the snapshot of that same metadata. An attempt can do so only once. */
  async readMetadata (): Promise<Description & { readonly state: Uint8Array }> {
    const description = await this.#brokers.describe(this.#cutId)
    const controller = { ...metadataLog, broker: description.broker }
    this.#noteHolder(controller)
    return { ...description, state: await new RemoteLog(this.#brokers, controller, this.#cutId).snapshot() }
  }

  /** Marks the topics that were created since the holds. A marked transaction, offset or job may depend on them. */
  async #addNewTopics (current: Description): Promise<void> {
    let added = this.#included(current).filter(this.#newTopicTest())
    await this.#brokers.retrying(clusterWaits.newTopicMs, async () => {
      added = added.flatMap(replica => this.#brokers.partitions.get(keyOf(replica)) ?? [])
      await this.#step('hold', added)
    })
    await this.#step('mark', added)
    this.#replicas = [...this.#replicas, ...added]
  }

  async #resume (coordinators: readonly Located[]): Promise<void> {
    await this.#step('resume', coordinators).catch((error: unknown) => {
      const { roundTripMs } = this.#brokers
      if (!(error instanceof Unavailable) || pauseRoundTrips * roundTripMs < cutLimits.pauseMsMax / 2) throw error
      throw new Unavailable(
        `${error.message}; a round trip to the brokers takes ${Math.round(roundTripMs)} ms, and ${pauseRoundTrips} ` +
          `must fit into a pause of ${cutLimits.pauseMsMax} ms, so run the backup closer to the brokers`
      )
    })
  }

  /** Returns the kinds of partitions in the order in which they mark: progress before the data that it refers to. */
  markOrder (): readonly string[] {
    return [transactionsTopic.holds, groupsTopic.holds, jobsTopic.holds, '']
  }

  /** Checks that no replica had been replaced as the leader when it marked. */
  async confirm (): Promise<void> {
    await this.#step('confirm', this.#replicas)
  }

  /** Ends the holds and the pause. It never fails, because a broker that misses it ends them by itself. */
  async release (): Promise<void> {
    this.#released.abort()
    await this.#send('release', [...this.#holders.values()]).catch(() => {})
  }

  /** Failures are ignored: a lost hold matters only if it is still needed, and then the next read fails. */
  async #keepRenewing (): Promise<void> {
    const { signal } = this.#released
    for (;;) {
      await this.#brokers.io.sleep(cutLimits.holdMs / renewals, signal)
      if (signal.aborted) return
      await this.#send('renew', [...this.#holders.values()]).catch(() => {})
    }
  }

  #included ({ partitions }: Description): Located[] {
    return [...partitions.values()].filter(located => isCoordinator(located) || !this.#excluded.has(located.topic))
  }

  /** Returns a test for the partitions of ordinary topics that take no part in the cut so far. */
  #newTopicTest (): (replica: Located) => boolean {
    const known = new Set(this.#replicas.map(({ topicId }) => topicId))
    return ({ topicId, holds }) => holds === '' && !known.has(topicId)
  }

  #holding (kind: string): Located[] {
    return this.#replicas.filter(({ holds }) => holds === kind)
  }

  #noteHolder (replica: Located): void {
    this.#holders.set(`${keyOf(replica)}@${replica.broker}`, replica)
  }

  /** Returns the marked replica of each partition that the final metadata names. Newer topics stay empty. */
  #matching (description: Description): Located[] {
    const marked = new Map(this.#replicas.map(replica => [keyOf(replica), replica]))
    const isNew = this.#newTopicTest()
    const named = this.#included(description).filter(replica => !isNew(replica))
    throwIfAny(named.flatMap(replica => {
      const before = marked.get(keyOf(replica))
      if (before === undefined) return { replica, reason: 'created during the cut' }
      return before.slotRelease === replica.slotRelease ? [] : { replica, reason: 'slots were released during the cut' }
    }))
    return named.map(replica => marked.get(keyOf(replica))!)
  }

  #partitionOf (replica: Located, surveys: Surveys): CutPartition {
    const { topic, topicId, partition } = replica
    const log = new RemoteLog(this.#brokers, replica, this.#cutId, surveys)
    return { topic, topicId, partition, log, bounds: this.#bounds.get(keyOf(replica))!, state: () => log.snapshot() }
  }

  /** @throws Unavailable  if the step fails for a topic that still exists */
  async #step (step: CutStep, replicas: readonly Located[]): Promise<void> {
    const failures = await this.#send(step, replicas.filter(replica => !this.#brokers.isDeleted(replica)))
    if (failures.length > 0) await this.#brokers.tryRefresh()
    throwIfAny(failures.filter(({ replica }) => !this.#brokers.isDeleted(replica)))
  }

  /** Sends a step to all brokers at once, and waits for all of them. */
  async #send (step: CutStep, replicas: readonly Located[]): Promise<Failure[]> {
    const byBroker = Map.groupBy(replicas, ({ broker }) => broker)
    return (await Promise.all(Array.from(byBroker, ([broker, own]) => this.#stepAt(broker, step, own)))).flat()
  }

  async #stepAt (broker: number, step: CutStep, partitions: readonly Located[]): Promise<Failure[]> {
    try {
      const response = await this.#brokers.request(broker, backupStep, { cutId: this.#cutId, step, partitions })
      return partitions.flatMap((replica, index) => {
        const { errorCode, bounds } = response.partitions[index]!
        if (errorCode !== ErrorCode.NONE) return { replica, reason: reasonOf(broker, errorCode) }
        if (step === 'hold') this.#noteHolder(replica)
        if (step === 'mark') this.#bounds.set(keyOf(replica), bounds as LogBounds)
        return []
      })
    } catch (error) {
      if (!(error instanceof Unavailable)) throw error
      return partitions.map(replica => ({ replica, reason: error.message }))
    }
  }
}

function throwIfAny (failures: readonly Failure[]): void {
  if (failures.length === 0) return
  const parts = Array.from(Map.groupBy(failures, ({ reason }) => reason), ([reason, same]) => {
    const names = same.slice(0, namesMax).map(({ replica }) => nameOf(replica)).join(', ')
    return `${names}${same.length > namesMax ? ` and ${same.length - namesMax} more` : ''}: ${reason}`
  })
  throw new Unavailable(parts.join('; '))
}
