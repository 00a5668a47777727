/** The types that describe one run of log compaction (a round): its parameters, its steps and its outcome. */
import type { Offset } from '../../../base/ids.ts'
import type { Cleaned } from './cleaned-file.ts'
import type { LeaderEpoch } from '../leader-epochs.ts'
import type { LogDamage } from '../recovery/recovery.ts'
import type { Output } from './segment-swap.ts'

/** The parameters of a compaction round. The log keeps the object until the round ends, so it must not change. */
export interface Round {
  /** The round compacts the records below this committed offset. */
  readonly cleanTo: Offset
  /**
   * Only segments that lie wholly below this offset are read or rewritten. All transactions below it must have ended,
   * and the aborted ones must be in `.aborted` files. The log caps it at the end of its closed segments, its high
   * watermark and `keptFrom`.
   */
  readonly limit: number
  /**
   * Tombstones and commit or abort records below this offset are removed, but only where the log was compacted before.
   * Commit and abort records must also lie before the log's oldest snapshot.
   */
  readonly purgeBelow: number
  /** The (base, end) pairs of the offset ranges whose aborted transactions are in `.aborted` files. */
  readonly filed: readonly number[]
  /**
   * The batches and commit or abort records that are needed to rebuild each known producer's state, identified by their
   * last offsets. Compaction keeps each one, or leaves a placeholder with its sequence numbers.
   */
  readonly producers: ReadonlyMap<number, readonly number[]>
  /**
   * Whether retention also deletes from this log. If so, a segment with records is not merged with newer ones, because
   * its records might then never expire.
   */
  readonly expires: boolean
  /** The bytes that the round must leave free on the disk. `cleanerSpace.freeBytesMin` applies if it is higher. */
  readonly freeBytesMin: number
}

export type RoundOutcome =
  {
    readonly state: 'done'
    /** Whether the compaction stopped early because its table of keys was full, so that another must follow. */
    readonly isPartial: boolean
    readonly keys: number
    /** The total size of the segments that the round processed, before and after compaction. */
    readonly bytesBefore: number
    readonly bytesAfter: number
    /** The offset of the first batch whose records cannot be read, if any. No tombstone after it is removed. */
    readonly unreadable: Offset | undefined
    readonly tookMs: number
  } |
  /** Compaction was stopped by the log's owner, or because the log was reset. */
  { readonly state: 'stopped' } |
  /**
   * The disk has no space for the compacted copy of a segment. For a while, further attempts end at once with this
   * state, unless space is freed or more of the log may be compacted (`cleanTo`).
   */
  { readonly state: 'full' } |
  /** A segment is damaged. No further round starts while it is in the log. */
  { readonly state: 'damaged', readonly damage: LogDamage } |
  { readonly state: 'failed', readonly error: unknown }

/** A compacted segment that has replaced one or more segments of the log. */
export interface Swapped {
  readonly base: Offset
  readonly end: Offset
  /** Whether the segment still holds batches of aborted transactions, and so keeps its `.aborted` file. */
  readonly hasAborted: boolean
}

/** A closed segment that a round reads. */
export interface Input {
  readonly base: Offset
  readonly end: Offset
  readonly size: number
  readonly hasAborted: boolean
}

/**
 * The request for the first step of a compaction round, which maps each key in `[from, to)` to its newest offset. The
 * other fields apply to all segment copies of the round.
 */
export interface MapRequest extends Pick<Round, 'producers' | 'purgeBelow' | 'freeBytesMin'> {
  readonly directory: string
  readonly terms: readonly LeaderEpoch[]
  /** The segments that overlap `[from, to)`. */
  readonly inputs: readonly Input[]
  readonly from: Offset
  readonly to: Offset
  readonly logStartOffset: Offset
  readonly markersBelow: number
  readonly indexIntervalBytes: number
}

export interface Mapped {
  readonly state: 'mapped'
  /** How far the keys were collected. This is `MapRequest.to`, or a lower offset if the key map filled up. */
  readonly end: Offset
  readonly keys: number
}

/** What a compaction round leaves for later ones: tombstones, commit or abort records, and any unreadable batch. */
export interface Left extends Pick<Cleaned, 'purgeFrom' | 'tombstones'> {
  readonly unreadable: Offset | undefined
}

export interface Copied extends Left {
  readonly state: 'copied'
  /** Describes the compacted, synced copy `<base>.log.new`. If compaction changed nothing, there is no such file. */
  readonly output: Output | undefined
}

/**
 * The expected ways in which a compaction step can end early. They are plain data and not exceptions, because they are
 * sent between threads.
 */
export type Interrupted = Extract<RoundOutcome, { state: 'stopped' | 'full' | 'damaged' }>

/** Thrown to end a compaction step early. The step catches this error and returns the `outcome` field. */
export class Interruption extends Error {
  readonly outcome: Interrupted

  constructor (outcome: Interrupted) {
    super(outcome.state)
    this.outcome = outcome
  }
}

/** One byte of shared memory. Setting it to 1 stops the running compaction step soon, on any thread. */
export type StopFlag = Uint8Array

/** Runs the steps of one compaction round, one at a time and on any thread. It keeps the key map between the steps. */
export interface CleanerTurn {
  /** @throws if I/O fails */
  map(request: MapRequest): Promise<Mapped | Interrupted>
  /** Compacts adjacent segments into one file. Copies must go oldest first. @throws if I/O fails */
  copy(inputs: readonly Input[]): Promise<Copied | Interrupted>
  /** Frees the key map, and lets the next round run. It never throws. */
  end(): Promise<void>
}

/**
 * Waits until a compaction round may run, and returns the object that runs its steps. Returns undefined soon after
 * `stop` is set.
 */
export type Cleaner = (stop: StopFlag) => Promise<CleanerTurn | undefined>
