/**
 * The store remembers how its latest messages and jobs ended, and at which offsets the messages were delivered. Beyond
 * this number of outcomes, the oldest is evicted.
 */
import { OffsetTable } from './offset-table.ts'
import { resized } from '../../base/collections/columns.ts'

const outcomesMax = 262_144
const sizeMin = 64

export class Outcomes {
  readonly #max: number
  #ids = new Float64Array(sizeMin)
  #outcomes = new Uint8Array(sizeMin)
  #offsets = new Float64Array(sizeMin)
  #byId = new OffsetTable(slot => this.#ids[slot]!)
  /** The index in the ring buffer at which the next outcome is stored. */
  #next = 0
  #highestId = -1

  constructor (max = outcomesMax) {
    this.#max = max
  }

  get count (): number {
    return this.#byId.count
  }

  /** Returns how this message or job ended, or undefined if it has not ended or its outcome was evicted. */
  of (id: number): number | undefined {
    const slot = this.#byId.find(id)
    return slot === -1 ? undefined : this.#outcomes[slot]
  }

  /**
   * For a message, returns the offset it was delivered at, or -1 if it was not delivered or is no longer remembered.
   * For a job, returns the token of the request that ended the job.
   */
  offsetOf (id: number): number {
    const slot = this.#byId.find(id)
    return slot === -1 ? -1 : this.#offsets[slot]!
  }

  /** @param offset the offset of the delivered message, or -1; for a job, the token of the request that ended it */
  add (id: number, outcome: number, offset: number): void {
    // A replay of the log can add an id twice, so look for it first. An id above all earlier ones is certainly new.
    const known = id > this.#highestId ? -1 : this.#byId.find(id)
    if (known !== -1) {
      this.#outcomes[known] = outcome
      this.#offsets[known] = offset
      return
    }
    const slot = this.#next
    if (slot === this.#ids.length && slot < this.#max) this.#resize(Math.min(this.#max, 2 * slot))
    if (this.#byId.count === this.#max) this.#byId.remove(this.#ids[slot]!)
    this.#highestId = Math.max(this.#highestId, id)
    this.#ids[slot] = id
    this.#outcomes[slot] = outcome
    this.#offsets[slot] = offset
    this.#byId.add(id, slot)
    this.#next = slot + 1 === this.#max ? 0 : slot + 1
  }

  /** Yields the outcomes, oldest first. */
  *entries (): Generator<readonly [id: number, outcome: number, offset: number]> {
    const { count } = this.#byId
    const first = count === this.#max ? this.#next : 0
    for (let i = 0; i < count; i++) {
      const slot = (first + i) % this.#max
      yield [this.#ids[slot]!, this.#outcomes[slot]!, this.#offsets[slot]!]
    }
  }

  /** Frees the memory of all other outcomes. */
  keepNewest (count: number): void {
    if (this.count <= count) return
    const slots = Uint32Array.from({ length: count }, (_, i) => (this.#next - count + i + this.#max) % this.#max)
    const [ids, outcomes, offsets] = [this.#ids, this.#outcomes, this.#offsets].map(column =>
      Float64Array.from(slots, slot => column[slot]!)
    )
    this.#byId = new OffsetTable(slot => this.#ids[slot]!)
    this.#next = 0
    this.#resize(count)
    for (let i = 0; i < count; i++) this.add(ids![i]!, outcomes![i]!, offsets![i]!)
  }

  #resize (size: number): void {
    this.#ids = resized(this.#ids, size)
    this.#outcomes = resized(this.#outcomes, size)
    this.#offsets = resized(this.#offsets, size)
  }
}
