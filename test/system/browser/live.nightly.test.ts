/** Every screen, tab and drawer of the console, and a long live tail, through cut connections and failovers. */
import t from 'tap'
import { needsChromium } from './kit.ts'
import { checkLiveTail, checkLiveViews, openSite } from './live.ts'

t.test('three brokers behind a load balancer', needsChromium, async t => {
  const site = await openSite(t)
  await t.test('each view says when it is old, and recovers', async t => {
    const views = await checkLiveViews(t, site, 'a[href]')
    for (const view of ['/ui/topics/*/history', '/ui/groups/*', '/ui/jobs/* job']) t.ok(views.includes(view), view)
  })
  await t.test('the live tail says when its connection falls silent, and continues', async t => {
    const tab = await site.openTab(t)
    await tab.visit('/ui/topics/orders?live=true')
    await tab.page.getByText('Following the topic').waitFor()
    site.proxy.goSilent()
    await site.client.producer().send({ topic: 'orders', value: 'unheard' })
    await tab.page.getByText('Connecting…').waitFor()
    site.proxy.recover()
    await t.resolves(tab.control('unheard').waitFor())
  })
  await t.test('the live tail lists or counts each message once', async t => await checkLiveTail(t, site, 10, 10_000))
})
