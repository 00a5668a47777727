/**
 * Wraps a disk and logs every failed write, sync or other change as an error. Many callers retry or ignore such
 * failures, so logging them here ensures that none can hide a failing disk from the operator.
 */
import type { Logger } from '../../base/logging/logger.ts'
import { type Disk, type DiskDone, type DiskFile, errorCode, type FileStat, isMissing } from './disk.ts'

type ErrorLogger = Pick<Logger, 'error'>

function report (logger: ErrorLogger, operation: string, path: string, error: unknown): void {
  // Do not log a missing file. A topic may be deleted while its files are in use, which is no fault of the disk.
  if (isMissing(error)) return
  logger.error({ operation, path, code: errorCode(error), reason: (error as Error).message }, 'a disk operation failed')
}

function reported<T> (logger: ErrorLogger, operation: string, path: string, work: Promise<T>): Promise<T> {
  work.catch((error: unknown) => report(logger, operation, path, error))
  return work
}

export function reportingDisk (disk: Disk, logger: ErrorLogger): Disk {
  return {
    operations: disk.operations,
    followTurns: turnMs => disk.followTurns?.(turnMs),
    open: (path, mode, options) => {
      const opened = disk.open(path, mode, options)
      if (mode === 'read') return opened
      return reported(logger, 'open', path, opened).then(file => new ReportingFile(file, logger))
    },
    makeFolder: path => reported(logger, 'make-folder', path, disk.makeFolder(path)),
    syncFolder: path => reported(logger, 'sync-folder', path, disk.syncFolder(path)),
    rename: (from, to) => reported(logger, 'rename', to, disk.rename(from, to)),
    setModified: (path, modifiedMs) => reported(logger, 'set-time', path, disk.setModified(path, modifiedMs)),
    remove: path => reported(logger, 'remove', path, disk.remove(path)),
    removeFolder: path => reported(logger, 'remove', path, disk.removeFolder(path)),
    list: path => disk.list(path),
    stat: path => disk.stat(path),
    freeBytes: path => disk.freeBytes(path),
    ...disk.usage === undefined ? {} : { usage: disk.usage.bind(disk) }
  }
}

class ReportingFile implements DiskFile {
  readonly path: string
  readonly #file: DiskFile
  readonly #logger: ErrorLogger
  /** The callback of the one write in flight, kept here so that a write allocates no closure. */
  #done: DiskDone | undefined

  constructor (file: DiskFile, logger: ErrorLogger) {
    this.path = file.path
    this.#file = file
    this.#logger = logger
  }

  writeNow (parts: readonly Uint8Array[], position: number): void {
    try {
      this.#file.writeNow(parts, position)
    } catch (error) {
      report(this.#logger, 'write', this.path, error)
      throw error
    }
  }

  writeSyncedNow (parts: readonly Uint8Array[], position: number): boolean {
    try {
      return this.#file.writeSyncedNow?.(parts, position) === true
    } catch (error) {
      report(this.#logger, 'write', this.path, error)
      throw error
    }
  }

  reserveNow (position: number, bytes: number): boolean {
    return this.#file.reserveNow?.(position, bytes) === true
  }

  write (parts: readonly Uint8Array[], position: number, sync: boolean, done: DiskDone): void {
    this.#file.write(parts, position, sync, this.#onWritten)
    this.#done = done
  }

  readonly #onWritten: DiskDone = (error, bytes) => {
    const done = this.#done!
    this.#done = undefined
    if (error !== undefined) report(this.#logger, 'write', this.path, error)
    done(error, bytes)
  }

  sync (done: DiskDone): void {
    this.#file.sync((error, bytes) => {
      if (error !== undefined) report(this.#logger, 'sync', this.path, error)
      done(error, bytes)
    })
  }

  truncate (size: number): Promise<void> {
    return reported(this.#logger, 'truncate', this.path, this.#file.truncate(size))
  }

  close (): Promise<void> {
    return reported(this.#logger, 'close', this.path, this.#file.close())
  }

  read (into: Uint8Array, position: number, done: DiskDone): void {
    this.#file.read(into, position, done)
  }

  readNow (into: Uint8Array, position: number): number {
    return this.#file.readNow(into, position)
  }

  stat (): Promise<FileStat> {
    return this.#file.stat()
  }
}
