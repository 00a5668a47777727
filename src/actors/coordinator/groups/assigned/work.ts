/** Long computations that pause, so that their thread can serve requests in between. */

/** Yields the cost of what it has done since it last yielded. Comparing two members' loads costs 1. */
export type Work<Result = void> = Generator<number, Result, void>

/** The cost of handling one partition, name or member, which involves allocations and maps. */
export const itemCost = 50
/** A few milliseconds. It is counted instead of timed, so that simulations stay deterministic. */
const sliceCost = 300_000

/** Returns whether the work is finished. */
export function runSlice (work: Work): boolean {
  for (let cost = 0; cost < sliceCost;) {
    const step = work.next()
    if (step.done === true) return true
    cost += step.value
  }
  return false
}

/** Adds an item to the list under its key. Unlike `Map.groupBy`, this lets the caller pause between items. */
export function addTo<Key, Item> (lists: Map<Key, Item[]>, key: Key, item: Item): void {
  const list = lists.get(key)
  if (list === undefined) lists.set(key, [item])
  else list.push(item)
}
