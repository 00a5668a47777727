/**
 * Recognizes a write of which a power cut has left only later parts. It was never acknowledged, and its batches may
 * depend on the missing ones, so a salvage ends the log there, as the broker's next start would.
 *
 * Only a zeroed sector or end of a batch counts as a tear, and only after the checkpoint and the snapshot, within the
 * last 4 MiB, and under `log.flush: always`.
 */
import type { Range } from '../../storage/objects/batches.ts'
import type { Offset } from '../../base/ids.ts'
import { readAt } from '../../storage/disk/checked-file.ts'
import { type Disk, errorCode } from '../../storage/disk/disk.ts'
import type { FoundCheckpoint } from '../../storage/log/recovery/checkpoint.ts'
import { walkValidBatches } from '../../storage/log/recovery/scan.ts'
import { segmentPath } from '../../storage/log/segments/segment.ts'
import { groupBytesMax } from '../../storage/log/writing/appender.ts'
import { nextOffsetOf } from '../../protocol/record/record-batch.ts'

const sectorBytes = 512
/** A batch begins with its offset, whose first bytes are zeros even if it is intact. */
const offsetBytes = 8
const tailBytes = 32

/**
 * Returns the offsets from the tear to the end of the intact batches after it, if there are any.
 * @param base  that of the newest segment
 * @param snapshotOffset  a snapshot covers only durable batches, so zeros below it are damage
 */
export async function findTear (
  disk: Disk,
  directory: string,
  base: Offset | undefined,
  checkpoint: FoundCheckpoint | undefined,
  snapshotOffset = 0
): Promise<Range | undefined> {
  if (base === undefined || checkpoint?.state.ordered !== true || checkpoint.sameBoot) return undefined
  const { trusted } = checkpoint
  const path = segmentPath(directory, base, 'log')
  if (trusted.segmentBase > base) return undefined
  let [end, offset] = trusted.segmentBase === base ? [trusted.segmentSize, trusted.offset] : [0, base]
  let first: { readonly offset: Offset, readonly position: number, readonly bytes: number } | undefined
  try {
    await walkValidBatches(disk, path, end, offset, (batch, position) => {
      if (position > end && offset >= snapshotOffset) first ??= { offset, position: end, bytes: position - end }
      end = position + batch.length
      offset = nextOffsetOf(batch, 0) as Offset
      return offset
    })
    if (first === undefined || end - first.position > groupBytesMax) return undefined
    const skipped = Buffer.alloc(first.bytes)
    const file = await disk.open(path, 'read')
    await readAt(file, skipped, first.position).finally(() => file.close())
    return lacksSector(skipped, first.position) ? { start: first.offset, end: offset } : undefined
  } catch (error) {
    if (errorCode(error) !== 'EIO') throw error
    return undefined
  }
}

/**
 * A sector that was never written reads as zeros, apart from what it shares with the previous write. Zeros directly
 * before the next batch count too, so that this need not assume that the buffers of one write arrive together.
 */
function lacksSector (bytes: Buffer, position: number): boolean {
  const head = bytes.subarray(0, Math.max(offsetBytes, sectorBytes - position % sectorBytes))
  return [head, bytes.subarray(-tailBytes)].some(part => part.every(byte => byte === 0)) ||
    bytes.includes(Buffer.alloc(sectorBytes - offsetBytes))
}
