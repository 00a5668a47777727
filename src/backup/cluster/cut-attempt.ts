/** One attempt to take a cut. docs/internals/backup.md explains why its steps come in this order. */
import type { TopicId } from '../../base/ids.ts'
import { uint53 } from '../../base/prng.ts'
import { cutLimits, type CutStep, noCut } from '../../domain/cut-steps.ts'
import { ErrorCode } from '../../domain/error-code.ts'
import { groupsTopic, jobsTopic, transactionsTopic } from '../../domain/internal-topics.ts'
import { backupRead } from '../../protocol/apis/backup-read.ts'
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
  type Located,
  nameOf,
  reasonOf,
  Unavailable
} from './brokers.ts'
import { RemoteLog } from './remote-log.ts'

interface Failure {
  readonly replica: Located
  readonly reason: string
}

/** A hold is renewed this many times within its lifetime, so that it survives a few lost renewals. */
const renewals = 6
/** An error names at most this many partitions for each reason. */
const namesMax = 10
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
  readonly #released = new AbortController()

  /** The caller must call {@link release} in the end. */
  constructor (brokers: Brokers, excluded: readonly string[]) {
    this.#brokers = brokers
    this.#excluded = new Set(excluded)
    this.#cutId = Math.max(1, uint53(brokers.port.random))
  }

  /** Has each partition's leader take a hold, and waits for the partitions that have no leader. */
  async hold (): Promise<void> {
    this.#keepRenewing().catch(() => {})
    await this.#brokers.retrying(clusterWaits.leaderMs, async () => {
      this.#replicas = this.#included(await this.#brokers.describe(noCut))
      await this.#step('hold', this.#replicas)
    })
  }

  /** @throws Unavailable  if the cut must be repeated */
  async take (): Promise<Cut> {
    const { clock } = this.#brokers.port
    const [createdMs, pausedAtMs] = [clock.wallMs(), clock.monotonicMs()]
    const coordinators = this.#holding(transactionsTopic.holds)
    for (const holds of this.markOrder()) await this.#step('mark', this.#holding(holds))
    await this.#step('resume', coordinators)
    const pauseMs = coordinators.length === 0 ? 0 : Math.min(clock.monotonicMs() - pausedAtMs, cutLimits.pauseMsMax)
    await this.confirm()

    const description = await this.#brokers.describe(this.#cutId)
    const controller = { ...metadataLog, broker: description.broker }
    this.#noteHolder(controller)
    const partitions = this.#matching(description).map(replica => this.#partitionOf(replica))
    const { end, lastTerm } = description.bounds!
    const metadata = { end, lastTerm, state: await this.#logOf(controller).snapshot() }
    return { ...description.facts, createdMs, pauseMs: Math.ceil(pauseMs), metadata, partitions }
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
    await this.#step('release', [...this.#holders.values()]).catch(() => {})
  }

  /** Failures are ignored: a lost hold matters only if it is still needed, and then the next read fails. */
  async #keepRenewing (): Promise<void> {
    const { signal } = this.#released
    for (;;) {
      await this.#brokers.port.sleep(cutLimits.holdMs / renewals, signal)
      if (signal.aborted) return
      await this.#step('renew', [...this.#holders.values()]).catch(() => {})
    }
  }

  #included ({ partitions }: Description): Located[] {
    return [...partitions.values()].filter(located => isCoordinator(located) || !this.#excluded.has(located.topic))
  }

  #holding (kind: string): Located[] {
    return this.#replicas.filter(({ holds }) => holds === kind)
  }

  #noteHolder (replica: Located): void {
    this.#holders.set(`${keyOf(replica)}@${replica.broker}`, replica)
  }

  /** Returns the marked replica of each partition that the final metadata names. */
  #matching (description: Description): Located[] {
    const marked = new Map(this.#replicas.map(replica => [keyOf(replica), replica]))
    const named = this.#included(description)
    throwIfAny(named.flatMap(replica => {
      const before = marked.get(keyOf(replica))
      if (before === undefined) return { replica, reason: 'created during the cut' }
      return before.slotRelease === replica.slotRelease ? [] : { replica, reason: 'slots were released during the cut' }
    }))
    return named.map(replica => marked.get(keyOf(replica))!)
  }

  #partitionOf (replica: Located): CutPartition {
    const { topic, topicId, partition } = replica
    const log = this.#logOf(replica)
    return { topic, topicId, partition, log, bounds: this.#bounds.get(keyOf(replica))!, state: () => log.snapshot() }
  }

  #logOf (replica: Located): RemoteLog {
    const { broker, topicId, partition } = replica
    return new RemoteLog(nameOf(replica), async range => {
      const request = { cutId: this.#cutId, topicId, partition, ...range }
      return await this.#brokers.retrying(
        clusterWaits.holderMs,
        () => this.#brokers.request(broker, backupRead, request)
      )
    })
  }

  /** Sends a step to all brokers at once, and waits for all of them. */
  async #step (step: CutStep, replicas: readonly Located[]): Promise<void> {
    const byBroker = Map.groupBy(replicas, ({ broker }) => broker)
    throwIfAny((await Promise.all(Array.from(byBroker, ([broker, own]) => this.#stepAt(broker, step, own)))).flat())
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
