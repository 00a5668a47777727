/**
 * Chooses among more names than a limit allows. Teams own prefixes of names, so the places are divided evenly wherever
 * the names branch. However many names begin with `bank-`, they take no place that those with `shop-` are due.
 */

/** Returns `limit` of the items, or all if there are no more. Their names must differ. */
export function fairPick<T> (items: readonly T[], limit: number, nameOf: (item: T) => string): T[] {
  const picked: T[] = []
  const open = [{ items, places: limit, depth: 0 }]
  for (let next = open.pop(); next !== undefined; next = open.pop()) {
    const { items, depth } = next
    let { places } = next
    if (items.length <= places || places <= 1) {
      for (const item of items.slice(0, Math.max(0, places))) picked.push(item)
      continue
    }
    const first = nameOf(items[0]!)
    let end = first.length
    for (const item of items) {
      const name = nameOf(item)
      let at = depth
      while (at < end && name.charCodeAt(at) === first.charCodeAt(at)) at++
      if ((end = at) === depth) break
    }
    // The smallest branches come first, and leave the places that they do not need to the larger ones.
    const branches = [...Map.groupBy(items, item => nameOf(item)[end]).values()].sort((a, b) => a.length - b.length)
    for (const [index, branch] of branches.entries()) {
      const share = Math.min(branch.length, Math.ceil(places / (branches.length - index)))
      open.push({ items: branch, places: share, depth: end + 1 })
      places -= share
    }
  }
  return picked
}
