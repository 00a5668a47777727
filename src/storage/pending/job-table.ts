/**
 * Stores the fields that jobs need in addition to those of messages. Each job takes 21 to 27 bytes, and a tube's name
 * is stored once. Idempotency keys are stored separately.
 */
import { assert } from '../../base/assert.ts'
import { type Column, resized, withValues } from '../../base/collections/columns.ts'
import { Numbered } from '../../base/collections/numbered.ts'
import type { JobColumns } from './entries.ts'
import { IdempotencyKeys } from './idempotency-keys.ts'

/**
 * One typed array for each job field, used in memory and in snapshots. A job has the same index as in {@link
 * PendingSlots}.
 */
export interface JobArrays {
  readonly tokens: Float64Array
  readonly ttrs: Float64Array
  readonly priorities: Uint32Array
  readonly tubes: Uint32Array
  readonly attempts: Uint16Array
}
/** The number of bytes that one slot takes in all {@link JobArrays} together. */
export const jobArrayBytes = 26

const arrayNames = ['tokens', 'priorities', 'ttrs', 'tubes', 'attempts'] as const
const attemptsMax = 0xffff

interface TubeSlots {
  readonly number: number
  readonly name: string
  count: number
}

export class JobTable {
  /** `ttrs` and `tubes` are widened when a value does not fit. */
  readonly #arrays: Record<keyof JobArrays, Column> = {
    tokens: new Float64Array(0),
    ttrs: new Uint32Array(0),
    priorities: new Uint32Array(0),
    tubes: new Uint16Array(0),
    attempts: new Uint16Array(0)
  }
  #crashes = new Uint8Array(0)
  readonly #tubes = new Numbered<TubeSlots>()
  readonly #tubesByName = new Map<string, TubeSlots>()
  readonly #idempotencyKeys = new IdempotencyKeys()

  /** The number of tubes that have slots. */
  get tubeCount (): number {
    return this.#tubesByName.size
  }
  get idempotencyKeysBytes (): number {
    return this.#idempotencyKeys.bytes
  }
  get keysMemoryBytes (): number {
    return this.#idempotencyKeys.memoryBytes
  }

  hasTube (name: string): boolean {
    return this.#tubesByName.has(name)
  }
  priority (slot: number): number {
    return this.#arrays.priorities[slot]!
  }
  token (slot: number): number {
    return this.#arrays.tokens[slot]!
  }
  tube (slot: number): string {
    return this.#tubes.get(this.#arrays.tubes[slot]!)!.name
  }
  ttrMs (slot: number): number {
    return this.#arrays.ttrs[slot]!
  }
  attempts (slot: number): number {
    return this.#arrays.attempts[slot]!
  }
  crashes (slot: number): number {
    return this.#crashes[slot]!
  }
  /** Returns '' if the job has no idempotency key. */
  idempotencyKey (slot: number): string {
    return this.#idempotencyKeys.of(slot)
  }

  /** Returns the slot, or -1 if no job of the tube has this key. */
  findByKey (tube: string, idempotencyKey: string): number {
    const number = this.#tubesByName.get(tube)?.number
    return number === undefined ? -1 : this.#idempotencyKeys.find(number, idempotencyKey)
  }

  get (slot: number): Required<Omit<JobColumns, 'due' | 'state' | 'optional'>> {
    return {
      idempotencyKey: this.idempotencyKey(slot),
      priority: this.priority(slot),
      attempts: this.attempts(slot),
      crashes: this.crashes(slot),
      token: this.token(slot),
      ttrMs: this.ttrMs(slot),
      tube: this.tube(slot)
    }
  }

  /** @param end  all slots in use are below it */
  add (slot: number, columns: JobColumns, end = Infinity): void {
    const tube = this.#tubesByName.get(columns.tube) ?? this.#addTube(columns.tube)
    tube.count++
    const { tubes, ttrs } = this.#arrays
    tubes[slot] = tube.number
    ttrs[slot] = columns.ttrMs
    if (tubes[slot] !== tube.number) this.#arrays.tubes = withValues(tubes, slot, Uint32Array.of(tube.number), end)
    if (ttrs[slot] !== columns.ttrMs) this.#arrays.ttrs = withValues(ttrs, slot, Float64Array.of(columns.ttrMs), end)
    this.change(slot, columns)
  }

  change (slot: number, { priority, attempts, crashes, token, idempotencyKey = '' }: Partial<JobColumns>): void {
    if (priority !== undefined) this.#arrays.priorities[slot] = priority
    if (attempts !== undefined) this.#arrays.attempts[slot] = Math.min(attempts, attemptsMax)
    if (crashes !== undefined) this.#crashes[slot] = crashes
    if (token !== undefined) this.#arrays.tokens[slot] = token
    if (idempotencyKey === '') return
    this.#idempotencyKeys.remove(slot)
    this.#idempotencyKeys.add(slot, this.#arrays.tubes[slot]!, idempotencyKey)
  }

  removeKey (slot: number): void {
    this.#idempotencyKeys.remove(slot)
  }

  remove (slot: number): void {
    this.#idempotencyKeys.remove(slot)
    this.#crashes[slot] = 0
    const tube = this.#tubes.get(this.#arrays.tubes[slot]!)!
    if (--tube.count > 0) return
    this.#tubes.delete(tube.number)
    this.#tubesByName.delete(tube.name)
  }

  /** Registers the next tubes of a snapshot. The table must have no others, so that it numbers them alike. */
  beginLoad (names: readonly string[]): void {
    for (const name of names) this.#addTube(name)
  }

  /** Copies the jobs at indexes `start` to `end` (exclusive) of a snapshot's part, whose first job gets slot `base`. */
  load (from: JobArrays, start: number, end: number, base: number): void {
    for (const name of arrayNames) {
      this.#arrays[name] = withValues(this.#arrays[name], base + start, from[name].subarray(start, end), base + start)
    }
    for (let slot = start; slot < end; slot++) this.#tubes.get(from.tubes[slot]!)!.count++
  }

  /** Resizes the arrays to hold `size` jobs. When shrinking, no job may be left at index `size` or above. */
  resize (size: number): void {
    for (const name of arrayNames) this.#arrays[name] = resized(this.#arrays[name], size)
    this.#crashes = resized(this.#crashes, size)
    this.#idempotencyKeys.resize(size)
  }

  /** @param slots  the slots in use */
  checkInvariants (slots: readonly number[]): void {
    const counts = new Map<number, number>()
    for (const slot of slots) counts.set(this.#arrays.tubes[slot]!, (counts.get(this.#arrays.tubes[slot]!) ?? 0) + 1)
    assert(this.tubeCount === counts.size, 'only the tubes that have rows are kept')
    for (const tube of this.#tubesByName.values()) {
      assert(this.#tubes.get(tube.number) === tube && tube.count === counts.get(tube.number), 'a tube counts its rows')
    }
  }

  #addTube (name: string): TubeSlots {
    const tube = this.#tubes.add(number => ({ number, name, count: 0 }))
    this.#tubesByName.set(name, tube)
    return tube
  }
}
