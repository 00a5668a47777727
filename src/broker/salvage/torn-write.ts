/**
 * Recognizes a write of which a power cut has left only later parts. It was never acknowledged, and its batches may
 * depend on the missing ones, so a salvage ends the log there, as the broker's next start would.
 */
import type { Offset } from '../../base/ids.ts'
import { readAt } from '../../disk/checked-file.ts'
import { type Disk, errorCode } from '../../disk/disk.ts'
import type { FoundCheckpoint } from '../../log/recovery/checkpoint.ts'
import { walkValidBatches } from '../../log/recovery/scan.ts'
import { segmentPath } from '../../log/segments/segment.ts'
import { groupBytesMax } from '../../log/writing/appender.ts'
import { nextOffsetOf } from '../../record/record-batch.ts'

/** What was never written reads as zeros. It can be less than a sector, which a write may share with the one before. */
const unwritten = Buffer.alloc(32)

/**
 * Returns the offset at which the log is torn, if intact batches follow it.
 * @param base  that of the newest segment
 */
export async function findTear (
  disk: Disk,
  directory: string,
  base: Offset | undefined,
  checkpoint: FoundCheckpoint | undefined
): Promise<Offset | undefined> {
  if (base === undefined || checkpoint?.state.ordered !== true || checkpoint.sameBoot) return undefined
  const [{ trusted }, path] = [checkpoint, segmentPath(directory, base, 'log')]
  if (trusted.segmentBase > base) return undefined
  let [end, offset] = trusted.segmentBase === base ? [trusted.segmentSize, trusted.offset] : [0, base]
  let first: { readonly offset: Offset, readonly position: number, readonly bytes: number } | undefined
  try {
    await walkValidBatches(disk, path, end, offset, (batch, position) => {
      if (position > end) first ??= { offset, position: end, bytes: position - end }
      end = position + batch.length
      offset = nextOffsetOf(batch, 0) as Offset
      return offset
    })
    if (first === undefined || end - first.position > groupBytesMax) return undefined
    const [skipped, file] = [Buffer.alloc(first.bytes), await disk.open(path, 'read')]
    await readAt(file, skipped, first.position).finally(() => file.close())
    return skipped.includes(unwritten) ? first.offset : undefined
  } catch (error) {
    if (errorCode(error) !== 'EIO') throw error
    return undefined
  }
}
