/** Binary search. A search for each record writes its own loop, because the callback may cost an allocation. */

/**
 * Returns the first index below `end` for which `isBefore` is false, or `end` if there is none. `isBefore` must be true
 * up to some index and false from there on.
 */
export function partitionPoint (end: number, isBefore: (index: number) => boolean): number {
  let low = 0
  for (let high = end; low < high;) {
    const middle = (low + high) >>> 1
    if (isBefore(middle)) low = middle + 1
    else high = middle
  }
  return low
}
