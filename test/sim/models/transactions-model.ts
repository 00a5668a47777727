/**
 * What a partition says of its transactions while its log grows, is committed, is cut, loses its beginning, and is
 * taken over from a snapshot, beside a plain list of the log's batches: how far readers of committed messages may go,
 * what they must not see, and which batches and markers are late. What was aborted in closed segments goes into files
 * meanwhile.
 */
import { PartitionState } from '../../../src/actors/partition/partition-state.ts'
import type { Offset } from '../../../src/base/ids.ts'
import type { AbortedRange } from '../../../src/storage/log/aborted-range.ts'
import { AbortedRanges } from '../../../src/storage/log/aborted-ranges.ts'
import { stamp } from '../../../src/protocol/record/record-batch.ts'
import { buildBatch } from '../../../src/protocol/record/records.ts'
import { markerBatch } from '../../../src/protocol/record/transaction-marker.ts'
import { Draws } from './draws.ts'

interface Written {
  readonly producerId: number
  readonly epoch: number
  readonly base: number
  /** Exclusive. */
  readonly end: number
  readonly bytes: Uint8Array
  /** Of a batch. */
  readonly baseSequence: number
  /** Of a marker; 0: it is a batch. */
  readonly number: number
  readonly isCommit: boolean
}

/** A closed segment that needs nothing in memory any more. */
interface Filed {
  readonly base: number
  readonly end: number
  readonly ranges: readonly AbortedRange[]
}

interface Transaction {
  readonly producerId: number
  readonly first: number
  marker: number
  isCommit: boolean
}

const steps = 120
const producers = [1, 2, 3, 4]

/** The transactions of these batches, by first offset; a marker may be all of one. */
function transactionsIn (log: readonly Written[]): Transaction[] {
  const all: Transaction[] = []
  const open = new Map<number, Transaction>()
  for (const { producerId, base, number, isCommit } of log) {
    if (!open.has(producerId)) {
      const transaction = { producerId, first: base, marker: Infinity, isCommit: false }
      open.set(producerId, transaction)
      all.push(transaction)
    }
    if (number === 0) continue
    Object.assign(open.get(producerId)!, { marker: base, isCommit })
    open.delete(producerId)
  }
  return all
}

class Model {
  readonly #draws: Draws
  readonly deeds: string[] = []
  state = new PartitionState()
  log: Written[] = []
  /** Exclusive: committed, and durable. */
  settled = 0
  /** Where the log begins. */
  start = 0
  /** The state began there: it knows nothing of transactions that had ended or begun before, but their numbers. */
  from = 0
  files: Filed[] = []

  constructor (draws: Draws) {
    this.#draws = draws
  }

  get end (): number {
    return this.log.at(-1)?.end ?? 0
  }

  lastOf (producerId: number, isMarker: boolean): Written | undefined {
    return this.log.findLast(one => one.producerId === producerId && (one.number > 0) === isMarker)
  }

  epochOf (producerId: number): number {
    return this.log.findLast(one => one.producerId === producerId)?.epoch ?? 0
  }

  sequenceOf (producerId: number): number {
    const last = this.lastOf(producerId, false)
    return last === undefined || last.epoch < this.epochOf(producerId) ? 0 : last.baseSequence + last.end - last.base
  }

  #append (one: Omit<Written, 'base' | 'end'>, offsets: number): void {
    const base = this.end
    stamp(one.bytes, 0, base, 1)
    this.state.apply(one.bytes)
    this.log.push({ ...one, base, end: base + offsets })
  }

  write (): void {
    const producerId = this.#draws.pick(producers)
    const [epoch, baseSequence, count] = [
      this.epochOf(producerId),
      this.sequenceOf(producerId),
      1 + this.#draws.below(3)
    ]
    const records = Array.from({ length: count }, () => ({ value: 'x' }))
    const bytes = buildBatch({
      records,
      timestamp: 1,
      attributes: 0x10,
      producerId,
      producerEpoch: epoch,
      baseSequence
    })
    this.deeds.push(`${producerId} writes at ${this.end}`)
    this.#append({ producerId, epoch, bytes, baseSequence, number: 0, isCommit: false }, count)
  }

  mark (): void {
    const producerId = this.#draws.pick(producers)
    const epoch = this.epochOf(producerId) + this.#draws.below(2)
    const number = (this.lastOf(producerId, true)?.number ?? 0) + 1 + this.#draws.below(2)
    const isCommit = this.#draws.once(2)
    const bytes = markerBatch({ producerId, epoch, number, isCommit, coordinatorTerm: 1 }, 1)
    this.deeds.push(`${isCommit ? 'commit' : 'abort'} ${number} of ${producerId} at ${this.end}`)
    this.#append({ producerId, epoch, bytes, baseSequence: -1, number, isCommit }, 1)
  }

  settle (): void {
    const rest = this.log.filter(({ end }) => end > this.settled)
    if (rest.length === 0) return
    this.settled = this.#draws.pick(rest).end
    this.state.transactions?.settle(this.settled)
    this.deeds.push(`settle ${this.settled}`)
  }

  cut (): void {
    const rest = this.log.filter(({ base }) => base >= this.settled)
    if (rest.length === 0) return
    const { base } = this.#draws.pick(rest)
    this.log = this.log.filter(one => one.base < base)
    this.state.truncate(base as Offset)
    this.deeds.push(`cut ${base}`)
  }

  /** Retention takes the beginning. */
  forget (): void {
    const gone = this.log.filter(({ end }) => end > this.start && end <= this.settled)
    if (gone.length === 0) return
    this.start = this.#draws.pick(gone).end
    this.state.transactions?.forgetBefore(this.start)
    this.deeds.push(`start ${this.start}`)
  }

  /** The next segment is closed, and no open transaction reaches it. */
  file (): void {
    const { transactions } = this.state
    if (transactions === undefined) return
    const base = this.files.at(-1)?.end ?? this.from
    const ends = this.log.map(({ end }) => end).filter(end =>
      end > base && end <= transactions.lastStableOffset(this.settled)
    )
    if (ends.length === 0) return
    const end = this.#draws.pick(ends)
    const ranges = transactions.abortedIn(base, end, Infinity).ranges!
    this.files.push({ base, end, ranges })
    transactions.filed(base, end, ranges.length > 0)
    this.deeds.push(`segment ${base} to ${end} has ${ranges.length} ranges`)
  }

  restart (): void {
    const bytes = this.state.snapshot()
    this.state = new PartitionState()
    this.state.restore(bytes)
    this.deeds.push('restart')
  }

  /** Another replica takes over, which began at the log's start with a snapshot. */
  replace (): void {
    const bytes = this.state.snapshot(this.start as Offset)
    this.state = new PartitionState()
    this.state.restore(bytes)
    for (const one of this.log) if (one.base >= this.start) this.state.apply(one.bytes)
    this.state.transactions?.settle(this.settled)
    this.from = this.start
    this.files = []
    this.deeds.push(`replaced from ${this.start} on`)
  }

  problem (): string | undefined {
    const { state, settled, start } = this
    if (state.isOutdated) return 'the state counts as outdated'
    const expected = transactionsIn(this.log.filter(({ base }) => base >= this.from))
    const lastStableOffset = Math.min(
      settled,
      ...expected.filter(({ marker }) => marker >= settled).map(({ first }) => first)
    )
    const found = state.transactions?.lastStableOffset(settled) ?? settled
    if (found !== lastStableOffset) return `the stable end is ${lastStableOffset}, and counts as ${found}`
    const from = start + this.#draws.below(Math.max(1, lastStableOffset - start))
    const file = this.files.find(({ end }) => end > from)
    const end = Math.min(from + this.#draws.below(Math.max(1, lastStableOffset - from + 1)), file?.end ?? Infinity)
    const max = 1 + this.#draws.below(4)
    if (end > from && state.transactions !== undefined) {
      const known = state.transactions.abortedIn(from, end, max)
      if ((known.ranges === null) !== (file !== undefined && file.ranges.length > 0)) {
        return `a read of ${from} to ${end} looks for its ranges in the wrong place`
      }
      const response = known.ranges === null
        ? AbortedRanges.from(file!.ranges.flatMap(({ producerId, first, marker }) => [producerId, first, marker]))
          .touching(from, end, max)
        : { ...known, ranges: known.ranges }
      if (response.end <= from || response.end > end) return `a read of ${from} to ${end} ends at ${response.end}`
      if (response.end < end && response.ranges.length < max) {
        return `a read of ${from} to ${end} ends early, with ${response.ranges.length} ranges`
      }
      const aborted = expected.filter(({ first, marker, isCommit }) =>
        !isCommit && marker < settled && first < response.end && marker >= from
      )
      const text = (ranges: readonly AbortedRange[]): string =>
        ranges.map(({ producerId, first, marker }) => `${producerId}: ${first} to ${marker}`).join(', ')
      if (text(response.ranges) !== text(aborted)) {
        return `from ${from} to ${response.end} was aborted: ${text(aborted)}; and counts as that: ${
          text(response.ranges)
        }`
      }
    }
    for (const producerId of producers) {
      const open = expected.findLast(one => one.producerId === producerId && one.marker === Infinity)?.first
      if (state.transactions?.openFrom(producerId) !== open) {
        return `producer ${producerId} has ${open} open, and it counts as ${state.transactions?.openFrom(producerId)}`
      }
      const number = this.lastOf(producerId, true)?.number
      if (state.producers.endedOf(producerId)?.number !== number) {
        return `${number} was the last transaction of ${producerId}, and it counts as ${
          state.producers.endedOf(producerId)?.number
        }`
      }
      const epoch = this.epochOf(producerId)
      const due = state.producers.check(producerId, epoch, this.sequenceOf(producerId), 0).kind
      if (due !== 'next') {
        return `sequence ${this.sequenceOf(producerId)} of producer ${producerId} is due, and counts as ${due}`
      }
      const late = epoch === 0 ? 'old-epoch' : state.producers.check(producerId, epoch - 1, 0, 0).kind
      if (late !== 'old-epoch') {
        return `a batch of producer ${producerId} with epoch ${epoch - 1} is late, and counts as ${late}`
      }
    }
    return undefined
  }
}

/** @returns what is wrong, and the last deeds before it; undefined: nothing */
export async function runTransactionsModel (seed: number): Promise<string | undefined> {
  const draws = new Draws(seed)
  const model = new Model(draws)
  for (let i = 0; i < steps; i++) {
    const kind = draws.below(21)
    if (kind < 8) model.write()
    else if (kind < 12) model.mark()
    else if (kind < 15) model.settle()
    else if (kind < 17) model.cut()
    else if (kind < 18) model.forget()
    else if (kind < 19) model.restart()
    else if (kind < 20) model.file()
    else model.replace()
    const problem = model.problem()
    if (problem !== undefined) return `${problem}\n    after ${model.deeds.slice(-16).join('; ')}`
  }
  return undefined
}
