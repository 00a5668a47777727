/** Three brokers behind a load balancer, and the runs of the live views and the live tail through their faults. */
import type { Page } from 'playwright-core'
import type { Test } from 'tap'
import { RingMQ } from '../../../src/index.ts'
import { numbers } from '../../client/consumer-kit.ts'
import { Brokers } from '../../support/brokers.ts'
import { lettersSoFar } from '../../support/dead-letters.ts'
import { OutageProxy } from '../../support/outage-proxy.ts'
import { eventually, until } from '../../support/until.ts'
import { openBrowser, Tab } from './kit.ts'

export type Site = Awaited<ReturnType<typeof openSite>>

export async function openSite (t: Test) {
  const brokers = await Brokers.three(t, { httpConsole: 'auto', monitorIntervalMs: 5000 })
  const portOf = (index: number): number => Number(brokers.running.get(index)!.address.split(':')[1])
  const proxy = await OutageProxy.open(t, portOf(0))
  const client = new RingMQ({ brokers: [0, 1, 2].map(index => `127.0.0.1:${portOf(index)}`), timeout: '1m' })
  t.teardown(async () => await client.close())
  const browser = await openBrowser(t)
  await client.admin().createTopic({ name: 'orders', partitions: 3, replicas: 3 })
  let served = 0

  async function openTab (t: Test): Promise<Tab> {
    const tab = await Tab.open(t, browser, `http://${proxy.address}`)
    tab.expectError(/net::ERR_|status of 503/)
    return tab
  }

  /** Stops the broker that serves the console. The result lets another take over, and later starts it again. */
  async function failOver (): Promise<{ takeOver: () => void, restart: () => Promise<void> }> {
    const stopped = served
    served = (served + 1) % 3
    await brokers.stop(stopped)
    return {
      takeOver () {
        proxy.targetPort = portOf(served)
      },
      async restart () {
        await brokers.start(stopped)
        await brokers.live()
      }
    }
  }

  return { proxy, client, openTab, failOver }
}

/** Gives each screen something to show, and so a link to its details. */
async function fillScreens ({ client }: Site): Promise<void> {
  const [topic, group] = ['orders', 'billing']
  await client.producer().sendBatch([{ topic, partition: 0, value: 'now' }, { topic, value: 'later', delay: '1h' }])
  await client.delayedProducer().setSchedule('daily', { topic, value: 'digest' }, { every: '1d' })
  await client.jobs().put('mail', 'receipt')
  const consumer = client.retryingConsumer({ group, topics: [topic], retry: { maxRetries: 0 }, onError () {} })
  const running = consumer.forEach(() => {
    throw new Error('declined')
  })
  await until(async () => (await lettersSoFar(client, group, topic)).length > 0)
  await consumer.close()
  await running
}

/** Two addresses show the same view if they differ only in the names and values that they are about. */
function viewOf (address: string): string {
  const { pathname, searchParams } = new URL(address, 'http://console')
  const path = pathname.replace(/^(\/ui\/(topics|groups|jobs))\/[^/]+/, '$1/*').replace(/\/\d+/, '/*')
  return [path.replace(/\/$/, ''), ...searchParams.keys()].join(' ')
}

/**
 * Opens each view in a page of its own, and takes them all through a cut connection and a failover. The views are found
 * by the console's own links, so a new one takes part without being listed here.
 *
 * @param links  selects the links to follow
 */
export async function checkLiveViews (t: Test, site: Site, links: string): Promise<string[]> {
  await fillScreens(site)
  const tab = await site.openTab(t)
  // Dozens of pages that all poll would need a large machine, so each is hidden until its turn.
  await tab.page.context().addInitScript("Object.defineProperty(document, 'hidden', { value: true, writable: true })")
  const [found, pages] = [new Map([['/ui', '/ui']]), new Map<string, Page>()]
  /** A view without data of its own, such as the ACLs of a broker without security, has none that could be old. */
  const withData = new Set<string>()
  for (const [view, address] of found) {
    const page = await tab.page.context().newPage()
    page.on('pageerror', error => tab.problems.push(`${view}: ${error.message}`))
    page.on('request', request => /\/api\/v1\/(?!(me|alerts)$)/.test(request.url()) && withData.add(view))
    // Every page loads the alerts for its badge, but only these show them.
    if (view.startsWith('/ui/alerts')) withData.add(view)
    pages.set(view, page)
    await page.goto(address)
    await page.locator('.frame main:not(:has([role=progressbar], [aria-busy=true])) h1').waitFor()
    for (const href of await page.locator(links).evaluateAll(all => all.map(link => link.getAttribute('href')!))) {
      if (/^\/ui\/(?!assets)/.test(href) && !found.has(viewOf(href))) found.set(viewOf(href), href)
    }
  }

  const check = async (when: string, isOld: boolean, views = [...pages]): Promise<void> => {
    for (const [view, page] of views) {
      // A drawer covers the page, so it must say so itself.
      const front = page.locator(await page.locator('dialog').count() > 0 ? 'dialog' : 'main')
      const read = async () => ({
        notice: await front.getByText('This is stale data').first().isVisible(),
        heading: await page.locator('.heading .freshness').innerText() === 'Stale'
      })
      await page.evaluate('document.hidden = false')
      // One page waits for its timer. The others refresh at once, as they do when their user comes back.
      if (view !== '/ui') await page.evaluate("document.dispatchEvent(new Event('visibilitychange'))")
      await eventually(t, read, { notice: isOld && withData.has(view), heading: isOld }, `${view} ${when}`)
      await page.evaluate('document.hidden = true')
    }
  }
  site.proxy.goAway()
  await check('says that it is old while the connection is cut', true)
  site.proxy.recover()
  await check('recovers after the cut', false)
  const { takeOver, restart } = await site.failOver()
  await check('says that it is old while its broker is down', true)
  takeOver()
  // The pages about the stopped broker itself rightly stay old until it is back.
  const { own = [], others = [] } = Object.groupBy(
    pages,
    ([view]) => view.startsWith('/ui/brokers/*') ? 'own' : 'others'
  )
  await check('recovers on another broker', false, others)
  await restart()
  await check('recovers with its broker', false, own)
  return [...pages.keys()]
}

/** Notes the value of each message that reaches the page, because the list holds only the newest. */
const recordArrivals = `window.arrived = []
  window.EventSource = class extends EventSource {
    constructor (url) {
      super(url)
      this.addEventListener('message', event => arrived.push(JSON.parse(event.data).value.text))
    }
  }`

/** In each round, messages arrive around a cut and during a stop. The middle round also has a failover. */
export async function checkLiveTail (t: Test, site: Site, rounds: number, total: number): Promise<void> {
  const { client, proxy } = site
  const [topic, tab, unsent] = ['tailed', await site.openTab(t), numbers(total)]
  const { page } = tab
  const send = async (percent: number) =>
    await client.producer().sendBatch(
      unsent.splice(0, total / rounds * percent / 100).map(value => ({ topic, partition: Number(value) % 3, value }))
    )
  const tally = async () => {
    const text = await page.getByRole('main').innerText()
    const sum = (pattern: RegExp): number =>
      [...text.matchAll(pattern)].reduce((sum, [, count]) => sum + Number(count!.replaceAll(',', '')), 0)
    const rows = await page.locator('table').evaluateAll(([table]) => Number(table?.ariaRowCount ?? 1) - 1)
    const shown = rows + sum(/dropped ([\d,]+) older/g)
    return { shown, counted: shown + sum(/Skipped up to ([\d,]+)/g) }
  }
  const settle = async (when: string): Promise<void> => {
    await page.getByText('Following the topic').waitFor()
    await eventually(t, tally, { counted: total - unsent.length }, `each message is listed or counted ${when}`)
  }

  await client.admin().createTopic({ name: topic, partitions: 3, replicas: 3 })
  await page.addInitScript(recordArrivals)
  await tab.visit(`/ui/topics/${topic}?live=true`)
  await settle('at the start')
  for (let round = 0; round < rounds; round++) {
    await send(10)
    proxy.goAway()
    await Promise.all([send(20), page.getByText('Connecting…').waitFor()])
    proxy.recover()
    await settle('after a cut')
    if (round === Math.floor(rounds / 2)) {
      const [{ takeOver }] = await Promise.all([site.failOver(), send(10)])
      await page.getByText('Connecting…').waitFor()
      takeOver()
      await settle('after a failover')
    } else await send(10)
    await tab.control('Stop tail').click()
    await send(60)
    await tab.control('Live tail').click()
    await settle('after a stop')
  }
  const arrived = await page.evaluate<string[]>('arrived')
  t.equal(unsent.length, 0)
  t.equal(new Set(arrived).size, arrived.length, 'no message has arrived twice')
  t.equal((await tally()).shown, arrived.length)
  for (const notice of await page.getByText('Skipped up to').all()) {
    t.ok((await notice.boundingBox())!.y < page.viewportSize()!.height, 'the notice is in the window')
  }
  t.comment(`${arrived.length} of ${total} messages were shown`)
}
