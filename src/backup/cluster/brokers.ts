/** Sends a backup's requests, and separates the failures that may pass from those that end the backup. */
import { backOffMs } from '../../base/back-off.ts'
import type { TopicId } from '../../base/ids.ts'
import { noCut } from '../../protocol/domain/cut-steps.ts'
import { ErrorCode, errorName } from '../../protocol/domain/error-code.ts'
import { groupsTopic, transactionsTopic } from '../../protocol/domain/internal-topics.ts'
import { majority } from '../../protocol/domain/refusal-texts.ts'
import type { RequestToWrite, ResponseToRead } from '../../protocol/api.ts'
import type { backupRead } from '../../protocol/apis/backup-read.ts'
import { backupStep } from '../../protocol/apis/backup-step.ts'
import { zeroUuid } from '../../protocol/schema.ts'
import { BackupError } from '../../storage/objects/backup-error.ts'
import type { ArchiveOf } from '../copy/history-copier.ts'
import type { LogBounds, PartitionName } from '../manifest.ts'
import { type ClusterFacts, type ClusterIo, type DescribedCluster, TopicDeleted } from '../source.ts'

/** How long a backup waits for the cluster. Tests lower these. */
export const clusterWaits = {
  /** For a partition's leader or the active controller. It covers an election, or the restart of a single broker. */
  leaderMs: 60_000,
  /** For a replica that has a hold. It is short, because a new cut can use another replica. */
  holderMs: 5000,
  /** For the first leader of a topic that was created during a cut. Transactions are paused meanwhile. */
  newTopicMs: 1000,
  /** Before it says what it waits for. An ordinary election is over by then. */
  quietMs: 5000,
  retry: { firstMs: 20, msMax: 1000 },
  /** Between two cuts. */
  repeat: { firstMs: 1000, msMax: 8000 }
}

/** A partition, and the broker to which requests for it go. */
export interface Located extends PartitionName {
  /** A node id, or -1 if the partition has no leader. */
  readonly broker: number
  /** The kind of state in an internal topic, or ''. */
  readonly holds: string
  readonly slotRelease: string
}

export interface Description extends Pick<DescribedCluster, 'wallMs'> {
  readonly facts: ClusterFacts
  /** All partitions with their leaders, by {@link keyOf}. */
  readonly partitions: ReadonlyMap<string, Located>
  /** The broker that responded, and the bounds of its snapshot of the metadata if it took one. */
  readonly broker: number
  readonly bounds: LogBounds | undefined
}

export const keyOf = ({ topicId, partition }: PartitionName): string => `${topicId}-${partition}`
export const nameOf = ({ topic, partition }: PartitionName): string => `${topic}/${partition}`
export const isCoordinator = ({ holds }: Located): boolean =>
  holds === groupsTopic.holds || holds === transactionsTopic.holds

/** A failure of the cluster that a retry or a new cut may overcome. */
export class Unavailable extends BackupError {
  readonly errorCode: number | undefined

  constructor (message: string, errorCode?: number) {
    super('unreachable', message)
    this.errorCode = errorCode
  }
}

const reasons: Readonly<Record<number, string>> = {
  [ErrorCode.NOT_LEADER_OR_FOLLOWER]: 'is not the leader',
  [ErrorCode.NOT_CONTROLLER]: `cannot reach the active controller; ${majority} may be down`,
  [ErrorCode.RESOURCE_NOT_FOUND]: 'no longer holds the data; it may have restarted, or its disk may be nearly full',
  [ErrorCode.INVALID_TXN_STATE]: 'had to resume transactions before the cut was complete',
  [ErrorCode.CONCURRENT_TRANSACTIONS]: 'has just paused transactions for another cut',
  [ErrorCode.REQUEST_TIMED_OUT]: 'did not finish in time',
  [ErrorCode.KAFKA_STORAGE_ERROR]: 'cannot read its log',
  [ErrorCode.CORRUPT_MESSAGE]: 'has a damaged batch',
  [ErrorCode.OFFSET_NOT_AVAILABLE]: 'does not find the batch in its files'
}

export const leaderlessAdvice =
  'if a partition stays without a leader, start its brokers; if they have lost its data, ' +
  'leave its topic out with --exclude, and see docs/operations/damaged-data.md#without-other-replicas for a single ' +
  'broker, or docs/operations/damaged-data.md#rebuild-a-topic'

export const reasonOf = (broker: number, errorCode: number): string =>
  `broker ${broker} ${reasons[errorCode] ?? `responded with ${errorName(errorCode)}`}`

export interface BrokersOptions {
  /** Ends all retries with the signal's reason. A cut is still released. */
  readonly signal?: AbortSignal | undefined
  readonly onWarning?: ((text: string) => void) | undefined
  /** With it, the archive supplies the batches that no replica has intact. */
  readonly archiveOf?: ArchiveOf | undefined
}

export class Brokers {
  readonly io: ClusterIo
  readonly archiveOf: ArchiveOf | undefined
  /** The shortest time in which any broker has responded. */
  roundTripMs = Infinity
  readonly #signal: AbortSignal | undefined
  /** The broker with this id or the next describes the cluster until it fails. The list of brokers may change. */
  #describer: number | undefined
  /** That list is kept until then, because asking for it would lengthen the pause of transactions. */
  #candidates: readonly number[] | undefined
  #clusterId: string | undefined
  /** The partitions of the most recently requested description that has arrived, and that request's number. */
  #known = { number: 0, partitions: new Map<string, Located>() }
  #descriptions = 0
  #refreshing: Promise<unknown> | undefined
  readonly #onWarning: BrokersOptions['onWarning']
  readonly #warned = new Set<string>()

  constructor (io: ClusterIo, { signal, onWarning, archiveOf }: BrokersOptions) {
    this.io = io
    this.archiveOf = archiveOf
    this.#signal = signal
    this.#onWarning = onWarning
  }

  /** All partitions with their leaders, by {@link keyOf}, as they were last described. */
  get partitions (): Description['partitions'] {
    return this.#known.partitions
  }

  get clusterId (): string | undefined {
    return this.#clusterId
  }

  isDeleted (located: Located): boolean {
    return located.topicId !== zeroUuid && !this.partitions.has(keyOf(located))
  }

  /** Returns a partition with its last known leader. @throws TopicDeleted */
  locate (located: Located): Located {
    if (this.isDeleted(located)) throw new TopicDeleted(`the topic ${located.topic} was deleted`)
    return this.partitions.get(keyOf(located)) ?? located
  }

  /** Updates {@link partitions} if the cluster responds. Reads that fail together share one request. */
  async tryRefresh (): Promise<void> {
    await (this.#refreshing ??= this.describe(noCut).catch(unlessUnavailable).finally(() => {
      this.#refreshing = undefined
    }))
  }

  async ids (): Promise<readonly number[]> {
    return await this.io.brokers().catch(rethrow)
  }

  warnOnce (partition: string, text: string): void {
    if (!this.#warned.has(partition)) this.#onWarning?.(text)
    this.#warned.add(partition)
  }

  /** Sends a request once. @throws Unavailable, or another error if a retry is pointless */
  async request<Api extends typeof backupRead | typeof backupStep> (
    broker: number,
    api: Api,
    request: RequestToWrite<Api>
  ): Promise<ResponseToRead<Api>> {
    if (broker < 0) throw new Unavailable('there is no leader')
    const sentMs = this.io.clock.monotonicMs()
    const response = await this.io.request(broker, api, request).catch(rethrow)
    this.roundTripMs = Math.min(this.roundTripMs, this.io.clock.monotonicMs() - sentMs)
    const { errorCode, errorMessage } = response as ResponseToRead<typeof backupStep>
    switch (errorCode) {
      case ErrorCode.NONE:
        return response
      case ErrorCode.CLUSTER_AUTHORIZATION_FAILED:
        throw new BackupError(
          'denied',
          'a backup needs ClusterAction on the cluster; grant it with: ringmq acl grant --user NAME --role backup'
        )
      case ErrorCode.INVALID_REQUEST:
        throw new BackupError('rejected', errorMessage ?? reasonOf(broker, errorCode))
      default:
        throw new Unavailable(reasonOf(broker, errorCode) + (errorMessage ? `: ${errorMessage}` : ''), errorCode)
    }
  }

  /** Reads the current metadata once. Unless `cutId` is `noCut`, the broker holds a snapshot of it. */
  async describe (cutId: number): Promise<Description> {
    const brokers = this.#candidates ??= await this.ids()
    const number = ++this.#descriptions
    const [wanted, ascending] = [this.#describer ?? brokers[0]!, brokers.toSorted((a, b) => a - b)]
    const broker = this.#describer = ascending.find(id => id >= wanted) ?? ascending[0] ?? -1
    const response = await this.request(broker, backupStep, { cutId, step: 'describe' }).catch((error: unknown) => {
      this.#describer = broker + 1
      this.#candidates = undefined
      throw error
    })
    const { topics, ...facts } = response.cluster!
    // A restored cluster has the same topic ids as its original, and may start at the same addresses.
    if ((this.#clusterId ??= facts.clusterId) !== facts.clusterId) {
      throw new BackupError('rejected', `the cluster's id changed from ${this.#clusterId} to ${facts.clusterId}`)
    }
    const partitions = topics.flatMap(({ name: topic, topicId, leaders, ...rest }) =>
      leaders.map((broker, partition) => ({ topic, topicId: topicId as TopicId, partition, broker, ...rest }))
    )
    const byKey = new Map(partitions.map(located => [keyOf(located), located]))
    // A late response lacks the newest topics, which must not pass for deleted ones.
    if (number > this.#known.number) this.#known = { number, partitions: byKey }
    return {
      facts: facts as ClusterFacts,
      partitions: byKey,
      wallMs: response.wallMs || this.io.clock.wallMs(),
      broker,
      bounds: response.partitions[0]?.bounds as LogBounds | undefined
    }
  }

  /** Repeats `attempt` while it throws {@link Unavailable}, for `waitMs` after its first failure. */
  async retrying<Result> (waitMs: number, attempt: (isRetry: boolean) => Promise<Result>): Promise<Result> {
    const { clock, random } = this.io
    let sinceMs: number | undefined
    for (let failures = 1;; failures++) {
      this.#signal?.throwIfAborted()
      try {
        return await attempt(failures > 1)
      } catch (error) {
        // A lost hold never returns.
        if (!(error instanceof Unavailable) || error.errorCode === ErrorCode.RESOURCE_NOT_FOUND) throw error
        sinceMs ??= clock.monotonicMs()
        const waitedMs = clock.monotonicMs() - sinceMs
        if (waitedMs >= waitMs) throw error
        if (waitedMs >= clusterWaits.quietMs) this.warnOnce('', `waiting up to ${waitMs / 1000} s: ${error.message}`)
      }
      await this.io.sleep(backOffMs(clusterWaits.retry, failures, random), this.#signal)
    }
  }
}

export function unlessUnavailable (error: unknown): undefined {
  if (error instanceof Unavailable) return undefined
  throw error
}

function rethrow (error: unknown): never {
  throw error instanceof BackupError && error.problem === 'unreachable' ? new Unavailable(error.message) : error
}
