/**
 * Protects the objects of a partition that has begun again with an empty log. Their offsets reveal them only until the
 * new log has grown past them, so its first upload compares a stored batch with the local one at the same offset.
 */
import type { Offset } from '../../base/ids.ts'
import { baseOffsetOf, crcOf, isHidden, nextOffsetOf } from '../../protocol/record/record-batch.ts'
import { segmentPath } from '../log/segments/segment.ts'
import { unlessUnusable } from '../objects/backup-error.ts'
import { batchesOf, intactStart } from '../objects/batches.ts'
import { EndMarks } from '../objects/end-marks.ts'
import { ArchiveError, type ArchiveIo } from './archive-io.ts'
import { listOffsets } from './comparison.ts'
import type { ArchiveRequests } from './requests.ts'
import { findStart, readBatches } from './upload.ts'

type Request = ArchiveRequests['upload']

/** Later chunks are tried only in place of damaged ones. */
const chunksMax = 4

/** Suspends removal and returns true if the store has other messages. Those of an interrupted upload are the log's. */
export async function protectForgotten (io: ArchiveIo, request: Request): Promise<boolean> {
  const { folder, start, segments } = request
  const listed = await listOffsets(io.store, folder, 0, Number.MAX_SAFE_INTEGER)
  const shared = listed.filter(one => !one.isIndex && one.end > start && one.start < (segments.at(-1)?.end ?? 0))
  for (const chunk of shared.slice(0, chunksMax)) {
    const bytes = await io.store.get(folder + chunk.name).catch(unlessUnusable)
    if (bytes === undefined || baseOffsetOf(bytes, 0) !== chunk.start) continue
    const stored = batchesOf(bytes.subarray(0, intactStart(bytes).bytes))
      .find(batch => !isHidden(batch, 0) && baseOffsetOf(batch, 0) >= start)
    const local = stored && await localBatchAt(io, request, baseOffsetOf(stored, 0) as Offset)
    if (local === undefined) continue
    if (baseOffsetOf(local, 0) === baseOffsetOf(stored!, 0) && crcOf(local, 0) === crcOf(stored!, 0)) return false
    await new EndMarks(io.store, '', []).add(folder, 'foreign', listed.reduce((max, { end }) => Math.max(max, end), 0))
    return true
  }
  return false
}

/** Returns undefined if the upload's segments end before the offset. */
async function localBatchAt (io: ArchiveIo, { directory, segments }: Request, offset: Offset) {
  const segment = segments.find(({ end }) => end > offset)
  if (segment === undefined) return undefined
  let { position } = await findStart(io, directory, segment, offset)
  const file = await io.disk.open(segmentPath(directory, segment.base, 'log'), 'read')
  try {
    for (;;) {
      const read = await readBatches(file, position, 1 << 20, segment.size - position)
      if (read === undefined) throw new ArchiveError('local', `${file.path} is damaged before offset ${offset + 1}`)
      if (read.end > offset) return batchesOf(read.batches).find(batch => nextOffsetOf(batch, 0) > offset)
      position += read.batches.length
    }
  } finally {
    await file.close()
  }
}
