/** The byte layouts and diagrams that source files have in their header comments. */
import { readFileSync } from 'node:fs'
import type { Tables } from '../marked-tables.ts'

/** Returns the first fenced block or table of the file's header comment. */
function figureOf (path: string): string {
  const source = readFileSync(path, 'utf8')
  const header = source.slice(0, source.indexOf('\n */') + 1).replace(/^ \* ?/gm, '')
  const [figure] = /^```\n[^]*?^```|(?:^\|.*\n)+/m.exec(header) ?? []
  if (figure === undefined) throw new Error(`the header comment of ${path} has lost its figure`)
  return figure.trimEnd()
}

/** The marks of each figure bear the path of its file. */
export const figuresOf = (...paths: string[]): Tables =>
  Object.fromEntries(paths.map(path => [path, () => figureOf(path)]))
