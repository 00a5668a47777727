/**
 * The kinds of requests that a broker's silence has cut off. A dead connection looks the same as a slow link or disk,
 * where every retry would be cut off too. Newer connections therefore wait longer for that kind, until one is quick.
 */
import { systemClock } from '../../base/clock.ts'
import type { AnyApi } from '../../protocol/api.ts'

const addressesMax = 1000

export class SlowRequests {
  /** When each kind was first cut off, by the broker's address. */
  readonly #sinceMs = new Map<string, Map<AnyApi, number>>()

  add (address: string, api: AnyApi): void {
    const kinds = this.#sinceMs.get(address) ?? new Map<AnyApi, number>()
    if (!kinds.has(api)) kinds.set(api, systemClock.monotonicMs())
    if (this.#sinceMs.set(address, kinds).size > addressesMax) this.#sinceMs.delete(this.#sinceMs.keys().next().value!)
  }

  delete (address: string, api: AnyApi): void {
    this.#sinceMs.get(address)?.delete(api)
  }

  /** @param dialedAtMs  when the connection was made. An older one may have died together with the one that failed. */
  has (address: string, api: AnyApi, dialedAtMs: number): boolean {
    return dialedAtMs >= (this.#sinceMs.get(address)?.get(api) ?? Infinity)
  }
}
