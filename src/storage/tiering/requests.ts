/** What partitions and the controller ask of the helper that uses the archive's store. All of it is plain data. */
import type { OutageCause } from '../../runtime/metrics/metrics.ts'
import type { Offset } from '../../base/ids.ts'
import type { ArchiveChunk, ArchiveLoss, ArchiveExtent, Grace, TopicManifest } from '../../protocol/domain/archive.ts'
import type { AbortedRange } from '../log/aborted-range.ts'
import type { ScannedIndex } from '../log/recovery/scan.ts'
import type { LeaderEpoch } from '../log/leader-epochs.ts'
import type { Spans } from '../log/visible-spans.ts'
import type { DeletionReason } from '../objects/archive-manifests.ts'

/** The cluster's present brokers. Markers of removed or replaced ones do not count. */
export interface Sharers {
  readonly self: number
  readonly brokers: ReadonlyArray<Readonly<{ member: number, name: string, storeTag?: number | undefined }>>
  /** The sets of replicas of the partitions that were tiered before this broker's start, and may thus have history. */
  readonly keepers?: ReadonlyArray<readonly number[]>
  /** Whether any replica on this broker has extents, or may have some and is not open. */
  readonly mayHaveHistory: boolean
}

export interface LocalSegment {
  readonly base: Offset
  readonly end: Offset
  readonly size: number
}

export interface UploadedSegment extends LocalSegment {
  /** Null if the ranges are in the segment's `.aborted` file. */
  readonly aborted: readonly AbortedRange[] | null
  /** A time by which all its messages had been appended. That of its file may be earlier. */
  readonly appendedMs?: number
}

/**
 * - `names`: an extent without local files passes if its listed objects add up.
 * - `sizes`: each index is read, and its chunks must be listed with their sizes.
 * - `bytes`: each chunk is downloaded too.
 */
export type CheckDepth = 'names' | 'sizes' | 'bytes'

/** Asks whether the store has the objects of these extents for the offsets from `start` to `end`. */
export interface Comparison {
  readonly folder: string
  readonly rows: readonly ArchiveExtent[]
  readonly start: number
  readonly end: number
  /** The replica has all messages from here on. */
  readonly localStart: number
  readonly depth: CheckDepth
  /** The objects that are downloaded at any depth. */
  readonly doubted: readonly string[]
}

/** What decides a removal. It has either `log` or `generation`. */
export interface RemovalFacts {
  /** The committed deletions. */
  readonly ends: Readonly<Partial<Record<DeletionReason, number>>>
  readonly grace: Grace
  /** The least grace of objects that appear after their removal. */
  readonly returnedMs: number
  readonly wallMs: number
  /** The manifest that the last removal has left, and the monotonic time since then. */
  readonly seen: { readonly manifest: string, readonly ms: number } | undefined
  readonly log?: {
    readonly end: number
    /** A confirmed leader's response to a `doubtedEnd`: that end, or 0 if its log has reached it. */
    readonly foreignEnd: number | undefined
    /** From here on, the leader itself has uploaded objects after their removal. */
    readonly lateFrom: number | undefined
  }
  readonly generation?: {
    /** Whether the partitions' leaders may still mark where their logs ended. */
    readonly awaitsLeaders: boolean
    /** Whether the manifests go too, once no object is left. */
    readonly isLast: boolean
    readonly unwritten: TopicManifest | undefined
  }
}

/** Each `folder` lies below the cluster's, and ends with a slash. */
export interface ArchiveRequests {
  readonly upload: {
    readonly folder: string
    /** The folder of the log. */
    readonly directory: string
    /** Consecutive closed segments. Any offsets between `start` and the first one hold only hidden batches. */
    readonly segments: readonly UploadedSegment[]
    /** The terms that their batches must have. */
    readonly terms?: readonly LeaderEpoch[]
    readonly start: Offset
    /** The extent that ends at `start`, if the new extent is to replace it. */
    readonly extended: ArchiveExtent | undefined
    /** The last committed extent, if the store has yet to show that it is no older copy. */
    readonly latest?: ArchiveExtent | undefined
    /** Whether the log has never had an extent in this folder, so that any objects there may be another log's. */
    readonly isFirst?: boolean
    /** The extent ends when its batches span more time than this, because they can only expire together. */
    readonly spanMs: number
    readonly wallMs: number
  }
  readonly index: { readonly folder: string, readonly row: ArchiveExtent }
  readonly existence: Comparison
  /** Also repairs what it can. The messages below `start` are deleted. */
  readonly check: Comparison & {
    readonly allExtents: readonly ArchiveExtent[]
    /** The folder of the log, and its committed part. */
    readonly directory: string
    readonly segments: readonly LocalSegment[]
    readonly terms?: readonly LeaderEpoch[]
  }
  /** Checks a chunk, and writes it to the new file `path`. */
  readonly download: { readonly folder: string, readonly chunk: ArchiveChunk, readonly path: string }
  /** Removes a partition's objects that end at or below `end`. Without `end`, it removes all below the folder. */
  readonly remove: { readonly folder: string, readonly end?: number, readonly facts?: RemovalFacts }
  /** Records a generation's topic, or where a partition's log ended with its generation. */
  readonly note: { readonly folder: string } & ({ readonly topic: TopicManifest } | { readonly logEnd: number })
  /** Writes this broker's marker, and checks that the other brokers share the store. */
  readonly announce: null
}

export interface ArchiveResults {
  /** The extent may end early. It is undefined if the segments hold only hidden batches from the start on. */
  readonly upload: {
    readonly row: ArchiveExtent | undefined
    readonly bytes: number
    /** Whether the upload has found another log's objects, and has suspended removal. */
    readonly hasSuspended?: boolean
  }
  readonly index: readonly ArchiveChunk[]
  readonly existence: ArchiveLoss | null
  /** `losses` has a list for each of the request's extents, as far as there was time. */
  readonly check: { readonly losses: ReadonlyArray<readonly ArchiveLoss[]>, readonly repaired: readonly string[] }
  readonly download: {
    readonly scan: ScannedIndex
    readonly fileId: number
    /** The offsets between the gaps. */
    readonly spans: Spans
    /** The aborted transactions, for `AbortedRanges.from`. */
    readonly aborted: readonly number[]
    /** The space that is left on the disk. */
    readonly freeBytes: number
  }
  readonly remove: {
    /** Whether all that is due has gone. One request removes a limited number of objects. */
    readonly isComplete: boolean
    readonly manifest?: string | undefined
    /** Whether that manifest counts the time only up to the request's `seen`, so the job's own time is yet to add. */
    readonly hasCounted?: boolean
    /** The time until the next grace ends, if any objects wait for that. */
    readonly waitMs?: number | undefined
    /** Where the objects end, if nothing was done because the store knows more than the log. */
    readonly doubtedEnd?: number
  }
  readonly note: null
  readonly announce: null
}

export type ArchiveJob = keyof ArchiveRequests

/**
 * - `unavailable`: the store is down, slow, full or not configured, or it denies the request.
 * - `unverified`: the store has accepted an object, and then returned nothing or other bytes.
 * - `unshared`: the other brokers use another store.
 * - `missing`: an object that an extent names is missing or damaged.
 * - `local`: the broker's own files cannot be read or written.
 * - `copied`: the store has uploads that this cluster's logs lack, so removal is suspended.
 */
export type ArchiveProblem = 'unavailable' | 'unverified' | 'unshared' | 'missing' | 'local' | 'copied'

export interface ArchiveFailure {
  readonly problem: ArchiveProblem
  readonly message: string
  /** Counts only if the problem is `unavailable`. */
  readonly outage?: OutageCause | undefined
}

export type ArchiveOutcome<Job extends ArchiveJob> =
  { readonly result: ArchiveResults[Job], readonly failure?: undefined } |
  { readonly result?: undefined, readonly failure: ArchiveFailure }

/** Runs a request, and logs its failure. It never rejects, and it ends even if the store hangs. */
export type RunArchiveJob = <Job extends ArchiveJob>(
  job: Job,
  request: ArchiveRequests[Job]
) => Promise<ArchiveOutcome<Job>>
