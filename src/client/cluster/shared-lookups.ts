/**
 * Combines the lookups that begin in one turn of the event loop, so that callers can each ask about their own topic and
 * still share a request. A lookup never joins a request that was already sent, whose response might be too old for it.
 */
import { realTimers } from '../../base/host/real-timers.ts'

interface Gathered<Item, Entry> {
  readonly items: Map<string, Item>
  readonly entries: Promise<ReadonlyMap<string, Entry>>
}

/**
 * Sends one request, and returns the entries of its response with the keys of their items. An entry may hold an error.
 */
type Send<Item, Entry> = (items: Item[]) => Promise<Array<[string, Entry]>>

export class SharedLookups<Item, Entry> {
  readonly #itemsMax: number
  readonly #keyOf: (item: Item) => string
  readonly #gathering = new Map<string, Gathered<Item, Entry>>()

  /** @param itemsMax  the most items in one request. Further requests follow one at a time. */
  constructor (itemsMax: number, keyOf: (item: Item) => string) {
    this.#itemsMax = itemsMax
    this.#keyOf = keyOf
  }

  /**
   * Returns the entries of these items. A request lists each item once, because Kafka rejects duplicates.
   * @param kind  must name everything that `send` depends on, because one caller's `send` serves all of that kind
   */
  async ask (kind: string, items: readonly Item[], send: Send<Item, Entry>): Promise<Entry[]> {
    let gathered = this.#gathering.get(kind)
    if (gathered === undefined) {
      this.#gathering.set(kind, gathered = { items: new Map(), entries: this.#send(kind, send) })
    }
    for (const item of items) gathered.items.set(this.#keyOf(item), item)
    const entries = await gathered.entries
    return items.map(item => entries.get(this.#keyOf(item))).filter(entry => entry !== undefined)
  }

  async #send (kind: string, send: Send<Item, Entry>): Promise<Map<string, Entry>> {
    await new Promise<void>(resolve => realTimers.setImmediate(resolve))
    const items = [...this.#gathering.get(kind)!.items.values()]
    this.#gathering.delete(kind)
    const entries = new Map<string, Entry>()
    while (items.length > 0) {
      for (const [key, entry] of await send(items.splice(0, this.#itemsMax))) entries.set(key, entry)
    }
    return entries
  }
}

/** Asks about `countMax` items at a time, which bounds the requests in flight, and joins the results in order. */
export async function askEach<Item, Entry> (
  items: readonly Item[],
  countMax: number,
  ask: (item: Item) => Promise<Entry[]>
): Promise<Entry[]> {
  const results: Entry[][] = []
  for (let start = 0; start < items.length; start += countMax) {
    results.push(...await Promise.all(items.slice(start, start + countMax).map(ask)))
  }
  return results.flat()
}

/** How many topics a call works on at a time, if each needs requests of its own. */
export const topicsAtOnce = 10
