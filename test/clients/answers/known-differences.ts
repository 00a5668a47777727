/** The differences from Kafka that are meant: the table in docs/reference/protocol.md. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Probe } from './probe.ts'

export interface KnownDifference {
  readonly api: string
  /** Of the question; empty for all. */
  readonly title: string
  /** As `topics[].partitions[].errorCode`; `*` stands for anything. */
  readonly path: string
  covers(probe: Probe, path: string): boolean
}

const page = join(import.meta.dirname, '../../../docs/reference/protocol.md')

/** Reads the rows ``| `api` | question | `path` | why |`` between the marks of the page. */
export function knownDifferences (): KnownDifference[] {
  const [, table] = readFileSync(page, 'utf8').split(/<!-- differences: (?:begin|end).*-->/)
  if (table === undefined) throw new Error(`${page} has lost the marks around its differences`)
  return [...table.matchAll(/^\| `([a-zA-Z]+)` \| (.*?) *\| `(.+?)` \|/gm)].map(([, api, title, path]) => {
    const pattern = new RegExp(`^${path!.split('*').map(RegExp.escape).join('.*')}$`)
    return {
      api: api!,
      title: title!,
      path: path!,
      covers: (probe, found) =>
        probe.api === api && (title === '' || probe.title === title) &&
        (pattern.test(found) || pattern.test(found.replace(/\[[^\]]*\]/g, '[]')))
    }
  })
}
