/**
 * A partition's state for each idempotent producer. The last batches let a retried batch be stored only once, and the
 * last marker identifies late batches and markers of earlier transactions. The state is derived from the log alone, so
 * the leader, the followers and a restarted leader agree on it.
 */
import { decode, encode } from '../../../base/encoding/msgpack.ts'
import type { DescribedProducer } from '../messages.ts'

/** The number of batches per producer whose retries are recognised. Clients have at most this many in flight. */
const batchesKept = 5
const sequenceModulus = 2 ** 31
/** The default limit on the producers that one partition remembers. */
export const producersMaxDefault = 50_000

interface Producer {
  epoch: number
  /** The producer's most recent batches, oldest first, and at most {@link batchesKept}. */
  batches: Batch[]
  /** The timestamp of the newest batch or marker, in milliseconds since 1970. It decides when the producer expires. */
  lastTimestamp: number
  /** The end of the batch before `batches`, if known. The sequence resumes there if all `batches` are truncated. */
  floor: Floor | undefined
  /** The producer's last transaction marker, or undefined if none is known. */
  ended: Ended | undefined
  /** The log's committed and durable end when this producer's old markers were last pruned, to avoid pruning twice. */
  settledEnd: number
}

/** The commit or abort marker that ended a producer's last transaction. */
export interface Ended {
  /** The sequence number that the coordinator gave the transaction. */
  readonly number: number
  /** The producer epoch in the marker. Batches with a lower epoch are rejected as outdated. */
  readonly epoch: number
  /** The term of the coordinator that sent the marker. */
  readonly coordinatorTerm: number
  readonly offset: number
  /** The previous marker, which applies again if this one is truncated. Undefined once that cannot happen. */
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
  /** The log-append timestamp, for the response to a retry. */
  readonly appendTimeMs?: number | undefined
}

/** Returns the newest marker below `end` in the chain that begins with `ended`. */
function lastBelow (ended: Ended | undefined, end: number): Ended | undefined {
  while (ended !== undefined && ended.offset >= end) ended = ended.before
  return ended
}

/** Returns a producer's state without its batches and markers at or above `end`, or undefined if nothing remains. */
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

/** Prunes old markers. The log is never truncated below `end`, so only the newest marker below it can apply again. */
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

/** Whether a log truncation, which reduces the state `producer` to `before`, leaves the next sequence unknown. */
const isLost = (producer: Producer, before: Producer | undefined): boolean =>
  (before === undefined || lastOf(before) === undefined) && !isWhole(producer)

const floorAt = (epoch: number, { lastSequence, lastOffset }: Batch): Floor => ({ epoch, lastSequence, lastOffset })

/**
 * A producer in a snapshot. Older snapshots lack `floor`, and empty lists are left out at the end. `ended` has the
 * newest marker first, and `appendTimes` has -1 for a batch without a log-append timestamp.
 */
type Row = [
  id: number,
  epoch: number,
  lastTimestamp: number,
  batches: number[],
  floor?: number[],
  ended?: number[],
  appendTimes?: number[]
]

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
  readonly #producers = new Map<number, Producer>()
  readonly #producersMax: number
  readonly #isOpen: (producerId: number) => boolean
  /**
   * The highest producer id that was ever expired or evicted. An unknown producer with a higher id must be new, and so
   * must start at sequence 0. Ids are allocated in ascending blocks, so new producers soon have higher ones.
   */
  #forgottenMax = -1
  /**
   * The offset of the newest gap left by compaction that held batches of an expired or evicted producer, or -1. See
   * {@link passGap}.
   */
  forgottenAt = -1

  /**
   * @param producersMax  the maximum number of producers; beyond it, the least recently active one is evicted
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
      lastOffset: baseOffset + lastOffsetDelta,
      appendTimeMs: isAppendTime ? timestamp : undefined
    })
    producer.lastTimestamp = Math.max(producer.lastTimestamp, timestamp)
  }

  /**
   * Applies a marker that is in the log.
   * @param settledEnd  the log is never truncated below this offset
   */
  end (producerId: number, ended: Omit<Ended, 'before'>, timestamp: number, settledEnd: number): void {
    const producer = this.#producers.get(producerId) ?? this.#add(producerId, ended.epoch, timestamp)
    producer.ended = { ...ended, before: producer.ended }
    // Prune only when `settledEnd` has moved. It stands still during replay, where pruning at every marker would walk
    // an ever longer chain and remove nothing.
    if (settledEnd > producer.settledEnd) forgetSettled(producer, settledEnd)
    producer.lastTimestamp = Math.max(producer.lastTimestamp, timestamp)
  }

  /**
   * Applies a gap, which is a range of offsets whose batches compaction has removed. A replica that receives the gap
   * never sees those batches, so the producers that the compacting replica had expired or evicted count as forgotten
   * here too. An earlier batch of such a producer may have survived, so if its last known batch lies before the gap, it
   * may continue with any later sequence.
   *
   * @param forgottenMax  the highest id of a forgotten producer that wrote in the gap, or -1
   */
  passGap (offset: number, forgottenMax: number): void {
    if (forgottenMax < 0) return
    this.#forgottenMax = Math.max(this.#forgottenMax, forgottenMax)
    this.forgottenAt = Math.max(this.forgottenAt, offset)
  }

  /**
   * Returns for each producer the last offsets of the batches and the marker that compaction must keep. From these, a
   * replica that catches up later rebuilds the same state.
   * @param settledEnd  the log is never truncated below this offset
   */
  keptOffsets (settledEnd: number): Map<number, number[]> {
    return new Map(
      this.#producers.entries().map(([id, { floor, batches, ended }]) => {
        const offsets = (floor === undefined ? batches : [floor, ...batches]).map(({ lastOffset }) => lastOffset)
        const marker = lastBelow(ended, settledEnd)
        return [id, marker === undefined ? offsets : [...offsets, marker.offset]]
      })
    )
  }

  /** Whether a sequence of the producer is known here. */
  hasSequence (producerId: number): boolean {
    const producer = this.#producers.get(producerId)
    return producer !== undefined && lastOf(producer) !== undefined
  }

  /** Whether batches of this epoch are fenced, because the producer has a higher epoch. */
  isOld (producerId: number, epoch: number): boolean {
    const producer = this.#producers.get(producerId)
    return producer !== undefined && isLate(producer, epoch)
  }

  /** Returns the producer's last marker, or undefined if none is known. */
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

  /** Forgets the batches and markers at or above `endOffset`, where the log was truncated. */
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

  /** Forgets all producers after this replica has skipped part of the log, in which any producer may have written. */
  forgetAll (): void {
    this.#producers.clear()
    this.#forgottenMax = Infinity
  }

  #forget (id: number): void {
    this.#producers.delete(id)
    if (id > this.#forgottenMax) this.#forgottenMax = id
  }

  /**
   * Encodes the state for the log's producer snapshot, without the batches and markers at or above `below`.
   * @param settledEnd  the log is never truncated below this offset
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
      if (batches.some(b => b.appendTimeMs !== undefined)) row.push(ended, batches.map(b => b.appendTimeMs ?? -1))
      else if (ended.length > 0) row.push(ended)
      rows.push(row)
    }
    return encode([forgottenMax, ...rows])
  }

  /** Replaces the state with one that {@link snapshot} returned. @throws if the bytes are not a snapshot */
  restore (bytes: Uint8Array): void {
    this.#producers.clear()
    const rows = decode<Array<number | Row>>(bytes)
    // Older snapshots lack the highest forgotten producer id, so assume that any producer may have been forgotten.
    this.#forgottenMax = typeof rows[0] === 'number' ? rows.shift() as number : Infinity
    for (const [id, epoch, lastTimestamp, numbers, last = [], markers = [], times = []] of rows as Row[]) {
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
      this.#producers.set(id, { epoch, lastTimestamp, batches, floor, ended, settledEnd: 0 })
    }
  }

  /** Evicts the least recently active producer. The linear scan runs only when the limit on producers is reached. */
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
