/**
 * The broken runs of one partition, which run.ts defines. decide-outcomes.ts takes them through three steps: it finds
 * them in the log, narrows the search for each one's outcome with coordinators and markers, and ends them.
 */
import { PartitionState } from '../../actors/partition/partition-state.ts'
import type { ProducerState } from '../../actors/partition/writing/producer-state.ts'
import type { TransactionMetadata } from '../../actors/coordinator/transactions/transaction-table.ts'
import type { Range } from '../../storage/objects/batches.ts'
import { asRanges, type Loss } from '../../backup/losses.ts'
import { isEntry, isInTransaction, isJoined } from '../../storage/pending/entries.ts'
import { hiddenTypeOf, hiddenValueAt } from '../../protocol/record/hidden-batch.ts'
import {
  baseOffsetOf,
  baseSequenceOf,
  isTransactional,
  maxTimestampOf,
  nextOffsetOf,
  producerEpochOf,
  producerIdOf
} from '../../protocol/record/record-batch.ts'
import { isMarker, markerOf } from '../../protocol/record/transaction-marker.ts'
import type { DamagedLog } from './damaged-log.ts'
import { type Ending, LostParts } from './lost-parts.ts'
import { OutcomeSearch } from './outcome-search.ts'
import { type Decided, RunEndings } from './run-endings.ts'
import { isFromCoordinator, type Run } from './run.ts'

/** What a coordinator's snapshot says about a producer, and the log that it comes from. */
export interface Coordinated {
  readonly metadata: TransactionMetadata
  readonly log: DamagedLog
}

export class BrokenRuns {
  readonly log: DamagedLog
  /** Undefined if the partition has lost no offsets. */
  readonly lostParts: LostParts | undefined
  hasPendingMessages = false
  hasMarkers = false
  readonly #broken: Run[] = []
  /** The offsets of each hole that markers may take. */
  readonly #holes: Range[] = []
  /** While the log is read: each producer's runs since its last marker. Only the last can still grow. */
  readonly #unmarked = new Map<number, Run[]>()
  /** An offset of each transaction that has its commit marker, but may have begun in a hole. */
  readonly #commitsAfterHoles: Array<{ readonly producerId: number, readonly start: number }> = []
  /** Whether the last batch was an entry that is joined to the next one. */
  #followsJoined = false

  private constructor (log: DamagedLog) {
    this.log = log
    this.lostParts = log.hasLost(log.copy.firstOffset, Infinity) ? new LostParts(log) : undefined
  }

  static async find (log: DamagedLog): Promise<BrokenRuns> {
    const found = new BrokenRuns(log)
    const { producers } = await log.load(new PartitionState())
    await log.read(batch => found.#read(batch, producers))
    // The runs that no marker follows meet the log's end.
    for (const runs of found.#unmarked.values()) for (const run of runs) found.#broken.push(run)
    return found
  }

  get searches (): OutcomeSearch[] {
    return this.#broken.map(({ search }) => search)
  }

  /** @param producers  knows each producer's last marker before this batch */
  #read (batch: Uint8Array, producers: ProducerState): void {
    const isPending = holdsEntries(batch)
    const followsJoined = this.#followsJoined
    this.hasPendingMessages ||= isPending
    this.#followsJoined = isPending && isJoined(batch, hiddenValueAt(batch, 0))

    if (this.log.isHole(batch)) {
      // A marker directly after a joined entry would pass for that entry's batch, so that offset is not used.
      this.#holes.push({ start: baseOffsetOf(batch, 0) + Number(followsJoined), end: nextOffsetOf(batch, 0) })
    }
    if (!belongsToTransaction(batch)) return
    const growing = this.#continueOrCloseRun(producerIdOf(batch, 0))
    if (isMarker(batch, 0)) return this.#readMarker(batch, growing, producers)
    const run = growing ?? this.#beginRun(batch, producers)
    run.end = nextOffsetOf(batch, 0)
    run.hasPendingMessages ||= isPending || followsJoined
  }

  /**
   * Returns the run that a batch of the producer continues. If a hole has interrupted its last run, there is none, and
   * that run learns which holes lie before the batch: only those can take its marker.
   */
  #continueOrCloseRun (producerId: number): Run | undefined {
    const last = this.#unmarked.get(producerId)?.at(-1)
    if (last === undefined || last.nextHole === this.#holes.length) return last
    last.holesEnd = this.#holes.length
    return undefined
  }

  #beginRun (batch: Uint8Array, producers: ProducerState): Run {
    const producerId = producerIdOf(batch, 0)
    const followsLoss = this.#followsLoss(batch, producers)
    const lowestNumber = (producers.endedOf(producerId)?.number ?? 0) + 1
    const run: Run = {
      search: new OutcomeSearch({ producerId, epoch: producerEpochOf(batch, 0) }, lowestNumber),
      start: baseOffsetOf(batch, 0),
      end: nextOffsetOf(batch, 0),
      followsLoss,
      // No batch of this epoch precedes the one with sequence 0.
      mayLackStart: this.#holes.length > 0 && followsLoss && baseSequenceOf(batch, 0) !== 0,
      hasPendingMessages: false,
      nextHole: this.#holes.length
    }
    const runs = this.#unmarked.get(producerId) ?? []
    runs.push(run)
    this.#unmarked.set(producerId, runs)
    return run
  }

  /** Whether offsets are lost between a batch and its producer's last marker. */
  #followsLoss (batch: Uint8Array, producers: ProducerState): boolean {
    return this.log.hasLost(producers.endedOf(producerIdOf(batch, 0))?.offset ?? 0, baseOffsetOf(batch, 0))
  }

  /** @param whole  the run that reaches the marker without a hole, and so needs no search */
  #readMarker (batch: Uint8Array, whole: Run | undefined, producers: ProducerState): void {
    const marker = markerOf(batch)
    const { producerId } = marker
    const offset = baseOffsetOf(batch, 0)
    this.hasMarkers = true
    if (isFromCoordinator(marker)) this.lostParts?.addOwn(endingOf(batch))

    const mayLackStart = whole?.mayLackStart ?? (this.#holes.length > 0 && this.#followsLoss(batch, producers))
    if (marker.isCommit && mayLackStart) this.#commitsAfterHoles.push({ producerId, start: whole?.start ?? offset })

    for (const run of this.#unmarked.get(producerId) ?? []) {
      if (run === whole) continue
      // The run belongs to the marker's transaction, or to an earlier one.
      if (isFromCoordinator(marker)) run.search.narrow(0, marker.number)
      run.nextMarker = marker
      this.#broken.push(run)
    }
    this.#unmarked.delete(producerId)
    producers.end(producerId, { ...marker, offset }, maxTimestampOf(batch, 0), nextOffsetOf(batch, 0))
  }

  /** Narrows the searches by whether each producer's unfinished transaction includes this partition. */
  narrowByCoordinators (coordinated: ReadonlyMap<number, Coordinated>): void {
    for (const run of this.#broken) {
      const known = coordinated.get(run.search.producerId)
      if (known?.metadata.phase === 'open' || known?.metadata.phase === 'ending') this.#narrowByUnfinished(run, known)
    }
  }

  #narrowByUnfinished (run: Run, { metadata, log: coordinator }: Coordinated): void {
    const { search } = run
    if (!this.#isIn(metadata)) {
      // A coordinator that lags may only have missed that the partition was added.
      if (coordinator.isCurrent) search.narrow(0, metadata.number - 1)
      return
    }
    if (metadata.writer!.epoch !== search.epoch || metadata.number < search.first) return

    // No later transaction begins before this one's marker, so the run is no later one unless that marker is missing.
    // A hole may have taken it. And if the coordinator comes from an earlier backup, a partition that knows no marker
    // of the producer may have forgotten one so old.
    const mayHaveForgottenMarker = search.first <= 1 && coordinator.lacksEnd
    if (!run.followsLoss && !mayHaveForgottenMarker) search.narrow(0, metadata.number)
    // A current partition has the markers of all earlier transactions, unless a hole after the run has taken one.
    if (this.log.isCurrent && !this.#precedesHole(run)) search.narrow(metadata.number, Infinity)
  }

  hasUnknownOutcomeBefore (end: number): boolean {
    return this.#broken.some(({ search, start }) => start < end && search.isCommit === undefined)
  }

  /** Narrows the searches by a coordinator of an earlier cut, at which this log ended at `cutEnd`. */
  narrowByCut (byId: ReadonlyMap<number, TransactionMetadata>, cutEnd: number): void {
    for (const { search, start, end } of this.#broken) {
      const metadata = byId.get(search.producerId)
      if (metadata === undefined || start >= cutEnd) continue
      // A run that began before the cut is no later than the cut's transaction. If it was still open, it is that one.
      const wasOpen = cutEnd <= this.log.copy.end && !this.log.hasLost(end, cutEnd)
      search.narrow(wasOpen && this.#isIn(metadata) ? metadata.number : 0, metadata.number)
      search.addMetadata(metadata, false)
    }
  }

  #isIn ({ participants }: TransactionMetadata): boolean {
    return participants.without([[this.log.copy.topicId, [this.log.copy.partition]]]).length === 0
  }

  #precedesHole ({ nextHole }: Run): boolean {
    return nextHole < this.#holes.length
  }

  /**
   * Reads the log again, and passes each marker to the searches about its producer and to the damaged partitions.
   * @param searches  those of all partitions, by producer id
   */
  async readMarkers (
    searches: ReadonlyMap<number, readonly OutcomeSearch[]>,
    lostParts: readonly LostParts[]
  ): Promise<void> {
    const others = lostParts.filter(parts => parts !== this.lostParts)
    if (!this.hasMarkers || searches.size + others.length === 0) return
    /** The run that each producer's next marker ends. After a hole, the marker may belong to another transaction. */
    const growing = new Map<number, { readonly epoch: number, readonly start: number }>()
    await this.log.read(batch => {
      if (this.log.isHole(batch)) growing.clear()
      if (!belongsToTransaction(batch)) return
      const producerId = producerIdOf(batch, 0)
      const run = growing.get(producerId)
      const start = run?.start ?? baseOffsetOf(batch, 0)
      if (!isMarker(batch, 0)) {
        growing.set(producerId, { epoch: producerEpochOf(batch, 0), start })
        return
      }
      growing.delete(producerId)
      const ending = endingOf(batch, start)
      if (!isFromCoordinator(ending)) return
      for (const search of searches.get(producerId) ?? []) search.addMarker(ending, run?.epoch)
      for (const parts of others) parts.addOther(this.log, ending)
    })
  }

  /** Ends each run with the outcome that its search has found. */
  decide (nameOf: (producerId: number) => string): Decided {
    return new RunEndings(this.log, this.#holes, nameOf).decide(this.#broken)
  }

  /** Names the committed transactions that border on a hole, with a line for each producer. */
  listSplit (nameOf: (producerId: number) => string): Loss[] {
    const brokenCommits = this.#broken
      .filter(run => run.search.isCommit === true && (this.#precedesHole(run) || run.mayLackStart))
      .map(({ search: { producerId }, start }) => ({ producerId, start }))
    const byProducer = Map.groupBy([...brokenCommits, ...this.#commitsAfterHoles], ({ producerId }) => producerId)
    return Array.from(byProducer, ([producerId, commits]) => {
      const text = `possibly some messages of the transactions that ${nameOf(producerId)} has committed ` +
        `at these offsets: ${asRanges(commits.map(({ start }) => start))}`
      return this.log.loss({ kind: 'parts', text })
    })
  }
}

const endingOf = (batch: Uint8Array, start = baseOffsetOf(batch, 0)): Ending => ({
  ...markerOf(batch),
  start,
  end: nextOffsetOf(batch, 0),
  timeMs: maxTimestampOf(batch, 0)
})

const holdsEntries = (batch: Uint8Array): boolean => isEntry(hiddenTypeOf(batch, 0))

/** A joined entry names no producer, and follows the fate of the batch after it. */
const belongsToTransaction = (batch: Uint8Array): boolean =>
  isTransactional(batch, 0) ||
  (holdsEntries(batch) && producerIdOf(batch, 0) >= 0 && isInTransaction(batch, hiddenValueAt(batch, 0)))
