/**
 * Empties an array that is filled again for each request or turn. Setting its length to 0 takes ten times as long,
 * because that calls V8's runtime and drops the storage, which the next `push` must allocate again.
 */

/** A longer list gives up its storage, so that one burst does not hold memory for good. */
const keptLengthMax = 128

export function emptyList (list: unknown[]): void {
  if (list.length > keptLengthMax) list.length = 0
  while (list.length > 0) list.pop()
}
