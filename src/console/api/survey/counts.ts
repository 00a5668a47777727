/**
 * Counts the messages in ranges of offsets. Transaction markers, aborted and compacted messages and the broker's own
 * entries take offsets too, and no broker keeps a count. So this reads batches with the caller's rights, and adds up
 * the counts in their headers. For a caller without Read, the leader does that. Of a large range it reads only samples.
 * It never reads the archive, because an open page would then download it again and again.
 */
import { systemClock } from '../../../base/clock.ts'
import { BoundedMap } from '../../../base/collections/bounded.ts'
import { crc32c } from '../../../base/encoding/crc32c.ts'
import { countAtLeader } from '../../../client/admin/message-counts.ts'
import type { Cluster, TopicInfo } from '../../../client/cluster/cluster.ts'
import type { Isolation } from '../../../client/cluster/isolation.ts'
import { fetchBatches } from '../../../client/cluster/wire.ts'
import { batchesIn, messagesIn } from '../../../client/reader/fetched-messages.ts'
import { intactBatches } from '../../../client/reader/intact-batches.ts'
import {
  baseOffsetOf,
  batchBytesOf,
  isControl,
  nextOffsetOf,
  recordCountOf
} from '../../../protocol/record/record-batch.ts'
import { chunksOf } from '../paging.ts'
import type { MessageCount } from '../schemas/common.ts'
import { localStart, offsetsAt } from './partitions.ts'
import { ownRights } from './rights.ts'
import type { Survey } from './survey.ts'

export interface Range {
  readonly topic: TopicInfo
  readonly partition: number
  readonly start: number
  readonly end: number
  /** Tells the ranges of one partition apart, such as those of different groups. */
  readonly owner: string
}

interface Counted extends Pick<Range, 'start' | 'end'> {
  readonly result: MessageCount
  readonly atMs: number
  /** Until then the range is not read again. */
  readonly keptUntilMs: number
}

export const countLimits = {
  /** A range is counted exactly up to these bytes and fetches. The rest is estimated from samples. */
  exactBytes: 2 ** 20,
  exactFetches: 16,
  samples: 4,
  sampleBytes: 64 * 1024,
  /** A request begins no further range after these bytes or this time. The next request goes on with the others. */
  requestBytes: 8 * 2 ** 20,
  requestMs: 500,
  /** A count is kept for as long as its bytes would take at this rate, so that an open page causes little load. */
  bytesPerMs: 50,
  keptMsMax: 30_000
}
const weightOffsets = 20
const rangesAtOnce = 4
const rangesKeptMax = 4000

/** Each caller has its own connections, and so its own counts. */
const kept = new WeakMap<Cluster, BoundedMap<string, Counted>>()

/** The hash bounds the size of a key. A collision costs only accuracy, which the result then admits. */
const keyOf = ({ topic, partition, owner }: Range): string => `${topic.id}/${partition}/${crc32c(Buffer.from(owner))}`

const atMost = ({ start, end }: Range): MessageCount => ({ count: end - start, accuracy: 'at-most' })

/** Returns the number of messages that a reader of committed messages gets from each range. */
export async function countMessages (survey: Survey, ranges: readonly Range[]): Promise<MessageCount[]> {
  const { cluster } = survey.context
  if (!kept.has(cluster)) kept.set(cluster, new BoundedMap(rangesKeptMax))
  const known = kept.get(cluster)!
  const startedMs = systemClock.monotonicMs()
  const due = ranges.map(range => ({ range, dueMs: known.get(keyOf(range))?.keptUntilMs ?? 0 }))
    .filter(({ range, dueMs }) => range.start < range.end && dueMs <= startedMs).sort((a, b) => a.dueMs - b.dueMs)
  const localStarts = await offsetsAt(survey, [...new Set(due.map(({ range }) => range.topic))], localStart)
  let bytes = 0
  for (const chunk of chunksOf(due, rangesAtOnce)) {
    await Promise.all(chunk.map(async ({ range }) => {
      const { topic, partition, start, end } = range
      const counter = new Counter(cluster, range)
      const result = await survey.attempt('the counts of messages', async () => {
        if (start < (localStarts.get(topic.name, partition) ?? 0)) return atMost(range)
        return await counter.count((await ownRights(survey.context)).onTopic('Read', topic.name))
      }, topic.partitions[partition]!.leader) ?? atMost(range)
      bytes += counter.bytes
      const atMs = systemClock.monotonicMs()
      const keptUntilMs = atMs + Math.min(countLimits.keptMsMax, counter.bytes / countLimits.bytesPerMs)
      known.set(keyOf(range), { start, end, result, atMs, keptUntilMs })
    }))
    if (bytes >= countLimits.requestBytes || systemClock.monotonicMs() > startedMs + countLimits.requestMs) break
  }
  return ranges.map(range => updated(range, known.get(keyOf(range)), startedMs))
}

/** Applies an earlier count to a range, which may have moved or been compacted since. */
function updated (range: Range, counted: Counted | undefined, nowMs: number): MessageCount {
  if (range.start >= range.end) return { count: 0, accuracy: 'exact' }
  if (counted === undefined || counted.result.accuracy === 'at-most') return atMost(range)
  const { start, end, result, atMs } = counted
  if (start === range.start && end === range.end && nowMs <= atMs + countLimits.keptMsMax) return result
  return { count: Math.round(result.count / (end - start) * (range.end - range.start)), accuracy: 'estimate' }
}

/** Adds up the known counts. Returns null if there are none. */
export function sumOfCounts (parts: ReadonlyArray<MessageCount | null | undefined>): MessageCount | null {
  const known = parts.filter(part => part != null)
  const accuracy = (['estimate', 'at-most', 'exact'] as const).find(one => known.some(part => part.accuracy === one))
  return accuracy === undefined ? null : { count: known.reduce((sum, { count }) => sum + count, 0), accuracy }
}

class Counter {
  bytes = 0
  readonly #cluster: Cluster
  readonly #range: Range
  /** Where the oldest open transaction begins. It is not known yet how many of the later messages will count. */
  #stableEnd = Infinity

  constructor (cluster: Cluster, range: Range) {
    this.#cluster = cluster
    this.#range = range
  }

  async count (mayRead: boolean): Promise<MessageCount> {
    const read = (mayRead ? this.#read : this.#ask).bind(this)
    const { start, end } = this.#range
    const { exactBytes, exactFetches, samples, sampleBytes } = countLimits
    let { count, next } = await read(start, end, exactBytes, exactFetches)
    if (next === start) return atMost(this.#range)
    let isExact = true
    for (let left = samples; next < end; left--) {
      const partEnd = next + Math.ceil((end - next) / left)
      const sample = await read(next, partEnd, sampleBytes, 2)
      // A sample of a few large messages may end just before their marker, so the density so far has a weight too.
      const density = (sample.count + weightOffsets * count / (next - start)) / (sample.next - next + weightOffsets)
      count += sample.count + density * (partEnd - sample.next)
      isExact &&= sample.next === partEnd
      next = partEnd
    }
    return { count: Math.round(count), accuracy: isExact && end <= this.#stableEnd ? 'exact' : 'estimate' }
  }

  async #ask (offset: number, end: number) {
    const { count, next, bytesRead } = await countAtLeader(this.#cluster, { ...this.#range, offset }, end)
    this.bytes += bytesRead
    return { count, next }
  }

  /** Counts from `start` up to `next`, which is `end` unless a limit or an error has stopped it. */
  async #read (start: number, end: number, bytesMax: number, fetchesMax: number) {
    const { topic, partition } = this.#range
    const leader = await this.#cluster.to(topic.partitions[partition]!.leader)
    const bytesEnd = this.bytes + bytesMax
    let [count, next] = [0, start]
    for (let fetches = 0; next < end && fetches < fetchesMax && this.bytes < bytesEnd; fetches++) {
      const isolation: Isolation = next < this.#stableEnd ? 'read-committed' : 'read-uncommitted'
      const maxBytes = bytesEnd - this.bytes
      const limits = { maxWaitMs: 0, maxBytes, partitionMaxBytes: maxBytes, isolation }
      const { partitions: [fetched] } = await fetchBatches(leader, topic.name, [{ partition, offset: next }], limits)
      if (fetched?.errorCode !== 0) break
      const { records, readableEnd } = fetched
      if (isolation === 'read-committed') this.#stableEnd = readableEnd
      // An empty response before the readable end proves nothing: the caller may be throttled.
      if (records.length === 0 && next < readableEnd) break
      this.bytes += records.length
      const intact = intactBatches(records, next)
      count += countIn(intact.bytes, next, end)
      next = Math.min(end, intact.end)
      if (intact.damage !== undefined) break
    }
    return { count, next }
  }
}

function countIn (bytes: Uint8Array, start: number, end: number): number {
  let count = 0
  for (const at of batchesIn(bytes)) {
    const [first, next, records] = [baseOffsetOf(bytes, at), nextOffsetOf(bytes, at), recordCountOf(bytes, at)]
    const overlap = Math.min(next, end) - Math.max(first, start)
    if (overlap <= 0 || isControl(bytes, at)) continue
    if (overlap === next - first || records === next - first) count += Math.min(overlap, records)
    else {
      // Only its records tell on which side of a bound the gaps of a compacted batch lie.
      const batch = bytes.subarray(at, at + batchBytesOf(bytes, at))
      count += messagesIn({ partition: 0, offset: start, end, bytes: batch }, () => {}).reduce(sum => sum + 1, 0)
    }
  }
  return count
}
