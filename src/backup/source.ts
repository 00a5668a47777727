/** What a backup is copied from: single logs, and a running cluster. See docs/internals/backup.md. */
import type { Offset, Term, TopicId } from '../base/ids.ts'
import type { RandomSource } from '../base/prng.ts'
import type { StoreNote } from '../protocol/domain/backup-note.ts'
import type { ListedHistory } from '../protocol/domain/cut-steps.ts'
import type { AnyApi, RequestToWrite, ResponseToRead } from '../protocol/api.ts'
import type { ArchivedHistory, LogBounds, Manifest, PartitionName, Pass } from './manifest.ts'
import type { LogEnd } from '../storage/objects/batches.ts'

/** One replica's log at one moment. */
export interface LogStatus {
  /** The first stored offset. It may fall as well as rise, because another replica may serve the next call. */
  readonly firstOffset: Offset
  /** The end of the committed batches. */
  readonly end: Offset
  /** The size of the log's files. */
  readonly bytes: number
  /** The replica has compacted its log below this offset. */
  readonly cleanEnd: number
  /** The replica may have removed tombstones and transaction markers below this offset. It is at most `cleanEnd`. */
  readonly purgeEnd: number
  /** Set only by Kafka's logs, which cannot tell their `purgeEnd`. Its time is from before `end` was read. */
  readonly pass?: Pass
  /** Whether Kafka has no batch at `firstOffset`. A copy may still have one, which may begin below that offset. */
  readonly startsInHole?: boolean
  /** The checksum of the batch that ends at `end`. Only a survey may tell it. */
  readonly lastCrc?: number | undefined
  /** The hash of the partition's snapshot. Only a survey within a cut tells it. */
  readonly stateSha256?: string
}

/** The result of a read, with the status of the log from which the batches came. */
export interface LogRead extends LogStatus {
  /**
   * Whole stored batches, which the caller must check and may keep. The first contains the requested offset, and the
   * last begins below the requested end, so a gap may straddle either. They are empty only if the offset lies outside
   * `[firstOffset, end)`.
   */
  readonly batches: Uint8Array
  /** The term of the entry before the requested offset, if the log knows it. */
  readonly previousTerm: Term | undefined
}

/** The committed part of one partition's log. Calls may overlap. */
export interface LogSource {
  status(): Promise<LogStatus>
  /** Returns undefined outside `[firstOffset - 1, end)`. */
  termAt(offset: Offset): Promise<Term | undefined>
  /** Reads from `offset` towards `end`. It may return less than `bytesMax`, and more only if one batch is larger. */
  read(offset: Offset, end: Offset, bytesMax: number): Promise<LogRead>
  /** Reports that a read was damaged. Returns whether it is worth repeating, because another replica may serve it. */
  suspect?(): boolean
  /**
   * Returns undefined if the log had all of the partition's messages at its last status.
   * @param earlier  saves the listing of the extents if they are still the same
   */
  history?(earlier?: ArchivedHistory): Promise<HistorySource | undefined>
}

export interface HistorySource extends ListedHistory {
  /** The archive's path or URL. */
  readonly store?: string | undefined
  /**
   * Returns how far this history has expired by now. A salvage cannot ask, and copies whatever it finds.
   * @param expected  the end of an object that is missing
   */
  readonly currentStart?: (expected: number) => Promise<number>
}

/** Thrown by a log whose topic has been deleted. The backup leaves that topic out. */
export class TopicDeleted extends Error {
  override name = 'TopicDeleted'
}

export async function unlessDeleted<Result> (work: Promise<Result>): Promise<Result | undefined> {
  return await work.catch((error: unknown) => {
    if (error instanceof TopicDeleted) return undefined
    throw error
  })
}

export type ClusterFacts = Pick<Manifest, 'clusterId' | 'featureLevel' | 'securityMode'>

export interface SourcePartition extends PartitionName {
  readonly log: LogSource
}

/** A partition at the cut. Its `bounds` agree with the last status of its `log`. A coordinator's log is empty. */
export interface CutPartition extends SourcePartition {
  readonly bounds: LogBounds
  /** Downloads the snapshot with which a replica starts its log at `bounds.firstOffset`. */
  state(): Promise<Uint8Array>
}

/** A consistent state of the whole cluster. The brokers keep its data until the cut is released. */
export interface Cut extends ClusterFacts {
  /** By a broker's clock. */
  readonly createdMs: number
  /** An upper bound on how long transactions were paused. */
  readonly pauseMs: number
  readonly metadata: LogEnd & { readonly state: Uint8Array }
  readonly partitions: readonly CutPartition[]
  /** The excluded topics that exist. */
  readonly excludedIds: readonly TopicId[]
}

export interface DescribedCluster extends ClusterFacts {
  /** The partitions that have batches to copy, which are all but the coordinators'. Reads follow the leaders. */
  readonly partitions: readonly SourcePartition[]
  /** A broker's time, or the client's if the broker is too old to tell it. */
  readonly wallMs: number
  readonly notes: readonly StoreNote[]
}

export interface ClusterSource {
  /** Set if the source is Apache Kafka. */
  readonly kafka?: { readonly isFinal: boolean }
  describe(): Promise<DescribedCluster>
  /** Returns undefined if a partition's leader does not say at once. */
  countSchedules(topic: string): Promise<number | undefined>
  /**
   * Takes a cut, keeps it while `copy` runs, and releases it. If a broker loses its part of the cut, reads of that
   * part throw. `copy` must then end its other work and pass the error on, and is called again with a new cut.
   * @param excluded  the names of the topics to leave out
   * @throws BackupError  after the fifth failed cut, with the names of the partitions
   */
  withCut<Result>(excluded: readonly string[], copy: (cut: Cut) => Promise<Result>): Promise<Result>
}

/** All that a {@link ClusterSource} needs from its surroundings, so that the simulator can run it. */
export interface ClusterIo {
  /** Returns the ids of the brokers. @throws like {@link request} */
  brokers(): Promise<readonly number[]>
  /**
   * Sends version 0 of a request once, and waits a bounded time for the response. Calls may overlap.
   * @throws BackupError  `unreachable` if a retry may help. Any other error ends the backup.
   */
  request<A extends AnyApi>(broker: number, api: A, request: RequestToWrite<A>): Promise<ResponseToRead<A>>
  /** Takes back the bytes of a response that is no longer needed, so that their memory can be used again. */
  recycle?(bytes: Uint8Array): void
  /** Resolves once the event loop has served its sockets and files. */
  readonly nextTurn?: () => Promise<void>
  /** Resolves after `ms`, and may do so earlier once `signal` is aborted. */
  sleep(ms: number, signal?: AbortSignal): Promise<void>
  readonly clock: { wallMs(): number, monotonicMs(): number }
  readonly random: RandomSource
}
