/**
 * Stores the Raft hard state: a node's term, and its vote in that term. One store per process, in `data_dir/meta`,
 * serves all groups. Saves that arrive while a write is in flight are batched into the next write, so 1,000 groups that
 * start at once cost two writes.
 *
 * The file `hard-state` is append-only, with big-endian entries:
 * ```
 * 0 length of the rest after the checksum u32 | 4 its crc32c u32 | 8 term u32 | 12 vote i32 | 16 group name, UTF-8
 * ```
 * The last entry of a group wins, and a torn tail is truncated. Each entry is written twice, and reading goes on after
 * a damaged one, because a forgotten vote could be cast again for another candidate. When most entries are obsolete, a
 * compacted file replaces the old one by a rename.
 */
import { join } from 'node:path'
import { assert } from '../../base/assert.ts'
import { crc32c } from '../../base/encoding/crc32c.ts'
import type { Term } from '../../base/ids.ts'
import { readWhole, replaceWhole, writeAt } from './checked-file.ts'
import { type Disk, type DiskFile, ignoreDiskFull } from './disk.ts'

export interface HardState {
  readonly term: Term
  /** The permanent int32 id of the node voted for in `term`, or -1 for none. */
  readonly vote: number
}

export type HardStateSaved = (error: Error | undefined) => void

interface Waiting {
  readonly group: string
  readonly state: HardState
  readonly saved: HardStateSaved
}

const headBytes = 8
const fixedBytes = 8
/** Far larger than any real saved vote. Limits the checksum work when searching damaged data for the next vote. */
const entryBytesMax = 1024
const compactBytesMin = 4096

/** Encodes two copies of a Raft group's term and vote, so that the vote survives damage to one copy. */
function encodeEntry (group: string, state: HardState): Uint8Array {
  const name = new TextEncoder().encode(group)
  const bytes = new Uint8Array(headBytes + fixedBytes + name.length)
  const view = new DataView(bytes.buffer)
  view.setUint32(0, fixedBytes + name.length)
  view.setUint32(8, state.term)
  view.setInt32(12, state.vote)
  bytes.set(name, 16)
  view.setUint32(4, crc32c(bytes.subarray(headBytes)))
  return Buffer.concat([bytes, bytes])
}

/** Reads all intact terms and votes into `states`. Returns where the last ends, and how many bytes were skipped. */
function decodeEntries (bytes: Uint8Array, states: Map<string, HardState>): { size: number, damagedBytes: number } {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  let [at, size, damagedBytes] = [0, 0, 0]
  while (at + headBytes + fixedBytes <= bytes.length) {
    const length = view.getUint32(at)
    const end = at + headBytes + length
    const fits = length >= fixedBytes && length <= entryBytesMax && end <= bytes.length
    if (!fits || crc32c(bytes.subarray(at + headBytes, end)) !== view.getUint32(at + 4)) {
      at++
      continue
    }
    damagedBytes += at - size
    const group = new TextDecoder().decode(bytes.subarray(at + 16, end))
    const state = { term: view.getUint32(at + 8) as Term, vote: view.getInt32(at + 12) }
    // After damaged bytes, accept only newer states: what follows may be a block from an older version of the file.
    if (damagedBytes === 0 || isNewer(state, states.get(group))) states.set(group, state)
    at = size = end
  }
  return { size, damagedBytes }
}

/** Whether the invalid bytes at the end of the file look like a write that was cut off by a full disk. */
function isCutShort (tail: Uint8Array): boolean {
  if (tail.length < headBytes + fixedBytes) return true
  const length = new DataView(tail.buffer, tail.byteOffset).getUint32(0)
  return length <= entryBytesMax && headBytes + length > tail.length
}

function isNewer ({ term }: HardState, known: HardState | undefined): boolean {
  return known === undefined || term > known.term || (term === known.term && known.vote <= 0)
}

/** Returns the term and vote of each Raft group that has saved any in `folder`. The file may be written meanwhile. */
export async function readVotedGroups (disk: Disk, folder: string): Promise<ReadonlyMap<string, HardState>> {
  const states = new Map<string, HardState>()
  decodeEntries(await readWhole(disk, join(folder, 'hard-state')) ?? new Uint8Array(0), states)
  return states
}

export class HardStateStore {
  /** How many damaged bytes {@link open} skipped. Invalid bytes at the very end of the file are not counted. */
  damagedBytes = 0
  /** Whether {@link open} has created the file. */
  isNew = false
  /** Whether {@link open} found the file's end garbled, not just cut short. Only power loss or damage does that. */
  #hadGarbledTail = false
  readonly #disk: Disk
  readonly #path: string
  readonly #states: Map<string, HardState>
  /** Undefined from the start of a rewrite until one has succeeded. */
  #file: DiskFile | undefined
  #size: number
  #liveBytes = 0
  #waiting: Waiting[] = []
  #writing: Promise<void> | undefined
  /** Set after a failed write or on finding damage. The whole file must then be rewritten before a save succeeds. */
  #mustRewrite = false
  #closed = false

  private constructor (disk: Disk, path: string, states: Map<string, HardState>, file: DiskFile, size: number) {
    this.#disk = disk
    this.#path = path
    this.#states = states
    this.#file = file
    this.#size = size
    for (const [group, state] of states) this.#liveBytes += encodeEntry(group, state).length
  }

  /** @param folder  `data_dir/meta`, which is created if it is missing */
  static async open (disk: Disk, folder: string): Promise<HardStateStore> {
    await disk.makeFolder(folder)
    const path = join(folder, 'hard-state')
    const states = new Map<string, HardState>()
    const found = await readWhole(disk, path)
    const bytes = found ?? new Uint8Array(0)
    const { size, damagedBytes } = decodeEntries(bytes, states)
    // Make the content durable before Raft relies on it. After a kill it may be only in the page cache, and after a
    // failed sync no later sync would write it. So replace the file, or rewrite it in place if the disk is full.
    const content = [bytes.subarray(0, size)]
    const isDurable = size === 0 || await replaceWhole(disk, path, content).then(() => true, ignoreDiskFull) === true
    const file = await disk.open(path, 'write', { isUrgent: true })
    try {
      if (size < bytes.length) await file.truncate(size)
      if (!isDurable) await writeAt(file, content, 0, true)
      await disk.syncFolder(folder)
    } catch (error) {
      await file.close()
      throw error
    }
    const store = new HardStateStore(disk, path, states, file, size)
    store.damagedBytes = damagedBytes
    store.isNew = found === undefined
    store.#hadGarbledTail = !isCutShort(bytes.subarray(size))
    store.#mustRewrite = damagedBytes > 0
    return store
  }

  /** Returns the group's last durably saved state. */
  get (group: string): HardState | undefined {
    return this.#states.get(group)
  }

  /**
   * Whether damage may have destroyed saved votes. After a power loss, garbage at the end of the file does not count as
   * damage, because it is just a save that never finished.
   */
  mayLackStates (afterPowerLoss: boolean): boolean {
    return this.damagedBytes > 0 || (this.#hadGarbledTail && !afterPowerLoss)
  }

  /** Returns the names of the Raft groups that have a saved term and vote. */
  groups (): IteratorObject<string> {
    return this.#states.keys()
  }

  /** Drops groups that will never run again. The next `open` may still find them, unless the file was rewritten. */
  forget (groups: Iterable<string>): void {
    for (const group of groups) {
      const state = this.#states.get(group)
      if (this.#states.delete(group)) this.#liveBytes -= encodeEntry(group, state!).length
    }
    if (this.#isMostlyOutdated && !this.#closed) this.#writing ??= this.#write()
  }

  get #isMostlyOutdated (): boolean {
    return this.#size > compactBytesMin && this.#size > 4 * this.#liveBytes
  }

  /**
   * Saves the state, and calls `saved` asynchronously when it is durable. Saves of one group are applied in order. Each
   * group has at most one save in flight, so the number of groups bounds the queue.
   */
  save (group: string, state: HardState, saved: HardStateSaved): void {
    assert(!this.#closed, 'the hard state store is closed')
    this.#waiting.push({ group, state, saved })
    this.#writing ??= this.#write()
  }

  /** Waits for the saves in flight, then closes the file. */
  async close (): Promise<void> {
    this.#closed = true
    await this.#writing
    await this.#file?.close()
  }

  async #write (): Promise<void> {
    do {
      const group = this.#waiting
      this.#waiting = []
      let failure: Error | undefined
      try {
        await this.#writeGroup(group)
      } catch (error) {
        failure = error as Error
        this.#mustRewrite = true
      }
      for (const { saved } of group) saved(failure)
    } while (this.#waiting.length > 0 || (this.#isMostlyOutdated && !this.#mustRewrite))
    this.#writing = undefined
  }

  async #writeGroup (group: readonly Waiting[]): Promise<void> {
    const entries = group.map(one => encodeEntry(one.group, one.state))
    const bytes = Buffer.concat(entries)
    if (this.#mustRewrite || this.#isMostlyOutdated) {
      await this.#rewrite(group)
    } else {
      await writeAt(this.#file!, [bytes], this.#size, true)
      this.#size += bytes.length
    }
    group.forEach(({ group: name, state }, index) => {
      if (!this.#states.has(name)) this.#liveBytes += entries[index]!.length
      this.#states.set(name, state)
    })
  }

  /** Writes a fresh file with the newest state of every group. */
  async #rewrite (group: readonly Waiting[]): Promise<void> {
    const states = new Map(this.#states)
    for (const one of group) states.set(one.group, one.state)
    const bytes = Buffer.concat([...states].map(([name, state]) => encodeEntry(name, state)))
    // Windows does not replace an open file.
    const before = this.#file
    this.#file = undefined
    await before?.close()
    await replaceWhole(this.#disk, this.#path, [bytes])
    this.#file = await this.#disk.open(this.#path, 'write', { isUrgent: true })
    this.#size = bytes.length
    this.#mustRewrite = false
  }
}
