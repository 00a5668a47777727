/** The console sets quotas on a broker without security. */
import t from 'tap'
import { openBroker } from '../../broker/kit.ts'
import { needsChromium, openBrowser, phone, Tab } from './kit.ts'

t.test('without users, a new quota is for a client id', needsChromium, async t => {
  const broker = await openBroker(t, { threads: 1, httpConsole: 'on', monitorIntervalMs: 1000 })
  const tab = await Tab.open(t, await openBrowser(t), `http://${broker.address}`)
  await tab.page.goto('/ui/access/quotas')
  await tab.control('Add quota').click()
  await tab.fill({ Name: 'batch', Produce: '1000' })
  await tab.submit('Save')
  await t.resolves(tab.page.getByText('Client id batch').waitFor())
})

t.test("a phone shows a quota's whole use, and a whole entry of the audit log", needsChromium, async t => {
  const broker = await openBroker(t, { threads: 1, httpConsole: 'on', monitorIntervalMs: 1000 })
  const tab = await Tab.open(t, await openBrowser(t), `http://${broker.address}`, phone)
  const { page } = tab
  const serve = async (path: string, item: object) =>
    await page.route(
      `**/api/v1/${path}*`,
      route => route.fulfill({ json: { items: [item], cursor: null, incomplete: [], searched: [] } })
    )
  await serve('prefix-quotas', { name: 'shop-*', limits: { partitions: 20 }, used: { partitions: 18 } })
  await page.goto('/ui/access/prefix-quotas')
  const badge = page.locator('.wrapped', { has: page.locator('.warning', { hasText: '18 of 20' }) })
  t.ok(await badge.evaluate(one => one.scrollWidth <= one.clientWidth), 'it is coloured, and not cut')

  const detail = 'set retention.ms=604800000, cleanup.policy=compact, min.insync.replicas=2'
  await serve('audit', { time: Date.now(), event: 'change', outcome: 'done', principal: 'User:ops', detail })
  await page.goto('/ui/access/audit')
  await page.getByRole('columnheader', { name: 'Time' }).waitFor()
  await page.getByRole('button', { name: detail }).tap()
  t.match(await page.getByRole('dialog').innerText(), new RegExp(`User:ops.*${detail}`, 's'))
})
