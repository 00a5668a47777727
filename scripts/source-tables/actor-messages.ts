/** The messages between actors, with the comments of their declarations. */
import { globSync, readFileSync } from 'node:fs'
import { markdownTable } from '../marked-tables.ts'

const sources = [
  'src/actors/**/*messages.ts',
  'src/replica/*-messages.ts',
  'src/net/gateway/*.ts',
  'src/runtime/{actor,system-messages}.ts'
]
const declaration =
  /(?:\/\*\*((?:(?!\*\/)[^])*)\*\/\n)?(?:export )?interface (\w+)[^{]*\{\n(?: {2}\/\*\*.*\n)? {2}readonly kind: '([a-z-]+)'/g

interface Declared {
  readonly path: string
  readonly type: string
  readonly kind: string
  readonly comment: string
}

const declaredIn = (path: string): Declared[] =>
  Array.from(
    readFileSync(path, 'utf8').matchAll(declaration),
    ([, comment = '', type, kind]) => ({ path, type: type!, kind: kind!, comment })
  )

/** Returns a comment as one line. Its tables and diagrams do not fit into a cell. */
const proseOf = (comment: string): string =>
  comment.replace(/```[^]*?```/g, '').split('\n').map(line => line.replace(/^ \*/, '').trim())
    .filter(line => line !== '' && !line.startsWith('|')).join(' ')

export function actorMessageTables (): string {
  const all = sources.flatMap(pattern => globSync(pattern).sort()).flatMap(declaredIn)
  return Array.from(Map.groupBy(all, ({ path }) => path), ([path, messages]) => {
    const rows = messages.map(({ kind, type, comment }) => [
      `\`${kind}\``,
      `\`${type}\``,
      proseOf(comment).replace(/\{@link ([^}]+)\}/g, '`$1`')
    ])
    return `[${path}](../../${path})\n\n${markdownTable(['message', 'type', 'meaning'], rows)}`
  }).join('\n\n')
}
