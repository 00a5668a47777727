/**
 * Chooses what a cache evicts, if keys may be used in turn. If such a cycle is longer than the cache, evicting the
 * least recently used entry misses every time. So a key that returns, after every cached key has been used since, is
 * only a *guest*: the next guest evicts it unless it was used again, and the rest of the cycle stays cached.
 *
 * Source: a simplification of LIRS, by Jiang and Zhang, 2002.
 */
import { BoundedMap } from './bounded.ts'

/** The number of evicted keys that are recognized when they return. */
const evictedMax = 8192

interface Entry<Value> {
  readonly value: Value
  lastUse: number
}

export class CycleCache<Value> {
  /** The least recently used entry comes first. */
  readonly #entries = new Map<string, Entry<Value>>()
  readonly #evictedUses = new BoundedMap<string, number>(evictedMax)
  /** The two latest guests, unless they were used again. */
  #guest: string | undefined
  #earlierGuest: string | undefined
  readonly #onRemoved: (value: Value) => void
  #uses = 0
  #usesAtSweep = 0

  constructor (onRemoved: (value: Value) => void) {
    this.#onRemoved = onRemoved
  }

  get size (): number {
    return this.#entries.size
  }

  values (): Value[] {
    return Array.from(this.#entries.values(), ({ value }) => value)
  }

  peek (key: string): Value | undefined {
    return this.#entries.get(key)?.value
  }

  use (key: string): Value | undefined {
    const entry = this.#entries.get(key)
    if (entry === undefined) return undefined
    this.#detach(key)
    this.#entries.set(key, entry)
    entry.lastUse = ++this.#uses
    return entry.value
  }

  add (key: string, value: Value): void {
    this.remove(key)
    if ((this.#evictedUses.get(key) ?? Infinity) < (this.#entries.values().next().value?.lastUse ?? 0)) {
      this.#earlierGuest = this.#guest
      this.#guest = key
    }
    this.#evictedUses.delete(key)
    this.#entries.set(key, { value, lastUse: ++this.#uses })
  }

  /** Removes the entry that is least worth keeping. There must be one. */
  evict (): void {
    const key = this.#earlierGuest ?? this.#entries.keys().next().value!
    this.#evictedUses.set(key, this.#entries.get(key)!.lastUse)
    this.remove(key)
  }

  remove (key: string): void {
    const entry = this.#entries.get(key)
    if (entry === undefined) return
    this.#detach(key)
    this.#onRemoved(entry.value)
  }

  /** Removes the entries that were not used since the previous call. */
  sweep (): void {
    for (const [key, { lastUse }] of this.#entries) if (lastUse <= this.#usesAtSweep) this.remove(key)
    for (const [key, lastUse] of this.#evictedUses) if (lastUse <= this.#usesAtSweep) this.#evictedUses.delete(key)
    this.#usesAtSweep = this.#uses
  }

  #detach (key: string): void {
    this.#entries.delete(key)
    if (key === this.#guest) this.#guest = undefined
    if (key === this.#earlierGuest) this.#earlierGuest = undefined
  }
}
