/**
 * The checkpoint records what recovery may rely on: how far the log is on disk, the high watermark and the log start
 * offset. Each log has one small file with two slots that are written alternately, so a torn write leaves one intact.
 * The file need not be synced, because an older checkpoint only makes recovery scan more.
 *
 * A slot has 512 bytes, big-endian:
 * ```
 *   0 magic 'RMQc' u32 | 4 format version u32 | 8 sequence f64
 *  16 durable offset f64 | 24 its segment's base f64 | 32 that segment's size f64
 *  40 written offset f64 | 48 its segment's base f64 | 56 that segment's size f64
 *  64 high watermark f64 | 72 log start offset f64
 *  80 largest timestamp of the written segment f64 | 88 its offset f64 | 96 index entries below `written` f64
 * 104 boot id hash u32 | 108 flags u32: 1 = ordered | 112 crc32c of 0..112 u32
 * 116 start time of the written segment f64 | 124 crc32c of 0..124 u32
 * 128 visible start f64 | 136 visible end of the high watermark f64 | 144 sequence f64
 * 152 start of the longest hidden run f64 | 160 its end f64, 0: none | 168 crc32c of 128..168 u32
 * ```
 * The log below `durable` was synced. The log below `written` was handed to the operating system, so recovery reports a
 * loss if it ends earlier. Version 0.2 added the fields from byte 116 on, and 0.3 those from 128 on. Earlier versions
 * leave stale data there, so the fields from 128 on are valid only if both sequence fields match. Version 0.7 keeps a
 * cache from byte 172 on, and does without it if those bytes are zeros.
 */
import { join } from 'node:path'
import type { SpareFiles, SpareHolder } from '../../disk/spare-files.ts'
import { crc32c, crc32cOfRange } from '../../../base/encoding/crc32c.ts'
import type { Offset } from '../../../base/ids.ts'
import { briefly, type Disk, type DiskFile, isDiskFull, withFile } from '../../disk/disk.ts'
import { readWhole, replaceWhole, syncFile, writeAt } from '../../disk/checked-file.ts'
import type { HiddenRun } from '../../../protocol/record/control-record.ts'

const magic = 0x524d5163
const formatVersion = 1
const slotBytes = 512
const requiredBytes = 116
const visibleAt = 128
const visibleEndAt = 172

/** A point in the log, given by its exclusive end offset, its segment, and its byte position in that segment. */
export interface LogPoint {
  readonly offset: Offset
  readonly segmentBase: Offset
  readonly segmentSize: number
}

export interface CheckpointState {
  readonly durable: LogPoint
  readonly written: LogPoint
  readonly highWatermark: Offset
  readonly logStartOffset: Offset
  /**
   * Whether each write was synced before the next began (flush mode `always`). If so, a crash can have interrupted only
   * the last write, so invalid bytes in an earlier one mean that the file is damaged.
   */
  readonly ordered: boolean
  /** This and the next two fields describe the segment that contains `written`, so that recovery need not scan it. */
  readonly maxTimestamp: number
  readonly maxTimestampOffset: Offset
  readonly indexEntries: number
  /**
   * When the segment that contains `written` was started. Segments are closed by age, and a restart must not reset that
   * age. Undefined in checkpoints of earlier versions.
   */
  readonly firstMs?: number | undefined
  /**
   * Where the last client-visible batch ends before the log start (`start`) and before the high watermark (`end`).
   * Checkpoints of older versions lack this.
   */
  readonly visible?: { readonly start: Offset, readonly end: Offset } | undefined
  /** The longest stretch of broker-only batches, saved so that fetches can skip it. Set only along with `visible`. */
  readonly longestRun?: HiddenRun | undefined
}

export function checkpointPath (directory: string): string {
  return join(directory, 'checkpoint')
}

/** Returns a hash that identifies this boot of the machine. 0 means unknown, and never counts as the same boot. */
export function bootHash (bootId: string | undefined): number {
  return bootId === undefined ? 0 : crc32c(new TextEncoder().encode(bootId))
}

export class Checkpoint implements SpareHolder {
  readonly #disk: Disk
  readonly #directory: string
  readonly #boot: number
  readonly #spares: SpareFiles | undefined
  #sequence: number
  #isWriting = false
  #file: DiskFile | undefined

  constructor (disk: Disk, directory: string, boot: number, sequence: number, spares?: SpareFiles) {
    this.#spares = spares
    this.#disk = disk
    this.#directory = directory
    this.#boot = boot
    this.#sequence = sequence
  }

  /**
   * Overwrites the older of the two checkpoints in the file. Calls must not overlap.
   * @param create  writes the file if there is none yet
   * @param borrowing  takes over if the disk is full, because on btrfs and ZFS even an overwrite needs new space
   */
  async write (state: CheckpointState, sync: boolean, create = replaceWhole, borrowing?: Disk): Promise<void> {
    const sequence = this.#sequence + 1
    // The write ends later, and so needs its own copy.
    const bytes = encodeSlot(state, sequence, this.#boot).slice()
    const path = checkpointPath(this.#directory)
    // The first save creates the whole file, which gives it its disk block. Later saves overwrite one of its
    // two slots in place, so a failed sync can be repaired simply by writing again.
    if (this.#sequence === 0) await create(borrowing ?? this.#disk, path, [new Uint8Array(slotBytes), bytes])
    else {
      const position = (sequence % 2) * slotBytes
      await this.#overwrite(path, bytes, position, sync).catch(async (error: unknown) => {
        if (borrowing === undefined || !isDiskFull(error)) throw error
        await withFile(await borrowing.open(path, 'write', briefly), file => writeAt(file, [bytes], position, true))
      })
    }
    this.#sequence = sequence
  }

  get isOpen (): boolean {
    return this.#file !== undefined
  }

  /** Like {@link write} without a sync, but on this thread. The file must be open. */
  writeNow (state: CheckpointState): void {
    const sequence = this.#sequence + 1
    this.#spares?.use(this)
    this.#file!.writeNow([encodeSlot(state, sequence, this.#boot)], (sequence % 2) * slotBytes)
    this.#sequence = sequence
  }

  async #overwrite (path: string, bytes: Uint8Array, position: number, sync: boolean): Promise<void> {
    const isBrief = this.#spares?.use(this) === false
    this.#isWriting = true
    try {
      const file = this.#file ??= await this.#disk.open(path, 'write', { isBrief })
      const write = (): Promise<void> => writeAt(file, [bytes], position, false)
      await write()
      // Retry once, because the sync's error may stem from the kernel's failure to write a much earlier checkpoint.
      if (sync) await syncFile(file).catch(() => write().then(() => syncFile(file)))
    } finally {
      this.#isWriting = false
      if (isBrief) await this.close()
    }
  }

  closeSpare (): boolean {
    // A failure to close can concern only a checkpoint that was not synced, and nothing relies on those.
    if (!this.#isWriting) this.close().catch(() => {})
    return !this.#isWriting
  }

  async close (): Promise<void> {
    this.#spares?.release(this)
    const file = this.#file
    this.#file = undefined
    await file?.close()
  }
}

const encoded = new Uint8Array(slotBytes)
const encodedView = new DataView(encoded.buffer)

/** Returns bytes that are valid until the next call. */
function encodeSlot (state: CheckpointState, sequence: number, boot: number): Uint8Array {
  const view = encodedView
  view.setUint32(0, magic)
  view.setUint32(4, formatVersion)
  view.setFloat64(8, sequence)
  encodePoint(state.durable, 16)
  encodePoint(state.written, 40)
  view.setFloat64(64, state.highWatermark)
  view.setFloat64(72, state.logStartOffset)
  view.setFloat64(80, state.maxTimestamp)
  view.setFloat64(88, state.maxTimestampOffset)
  view.setFloat64(96, state.indexEntries)
  view.setUint32(104, boot)
  view.setUint32(108, state.ordered ? 1 : 0)
  view.setUint32(112, crc32cOfRange(encoded, 0, 112, view))
  view.setFloat64(116, state.firstMs ?? Infinity)
  view.setUint32(124, crc32cOfRange(encoded, 0, 124, view))
  if (state.visible === undefined) return encoded.fill(0, visibleAt)
  view.setFloat64(128, state.visible.start)
  view.setFloat64(136, state.visible.end)
  view.setFloat64(144, sequence)
  view.setFloat64(152, state.longestRun?.start ?? 0)
  view.setFloat64(160, state.longestRun?.end ?? 0)
  view.setUint32(168, crc32cOfRange(encoded, visibleAt, 168, view))
  return encoded
}

function encodePoint ({ offset, segmentBase, segmentSize }: LogPoint, at: number): void {
  encodedView.setFloat64(at, offset)
  encodedView.setFloat64(at + 8, segmentBase)
  encodedView.setFloat64(at + 16, segmentSize)
}

function readSlot (bytes: Uint8Array): { sequence: number, boot: number, state: CheckpointState } | undefined {
  if (bytes.length < requiredBytes) return undefined
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  if (view.getUint32(0) !== magic || view.getUint32(4) > formatVersion) return undefined
  if (crc32c(bytes.subarray(0, 112)) !== view.getUint32(112)) return undefined
  const hasFirstMs = bytes.length >= visibleAt && crc32c(bytes.subarray(0, 124)) === view.getUint32(124)
  const hasVisible = bytes.length >= visibleEndAt && crc32c(bytes.subarray(visibleAt, 168)) === view.getUint32(168) &&
    view.getFloat64(144) === view.getFloat64(8)
  const offset = (at: number): Offset => view.getFloat64(at) as Offset
  return {
    sequence: view.getFloat64(8),
    boot: view.getUint32(104),
    state: {
      durable: { offset: offset(16), segmentBase: offset(24), segmentSize: view.getFloat64(32) },
      written: { offset: offset(40), segmentBase: offset(48), segmentSize: view.getFloat64(56) },
      highWatermark: offset(64),
      logStartOffset: offset(72),
      ordered: (view.getUint32(108) & 1) === 1,
      maxTimestamp: view.getFloat64(80),
      maxTimestampOffset: offset(88),
      indexEntries: view.getFloat64(96),
      firstMs: hasFirstMs ? view.getFloat64(116) : undefined,
      visible: hasVisible ? { start: offset(128), end: offset(136) } : undefined,
      longestRun: hasVisible && offset(160) > 0 ? { start: offset(152), end: offset(160) } : undefined
    }
  }
}

export interface FoundCheckpoint {
  readonly state: CheckpointState
  readonly sequence: number
  /**
   * How far recovery may trust the log: `state.written` if every write was synced and the machine has not rebooted
   * since, otherwise `state.durable`. Unsynced data is never trusted, because the kernel may have failed to write it.
   */
  readonly trusted: LogPoint
  readonly sameBoot: boolean
}

/** Returns the newest valid checkpoint; undefined if there is none. */
export async function readCheckpoint (
  disk: Disk,
  directory: string,
  boot: number
): Promise<FoundCheckpoint | undefined> {
  const bytes = await readWhole(disk, checkpointPath(directory))
  if (bytes === undefined) return undefined
  const slots = [readSlot(bytes.subarray(0, slotBytes)), readSlot(bytes.subarray(slotBytes))]
  const newest = slots.reduce((best, slot) => (slot?.sequence ?? 0) > (best?.sequence ?? 0) ? slot : best, undefined)
  if (newest === undefined) return undefined
  const sameBoot = boot !== 0 && newest.boot === boot
  return {
    state: newest.state,
    sequence: newest.sequence,
    trusted: sameBoot && newest.state.ordered ? newest.state.written : newest.state.durable,
    sameBoot
  }
}
