/** Reads two versions from Git, and describes the promises of the first that the second has changed. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Change, changesBetween } from './changes.ts'
import { statementsOfTest } from './expectations.ts'
import { statementsOfPage } from './pages.ts'
import type { Statement } from './statement.ts'
import { list, read } from './versions.ts'

/** The internals promise nothing, so a sentence that moves there counts as removed. */
const manual = /^(README|SECURITY|docs\/(?!internals\/|changes\/).*)\.md$/
/** The folders that test only internals or tools, in any release. All others count as public, so a new one is read. */
const internalFolders = 'actors ageing balance base bench disk domain growth linux log pending raft random-mutants ' +
  'record replica replication runtime scripts sim support broker/thread-balance protocol/(domain|record) ' +
  'storage/(disk|log|pending)'
const internalTests = new RegExp(`^test/(system/|trials/)?(${internalFolders.replaceAll(' ', '|')})/`)

/** Returns the last commit in the manual's table of versions. */
export const lastRelease = (root: string): string =>
  readFileSync(join(root, 'docs/operations/upgrade.md'), 'utf8').match(/(?<=\| )[\da-f]{7,40}(?= \|)/g)!.at(-1)!

/** @param to  the working tree by default */
export function report (root: string, from: string, to?: string): string {
  const touched = [
    ...list(root, 'diff', '-z', '--name-only', '--no-renames', from, ...to === undefined ? [] : [to], '--'),
    ...to === undefined ? list(root, 'ls-files', '-z', '--others', '--exclude-standard') : []
  ]
  const changesIn = (pattern: RegExp, parse: (path: string, text: string) => Statement[]): Change[] => {
    const paths = touched.filter(path => pattern.test(path))
    const statementsAt = (commit?: string): Statement[] =>
      read(root, commit, paths).flatMap((text, index) => parse(paths[index]!, text))
    return changesBetween(statementsAt(from), statementsAt(to))
  }
  const changes = [
    ...changesIn(manual, statementsOfPage),
    ...changesIn(/^test\/.*\.(ts|[cm]js)$/, statementsOfTest).filter(({ old }) => !internalTests.test(old.path))
  ]
  // Copies of one text, such as the description of a flag that two commands have, make one entry.
  const entries = [
    ...Map.groupBy(changes, ({ verdict, old, successor }) => `${verdict} ${old.key} ${successor?.key}`).values()
  ]
  const counts = Array.from(
    Map.groupBy(entries, ([first]) => `${first!.old.kind}s ${first!.verdict}`),
    ([name, { length }]) => `  ${name}: ${length}`
  )
  return [
    ...entries.map(describe),
    `Entries from ${from} to ${to ?? 'the working tree'}: ${entries.length}`,
    ...counts.sort()
  ].join('\n')
}

function describe (copies: readonly Change[]): string {
  const { verdict, old, successor } = copies[0]!
  return [
    ...copies.map(({ old }) => `${verdict} ${old.path}:${old.line}${old.scope && ` (${old.scope})`}`),
    `  ${verdict === 'extended' ? '=' : '-'} ${old.text}`,
    ...successor === undefined ? [] : [`  + ${successor.text}`, `    at ${successor.path}:${successor.line}`],
    ''
  ].join('\n')
}
