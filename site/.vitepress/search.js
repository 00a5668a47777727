/** The local search. VitePress sends MiniSearch's functions to the browser as text, so they use nothing around them. */
import { sitePathOf } from '../../scripts/site/contents.ts'

/** Drops filler words, and cuts endings so that "restore", "restored" and "restoring" are one term. */
const processTerm = term => {
  const word = term.toLowerCase()
  const filler = /^(an?|and|are|be|can|do|does|for|how|i|in|is|it|my|of|on|or|the|to|what|when|where|which|why|with)$/
  if (filler.test(word)) return null
  return word.replace(/(?<=..)ie[sd]$/, 'y').replace(/(?<=..[^s])s$/, '').replace(/(?<=...)(ing|ed|ion|e)$/, '')
    .replace(/(?<=..)([b-z])\1$/, '$1')
}

/** Most readers look for a task, so guides rank above the lists of names, the history and the internals. */
const boostDocument = (address, _term, { titles }) => {
  const isBackground = /\/(internals|changes|reference\/sdk)\/|\/(http-api|protocol|contributing|releasing)\./
  const isTopOfPage = titles.length === 0
  return (isBackground.test(address) ? 0.4 : 1) * (isTopOfPage ? 1.5 : 1)
}

export function searchOptions (entries) {
  const abouts = new Map(entries.map(({ page, about }) => [sitePathOf(page), about]))
  return {
    // A page's line in the table of contents finds the page itself.
    _render: (text, env, markdown) =>
      env.relativePath === 'contents.md'
        ? ''
        : markdown.render(text.replace('\n', () => `\n\n${abouts.get(env.relativePath) ?? ''}\n`), env),
    miniSearch: {
      options: { processTerm },
      searchOptions: { boostDocument, boost: { title: 4, titles: 2, text: 2 }, fuzzy: term => term.length > 5 && 0.2 }
    }
  }
}

/** Corrects the search dialog for screen readers. VitePress declares it as a button, and nests links in its options. */
export const searchRoles = {
  name: 'search-roles',
  enforce: 'pre',
  transform (code, path) {
    if (!path.endsWith('/VPLocalSearchBox.vue')) return
    return code.replace(/role="button"[^>]*aria-haspopup="listbox"/, 'role="dialog" aria-modal="true"')
      .replace(/(:id="'localsearch-item-[^>]*role="option")\s*>\s*<a/, 'role="none"><a $1')
      .replace(/:aria-label="\[\.\.\.p\.titles[^"]*"/, '')
      .replaceAll('<kbd :aria-label', '<kbd role="img" :aria-label')
  }
}
