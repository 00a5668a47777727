/** Tables of declarations with their comments: actor messages, metadata records and exit codes. */
import { globSync, readFileSync } from 'node:fs'
import { markdownTable } from '../marked-tables.ts'

const messageSources = [
  'src/actors/**/*messages.ts',
  'src/replication/replica/*-messages.ts',
  'src/net/gateway/*.ts',
  'src/runtime/{actor,actors/system-messages}.ts'
]
const recordSources = ['src/actors/controller/metadata/record.ts', 'src/security/records.ts']

const declaration = new RegExp(
  String.raw`(?:/\*\*((?:(?!\*/)[^])*)\*/\n)?(?:export )?interface (\w+)(?: extends ([^{]*)|[^{]*) \{\n` +
    String.raw`(?: {2}/\*\*.*\n)? {2}readonly kind: '([a-z-]+)'([^]*?)\n\}`,
  'g'
)

interface Declared {
  readonly path: string
  readonly type: string
  readonly kind: string
  readonly fields: readonly string[]
  readonly meaning: string
}

const declaredIn = (path: string): Declared[] =>
  Array.from(readFileSync(path, 'utf8').matchAll(declaration), ([, comment = '', type, base, kind, body]) => ({
    path,
    type: type!,
    kind: kind!,
    fields: [
      ...body!.match(/(?<=^ {2}readonly )\w+\??/gm) ?? [],
      ...base === undefined ? [] : [`those of \`${base}\``]
    ],
    meaning: proseOf(comment)
  }))

const jobMessages = 'src/actors/partition/jobs/messages.ts'
const tableEntry = /(?:\/\*\*((?:(?!\*\/)[^])*)\*\/)?\n {2}'([a-z-]+)': (?:request\('([a-z-]+)')?/g

/** The job queue declares its messages as entries of tables, and names each type after its kind. */
const entriesIn = (path: string): Declared[] =>
  Array.from(readFileSync(path, 'utf8').matchAll(tableEntry), ([, comment = '', kind, reply]) => ({
    path,
    type: kind!.replace(/(?:^|-)(.)/g, (_, letter: string) => letter.toUpperCase()),
    kind: kind!,
    fields: [],
    meaning: proseOf(comment) + (reply === undefined ? '' : ` The response is \`${reply}\`.`)
  }))

/** Returns a comment as one line. Its tables and diagrams do not fit into a cell. */
const proseOf = (comment: string): string =>
  comment.replace(/```[^]*?```/g, '').split('\n').map(line => line.replace(/^ +\*/, '').trim())
    .filter(line => line !== '' && !line.startsWith('|')).join(' ').replace(/\{@link ([^}]+)\}/g, '`$1`')

export function actorMessageTables (): string {
  const all = messageSources.flatMap(pattern => globSync(pattern).sort())
    .flatMap(path => path === jobMessages ? entriesIn(path) : declaredIn(path))
  return Array.from(Map.groupBy(all, ({ path }) => path), ([path, messages]) => {
    const rows = messages.map(({ kind, type, meaning }) => [`\`${kind}\``, `\`${type}\``, meaning])
    return `[${path}](../../${path})\n\n${markdownTable(['message', 'type', 'meaning'], rows)}`
  }).join('\n\n')
}

export const metadataRecordTable = (): string =>
  markdownTable(
    ['record', 'fields', 'meaning'],
    recordSources.flatMap(declaredIn).map(({ kind, fields, meaning }) => [`\`${kind}\``, fields.join(', '), meaning])
  )

export function exitCodeTable (): string {
  const [codes] = /^export const exitCode = [^]*?^\}/m.exec(readFileSync('src/cli/failure.ts', 'utf8'))!
  const commented = codes.matchAll(/\/\*\*([^]*?)\*\/\n {2}\w+: (\d+)/g)
  return markdownTable(['code', 'cause'], Array.from(commented, ([, comment, code]) => [code!, proseOf(comment!)]))
}

/** Returns the comments of an interface's fields, by their names. */
export function fieldComments (path: string, type: string): Map<string, string> {
  const [body] = new RegExp(`^export interface ${type} [^]*?^}`, 'm').exec(readFileSync(path, 'utf8'))!
  const commented = body.matchAll(/\/\*\*([^]*?)\*\/\n {2}readonly (\w+)/g)
  return new Map(Array.from(commented, ([, comment, name]) => [name!, proseOf(comment!)] as const))
}
