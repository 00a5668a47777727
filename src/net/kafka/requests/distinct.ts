/** Removes duplicates from the lists in requests. Otherwise a small request could cause an unbounded response. */

/** Returns the first item of each key, in the original order. */
export function distinctBy<T> (items: readonly T[], keyOf: (item: T) => string | number): readonly T[] {
  const first = new Map<string | number, T>()
  for (const item of items) {
    const key = keyOf(item)
    if (!first.has(key)) first.set(key, item)
  }
  return first.size === items.length ? items : [...first.values()]
}

/** As {@link distinctBy}, but combines the items of each key with `merge`. */
export function mergedBy<T> (
  items: readonly T[],
  keyOf: (item: T) => string | number,
  merge: (same: readonly T[]) => T
): readonly T[] {
  const byKey = Map.groupBy(items, keyOf)
  return byKey.size === items.length
    ? items
    : [...byKey.values()].map(same => same.length === 1 ? same[0]! : merge(same))
}

/** Returns the keys that occur more than once. */
export function repeated (keys: readonly string[]): ReadonlySet<string> {
  const seen = new Set<string>()
  return new Set(keys.filter(key => seen.size === seen.add(key).size))
}
