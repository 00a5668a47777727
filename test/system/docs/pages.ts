/** The pages of the manual, and the code in them. */
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'

export const root = join(import.meta.dirname, '../../..')

/** The pages that are written by hand, relative to the root. */
export const pages = ['README.md', ...globSync('docs/**/*.md', { cwd: root, exclude: ['docs/reference/sdk/**'] })]

export interface Block {
  readonly language: string
  readonly code: string
  /** `PAGE:LINE` of its opening fence. */
  readonly place: string
}

/** A page without its generated blocks. Their lines stay, empty, so that line numbers still hold. */
export function textOf (page: string): string {
  return readFileSync(join(root, page), 'utf8')
    .replace(/<!-- ([^:\n]+): begin \(npm run [^]*?<!-- \1: end -->/g, block => block.replace(/.+/g, ''))
}

const fencedBlock = /^( *)```(\w*)\n([^]*?)^\1```/gm

/** The fenced blocks of a page that are in one of these languages, or all if none is given. */
export function blocksOf (page: string, ...languages: string[]): Block[] {
  const text = textOf(page)
  return Array.from(text.matchAll(fencedBlock), ({ 1: indent, 2: language, 3: code, index }) => ({
    language: language!,
    code: code!.replace(new RegExp(`^${indent}`, 'gm'), ''),
    place: `${page}:${text.slice(0, index).split('\n').length}`
  })).filter(({ language }) => languages.length === 0 || languages.includes(language))
}

export interface Section {
  readonly heading: string
  /** The text up to the next heading of any level, without its blocks. */
  readonly prose: string
  readonly blocks: readonly Block[]
}

export function sectionsOf (page: string): Section[] {
  const blocks = blocksOf(page)
  // A comment in a block would look like a heading.
  return textOf(page).replace(fencedBlock, '\0').split(/^(?=#+ )/m).map(text => {
    const heading = /^#+ (.*)/.exec(text)?.[1] ?? ''
    const parts = text.split('\0')
    return { heading, prose: parts.join(''), blocks: blocks.splice(0, parts.length - 1) }
  })
}

/** The name under which a reader saves the block, if its first line is a comment with a file name. */
export function fileNameOf ({ code }: Block): string | undefined {
  return /^(?:\/\/|#) ([\w./-]+\.\w+)\n/.exec(code)?.[1]
}

/** The commands of a `console` block, each with the output that the page shows. */
export function transcriptOf ({ code }: Block): Array<{ command: string, output: string }> {
  return Array.from(
    code.matchAll(/^\$ ((?:.*\\\n)*.*)\n((?:(?!\$ ).*\n)*)/gm),
    ([, command, output]) => ({ command: command!, output: output! })
  )
}

/** These guides need a framework, so the targets in test/system/platforms run their programs. */
export const platformGuides = ['nestjs', 'nextjs'].map(name => `docs/guides/${name}.md`)

/** Those targets also run the test files for Jest and Vitest, which are in the guide to embedding. */
export const isForJest = (block: Block): boolean => fileNameOf(block)?.endsWith('.test.js') === true
