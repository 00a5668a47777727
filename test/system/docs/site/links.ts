/** Follows every link, anchor, image, script and style sheet in the files of a built site. */
import { existsSync, globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'

/** @param root  the address at which the folder is served */
export function checkLinks (folder: string, root: string): { pages: number, links: number, broken: string[] } {
  const pages = new Map(
    globSync('**/*.html', { cwd: folder }).map(page => [page, readFileSync(join(folder, page), 'utf8')])
  )
  const leadsSomewhere = (tag: string, { origin, pathname, hash }: URL): boolean => {
    if (origin !== new URL(root).origin) return tag === 'a'
    const address = origin + pathname.replace(/\/$/, '/index.html')
    const file = address.slice(root.length)
    if (!address.startsWith(root) || !existsSync(join(folder, file))) return false
    return hash === '' || pages.get(file)?.includes(` id="${decodeURIComponent(hash.slice(1))}"`) === true
  }
  const broken: string[] = []
  let links = 0
  for (const [page, html] of pages) {
    for (const [, tag, target] of html.matchAll(/<(\w+)\b[^<>]*? (?:href|src)="(?!data:)([^"]*)"/g)) {
      links++
      if (!leadsSomewhere(tag!, new URL(target!, root + page))) broken.push(`${page} has a broken link to ${target}`)
    }
  }
  return { pages: pages.size, links, broken }
}
