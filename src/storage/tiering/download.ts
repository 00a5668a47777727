/** Downloads a chunk, checks it, and writes it to a file that readers can use like a segment. */
import { dirname } from 'node:path'
import { getByCrc } from '../objects/objects.ts'
import type { Offset } from '../../base/ids.ts'
import { type Disk, withFile } from '../disk/disk.ts'
import type { ArchiveChunk } from '../../protocol/domain/archive.ts'
import { AbortedRanges } from '../log/aborted-ranges.ts'
import { segmentSpanMax } from '../log/segments/offset-index.ts'
import { VisibleSpans } from '../log/visible-spans.ts'
import {
  baseOffsetOf,
  batchBytesOf,
  isControl,
  isHidden,
  isTransactional,
  maxTimestampOf,
  nextOffsetOf,
  producerIdOf
} from '../../protocol/record/record-batch.ts'
import { isMarker, markerOf } from '../../protocol/record/transaction-marker.ts'
import type { ArchiveIo } from './archive-io.ts'
import type { ArchiveRequests, ArchiveResults } from './requests.ts'
import { withSpare } from './spare-buffers.ts'

type Downloaded = ArchiveResults['download']

const indexIntervalBytes = 16384

export async function download (
  { store, disk }: ArchiveIo,
  { folder, chunk, path }: ArchiveRequests['download']
): Promise<Downloaded> {
  return await withSpare(chunk.bytes, async spare => {
    const bytes = await getByCrc(store, folder + chunk.name, chunk.crc, spare)
    return { ...await write(disk, path, bytes), ...indexOf(bytes, chunk), aborted: abortedIn(bytes, chunk) }
  })
}

async function write (disk: Disk, path: string, bytes: Uint8Array): Promise<Pick<Downloaded, 'fileId' | 'freeBytes'>> {
  await disk.makeFolder(dirname(path))
  const freeBytes = await disk.freeBytes(dirname(path)) - bytes.length
  if (freeBytes < bytes.length) throw new Error(`the disk is too full for ${path}`)
  return await withFile(await disk.open(path, 'write'), async file => {
    // The threads of libuv's pool have a normal priority, and live partitions need them.
    file.writeNow([bytes], 0)
    return { fileId: (await file.stat()).id, freeBytes }
  })
}

/** Reads only the headers. The upload has checked each batch, and the chunk's CRC shows that none has changed. */
function indexOf (bytes: Uint8Array, { start }: ArchiveChunk): Pick<Downloaded, 'scan' | 'spans'> {
  const index: number[] = []
  const spans = new VisibleSpans()
  let [maxTimestamp, maxTimestampOffset] = [-1, start]
  for (let at = 0, indexedAt = 0; at < bytes.length; at += batchBytesOf(bytes, at)) {
    const offset = baseOffsetOf(bytes, at) as Offset
    if (at - indexedAt >= indexIntervalBytes && offset - start <= segmentSpanMax) {
      index.push(offset, at, maxTimestamp, maxTimestampOffset)
      indexedAt = at
    }
    if (!isHidden(bytes, at)) spans.append(offset, nextOffsetOf(bytes, at), batchBytesOf(bytes, at))
    if (isControl(bytes, at) || maxTimestampOf(bytes, at) <= maxTimestamp) continue
    maxTimestamp = maxTimestampOf(bytes, at)
    maxTimestampOffset = offset
  }
  return { scan: { index, maxTimestamp, maxTimestampOffset, endPosition: bytes.length }, spans: spans.longest() }
}

function abortedIn (bytes: Uint8Array, { end, aborting }: ArchiveChunk): number[] {
  const ranges = new AbortedRanges()
  /** The first offset in this chunk of each producer's open transaction. */
  const open = new Map<number, number>()
  for (let at = 0; at < bytes.length; at += batchBytesOf(bytes, at)) {
    if (!isTransactional(bytes, at)) continue
    const producerId = producerIdOf(bytes, at)
    const first = open.get(producerId) ?? baseOffsetOf(bytes, at)
    if (isMarker(bytes, at)) {
      const { isCommit } = markerOf(bytes.subarray(at, at + batchBytesOf(bytes, at)))
      if (!isCommit) ranges.add({ producerId, first, marker: baseOffsetOf(bytes, at) })
      open.delete(producerId)
    } else open.set(producerId, first)
  }
  for (const producerId of aborting) {
    if (open.has(producerId)) ranges.add({ producerId, first: open.get(producerId)!, marker: end })
  }
  return ranges.toNumbers()
}
