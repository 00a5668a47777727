/**
 * Tries on a scratch file what logs need of a file system, so that an unfit one is refused before it holds data.
 *
 * A file must also keep its inode, by which readers tell a segment from its compacted copy.
 */
import { join } from 'node:path'
import { cryptoRandom, uuidHex } from '../../base/prng.ts'
import { syncFile, writeAt } from './checked-file.ts'
import { type Disk, errorCode } from './disk.ts'
import { isUnsupported } from './systems.ts'

/** @throws Error  with a sentence that names what the file system lacks, or the system's error for any other failure */
export async function probeFolder (disk: Disk, folder: string): Promise<void> {
  const unfit = (lack: string): Error =>
    new Error(`data_dir ${folder} cannot be used: its file system ${lack}; choose a folder on another disk`)
  const attempt = async (action: string, work: Promise<void>): Promise<void> =>
    await work.catch((error: unknown) => {
      const code = errorCode(error)
      throw isUnsupported(error) || code === 'EPERM' ? unfit(`cannot ${action} (${code})`) : error
    })
  const path = join(folder, `probe-${uuidHex(cryptoRandom)}`)
  const renamed = `${path}.renamed`
  const file = await disk.open(path, 'write')
  try {
    let id: number
    try {
      id = (await file.stat()).id
      await attempt('write at a given position of a file', writeAt(file, [new Uint8Array(2)], 1, false))
      await attempt('shorten a file', file.truncate(1))
      await attempt('sync a file', syncFile(file))
    } finally {
      await file.close()
    }
    await attempt('rename a file', disk.rename(path, renamed))
    // Readers tell a segment from its compacted copy by this number.
    if ((await disk.stat(renamed))?.id !== id) throw unfit("changes a file's inode number, as FAT and exFAT may")
  } finally {
    await Promise.allSettled([disk.remove(path), disk.remove(renamed)])
  }
}
