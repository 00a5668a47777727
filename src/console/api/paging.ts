/** Cuts lists into pages. A cursor holds the last key of its page, so changes to a list shift no later page. */
import { invalid } from './problem.ts'

export interface PageQuery {
  readonly limit: number
  readonly cursor?: string | undefined
  readonly search?: string | undefined
}

/** Encodes a key as a cursor. The `k` prefix tells cursors from other text, and keeps them from being empty. */
export const cursorOf = (key: string): string => `k${Buffer.from(key).toString('base64url')}`

/** Decodes a cursor's key, which must match `pattern`. Returns the whole key, followed by the capture groups. */
export function keyIn (cursor: string, pattern = /^.*$/s): string[] {
  const match = cursor.startsWith('k') ? pattern.exec(Buffer.from(cursor.slice(1), 'base64url').toString()) : null
  if (match === null) throw invalid('query.cursor: expected the cursor of the previous page of this list')
  return match
}

/** Sorts the items by their keys, and returns those of one page. */
export function pageOf<T> (
  all: readonly T[],
  keyOf: (item: T) => string,
  { limit, cursor, search = '' }: PageQuery
): { items: T[], cursor: string | null, total: number } {
  const after = cursor === undefined ? undefined : keyIn(cursor)[0]
  const found = all.map(item => ({ item, key: keyOf(item) }))
    .filter(({ key }) => key.toLowerCase().includes(search.toLowerCase()))
  const left = found.filter(({ key }) => after === undefined || key > after).sort((a, b) => a.key < b.key ? -1 : 1)
  return {
    items: left.slice(0, limit).map(({ item }) => item),
    cursor: left.length > limit ? cursorOf(left[limit - 1]!.key) : null,
    total: found.length
  }
}

/** Pads a number with zeros, so that sorting such keys as strings gives numeric order. */
export const padded = (count: number): string => String(count).padStart(16, '0')

/** Takes one page from an async iterable, reading only one item beyond it to learn whether more follow. */
export async function takePage<T> (
  all: AsyncIterable<T>,
  keyOf: (item: T) => string,
  limit: number
): Promise<{ items: T[], cursor: string | null }> {
  const items: T[] = []
  for await (const item of all) {
    if (items.length === limit) return { items, cursor: cursorOf(keyOf(items.at(-1)!)) }
    items.push(item)
  }
  return { items, cursor: null }
}

export function chunksOf<T> (items: readonly T[], size: number): T[][] {
  return Array.from({ length: Math.ceil(items.length / size) }, (_, at) => items.slice(at * size, (at + 1) * size))
}
