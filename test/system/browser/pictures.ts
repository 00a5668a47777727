/** Takes the README's pictures of the console, on three secured brokers: `npm run docs pictures`. */
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { openSecuredCluster, securityFolder } from '../../security/kit.ts'
import { openBrowser, Tab } from './kit.ts'
import { runShop } from './shop.ts'

/** The plots need this much history to have a shape. */
const historyMs = 90_000
const docs = join(import.meta.dirname, '../../../docs')

t.setTimeout(10 * historyMs)
t.test('pictures of the console', { timeout: 10 * historyMs }, async t => {
  const folder = await securityFolder(t)
  const cluster = await openSecuredCluster(t, folder, {
    httpConsole: 'auto',
    monitorIntervalMs: 2000,
    alertsForMs: 10_000
  })
  const { address } = cluster.running.get(0)!
  await runShop(t, { brokers: [address], ...folder.login() })
  await sleep(historyMs)

  const tab = await Tab.open(t, await openBrowser(t), `https://${address}`)
  await tab.logIn('admin', folder.adminPassword)
  await tab.page.screenshot({ path: join(docs, 'console-overview.png') })

  await tab.page.emulateMedia({ colorScheme: 'dark' })
  await tab.visit('/ui/topics/orders?text=armchair')
  await tab.page.screenshot({ path: join(docs, 'console-messages.png') })
  t.same(tab.problems, [])
})
