/**
 * Copies closed segments of a log to the archive, as one extent. It checks each batch, so that no damage is archived.
 */
import { sizeOf } from '../objects/objects.ts'
import type { Offset } from '../../base/ids.ts'
import { readAt } from '../disk/checked-file.ts'
import type { DiskFile } from '../disk/disk.ts'
import type { ArchiveIndex } from '../../protocol/domain/archive.ts'
import { type AbortedRange, noneAborted } from '../log/aborted-range.ts'
import type { LeaderEpoch } from '../log/leader-epochs.ts'
import { soundStart } from '../log/repair/sound-batches.ts'
import { readAborted } from '../log/segments/aborted-files.ts'
import { findBatch, readTimeIndex } from '../log/segments/segment-files.ts'
import { Segment, segmentPath } from '../log/segments/segment.ts'
import { baseOffsetOf, batchBytesOf, batchHeaderBytes } from '../../protocol/record/record-batch.ts'
import { getIndex } from '../objects/archive-index.ts'
import { ArchiveError, archiveLimits, type ArchiveIo } from './archive-io.ts'
import type { ArchiveRequests, ArchiveResults, LocalSegment } from './requests.ts'
import { ExtentWriter } from './extent-writer.ts'

type Request = ArchiveRequests['upload']

export async function upload (io: ArchiveIo, request: Request): Promise<ArchiveResults['upload']> {
  const { folder, latest } = request
  if (latest !== undefined) await io.checkLatest?.(folder, latest, latest.end)
  const writer = new ExtentWriter(io, folder, request.start, request.wallMs)
  // The chunks before a failure still count, or a store that fails now and then would never complete a large upload.
  await putChunks(io, request, writer).finally(() => writer.settle()).catch((error: unknown) => {
    if (writer.chunks.length === 0) throw error
  })
  if (writer.chunks.length === 0) return { row: undefined, bytes: 0 }
  return { row: await writer.finish(await extendedIndex(io, request, writer)), bytes: sizeOf(writer.chunks) }
}

async function putChunks (io: ArchiveIo, request: Request, writer: ExtentWriter): Promise<void> {
  const { disk, clock } = io
  const { directory, start, spanMs } = request
  const endMs = clock.monotonicMs() + archiveLimits.jobMs
  let aborted: readonly AbortedRange[] = []
  let begunMs = -1
  for (const segment of request.segments) {
    const { base, end, size } = segment
    const path = segmentPath(directory, base, 'log')
    const fileMs = (await disk.stat(path))?.modifiedMs ?? Infinity
    const appendedMs = Math.floor(Math.min(fileMs, segment.appendedMs ?? Infinity, request.wallMs))
    if (begunMs >= 0 && Math.max(writer.newestMs, appendedMs, await indexedMs(io, request, base)) - begunMs > spanMs) {
      break
    }
    const own = segment.aborted ?? (await readAborted(disk, directory, base)).touching(base, end, Infinity).ranges
    aborted = (writer.waitingBytes > 0 ? aborted : noneAborted).concat(own)
    let { position, base: offset } = await findStart(io, directory, segment, start)
    const file = await disk.open(path, 'read')
    try {
      while (offset !== end) {
        const wanted = Math.max(archiveLimits.chunkBytes - writer.waitingBytes, archiveLimits.chunkBytes >> 3)
        const read = await readBatches(file, position, wanted, size - position, request.terms)
        if (read?.start !== offset) throw new ArchiveError('local', `${file.path} is damaged at offset ${offset}`)
        writer.add(read.batches, appendedMs)
        position += read.batches.length
        offset = read.end
        if (writer.waitingBytes < archiveLimits.chunkBytes * 7 / 8) continue
        await writer.putChunk(aborted)
        if (writer.sentBytes >= archiveLimits.uploadBytes || clock.monotonicMs() > endMs) return
        aborted = own
      }
    } finally {
      await file.close()
    }
    if (begunMs < 0) begunMs = writer.newestMs
  }
  await writer.putChunk(aborted)
}

/** Returns the time of a segment's newest message, or -1 if its time index does not tell. */
async function indexedMs ({ disk }: ArchiveIo, { directory, wallMs }: Request, base: Offset): Promise<number> {
  const index = await readTimeIndex(disk, directory, base).catch(() => undefined)
  return Math.min(index?.lastTimestamp ?? -1, wallMs)
}

/** An upload begins inside a segment if the last one ended early, or was made by a replica with other segments. */
export async function findStart ({ disk }: ArchiveIo, directory: string, { base, size }: LocalSegment, start: Offset) {
  if (start <= base) return { position: 0, base: base as number }
  const segment = new Segment(base, 0)
  segment.close(size)
  const found = await findBatch(disk, directory, segment, start)
  // A damaged index must not make the upload skip batches.
  return found.base <= start ? found : { position: 0, base }
}

/** Reads the intact batches that fit into `wanted` bytes, or one larger batch. Returns undefined if it is damaged. */
export async function readBatches (
  file: DiskFile,
  position: number,
  wanted: number,
  remaining: number,
  terms: readonly LeaderEpoch[] = []
) {
  const read = async (count: number): Promise<Uint8Array> => {
    const bytes = Buffer.allocUnsafeSlow(Math.min(count, remaining))
    return bytes.subarray(0, await readAt(file, bytes, position))
  }
  let bytes = await read(Math.max(wanted, batchHeaderBytes))
  if (bytes.length < batchHeaderBytes) return undefined
  const firstBytes = batchBytesOf(bytes, 0)
  if (firstBytes > bytes.length && firstBytes <= remaining) bytes = await read(firstBytes)
  const start = baseOffsetOf(bytes, 0) as Offset
  const { bytes: batches, end } = soundStart(bytes, { offset: start, end: Infinity, terms })
  return batches.length === 0 ? undefined : { start, end, batches }
}

/** An extent whose index cannot be read is not extended, so that it does not stop the uploads. */
async function extendedIndex (
  io: ArchiveIo,
  request: Request,
  writer: ExtentWriter
): Promise<ArchiveIndex | undefined> {
  const { folder, extended: extent, spanMs } = request
  if (extent === undefined || writer.newestMs - extent.begunMs > spanMs) return undefined
  const chunks = (await getIndex(io.store, folder, extent.index).catch(() => undefined))?.chunks
  return chunks !== undefined && chunks.length < archiveLimits.extendedChunks ? { row: extent, chunks } : undefined
}
