/** Builds random logs of keyed records, runs compaction rounds on them, and says what a round must leave. */
import type { Offset } from '../../../src/base/ids.ts'
import type { RandomSource } from '../../../src/base/prng.ts'
import type { AbortedRange } from '../../../src/storage/log/aborted-range.ts'
import type { Round, RoundOutcome } from '../../../src/storage/log/compaction/round.ts'
import { SegmentReader } from '../../../src/storage/log/reading/segment-reader.ts'
import type { Disk } from '../../../src/storage/disk/disk.ts'
import { type Codec, compress, decompress } from '../../../src/protocol/record/compression.ts'
import { compactionBatch, leaderChangeBatch } from '../../../src/protocol/record/control-record.ts'
import { controlTypeOf } from '../../../src/protocol/record/hidden-batch.ts'
import {
  baseTimestampOf,
  batchHeaderBytes,
  codecOf,
  isControl,
  recordCountOf
} from '../../../src/protocol/record/record-batch.ts'
import { encodeRecords, frameBatch, readRecords, type RecordInput } from '../../../src/protocol/record/records.ts'
import { markerBatch } from '../../../src/protocol/record/transaction-marker.ts'
import { type BatchSeen, type LogHost, readPlan, splitBatches } from './kit.ts'

export const directory = '/data/topics/t-0'

export interface RecordSeen {
  readonly offset: number
  readonly key: string | null
  readonly value: string | null
  readonly timestamp: number
}

export function keyed (
  records: readonly RecordInput[],
  { codec = 0, producerId = -1, transactional = false, timestamp = 1000 } = {}
): Uint8Array {
  const attributes = codec | (transactional ? 0x10 : 0)
  const producer = producerId < 0 ? {} : { producerId, producerEpoch: 0, baseSequence: 0 }
  return frameBatch({ records, attributes, timestamp, ...producer }, compress(codec as Codec, encodeRecords(records)))
}

export const marker = (producerId: number, isCommit: boolean): Uint8Array =>
  markerBatch({ producerId, epoch: 0, number: 1, isCommit, coordinatorTerm: 1 }, 1000)

const text = (bytes: Uint8Array | null): string | null => bytes === null ? null : Buffer.from(bytes).toString()

export function recordsIn (batches: readonly BatchSeen[]): RecordSeen[] {
  return batches.filter(({ bytes }) => !isControl(bytes, 0)).flatMap(({ base, bytes }) => {
    const payload = decompress(codecOf(bytes, 0), bytes.subarray(batchHeaderBytes), 1 << 24)
    return Array.from(readRecords(payload, recordCountOf(bytes, 0)), record => ({
      offset: base + record.offsetDelta,
      key: text(record.key),
      value: text(record.value),
      timestamp: baseTimestampOf(bytes, 0) + record.timestampDelta
    }))
  })
}

/** Returns the offsets of the control batches of these types. */
export const controlOffsets = (batches: readonly BatchSeen[], ...types: number[]): number[] =>
  batches.filter(({ bytes }) => types.includes(controlTypeOf(bytes, 0))).map(({ base }) => base)

/** Reads all batches as a follower would. @throws unless their offsets are contiguous */
export async function stored ({ log }: LogHost, disk: Disk): Promise<BatchSeen[]> {
  const reader = new SegmentReader({ disk })
  const all: BatchSeen[] = []
  for (let offset: number = log.firstOffset; offset < log.logEndOffset;) {
    const plan = log.readStored(offset as Offset, 1 << 20, log.logEndOffset)!
    const batches = splitBatches(plan.memory?.slice() ?? await readPlan(reader, log.directory, plan, 1 << 20))
    if (batches.length === 0) throw new Error(`nothing at offset ${offset}`)
    for (const batch of batches) {
      if (batch.base !== offset) throw new Error(`offset ${batch.base} follows ${offset}`)
      offset = batch.next
      all.push(batch)
    }
  }
  await reader.close()
  return all
}

export async function closeSegment (host: LogHost): Promise<void> {
  await host.flush()
  host.log.endSegment(host)
  await host.settle(() => host.idle)
}

/** Returns a round over all closed segments that purges nothing and remembers no producer. */
export const roundOf = ({ log }: LogHost, changes: Partial<Round> = {}): Round => ({
  cleanTo: log.closedEnd,
  limit: Infinity,
  purgeBelow: 0,
  filed: [],
  producers: new Map(),
  expires: false,
  freeBytesMin: 0,
  ...changes
})

/** Returns undefined if the log has no work. */
export async function compact (host: LogHost, changes: Partial<Round> = {}): Promise<RoundOutcome | undefined> {
  const { compaction } = host.log
  if (!compaction.start(roundOf(host, changes), host)) return undefined
  await host.waitFor('round-ended')
  return compaction.outcome
}

/** Writes random batches, and keeps the facts about them that a partition would. */
export class History {
  /** The committed records. */
  readonly seenRecords: RecordSeen[] = []
  readonly #aborted: AbortedRange[] = []
  readonly #random: RandomSource
  filed: number[] = []
  #filedEnd = 0
  #term = 1

  constructor (random: RandomSource) {
    this.#random = random
  }

  /** Appends about `count` batches, ends all transactions, closes the segment and files the aborted ranges. */
  async write (host: LogHost, count: number, keys: number): Promise<void> {
    const open = new Map<number, { first: number, seenRecords: RecordSeen[] }>()
    const end = (producerId: number): void => {
      const { first, seenRecords } = open.get(producerId)!
      const isCommit = this.#below(3) > 0
      const offset = host.append(marker(producerId, isCommit), this.#term)
      if (isCommit) this.seenRecords.push(...seenRecords)
      else this.#aborted.push({ producerId, first, marker: offset })
      open.delete(producerId)
    }
    for (let i = 0; i < count; i++) {
      const kind = this.#below(20)
      const producerId = this.#below(6) - 1
      if (kind === 0) host.append(leaderChangeBatch(1, [1]), ++this.#term)
      else if (kind === 1) host.append(compactionBatch({ cleanTo: 0, purgeTo: 0 }), this.#term)
      else if (kind < 10 && open.has(producerId)) end(producerId)
      else {
        const transactional = producerId >= 3
        const batch = keyed(this.#records(keys), { codec: this.#below(5), producerId, transactional })
        const base = host.append(batch, this.#term)
        if (transactional && !open.has(producerId)) open.set(producerId, { first: base, seenRecords: [] })
        ;(open.get(producerId)?.seenRecords ?? this.seenRecords).push(...recordsIn([{ base, next: 0, bytes: batch }]))
      }
    }
    for (const producerId of [...open.keys()]) end(producerId)
    this.seenRecords.sort((a, b) => a.offset - b.offset)
    await closeSegment(host)
    await this.#file(host)
  }

  /** Returns the records that remain once the log is clean below `cleanEnd` and purged below `purgeBelow`. */
  expected (cleanEnd: number, purgeBelow: number): RecordSeen[] {
    const newest = new Map(
      this.seenRecords.filter(({ offset }) => offset < cleanEnd).map(seen => [seen.key, seen.offset])
    )
    return this.seenRecords.filter(({ offset, key, value }) =>
      key === null || offset >= cleanEnd || (newest.get(key) === offset && (value !== null || offset >= purgeBelow))
    )
  }

  isAborted (producerId: number, offset: number): boolean {
    return this.#aborted.some(range =>
      range.producerId === producerId && range.first <= offset && offset <= range.marker
    )
  }

  /** Drops the filed pairs of the segments whose `.aborted` file a swap has removed. */
  async unfile (disk: Disk): Promise<void> {
    const names = (await disk.list(directory)).filter(name => name.endsWith('.aborted')).map(name => parseInt(name))
    this.filed = this.filed.filter((_, index) => names.includes(this.filed[index & ~1]!))
  }

  async #file (host: LogHost): Promise<void> {
    const { segments } = host.log
    const files = segments.slice(0, -1).flatMap((segment, index) => {
      const end = segments[index + 1]!.base
      const ranges = this.#aborted.filter(({ first, marker }) => first < end && marker >= segment.base)
      if (segment.base < this.#filedEnd || ranges.length === 0) return []
      this.filed.push(segment.base, end)
      return [{ segment, ranges: ranges.sort((a, b) => a.first - b.first) }]
    })
    this.#filedEnd = host.log.closedEnd
    host.log.saveAborted(files, host)
    await host.settle(() => host.idle)
  }

  #records (keys: number): RecordInput[] {
    return Array.from({ length: 1 + this.#below(6) }, () => {
      const key = this.#below(keys)
      return {
        key: this.#below(40) === 0 ? null : 'k'.repeat(key % 7) + (key === 0 ? '' : key),
        value: this.#below(5) === 0 ? null : 'v'.repeat(this.#below(40)),
        timestampDelta: this.#below(500)
      }
    })
  }

  #below (end: number): number {
    return Math.floor(this.#random.next() * end)
  }
}
