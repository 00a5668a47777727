/**
 * Finds and ends the transactions of one partition that meet a hole or the log's end. A *run* is a producer's
 * transactional batches with neither its marker nor a hole between them.
 */
import { PartitionState } from '../../actors/partition/partition-state.ts'
import type { ProducerState } from '../../actors/partition/writing/producer-state.ts'
import type { TransactionRow } from '../../actors/coordinator/transactions/transaction-table.ts'
import { asRanges, type Loss } from '../../backup/losses.ts'
import type { DroppedBatches, Outcomes, PlacedMarker } from '../../backup/manifest.ts'
import { isEntry, isInTransaction, isJoined } from '../../pending/entries.ts'
import { hiddenTypeOf, hiddenValueAt } from '../../record/hidden-batch.ts'
import {
  baseOffsetOf,
  baseSequenceOf,
  isTransactional,
  maxTimestampOf,
  nextOffsetOf,
  producerEpochOf,
  producerIdOf
} from '../../record/record-batch.ts'
import { isMarker, type Marker, markerOf } from '../../record/transaction-marker.ts'
import type { DamagedLog } from './damaged-log.ts'
import { Inquiry } from './inquiry.ts'
import { type Ending, LostParts } from './lost-parts.ts'

/** What a coordinator's snapshot says about a producer, and the log that it comes from. */
export interface Coordinated {
  readonly row: TransactionRow
  readonly log: DamagedLog
}

interface Run {
  readonly inquiry: Inquiry
  readonly start: number
  end: number
  /** Whether a marker of the producer may be lost between its last known one and this run. */
  readonly followsLoss: boolean
  /** Whether its transaction may have begun in a hole. */
  readonly mayLackStart: boolean
  hasPendingMessages: boolean
  /** The index of the first hole after the run. */
  readonly hole: number
  /** The index of the first hole after the producer's next batch or marker. */
  holesEnd?: number
  /** The producer's next marker in this partition. */
  marker?: Marker
}

export class BrokenRuns {
  readonly log: DamagedLog
  /** Undefined if the partition has lost no offsets. */
  readonly lostParts: LostParts | undefined
  hasPendingMessages = false
  hasMarkers = false
  readonly #runs: Run[] = []
  /** The offsets of each hole that are free for markers. */
  readonly #holes: Array<{ readonly start: number, end: number }> = []
  /** Each producer's runs since its last marker. */
  readonly #unmarked = new Map<number, Run[]>()
  /** An offset of each committed transaction that may have had messages in a hole. */
  readonly #split: Array<{ readonly producerId: number, readonly start: number }> = []
  #followsJoined = false

  private constructor (log: DamagedLog) {
    this.log = log
    this.lostParts = log.hasLost(log.copy.firstOffset, Infinity) ? new LostParts(log) : undefined
  }

  static async find (log: DamagedLog): Promise<BrokenRuns> {
    const found = new BrokenRuns(log)
    const { producers } = await log.load(new PartitionState())
    await log.read(batch => found.#add(batch, producers))
    for (const runs of found.#unmarked.values()) for (const run of runs) found.#runs.push(run)
    return found
  }

  get inquiries (): Inquiry[] {
    return this.#runs.map(({ inquiry }) => inquiry)
  }

  #add (batch: Uint8Array, producers: ProducerState): void {
    const [start, end, hole] = [baseOffsetOf(batch, 0), nextOffsetOf(batch, 0), this.#holes.length]
    const [isPending, followsJoined] = [holdsEntries(batch), this.#followsJoined]
    this.hasPendingMessages ||= isPending
    this.#followsJoined = isPending && isJoined(batch, hiddenValueAt(batch, 0))
    // A marker directly after a joined entry would pass for that entry's batch.
    if (this.log.isHole(batch)) this.#holes.push({ start: start + Number(followsJoined), end })
    if (!belongsToTransaction(batch)) return
    const producerId = producerIdOf(batch, 0)
    const runs = this.#unmarked.get(producerId) ?? []
    let run = runs.at(-1)
    if (run !== undefined && run.hole < hole) run.holesEnd = hole
    const ended = producers.endedOf(producerId)
    const followsLoss = run?.hole !== hole && this.log.hasLost(ended?.offset ?? 0, start)
    if (isMarker(batch, 0)) {
      const marker = markerOf(batch)
      if (isFromCoordinator(marker)) this.lostParts?.addOwn(endingOf(batch))
      const last = run?.hole === hole ? run : { start, mayLackStart: hole > 0 && followsLoss }
      if (marker.isCommit && last.mayLackStart) this.#split.push({ producerId, start: last.start })
      producers.end(producerId, { ...marker, offset: start }, maxTimestampOf(batch, 0), end)
      return this.#mark(runs.filter(run => run.hole < hole), marker)
    }
    if (run?.hole !== hole) {
      const inquiry = new Inquiry({ producerId, epoch: producerEpochOf(batch, 0) }, (ended?.number ?? 0) + 1)
      const mayLackStart = hole > 0 && followsLoss && baseSequenceOf(batch, 0) !== 0
      run = { inquiry, start, end, hole, followsLoss, mayLackStart, hasPendingMessages: false }
      runs.push(run)
      this.#unmarked.set(producerId, runs)
    }
    run.end = end
    run.hasPendingMessages ||= isPending || followsJoined
  }

  #mark (broken: readonly Run[], marker: Marker): void {
    this.hasMarkers = true
    this.#unmarked.delete(marker.producerId)
    for (const run of broken) {
      if (isFromCoordinator(marker)) run.inquiry.narrow(0, marker.number)
      this.#runs.push({ ...run, marker })
    }
  }

  /** Narrows the inquiries by whether each producer's newest transaction includes this partition. */
  compare (coordinated: ReadonlyMap<number, Coordinated>): void {
    for (const { inquiry, hole, followsLoss } of this.#runs) {
      const { row, log } = coordinated.get(inquiry.producerId) ?? {}
      if (row?.phase !== 'open' && row?.phase !== 'ending') continue
      if (!this.#isIn(row)) {
        if (log!.isCurrent) inquiry.narrow(0, row.number - 1)
      } else if (row.writer!.epoch === inquiry.epoch && row.number >= inquiry.first) {
        // No later transaction begins before this one's marker. A marker as old as an earlier backup may be forgotten.
        if (!followsLoss && (inquiry.first > 1 || !log!.lacksEnd)) inquiry.narrow(0, row.number)
        // A current partition has the markers of all earlier transactions.
        if (this.log.isCurrent && hole === this.#holes.length) inquiry.narrow(row.number, Infinity)
      }
    }
  }

  hasDoubtBefore (end: number): boolean {
    return this.#runs.some(({ inquiry, start }) => start < end && inquiry.isCommit === undefined)
  }

  /** Narrows the inquiries by a coordinator of an earlier cut, at which this log ended at `cutEnd`. */
  compareCut (rows: ReadonlyMap<number, TransactionRow>, cutEnd: number): void {
    for (const { inquiry, start, end } of this.#runs) {
      const row = rows.get(inquiry.producerId)
      if (row === undefined || start >= cutEnd) continue
      const wasOpen = cutEnd <= this.log.copy.end && !this.log.hasLost(end, cutEnd)
      inquiry.narrow(wasOpen && this.#isIn(row) ? row.number : 0, row.number)
      inquiry.addRow(row, false)
    }
  }

  #isIn ({ participants }: TransactionRow): boolean {
    return participants.without([[this.log.copy.topicId, [this.log.copy.partition]]]).length === 0
  }

  /** Reads the log again, and passes each marker to the inquiries about its producer and to the damaged partitions. */
  async testify (inquiries: ReadonlyMap<number, readonly Inquiry[]>, lostParts: readonly LostParts[]): Promise<void> {
    const others = lostParts.filter(parts => parts !== this.lostParts)
    if (!this.hasMarkers || inquiries.size + others.length === 0) return
    const open = new Map<number, { readonly epoch: number, readonly start: number }>()
    await this.log.read(batch => {
      if (this.log.isHole(batch)) open.clear()
      if (!belongsToTransaction(batch)) return
      const producerId = producerIdOf(batch, 0)
      const { epoch, start = baseOffsetOf(batch, 0) } = open.get(producerId) ?? {}
      if (isMarker(batch, 0)) {
        const ending = endingOf(batch, start)
        open.delete(producerId)
        if (!isFromCoordinator(ending)) return
        for (const inquiry of inquiries.get(producerId) ?? []) inquiry.addMarker(ending, epoch)
        for (const parts of others) parts.addOther(this.log, ending)
      } else open.set(producerId, { epoch: producerEpochOf(batch, 0), start })
    })
  }

  /** Names the committed transactions that border on a hole, with a line for each producer. */
  listSplit (nameOf: (producerId: number) => string): Loss[] {
    const broken = this.#runs
      .filter(({ inquiry, hole, mayLackStart }) =>
        inquiry.isCommit === true && (hole < this.#holes.length || mayLackStart)
      )
      .map(({ inquiry: { producerId }, start }) => ({ producerId, start }))
    return Array.from(
      Map.groupBy([...broken, ...this.#split], one => one.producerId),
      ([producerId, parts]) =>
        this.log.loss({
          kind: 'parts',
          text:
            `possibly some messages of the transactions that ${nameOf(producerId)} has committed at these offsets: ` +
            asRanges(parts.map(({ start }) => start))
        })
    )
  }

  /**
   * Gives each run its outcome. A run without a marker of its own shares the outcome of what follows it, so this goes
   * from the log's end to its start. Within a hole, commits get their offsets first.
   */
  decide (nameOf: (producerId: number) => string): { readonly outcomes: Outcomes, readonly losses: Loss[] } {
    const committed: number[] = []
    const markers: PlacedMarker[] = []
    const dropped: DroppedBatches[] = []
    const losses: Loss[] = []
    /** The outcome that reaches back from each marker or, by producer id, from the log's end. */
    const following = new Map<Marker | number, boolean>()
    const runs = this.#runs.map(run => ({ ...run, proved: run.inquiry.isCommit }))
      .sort((a, b) => b.hole - a.hole || Number(b.proved === true) - Number(a.proved === true))
    for (const { inquiry, start, end, marker, proved, hole, holesEnd, hasPendingMessages } of runs) {
      const { producerId, epoch, first: number } = inquiry
      if (marker !== undefined && isFromCoordinator(marker) && inquiry.number === marker.number) continue
      const isCommit = proved === true
      const next = following.get(marker ?? producerId) ?? marker?.isCommit
      const list = (fate: string): number =>
        losses.push(this.log.loss({
          kind: 'transaction',
          offsets: { start, end },
          text: `the end of a transaction of ${nameOf(producerId)}, which is possibly split: ` +
            `its messages among offsets ${start} to ${end - 1} are ${fate}`
        }))
      // Later entries may deliver the run's pending messages, and the marker must precede those.
      if (next === !isCommit || (hasPendingMessages && hole < this.#holes.length)) {
        const free = this.#holes.slice(hole, holesEnd).find(({ start, end }) => start < end)
        if (free === undefined) {
          dropped.push({ producerId, start, end })
          if (proved !== false) list('left out')
          continue
        }
        markers.push({ offset: --free.end, producerId, epoch, number, isCommit })
      } else if (next === undefined && isCommit) committed.push(producerId)
      following.set(marker ?? producerId, isCommit)
      if (proved === undefined) list('aborted')
    }
    return {
      outcomes: { committed, markers, dropped },
      losses: losses.sort((a, b) => a.offsets!.start - b.offsets!.start)
    }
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

/** A partition or a restore that ends a transaction itself may have guessed its number and its outcome. */
const isFromCoordinator = ({ coordinatorTerm }: Marker): boolean => coordinatorTerm > 0
