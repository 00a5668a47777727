/**
 * What a partition remembers of its idempotent producers: the last batches of each, so that a batch sent twice is stored once; and its last
 * marker, by which batches and markers of earlier transactions are known. Derived from the log alone, so leader and followers, and a
 * restarted leader, agree on it.
 */
import { decode, encode } from '../../base/encoding/msgpack.ts'
import type { DescribedProducer } from './messages.ts'

/** Batches per producer that are recognised when they come again: what clients may have in flight at most. */
const batchesKept = 5
const sequenceModulus = 2 ** 31
/** Producers whose sequences one partition remembers, unless told otherwise. */
export const producersMaxDefault = 50_000

interface Producer {
  epoch: number
  /** Oldest first, at most {@link batchesKept}. */
  batches: Batch[]
  /** Timestamp of the newest batch or marker, milliseconds since 1970: decides expiry. */
  lastTimestamp: number
  /** The last sequence before `batches`, if that is known: what counts when the log is cut below all of them. */
  floor: Floor | undefined
  /** Undefined: no transaction of it has ended here, as far as is known. */
  ended: Ended | undefined
  /** The `settledEnd` by which earlier markers were forgotten last. */
  settledEnd: number
}

/** The producer's last marker. */
export interface Ended {
  /** Of the transaction. */
  readonly number: number
  /** Batches of an earlier one are late. */
  readonly epoch: number
  /** In which its coordinator led. */
  readonly coordinatorTerm: number
  readonly offset: number
  /** Counts again if the log is cut below this one; undefined where that cannot be. */
  before: Ended | undefined
}

interface Floor {
  readonly epoch: number
  readonly lastSequence: number
  readonly lastOffset: number
}

interface Batch {
  readonly baseSequence: number
  readonly lastSequence: number
  readonly baseOffset: number
  readonly lastOffset: number
}

/** What is known of a producer without its batches and markers at and above `end`; undefined: nothing. */
function producerBefore (producer: Producer, end: number): Producer | undefined {
  const { batches, floor } = producer
  let { ended } = producer
  while (ended !== undefined && ended.offset >= end) ended = ended.before
  const isNewestLeft = batches.length > 0 && batches.at(-1)!.baseOffset < end
  if (isNewestLeft && ended === producer.ended) return producer
  const left = batches.filter(batch => batch.baseOffset < end)
  if (left.length > 0) return { ...producer, batches: left, ended }
  if (floor !== undefined && floor.lastOffset < end) return { ...producer, epoch: floor.epoch, batches: left, ended }
  return ended === undefined ? undefined : { ...producer, epoch: ended.epoch, batches: left, floor: undefined, ended }
}

/** The last sequence that it wrote, and where that ended; undefined: that is not known. */
const lastOf = ({ batches, floor }: Producer): Pick<Batch, 'lastSequence' | 'lastOffset'> | undefined =>
  batches.at(-1) ?? floor

/** Only the newest marker below `end`, where the log is not cut, can count again. */
function forgetSettled (producer: Producer, end: number): void {
  let settled = producer.ended
  while (settled !== undefined && settled.offset >= end) settled = settled.before
  if (settled !== undefined) settled.before = undefined
  producer.settledEnd = end
}

const isLate = ({ epoch, ended }: Producer, batchEpoch: number): boolean =>
  batchEpoch < epoch || (ended !== undefined && batchEpoch < ended.epoch)

/** Whether everything that the producer ever wrote is among what is known of it, or was forgotten before. */
function isWhole ({ batches, floor }: Producer): boolean {
  return floor === undefined && (batches.length === 0 || batches[0]!.baseSequence === 0)
}

/** Whether a producer that was cut back to `before` goes on with a sequence that nobody knows. */
const isLost = (producer: Producer, before: Producer | undefined): boolean =>
  (before === undefined || lastOf(before) === undefined) && !isWhole(producer)

const floorAt = (epoch: number, { lastSequence, lastOffset }: Batch): Floor => ({ epoch, lastSequence, lastOffset })

/** In a snapshot. Last sequences came later; only producers with markers have the last field, newest first. */
type Row = [id: number, epoch: number, lastTimestamp: number, batches: number[], floor?: number[], ended?: number[]]

/** What the log's newest state says about a batch that wants in. */
export type SequenceCheck =
  { readonly kind: 'next' } |
  { readonly kind: 'duplicate', readonly baseOffset: number, readonly lastOffset: number } |
  { readonly kind: 'out-of-order' } |
  { readonly kind: 'old-epoch' }

const next: SequenceCheck = { kind: 'next' }
const outOfOrder: SequenceCheck = { kind: 'out-of-order' }
const oldEpoch: SequenceCheck = { kind: 'old-epoch' }

/** The last sequence of a batch; sequences wrap from 2^31 - 1 to 0. */
export function lastSequence (baseSequence: number, lastOffsetDelta: number): number {
  return (baseSequence + lastOffsetDelta) % sequenceModulus
}

export class ProducerState {
  readonly #producers = new Map<number, Producer>()
  readonly #producersMax: number
  readonly #isOpen: (producerId: number) => boolean
  /** No producer with a higher id was ever forgotten. Ids are given out in ascending blocks, so new producers soon have higher ones. */
  #forgottenMax = -1

  /**
   * @param producersMax  producers remembered; with one more, the one that appended longest ago is forgotten
   * @param isOpen        whether a producer has an open transaction: it is never forgotten for its age, nor for room
   */
  constructor (producersMax = producersMaxDefault, isOpen: (producerId: number) => boolean = () => false) {
    this.#producersMax = producersMax
    this.#isOpen = isOpen
  }

  get size (): number {
    return this.#producers.size
  }

  /**
   * Says whether a batch is the producer's next, one that is stored already, or neither. Changes nothing.
   *
   * A new producer, and a raised epoch, start at sequence 0: another batch than the first may come first, as clients have several under
   * way, when the first one was refused because there was no leader a moment ago. Whoever may have been forgotten (expired, or for room)
   * goes on with any sequence: the log holds nothing that could contradict it.
   *
   * Source: Kafka's idempotent producer (KIP-98, KIP-360), which takes any sequence of a new one too.
   */
  check (producerId: number, epoch: number, baseSequence: number, lastOffsetDelta: number): SequenceCheck {
    const producer = this.#producers.get(producerId)
    if (producer !== undefined && isLate(producer, epoch)) return oldEpoch
    const newest = producer === undefined ? undefined : lastOf(producer)
    if (producer === undefined || newest === undefined) {
      return baseSequence === 0 || producerId <= this.#forgottenMax ? next : outOfOrder
    }
    if (epoch > producer.epoch) return baseSequence === 0 ? next : outOfOrder
    const last = lastSequence(baseSequence, lastOffsetDelta)
    const batches = producer.batches
    if (baseSequence === (newest.lastSequence + 1) % sequenceModulus) return next
    for (let i = batches.length - 1; i >= 0; i--) {
      const batch = batches[i]!
      if (batch.baseSequence === baseSequence && batch.lastSequence === last) {
        return { kind: 'duplicate', baseOffset: batch.baseOffset, lastOffset: batch.lastOffset }
      }
    }
    return outOfOrder
  }

  /** Takes in a batch that stands in the log. Called for each idempotent batch, in the log's order, by leader, follower and replay alike. */
  update (
    producerId: number,
    epoch: number,
    baseSequence: number,
    baseOffset: number,
    lastOffsetDelta: number,
    timestamp: number
  ): void {
    const producer = this.#producers.get(producerId) ?? this.#add(producerId, epoch, timestamp)
    const newest = producer.batches.at(-1)
    if (producer.epoch !== epoch) {
      if (newest !== undefined) producer.floor = floorAt(producer.epoch, newest)
      producer.epoch = epoch
      producer.batches.length = 0
    }
    if (producer.batches.length === batchesKept) producer.floor = floorAt(epoch, producer.batches.shift()!)
    producer.batches.push({
      baseSequence,
      lastSequence: lastSequence(baseSequence, lastOffsetDelta),
      baseOffset,
      lastOffset: baseOffset + lastOffsetDelta
    })
    producer.lastTimestamp = Math.max(producer.lastTimestamp, timestamp)
  }

  /**
   * Takes in a marker that stands in the log.
   * @param settledEnd  exclusive: the log is not cut below
   */
  end (producerId: number, ended: Omit<Ended, 'before'>, timestamp: number, settledEnd: number): void {
    const producer = this.#producers.get(producerId) ?? this.#add(producerId, ended.epoch, timestamp)
    producer.ended = { ...ended, before: producer.ended }
    // While a log is replayed nothing is settled: looking through all that came before would take longer with each marker.
    if (settledEnd > producer.settledEnd) forgetSettled(producer, settledEnd)
    producer.lastTimestamp = Math.max(producer.lastTimestamp, timestamp)
  }

  /** Whether a sequence of the producer is known here. */
  hasSequence (producerId: number): boolean {
    const producer = this.#producers.get(producerId)
    return producer !== undefined && lastOf(producer) !== undefined
  }

  /** Whether batches of this epoch come too late: the producer has a higher one. */
  isOld (producerId: number, epoch: number): boolean {
    const producer = this.#producers.get(producerId)
    return producer !== undefined && isLate(producer, epoch)
  }

  /** The producer's last marker; undefined: none is known. */
  endedOf (producerId: number): Ended | undefined {
    return this.#producers.get(producerId)?.ended
  }

  #add (producerId: number, epoch: number, timestamp: number): Producer {
    if (this.#producers.size >= this.#producersMax) this.#forgetOldest()
    const producer = { epoch, batches: [], lastTimestamp: timestamp, floor: undefined, ended: undefined, settledEnd: 0 }
    this.#producers.set(producerId, producer)
    return producer
  }

  describe (): Array<Omit<DescribedProducer, 'transactionStart'>> {
    return Array.from(this.#producers, ([producerId, producer]) => ({
      producerId,
      producerEpoch: Math.max(producer.epoch, producer.ended?.epoch ?? -1),
      lastSequence: lastOf(producer)?.lastSequence ?? -1,
      lastTimestamp: producer.lastTimestamp,
      coordinatorTerm: producer.ended?.coordinatorTerm ?? -1
    }))
  }

  /** Forgets batches and markers at or above `endOffset`: the log was cut there. */
  truncate (endOffset: number): void {
    for (const [id, producer] of this.#producers) {
      const before = producerBefore(producer, endOffset)
      if (isLost(producer, before)) this.#forgottenMax = Math.max(this.#forgottenMax, id)
      if (before === undefined) this.#producers.delete(id)
      else this.#producers.set(id, before)
    }
  }

  /**
   * Forgets producers whose newest batch is older than `timestamp` (milliseconds since 1970).
   * @param recentFrom  batches from this offset on arrived recently, whatever their timestamps say, and may be retried
   */
  expire (timestamp: number, recentFrom = Infinity): void {
    for (const [id, producer] of this.#producers) {
      if (producer.lastTimestamp >= timestamp || this.#isOpen(id)) continue
      if ((lastOf(producer)?.lastOffset ?? -1) < recentFrom) this.#forget(id)
    }
  }

  /** Whoever may have written: what is known of them is old, or nothing. */
  forgetAll (): void {
    this.#producers.clear()
    this.#forgottenMax = Infinity
  }

  #forget (id: number): void {
    this.#producers.delete(id)
    if (id > this.#forgottenMax) this.#forgottenMax = id
  }

  /**
   * The state as bytes, for the log's producer snapshot; without what stands at or above `below`.
   * @param settledEnd  exclusive: the log is not cut below
   */
  snapshot (below = Infinity, settledEnd = 0): Uint8Array {
    const rows: unknown[] = []
    let forgottenMax = this.#forgottenMax
    for (const [id, producer] of this.#producers) {
      if (settledEnd > producer.settledEnd) forgetSettled(producer, settledEnd)
      const before = producerBefore(producer, below)
      if (isLost(producer, before)) forgottenMax = Math.max(forgottenMax, id)
      if (before === undefined) continue
      const { epoch, lastTimestamp, batches, floor } = before
      const last = floor === undefined ? [] : [floor.epoch, floor.lastSequence, floor.lastOffset]
      const ended: number[] = []
      for (let one = before.ended; one !== undefined; one = one.before) {
        ended.push(one.number, one.epoch, one.coordinatorTerm, one.offset)
      }
      const row = [
        id,
        epoch,
        lastTimestamp,
        batches.flatMap(b => [b.baseSequence, b.lastSequence, b.baseOffset, b.lastOffset]),
        last
      ]
      rows.push(ended.length === 0 ? row : [...row, ended])
    }
    return encode([forgottenMax, ...rows])
  }

  /** Replaces the state by one that {@link snapshot} gave. @throws on bytes that are none */
  restore (bytes: Uint8Array): void {
    this.#producers.clear()
    const rows = decode<Array<number | Row>>(bytes)
    // What is older does not say whom it had forgotten.
    this.#forgottenMax = typeof rows[0] === 'number' ? rows.shift() as number : Infinity
    for (const [id, epoch, lastTimestamp, numbers, last = [], markers = []] of rows as Row[]) {
      const batches: Batch[] = []
      for (let i = 0; i + 3 < numbers.length; i += 4) {
        batches.push({
          baseSequence: numbers[i]!,
          lastSequence: numbers[i + 1]!,
          baseOffset: numbers[i + 2]!,
          lastOffset: numbers[i + 3]!
        })
      }
      const floor = last.length === 3 ? { epoch: last[0]!, lastSequence: last[1]!, lastOffset: last[2]! } : undefined
      let ended: Ended | undefined
      for (let i = markers.length - 4; i >= 0; i -= 4) {
        ended = {
          number: markers[i]!,
          epoch: markers[i + 1]!,
          coordinatorTerm: markers[i + 2]!,
          offset: markers[i + 3]!,
          before: ended
        }
      }
      this.#producers.set(id, { epoch, lastTimestamp, batches, floor, ended, settledEnd: 0 })
    }
  }

  /** Rare: reached only with more live producers than the bound. */
  #forgetOldest (): void {
    let oldest: number | undefined
    let timestamp = Infinity
    for (const [id, producer] of this.#producers) {
      if (producer.lastTimestamp < timestamp && !this.#isOpen(id)) {
        timestamp = producer.lastTimestamp
        oldest = id
      }
    }
    if (oldest !== undefined) this.#forget(oldest)
  }
}
