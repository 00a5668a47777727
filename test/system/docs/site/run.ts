/**
 * Builds the manual's site, and checks every link and anchor. Chromium then asks the search twenty questions, follows
 * redirects, and shows each page with a picture and one of each other kind, wide and at a phone's width. A request to
 * another host, sideways scrolling, or a serious finding of axe-core in either theme fails the trial. The screenshots
 * go to `site/dist/screenshots`.
 *
 * `--built` checks the last build instead of a new one, and `--base PATH` is the site's path on its host. `--pages N`
 * shows only the last N of those pages.
 */
import { existsSync, globSync, readFileSync } from 'node:fs'
import { parseArgs } from 'node:util'
import t from 'tap'
import { addressOf } from '../../../../scripts/site/contents.ts'
import { readMoves } from '../../../../scripts/site/redirects.ts'
import { buildSite, htmlFolder, serveSite } from '../../../../scripts/site/site.ts'
import { desktop, launchBrowser, phone, Tab } from '../../browser/kit.ts'
import { checkLinks } from './links.ts'
import { questions } from './questions.ts'

const answeredMin = 17
const picturesMin = 5

const { built, base, pages: pagesMax = Infinity } = parseArgs({
  options: { built: { type: 'boolean' }, base: { type: 'string', default: '/manual/' }, pages: { type: 'string' } }
}).values
t.setTimeout(0)
if (!built) buildSite(base)
const { url, close } = await serveSite(base, 0)
const { origin } = new URL(url)
t.teardown(close)
const browser = await launchBrowser(t)

const picturesIn = (page: string): number => readFileSync(page, 'utf8').split('```mermaid').length - 1
const illustrated = globSync('docs/**/*.md').filter(page => picturesIn(page) > 0)
const sample = ['README.md', 'docs/reference/commands.md', 'docs/reference/sdk/tables.md', ...illustrated]
  .slice(-Number(pagesMax))
const screenshot = (name: string) => ({ path: `site/dist/screenshots/${name.replaceAll('/', '-')}.png` })

async function visit ({ page }: Tab, file: string): Promise<void> {
  await page.goto(url + addressOf(file))
  await page.waitForFunction("document.querySelector('#app').__vue_app__ !== undefined")
}

/** The addresses of the first three results in the open search. */
async function search ({ page }: Tab, question: string): Promise<string[]> {
  const outcome = page.locator('.results li').first()
  await page.getByRole('searchbox').clear()
  await outcome.waitFor({ state: 'detached' })
  await page.getByRole('searchbox').fill(question)
  await outcome.waitFor()
  return await page.evaluate("[...document.querySelectorAll('a.result')].slice(0, 3).map(link => link.pathname)")
}

async function inspect (tab: Tab, name: string): Promise<void> {
  const { page } = tab
  const width = await page.evaluate<number>('document.documentElement.scrollWidth')
  if (width > page.viewportSize()!.width) tab.problems.push(`${name} scrolls sideways, to ${width} pixels`)
  await page.screenshot(screenshot(name))
  await tab.audit()
}

await t.test('every link and anchor leads somewhere', async t => {
  const { pages, links, broken } = checkLinks(htmlFolder, url)
  t.ok(links > pages, `${links} links on ${pages} pages`)
  t.strictSame(broken, [])
})

await t.test('the search shows the right page among its first three results', async t => {
  const tab = await Tab.open(t, browser, origin)
  await visit(tab, 'README.md')
  await tab.control('Search').click()
  let answered = 0
  for (const [question, page] of questions) {
    const found = await search(tab, question)
    if (found.includes(base + addressOf(page))) answered++
    else t.comment(`"${question}" finds ${found.join(', ')} instead of ${page}`)
  }
  t.ok(answered >= answeredMin, `for ${answered} of ${questions.length} questions`)
})

await t.test('a moved page, a section of one, and a section of a remaining page redirect', async t => {
  const { page } = await Tab.open(t, browser, origin)
  const kinds = Map.groupBy(readMoves(), ([from]) => `${from.includes('#')} ${existsSync(from.split('#')[0]!)}`)
  for (const [from, to] of kinds.values().map(moves => moves[0]!)) {
    await page.goto(url + addressOf(from), { waitUntil: 'commit' })
    await t.resolves(page.waitForURL(url + addressOf(to)), from)
  }
})

t.ok(illustrated.length >= picturesMin, `${illustrated.length} pages have pictures`)
for (const [screen, options] of Object.entries({ desktop, phone })) {
  for (const colorScheme of ['light', 'dark'] as const) {
    await t.test(`the ${colorScheme} theme on a ${screen}`, async t => {
      const tab = await Tab.open(t, browser, origin, { ...options, colorScheme })
      const look = `${screen}-${colorScheme}`
      for (const file of sample) {
        await visit(tab, file)
        for (let index = 0; index < picturesIn(file); index++) {
          await tab.page.locator('.picture svg').nth(index).screenshot(screenshot(`${look}-picture-${file}-${index}`))
        }
        await inspect(tab, `${look}-${file}`)
      }
      await visit(tab, 'docs/faq.md')
      t.equal(await tab.page.locator('html.dark').count() === 1, colorScheme === 'dark')
      await tab.control('Search').click()
      await search(tab, 'backup')
      await inspect(tab, `${look}-search`)
      if (screen === 'phone') {
        await tab.control('Close search').click()
        await tab.control('Menu').click()
        await inspect(tab, `${look}-sidebar`)
      }
      t.strictSame(tab.problems.splice(0), [])
    })
  }
}
