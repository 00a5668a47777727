/**
 * Builds the manual's site, and checks every link and anchor. Chromium then uses the search, and
 * shows every page at 1,360 pixels and at a phone's width, where no text may be cut off. axe-core audits each page with
 * a picture and one of each other kind, in both themes. A serious finding or a request to another host fails the trial.
 * The screenshots go to `site/dist/screenshots`.
 *
 * `--built` checks the last build instead of a new one, and `--base PATH` is the site's path on its host. `--pages N`
 * shows and audits only N pages.
 */
import { globSync, readFileSync } from 'node:fs'
import { parseArgs } from 'node:util'
import t from 'tap'
import { addressOf, contentsPage, entriesIn, readParts } from '../../../../scripts/site/contents.ts'
import { SearchIndex } from '../../../../scripts/site/search/ranking.ts'
import { readSections } from '../../../../scripts/site/search/sections.ts'
import { buildSite, htmlFolder, serveSite } from '../../../../scripts/site/site.ts'
import { desktop, launchBrowser, phone, Tab } from '../../browser/kit.ts'
import { cutOffTexts } from './cut-off.ts'
import { checkLinks } from './links.ts'
import { questions } from './questions.ts'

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

const sections = readSections()
const picturesIn = (page: string): number => readFileSync(page, 'utf8').split('```mermaid').length - 1
const illustrated = globSync('docs/**/*.md').filter(page => picturesIn(page) > 0)
const sample = ['README.md', 'docs/reference/commands.md', 'docs/reference/sdk/tables.md', ...illustrated]
  .slice(-Number(pagesMax))
const pages = [...readParts().flatMap(entriesIn).map(({ page }) => page), contentsPage].slice(0, Number(pagesMax))
const screenshot = (name: string) => ({ path: `site/dist/screenshots/${name.replaceAll('/', '-')}.png` })

async function visit ({ page }: Tab, file: string): Promise<void> {
  await page.goto(url + addressOf(file))
  await page.waitForFunction("document.querySelector('#app').__vue_app__ !== undefined")
}

/** Goes to another page by a link, which is much faster than loading the site again. */
async function turnTo ({ page }: Tab, file: string): Promise<void> {
  await page.evaluate(`document.querySelector('h1').classList.add('left')
    document.body.appendChild(Object.assign(document.createElement('a'), { href: '${
      url + addressOf(file)
    }' })).click()`)
  await page.waitForFunction(
    `document.querySelector('h1:not(.left)') && document.querySelectorAll('.picture svg').length === ${
      picturesIn(file)
    }`
  )
}

/** The addresses of the first three results in the open search. */
async function search ({ page }: Tab, question: string): Promise<string[]> {
  const outcome = page.locator('.results li').first()
  await page.getByRole('searchbox').clear()
  await outcome.waitFor({ state: 'detached' })
  await page.getByRole('searchbox').fill(question)
  await outcome.waitFor()
  return await page.evaluate("[...document.querySelectorAll('a.result')].slice(0, 3).map(link => link.href)")
}

async function checkFit ({ page, problems }: Tab, name: string, selector?: string): Promise<void> {
  const width = await page.evaluate<number>('document.documentElement.scrollWidth')
  if (width > page.viewportSize()!.width) problems.push(`${name} scrolls sideways, to ${width} pixels`)
  const texts = await cutOffTexts(page, selector)
  if (texts.length > 0) problems.push(`${name} cuts off ${texts.length} texts, such as "${texts[0]}"`)
}

async function inspect (tab: Tab, name: string): Promise<void> {
  await checkFit(tab, name)
  await tab.page.screenshot(screenshot(name))
  await tab.audit()
}

await t.test('every link and anchor leads somewhere', async t => {
  const { pages, links, broken } = checkLinks(htmlFolder, url)
  t.ok(links > pages, `${links} links on ${pages} pages`)
  t.strictSame(broken, [])
  const lost = sections.map(({ address }) => address.split('#') as [string, string])
    .filter(([page, anchor]) => !readFileSync(`${htmlFolder}/${page}`).includes(` id="${anchor}"`))
  t.strictSame(lost, [], 'so does every result of the search')
})

await t.test('the search shows the ranking that search.test.ts judges', async t => {
  const tab = await Tab.open(t, browser, origin)
  await visit(tab, 'README.md')
  await tab.control('Search').click()
  const index = new SearchIndex(sections)
  for (const [question] of questions.slice(0, 10)) {
    const ranked = index.search(question).slice(0, 3).map(({ address }) => url + address)
    t.strictSame(await search(tab, question), ranked, question)
  }
})

await t.test('code that does not wrap is noticed as cut off', async t => {
  const tab = await Tab.open(t, browser, origin, phone)
  await visit(tab, 'docs/guides/sdk.md')
  await tab.page.addStyleTag({ content: '.line { white-space: pre }' })
  t.not((await cutOffTexts(tab.page, 'pre')).length, 0)
})

t.ok(illustrated.length >= picturesMin, `${illustrated.length} pages have pictures`)
for (const [screen, options] of Object.entries({ desktop, phone })) {
  await t.test(`no text is cut off on a ${screen}`, async t => {
    t.setTimeout(0)
    const tab = await Tab.open(t, browser, origin, options)
    await visit(tab, contentsPage)
    for (const file of pages) {
      await turnTo(tab, file)
      await checkFit(tab, file)
      if (screen !== 'phone') continue
      await tab.page.evaluate("document.querySelectorAll('.VPLocalNav button').forEach(button => button.click())")
      await tab.page.waitForFunction("document.querySelector('.flyout-enter-active') === null")
      await checkFit(tab, `the sidebar or outline of ${file}`, '.VPSidebar, .VPLocalNav')
      await tab.page.keyboard.press('Escape')
    }
    t.strictSame(tab.problems.splice(0), [], `${pages.length} pages`)
  })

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
