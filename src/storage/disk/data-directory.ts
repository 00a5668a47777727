/**
 * The broker's data folder: its identity, its lock against other processes, and whether the last shutdown was clean.
 *
 * ```
 * data_dir/lock              socket of the process that holds the folder
 * data_dir/meta/lock         an empty file that the same process has locked
 * data_dir/meta/identity     cluster id, directory UUID, node, member, founders: a checked file of MessagePack
 * data_dir/meta/running      boot id of the present run; removed by a clean stop
 * data_dir/meta/archive      the archive's folder that last had this broker's marker
 * data_dir/meta/clock        the date, and the jumps that deletions wait for
 * data_dir/meta/cold/        chunks that were downloaded from the archive; removed at each start
 * data_dir/meta/copy-of      the address at which a start has found the original of this folder running
 * data_dir/meta/disk-probe   one byte, rewritten to test the disk
 * data_dir/meta/hard-state   Raft terms and votes
 * data_dir/meta/journal-*    the journals of the threads; removed by a clean stop
 * data_dir/meta/reserve      space that is lent when the disk is full
 * data_dir/meta/restoring    present while a backup is being restored
 * data_dir/meta/secured      present once the broker has run with security on
 * data_dir/topics/<topic id>-<partition>/
 * ```
 */
import { dirname, join } from 'node:path'
import { assert } from '../../base/assert.ts'
import { type RandomSource, uuidHex } from '../../base/prng.ts'
import type { Founder, PeerAddress } from '../../base/address.ts'
import { decode, encode } from '../../base/encoding/msgpack.ts'
import { readBootId } from './boot-id.ts'
import { borrowingDisk } from './borrowing-disk.ts'
import { readChecked, writeChecked } from './checked-file.ts'
import { errorCode, type Disk, type FileStat, ignoreUnreadable } from './disk.ts'
import { RealDisk } from './real-disk.ts'
import { type FolderLock, lockFolder } from './folder-lock.ts'
import { probeFolder } from './folder-probe.ts'
import { endRemovals, logFolderName } from './folder-removal.ts'
import { Reserve } from './reserve.ts'

const formatVersion = 1
/**
 * The format version of a cluster member's identity file. A release that knows only version 1 would run the member as a
 * standalone broker, so it must be unable to read the file. A standalone broker still writes version 1.
 */
const clusterFormatVersion = 2
/**
 * The format version of the identity file once the folder has had a write-ahead journal. A release that does not replay
 * journals would lose acknowledged records, so it must be unable to read the file.
 */
const journalFormatVersion = 3

export const storePointerOf = (dataDir: string): string => join(dataDir, 'meta', 'archive')
export const coldFolderOf = (dataDir: string): string => join(dataDir, 'meta', 'cold')

export interface DirectoryIdentity {
  /** The folder's id: 32 hex digits, generated at its creation. A Raft voter is identified by node and folder. */
  readonly directoryId: string
  /** Undefined until the broker has joined a cluster. */
  readonly clusterId: string | undefined
  /** The broker's permanent int32 id in the cluster; undefined until it has registered. */
  readonly nodeNumber: number | undefined
  /** The id under which the broker with this data folder votes in Raft. It is assigned along with `nodeNumber`. */
  readonly member: number | undefined
  /** The first voters of the cluster's metadata group. Empty for a standalone broker that others cannot join. */
  readonly founders: readonly Founder[]
  /** The last known addresses of the other members. */
  readonly peers: readonly PeerAddress[]
  /** The backup from which the cluster was restored, if any. */
  readonly backupId?: string
  /** Whether this identity only stands in for a lost one. It is never stored. */
  readonly isLost?: boolean
}

/** The part of the identity that describes membership in a cluster of several brokers. */
export type ClusterPlace = Pick<DirectoryIdentity, 'founders' | 'peers' | 'backupId'> & { readonly member: number }

export interface DataDirectoryOptions {
  readonly path: string
  readonly disk: Disk
  readonly random: RandomSource
  /** Whether to lock the folder. False for an in-memory disk, which no other process can see. */
  readonly lock: boolean
  /** Overrides the boot id that the operating system reports. */
  readonly bootId?: string
  /** For a salvage: accepts a damaged or missing identity file, and leaves it as it is. */
  readonly mayLackIdentity?: boolean
}

export class DataDirectory {
  readonly path: string
  readonly reserve: Reserve
  readonly #disk: Disk
  readonly #name: string
  readonly #lock: FolderLock | undefined
  #identity: DirectoryIdentity
  /** An id that changes whenever unsynced writes may have been lost, as in a reboot. See {@link readBootId}. */
  readonly bootId: string | undefined
  /** Whether the last run shut down cleanly, or there was no earlier run. */
  readonly cleanStop: boolean
  /** Whether the last run stopped uncleanly and the machine has not rebooted since. */
  readonly sameBoot: boolean

  private constructor (
    options: DataDirectoryOptions & { readonly reserve: Reserve },
    { name, lock }: LockedFolder,
    identity: DirectoryIdentity,
    bootId: string | undefined,
    lastBootId: string | undefined
  ) {
    this.path = options.path
    this.reserve = options.reserve
    this.#disk = options.disk
    this.#name = name
    this.#lock = lock
    this.#identity = identity
    this.bootId = bootId
    this.cleanStop = lastBootId === undefined
    this.sameBoot = lastBootId !== undefined && lastBootId === bootId
  }

  /**
   * Creates the folder if it is missing, locks it, and reads or creates its identity.
   *
   * @throws FolderLockedError  another broker uses the folder
   * @throws Error  the folder cannot be written to, or its identity file is damaged, or missing beside logs
   */
  static async open (options: DataDirectoryOptions): Promise<DataDirectory> {
    const { path, random } = options
    const meta = join(path, 'meta')
    const reserve = new Reserve(options.disk, meta)
    const disk = borrowingDisk(options.disk, meta, loan => reserve.lend(loan))
    const locked = await makeAndLock(options)
    try {
      await endRemovals(disk, join(path, 'topics'))
      if (options.lock) await disk.removeFolder(coldFolderOf(path))
      const identityPath = join(meta, 'identity')
      const content = await readChecked(disk, identityPath, journalFormatVersion)
      let identity: DirectoryIdentity
      if (content !== undefined) identity = identityOf(decode<StoredIdentity>(content))
      else if (options.mayLackIdentity === true && await readChecked(disk, identityPath, Infinity) === undefined) {
        identity = { ...identityOf({ directoryId: uuidHex(random) }), isLost: true }
      } else if (await disk.stat(identityPath) !== undefined) {
        throw new Error(
          await readChecked(disk, identityPath, Infinity) === undefined
            ? `${identityPath} is damaged: keep the folder, and see docs/operations/damaged-data.md`
            : `a newer version of RingMQ has used ${path}: start that version, and keep the folder`
        )
      } else if ((await disk.list(join(path, 'topics'))).some(name => logFolderName.test(name))) {
        throw new Error(`${identityPath} is missing: put it back, or see docs/operations/damaged-data.md`)
      } else {
        identity = identityOf({ directoryId: uuidHex(random) })
        await writeChecked(disk, identityPath, formatVersion, encode(identity))
        await disk.syncFolder(path)
      }
      const text = new TextDecoder()
      const running = await readChecked(disk, join(meta, 'running'), formatVersion)
      const bootId = options.bootId ?? (options.lock ? await readBootId(disk, meta) : undefined)
      const directory = new DataDirectory(
        { ...options, reserve },
        locked,
        identity,
        bootId,
        running === undefined ? undefined : text.decode(running)
      )
      // Record the current boot id, unless the machine has crashed. The old id is the evidence that writes may be lost,
      // and the next start still needs it if this process is killed before its replicas have caught up.
      if (directory.cleanStop || directory.sameBoot) {
        await writeChecked(disk, join(meta, 'running'), formatVersion, new TextEncoder().encode(bootId ?? ''))
      }
      return directory
    } catch (error) {
      await reserve.close()
      await locked.lock?.release()
      throw error
    }
  }

  get identity (): DirectoryIdentity {
    return this.#identity
  }

  get metaFolder (): string {
    return join(this.path, 'meta')
  }

  /** Durably records the cluster and node that own this folder. Its cluster and Raft member id can never change. */
  async identify (
    clusterId: string,
    nodeNumber: number,
    place: ClusterPlace = { member: nodeNumber, founders: [], peers: [] }
  ): Promise<void> {
    const { clusterId: before, member } = this.#identity
    assert(
      before === undefined || (before === clusterId && member === place.member),
      'a data folder belongs to one member of one cluster'
    )
    await this.#write({ clusterId, nodeNumber, ...place })
  }

  /** Whether a restore has begun to write logs here. They are complete only if the folder belongs to a cluster. */
  async isRestoring (): Promise<boolean> {
    return await this.#disk.stat(join(this.metaFolder, 'restoring')) !== undefined
  }

  async setRestoring (isRestoring: boolean): Promise<void> {
    const path = join(this.metaFolder, 'restoring')
    if (isRestoring) await (await this.#disk.open(path, 'write')).close()
    else await this.#disk.remove(path)
    await this.#disk.syncFolder(this.metaFolder)
  }

  /** Makes older releases, which do not replay journals, refuse this folder. See {@link markJournalUse}. */
  async markJournalUse (): Promise<void> {
    await markJournalUse(this.#disk, this.metaFolder)
  }

  /** Checks that the data folder and its contents have not been removed, replaced or hidden by a mount. */
  async isThere (): Promise<boolean> {
    const [folder, ...parts] = await Promise.all(
      [this.path, join(this.metaFolder, 'identity'), join(this.path, 'topics')].map(path => this.#disk.stat(path))
    )
    return folder !== undefined && nameOf(folder) === this.#name && !parts.includes(undefined)
  }

  async #write (change: Partial<DirectoryIdentity>): Promise<void> {
    await changeIdentity(this.#disk, this.metaFolder, async path => {
      const identity = { ...this.#identity, ...change }
      if (JSON.stringify(identity) === JSON.stringify(this.#identity)) return
      const hadJournal = await readChecked(this.#disk, path, clusterFormatVersion) === undefined
      const version = identity.founders.length > 0 ? clusterFormatVersion : formatVersion
      await writeChecked(this.#disk, path, hadJournal ? journalFormatVersion : version, encode(identity))
      this.#identity = identity
    })
  }

  /** @param clean  whether everything was synced and every log was closed */
  async close (clean: boolean): Promise<void> {
    try {
      await this.reserve.close()
      if (clean) {
        await this.#disk.remove(join(this.metaFolder, 'running'))
        await this.#disk.syncFolder(this.metaFolder)
      }
    } finally {
      // Release the lock even if the folder was removed: the lock is named after its inode, which may be reused.
      await this.#lock?.release()
    }
  }
}

interface LockedFolder {
  /** The folder's device and inode numbers, which identify it on this machine. Empty for a disk in memory. */
  readonly name: string
  readonly lock: FolderLock | undefined
}

async function makeAndLock ({ path, disk, lock }: DataDirectoryOptions): Promise<LockedFolder> {
  try {
    if (lock && await disk.stat(join(path, 'meta')) === undefined) {
      const isNew = await disk.stat(path) === undefined
      await disk.makeFolder(path)
      if (isNew) await disk.syncFolder(dirname(path)).catch(ignoreUnreadable)
      await probeFolder(disk, path)
    }
    await disk.makeFolder(join(path, 'meta'))
    await disk.makeFolder(join(path, 'topics'))
    const folder = await disk.stat(path)
    const name = folder === undefined ? '' : nameOf(folder)
    return { name, lock: lock ? await lockFolder(disk, path, name) : undefined }
  } catch (error) {
    const reason = unusable[errorCode(error) ?? '']
    throw reason === undefined ? error : new Error(`data_dir ${path} cannot be used: ${reason}`, { cause: error })
  }
}

/**
 * Returns a name for a folder that is unique on this machine and does not depend on its path. Inodes are unique only
 * within a device. The lock is named after it, so it must be what earlier versions compute.
 */
const nameOf = ({ device, id, roundedId = id }: FileStat): string => `${device}:${roundedId}`

/** Names the user by number, because a container's user has another name, or none, on the host that owns the folder. */
const notPermitted = process.getuid === undefined
  ? 'this user may not write there'
  : `user ${process.getuid()} may not write there; create the folder and run "chown -R ${process.getuid()} FOLDER" ` +
    '(for a container, on the folder that is mounted), or choose another with --data-dir'

/** The reasons why a folder cannot be used, by system error code. */
const unusable: Readonly<Record<string, string>> = {
  EACCES: notPermitted,
  EPERM: notPermitted,
  EROFS: 'its file system is read-only; under systemd, add the folder to ReadWritePaths',
  ENOENT: 'no folder can be made there',
  ENOTDIR: 'a file is in its way',
  EEXIST: 'a file is in its way',
  ENOSPC: 'the disk is full',
  EDQUOT: 'the disk quota is used up'
}

/** The identity as stored. Fields may be missing if an older release wrote it, or the folder has no cluster yet. */
type StoredIdentity =
  { readonly [Name in keyof DirectoryIdentity]?: DirectoryIdentity[Name] } &
  Pick<DirectoryIdentity, 'directoryId'>

function identityOf (
  { directoryId, clusterId, nodeNumber, member = nodeNumber, founders = [], peers = [], backupId }: StoredIdentity
): DirectoryIdentity {
  return { directoryId, clusterId, nodeNumber, member, founders, peers, ...backupId !== undefined && { backupId } }
}

/** The last queued change of an identity file in each file system. The next change waits for it. */
const lastChanges = new WeakMap<object, Promise<void>>()

/**
 * Runs the changes of the identity file one at a time. Each reads the file and then replaces it, so of two concurrent
 * ones, one would be lost. For the same reason, only the thread that has opened the folder may change the file.
 */
async function changeIdentity (disk: Disk, metaFolder: string, change: (path: string) => Promise<void>): Promise<void> {
  const work = async (): Promise<void> => await change(join(metaFolder, 'identity'))
  // All RealDisk instances see the same files, so they must share one queue of changes.
  const fileSystem = disk instanceof RealDisk ? RealDisk : disk
  const changed = lastChanges.get(fileSystem)?.then(work, work) ?? work()
  lastChanges.set(fileSystem, changed)
  await changed
}

/**
 * Permanently raises the folder's format version before a journal is created, so that older releases refuse to open it.
 * The next sync of `metaFolder` makes that durable. Only the thread that opened the folder may call this.
 */
export async function markJournalUse (disk: Disk, metaFolder: string): Promise<void> {
  await changeIdentity(disk, metaFolder, async path => {
    const content = await readChecked(disk, path, clusterFormatVersion)
    if (content !== undefined) await writeChecked(disk, path, journalFormatVersion, content)
    else if (await readChecked(disk, path, journalFormatVersion) === undefined) throw new Error(`${path} is damaged`)
  })
}
