/**
 * Wraps a disk for the files without which a full disk could not be freed: votes, the metadata log, and the snapshots
 * and checkpoints that deletions wait for. A change that finds the disk full borrows from the {@link Reserve} and is
 * repeated.
 */
import { writeAt } from './checked-file.ts'
import { type Disk, type DiskFile, errorCode } from './disk.ts'
import type { Loan } from './reserve.ts'

/** Asks the reserve for a loan. Returns whether the write is worth another attempt. */
export type Borrow = (loan: Loan) => Promise<boolean>

/** Is borrowed beyond the bytes of a write, for partial blocks and the file system's own records. */
const overheadBytes = 16 << 10
/** Enough for the whole reserve in loans of the largest size, if other writers take half of them. */
const attemptsMax = 32
/**
 * With this much free space, ENOSPC comes from a volume below the file system. The reserve cannot help then, and a
 * second write to the same blocks could be lost unnoticed.
 */
const freeBytesMax = 64 << 20

export function borrowingDisk (disk: Disk, folder: string, borrow: Borrow): Disk {
  const lacksSpace = async (error: unknown): Promise<boolean> =>
    errorCode(error) === 'EDQUOT' || (errorCode(error) === 'ENOSPC' && await disk.freeBytes(folder) < freeBytesMax)

  /** @param missingBytes  returns by how much the change has yet to enlarge its file */
  async function repeated<Result> (change: () => Promise<Result>, missingBytes = async () => 0): Promise<Result> {
    for (let attempt = 1;; attempt++) {
      try {
        return await change()
      } catch (error) {
        if (attempt === attemptsMax || !await lacksSpace(error)) throw error
        const loan = { neededBytes: await missingBytes(), spareBytes: attempt * overheadBytes }
        if (!await borrow(loan).catch(() => false)) throw error
      }
    }
  }

  const wrap = (file: DiskFile): DiskFile => ({
    path: file.path,
    write: (parts, position, sync, done) => {
      const kept = [...parts]
      const bytes = kept.reduce((sum, part) => sum + part.length, 0)
      repeated(
        () => writeAt(file, kept, position, sync),
        async () => Math.max(0, position + bytes - (await file.stat()).size)
      ).then(() => done(undefined, bytes), (error: Error) => done(error, 0))
    },
    writeNow: (parts, position) => file.writeNow(parts, position),
    reserveNow: (position, bytes) => file.reserveNow?.(position, bytes) === true,
    read: (into, position, done) => file.read(into, position, done),
    readNow: (into, position) => file.readNow(into, position),
    sync: done => file.sync(done),
    stat: () => file.stat(),
    truncate: size => file.truncate(size),
    close: () => file.close()
  })

  return {
    open: async (path, mode, options) =>
      mode === 'read'
        ? await disk.open(path, mode, options)
        : wrap(await repeated(() => disk.open(path, mode, options))),
    makeFolder: path => repeated(() => disk.makeFolder(path)),
    rename: (from, to) => repeated(() => disk.rename(from, to)),
    syncFolder: path => disk.syncFolder(path),
    setModified: (path, modifiedMs) => disk.setModified(path, modifiedMs),
    remove: path => disk.remove(path),
    removeFolder: path => disk.removeFolder(path),
    list: path => disk.list(path),
    stat: path => disk.stat(path),
    freeBytes: path => disk.freeBytes(path)
  }
}
