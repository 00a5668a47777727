/**
 * What a partition remembers of each idempotent producer: its last batches, so that a retry is not stored twice, and
 * its last commit or abort record (marker), to recognize late writes of earlier transactions. The state is derived from
 * the log alone, so the leader, the followers and a restarted leader agree on it.
 */
import { assert } from '../../../base/assert.ts'
import { decodeArray, decodeInPlace, encodeArray, encodeInPlace } from '../../../base/encoding/msgpack.ts'
import type { DescribedProducer } from '../messages.ts'
import { type Packing, ProducerTable } from './producer-table.ts'

/** The number of batches per producer whose retries are recognised. Clients have at most this many in flight. */
const batchesKept = 5
const sequenceModulus = 2 ** 31
/** The default limit on the producers that one partition remembers. */
export const producersMaxDefault = 50_000
/** A producer with more commit and abort records stays an object, because packing it again and again would be slow. */
const packedMarkersMax = 64

interface Producer {
  epoch: number
  /** The producer's most recent batches, oldest first, and at most {@link batchesKept}. */
  batches: Batch[]
  /** The timestamp of the producer's last batch, commit or abort, in ms since 1970. Its expiry counts from then. */
  lastTimestamp: number
  /** The last sequence number before `batches`, if known. It applies again if a log truncation removes them all. */
  floor: Floor | undefined
  /** The commit or abort record that ended the producer's last transaction, or undefined if none is known. */
  ended: Ended | undefined
  /** How far into the log the linked list in `ended` has been pruned. This avoids pruning the same part twice. */
  settledEnd: number
}

/** The commit or abort marker that ended a producer's last transaction. */
export interface Ended {
  /** The sequence number that the coordinator gave the transaction. */
  readonly number: number
  /** The producer's epoch in the commit or abort record. Batches with a lower epoch are rejected as outdated. */
  readonly epoch: number
  /** The Raft term of the transaction coordinator that sent the commit or abort. */
  readonly coordinatorTerm: number
  readonly offset: number
  /** The previous commit or abort record, kept for as long as a log truncation could remove this one. */
  before: Ended | undefined
}

interface Floor {
  epoch: number
  lastSequence: number
  lastOffset: number
}

interface Batch {
  baseSequence: number
  lastSequence: number
  baseOffset: number
  lastOffset: number
  /** The time that the broker stamped on the batch, kept so that a retry gets the same response. */
  appendTimeMs?: number | undefined
}

/** Searches a producer's linked list of commit and abort records for the newest one before the offset `end`. */
function lastBelow (ended: Ended | undefined, end: number): Ended | undefined {
  while (ended !== undefined && ended.offset >= end) ended = ended.before
  return ended
}

/** Rolls a producer's state back to before the offset `end`. Returns undefined if nothing of it remains. */
function producerBefore (producer: Producer, end: number): Producer | undefined {
  const { batches, floor } = producer
  const ended = lastBelow(producer.ended, end)
  const isNewestLeft = batches.length > 0 && batches.at(-1)!.baseOffset < end
  if (isNewestLeft && ended === producer.ended) return producer
  const left = batches.filter(batch => batch.baseOffset < end)
  if (left.length > 0) return { ...producer, batches: left, ended }
  if (floor !== undefined && floor.lastOffset < end) return { ...producer, epoch: floor.epoch, batches: left, ended }
  return ended === undefined ? undefined : { ...producer, epoch: ended.epoch, batches: left, floor: undefined, ended }
}

/** Returns the producer's last sequence and its offset, or undefined if they are unknown. */
const lastOf = ({ batches, floor }: Producer): Pick<Batch, 'lastSequence' | 'lastOffset'> | undefined =>
  batches.at(-1) ?? floor

const endOf = (producer: Producer): number =>
  Math.max(lastOf(producer)?.lastOffset ?? -1, producer.ended?.offset ?? -1) + 1

/** Forgets the commit and abort records below `end`, except the newest. The log is never truncated below `end`. */
function forgetSettled (producer: Producer, end: number): void {
  const settled = lastBelow(producer.ended, end)
  if (settled !== undefined) settled.before = undefined
  producer.settledEnd = end
}

const isLate = ({ epoch, ended }: Producer, batchEpoch: number): boolean =>
  batchEpoch < epoch || (ended !== undefined && batchEpoch < ended.epoch)

/** Returns whether the producer's known batches reach back to the start of its sequence. */
function isWhole ({ batches, floor }: Producer): boolean {
  return floor === undefined && (batches.length === 0 || batches[0]!.baseSequence === 0)
}

/** Whether a producer's next sequence number is unknown after a log truncation rolls its state back to `before`. */
const isLost = (producer: Producer, before: Producer | undefined): boolean =>
  (before === undefined || lastOf(before) === undefined) && !isWhole(producer)

function setFloor (producer: Producer, { lastSequence, lastOffset }: Batch): void {
  const floor = producer.floor ??= { epoch: 0, lastSequence: 0, lastOffset: 0 }
  floor.epoch = producer.epoch
  floor.lastSequence = lastSequence
  floor.lastOffset = lastOffset
}

/** Returns the newest batch for the caller to fill in. It reuses the oldest, so a steady producer allocates nothing. */
function addBatch (producer: Producer): Batch {
  const { batches } = producer
  if (batches.length < batchesKept) {
    batches.push({ baseSequence: 0, lastSequence: 0, baseOffset: 0, lastOffset: 0, appendTimeMs: undefined })
    return batches.at(-1)!
  }
  const oldest = batches[0]!
  setFloor(producer, oldest)
  for (let i = 1; i < batchesKept; i++) batches[i - 1] = batches[i]!
  return (batches[batchesKept - 1] = oldest)
}

/**
 * A producer in a snapshot. Older snapshots lack `floor`, and trailing empty lists are omitted. `ended` lists commits
 * and aborts, newest first. `appendTimes` has -1 for a batch whose timestamp was not set by the broker.
 */
type SavedProducer = [
  id: number,
  epoch: number,
  lastTimestamp: number,
  batches: number[],
  floor?: number[],
  ended?: number[],
  appendTimes?: number[]
]

function savedOf (id: number, { epoch, lastTimestamp, batches, floor, ended: newest }: Producer): SavedProducer {
  const last = floor === undefined ? [] : [floor.epoch, floor.lastSequence, floor.lastOffset]
  const ended: number[] = []
  for (let one = newest; one !== undefined; one = one.before) {
    ended.push(one.number, one.epoch, one.coordinatorTerm, one.offset)
  }
  const numbers: number[] = []
  for (const b of batches) numbers.push(b.baseSequence, b.lastSequence, b.baseOffset, b.lastOffset)
  const saved: SavedProducer = [id, epoch, lastTimestamp, numbers, last]
  if (batches.some(b => b.appendTimeMs !== undefined)) saved.push(ended, batches.map(b => b.appendTimeMs ?? -1))
  else if (ended.length > 0) saved.push(ended)
  return saved
}

function producerOf ([, epoch, lastTimestamp, numbers, last = [], markers = [], times = []]: SavedProducer): Producer {
  const batches: Batch[] = []
  for (let i = 0; i + 3 < numbers.length; i += 4) {
    batches.push({
      baseSequence: numbers[i]!,
      lastSequence: numbers[i + 1]!,
      baseOffset: numbers[i + 2]!,
      lastOffset: numbers[i + 3]!,
      appendTimeMs: times[i / 4] === -1 ? undefined : times[i / 4]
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
  return { epoch, batches, lastTimestamp, floor, ended, settledEnd: 0 }
}

const packing: Packing<Producer> = {
  pack (id, producer) {
    let markers = 0
    for (let one = producer.ended; one !== undefined; one = one.before) {
      if (++markers > packedMarkersMax) return undefined
    }
    return encodeInPlace(savedOf(id, producer))
  },
  unpack: bytes => producerOf(decodeInPlace(bytes)),
  stableFrom: ({ batches, ended }) =>
    batches.length === 0 || ended?.before !== undefined
      ? Infinity
      : Math.max(batches.at(-1)!.baseOffset, ended?.offset ?? -1) + 1
}

/** The result of checking an incoming batch against the state at the log's end. */
export type SequenceCheck =
  { readonly kind: 'next' } |
  { readonly kind: 'duplicate' } & Pick<Batch, 'baseOffset' | 'lastOffset' | 'appendTimeMs'> |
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
  #producers = new ProducerTable(packing)
  readonly #producersMax: number
  readonly #isOpen: (producerId: number) => boolean
  /**
   * The highest id of a producer whose state was expired or evicted. An unknown producer with a higher id cannot have
   * been forgotten, so it must start at sequence 0. Ids rise over time, so this soon covers new producers.
   */
  #forgottenMax = -1
  /**
   * Compaction replaces removed batches with placeholders, called gaps. This is the offset of the newest gap that
   * replaced batches of an expired or evicted producer, or -1. See {@link passGap}.
   */
  forgottenAt = -1

  /**
   * @param producersMax  the maximum number of producers; beyond it, the least recently active ones are evicted
   * @param isOpen        returns whether a producer has an open transaction; such a producer is never expired or
   *   evicted
   */
  constructor (producersMax = producersMaxDefault, isOpen: (producerId: number) => boolean = () => false) {
    this.#producersMax = producersMax
    this.#isOpen = isOpen
  }

  get size (): number {
    return this.#producers.size
  }
  get memoryBytes (): number {
    return this.#producers.memoryBytes
  }

  /**
   * Classifies a batch as the producer's next one, a duplicate, out of order, or from an old epoch. Changes no state.
   *
   * A new producer or epoch must start at sequence 0. Clients have several batches in flight, so a later batch can
   * arrive first, for example if the first was rejected while there was no leader. A producer that may have been
   * expired or evicted can continue with any sequence, because the log holds nothing that could contradict it.
   *
   * Source: Kafka's idempotent producer (KIP-98, KIP-360), which accepts any sequence from a new producer too.
   */
  check (producerId: number, epoch: number, baseSequence: number, lastOffsetDelta: number): SequenceCheck {
    const producer = this.#producers.get(producerId)
    if (producer !== undefined && isLate(producer, epoch)) return oldEpoch
    const newest = producer === undefined ? undefined : lastOf(producer)
    if (producer === undefined || newest === undefined) {
      return baseSequence === 0 || producerId <= this.#forgottenMax ? next : outOfOrder
    }
    const mayHaveHole = newest.lastOffset < this.forgottenAt && producerId <= this.#forgottenMax
    if (epoch > producer.epoch) return baseSequence === 0 || mayHaveHole ? next : outOfOrder
    const last = lastSequence(baseSequence, lastOffsetDelta)
    const batches = producer.batches
    if (baseSequence === (newest.lastSequence + 1) % sequenceModulus) return next
    for (let i = batches.length - 1; i >= 0; i--) {
      const batch = batches[i]!
      if (batch.baseSequence === baseSequence && batch.lastSequence === last) {
        const { baseOffset, lastOffset, appendTimeMs } = batch
        return { kind: 'duplicate', baseOffset, lastOffset, ...appendTimeMs === undefined ? {} : { appendTimeMs } }
      }
    }
    return mayHaveHole && baseSequence > newest.lastSequence ? next : outOfOrder
  }

  /**
   * Applies a batch that is in the log. The leader, followers and replay all call it for each idempotent batch, in log
   * order.
   */
  update (
    producerId: number,
    epoch: number,
    baseSequence: number,
    baseOffset: number,
    lastOffsetDelta: number,
    timestamp: number,
    isAppendTime = false
  ): void {
    const producer = this.#producers.get(producerId) ?? this.#add(producerId, epoch, timestamp)
    if (producer.epoch !== epoch) {
      const newest = producer.batches.at(-1)
      if (newest !== undefined) setFloor(producer, newest)
      producer.epoch = epoch
      producer.batches.length = 0
    }
    const batch = addBatch(producer)
    batch.baseSequence = baseSequence
    batch.lastSequence = lastSequence(baseSequence, lastOffsetDelta)
    batch.baseOffset = baseOffset
    batch.lastOffset = baseOffset + lastOffsetDelta
    batch.appendTimeMs = isAppendTime ? timestamp : undefined
    producer.lastTimestamp = Math.max(producer.lastTimestamp, timestamp)
  }

  /**
   * Applies a commit or abort record from the log, which ends the producer's transaction.
   * @param settledEnd  the log is never truncated below this offset
   */
  end (producerId: number, ended: Omit<Ended, 'before'>, timestamp: number, settledEnd: number): void {
    const producer = this.#producers.get(producerId) ?? this.#add(producerId, ended.epoch, timestamp)
    producer.ended = { ...ended, before: producer.ended }
    // Prune the list of ended transactions only if `settledEnd` has advanced. It stays the same while the log is
    // replayed, so pruning on every call would walk an ever longer list and remove nothing.
    if (settledEnd > producer.settledEnd) forgetSettled(producer, settledEnd)
    producer.lastTimestamp = Math.max(producer.lastTimestamp, timestamp)
  }

  /**
   * Applies a gap, which is a placeholder for batches that compaction has removed. They may include the latest batches
   * of producers that the compacting replica had forgotten (expired or evicted). This replica never sees those batches,
   * so it treats these producers as forgotten too. If it knows such a producer only from a batch before the gap, it
   * accepts any later sequence number from it.
   *
   * @param forgottenMax  the highest id of a forgotten producer that wrote in the gap, or -1
   */
  passGap (offset: number, forgottenMax: number): void {
    if (forgottenMax < 0) return
    this.#forgottenMax = Math.max(this.#forgottenMax, forgottenMax)
    this.forgottenAt = Math.max(this.forgottenAt, offset)
  }

  /**
   * Returns the batches that compaction must keep for each producer, by last offset: its latest batches and its last
   * commit or abort record. A replica that catches up later needs them to rebuild the same state.
   * @param settledEnd  the log is never truncated below this offset
   */
  keptOffsets (settledEnd: number): Map<number, number[]> {
    return new Map(
      this.#entries().map(([id, { floor, batches, ended }]) => {
        const offsets = (floor === undefined ? batches : [floor, ...batches]).map(({ lastOffset }) => lastOffset)
        const marker = lastBelow(ended, settledEnd)
        return [id, marker === undefined ? offsets : [...offsets, marker.offset]]
      })
    )
  }

  has (producerId: number): boolean {
    return this.#producers.slotOf(producerId) !== -1
  }

  /** Counts the other producers. This one may be known without a batch, from the abort of a refused transaction. */
  countBeside (producerId: number): number {
    return this.size - Number(this.has(producerId))
  }

  /** Whether this partition knows the last sequence number that the producer wrote. */
  hasSequence (producerId: number): boolean {
    const producer = this.#producers.get(producerId)
    return producer !== undefined && lastOf(producer) !== undefined
  }

  /** Whether the producer has moved on to a newer epoch (version of its id), so that this one is outdated. */
  isOld (producerId: number, epoch: number): boolean {
    const producer = this.#producers.get(producerId)
    return producer !== undefined && isLate(producer, epoch)
  }

  /** Returns the commit or abort record that ended the producer's last transaction, or undefined if none is known. */
  endedOf (producerId: number): Ended | undefined {
    return this.#producers.get(producerId)?.ended
  }

  #add (producerId: number, epoch: number, timestamp: number): Producer {
    if (this.#producers.size >= this.#producersMax) this.#forgetOldest()
    const producer = { epoch, batches: [], lastTimestamp: timestamp, floor: undefined, ended: undefined, settledEnd: 0 }
    return this.#producers.add(producerId, producer)
  }

  *#entries (): Generator<[id: number, Producer]> {
    for (let slot = 0; slot < this.size; slot++) yield [this.#producers.id(slot), this.#producers.peek(slot)]
  }

  describe (): Array<Omit<DescribedProducer, 'transactionStart'>> {
    return Array.from(this.#entries(), ([producerId, producer]) => ({
      producerId,
      producerEpoch: Math.max(producer.epoch, producer.ended?.epoch ?? -1),
      lastSequence: lastOf(producer)?.lastSequence ?? -1,
      lastTimestamp: producer.lastTimestamp,
      coordinatorTerm: producer.ended?.coordinatorTerm ?? -1
    }))
  }

  /** Forgets the batches, commits and aborts at or above `endOffset`, where the log was truncated. */
  truncate (endOffset: number): void {
    const table = this.#producers
    const gone: number[] = []
    for (let slot = 0; slot < table.size; slot++) {
      if (table.isStable(slot, endOffset)) continue
      const producer = table.peek(slot)
      const before = producerBefore(producer, endOffset)
      if (isLost(producer, before)) this.#forgottenMax = Math.max(this.#forgottenMax, table.id(slot))
      if (before === undefined) gone.push(slot)
      else if (before !== producer) table.set(slot, before)
    }
    table.remove(gone)
  }

  /**
   * Forgets producers whose newest batch is older than `timestamp` (milliseconds since 1970), and packs idle ones.
   * @param recentFrom  batches from this offset on arrived recently, whatever their timestamps say, and may be retried
   */
  expire (timestamp: number, recentFrom = Infinity): void {
    const table = this.#producers
    const gone: number[] = []
    for (let slot = 0; slot < table.size; slot++) {
      if (table.lastTimestamp(slot) >= timestamp || this.#isOpen(table.id(slot))) continue
      if ((lastOf(table.peek(slot))?.lastOffset ?? -1) < recentFrom) gone.push(slot)
    }
    this.#forget(gone)
    table.packIdle()
  }

  /**
   * Returns the ids of the idle producers that have no open transaction, the longest idle first.
   * @param isIdle  gets an offset after the start of a producer's last batch or marker, and at most at its end
   */
  idle (isIdle: (end: number, lastTimestamp: number) => boolean): number[] {
    const table = this.#producers
    const found: Array<{ readonly id: number, readonly end: number }> = []
    for (let slot = 0; slot < table.size; slot++) {
      const [id, stableFrom] = [table.id(slot), table.stableFrom(slot)]
      const end = stableFrom < Infinity ? stableFrom : endOf(table.peek(slot))
      if (isIdle(end, table.lastTimestamp(slot)) && !this.#isOpen(id)) found.push({ id, end })
    }
    return found.sort((a, b) => a.end - b.end).map(({ id }) => id)
  }

  /** Forgets these producers as if they had expired, except those with an open transaction. */
  forget (ids: readonly number[]): void {
    const slots = ids.filter(id => this.has(id) && !this.#isOpen(id)).map(id => this.#producers.slotOf(id))
    this.#forget(slots.sort((a, b) => a - b))
  }

  /** Call it when this replica has skipped part of the log, because any producer's state may be outdated then. */
  forgetAll (): void {
    this.#producers = new ProducerTable(packing)
    this.#forgottenMax = Infinity
  }

  #forget (slots: readonly number[]): void {
    for (const slot of slots) this.#forgottenMax = Math.max(this.#forgottenMax, this.#producers.id(slot))
    this.#producers.remove(slots)
  }

  /**
   * Encodes a snapshot of the producers' state, leaving out everything from the offset `below` on.
   * @param settledEnd  the log is never truncated below this offset
   */
  snapshot (below = Infinity, settledEnd = 0): Uint8Array {
    const table = this.#producers
    let forgottenMax = this.#forgottenMax
    for (let slot = 0; slot < table.size; slot++) {
      if (table.isStable(slot, below)) continue
      const producer = table.peek(slot)
      if (settledEnd > producer.settledEnd && lastBelow(producer.ended, settledEnd)?.before !== undefined) {
        forgetSettled(producer, settledEnd)
        table.set(slot, producer)
      }
      if (isLost(producer, producerBefore(producer, below))) forgottenMax = Math.max(forgottenMax, table.id(slot))
    }
    return encodeArray(this.#snapshotElements(forgottenMax, below))
  }

  *#snapshotElements (forgottenMax: number, below: number): Generator<Uint8Array> {
    const table = this.#producers
    yield encodeInPlace(forgottenMax)
    for (let slot = 0; slot < table.size; slot++) {
      if (table.isStable(slot, below)) yield table.packed(slot)
      else {
        const before = producerBefore(table.peek(slot), below)
        if (before !== undefined) yield encodeInPlace(savedOf(table.id(slot), before))
      }
    }
  }

  /** Replaces the state with one that {@link snapshot} returned. @throws if the bytes are not a snapshot */
  restore (bytes: Uint8Array): void {
    this.#producers = new ProducerTable(packing)
    // Older snapshots lack the highest forgotten producer id, so assume that any producer may have been forgotten.
    this.#forgottenMax = Infinity
    for (const saved of decodeArray<number | SavedProducer>(bytes)) {
      if (typeof saved === 'number') this.#forgottenMax = saved
      else this.#producers.add(saved[0], producerOf(saved))
    }
  }

  /** Evicts the least recently active tenth of the producers, so that many new ones share the cost of the search. */
  #forgetOldest (): void {
    const table = this.#producers
    const [slots, timestamps] = [new Uint32Array(this.size), new Float64Array(this.size)]
    let count = 0
    for (let slot = 0; slot < table.size; slot++) {
      if (this.#isOpen(table.id(slot))) continue
      slots[count] = slot
      timestamps[count++] = table.lastTimestamp(slot)
    }
    const evicted = timestamps.slice(0, count).sort().subarray(0, Math.ceil(this.#producersMax / 10))
    const newest = evicted.at(-1)!
    // Many producers may share that timestamp. Those that came first go.
    let ties = evicted.length - evicted.indexOf(newest)
    const gone: number[] = []
    for (let at = 0; at < count; at++) {
      if (timestamps[at]! < newest || (timestamps[at] === newest && ties-- > 0)) gone.push(slots[at]!)
    }
    this.#forget(gone)
  }

  checkInvariants (logEnd: number): void {
    this.#producers.checkInvariants()
    for (const [, { batches, floor, ended }] of this.#entries()) {
      assert(batches.length > 0 || floor !== undefined || ended !== undefined, 'a known producer has written something')
      assert(batches.length <= batchesKept, 'only the last batches of a producer are kept')
      let lastOffset = floor?.lastOffset ?? -1
      for (const batch of batches) {
        assert(batch.baseOffset > lastOffset, 'the batches of a producer are in log order')
        lastOffset = batch.lastOffset
        assert(
          batch.lastSequence === lastSequence(batch.baseSequence, lastOffset - batch.baseOffset),
          'a batch has as many sequence numbers as offsets'
        )
      }
      assert(lastOffset < logEnd, 'the batches of a producer are in the log')
      for (let marker = ended, end = logEnd; marker !== undefined; end = marker.offset, marker = marker.before) {
        assert(marker.offset < end, 'the markers of a producer are in the log, and listed newest first')
      }
    }
  }
}
