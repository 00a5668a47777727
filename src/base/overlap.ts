/** Lets a bounded number of requests overlap. It uses no timers, so that simulations stay deterministic. */

/** Works on `count` items at a time. After a failure it starts no more, waits for those in flight, and throws. */
export async function forEach<Item> (
  items: readonly Item[],
  count: number,
  work: (item: Item) => Promise<void>
): Promise<void> {
  const errors: unknown[] = []
  let next = 0
  await Promise.all(Array.from({ length: count }, async () => {
    while (next < items.length && errors.length === 0) await work(items[next++]!).catch(error => errors.push(error))
  }))
  if (errors.length > 0) throw errors[0]
}

/**
 * Yields the results in the order of their items, and throws a failure in its place. At most `count` results are in
 * flight, waiting or with the caller. No work is in flight once the caller's loop has ended, in whatever way.
 */
export async function* inOrder<Item, Result> (
  items: Iterable<Item> | AsyncIterable<Item>,
  count: number,
  work: (item: Item) => Promise<Result>
): AsyncGenerator<Result, void> {
  const results: Array<Promise<Result>> = []
  let hasFailed = false
  const add = (result: Promise<Result>): void => {
    results.push(result)
    result.catch(() => (hasFailed = true))
  }
  try {
    try {
      for await (const item of items) {
        if (hasFailed) break
        add(work(item))
        if (results.length < count) continue
        // A failed result stays in the list, so that the loop below throws it.
        yield await results[0]!
        results.shift()
      }
    } catch (error) {
      add(Promise.reject(error))
    }
    while (results.length > 0) yield await results.shift()!
  } finally {
    await Promise.allSettled(results)
  }
}
