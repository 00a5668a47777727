/** An operator turns tiered storage on and off in Chromium, and reads the archive. */
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { RingMQ } from '../../../src/index.ts'
import { openBroker, temporaryFolder } from '../../broker/kit.ts'
import { until } from '../../support/until.ts'
import { needsChromium, openBrowser, Tab } from './kit.ts'

t.test('tiered storage', { ...needsChromium, timeout: 600_000 }, async t => {
  const folder = await temporaryFolder(t)
  const archiveStore = join(folder, 'store')
  const { address } = await openBroker(t, {
    dataDir: join(folder, 'data'),
    archiveStore,
    httpConsole: 'auto',
    monitorIntervalMs: 1000,
    threads: 1
  })
  const client = new RingMQ({ brokers: address })
  t.teardown(async () => await client.close())
  const admin = client.admin()
  await admin.createTopic({ name: 'orders', partitions: 2 })
  await client.producer().send({ topic: 'orders', partition: 0, value: 'lamp'.padEnd(10_000) })
  const tab = await Tab.open(t, await openBrowser(t), `http://${address}`)
  const { page } = tab

  writeFileSync(archiveStore, 'a file in the place of the folder')
  await tab.visit('/ui/topics/orders/settings')
  await tab.control('Turn on').click()
  await tab.fill({ 'Keep on disk': '1s' })
  await tab.submit('Turn on')
  await tab.visit('/ui/topics/orders/partitions')
  await page.getByRole('alert').getByText(archiveStore).waitFor()
  await tab.audit()

  rmSync(archiveStore)
  await until(async () => (await admin.getTopicStorage('orders'))[0]!.localBytes < 10_000)
  await tab.visit('/ui/topics/orders')
  await page.getByText('lamp').waitFor()

  await tab.visit('/ui/topics/orders/settings')
  await tab.control('Edit remote.storage.enable').click()
  t.ok(await tab.control('Delete the archive').isDisabled(), 'the plain setting needs the confirmation too')
  await tab.fill({ 'Type the name to confirm': 'orders' })
  await tab.submit('Delete the archive')
  t.has((await admin.getTopicInfo('orders')).config, { 'remote.storage.enable': 'false' })
})
