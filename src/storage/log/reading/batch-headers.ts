/** Finds the first message from an offset on, or counts the messages, from a bounded number of batch headers. */
import type { Offset } from '../../../base/ids.ts'
import {
  baseOffsetOf,
  baseTimestampOf,
  batchBytesOf,
  batchHeaderBytes,
  batchMagic,
  isControl,
  isLogAppendTime,
  isTransactional,
  magicOf,
  maxTimestampOf,
  nextOffsetOf,
  recordCountOf
} from '../../../protocol/record/record-batch.ts'
import { readAt } from '../../disk/checked-file.ts'
import { briefly, type Disk, withFile } from '../../disk/disk.ts'
import { AbortedBatches, type AbortedRange } from '../aborted-range.ts'
import { type Segment, segmentPath } from '../segments/segment.ts'
import { indexStart, readWindow } from './index-window.ts'

/** Twice the default distance between the entries of an offset index, so that one read usually suffices. */
const readBytes = 32 * 1024
const readsMax = 32

export interface FirstMessage {
  /** No message lies between the wanted offset and this one. */
  readonly offset: number
  /** The time of the message at `offset`, or -1 if the search has ended there without one. */
  readonly timestamp: number
}

/** How far a walk has come, and what it has cost. */
export interface Walked {
  readonly offset: number
  readonly bytesRead: number
}

/** Gets the header of a batch with messages, and its first wanted offset. Returns false to end the walk before it. */
export type Visit = (bytes: Uint8Array, at: number, from: number) => boolean
export type Walk = (visit: Visit) => Promise<Walked>

export async function findFirstMessage (walk: Walk): Promise<FirstMessage> {
  let first: FirstMessage | undefined
  const { offset } = await walk((bytes, at, from) => {
    first = messageIn(bytes, at, from)
    return false
  })
  return first ?? { offset, timestamp: -1 }
}

/**
 * Counts the committed messages below `end`. The batches must have no gaps from a compaction.
 * @param ranges  null if the aborted transactions are not in memory, so that the count ends at the first transaction
 */
export async function countMessages (
  walk: Walk,
  end: number,
  ranges: readonly AbortedRange[] | null
): Promise<Walked & { readonly messages: number }> {
  const aborted = new AbortedBatches(ranges ?? [])
  let messages = 0
  const walked = await walk((bytes, at, from) => {
    if (ranges === null && isTransactional(bytes, at)) return false
    const offsets = Math.min(end, nextOffsetOf(bytes, at)) - Math.max(from, baseOffsetOf(bytes, at))
    if (offsets > 0 && !aborted.has(bytes, at)) messages += Math.min(offsets, recordCountOf(bytes, at))
    return true
  })
  return { ...walked, messages }
}

/**
 * Walks only through the segment that holds `offset`, which must lie below `end`.
 * @throws if a read fails, or the file is damaged or was replaced
 */
export async function walkHeaders (
  disk: Disk,
  directory: string,
  { base, fileId, writtenSize, index }: Segment,
  { offset, end }: { readonly offset: Offset, readonly end: Offset },
  visit: Visit
): Promise<Walked> {
  const indexPath = segmentPath(directory, base, 'index')
  index ??= (await readWindow(disk, indexPath, { segmentBase: base, offset }, indexStart, readBytes)).index
  let position = index.floorPosition(offset)
  return await withFile(await disk.open(segmentPath(directory, base, 'log'), 'read', briefly), async file => {
    if ((await file.stat()).id !== fileId) throw new Error('the segment was replaced')
    let [next, bytesRead] = [offset as number, 0]
    for (let reads = 0; reads < readsMax && position < writtenSize && next < end; reads++) {
      const bytes = new Uint8Array(Math.min(readBytes, writtenSize - position))
      const count = await readAt(file, bytes, position)
      bytesRead += count
      let at = 0
      for (; at + batchHeaderBytes <= count && next < end; at += batchBytesOf(bytes, at)) {
        if (magicOf(bytes, at) !== batchMagic || batchBytesOf(bytes, at) < batchHeaderBytes) {
          throw new Error('the segment is damaged')
        }
        if (nextOffsetOf(bytes, at) <= next) continue
        const hasMessages = !isControl(bytes, at) && recordCountOf(bytes, at) > 0
        if (hasMessages && !visit(bytes, at, next)) return { offset: next, bytesRead }
        next = nextOffsetOf(bytes, at)
      }
      position += at
    }
    return { offset: Math.min(next, end), bytesRead }
  })
}

/** A header has the times of the first message and of the newest. The newest stands for all but the first. */
function messageIn (bytes: Uint8Array, at: number, from: number): FirstMessage {
  const [base, firstMs, newestMs] = [baseOffsetOf(bytes, at), baseTimestampOf(bytes, at), maxTimestampOf(bytes, at)]
  const isFirst = from <= base && firstMs >= 0 && !isLogAppendTime(bytes, at)
  return { offset: Math.max(from, base), timestamp: isFirst ? Math.min(firstMs, newestMs) : newestMs }
}
