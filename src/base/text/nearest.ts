/** Suggests corrections for misspelt names ("did you mean …?"). */
import { replacementOf } from './removed-names.ts'

/**
 * Returns the known name that is most similar to `name`, or undefined if none is close. Case and separators are
 * ignored.
 */
export function nearest (name: string, known: Iterable<string>): string | undefined {
  const wanted = words(name)
  let best: string | undefined
  let bestDistance = Infinity
  for (const candidate of known) {
    const parts = words(candidate)
    // A name that contains all the given words is a close match: `port` suggests `bind_port` rather than `rack`, and a
    // key without its section suggests the full key.
    const isPart = wanted.length > 0 && parts.length > wanted.length && wanted.every(word => parts.includes(word))
    const distance = isPart ? 0.5 : editDistance(wanted.join(''), parts.join(''))
    if (distance < bestDistance) {
      best = candidate
      bestDistance = distance
    }
  }
  return bestDistance <= Math.max(2, wanted.join('').length / 2) ? best : undefined
}

/** Returns `; did you mean …?`, or an empty string if no known name replaces this one or is similar. */
export function suggestion (name: string, known: Iterable<string>): string {
  const names = [...known]
  const best = replacementOf(name, names) ?? nearest(name, names)
  return best === undefined ? '' : `; did you mean ${best}?`
}

/** Splits a name into lower-case words: `bindPort`, `bind-port` and `BIND_PORT` give the same two. */
export function words (name: string): string[] {
  return name.replaceAll(/([a-z])([A-Z])/g, '$1_$2').toLowerCase().split(/[^a-z0-9]+/).filter(word => word !== '')
}

/** Returns the Levenshtein distance, keeping only one row of the matrix. */
export function editDistance (a: string, b: string): number {
  let row = Array.from({ length: b.length + 1 }, (_, index) => index)
  for (let i = 1; i <= a.length; i++) {
    const next = [i]
    for (let j = 1; j <= b.length; j++) {
      next.push(Math.min(row[j]! + 1, next[j - 1]! + 1, row[j - 1]! + (a[i - 1] === b[j - 1] ? 0 : 1)))
    }
    row = next
  }
  return row[b.length]!
}
