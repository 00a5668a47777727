/** An in-memory log of a replica: files of whole batches, and the newest store snapshot. */
import type { Offset, Term } from '../../../../../src/base/ids.ts'
import type { ReadPlan } from '../../../../../src/storage/log/reading/read-plan.ts'
import type { PendingLog } from '../../../../../src/actors/partition/pending/io.ts'
import { nextOffsetOf, stamp } from '../../../../../src/protocol/record/record-batch.ts'

interface LogFile {
  readonly base: Offset
  readonly batches: Uint8Array[]
}
type StoreSnapshot = Parameters<PendingLog['saveLastStore']>[0]

/** Comes true at once: in the model only messages are late. */
const atOnce = <T>(value: T): Promise<T> =>
  ({
    then: (done: (value: T) => unknown) => {
      done(value)
    }
  }) as unknown as Promise<T>
const sizeOf = (batches: readonly Uint8Array[]): number => batches.reduce((sum, { length }) => sum + length, 0)

export interface SiteLogOptions {
  /** What is read of it comes from its files, and as a message: not from memory, at once. */
  readonly isCold?: boolean
  /** Each batch has a file of its own, and few dead bytes are worth to be got rid of. */
  readonly hasSmallFiles?: boolean
}

export class SiteLog implements PendingLog {
  /** Batches whose files are gone. */
  #gone: Uint8Array[] = []
  #files: LogFile[] = [{ base: 0 as Offset, batches: [] }]
  snapshot: StoreSnapshot | undefined
  onAppend: PendingLog['onAppend']
  readonly awaitsJobs = false
  readonly #options: SiteLogOptions
  logStartOffset = 0 as Offset
  readonly config: PendingLog['config']

  constructor (options: SiteLogOptions) {
    this.#options = options
    this.config = { segmentBytesMax: options.hasSmallFiles === true ? 0 : 1 << 30 }
  }

  /** All that it ever had and was not cut. */
  get batches (): Uint8Array[] {
    return [...this.#gone, ...this.#files.flatMap(({ batches }) => batches)]
  }
  get goneCount (): number {
    return this.#gone.length
  }
  get firstOffset (): Offset {
    return this.#files[0]!.base
  }
  get logEndOffset (): Offset {
    const { base, batches } = this.#files.at(-1)!
    return batches.length === 0 ? base : nextOffsetOf(batches.at(-1)!, 0) as Offset
  }

  get durableEndOffset (): Offset {
    return this.logEndOffset
  }
  get syncedEndOffset (): Offset {
    return this.logEndOffset
  }
  get bytes (): number {
    return this.segments.reduce((sum, { size }) => sum + size, 0)
  }
  get segments (): PendingLog['segments'] {
    return this.#files.map(({ base, batches }) => ({ base, size: sizeOf(batches) }))
  }
  get readableSegments (): PendingLog['segments'] {
    return this.segments.filter(({ base, size }) => size > 0 && base >= this.logStartOffset)
  }

  append (batch: Uint8Array, term: Term): void {
    const offset = this.logEndOffset
    if (this.#options.hasSmallFiles === true && this.#files.at(-1)!.batches.length > 0) {
      this.#files.push({ base: offset, batches: [] })
    }
    const { base, batches } = this.#files.at(-1)!
    const copy = new Uint8Array(batch)
    stamp(copy, 0, offset, term)
    this.onAppend?.(batch, offset, term, base, sizeOf(batches))
    batches.push(copy)
  }

  /** What comes next goes into another file: so bodies stand elsewhere when they come again. */
  cut (end: Offset): void {
    this.#files = this.#files.filter(({ base }) => base < end)
    for (const { batches } of this.#files) {
      while (batches.length > 0 && nextOffsetOf(batches.at(-1)!, 0) > end) batches.pop()
    }
    this.#files.push({ base: end, batches: [] })
    if (this.snapshot !== undefined && this.snapshot.offset > end) this.snapshot = undefined
  }

  /** Clients get nothing below `start` any more; files below `needed` go. */
  deleteBefore (start: Offset, needed: number): void {
    this.logStartOffset = start
    while (this.#files.length > 1 && this.#files[1]!.base <= Math.min(start, needed)) {
      this.#gone.push(...this.#files.shift()!.batches)
    }
  }

  /** It begins anew behind what another log has lost. */
  restart (gone: readonly Uint8Array[]): void {
    this.#gone = [...gone]
    this.logStartOffset = nextOffsetOf(gone.at(-1)!, 0) as Offset
    this.#files = [{ base: this.logStartOffset, batches: [] }]
    this.snapshot = undefined
  }

  readStored (offset: Offset, _bytesMax: number, endOffset: Offset): ReadPlan | undefined {
    if (offset >= endOffset || offset < this.firstOffset) return undefined
    const { base, batches } = this.#files.findLast(({ base }) => base <= offset)!
    const first = batches.findIndex(batch => nextOffsetOf(batch, 0) > offset)
    const last = batches.findLastIndex(batch => nextOffsetOf(batch, 0) <= endOffset)
    const position = sizeOf(batches.slice(0, first))
    const wanted = batches.slice(first, last + 1)
    const plan = {
      segmentBase: base,
      position,
      bytes: sizeOf(wanted),
      offset,
      endOffset,
      highWatermark: endOffset,
      memory: this.#options.isCold === true ? undefined : Buffer.concat(wanted)
    }
    return {
      ...plan,
      fileId: 1,
      version: 1,
      indexed: true,
      hot: true,
      visibleOnly: false,
      indexHint: undefined,
      aborted: [],
      terms: undefined,
      continues: false,
      fillerTerm: undefined
    }
  }

  /** What the file has there now; undefined: there is no such file. */
  readFile (segment: number, position: number, count: number): Uint8Array | undefined {
    const file = this.#files.find(({ base }) => base === segment)
    return file === undefined ? undefined : Buffer.concat(file.batches).subarray(position, position + count)
  }

  freeBytes (): Promise<number> {
    return atOnce(Infinity)
  }
  newestStore (): ReturnType<PendingLog['newestStore']> {
    return atOnce(this.snapshot)
  }
  get isSavingStore (): boolean {
    return false
  }
  saveStore (snapshot: StoreSnapshot): void {
    this.snapshot = snapshot
  }
  saveLastStore (snapshot: StoreSnapshot): Promise<void> {
    this.snapshot = snapshot
    return atOnce(undefined)
  }
}
