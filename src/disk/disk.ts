/**
 * The disk interface. All file operations of the log go through {@link Disk}, and {@link RealDisk} implements them with
 * node:fs.
 *
 * Methods named `…Now` run on the calling thread. All others run in libuv's pool and complete later, never inside the
 * call. All threads of the process share that pool, so syncs, cold reads and other operations have separate quotas: one
 * slow disk or many readers must not take every slot. Operations without a slot wait in order. Each log has at most one
 * group write, one sync and a few small jobs in flight, so the number of logs and of admitted reads bounds the queues.
 */
import fs from 'node:fs'
import { dirname } from 'node:path'
import { type Cohort, OpenOperations } from './open-operations.ts'
import type { SpareHolder } from './spare-files.ts'
import { assert } from '../base/assert.ts'
import { realTimers } from '../base/host/real-timers.ts'
import { KeptFiles, whenFree } from './busy-paths.ts'
import { Descriptors } from './descriptors.ts'
import { errorCode } from './errors.ts'
import { IoQuota, type IoJob } from './io-quota.ts'
import { blockBytesOf, ifFoldersSync, isLinux, isUnsupported, isWindows } from './systems.ts'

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

export { errorCode }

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

const usualModes = { file: 0o644, folder: 0o777 }
export const privateModes = { file: 0o600, folder: 0o700 }

/** How often to try opening a file while no file descriptor is free. The attempts last two seconds in total. */
const descriptorAttemptsMax = 100
const descriptorRetryMs = 20

function stuckWrite (path: string): Error {
  return Object.assign(new Error(`no progress writing ${path}`), { code: 'EIO' })
}

/** Returns the parts without their first `written` bytes, which is the remainder after a partial write. */
function restOf (parts: readonly Uint8Array[], written: number): Uint8Array[] {
  const rest: Uint8Array[] = []
  for (const part of parts) {
    if (written >= part.length) written -= part.length
    else {
      rest.push(part.subarray(written))
      written = 0
    }
  }
  return rest
}

function lengthOf (parts: readonly Uint8Array[]): number {
  let bytes = 0
  for (let i = 0; i < parts.length; i++) bytes += parts[i]!.length
  return bytes
}

/** The inodes of NTFS have 64 bits. Rounded to a number, those of neighbouring files can be equal. */
const exact = { bigint: true } as const

const millisecondsOf = (ns: bigint): number => Number(ns / 1_000_000_000n) * 1000 + Number(ns % 1_000_000_000n) / 1e6

function statOf ({ size, ino, dev, mtimeNs, birthtimeNs }: fs.BigIntStats): FileStat {
  const id = BigInt.asUintN(53, ino)
  return {
    size: Number(size),
    id: Number(id),
    ...id !== ino && { roundedId: Number(BigInt.asUintN(64, ino)) },
    device: Number(dev),
    modifiedMs: millisecondsOf(mtimeNs),
    createdMs: millisecondsOf(birthtimeNs)
  }
}

/** How many syncs, reads and other disk operations one thread may have in libuv's thread pool at a time. */
export interface DiskQuotas {
  readonly syncsMax: number
  readonly readsMax: number
  readonly restMax: number
}

/**
 * Divides libuv's `poolSize` slots among `threads`. Of a thread's share, half is for syncs and three eighths are for
 * reads. The other operations are short and may take half too, because a slot completes only one in each event loop
 * turn, and opening a log takes dozens. One thread may do all the I/O, so each share is at least eight slots, or half
 * the pool if that is less. The excess waits in libuv's queue.
 */
export function diskQuotas (poolSize: number, threads: number): DiskQuotas {
  const slots = Math.max(poolSize / threads, Math.min(8, poolSize / 2))
  return {
    syncsMax: Math.max(1, Math.floor(slots / 2)),
    readsMax: Math.max(1, Math.floor(slots * 3 / 8)),
    restMax: Math.max(1, Math.floor(slots / 2))
  }
}

/** The quotas suit turns up to this length, and are multiplied for longer ones. */
const slotTurnMs = 4
const slotFactorMax = 8

interface Quotas {
  readonly syncs: IoQuota
  readonly reads: IoQuota
  readonly rest: IoQuota
  readonly operations: OpenOperations
}

type NodeDone<T> = (error: NodeJS.ErrnoException | null, value: T) => void

/** Runs one callback-style operation of node:fs under the quota. */
function underQuota<T> (quota: IoQuota, start: (done: NodeDone<T>) => void, isLong = false): Promise<T> {
  return new Promise((resolve, reject) => {
    quota.run({
      isLong,
      start: cohort => {
        start((error, value) => {
          quota.release(cohort)
          if (error === null || error === undefined) resolve(value)
          else reject(error)
        })
      }
    })
  })
}

class ReadJob implements IoJob {
  readonly #file: RealFile
  readonly #into: Uint8Array
  readonly #position: number
  readonly #done: DiskDone
  #bytes = 0
  #cohort: Cohort | undefined

  constructor (file: RealFile, into: Uint8Array, position: number, done: DiskDone) {
    this.#file = file
    this.#into = into
    this.#position = position
    this.#done = done
  }

  start (cohort = this.#cohort): void {
    this.#cohort = cohort
    fs.read(
      this.#file.fd,
      this.#into,
      this.#bytes,
      this.#into.length - this.#bytes,
      this.#position + this.#bytes,
      this.#onRead
    )
  }

  readonly #onRead = (error: NodeJS.ErrnoException | null, bytes: number): void => {
    if (error === null) {
      this.#bytes += bytes
      if (bytes > 0 && this.#bytes < this.#into.length) return this.start()
    }
    this.#file.endOf(this.#file.quotas.reads, this.#cohort)
    this.#done(error ?? undefined, this.#bytes)
  }
}

class RealFile implements DiskFile, IoJob, SpareHolder {
  readonly path: string
  readonly fd: number
  readonly quotas: Quotas
  readonly isUrgent: boolean
  readonly #descriptors: Descriptors
  /** A second descriptor, opened with O_DSYNC, so that a write and its sync take one thread pool task, not two. */
  #syncFd = -1
  /**
   * Whether the current synced write is a plain write followed by fdatasync, instead of an O_DSYNC write. It is if
   * descriptors are scarce, and where O_DSYNC is missing (Windows) or does not flush the disk's cache (macOS).
   */
  #syncsSeparately = false
  #mayOpenSyncFd: boolean
  #isDirect: boolean
  #inFlight = 0
  #whenIdle: (() => void) | undefined
  #parts: readonly Uint8Array[] = []
  #position = 0
  #written = 0
  #left = 0
  #sync = false
  #cohort: Cohort | undefined
  #done: DiskDone | undefined
  #closed: Promise<void> | undefined
  onClose: (() => void) | undefined
  onClosed: (() => void) | undefined

  constructor (
    path: string,
    fd: number,
    quotas: Quotas,
    descriptors: Descriptors,
    { isDirect = false, isBrief = false, isUrgent = false }
  ) {
    this.isUrgent = isUrgent
    this.#mayOpenSyncFd = isLinux && !isBrief
    this.#isDirect = isDirect
    this.path = path
    this.fd = fd
    this.quotas = quotas
    this.#descriptors = descriptors
  }

  writeNow (parts: readonly Uint8Array[], position: number): void {
    this.quotas.operations.onBlocking(true)
    try {
      let rest = parts
      for (let left = lengthOf(parts); left > 0;) {
        const written = rest.length === 1
          ? fs.writeSync(this.fd, rest[0]!, 0, rest[0]!.length, position)
          : fs.writevSync(this.fd, rest, position)
        if (written === 0) throw stuckWrite(this.path)
        left -= written
        position += written
        if (left > 0) rest = restOf(rest, written)
      }
    } finally {
      this.quotas.operations.onBlocking(false)
    }
  }

  write (parts: readonly Uint8Array[], position: number, sync: boolean, done: DiskDone): void {
    assert(this.#done === undefined, 'one write of a file at a time')
    this.#parts = parts
    this.#position = position
    this.#written = 0
    this.#left = lengthOf(parts)
    this.#sync = sync
    this.#syncsSeparately = !(sync && this.#mayOpenSyncFd && (this.#isDirect || this.#descriptors.spares.use(this)))
    this.#done = done
    this.#inFlight++
    this.quotas.syncs.run(this)
  }

  /** Starts or continues the write. It is called once `quotas.syncs`, a concurrency limit, has admitted it. */
  start (cohort = this.#cohort): void {
    this.#cohort = cohort
    if (this.#sync && this.#syncFd < 0 && !this.#syncsSeparately) {
      const { O_WRONLY, O_DSYNC, O_DIRECT } = fs.constants
      fs.open(this.path, O_WRONLY | O_DSYNC | (this.#isDirect ? O_DIRECT : 0), this.#onSyncFd)
      return
    }
    const fd = this.#sync && !this.#syncsSeparately ? this.#syncFd : this.fd
    const parts = this.#parts
    if (parts.length === 1) fs.write(fd, parts[0]!, 0, parts[0]!.length, this.#position, this.#onWritten)
    else fs.writev(fd, parts, this.#position, this.#onWritten)
  }

  readonly #onSyncFd = (error: NodeJS.ErrnoException | null, fd: number): void => {
    if (error !== null && !isOutOfDescriptors(error)) return this.#fail(error)
    if (error === null && this.#descriptors.shortageAt(fd) === undefined) this.#syncFd = fd
    else {
      this.#syncsSeparately = true
      this.#mayOpenSyncFd = false
      if (error === null) return fs.close(fd, () => this.start())
    }
    this.start()
  }

  closeSpare (): boolean {
    if (this.#done !== undefined) return false
    // Every write through this descriptor has reported its own outcome, so closing it has nothing to report.
    if (this.#syncFd >= 0) fs.close(this.#syncFd, () => {})
    this.#syncFd = -1
    return true
  }

  readonly #onWritten = (error: NodeJS.ErrnoException | null, written: number): void => {
    if (error !== null) return this.#fail(error)
    this.#written += written
    this.#left -= written
    if (this.#left === 0) {
      if (this.#sync && this.#syncsSeparately) fs.fdatasync(this.fd, error => this.#finish(error ?? undefined))
      else this.#finish(undefined)
      return
    }
    if (written === 0) return this.#finish(stuckWrite(this.path))
    this.#position += written
    this.#parts = restOf(this.#parts, written)
    this.start()
  }

  /** Handles a failed write. If direct I/O was unsupported or misaligned (EINVAL), retries with normal I/O. */
  #fail (error: NodeJS.ErrnoException): void {
    if (!this.#isDirect || error.code !== 'EINVAL') return this.#finish(error)
    const fd = this.#syncFd
    this.#isDirect = false
    this.#syncFd = -1
    if (fd < 0) this.start()
    else fs.close(fd, () => this.start())
  }

  #finish (error: Error | undefined): void {
    const done = this.#done!
    this.#done = undefined
    this.#parts = []
    this.endOf(this.quotas.syncs, this.#cohort)
    done(error, this.#written)
  }

  read (into: Uint8Array, position: number, done: DiskDone): void {
    this.#inFlight++
    this.quotas.reads.run(new ReadJob(this, into, position, done))
  }

  readNow (into: Uint8Array, position: number): number {
    this.quotas.operations.onBlocking(true)
    try {
      let read = 0
      while (read < into.length) {
        const bytes = fs.readSync(this.fd, into, read, into.length - read, position + read)
        if (bytes === 0) break
        read += bytes
      }
      return read
    } finally {
      this.quotas.operations.onBlocking(false)
    }
  }

  sync (done: DiskDone): void {
    this.#inFlight++
    this.quotas.syncs.run({
      start: cohort => {
        fs.fdatasync(this.fd, error => {
          this.endOf(this.quotas.syncs, cohort)
          done(error ?? undefined, 0)
        })
      }
    })
  }

  async stat (): Promise<FileStat> {
    return statOf(await underQuota<fs.BigIntStats>(this.quotas.rest, done => fs.fstat(this.fd, exact, done)))
  }

  async truncate (size: number): Promise<void> {
    await underQuota<void>(this.quotas.rest, done => fs.ftruncate(this.fd, size, error => done(error, undefined)))
  }

  /** Completes one operation: releases its slot, and resumes a waiting `close` if it was the last one in flight. */
  endOf (quota: IoQuota, cohort: Cohort | undefined): void {
    quota.release(cohort)
    if (--this.#inFlight === 0) this.#whenIdle?.()
  }

  /**
   * Closes the file only once, however often it is called, because its descriptor numbers may be reused by other files.
   */
  close (): Promise<void> {
    this.#closed ??= this.#close().finally(this.onClosed)
    return this.#closed
  }

  async #close (): Promise<void> {
    this.onClose?.()
    this.#descriptors.spares.release(this)
    if (this.#inFlight > 0) {
      await new Promise<void>(resolve => {
        this.#whenIdle = resolve
      })
    }
    for (const fd of [this.fd, this.#syncFd]) {
      if (fd >= 0) {
        await underQuota<void>(this.quotas.rest, done => fs.close(fd, error => done(error ?? null, undefined)))
      }
    }
  }
}

const keptFiles = new KeptFiles()

export class RealDisk implements Disk {
  readonly operations = new OpenOperations()
  readonly #quotas: Quotas
  readonly #descriptors: Descriptors
  readonly #briefFiles: IoQuota
  readonly #modes: typeof privateModes
  readonly #allowsDirect: boolean

  /** `isPrivate` limits new files and folders to their owner. `allowsDirect` lets writes bypass the page cache. */
  constructor (
    quotas: DiskQuotas = diskQuotas(4, 1),
    descriptors = new Descriptors(Infinity),
    { isPrivate = false, allowsDirect = false } = {}
  ) {
    this.#briefFiles = new IoQuota(descriptors.briefMax)
    this.#allowsDirect = allowsDirect
    this.#modes = isPrivate ? privateModes : usualModes
    this.#descriptors = descriptors
    this.#quotas = {
      syncs: new IoQuota(quotas.syncsMax, this.operations),
      reads: new IoQuota(quotas.readsMax, this.operations),
      rest: new IoQuota(quotas.restMax, this.operations),
      operations: this.operations
    }
  }

  followTurns (turnMs: number): void {
    const factor = Math.min(1 + Math.floor(turnMs / slotTurnMs), slotFactorMax)
    const { syncs, reads, rest } = this.#quotas
    for (const quota of [syncs, reads, rest]) quota.scale(factor)
  }

  async open (path: string, mode: 'read' | 'write', options?: OpenOptions): Promise<DiskFile> {
    const flags = mode === 'read' ? fs.constants.O_RDONLY : fs.constants.O_RDWR | fs.constants.O_CREAT
    const isDirect = this.#allowsDirect && options?.isDirect === true
    const isBrief = options?.isBrief === true
    const onClose = isBrief
      ? await this.#admitBrief()
      : options?.onWanted && await keptFiles.keep(path, options.onWanted)
    try {
      const file = new RealFile(path, await this.#open(path, flags), this.#quotas, this.#descriptors, {
        ...options,
        isDirect
      })
      if (isBrief) file.onClosed = onClose
      else file.onClose = onClose
      return file
    } catch (error) {
      onClose?.()
      throw error
    }
  }

  /** Waits until one more file may be opened briefly. Returns the function to call when it is closed. */
  #admitBrief (): Promise<() => void> {
    return new Promise(resolve => this.#briefFiles.run({ start: () => resolve(() => this.#briefFiles.release()) }))
  }

  async makeFolder (path: string): Promise<void> {
    // Create one folder at a time, because Node's `recursive` option loops for ever on paths below /proc.
    try {
      return await this.#makeOneFolder(path)
    } catch (error) {
      if (!isMissing(error) || dirname(path) === path) throw error
    }
    await this.makeFolder(dirname(path))
    await this.#makeOneFolder(path)
    // Make the new parent folder durable.
    await this.syncFolder(dirname(dirname(path))).catch(ignoreUnreadable)
  }

  async #makeOneFolder (path: string): Promise<void> {
    try {
      await this.#rest<void>(done => fs.mkdir(path, this.#modes.folder, error => done(error, undefined)))
    } catch (error) {
      // An existing folder does not always give EEXIST: for the root of a drive, Windows reports EPERM.
      const found = await this.#rest<fs.Stats>(done => fs.stat(path, done)).catch(() => undefined)
      if (found?.isDirectory() !== true) throw error
    }
  }

  async syncFolder (path: string): Promise<void> {
    const release = await this.#admitBrief()
    await ifFoldersSync(async () => {
      const fd = await this.#open(path, fs.constants.O_RDONLY)
      try {
        await underQuota<void>(this.#quotas.syncs, done => fs.fsync(fd, error => done(error, undefined)))
      } finally {
        await this.#rest<void>(done => fs.close(fd, error => done(error ?? null, undefined)))
      }
    }).finally(release)
  }

  async list (path: string): Promise<string[]> {
    try {
      return (await this.#rest<string[]>(done => fs.readdir(path, done))).sort()
    } catch (error) {
      if (isMissing(error)) return []
      throw error
    }
  }

  async stat (path: string): Promise<FileStat | undefined> {
    try {
      return statOf(await this.#lookUp<fs.BigIntStats>(path, done => fs.stat(path, exact, done)))
    } catch (error) {
      if (isMissing(error)) return undefined
      throw error
    }
  }

  async rename (from: string, to: string): Promise<void> {
    await this.#whenFree<void>([from, to], done => fs.rename(from, to, error => done(error, undefined)))
  }

  async setModified (path: string, modifiedMs: number): Promise<void> {
    const seconds = modifiedMs / 1000
    await this.#rest<void>(done => fs.utimes(path, seconds, seconds, error => done(error, undefined))).catch(error => {
      // Only a file's owner may set its time, and on exFAT and SMB all files belong to the user named in the mount.
      if (!isUnsupported(error) && errorCode(error) !== 'EPERM') throw error
    })
  }

  async remove (path: string): Promise<void> {
    await this.#whenFree<void>(
      [path],
      done => fs.unlink(path, error => done(isMissing(error) ? null : error, undefined))
    )
  }

  async removeFolder (path: string): Promise<void> {
    const options = { force: true, recursive: true }
    const start = (done: NodeDone<void>): void => fs.rm(path, options, error => done(error, undefined))
    await whenFree([path], () => underQuota(this.#quotas.rest, start, true))
  }

  async freeBytes (path: string): Promise<number> {
    return (await this.usage(path)).freeBytes
  }

  async usage (path: string): Promise<DiskUsage> {
    const stats = await this.#rest<fs.StatsFs>(done => fs.statfs(path, done))
    const blockBytes = blockBytesOf(stats)
    return { usedBytes: (stats.blocks - stats.bfree) * blockBytes, freeBytes: stats.bavail * blockBytes }
  }

  /**
   * Opens a file, and retries for a while if no descriptor is free. When many logs close at once, each soon frees
   * descriptors for the others.
   */
  async #open (path: string, flags: number): Promise<number> {
    for (let attempt = 1;; attempt++) {
      try {
        return await this.#lookUp<number>(path, done => fs.open(path, flags, this.#modes.file, done))
      } catch (error) {
        if (!isOutOfDescriptors(error) || attempt === descriptorAttemptsMax) throw error
      }
      await new Promise(resolve => realTimers.setTimeout(resolve, descriptorRetryMs))
    }
  }

  /** Windows may deny access to a path whose file was removed but is still open. */
  #lookUp<T> (path: string, start: (done: NodeDone<T>) => void): Promise<T> {
    return isWindows ? this.#whenFree([path], start) : this.#rest(start)
  }

  #whenFree<T> (paths: readonly string[], start: (done: NodeDone<T>) => void): Promise<T> {
    return whenFree(paths, () => this.#rest(start))
  }

  #rest<T> (start: (done: NodeDone<T>) => void): Promise<T> {
    return underQuota(this.#quotas.rest, start)
  }
}
