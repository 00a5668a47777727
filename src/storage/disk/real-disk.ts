/**
 * Implements {@link Disk} with node:fs.
 *
 * Operations run in libuv's pool, except those named `…Now`. All threads of the process share that pool, so syncs, cold
 * reads and other operations have separate quotas: one slow disk or many readers must not take every slot. Operations
 * without a slot wait in order. Each log has at most one group write, one sync and a few small jobs in flight, so the
 * number of logs and of admitted reads bounds the queues.
 */
import fs from 'node:fs'
import { dirname } from 'node:path'
import { realTimers } from '../../base/host/real-timers.ts'
import { KeptFiles, whenFree } from './busy-paths.ts'
import { Descriptors } from './descriptors.ts'
import {
  type Disk,
  type DiskFile,
  type DiskUsage,
  errorCode,
  type FileStat,
  ignoreMissing,
  ignoreUnreadable,
  isMissing,
  isOutOfDescriptors,
  type OpenOptions,
  privateModes
} from './disk.ts'
import { IoQuota } from './io-quota.ts'
import { OpenOperations } from './open-operations.ts'
import { type Allocate, exact, type NodeDone, type Quotas, RealFile, statOf, underQuota } from './real-file.ts'
import { blockBytesOf, ifFoldersSync, isLinux, isUnsupported, isWindows } from './systems.ts'

/** Saves the cost of an error for a missing file. Older versions of Node.js report one all the same. */
const ifExists = { ...exact, throwIfNoEntry: false } as const

/** How often to try opening a file while no file descriptor is free. The attempts last two seconds in total. */
const descriptorAttemptsMax = 100
const descriptorRetryMs = 20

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

const keptFiles = new KeptFiles()

export class RealDisk implements Disk {
  readonly operations = new OpenOperations()
  readonly #quotas: Quotas
  readonly #descriptors: Descriptors
  readonly #briefFiles: IoQuota
  readonly #allowsDirect: boolean
  readonly #allocate: Allocate | undefined
  /** For each folder that is being synced: that sync, and the next one if it is wanted. */
  readonly #folderSyncs = new Map<string, { readonly running: Promise<void>, next?: Promise<void> }>()

  /** `allowsDirect` lets writes bypass the page cache. */
  constructor (
    quotas: DiskQuotas = diskQuotas(4, 1),
    descriptors = new Descriptors(Infinity),
    { allowsDirect = false, allocate = undefined as Allocate | undefined } = {}
  ) {
    this.#allocate = allocate
    this.#briefFiles = new IoQuota(descriptors.briefMax)
    this.#allowsDirect = allowsDirect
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
    const { O_RDONLY, O_RDWR, O_CREAT, O_DSYNC } = fs.constants
    const isSynced = isLinux && options?.isSynced === true
    const flags = mode === 'read' ? O_RDONLY : O_RDWR | O_CREAT | (isSynced ? O_DSYNC : 0)
    const isDirect = this.#allowsDirect && options?.isDirect === true
    const isBrief = options?.isBrief === true
    const onClose = isBrief
      ? await this.#admitBrief()
      : options?.onWanted && await keptFiles.keep(path, options.onWanted)
    try {
      const file = new RealFile(path, await this.#open(path, flags), this.#quotas, this.#descriptors, {
        ...options,
        isDirect,
        isSynced
      }, this.#allocate)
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
      await this.#rest<void>(done => fs.mkdir(path, privateModes.folder, error => done(error, undefined)))
    } catch (error) {
      // An existing folder does not always give EEXIST: for the root of a drive, Windows reports EPERM.
      const found = await this.#rest<fs.Stats>(done => fs.stat(path, done)).catch(() => undefined)
      if (found?.isDirectory() !== true) throw error
    }
  }

  /** Calls that arrive during a sync of the folder share the next one, because that sync may miss their changes. */
  syncFolder (path: string): Promise<void> {
    const syncs = this.#folderSyncs.get(path)
    if (syncs !== undefined) {
      syncs.next ??= syncs.running.catch(() => {}).then(() => this.syncFolder(path))
      return syncs.next
    }
    const running = this.#syncFolder(path).finally(() => this.#folderSyncs.delete(path))
    this.#folderSyncs.set(path, { running })
    return running
  }

  async #syncFolder (path: string): Promise<void> {
    const release = await this.#admitBrief()
    await ifFoldersSync(async () => {
      const fd = await this.#open(path, fs.constants.O_RDONLY)
      try {
        await underQuota<void>(this.#quotas.syncs, done => fs.fsync(fd, error => done(error, undefined)))
      } finally {
        // Closing a folder writes nothing, and so is not worth a round trip through the pool.
        fs.closeSync(fd)
      }
    }).finally(release)
  }

  async list (path: string): Promise<string[]> {
    const names = await this.#rest<string[]>(done => fs.readdir(path, done)).catch(ignoreMissing)
    return names?.sort() ?? []
  }

  async stat (path: string): Promise<FileStat | undefined> {
    const stats = await this.#lookUp<fs.BigIntStats | undefined>(path, done => fs.stat(path, ifExists, done))
      .catch(ignoreMissing)
    return stats && statOf(stats)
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
        return await this.#lookUp<number>(path, done => fs.open(path, flags, privateModes.file, done))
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

/** The numbers of ext4, XFS and tmpfs in statfs(2). */
const inPlaceTypes = [0xef53, 0x58465342, 0x01021994]

/** Whether overwriting a file there may need new space, as on btrfs and ZFS. An unknown file system counts as such. */
export const copiesOnWrite = async (path: string): Promise<boolean> =>
  !isLinux || !inPlaceTypes.includes((await fs.promises.statfs(path)).type)
