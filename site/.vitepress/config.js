/** The settings of VitePress. scripts/site/site.ts prepares its pages, and runs it from the repository's root. */
import { anchorOf, entriesIn, readParts, sitePathOf } from '../../scripts/site/contents.ts'
import { fitToPage } from './fit.js'
import { themeEdits } from './theme-edits.js'

const parts = readParts()
const pathOf = ({ page }) => `/${sitePathOf(page)}`
const linkOf = entry => pathOf(entry).replace(/(index)?\.md$/, '')

const sidebarOfPage = parts.flatMap(part => {
  const groups = part.groups.map(({ title, entries }) => ({
    text: title,
    items: entries.map(entry => ({ text: entry.title, link: linkOf(entry) }))
  }))
  return entriesIn(part).map(entry => [pathOf(entry), groups])
})

// Every page downloads all sidebars. A folder's usual sidebar is therefore listed once, after the pages that differ.
const folders = Map.groupBy(sidebarOfPage, ([path]) => path.replace(/[^/]*$/, ''))
const sidebar = Object.fromEntries([...folders].flatMap(([folder, pages]) => {
  const [usual, ...others] = [...Map.groupBy(pages, ([, groups]) => groups).values()].sort((a, b) =>
    b.length - a.length
  )
  return [...others.flat(), [folder, usual[0][1]]]
}))

const nav = parts.map(part => {
  const links = entriesIn(part).map(linkOf)
  return { text: part.title, link: links[0], activeMatch: `^(${links.join('|')})$` }
})

function renderLikeGitHub (markdown) {
  const { rules } = markdown.renderer
  const { fence } = rules
  rules.fence = (tokens, index, ...rest) =>
    tokens[index].info === 'mermaid'
      ? `<MermaidPicture source="${encodeURIComponent(tokens[index].content)}" />`
      : fence(tokens, index, ...rest)
  // Vue would evaluate whatever stands between double braces.
  for (const name of ['text', 'code_inline']) {
    const render = rules[name]
    rules[name] = (...args) => render(...args).replaceAll('{{', '&#123;&#123;')
  }
  const { text } = rules
  rules.text = (...args) => text(...args).replace(/^\[ \] /, '☐ ')
}

export default {
  title: 'RingMQ',
  description: 'Events and background jobs in one Node.js process',
  head: [['link', { rel: 'icon', href: 'data:,' }]],
  srcDir: 'dist/pages',
  outDir: 'dist/html',
  cacheDir: 'dist/cache',
  metaChunk: true,
  ignoreDeadLinks: 'localhostLinks',
  markdown: {
    html: false,
    attrs: { disable: true },
    anchor: { slugify: anchorOf },
    theme: { light: 'github-light-high-contrast', dark: 'github-dark-high-contrast' },
    config: markdown => markdown.use(fitToPage).use(renderLikeGitHub)
  },
  // The search index is large, but it is loaded only for a search.
  vite: { plugins: [themeEdits], build: { chunkSizeWarningLimit: 3000 } },
  themeConfig: {
    nav,
    sidebar,
    outline: [2, 3],
    // The dialog uses theme/search-index.js, so VitePress's own index stays empty.
    search: { provider: 'local', options: { _render: () => '' } }
  }
}
