/**
 * Knows which segments of a running log are damaged. A scan that has seen the damage notes it. Anyone else can only
 * name a suspect, and {@link DamagedSegments.check} then reads the files.
 *
 * The file `damage` keeps the list, as MessagePack in a checked file. Without it, a restart would end the alert until
 * the background check came by again, up to a day later.
 */
import { join } from 'node:path'
import { assert } from '../../../base/assert.ts'
import { decode, encode } from '../../../base/encoding/msgpack.ts'
import type { Offset } from '../../../base/ids.ts'
import { readChecked, writeChecked } from '../../disk/checked-file.ts'
import type { Disk } from '../../disk/disk.ts'
import type { LogFiles } from '../log-files.ts'
import type { LogDamage } from '../recovery/recovery.ts'
import { readOffsetIndex, removeSegments } from '../segments/segment-files.ts'
import { type Segment, segmentPath } from '../segments/segment.ts'
import { standInBytes } from './lost-segments.ts'
import { openOrNothing, readSound, stepBytes } from './sound-batches.ts'

const [fileName, formatVersion] = ['damage', 1]
/** Further suspects are dropped. Whoever cannot read their data names them again. */
const suspectsMax = 16

export interface DamageOptions {
  readonly disk: Disk
  readonly directory: string
  /** Whether the partition has other replicas, from which damage can be repaired. */
  readonly hasOthers?: boolean | undefined
  /** Called when a segment turns out to be damaged, and again at each pass of the background check. */
  readonly onDamage?: (damage: LogDamage, isClosed: boolean) => void
}

export interface Suspect {
  readonly offset: Offset
  /** How much to read from there on. */
  readonly bytes: number
}

/** What the opening of a log has read in the file, and has found itself. */
export interface KnownDamage {
  readonly saved: readonly LogDamage[]
  readonly replayed: LogDamage | undefined
  readonly lost: readonly LogDamage[]
  readonly skipped: LogDamage | undefined
}

export async function readDamage (disk: Disk, directory: string, names: readonly string[]): Promise<LogDamage[]> {
  const bytes = names.includes(fileName) ? await readChecked(disk, join(directory, fileName), formatVersion) : undefined
  return bytes === undefined ? [] : decode<LogDamage[]>(bytes)
}

export class DamagedSegments {
  readonly suspects: Suspect[] = []
  /** The first damaged offset that the owner's state was built from. Such a state must not outlast the damage. */
  readonly replayedAt: Offset | undefined
  /** Called when there is a new suspect, or a newly damaged segment. */
  onWork: (() => void) | undefined
  readonly #options: DamageOptions
  readonly #files: LogFiles
  readonly #found = new Map<Segment, LogDamage>()
  /** What the file lists. */
  #saved: readonly LogDamage[]

  constructor (options: DamageOptions, files: LogFiles, { saved, replayed, lost, skipped }: KnownDamage) {
    this.#options = options
    this.#files = files
    this.#saved = saved
    for (const damage of saved) this.#add(damage)
    for (const damage of lost) this.note(damage, true)
    for (const damage of [replayed, skipped]) if (damage !== undefined) this.note(damage)
    this.replayedAt = replayed?.offset
  }

  get count (): number {
    return this.#found.size === 0 ? 0 : this.segments.length
  }

  /** The damaged segments that are still in the log. */
  get segments (): Segment[] {
    for (const segment of this.#found.keys()) if (!this.#files.segments.includes(segment)) this.#found.delete(segment)
    return [...this.#found.keys()]
  }

  /** Whether the owner's state must not be saved, because it will be built again after a repair. */
  get distrustsState (): boolean {
    return this.#options.hasOthers === true && (this.replayedAt ?? -1) >= this.#files.startOffset
  }

  get isSaved (): boolean {
    return this.count === this.#saved.length && this.#found.values().every(damage => this.#saved.includes(damage))
  }

  of (segment: Segment): LogDamage | undefined {
    return this.#found.get(segment)
  }

  suspect (offset: Offset, bytes: number): void {
    if (this.suspects.length === suspectsMax || this.suspects.some(other => other.offset === offset)) return
    this.suspects.push({ offset, bytes })
    this.onWork?.()
  }

  /** Records damage, unless its segment has left the log. Only the latest place in each segment is kept. */
  note (damage: LogDamage, reportsAgain = false): void {
    const before = this.count
    this.#add(damage)
    const isNew = this.count > before
    if (isNew || reportsAgain) this.#options.onDamage?.(damage, damage.segmentBase < this.#files.writing.base)
    if (isNew) this.onWork?.()
  }

  #add (damage: LogDamage): void {
    const segment = this.#files.segments.find(({ base }) => base === damage.segmentBase)
    if (segment !== undefined && this.#found.get(segment)?.offset !== damage.offset) this.#found.set(segment, damage)
  }

  /** Forgets a segment's damage, because its bytes can be read again. Returns false if it has left the log. */
  clear (segment: Segment): boolean {
    return this.#found.delete(segment) && this.#files.segments.includes(segment)
  }

  /** Removes the file that stands in for a lost one below the log start. The log must then be opened again. */
  async removeStandIn (segment: Segment): Promise<void> {
    assert(segment.size === standInBytes && segment.base < this.#files.startOffset, 'no batch is removed with it')
    await removeSegments(this.#options.disk, this.#options.directory, [segment])
  }

  /** Reads committed batches from the suspect's offset on, and returns the first damage. @throws if I/O fails */
  async check ({ offset, bytes }: Suspect, stop: AbortSignal): Promise<LogDamage | undefined> {
    const { disk, directory } = this.#options
    const files = this.#files
    while (bytes > 0) {
      const index = files.segments.findLastIndex(({ base }) => base <= offset)
      const segment = files.segments[index]
      const end = Math.min(files.segments[index + 1]?.base ?? Infinity, files.highWatermark, files.written.offset)
      if (segment === undefined || offset >= end) return undefined
      files.deferred?.flushForRead()
      const { base, version } = segment
      const entries = segment.index ?? await readOffsetIndex(disk, directory, base, segment.size)
      let [position, next] = [entries.floorPosition(offset), entries.floorOffset(offset)]
      const file = await openOrNothing(disk, segmentPath(directory, base, 'log'))
      try {
        while (next < end && (bytes > 0 || next <= offset)) {
          stop.throwIfAborted()
          const expected = { offset: next, end, terms: files.epochs.entries }
          const sound = await readSound(file, position, expected, Math.min(bytes, stepBytes))
          // Retention, compaction or a truncation may have changed the file under the read.
          if (segment.isReplaced || segment.version !== version || !files.segments.includes(segment)) return undefined
          const reason = file === undefined
            ? 'the file is missing or cannot be opened'
            : 'a batch is invalid or missing'
          if (sound.end === next) return { segmentBase: base, position, offset: next, reason }
          position += sound.bytes.length
          if (sound.end > offset) bytes -= sound.bytes.length
          next = sound.end
        }
      } finally {
        await file?.close()
      }
      offset = end as Offset
    }
    return undefined
  }

  /** @throws if I/O fails */
  async save (): Promise<void> {
    const { disk, directory } = this.#options
    const all = this.segments.map(segment => this.#found.get(segment)!)
    const path = join(directory, fileName)
    await (all.length === 0 ? disk.remove(path) : writeChecked(disk, path, formatVersion, encode(all)))
    this.#saved = all
  }
}
