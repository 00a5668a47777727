/** The differences from Kafka that are meant: the tables in docs/reference/protocol.md. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'

export interface KnownDifference {
  readonly api: string
  /** Of the question; empty for all. */
  readonly title: string
  /** As `topics[].partitions[].errorCode`; `*` stands for anything. */
  readonly path: string
  covers(probe: { readonly api: string, readonly title: string }, path: string): boolean
}

const page = join(import.meta.dirname, '../../../../docs/reference/protocol.md')

/** Reads the rows ``| `api` | question | `path` | why |`` between two marks of the page. */
export function knownDifferences (mark: 'differences' | 'differences with rights' = 'differences'): KnownDifference[] {
  const [, table] = readFileSync(page, 'utf8').split(new RegExp(`<!-- ${mark}: (?:begin|end).*-->`))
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
