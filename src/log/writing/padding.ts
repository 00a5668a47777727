/**
 * The zeros with which a busy, unsynced log rounds its file up to whole units.
 *
 * Linux sizes the page cache's folios by the write that first touches them, and much of its work is per folio. Appends
 * of a few KiB thus pay for each page, whereas a padded write gets one folio for the whole unit.
 */
import { readAt, syncFile } from '../../disk/checked-file.ts'
import type { Disk } from '../../disk/disk.ts'

/** Simulations change these, because their logs are short and slow. */
export const paddingPace = {
  unitBytes: 64 * 1024,
  /** A slower log saves little, and the kernel would often write its zeros to the disk before batches replace them. */
  unitMsMax: 100
}
/** A longer write gets large folios by itself. */
const writeUnitsMax = 4

const roundedUp = (size: number): number => Math.ceil(size / paddingPace.unitBytes) * paddingPace.unitBytes

export class Padding {
  #unitBeganMs = -Infinity

  /** Returns the number of zeros to add to a write of the file's bytes from `start` to `end`. */
  bytesAfter (start: number, end: number, nowMs: number): number {
    if (end <= roundedUp(start)) return 0
    const { unitBytes, unitMsMax } = paddingPace
    const isBusy = start > unitBytes && nowMs - this.#unitBeganMs <= unitMsMax
    this.#unitBeganMs = nowMs
    return isBusy && end - start <= writeUnitsMax * unitBytes ? roundedUp(end) - end : 0
  }
}

/**
 * Whether exactly the padding follows the batches of a file, which end at `size`.
 * @throws if a sync fails, as it does when the kernel could not write batches that had replaced these zeros
 */
export async function isPadding (disk: Disk, path: string, size: number, tailBytes: number): Promise<boolean> {
  if (tailBytes === 0 || size <= paddingPace.unitBytes || size + tailBytes !== roundedUp(size)) return false
  const file = await disk.open(path, 'write')
  try {
    const tail = new Uint8Array(tailBytes)
    if (await readAt(file, tail, size) < tailBytes || tail.some(byte => byte !== 0)) return false
    await syncFile(file)
    return true
  } finally {
    await file.close()
  }
}
