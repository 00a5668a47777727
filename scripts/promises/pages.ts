/** Splits a page of the manual into sentences, table rows and lines of examples. */
import { oneLine, type Statement } from './statement.ts'

const blocks = new RegExp(
  [
    /^ *(?<fence>`{3,}).*\n(?<code>[^]*?)^ *\k<fence>/,
    /^ *<!--[^]*?-->/,
    /^#+ (?<heading>.*)/,
    /^ *(?<row>\|.*)/,
    // A paragraph or a list item ends at an empty line, or where another block begins.
    /^ *(?:[-*] |\d+\. )?(?<prose>\S.*(?:\n(?! *(?:$|[-*] |\d+\. |#+ |\||```|<!--)).*)*)/
  ].map(({ source }) => source).join('|'),
  'gm'
)

const sentences = /(?=\S)(?:`[^`]*`|[^])*?(?:[.!?]["')]*(?=\s)|$)/g

/** Removes emphasis and the targets of links, but keeps the line breaks. */
const plain = (text: string): string =>
  text.replace(/\[((?:[^[\]]|\[[^[\]]*\])*)\]\([^)\s]+\)/g, '$1').replace(/(`[^`]*`)|\*+|^ *> /gm, '$1')
const proseKey = (text: string): string => oneLine(text.replaceAll('`', '').replaceAll('|', ' | '))
const codeKey = (text: string): string =>
  text.replace(/[;\\]$/gm, '').replace(/\s/g, '').replaceAll('"', "'").replace(/,(?=[)\]}]|$)/g, '')
const breaksIn = (text: string): number => text.split('\n').length - 1

export function statementsOfPage (path: string, page: string): Statement[] {
  const found: Statement[] = []
  let [scope, line, position] = ['', 1, 0]
  for (const { index, groups } of page.matchAll(blocks)) {
    const { code, heading, row, prose } = groups!
    line += breaksIn(page.slice(position, index))
    position = index
    const add = (kind: Statement['kind'], linesBelow: number, text: string, key: string, block?: string): void => {
      if (/\w/.test(text)) found.push({ kind, path, line: line + linesBelow, scope, text: oneLine(text), key, block })
    }
    if (heading !== undefined) {
      scope = proseKey(plain(heading))
      // Such a heading may be the only place that names a route or a command.
      if (heading.startsWith('`')) add('row', 0, heading, scope)
    } else if (row !== undefined) add('row', 0, plain(row), proseKey(plain(row)))
    else if (code !== undefined) {
      const block = codeKey(code)
      for (const [below, text] of code.split('\n').entries()) add('example', below + 1, text, codeKey(text), block)
    } else if (prose !== undefined) {
      const paragraph = plain(prose)
      const block = proseKey(paragraph)
      for (const { 0: text, index } of paragraph.matchAll(sentences)) {
        add('sentence', breaksIn(paragraph.slice(0, index)), text, proseKey(text), block)
      }
    }
  }
  return found
}
