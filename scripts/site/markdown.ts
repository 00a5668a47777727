/** Adapts a page that is written for the repository to its place on the site. */
import { existsSync } from 'node:fs'
import { posix } from 'node:path'
import { sitePathOf } from './contents.ts'

/** Code matches too, so that what looks like a comment or a link inside it stays as it is. */
const codeCommentOrLink = /^ *```[^]*?^ *```|(`+)[^]*?\1|<!--[^]*?-->|\[((?:[^[\]]|\[\])*)\]\(([^)\s]+)\)/gm

/**
 * @param files       the pages and images that the site contains
 * @param repository  the address below which all other files are found. Without it, a link to one becomes its path.
 */
export function adapt (page: string, text: string, files: ReadonlySet<string>, repository?: string): string {
  return text.replace(codeCommentOrLink, (whole, _ticks, label: string, target?: string) => {
    if (whole.startsWith('<!--')) return ''
    if (target === undefined || /^(\w+:|#)/.test(target)) return whole
    const [path, hash = ''] = target.split(/(?=#)/)
    const file = posix.join(posix.dirname(page), path!)
    if (files.has(file)) {
      return `[${label}](./${posix.relative(posix.dirname(sitePathOf(page)), sitePathOf(file))}${hash})`
    }
    if (!existsSync(file)) throw new Error(`${page} links to ${file}, which does not exist`)
    if (repository) return `[${label}](${repository.replace(/\/$/, '')}/${file}${hash})`
    return label.includes(file) ? label : `${label} (\`${file}\`)`
  })
}
