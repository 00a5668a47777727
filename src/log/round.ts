/** The plain data of a compaction round: what the log's owner requests, the steps of the cleaner, and the outcome. */
import type { Offset } from '../base/domain/ids.ts'
import type { Cleaned } from './cleaned-file.ts'
import type { LogDamage } from './recovery.ts'
import type { Output } from './segment-swap.ts'

/** What the log's owner requests. The log keeps the object until the round ends, so it must not change. */
export interface Round {
  /** The committed offset below which keys are mapped. */
  readonly cleanTo: Offset
  /**
   * Only segments that lie wholly below this offset are read or rewritten. All transactions below it must be decided
   * and filed. The log lowers it to its closed segments, its high watermark and `keptFrom`.
   */
  readonly limit: number
  /**
   * Tombstones, markers and compaction entries below this offset are removed. The log lowers it to `cleanEnd`, and for
   * markers to its oldest snapshot.
   */
  readonly purgeBelow: number
  /** The (base, end) pairs of the offset ranges whose aborted transactions are in `.aborted` files. */
  readonly filed: readonly number[]
  /** For each remembered producer, the last offsets of the batches and markers that must stay in the log. */
  readonly producers: ReadonlyMap<number, readonly number[]>
  /** Whether retention applies too. Segments with records then do not join younger ones, or they would never expire. */
  readonly expires: boolean
  /** The free space that the round must leave on the disk, if that is more than the cleaner's own minimum. */
  readonly freeBytesMin: number
}

export type RoundOutcome =
  {
    readonly state: 'done'
    /** Whether the key map filled up, so that another round must follow. */
    readonly isPartial: boolean
    readonly keys: number
    /** The total size of the segments that the round read, before and after it. */
    readonly bytesBefore: number
    readonly bytesAfter: number
    /** The first batch whose records cannot be read. No tombstone after it is purged. */
    readonly unreadable: Offset | undefined
    readonly tookMs: number
  } |
  /** The owner stopped the round, or the log was reset. */
  { readonly state: 'stopped' } |
  /** The disk lacks space for a copy. Further rounds end so at once, until more is free or `cleanTo` rises. */
  { readonly state: 'full' } |
  /** No further round starts while the damaged segment is in the log. */
  { readonly state: 'damaged', readonly damage: LogDamage } |
  { readonly state: 'failed', readonly error: unknown }

/** The segment that a swap has put into the log. */
export interface Swapped {
  readonly base: Offset
  readonly end: Offset
  /** If false, the segment has no `.aborted` file any more, and needs none. */
  readonly hasAborted: boolean
}

/** A closed segment that a round reads. */
export interface Input {
  readonly base: Offset
  readonly end: Offset
  readonly size: number
  readonly hasAborted: boolean
}

/** The first step of a round, which maps the keys in `[from, to)` and fixes the rules for all copies. */
export interface MapRequest extends Pick<Round, 'producers' | 'purgeBelow' | 'freeBytesMin'> {
  readonly directory: string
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
  /** The offset of the first record that did not fit into the map, or the requested end. */
  readonly end: Offset
  readonly keys: number
}

/** What the copies of a round have left for later rounds so far. */
export interface Left extends Pick<Cleaned, 'purgeFrom' | 'tombstones'> {
  readonly unreadable: Offset | undefined
}

export interface Copied extends Left {
  readonly state: 'copied'
  /** Describes the synced file `<base>.log.new`. Undefined if nothing changed, in which case there is no such file. */
  readonly output: Output | undefined
}

/** The expected ways in which a step can end early. They are values, because they cross threads. */
export type Interrupted = Extract<RoundOutcome, { state: 'stopped' | 'full' | 'damaged' }>

/** Carries an {@link Interrupted} from the depth of a step to its end. */
export class Interruption extends Error {
  readonly outcome: Interrupted

  constructor (outcome: Interrupted) {
    super(outcome.state)
    this.outcome = outcome
  }
}

/** One byte of shared memory. A step ends soon after it is set to 1. */
export type StopFlag = Uint8Array

/** Runs the steps of one round, one at a time and on any thread. It holds the key map in between. */
export interface CleanerTurn {
  /** @throws if I/O fails */
  map(request: MapRequest): Promise<Mapped | Interrupted>
  /** Compacts adjacent segments into one file. Copies must go oldest first. @throws if I/O fails */
  copy(inputs: readonly Input[]): Promise<Copied | Interrupted>
  /** Frees the key map, and lets the next round run. It never throws. */
  end(): Promise<void>
}

/** Resolves when the round may run, or with undefined soon after `stop` is set. */
export type Cleaner = (stop: StopFlag) => Promise<CleanerTurn | undefined>
