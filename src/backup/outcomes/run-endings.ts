/**
 * Ends the broken runs of one partition. A run whose commit is proved must become visible, and any other must not.
 *
 * A reader gives a run the outcome of its producer's next marker. If that outcome is right, the run needs nothing. If
 * it is wrong, the run gets a marker of its own in a hole, and if no offset is free there, its batches are dropped.
 * Each such step changes which marker is next for the producer's earlier runs, so the runs are ended last to first.
 */
import type { Range } from '../../storage/objects/batches.ts'
import type { Loss } from '../../backup/losses.ts'
import type { DroppedBatches, Outcomes, PlacedMarker } from '../../backup/manifest.ts'
import type { Marker } from '../../protocol/record/transaction-marker.ts'
import type { DamagedLog } from './damaged-log.ts'
import { isFromCoordinator, type Run } from './run.ts'

export interface Decided {
  readonly outcomes: Outcomes
  readonly losses: Loss[]
}

export class RunEndings {
  readonly #log: DamagedLog
  readonly #nameOf: (producerId: number) => string
  /** The offsets of each hole that no marker has taken yet. Markers take them from the end. */
  readonly #free: Array<{ readonly start: number, end: number }>
  /** For each {@link chainOf chain}, whether the earliest run that has been ended and kept so far is committed. */
  readonly #isChainCommitted = new Map<Marker | number, boolean>()
  readonly #committedAtEnd: number[] = []
  readonly #markers: PlacedMarker[] = []
  readonly #dropped: DroppedBatches[] = []
  readonly #losses: Loss[] = []

  /** @param holes  the offsets of each hole that markers may take */
  constructor (log: DamagedLog, holes: readonly Range[], nameOf: (producerId: number) => string) {
    this.#log = log
    this.#nameOf = nameOf
    this.#free = holes.map(({ start, end }) => ({ start, end }))
  }

  /** Call it once. */
  decide (runs: readonly Run[]): Decided {
    // A producer has at most one broken run before each hole, so the order of holes is also the order of its runs.
    // Among the runs before one hole, commits come first, because a dropped commit loses messages.
    const lastToFirst = runs.map(run => ({ run, proved: run.search.isCommit }))
      .sort((a, b) => b.run.nextHole - a.run.nextHole || Number(b.proved === true) - Number(a.proved === true))
    for (const { run, proved } of lastToFirst) if (!belongsToNextMarker(run)) this.#end(run, proved)
    return {
      outcomes: { committed: this.#committedAtEnd, markers: this.#markers, dropped: this.#dropped },
      losses: this.#losses.sort((a, b) => a.offsets!.start - b.offsets!.start)
    }
  }

  /** @param proved  true for a commit, false for an abort, and undefined if the outcome is unknown */
  #end (run: Run, proved: boolean | undefined): void {
    const isCommit = proved === true
    /** The outcome that the run gets if nothing is added. Undefined if nothing of its producer follows it. */
    const inherited = this.#isChainCommitted.get(chainOf(run)) ?? run.nextMarker?.isCommit
    const inheritsWrongOutcome = inherited !== undefined && inherited !== isCommit
    // Entries after the hole may deliver the run's pending messages, and the marker must precede those.
    const needsEarlyMarker = run.hasPendingMessages && run.nextHole < this.#free.length

    if (inheritsWrongOutcome || needsEarlyMarker) {
      const offset = this.#takeOffsetAfter(run)
      if (offset === undefined) return this.#drop(run, proved)
      // The exact number may be unknown. The lowest possible one cannot pass for the end of a later transaction.
      const { producerId, epoch, first } = run.search
      this.#markers.push({ offset, producerId, epoch, number: first, isCommit })
    } else if (inherited === undefined && isCommit) {
      // The restore ends what is open at the log's end: it commits the listed producers, and aborts all others.
      this.#committedAtEnd.push(run.search.producerId)
    }
    this.#isChainCommitted.set(chainOf(run), isCommit)
    if (proved === undefined) this.#listLoss(run, 'aborted')
  }

  /** Takes a lost offset between the run and its producer's next batch or marker, if one is free. */
  #takeOffsetAfter ({ nextHole, holesEnd }: Run): number | undefined {
    const hole = this.#free.slice(nextHole, holesEnd).find(({ start, end }) => start < end)
    return hole === undefined ? undefined : --hole.end
  }

  /** Turns the run's batches into gaps. That loses nothing if the run is known to be aborted. */
  #drop (run: Run, proved: boolean | undefined): void {
    this.#dropped.push({ producerId: run.search.producerId, start: run.start, end: run.end })
    if (proved !== false) this.#listLoss(run, 'left out')
  }

  #listLoss ({ search, start, end, hasPendingMessages }: Run, fate: 'aborted' | 'left out'): void {
    // The archive knows the outcomes of its own messages, but pending messages follow the log.
    if (!hasPendingMessages && this.#log.isArchived({ start, end })) return
    const text = `the end of a transaction of ${this.#nameOf(search.producerId)}, which is possibly split: ` +
      `its messages among offsets ${start} to ${end - 1} are ${fate}`
    this.#losses.push(this.#log.loss({ kind: 'transaction', offsets: { start, end }, text }))
  }
}

/** Whether the hole lies within the run's transaction, whose own marker has survived. */
const belongsToNextMarker = ({ search, nextMarker }: Run): boolean =>
  nextMarker !== undefined && isFromCoordinator(nextMarker) && search.number === nextMarker.number

/**
 * Identifies a *chain*: a producer's runs with no surviving marker between them. Its key is the marker that ends it,
 * or the producer's id if it reaches the log's end.
 */
const chainOf = ({ search, nextMarker }: Run): Marker | number => nextMarker ?? search.producerId
