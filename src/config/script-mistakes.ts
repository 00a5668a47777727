/**
 * Recognises what a shell script or an env file has left in a value by mistake. Such a value is usually valid, so a
 * broker would start empty in a folder named `"data"`, or tell its clients to connect to `$HOST`.
 */
import { existsSync } from 'node:fs'
import { dirname } from 'node:path'
import { expandHome } from './home-path.ts'

export interface Mistake {
  /** Continues a sentence whose subject is the value. */
  readonly cause: string
  /** If not, the value may be in use, and only causes a warning. */
  readonly isCertain: boolean
}

/** Each pattern, and whether it shows a mistake even in a name, which may be any text. */
const patterns: ReadonlyArray<[pattern: RegExp, cause: string, isCertain: boolean]> = [
  [/[\r\n]$/, 'ends with a line break or a carriage return', true],
  [/^\s|\s$/, 'begins or ends with a space', true],
  [/^(["']).*\1(\/|$)/s, 'includes its quotes', true],
  [/\$[a-z_{(]|%[a-z_]{3,}%/i, 'contains a variable that was not expanded', false],
  [/(^|[/\\])undefined($|[/\\:])|^null($|[/\\:])/, 'looks like a variable that was not set', false],
  [/\*|^~[^/\\]/, 'contains a * or ~ that was not expanded', false],
  [/,$|[,\s][/~]|\s#|\n/, 'looks like several values, or one with a comment', false]
]

export function mistakeInName (text: string): Mistake | undefined {
  const found = patterns.find(([pattern]) => pattern.test(text))
  return found && { cause: found[1], isCertain: found[2] }
}

/** The part of a path that exists may hold data, and so may a bucket. */
export function mistakeInPath (text: string): Mistake | undefined {
  const found = mistakeInName(text)
  if (found === undefined) return undefined
  if (/^\w+:\/\//.test(text) || mistakeInName(missingPart(expandHome(text))) === undefined) {
    return { ...found, isCertain: false }
  }
  return { cause: `${found.cause}; if that is its name, create it first`, isCertain: true }
}

function missingPart (path: string): string {
  let existing = path
  while (!existsSync(existing) && existing !== dirname(existing)) existing = dirname(existing)
  return existing === '.' ? path : path.slice(existing.length)
}

/** A list works as long as one of its addresses does. */
export function mistakeInAddresses (list: readonly string[]): Mistake | undefined {
  const found = list.flatMap(address => mistakeInName(address) ?? [])
  return found[0] && { ...found[0], isCertain: found.length === list.length }
}
