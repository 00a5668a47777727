/**
 * Pads the unsynced writes of a busy log with zeros, so that its file grows in whole units of 64 KiB.
 *
 * Linux caches files in folios (groups of pages), sized by the write that first touches them, and much of its work is
 * per folio. Appends of a few KiB create a folio per page, whereas a padded write creates one for the whole unit.
 *
 * `fallocate`, units of 256 KiB, and padding writes of 1 MB gave no gain. After a power loss, padding may stand where
 * batches were, so only after a kill is it no sign of a loss.
 */
import { readAt, syncFile } from '../../disk/checked-file.ts'
import { type Disk, withFile } from '../../disk/disk.ts'

/** The settings for padding writes with zeros. Simulations change them, because their logs are short and slow. */
export const paddingTuning = {
  unitBytes: 64 * 1024,
  /**
   * A log is padded only if it grows by `unitBytes` within this time. A slower log would gain little, and the kernel
   * would often write the zeros to disk before real data replaces them.
   */
  unitMsMax: 100,
  /** The same for a journaled log, which gains more, because it can defer the writes that replace the zeros. */
  journaledUnitMsMax: 60_000
}
/** Writes of more than this many `unitBytes` need no padding, because the kernel caches them in large chunks anyway. */
const writeUnitsMax = 4

const roundedUp = (size: number): number => Math.ceil(size / paddingTuning.unitBytes) * paddingTuning.unitBytes

export class Padding {
  #unitBeganMs = -Infinity

  /** Returns the number of zeros to add to a write of the file's bytes from `start` to `end`. */
  bytesAfter (start: number, end: number, nowMs: number, unitMsMax = paddingTuning.unitMsMax): number {
    if (end <= roundedUp(start)) return 0
    const { unitBytes } = paddingTuning
    const isBusy = start > unitBytes && nowMs - this.#unitBeganMs <= unitMsMax
    this.#unitBeganMs = nowMs
    return isBusy && end - start <= writeUnitsMax * unitBytes ? roundedUp(end) - end : 0
  }
}

/**
 * Whether the file's last `tailBytes`, after the batches that end at `size`, are exactly the zeros of padding.
 * @throws if syncing the file fails, because the zeros may then be where the kernel failed to write batches
 */
export async function isPadding (disk: Disk, path: string, size: number, tailBytes: number): Promise<boolean> {
  if (tailBytes === 0 || size <= paddingTuning.unitBytes || size + tailBytes !== roundedUp(size)) return false
  return await withFile(await disk.open(path, 'write'), async file => {
    const tail = new Uint8Array(tailBytes)
    if (await readAt(file, tail, size) < tailBytes || tail.some(byte => byte !== 0)) return false
    await syncFile(file)
    return true
  })
}
