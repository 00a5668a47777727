/** Lists the trials, and the simulator's invariants and shapes, from the first comments of their files. */
import { globSync, readFileSync } from 'node:fs'
import { posix } from 'node:path'
import { markdownTable } from '../marked-tables.ts'
import { trials } from '../programs.ts'

const shapeFiles = {
  'The general shape': 'swarm',
  Compaction: 'compaction-shape',
  Journals: 'journal-shape',
  Workflows: 'dense-shape',
  Offsets: 'offsets-shape',
  Backups: 'backups/backup-shape',
  Groups: 'groups/group-shape',
  'Faults that never end': 'health/endless-shape',
  'Moves between threads': 'threads/thread-shape',
  'Tiered topics': 'archive/archive-shape',
  'An operator who errs': 'archive/mistakes-shape'
}

const find = (pattern: string): string[] => globSync(pattern).map(path => path.replaceAll('\\', '/')).sort()
const linkTo = (path: string, text = path): string => `[${text}](../../${path})`

function commentOf (path: string): string {
  const [, comment = ''] = /^\/\*\*([^]*?)\*\//.exec(readFileSync(path, 'utf8')) ?? []
  return comment.replace(/^ \* ?/gm, '').replace(/\{@link (\w+)\}/g, '`$1`').trim()
}

/** A comment that says "see trial.ts" is preceded by that file's. Indented lists of flags become code blocks. */
function descriptionOf (path: string): string {
  const comment = commentOf(path).replace(/(?<=\n\n) {2}.*(?:\n.+)*/g, '```text\n$&\n```')
  const pointer = /: see ([\w-]+\.ts)/.exec(comment)
  if (pointer === null) return `${linkTo(path)}\n\n${comment}`
  return `${descriptionOf(posix.join(posix.dirname(path), pointer[1]!))}\n\nRun it with ${
    comment.replace(pointer[0], '')
  }`
}

export const trialSections = (): string =>
  Object.entries(trials).map(([name, { about, command, needs }]) => {
    const path = /(?<!\S)(test|scripts\/trial)\/\S+\.ts/.exec(command)?.[0]
    const needed = needs === undefined ? '' : ` It needs ${new Intl.ListFormat('en-GB').format(needs)}.`
    const summary = `## ${name}\n\nThis trial ${about}.${needed}`
    return path === undefined ? summary : `${summary}\n\n${descriptionOf(path)}`
  }).join('\n\n')

export const shapeSections = (): string =>
  Object.entries(shapeFiles).map(([title, file]) => `### ${title}\n\n${descriptionOf(`test/sim/${file}.ts`)}`)
    .join('\n\n')

const invariantRow = (path: string, name: string, rule: string): string[] => [
  linkTo(path, `\`${name}\``),
  rule.replace(/\s+/g, ' ').replace(/^./, first => first.toUpperCase())
]

/** Outside the folder `invariants`, a comment states each invariant as "Name: rule", from the start of a line. */
const statedIn = (path: string): string[][] =>
  commentOf(path).split(/\n\n|\n(?=(?:- )?[A-Z]\w+: )/).flatMap(part => {
    const stated = /^(?:- )?([A-Z]\w+): ([^]*)/.exec(part)
    return stated === null ? [] : [invariantRow(path, stated[1]!, stated[2]!)]
  })

export function invariantTables (): string {
  const heads = ['invariant', 'what it requires']
  const general = find('test/sim/invariants/*.ts')
    .map(path => invariantRow(path, /^export class (\w+)/m.exec(readFileSync(path, 'utf8'))![1]!, commentOf(path)))
  const special = find('test/sim/{*-rest,{archive,backups,groups,health,threads}/*}.ts').flatMap(statedIn)
  return [
    '## General invariants',
    markdownTable(heads, general),
    '## Invariants of single shapes and scenarios',
    markdownTable(heads, special)
  ].join('\n\n')
}
