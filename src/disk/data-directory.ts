/**
 * The broker's data folder as a whole: whose it is, that nobody else uses it, and what the last stop was like.
 *
 * ```
 * data_dir/lock              socket of the process that holds it
 * data_dir/meta/identity     cluster id, directory UUID, node and member, who founded the cluster: a checked file of MessagePack
 * data_dir/meta/running      boot id of the present run; removed by a clean stop
 * data_dir/meta/hard-state   Raft terms and votes
 * data_dir/meta/reserve      space given up when the disk is full
 * data_dir/topics/<topic id>-<partition>/
 * ```
 */
import { join } from 'node:path'
import { assert } from '../base/assert.ts'
import { type RandomSource, uuidHex } from '../base/prng.ts'
import type { Founder, PeerAddress } from '../base/address.ts'
import { decode, encode } from '../base/encoding/msgpack.ts'
import type { PartitionIndex, TopicId } from '../base/domain/ids.ts'
import { readChecked, readWhole, syncFile, writeAt, writeChecked } from './checked-file.ts'
import { errorCode, type Disk, type FileStat } from './disk.ts'
import { type FolderLock, lockFolder } from './folder-lock.ts'
import { endRemovals } from './folder-removal.ts'

const formatVersion = 1
/**
 * Of an identity that has founders. A program that knows only version 1 would run a member of a cluster as a broker alone, so
 * it must not be able to read it; that of a broker alone stays as it was.
 */
const clusterFormatVersion = 2
const reserveBytes = 16 << 20
/** A start needs less: it notes that it runs, votes, and begins to lead the metadata. */
const startBytes = 1 << 20
const bootIdPath = '/proc/sys/kernel/random/boot_id'

export interface DirectoryIdentity {
  /** Made when the folder was: a voter is (node, directory). 32 hex digits. */
  readonly directoryId: string
  /** undefined until the broker has joined a cluster. */
  readonly clusterId: string | undefined
  /** Permanent int32 id in the cluster; undefined until it has registered. */
  readonly nodeNumber: number | undefined
  /** What this folder votes as; given together with the node's number. */
  readonly member: number | undefined
  /** The first voters of the cluster's metadata group; none in a cluster of one that nobody can join. */
  readonly founders: readonly Founder[]
  /** Where other members were when that was last heard. */
  readonly peers: readonly PeerAddress[]
}

/** What belongs to a place in a cluster of several. */
export type ClusterPlace = Pick<DirectoryIdentity, 'founders' | 'peers'> & { readonly member: number }

export interface DataDirectoryOptions {
  readonly path: string
  readonly disk: Disk
  readonly random: RandomSource
  /** False for a disk in memory, which nobody else can see. */
  readonly lock: boolean
  /** In place of what the system says of this boot. */
  readonly bootId?: string
}

export function partitionFolder (dataDirectory: string, topicId: TopicId, partition: PartitionIndex): string {
  return join(dataDirectory, 'topics', `${topicId}-${partition}`)
}

export class DataDirectory {
  readonly path: string
  readonly #disk: Disk
  readonly #name: string
  readonly #lock: FolderLock | undefined
  #identity: DirectoryIdentity
  /** Ends when the last write of the identity that was asked for has: there is one file to write it beside. */
  #written: Promise<void> = Promise.resolve()
  /** Names this boot of the machine; undefined where the system does not tell. */
  readonly bootId: string | undefined
  /** The last run stopped in order, or there was none. */
  readonly cleanStop: boolean
  /** The machine was not restarted since the last run. */
  readonly sameBoot: boolean

  private constructor (
    options: DataDirectoryOptions,
    { name, lock }: LockedFolder,
    identity: DirectoryIdentity,
    bootId: string | undefined,
    lastBootId: string | undefined
  ) {
    this.path = options.path
    this.#disk = options.disk
    this.#name = name
    this.#lock = lock
    this.#identity = identity
    this.bootId = bootId
    this.cleanStop = lastBootId === undefined
    this.sameBoot = lastBootId !== undefined && lastBootId === bootId
  }

  /**
   * Locks the folder, made if it is missing, and reads or makes its identity.
   *
   * @throws FolderLockedError  another broker uses it
   * @throws Error  the folder cannot be written to, or its identity file is damaged
   */
  static async open (options: DataDirectoryOptions): Promise<DataDirectory> {
    const { path, disk, random } = options
    const meta = join(path, 'meta')
    const locked = await makeAndLock(options)
    try {
      await endRemovals(disk, join(path, 'topics'))
      if (await disk.freeBytes(path) < startBytes) await spendReserve(disk, meta)
      const identityPath = join(meta, 'identity')
      const content = await readChecked(disk, identityPath, clusterFormatVersion)
      let identity: DirectoryIdentity
      if (content !== undefined) identity = identityOf(decode<StoredIdentity>(content))
      else if (await disk.stat(identityPath) !== undefined) {
        throw new Error(`${identityPath} is damaged: restore it, or start with an empty data_dir`)
      } else {
        identity = identityOf({ directoryId: uuidHex(random) })
        await writeChecked(disk, identityPath, formatVersion, encode(identity))
        await disk.syncFolder(path)
      }
      const text = new TextDecoder()
      const running = await readChecked(disk, join(meta, 'running'), formatVersion)
      const bootId = options.bootId ?? (options.lock ? await readBootId(disk) : undefined)
      const directory = new DataDirectory(
        options,
        locked,
        identity,
        bootId,
        running === undefined ? undefined : text.decode(running)
      )
      // After an unclean stop of the machine the mark of that boot stays: this process may be killed before its replicas have caught up, and
      // the next one must doubt them as well.
      if (directory.cleanStop || directory.sameBoot) {
        await writeChecked(disk, join(meta, 'running'), formatVersion, new TextEncoder().encode(bootId ?? ''))
      }
      return directory
    } catch (error) {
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

  /** Notes durably which cluster and node the folder belongs to. That is for good: a folder never changes its member. */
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

  /** Notes where other members are, for the next start. A list that is the same costs nothing. */
  async rememberPeers (peers: readonly PeerAddress[]): Promise<void> {
    const sorted = peers.toSorted((a, b) => a.member - b.member).map(({ member, nodeId, host, port }) => ({
      member,
      nodeId,
      host,
      port
    }))
    await this.#write({ peers: sorted })
  }

  /**
   * Fills the reserve file with real bytes, so that the space is allocated. The file takes at most a quarter of the free space, so that a
   * nearly full disk still has room for writes.
   *
   * @returns whether the reserve has its full size
   */
  async fillReserve (): Promise<boolean> {
    const path = join(this.metaFolder, 'reserve')
    const piece = new Uint8Array(1 << 20).fill(1)
    const size = (await this.#disk.stat(path))?.size ?? 0
    // A process that was killed, or a disk that became full, may have left a part of a piece: it is written again.
    const present = size - size % piece.length
    if (present >= reserveBytes) return true
    const wanted = Math.min(reserveBytes, (present + await this.#disk.freeBytes(this.path)) / 4)
    if (wanted < present + piece.length) return false
    const file = await this.#disk.open(path, 'write')
    try {
      for (let at = present; at + piece.length <= wanted; at += piece.length) await writeAt(file, [piece], at, false)
      await syncFile(file)
    } finally {
      await file.close()
    }
    return wanted === reserveBytes
  }

  /** Returns whether the folder that was opened is still at its path, with its content. It may be removed, or hidden by a mount. */
  async isThere (): Promise<boolean> {
    const [folder, ...parts] = await Promise.all(
      [this.path, join(this.metaFolder, 'identity'), join(this.path, 'topics')].map(path => this.#disk.stat(path))
    )
    return folder !== undefined && nameOf(folder) === this.#name && !parts.includes(undefined)
  }

  async #write (change: Partial<DirectoryIdentity>): Promise<void> {
    const write = async (): Promise<void> => {
      const identity = { ...this.#identity, ...change }
      if (JSON.stringify(identity) === JSON.stringify(this.#identity)) return
      const version = identity.founders.length > 0 ? clusterFormatVersion : formatVersion
      await writeChecked(this.#disk, join(this.metaFolder, 'identity'), version, encode(identity))
      this.#identity = identity
    }
    const written = this.#written.then(write)
    this.#written = written.catch(() => {})
    await written
  }

  /** @param clean  everything was synced and every log closed */
  async close (clean: boolean): Promise<void> {
    try {
      if (clean) {
        await this.#disk.remove(join(this.metaFolder, 'running'))
        await this.#disk.syncFolder(this.metaFolder)
      }
    } finally {
      // Also if the folder was removed: the system may give its inode, which names the lock, to a new folder.
      await this.#lock?.release()
    }
  }
}

interface LockedFolder {
  /** See {@link nameOf}. Empty for a disk in memory. */
  readonly name: string
  readonly lock: FolderLock | undefined
}

async function makeAndLock ({ path, disk, lock }: DataDirectoryOptions): Promise<LockedFolder> {
  try {
    await disk.makeFolder(join(path, 'meta'))
    await disk.makeFolder(join(path, 'topics'))
    const folder = await disk.stat(path)
    const name = folder === undefined ? '' : nameOf(folder)
    return { name, lock: lock ? await lockFolder(path, name, file => disk.remove(file)) : undefined }
  } catch (error) {
    const reason = unusable[errorCode(error) ?? '']
    throw reason === undefined ? error : new Error(`data_dir ${path} cannot be used: ${reason}`, { cause: error })
  }
}

/** Returns a name for a folder that is unique on this machine and does not depend on its path. Inodes are unique only within a device. */
const nameOf = ({ device, id }: FileStat): string => `${device}:${id}`

/** Why a folder cannot be used, by the error code of the system. */
const unusable: Readonly<Record<string, string>> = {
  EACCES: 'this user may not write there',
  EPERM: 'this user may not write there',
  EROFS: 'its file system is read-only',
  ENOENT: 'no folder can be made there',
  ENOTDIR: 'a file is in its way',
  EEXIST: 'a file is in its way',
  ENOSPC: 'the disk is full',
  EDQUOT: 'the disk quota is used up'
}

/** As it lies on the disk: an older program, and a folder that belongs to no cluster yet, wrote less. */
type StoredIdentity =
  { readonly [Name in keyof DirectoryIdentity]?: DirectoryIdentity[Name] } &
  Pick<DirectoryIdentity, 'directoryId'>

function identityOf (
  { directoryId, clusterId, nodeNumber, member = nodeNumber, founders = [], peers = [] }: StoredIdentity
): DirectoryIdentity {
  return { directoryId, clusterId, nodeNumber, member, founders, peers }
}

async function readBootId (disk: Disk): Promise<string | undefined> {
  // A file of the kernel says that it is empty, so its size is no guide.
  const bytes = await readWhole(disk, bootIdPath, 64).catch(() => undefined)
  return bytes === undefined ? undefined : new TextDecoder().decode(bytes).trim()
}

/** Gives the reserve up, so that a broker starts and votes while the disk is full. Any thread may: the file is gone, whoever removes it. */
export async function spendReserve (disk: Disk, metaFolder: string): Promise<void> {
  await disk.remove(join(metaFolder, 'reserve'))
  await disk.syncFolder(metaFolder)
}
