/** The console finds a group among thousands, and shows who and what uses a broker. */
import t from 'tap'
import { apis } from '../../../src/protocol/apis.ts'
import { RingMQ } from '../../../src/index.ts'
import { Cluster } from '../../../src/client/cluster/cluster.ts'
import { openBroker } from '../../broker/kit.ts'
import { until } from '../../support/until.ts'
import { needsChromium, openBrowser, Tab } from './kit.ts'

t.test('a cut list says so, and its filter searches the rest', needsChromium, async t => {
  const broker = await openBroker(t, { threads: 1, httpConsole: 'on', monitorIntervalMs: 10_000 })
  await using client = new RingMQ({ brokers: broker.address, timeout: '1m' })
  await client.admin().createTopic({ name: 'orders' })
  const cluster = new Cluster({ brokers: [{ host: broker.host, port: broker.port }], timeoutMs: 60_000 })
  t.teardown(() => cluster.close())
  const connection = await cluster.any()
  await connection.request(apis.findCoordinator, 0, { key: 'wanted' })
  const topics = [{ name: 'orders', partitions: [{ index: 0, committedOffset: 0 }] }]
  const groups = ['wanted', ...Array.from({ length: 5000 }, (_, index) => `unused-${index}`)]
  for (const groupId of groups) {
    await until(async () => {
      const response = await connection.request(apis.offsetCommit, 8, { groupId, memberId: '', topics })
      return response.topics[0]!.partitions[0]!.errorCode === 0
    })
  }
  const tab = await Tab.open(t, await openBrowser(t), `http://${broker.address}`)
  await tab.visit('/ui/groups')
  await t.resolves(tab.page.getByText('The list is cut after 1,000 of 5,001 entries').waitFor())
  await tab.page.getByLabel('Filter groups').fill('wanted')
  await t.resolves(tab.control('wanted').waitFor())

  for (const [path, name] of [['connections', 'Traffic'], ['brokers/1', 'Memory by use']] as const) {
    await tab.visit(`/ui/${path}`)
    await t.resolves(tab.page.getByRole('table', { name }).waitFor(), name)
    await tab.audit()
  }
})
