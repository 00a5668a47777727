/** The command line, the API and the overview report the same figures while a cluster loses its brokers. */
import t from 'tap'
import { RingMQ } from '../../../src/index.ts'
import { noteBackup } from '../../../src/protocol/apis/note-backup.ts'
import { Brokers } from '../../support/brokers.ts'
import { openClient } from '../../broker/kit.ts'
import { runHere } from '../../cli/in-process.ts'
import { until } from '../../support/until.ts'
import { apiOf, okOf } from '../../console/api/kit.ts'
import { needsChromium, openBrowser, Tab } from './kit.ts'

t.test('three brokers, then two, then one', needsChromium, async t => {
  const options = {
    replicaLagMsMax: 1000,
    monitorIntervalMs: 1000,
    httpConsole: 'auto'
  } as const
  const brokers = await Brokers.three(t, options)
  const broker = brokers.running.get(0)!
  const api = apiOf(broker.address)
  const run = async (line: string): Promise<string> =>
    (await runHere(t, [...line.split(' '), '--broker', broker.address])).stdout
  const tab = await Tab.open(t, await openBrowser(t), `http://${broker.address}`)
  const { page } = tab
  const shows = async (pattern: RegExp): Promise<void> => {
    await page.goto('/ui')
    await page.locator('.stats', { hasText: pattern }).waitFor()
    t.pass(`the overview shows ${pattern}`)
  }
  await shows(/Last backupNone/)

  const sdk = new RingMQ({ brokers: broker.address, timeout: '1m' })
  await sdk.admin().createTopic({ name: 'invoices', replicas: 1 })
  await page.goto('/ui/brokers')
  const warning = page.locator('.notice', { hasText: /1 topic with only one replica.*invoices/ })
  await tab.control('Add replicas', warning).click()
  await tab.fill({ Throttle: '50' })
  await page.getByRole('region', { name: 'Preview' }).getByText('The plan copies').waitFor()
  await tab.submit('Rebalance')
  await warning.waitFor({ state: 'hidden' })
  await until(async () => (await api('GET /cluster/placement')).json.rebalance?.left === 0)
  await until(async () => (await sdk.admin().listTopics())[0]!.replicas === 3)
  t.match(await sdk.admin().listTopics(), [{ replicas: 3 }], 'the console has raised the replicas')
  await sdk.admin().deleteTopic('invoices')
  await sdk.admin().createTopic({ name: 'orders', partitions: 3, replicas: 3 })
  await sdk.admin().createTopic({ name: 'single', partitions: 3, replicas: 1 })
  for (const partition of [0, 1]) await sdk.producer().send({ topic: 'orders', partition, value: 'x' })
  await sdk.close()
  const lastBackup = { id: 'nightly', createdMs: Date.now() - 3.5 * 3_600_000, bytes: 5 * 2 ** 30 }
  const other = await openClient(t, brokers.running.get(1)!)
  await until(async () => (await other.call(noteBackup, 0, lastBackup)).errorCode === 0)

  // Ages are measured by the broker's clock, however wrong the browser's is.
  await page.clock.setSystemTime(Date.now() + 2 * 3_600_000)

  const commit = async (partition: number) =>
    await run(`group reset-offsets billing --topic orders:${partition} --to-earliest --execute --timeout 1m`)
  await commit(0)
  t.match(await run('group describe billing'), /not listed: 1 partition .*\nlag: 1 offset in 1 of 2 .*unknown in 1/)
  await shows(/≥ 1 unread.*Last backup3.*ago5/)
  t.match(await okOf(api)('GET /groups/billing'), { isLagPartial: true })
  await commit(1)
  await until(async () => {
    const { lag, isLagPartial } = (await api('GET /topics/orders')).json
    return lag === 2 && !isLagPartial
  }, 'an empty partition needs no committed offset')

  await brokers.stop(2)
  await until(async () => {
    const status = JSON.parse(await run('cluster status --json') || '{}')
    const down = status.brokers?.find(({ fenced }: { fenced: boolean }) => fenced)
    return down?.leaders === 0 && status.leaderless === 1 && status.leaderlessPartitions.length === 1 &&
      (await api('GET /cluster')).json.leaderless === 1
  }, 'the partition of the stopped broker counts as leaderless')
  await tab.visit('/ui/topics/single/groups')
  t.match(await page.locator('.empty').innerText(), /^Unknown/, 'an empty list with gaps')
  await tab.open('/ui/topics/single/settings', 'Edit retention.ms')
  t.match(await tab.action.innerText(), /Write a unit.*may delete stored messages.*single\s+Unknown/s)
  await tab.open('/ui/topics/single/settings', 'Delete topic')
  t.match(await tab.action.innerText(), /Messages\s+Unknown\s+Delayed messages\s+Unknown\s+Half/)
  await run('topic delete single')
  await shows(/Brokers up2 of 3.*Partitions33 under-replicated/)

  await brokers.stop(1)
  await shows(/Brokers up1 of 3.*Last backup3/)
  // If the last broker is the controller, it notices the loss of its majority only after an election timeout.
  await until(async () => (await api('GET /cluster')).json.controller === null)
  t.match(await okOf(api)('GET /cluster'), { controller: null, brokers: 3, brokersUp: 1, lastBackup })
})
