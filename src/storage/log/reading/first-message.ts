/** Finds the first message from an offset on, and its time. It reads only batch headers, and a bounded number. */
import type { Offset } from '../../../base/ids.ts'
import {
  baseOffsetOf,
  baseTimestampOf,
  batchBytesOf,
  batchHeaderBytes,
  batchMagic,
  isControl,
  isLogAppendTime,
  magicOf,
  maxTimestampOf,
  nextOffsetOf,
  recordCountOf
} from '../../../protocol/record/record-batch.ts'
import { readAt } from '../../disk/checked-file.ts'
import { briefly, type Disk, withFile } from '../../disk/disk.ts'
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

/**
 * Searches only the segment that holds `offset`, which must lie below `end`.
 * @throws if a read fails, or the file is damaged or was replaced
 */
export async function findFirstMessage (
  disk: Disk,
  directory: string,
  { base, fileId, writtenSize, index }: Segment,
  { offset, end }: { readonly offset: Offset, readonly end: Offset }
): Promise<FirstMessage> {
  const indexPath = segmentPath(directory, base, 'index')
  index ??= (await readWindow(disk, indexPath, { segmentBase: base, offset }, indexStart, readBytes)).index
  let position = index.floorPosition(offset)
  return await withFile(await disk.open(segmentPath(directory, base, 'log'), 'read', briefly), async file => {
    if ((await file.stat()).id !== fileId) throw new Error('the segment was replaced')
    let next: number = offset
    for (let reads = 0; reads < readsMax && position < writtenSize && next < end; reads++) {
      const bytes = new Uint8Array(Math.min(readBytes, writtenSize - position))
      const count = await readAt(file, bytes, position)
      let at = 0
      for (; at + batchHeaderBytes <= count && next < end; at += batchBytesOf(bytes, at)) {
        if (magicOf(bytes, at) !== batchMagic || batchBytesOf(bytes, at) < batchHeaderBytes) {
          throw new Error('the segment is damaged')
        }
        if (nextOffsetOf(bytes, at) <= next) continue
        if (!isControl(bytes, at) && recordCountOf(bytes, at) > 0) return messageIn(bytes, at, next)
        next = nextOffsetOf(bytes, at)
      }
      position += at
    }
    return { offset: Math.min(next, end), timestamp: -1 }
  })
}

/** A header has the times of the first message and of the newest. The newest stands for all but the first. */
function messageIn (bytes: Uint8Array, at: number, from: number): FirstMessage {
  const [base, firstMs, newestMs] = [baseOffsetOf(bytes, at), baseTimestampOf(bytes, at), maxTimestampOf(bytes, at)]
  const isFirst = from <= base && firstMs >= 0 && !isLogAppendTime(bytes, at)
  return { offset: Math.max(from, base), timestamp: isFirst ? Math.min(firstMs, newestMs) : newestMs }
}
