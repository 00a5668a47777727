/**
 * The disk interface, and the kinds of its errors. All file operations of the log go through {@link Disk}, which
 * real-disk.ts and memory-disk.ts implement. Methods named `…Now` run on the calling thread. All others complete later,
 * never inside the call.
 */
import type { OpenOperations } from './open-operations.ts'

/** A completion callback with the count of bytes read or written. Errors have Node's `code`; see {@link isDiskFull}. */
export type DiskDone = (error: Error | undefined, bytes: number) => void

export interface FileStat {
  readonly size: number
  /** The inode number. It distinguishes two files that had the same path, as long as either is open. */
  readonly id: number
  /** Set if the inode has too many bits for a number. `id` then has its low bits, and this is the nearest number. */
  readonly roundedId?: number
  /** The device that holds the file. `id` is unique only within it. */
  readonly device?: number
  /** The time of the last write, in milliseconds since 1970. */
  readonly modifiedMs: number
  /** The time of its creation, if the file system records that. */
  readonly createdMs?: number
}

export interface DiskFile {
  readonly path: string
  /** The operating system's descriptor, if the file has one. It is valid until `close` is called. */
  readonly fd?: number
  /** Writes all parts to the page cache, on this thread. @throws on any failure; some bytes may have been written */
  writeNow(parts: readonly Uint8Array[], position: number): void
  /** Like `writeNow`, but the parts are then durable. Returns false, and writes nothing, if it cannot do that now. */
  writeSyncedNow?(parts: readonly Uint8Array[], position: number): boolean
  /**
   * Extends the file, which ends at `position`, with zeros whose space is reserved but not written. It runs on this
   * thread. Returns false if the disk is full or cannot do that.
   */
  reserveNow?(position: number, bytes: number): boolean
  /**
   * Writes all parts. With `sync` they are durable on completion. A file allows only one write at a time. The parts'
   * bytes must not change until completion, but the array itself may. After an error some bytes may have been written.
   */
  write(parts: readonly Uint8Array[], position: number, sync: boolean, done: DiskDone): void
  /** Fills the buffer, or less at the end of the file. The caller must not use the buffer until the read completes. */
  read(into: Uint8Array, position: number, done: DiskDone): void
  /** Like `read`, but on this thread, for small reads that are known to hit the page cache. @throws on failure */
  readNow(into: Uint8Array, position: number): number
  /** Makes everything written so far durable. After an error, the state of all previously unsynced data is unknown. */
  sync(done: DiskDone): void
  stat(): Promise<FileStat>
  /** Truncates the file to `size`, or extends it with zeros. The change is not synced. */
  truncate(size: number): Promise<void>
  /** Waits for the operations in flight, then closes the file. Call it only once, even if it fails. */
  close(): Promise<void>
}

export interface OpenOptions {
  /**
   * Lets synced writes bypass the page cache, which saves CPU time for data that is rarely read. It takes effect for as
   * long as the file system accepts the alignment of each write's memory, position and length.
   */
  readonly isDirect?: boolean
  /**
   * For a file that is closed again after a few operations. Only a few of these are open at a time, so that thousands
   * of logs cannot use up the descriptors together. Meanwhile its user must open no other, and sync no folder.
   */
  readonly isBrief?: boolean
  /** For a file whose every write is synced. Where the system allows it, a write and its sync are one operation. */
  readonly isSynced?: boolean
  /** For the few files that many partitions wait for: their writes do not queue behind those of single logs. */
  readonly isUrgent?: boolean
  /** For a file that stays open between reads: called when it must be closed soon. See {@link KeptFiles}. */
  readonly onWanted?: () => void
}

export const briefly: OpenOptions = { isBrief: true }

export interface Disk {
  /**
   * The operations in flight; absent if the disk cannot stall. Waiting for a quota does not count, because a long queue
   * of quick operations means a busy broker, not a broken disk.
   */
  readonly operations?: OpenOperations | undefined
  /**
   * Tells the disk how long this thread's event loop turns take. A slot completes only one operation in a turn, however
   * quick the disk is, so a thread with long turns gets more slots.
   */
  followTurns?(turnMs: number): void
  /** Opens a file. Mode 'read' throws ENOENT if the file is missing. Mode 'write' creates it, and also allows reads. */
  open(path: string, mode: 'read' | 'write', options?: OpenOptions): Promise<DiskFile>
  /** Creates a folder and any missing parents. Only the creation of the parents is synced to disk. */
  makeFolder(path: string): Promise<void>
  /** Makes creations, renames and removals in this folder durable, where the system has a way to do so. */
  syncFolder(path: string): Promise<void>
  /** Returns the sorted names in the folder, or an empty list if it is missing. */
  list(path: string): Promise<string[]>
  /** Returns undefined if there is no such file. */
  stat(path: string): Promise<FileStat | undefined>
  /**
   * Atomically renames a file, or a folder with its contents. Windows needs the replaced file and the folder's files
   * to be closed first, except those opened with `onWanted`.
   * @throws ENOENT
   */
  rename(from: string, to: string): Promise<void>
  /** Sets the time of a file's last write, in milliseconds since 1970, if the file system allows it. @throws ENOENT */
  setModified(path: string, modifiedMs: number): Promise<void>
  /** Removes a file. A missing file is not an error. */
  remove(path: string): Promise<void>
  /** Removes a folder with its contents. A missing folder is not an error. */
  removeFolder(path: string): Promise<void>
  /** Returns the free space that is available to this process. */
  freeBytes(path: string): Promise<number>
  /** Returns the used and free space. A disk without a fixed size lacks this method. */
  usage?(path: string): Promise<DiskUsage>
}

/** A disk's used and free space. As in `df`, space reserved for privileged processes counts as neither. */
export interface DiskUsage {
  readonly usedBytes: number
  readonly freeBytes: number
}

/** Returns the code of a system error. It avoids `instanceof`, because under Jest such errors are of another realm. */
export function errorCode (error: unknown): string | undefined {
  return (error as NodeJS.ErrnoException | null | undefined)?.code
}

/** Lends an open file to `use`, and closes it afterwards, also if `use` fails. */
export async function withFile<Result> (file: DiskFile, use: (file: DiskFile) => Promise<Result>): Promise<Result> {
  try {
    return await use(file)
  } finally {
    await file.close()
  }
}

/** Returns whether the error means a lack of space or quota, which ends when space is freed. */
export function isDiskFull (error: unknown): boolean {
  const code = errorCode(error)
  return code === 'ENOSPC' || code === 'EDQUOT'
}

/** Swallows a disk-full error and rethrows any other. It is for writing files that the broker can do without. */
export function ignoreDiskFull (error: unknown): void {
  if (!isDiskFull(error)) throw error
}

/** For the sync of a folder above the broker's own, which fails without permission to read that folder. */
export function ignoreUnreadable (error: unknown): void {
  if (errorCode(error) !== 'EACCES') throw error
}

/** Whether the process or the system has no file descriptor left. */
export function isOutOfDescriptors (error: unknown): boolean {
  const code = errorCode(error)
  return code === 'EMFILE' || code === 'ENFILE'
}

export function isMissing (error: unknown): boolean {
  return errorCode(error) === 'ENOENT'
}

/** Swallows the error of a missing file or folder, and rethrows any other. */
export function ignoreMissing (error: unknown): undefined {
  if (!isMissing(error)) throw error
}

export const privateModes = { file: 0o600, folder: 0o700 }
