/** An open file of real-disk.ts. It completes partial reads and writes, and runs each operation under its quota. */
import fs from 'node:fs'
import { assert } from '../../base/assert.ts'
import type { Descriptors } from './descriptors.ts'
import { type DiskDone, type DiskFile, type FileStat, isOutOfDescriptors } from './disk.ts'
import type { IoJob, IoQuota } from './io-quota.ts'
import type { Cohort, OpenOperations } from './open-operations.ts'
import type { SpareHolder } from './spare-files.ts'
import { isLinux } from './systems.ts'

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
export const exact = { bigint: true } as const

const millisecondsOf = (ns: bigint): number => Number(ns / 1_000_000_000n) * 1000 + Number(ns % 1_000_000_000n) / 1e6

export function statOf ({ size, ino, dev, mtimeNs, birthtimeNs }: fs.BigIntStats): FileStat {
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

export interface Quotas {
  readonly syncs: IoQuota
  readonly reads: IoQuota
  readonly rest: IoQuota
  readonly operations: OpenOperations
}

export type NodeDone<T> = (error: NodeJS.ErrnoException | null, value: T) => void

/** Runs one callback-style operation of node:fs under the quota. */
export function underQuota<T> (quota: IoQuota, start: (done: NodeDone<T>) => void, isLong = false): Promise<T> {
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

/** Reserves a range of a file, and returns whether it could. */
export type Allocate = (fd: number, position: number, bytes: number) => boolean

export class RealFile implements DiskFile, IoJob, SpareHolder {
  readonly path: string
  readonly fd: number
  readonly quotas: Quotas
  readonly isUrgent: boolean
  readonly #descriptors: Descriptors
  readonly #allocate: Allocate | undefined
  /** A second descriptor, opened with O_DSYNC, so that a write and its sync take one thread pool task, not two. */
  #syncFd = -1
  /**
   * Whether the current synced write is a plain write followed by fdatasync, instead of an O_DSYNC write. It is if
   * descriptors are scarce, and where O_DSYNC is missing (Windows) or does not flush the disk's cache (macOS).
   */
  #syncsSeparately = false
  /** Whether `fd` itself was opened with O_DSYNC. */
  readonly #isSynced: boolean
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
    { isDirect = false, isBrief = false, isSynced = false, isUrgent = false },
    allocate?: Allocate
  ) {
    this.#allocate = allocate
    this.#isSynced = isSynced
    this.isUrgent = isUrgent
    this.#mayOpenSyncFd = isLinux && !isBrief
    this.#isDirect = isDirect
    this.path = path
    this.fd = fd
    this.quotas = quotas
    this.#descriptors = descriptors
  }

  writeNow (parts: readonly Uint8Array[], position: number): void {
    this.#writeNow(this.fd, parts, position)
  }

  writeSyncedNow (parts: readonly Uint8Array[], position: number): boolean {
    if (this.#syncFd < 0 || this.#isDirect || !this.#descriptors.spares.use(this)) return false
    this.#writeNow(this.#syncFd, parts, position)
    return true
  }

  #writeNow (fd: number, parts: readonly Uint8Array[], position: number): void {
    this.quotas.operations.onBlocking(true)
    try {
      let rest = parts
      for (let left = lengthOf(parts); left > 0;) {
        const written = rest.length === 1
          ? fs.writeSync(fd, rest[0]!, 0, rest[0]!.length, position)
          : fs.writevSync(fd, rest, position)
        if (written === 0) throw stuckWrite(this.path)
        left -= written
        position += written
        if (left > 0) rest = restOf(rest, written)
      }
    } finally {
      this.quotas.operations.onBlocking(false)
    }
  }

  reserveNow (position: number, bytes: number): boolean {
    if (this.#allocate === undefined) return false
    this.quotas.operations.onBlocking(true)
    try {
      if (this.#allocate(this.fd, position, bytes)) return true
      // A call that fails may keep a part of the range, and with it the disk's last free space.
      fs.ftruncateSync(this.fd, position)
    } catch {
      // The write that follows meets the same fault, and reports it.
    } finally {
      this.quotas.operations.onBlocking(false)
    }
    return false
  }

  write (parts: readonly Uint8Array[], position: number, sync: boolean, done: DiskDone): void {
    assert(this.#done === undefined, 'one write of a file at a time')
    this.#parts = parts
    this.#position = position
    this.#written = 0
    this.#left = lengthOf(parts)
    sync &&= !this.#isSynced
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
