/**
 * Combines the lookups that begin in one turn of the event loop, so that callers can each ask about their own topic and
 * still share a request. A lookup never joins a request that was already sent, whose response might be too old for it.
 */
import { realTimers } from '../../base/host/real-timers.ts'

interface Gathered<Item, Row> {
  readonly items: Map<string, Item>
  readonly rows: Promise<ReadonlyMap<string, Row>>
}

/** Sends one request, and returns the rows of its response with the keys of their items. A row may hold an error. */
type Send<Item, Row> = (items: Item[]) => Promise<Array<[string, Row]>>

export class SharedLookups<Item, Row> {
  readonly #itemsMax: number
  readonly #keyOf: (item: Item) => string
  readonly #gathering = new Map<string, Gathered<Item, Row>>()

  /** @param itemsMax  the most items in one request. Further requests follow one at a time. */
  constructor (itemsMax: number, keyOf: (item: Item) => string) {
    this.#itemsMax = itemsMax
    this.#keyOf = keyOf
  }

  /**
   * Returns the rows of these items. A request lists each item once, because Kafka rejects duplicates.
   * @param kind  must name everything that `send` depends on, because one caller's `send` serves all of that kind
   */
  async ask (kind: string, items: readonly Item[], send: Send<Item, Row>): Promise<Row[]> {
    let gathered = this.#gathering.get(kind)
    if (gathered === undefined) this.#gathering.set(kind, gathered = { items: new Map(), rows: this.#send(kind, send) })
    for (const item of items) gathered.items.set(this.#keyOf(item), item)
    const rows = await gathered.rows
    return items.map(item => rows.get(this.#keyOf(item))).filter(row => row !== undefined)
  }

  async #send (kind: string, send: Send<Item, Row>): Promise<Map<string, Row>> {
    await new Promise<void>(resolve => realTimers.setImmediate(resolve))
    const items = [...this.#gathering.get(kind)!.items.values()]
    this.#gathering.delete(kind)
    const rows = new Map<string, Row>()
    while (items.length > 0) for (const [key, row] of await send(items.splice(0, this.#itemsMax))) rows.set(key, row)
    return rows
  }
}

/** Asks about `countMax` items at a time, which bounds the requests in flight, and joins the results in order. */
export async function askEach<Item, Row> (
  items: readonly Item[],
  countMax: number,
  ask: (item: Item) => Promise<Row[]>
): Promise<Row[]> {
  const results: Row[][] = []
  for (let start = 0; start < items.length; start += countMax) {
    results.push(...await Promise.all(items.slice(start, start + countMax).map(ask)))
  }
  return results.flat()
}

/** How many topics a call works on at a time, if each needs requests of its own. */
export const topicsAtOnce = 10
