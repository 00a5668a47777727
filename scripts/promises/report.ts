/** Reads two versions from Git, and describes the promises of the first that the second has changed. */
import { execFileSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Change, changesBetween } from './changes.ts'
import { statementsOfTest } from './expectations.ts'
import { statementsOfPage } from './pages.ts'
import type { Statement } from './statement.ts'

const manual = /^(README|SECURITY|docs\/(?!internals\/|changes\/).*)\.md$/
/** The folders that test only internals or tools, in any release. All others count as public, so a new one is read. */
const internalFolders = 'actors ageing balance base bench disk domain growth linux log pending raft random-mutants ' +
  'record replica replication runtime scripts sim support broker/thread-balance protocol/(domain|record) ' +
  'storage/(disk|log|pending)'
const internalTests = new RegExp(`^test/(system/|trials/)?(${internalFolders.replaceAll(' ', '|')})/`)

const git = (root: string, args: string[], input?: string): Buffer =>
  execFileSync('git', args, { cwd: root, input, maxBuffer: 2 ** 30 })

/** Returns the last commit in the manual's table of versions. */
export const lastRelease = (root: string): string =>
  readFileSync(join(root, 'docs/operations/upgrade.md'), 'utf8').match(/(?<=\| )[\da-f]{7,40}(?= \|)/g)!.at(-1)!

/** Returns the text of each file, which is empty if the version lacks it. No commit means the working tree. */
function read (root: string, commit: string | undefined, paths: readonly string[]): string[] {
  if (commit === undefined) {
    return paths.map(path => existsSync(join(root, path)) ? readFileSync(join(root, path), 'utf8') : '')
  }
  const output = git(root, ['cat-file', '--batch=%(objectsize)'], paths.map(path => `${commit}:${path}\n`).join(''))
  let position = 0
  return paths.map(() => {
    const start = output.indexOf('\n', position) + 1
    const header = output.toString('utf8', position, start)
    position = header.endsWith(' missing\n') ? start : start + Number(header) + 1
    return output.toString('utf8', start, position - 1)
  })
}

/** @param to  the working tree by default */
export function report (root: string, from: string, to?: string): string {
  const list = (...args: string[]): string[] => git(root, args).toString().split('\0')
  const touched = [
    ...list('diff', '-z', '--name-only', '--no-renames', from, ...to === undefined ? [] : [to], '--'),
    ...to === undefined ? list('ls-files', '-z', '--others', '--exclude-standard') : []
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
  // The reference repeats an inherited member under each type. Such copies make one entry.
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
