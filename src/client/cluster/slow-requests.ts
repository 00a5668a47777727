/**
 * The kinds of requests that were cut off with their connection. A broker may be quick with a stand-in and slow with
 * its original, so that every retry would be cut off too. That kind therefore gets more time, until one is quick.
 */
import { systemClock } from '../../base/clock.ts'
import { BoundedMap } from '../../base/collections/bounded.ts'
import type { AnyApi } from '../../protocol/api.ts'

const kindsMax = 10_000
/** One step reaches any `timeout` up to 30 s. Under a longer one, a retry can still leave a dead connection. */
export const allowanceFactor = 3

export class SlowRequests {
  readonly #kinds = new BoundedMap<string, { readonly sinceMs: number, readonly allowedMs: number }>(kindsMax)

  /**
   * Returns the silence that a request is allowed whatever its stand-in shows, or 0.
   * @param dialedAtMs  when its connection was made. An older one may have died together with the one that was cut off.
   */
  allowedMs (address: string, api: AnyApi, dialedAtMs: number): number {
    const kind = this.#kinds.size === 0 ? undefined : this.#kinds.get(nameOf(address, api))
    return kind !== undefined && kind.sinceMs <= dialedAtMs ? kind.allowedMs : 0
  }

  /** Allows this much silence on the connections that are made from `sinceMs` on. */
  allow (address: string, api: AnyApi, allowedMs: number, sinceMs = systemClock.monotonicMs()): void {
    const name = nameOf(address, api)
    const known = this.#kinds.get(name) ?? { sinceMs, allowedMs }
    this.#kinds.set(name, { sinceMs: known.sinceMs, allowedMs: Math.max(known.allowedMs, allowedMs) })
  }

  forget (address: string, api: AnyApi): void {
    this.#kinds.delete(nameOf(address, api))
  }
}

const nameOf = (address: string, api: AnyApi): string => `${address} ${api.name}`
