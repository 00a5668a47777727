/** Counts the words that each part of the manual has gained between two versions. */
import { list, read } from './versions.ts'

/** A part is a folder of `docs`. The SDK's reference counts apart from the rest of the reference. */
const partOf = (page: string): string => /^docs\/(?:reference\/sdk|[^/]+)(?=\/)/.exec(page)?.[0] ?? 'docs/*.md'

/** Counts as `wc -w` does, with code and generated text. No commit means the working tree. */
function wordsByPart (root: string, commit: string | undefined): Map<string, number> {
  const paths = commit === undefined
    ? list(root, 'ls-files', '-z', '--cached', '--others', '--exclude-standard', 'docs')
    : list(root, 'ls-tree', '-z', '-r', '--name-only', commit, 'docs')
  const pages = [...new Set(paths)].filter(path => path.endsWith('.md'))
  const words = new Map<string, number>()
  for (const [index, text] of read(root, commit, pages).entries()) {
    for (const part of [partOf(pages[index]!), 'total']) {
      words.set(part, (words.get(part) ?? 0) + (text.match(/\S+/g)?.length ?? 0))
    }
  }
  return words
}

/** @param to  the working tree by default */
export function growth (root: string, from: string, to?: string): string {
  const [before, after] = [wordsByPart(root, from), wordsByPart(root, to)]
  const parts = [...new Set([...before.keys(), ...after.keys()])].sort()
  const width = Math.max(...parts.map(part => part.length))
  const lines = parts.map(part => {
    const [old, now] = [before.get(part) ?? 0, after.get(part) ?? 0]
    const cells = [old, now, `${now > old ? '+' : ''}${now - old}`].map(cell => String(cell).padStart(8))
    return `  ${part.padEnd(width)}${cells.join('')}`
  })
  return [`Words in ${from}, in ${to ?? 'the working tree'}, and gained:`, ...lines].join('\n')
}
