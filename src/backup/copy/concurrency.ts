/** Bounds how much of a backup's work is in flight. It uses no timers, so that simulations stay deterministic. */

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
