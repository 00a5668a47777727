/** A file of a {@link FaultyDisk}: its bytes as reads see them, and what a crash would leave of them. */
import type { RandomSource } from '../../../src/base/prng.ts'
import { SparseBytes } from '../../../src/storage/disk/sparse-bytes.ts'

const sectorBytes = 512

function copyOf (bytes: SparseBytes): SparseBytes {
  const copy = new SparseBytes()
  const piece = new Uint8Array(Math.min(bytes.size, 1 << 20))
  for (let at = 0; at < bytes.size; at += piece.length) copy.write(piece.subarray(0, bytes.read(piece, at)), at)
  return copy
}

/** A change that is not synced yet, or that `isDurable` but must be applied after one that is not. */
type Change = ({ readonly bytes: Uint8Array, readonly position: number } | { readonly size: number }) & {
  isDurable?: true
}

function apply (to: SparseBytes, change: Change): void {
  if ('size' in change) to.truncate(change.size)
  else to.write(change.bytes, change.position)
}

export class FaultyFile {
  readonly id: number
  modifiedMs = 0
  /** The bits that have flipped by themselves, as a mask for each position. */
  readonly decayed = new Map<number, number>()
  /** The page cache, which is what reads see. */
  current = new SparseBytes()
  /** The durable content, and the changes since. They are kept only on a disk that can crash. */
  readonly #durable: SparseBytes | undefined
  #changes: Change[] = []
  /** How many changes there were before the first of `#changes`. */
  #settled = 0
  /** The ranges that read as zeros from the disk whatever is written to them, until a truncation or a reboot. */
  #unwritten: Array<readonly [from: number, end: number]> = []
  /** Whether the kernel has failed to write pages in the background, which the next sync reports. */
  hasUnreportedError = false

  constructor (id: number, canCrash: boolean) {
    this.id = id
    this.#durable = canCrash ? new SparseBytes() : undefined
  }

  /** Number of the last change so far: what a sync that starts now covers. */
  get lastChange (): number {
    return this.#settled + this.#changes.length
  }

  /** The lowest position of a write that no sync has covered and no truncation removed; Infinity if there is none. */
  get unsyncedFrom (): number {
    return this.#changes.reduce((from, change) => {
      if ('size' in change) return from < change.size ? from : Infinity
      // A full disk or a kill can cut a write to nothing, which leaves nothing to sync.
      return change.isDurable === true || change.bytes.length === 0 ? from : Math.min(from, change.position)
    }, Infinity)
  }

  write (bytes: Uint8Array, position: number): void {
    this.current.write(bytes, position)
    if (this.#durable !== undefined) this.#changes.push({ bytes: new Uint8Array(bytes), position })
  }

  truncate (size: number): void {
    this.current.truncate(size)
    this.#unwritten = this.#unwritten.map(([from, end]) => [from, Math.min(end, size)])
    if (this.#durable !== undefined) this.#changes.push({ size })
  }

  /** The changes up to `last` are on the disk now. A synced write leaves out the writes up to `before`. */
  synced (last: number, before = 0): void {
    if (before <= this.#settled) { for (const change of this.#take(last)) apply(this.#durable!, change) }
    else {
      for (const [index, change] of this.#changes.slice(0, Math.max(0, last - this.#settled)).entries()) {
        if (this.#settled + index >= before || 'size' in change) change.isDurable = true
      }
    }
  }

  /** A sync failed: the pages are marked clean, so no later sync writes them either. Some got through. */
  syncFailed (last: number, random: RandomSource, keepsExtents: boolean): void {
    const durable = this.#durable!
    for (const change of this.#take(last)) {
      if (change.isDurable ?? random.next() >= 0.5) apply(durable, change)
      else if (keepsExtents && 'bytes' in change) {
        this.#unwritten.push([Math.max(change.position, durable.size), change.position + change.bytes.length])
      }
    }
  }

  /** Evicts the clean pages, so that reads see what the disk holds, and the changes that wait for a sync. */
  dropCleanPages (): void {
    const durable = this.#durable!
    for (const [from, end] of this.#unwritten) {
      const bytes = Math.min(end, durable.size) - from
      if (bytes > 0) durable.write(new Uint8Array(bytes), from)
    }
    this.current = copyOf(durable)
    for (const change of this.#changes) apply(this.current, change)
  }

  #take (last: number): Change[] {
    const taken = this.#changes.splice(0, Math.max(0, last - this.#settled))
    this.#settled += taken.length
    return taken
  }

  /** Simulates a power loss: each unsynced change survives, is lost, or survives only in some sectors. */
  crash (random: RandomSource): void {
    for (const change of this.#changes) {
      const fate = change.isDurable === true ? 0.5 : random.next()
      if (fate < 0.4) continue
      if (fate < 0.7 || 'size' in change) apply(this.#durable!, change)
      else {
        for (let at = 0; at < change.bytes.length; at += sectorBytes) {
          if (random.next() < 0.5) {
            this.#durable!.write(change.bytes.subarray(at, at + sectorBytes), change.position + at)
          }
        }
      }
    }
    this.#take(this.lastChange)
    this.hasUnreportedError = false
    this.dropCleanPages()
    this.#unwritten = []
  }
}
