/**
 * The file formats of a journal, which holds copies of many logs' writes ("groups") so that they share one sync. A
 * dirty marker is an empty file in a log's folder that tells recovery to replay the log's writes from that journal.
 *
 * ```
 * meta/journal-<id>-<index>                         records, each at a multiple of 4 KiB
 * <log's folder>/<segment base>-<id>-<n>.ticket     empty
 *
 * id:      the process's run u32, thread u16, salt u32, in hex
 * record:  0 crc32c of 4..length u32 | 4 length u32 | 8 salt u32 | 12 file index u32 | 16 number f64 | 24 groups …
 * group:   0 marker's n u32 | 4 length of the batches u32 | 8 position in the segment f64 | 16 batches
 * ```
 * A reused file gets a new index, so its old records no longer match. The salt keeps the bytes of a client's message
 * from being mistaken for a journal record.
 *
 * Files are numbered, and not named by their first record, so that the next one can be renamed before it is needed.
 */
import { join } from 'node:path'
import { assert } from '../../../base/assert.ts'
import type { Offset } from '../../../base/ids.ts'
import { crc32c } from '../../../base/encoding/crc32c.ts'
import type { Disk } from '../../disk/disk.ts'
import { offsetName } from '../segments/segment.ts'

/** Records share no block, so a torn write cannot damage an earlier record. */
export const blockBytes = 4096
export const recordHeaderBytes = 24
export const groupHeaderBytes = 16
/**
 * A journal grows to this many files, and then reuses the oldest. Replay relies on the number. The format fixes no size
 * of a file, so version 0.3.0 also replays files that have grown.
 */
export const filesMax = 4
/** No record is larger. Replay relies on that to read a file in pieces. */
export const recordBytesCeiling = 8 << 20

export interface JournalOwner {
  /** A random number that differs for each start of the process. */
  readonly run: number
  readonly thread: number
}

export interface DirtyMarkerName {
  readonly segmentBase: Offset
  readonly journalId: string
  /** The tag on this log's writes in the shared journal, by which recovery tells them from those of other logs. */
  readonly number: number
}

const hex = (value: number, digits: number): string => value.toString(16).padStart(digits, '0')

export const journalIdOf = ({ run, thread }: JournalOwner, salt: number): string =>
  hex(run, 8) + hex(thread, 4) + hex(salt, 8)

export const ownerOf = (id: string): JournalOwner => ({
  run: parseInt(id.slice(0, 8), 16),
  thread: parseInt(id.slice(8, 12), 16)
})

export const saltOf = (id: string): number => parseInt(id.slice(12), 16)

export const journalPath = (folder: string, id: string, index: number): string => join(folder, `journal-${id}-${index}`)

/** Returns the ascending file indexes of each journal in the folder, by its id. */
export async function listJournals (disk: Disk, folder: string): Promise<Map<string, number[]>> {
  const journals = new Map<string, number[]>()
  for (const name of await disk.list(folder)) {
    const [, id, index] = /^journal-([0-9a-f]{20})-(\d+)$/.exec(name) ?? []
    if (id !== undefined) journals.set(id, [...journals.get(id) ?? [], Number(index)].sort((a, b) => a - b))
  }
  return journals
}

export const dirtyMarkerPath = (directory: string, { segmentBase, journalId, number }: DirtyMarkerName): string =>
  join(directory, `${offsetName(segmentBase)}-${journalId}-${number}.ticket`)

/** Finds the `.ticket` files among a log's file names. Each names a journal that recovery must replay. */
export function dirtyMarkersOf (names: readonly string[]): DirtyMarkerName[] {
  return names.flatMap(name => {
    const [, base, journalId, number] = /^(\d{20})-([0-9a-f]{20})-(\d+)\.ticket$/.exec(name) ?? []
    return journalId === undefined ? [] : [{ segmentBase: Number(base) as Offset, journalId, number: Number(number) }]
  })
}

/** Durably removes a dirty marker, so that recovery no longer replays its writes. Its segment must be synced. */
export async function removeDirtyMarker (disk: Disk, directory: string, marker: DirtyMarkerName): Promise<void> {
  await disk.remove(dirtyMarkerPath(directory, marker))
  await disk.syncFolder(directory)
}

export const paddedBytes = (bytes: number): number => Math.ceil(bytes / blockBytes) * blockBytes

/** Builds one journal record from the writes of several logs, in a reused buffer that grows on demand. */
export class RecordBuilder {
  readonly #buffer: ArrayBuffer
  readonly #bytes: Uint8Array
  readonly #view: DataView
  /** The length of the longest record that was cleared since the last {@link trim}. */
  #longest = 0
  length = recordHeaderBytes

  /** @param bytesMax  a multiple of {@link blockBytes} */
  constructor (bytesMax: number) {
    assert(bytesMax <= recordBytesCeiling, 'replay can read every record')
    // V8 maps a resizable buffer at a page boundary, which direct I/O needs, and resizes it in place.
    this.#buffer = new ArrayBuffer(blockBytes, { maxByteLength: bytesMax })
    this.#bytes = new Uint8Array(this.#buffer)
    this.#view = new DataView(this.#buffer)
  }

  /**
   * Copies one log's write into the record. Copying costs less than a checksum call and an I/O vector for each part.
   * @returns false if it does not fit
   */
  add (markerNumber: number, parts: readonly Uint8Array[], bytes: number, position: number): boolean {
    let at = this.length
    const end = at + groupHeaderBytes + bytes
    if (end > this.#bytes.length) {
      if (end > this.#buffer.maxByteLength) return false
      this.#buffer.resize(paddedBytes(end))
    }
    this.#view.setUint32(at, markerNumber)
    this.#view.setUint32(at + 4, bytes)
    this.#view.setFloat64(at + 8, position)
    at += groupHeaderBytes
    for (let i = 0; i < parts.length; i++) {
      this.#bytes.set(parts[i]!, at)
      at += parts[i]!.length
    }
    this.length = at
    return true
  }

  /** Returns the record, padded to whole blocks. The bytes are valid until the next {@link add}. */
  finish (salt: number, fileIndex: number, number: number): Uint8Array {
    const { length } = this
    this.#view.setUint32(4, length)
    this.#view.setUint32(8, salt)
    this.#view.setUint32(12, fileIndex)
    this.#view.setFloat64(16, number)
    this.#view.setUint32(0, crc32c(this.#bytes.subarray(4, length)))
    return this.#bytes.subarray(0, paddedBytes(length)).fill(0, length)
  }

  clear (): void {
    this.#longest = Math.max(this.#longest, this.length)
    this.length = recordHeaderBytes
  }

  /** Frees the memory that no record has needed since the last call. A record that is being written stays intact. */
  trim (): void {
    this.#buffer.resize(paddedBytes(Math.max(this.#longest, this.length)))
    this.#longest = 0
  }
}

export interface FoundRecord {
  /** The position in the journal's file. */
  readonly at: number
  readonly number: number
  /** The log writes in this record. Each lies at `at` in the journal file, and at `position` in its segment. */
  readonly groups: ReadonlyArray<{ markerNumber: number, at: number, bytes: number, position: number }>
}

/** Yields the valid records of a journal's file, including those that follow invalid blocks. */
export function* recordsOf (file: Uint8Array, salt: number, fileIndex: number): Generator<FoundRecord> {
  const view = new DataView(file.buffer, file.byteOffset, file.byteLength)
  for (let start = 0; start + recordHeaderBytes <= file.length;) {
    const end = start + view.getUint32(start + 4)
    const isValid = view.getUint32(start + 8) === salt && view.getUint32(start + 12) === fileIndex &&
      end > start + recordHeaderBytes && end <= file.length &&
      view.getUint32(start) === crc32c(file.subarray(start + 4, end))
    if (!isValid) {
      start += blockBytes
      continue
    }
    const groups = []
    for (let at = start + recordHeaderBytes; at < end;) {
      const [markerNumber, bytes, position] = [view.getUint32(at), view.getUint32(at + 4), view.getFloat64(at + 8)]
      groups.push({ markerNumber, at: at + groupHeaderBytes, bytes, position })
      at += groupHeaderBytes + bytes
    }
    yield { at: start, number: view.getFloat64(start + 16), groups }
    start = paddedBytes(end)
  }
}
