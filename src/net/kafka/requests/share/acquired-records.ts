/** Holds the records that one ShareFetch has acquired until they are sent, and gives back those that will not be. */
import type { OffsetRanges, RecordsExpiry, ShareAcquired } from '../../../../actors/partition/share/messages.ts'
import type { TopicId } from '../../../../base/ids.ts'
import { metrics } from '../../../../runtime/metrics/metrics.ts'
import { topicMetrics } from '../../../../runtime/metrics/topic-metrics.ts'
import { suspectExpiries } from '../../../../protocol/domain/share-suspects.ts'
import { AcknowledgeType } from '../../../../protocol/group-fields.ts'
import type { ReadLease } from '../../fetch-reader.ts'
import type { RequestContext } from '../../request-context.ts'
import type { DeliveredRecords, ShareSession } from '../../share-session.ts'
import { type PartitionResult, replyDeadlineMs } from './share-request.ts'

/** The maximum response size, whatever the client requests. */
const responseBytesMax = 8 * 1024 * 1024
/** The response size while the thread's read memory is exhausted, for example by clients that do not read. */
const scarceBytesMax = 16 * 1024

interface RecordFields extends Partial<RecordsExpiry> {
  readonly records: Uint8Array
  readonly maxSuspects: number
  readonly acquiredRecords: ReadonlyArray<{
    firstOffset: number
    lastOffset: number
    deliveryCount: number
    lapses: number
    omittedLapses: number
    wasPostponed: boolean
    postponements: number
  }>
}

export function countOf (ranges: OffsetRanges): number {
  let count = 0
  for (let i = 0; i < ranges.length; i += 3) count += ranges[i + 1]! - ranges[i]! + 1
  return count
}

export class AcquiredRecords {
  readonly #session: ShareSession
  readonly #context: RequestContext
  readonly #held = new Map<
    PartitionResult,
    Pick<ShareAcquired, 'ranges' | 'lapses' | 'postponements' | 'suspectsMax' | 'expiry'> & {
      readonly lease: ReadLease
    }
  >()
  /** Whether the client itself keeps suspects apart from other records, as the SDK does. */
  readonly #knowsSuspects: boolean
  #hasSuspects = false
  #bytesMax: number
  #bytes = 0
  #recordBytes = 1

  constructor (session: ShareSession, requestedBytes: number, knowsSuspects: boolean, context: RequestContext) {
    this.#knowsSuspects = knowsSuspects
    this.#session = session
    this.#context = context
    if (!context.gateway.responses.isAmple) session.bytesMax = scarceBytesMax
    this.#bytesMax = Math.min(Math.max(0, requestedBytes), responseBytesMax, session.bytesMax)
    session.bytesMax *= 2
  }

  get bytesMax (): number {
    return this.#bytesMax
  }

  get isEmpty (): boolean {
    return this.#held.size === 0
  }

  /** Keeps a partition's records, or gives them back and returns false if they do not fit. */
  add (
    partition: PartitionResult,
    { records, ranges, lapses, postponements, suspectsMax = 0, expiry }: ShareAcquired
  ): boolean {
    this.#recordBytes = Math.max(this.#recordBytes, Math.ceil(records.length / countOf(ranges)))
    this.#session.recordBytes = this.#recordBytes
    if (suspectsMax > 0 && !this.#knowsSuspects && !this.#hasSuspects) {
      this.giveBackAll()
      this.#hasSuspects = true
    }
    const fits = this.isEmpty || (!this.#hasSuspects && this.#bytes + records.length <= this.#bytesMax)
    const lease = fits ? this.#copy(records) : undefined
    if (lease === undefined) {
      this.#giveBack(partition, ranges)
      return false
    }
    this.#bytes += records.length
    this.#held.set(partition, { lease, ranges, lapses, postponements, suspectsMax, expiry })
    return true
  }

  /** Copies the bytes of a reply, which are valid only while it is handled. */
  #copy (records: Uint8Array): ReadLease | undefined {
    const lease = this.#context.reader.copy(records)
    if (lease !== undefined) return lease
    // As in Fetch, the smallest possible response is sent even without read memory, so that the client advances.
    if (this.#bytesMax <= scarceBytesMax) return { bytes: new Uint8Array(records), release: () => {} }
    this.#bytesMax = this.#session.bytesMax = scarceBytesMax
    return undefined
  }

  /** Returns the response fields for a partition's records, if it has any, and counts them as traffic. */
  deliver (partition: PartitionResult, withExpiries: boolean): RecordFields | undefined {
    const held = this.#held.get(partition)
    if (held === undefined) return undefined
    const { lease: { bytes }, ranges, lapses, postponements, suspectsMax = 0 } = held
    this.#context.metrics.add(metrics.fetchedMemoryBytes, bytes.length)
    this.#context.options.topicMetrics?.of(partition.topicId as TopicId).add(topicMetrics.fetchedBytes, bytes.length)
    const acquiredRecords = []
    for (let i = 0; i < ranges.length; i += 3) {
      // Every version of the SDK excuses two lock expiries, so the others are taken off the count.
      const excused = withExpiries ? lapses[i / 3]! : 0
      const omittedLapses = Math.max(0, excused - suspectExpiries)
      const count = withExpiries ? postponements?.[i / 3] ?? 0 : 0
      acquiredRecords.push({
        firstOffset: ranges[i]!,
        lastOffset: ranges[i + 1]!,
        deliveryCount: ranges[i + 2]! - omittedLapses,
        lapses: excused - omittedLapses,
        omittedLapses,
        wasPostponed: count > 0,
        postponements: count
      })
    }
    const maxSuspects = this.#knowsSuspects ? suspectsMax : -1
    return { records: bytes, acquiredRecords, maxSuspects, ...withExpiries && held.expiry }
  }

  summarize (partition: PartitionResult, key: string): DeliveredRecords {
    const { ranges } = this.#held.get(partition)!
    return { key, firstOffset: ranges[0]!, lastOffset: ranges.at(-2)!, openCount: countOf(ranges) }
  }

  giveBackAll (): void {
    for (const [partition, { ranges }] of this.#held) this.#giveBack(partition, ranges)
    this.release()
  }

  /** Unlocks records without counting the delivery. If this fails, their locks expire. */
  #giveBack ({ actor }: PartitionResult, acquired: OffsetRanges): void {
    const { groupId, memberId } = this.#session
    const ranges = acquired.map((value, i) => i % 3 === 2 ? AcknowledgeType.giveBack : value)
    const request = { kind: 'share-acknowledge', groupId, memberId, ranges, closes: false } as const
    this.#context.gateway.call(actor, request, replyDeadlineMs, () => {})
  }

  /** Frees the memory of the records. */
  release (): void {
    for (const { lease } of this.#held.values()) lease.release()
    this.#held.clear()
  }
}
