/** Tables of declarations with their comments: metadata records, exit codes and the fields of interfaces. */
import { readFileSync } from 'node:fs'
import { markdownTable } from '../marked-tables.ts'

const recordSources = ['src/actors/controller/metadata/record.ts', 'src/security/records.ts']

const declaration = new RegExp(
  String.raw`(?:/\*\*((?:(?!\*/)[^])*)\*/\n)?(?:export )?interface \w+(?: extends ([^{]*)|[^{]*) \{\n` +
    String.raw`(?: {2}/\*\*.*\n)? {2}readonly kind: '([a-z-]+)'([^]*?)\n\}`,
  'g'
)

interface Declared {
  readonly kind: string
  readonly fields: readonly string[]
  readonly meaning: string
}

const declaredIn = (path: string): Declared[] =>
  Array.from(readFileSync(path, 'utf8').matchAll(declaration), ([, comment = '', base, kind, body]) => ({
    kind: kind!,
    fields: [
      ...body!.match(/(?<=^ {2}readonly )\w+\??/gm) ?? [],
      ...base === undefined ? [] : [`those of \`${base}\``]
    ],
    meaning: proseOf(comment)
  }))

/** Returns a comment as one line. Its tables and diagrams do not fit into a cell. */
const proseOf = (comment: string): string =>
  comment.replace(/```[^]*?```/g, '').split('\n').map(line => line.replace(/^ +\*/, '').trim())
    .filter(line => line !== '' && !line.startsWith('|')).join(' ').replace(/\{@link ([^}]+)\}/g, '`$1`')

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
