/** What clients did with a broker, as it was recorded last. */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

export interface Recorded {
  readonly title: string
  readonly language: string
  readonly version: string
  /** Whether each check passed. */
  readonly checks: Readonly<Record<string, boolean>>
  /** The versions that it used, by the name of the API; null for clients of beanstalkd, whose protocol has none. */
  readonly requests: Readonly<Record<string, string>> | null
}

const path = join(import.meta.dirname, 'recorded.json')

/** Returns it by the client's name in the tests. */
export function readRecorded (): Readonly<Record<string, Recorded>> {
  return JSON.parse(readFileSync(path, 'utf8')) as Record<string, Recorded>
}

export function writeRecorded (recorded: Readonly<Record<string, Recorded>>): void {
  writeFileSync(path, `${JSON.stringify(recorded, null, 2)}\n`)
}
