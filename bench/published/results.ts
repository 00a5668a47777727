/** The file with every round behind the published figures. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { projectRoot } from '../../test/support/folders.ts'
import { figure, median } from '../harness.ts'
import type { Rounds } from './rounds.ts'

export const resultsFile = join(projectRoot, 'docs/reference/performance.json')
export const roundsMin = 5

/** The published cases of `npm run bench compare` that compress, flood one broker, or read old data. */
export const everydayCases = [
  ...['lz4', 'snappy', 'zstd', 'gzip'].map(codec => `keyed-${codec}`),
  ...['changelog-lz4', 'changelog-zstd', 'write', 'tls-write'],
  ...['read-wide', 'restart', 'restart-small', 'kill', 'kill-small'],
  ...['restart-first', 'kill-first', 'read-wide-first']
]

/** The loads of jobs that are also published beside a Redis that syncs only each second. */
export const everysecLoads = ['drain-1', 'drain-10', 'put-serial']

interface Part {
  readonly command: string
  readonly commit: string
  readonly node: string
  readonly machine: string
  readonly time: string
  readonly rounds: Rounds
}

export const readParts = (file: string): Record<string, Part> =>
  existsSync(file) ? JSON.parse(readFileSync(file, 'utf8')) : {}

/** Replaces one part, and keeps the others. The rounds of a figure share a line. */
export function savePart (file: string, name: string, part: Part): void {
  const text = JSON.stringify({ ...readParts(file), [name]: part }, undefined, 2)
  writeFileSync(file, `${text.replace(/\[\n[^\]]*\]/g, list => list.replace(/\s/g, ''))}\n`)
}

/** Returns a figure's median, to three digits. @throws when it has too few rounds to be published */
export function cellOf (parts: Record<string, Part>, key: string): string {
  const values = Object.values(parts).find(({ rounds }) => key in rounds)?.rounds[key] ?? []
  if (values.length < roundsMin) {
    throw new Error(`"${key}" has ${values.length} of ${roundsMin} rounds: run npm run bench published`)
  }
  return figure(Number(median(values).toPrecision(3)))
}
