/** Reads the manual's parts and pages from docs/README.md, so that the site and the repository share one list. */
import { existsSync, readFileSync } from 'node:fs'
import { posix } from 'node:path'

export interface Entry {
  readonly title: string
  /** The file's path in the repository. */
  readonly page: string
  readonly about: string
}

/** A `##` heading, which becomes a sidebar. Its `###` headings divide it into groups. */
export interface Part {
  readonly title: string
  readonly groups: ReadonlyArray<{ readonly title: string, readonly entries: readonly Entry[] }>
}

export const contentsPage = 'docs/README.md'

/** These pages list further pages, which follow them in the sidebar. */
const indexes = ['CHANGELOG.md', 'docs/reference/sdk/README.md']

/** The links to whole pages with which list items and table rows begin. */
function entriesOf (index: string, text = readFileSync(index, 'utf8')): Entry[] {
  const links = text.matchAll(/^(?:-|\||\d+\.) \[([^\]]+)\]\(([^)#]+\.md)\)(?:: (.*))?/gm)
  return [...links].flatMap(([, title, path, about = '']) => {
    const page = posix.join(posix.dirname(index), path!)
    if (!existsSync(page)) throw new Error(`${index} lists ${page}, which does not exist`)
    return [{ title: title!, page, about }, ...indexes.includes(page) ? entriesOf(page) : []]
  })
}

export function readParts (): Part[] {
  const firstLine = (text: string): string => /.*/.exec(text)![0]
  return readFileSync(contentsPage, 'utf8').split(/^## /m).slice(1).map(part => ({
    title: firstLine(part),
    groups: part.split(/^### /m).map(group => ({ title: firstLine(group), entries: entriesOf(contentsPage, group) }))
      .filter(({ entries }) => entries.length > 0)
  }))
}

export const entriesIn = (part: Part): Entry[] => part.groups.flatMap(({ entries }) => entries)

/** A file's path in the site's sources. The project's README is the home page. */
export function sitePathOf (file: string): string {
  if (file === contentsPage) return 'contents.md'
  return file.replace(/^docs\//, '').replace('README.md', 'index.md').toLowerCase()
}

/** The address of `PAGE` or `PAGE#ANCHOR`, relative to the site's root. */
export const addressOf = (target: string): string =>
  target.replace(/^[^#]+/, page => sitePathOf(page).replace(/\.md$/, '.html'))

/** The anchor that GitHub gives to a heading. */
export const anchorOf = (heading: string): string =>
  heading.toLowerCase().replace(/[^\p{L}\p{N}_\- ]/gu, '').replaceAll(' ', '-')
