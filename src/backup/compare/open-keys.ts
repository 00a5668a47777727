/**
 * The keys of a compacted partition whose newest message so far is in only one cluster. A later message in both closes
 * a key, so logs that are compacted to the same point need no memory, however many keys they have.
 *
 * Keys are kept as hashes of 53 bits, and `compareTuning` in partition.ts limits their number. At that limit a pass
 * opens no more keys, and the next pass starts where it stopped opening them.
 */
import { NumberMap } from '../../base/collections/number-map.ts'
import { Cursor } from './cursor.ts'
import type { Both, ComparedLog } from './side.ts'

const noValue = -1

export class OpenKeys {
  readonly #logs: Both<ComparedLog>
  readonly #base: number
  /**
   * By a key's hash: the log that may have a value which the other lacks, in the lowest bit, and above it that value's
   * offset from `#base`, or `noValue`. Small integers need no memory besides the table.
   */
  readonly #suspects = new NumberMap<number>()

  constructor (logs: Both<ComparedLog>, base: number) {
    this.#logs = logs
    this.#base = base
  }

  get size (): number {
    return this.#suspects.size
  }

  /** Notes a message that the other log lacks. After a tombstone, it is the other log that may have a wrong value. */
  note (message: Cursor, mayAdd: boolean): void {
    const hash = message.keyHash()
    if (!mayAdd && this.#suspects.get(hash) === undefined) return
    this.#suspects.set(hash, message.isTombstone ? this.#codeOf(message) ^ 1 : this.#codeOf(message))
  }

  close (message: Cursor): void {
    if (this.size > 0 && message.hasKey) this.#suspects.delete(message.keyHash())
  }

  /** Returns a key's last value in one log that is not its last in the other. Call it after noting all up to `end`. */
  async findDifference (end: number): Promise<Cursor | undefined> {
    const start = Math.max(...this.#logs.map(log => log.start))
    for (const [index, log] of this.#logs.entries()) {
      if (this.#lowestIn(index, noValue) === noValue) {
        // A purged tombstone has taken the key's older values with it, whereas a lost one has left them.
        await new Cursor(log, start, end).find(message => {
          const code = this.#suspectOf(message)
          if (code !== undefined && (code & 1) === index) this.#suspects.set(message.keyHash(), this.#codeOf(message))
          return false
        })
      }
      // A value counts only if it is still there. Compaction may have purged its tombstone ahead of the reader.
      const cursor = new Cursor(log, this.#base + this.#lowestIn(index, 0), end)
      if (await cursor.find(one => !one.isTombstone && this.#suspectOf(one) === this.#codeOf(one))) return cursor
    }
    return undefined
  }

  #suspectOf (message: Cursor): number | undefined {
    return message.hasKey ? this.#suspects.get(message.keyHash()) : undefined
  }

  #codeOf ({ isTombstone, offset, log }: Cursor): number {
    return 2 * (isTombstone ? noValue : offset - this.#base) + this.#logs.indexOf(log)
  }

  #lowestIn (index: number, min: number): number {
    let lowest = Infinity
    for (const code of this.#suspects.values()) {
      if ((code & 1) === index && code >= 2 * min) lowest = Math.min(lowest, (code - index) / 2)
    }
    return lowest
  }
}
