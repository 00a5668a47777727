/** The console sets quotas on a broker without security. */
import t from 'tap'
import { openBroker } from '../../broker/kit.ts'
import { needsChromium, openBrowser, Tab } from './kit.ts'

t.test('without users, a new quota is for a client id', needsChromium, async t => {
  const broker = await openBroker(t, { threads: 1, httpConsole: 'on', monitorIntervalMs: 1000 })
  const tab = await Tab.open(t, await openBrowser(t), `http://${broker.address}`)
  await tab.page.goto('/ui/access/quotas')
  await tab.control('Add quota').click()
  await tab.fill({ Name: 'batch', Produce: '1000' })
  await tab.submit('Save')
  await t.resolves(tab.page.getByText('Client id batch').waitFor())
})
