/** The console's sections and its live tail, through cut connections and failovers. */
import t from 'tap'
import { needsChromium } from './kit.ts'
import { checkLiveTail, checkLiveViews, openSite } from './live.ts'

t.test('three brokers behind a load balancer', needsChromium, async t => {
  const site = await openSite(t)
  await t.test('each section says when it is old, and recovers', async t => {
    t.ok((await checkLiveViews(t, site, 'nav[aria-label=Main] a')).includes('/ui/topics'))
  })
  await t.test('the live tail lists or counts each message once', async t => await checkLiveTail(t, site, 1, 1000))
})
