/** Turns stored batches into the chunks and the index of one extent, and reads each object back. */
import { gapsBefore } from '../objects/archive-chunks.ts'
import { ifDamaged } from '../objects/backup-error.ts'
import { putDocument, putObject, sizeOf } from '../objects/objects.ts'
import { crc32c } from '../../base/encoding/crc32c.ts'
import type { Offset } from '../../base/ids.ts'
import { type ArchiveChunk, type ArchiveIndex, type ArchiveExtent, objectName } from '../../protocol/domain/archive.ts'
import type { AbortedRange } from '../log/aborted-range.ts'
import {
  baseOffsetOf,
  batchBytesOf,
  isControl,
  isHidden,
  maxTimestampOf,
  nextOffsetOf
} from '../../protocol/record/record-batch.ts'
import { getIndex } from '../objects/archive-index.ts'
import { ArchiveError, type ArchiveIo } from './archive-io.ts'
import { withSpare } from './spare-buffers.ts'

type Io = Pick<ArchiveIo, 'store' | 'random' | 'window'>

export class ExtentWriter {
  readonly chunks: ArchiveChunk[] = []
  /** The size of the batches that the next {@link putChunk} stores. */
  waitingBytes = 0
  /** The size of the chunks that are stored or in flight. */
  sentBytes = 0
  /** See {@link ArchiveExtent.newestMs}. It is -1 before the first batch. */
  newestMs = -1
  readonly #io: Io
  readonly #folder: string
  readonly #start: Offset
  readonly #wallMs: number
  readonly #random: string
  /** In the order of their offsets. One that fails resolves to undefined. */
  readonly #sent: Array<Promise<ArchiveChunk | undefined>> = []
  readonly #errors: unknown[] = []
  #parts: Uint8Array[] = []
  #end: number
  #maxTimestamp = -1

  constructor (io: Io, folder: string, start: Offset, wallMs: number) {
    this.#io = io
    this.#folder = folder
    this.#end = this.#start = start
    this.#wallMs = wallMs
    this.#random = [0, 1].map(() => io.random.uint32().toString(16).padStart(8, '0')).join('')
  }

  /**
   * Takes the visible ones of these checked batches, which must stay unchanged until {@link settle} ends.
   * @param appendedMs  when the last message of their segment was appended
   */
  add (batches: Uint8Array, appendedMs: number): void {
    const taken: Uint8Array[] = []
    let runAt = 0
    for (let at = 0; at < batches.length; at += batchBytesOf(batches, at)) {
      if (isHidden(batches, at) || nextOffsetOf(batches, at) <= this.#start) {
        if (at > runAt) taken.push(batches.subarray(runAt, at))
        runAt = at + batchBytesOf(batches, at)
        continue
      }
      if (this.#end < baseOffsetOf(batches, at)) taken.push(...gapsBefore(this.#end, batches, at))
      this.#end = nextOffsetOf(batches, at)
      this.#date(batches, at, appendedMs)
    }
    if (runAt < batches.length) taken.push(batches.subarray(runAt))
    const bytes = taken.reduce((sum, part) => sum + part.length, 0)
    this.waitingBytes += bytes
    // A few messages among many hidden batches are copied, or a chunk would keep all those batches in memory.
    if (bytes > 0) this.#parts = this.#parts.concat(bytes < batches.length / 2 ? [Buffer.concat(taken)] : taken)
  }

  #date (batches: Uint8Array, at: number, appendedMs: number): void {
    const timestamp = maxTimestampOf(batches, at)
    if (!isControl(batches, at)) this.#maxTimestamp = Math.max(this.#maxTimestamp, timestamp)
    const newestMs = timestamp < 0 ? Infinity : Math.max(timestamp, appendedMs)
    this.newestMs = Math.max(this.newestMs, Math.min(newestMs, this.#wallMs))
  }

  /**
   * Begins to store the waiting batches, if there are any. Their bytes never depend on the store or on timing.
   * @param aborted  includes the aborted transactions that have a batch among them
   * @throws if this chunk or an earlier one is known to have failed; no more may be put then
   */
  async putChunk (aborted: readonly AbortedRange[]): Promise<void> {
    const [parts, end, maxTimestamp] = [this.#parts, this.#end as Offset, this.#maxTimestamp]
    if (parts.length === 0) return
    this.sentBytes += this.waitingBytes
    this.#parts = []
    this.waitingBytes = 0
    this.#maxTimestamp = -1
    const start = baseOffsetOf(parts[0]!, 0) as Offset
    const aborting = aborted.filter(({ first, marker }) => first < end && marker >= end).map(range => range.producerId)
    const send = async (): Promise<boolean> => {
      if (this.#errors.length > 0) return false
      const storing = this.#store(objectName(start, end, this.#random, 'log'), parts).then(
        object => ({ ...object, start, end, maxTimestamp, aborting: [...new Set(aborting)] }),
        (error: unknown) => {
          this.#errors.push(error)
          return undefined
        }
      )
      this.#sent.push(storing)
      return await storing !== undefined
    }
    await (this.#io.window?.admit(send) ?? send())
    if (this.#errors.length > 0) throw this.#errors[0]
  }

  async #store (name: string, parts: readonly Uint8Array[]) {
    const { store } = this.#io
    const path = this.#folder + name
    const { bytes, sha256 } = await putObject(store, path, parts)
    const isIntact = async (spare: Uint8Array) => isSame(await store.get(path, undefined, spare), parts)
    await this.#verify(name, [name], () => withSpare(bytes, isIntact))
    return { name, bytes, sha256, crc: parts.reduce((previous, part) => crc32c(part, previous), 0) }
  }

  /**
   * Waits for the chunks in flight. Those before the first failure become {@link chunks}, and the others are removed.
   * @throws if a chunk has failed
   */
  async settle (): Promise<void> {
    const sent = await Promise.all(this.#sent.splice(0))
    while (sent[0] !== undefined) this.chunks.push(sent.shift()!)
    await this.#discard(sent.flatMap(chunk => chunk?.name ?? []))
    if (this.#errors.length > 0) throw this.#errors[0]
  }

  /**
   * Stores the index, and returns the extent. {@link settle} must have left a chunk.
   * @param earlier  the index of the extent that the new one extends
   */
  async finish (earlier?: ArchiveIndex): Promise<ArchiveExtent> {
    const chunks = [...earlier?.chunks ?? [], ...this.chunks]
    const { start = this.#start, begunMs = this.newestMs, newestMs = -1 } = earlier?.row ?? {}
    const { end } = chunks.at(-1)!
    const extent: ArchiveExtent = {
      start,
      end,
      bytes: sizeOf(chunks),
      maxTimestamp: chunks.reduce((max, { maxTimestamp }) => Math.max(max, maxTimestamp), -1),
      newestMs: Math.max(newestMs, this.newestMs),
      begunMs,
      index: objectName(start, end, this.#random, 'json')
    }
    await this.#verify(extent.index, [extent.index, ...this.chunks.map(({ name }) => name)], async () => {
      await putDocument(this.#io.store, this.#folder + extent.index, { row: extent, chunks } satisfies ArchiveIndex)
      return (await getIndex(this.#io.store, this.#folder, extent.index)).chunks.length === chunks.length
    })
    return extent
  }

  /** @param useless  the objects to discard after a failure */
  async #verify (name: string, useless: readonly string[], isIntact: () => Promise<boolean>): Promise<void> {
    const { store } = this.#io
    try {
      if (await isIntact().catch(ifDamaged(() => false))) return
      const message = `the store accepted ${store.url}/${this.#folder}${name}, but does not return the same bytes`
      throw new ArchiveError('unverified', message)
    } catch (error) {
      await this.#discard(useless)
      throw error
    }
  }

  /** Without this, retries would fill the store. No extent names these objects, because they have not been reported. */
  async #discard (names: readonly string[]): Promise<void> {
    const { store } = this.#io
    for (const name of names) if (!await store.remove(this.#folder + name).then(() => true, () => false)) break
  }
}

function isSame (bytes: Uint8Array | undefined, parts: readonly Uint8Array[]): boolean {
  if (bytes === undefined) return false
  let at = 0
  for (const part of parts) {
    if (Buffer.compare(part, bytes.subarray(at, at + part.length)) !== 0) return false
    at += part.length
  }
  return at === bytes.length
}
