/** The disk of a broker process stalls for good. BROKER_ROOT runs the brokers of another checkout. */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import t from 'tap'
import { RingMQ } from '../../../src/index.ts'
import { temporaryFolder } from '../../broker/kit.ts'
import { runHere } from '../../cli/in-process.ts'
import { until } from '../../support/until.ts'
import { Cluster } from '../../support/cluster.ts'
import { openNetwork } from '../../support/network.ts'

// A busy machine is no failure.
t.setTimeout(600_000)

const topic = 'orders'
const preload = `${process.env.NODE_OPTIONS ?? ''} --import ${new URL('stalled-syncs.ts', import.meta.url).href}`

t.test('a leader with a stalled disk hands over, and says so', async t => {
  const folder = await temporaryFolder(t)
  const cluster = await Cluster.start({
    network: await openNetwork('plain', 3),
    folder,
    root: process.env.BROKER_ROOT,
    // The long election timeout keeps a pause of the machine from replacing the leader.
    flags: ['--threads', '2', '--thread-placement', 'spread', '--monitor-interval', '1s', '--raft-election-rtt', '60'],
    each: index => ({ env: { NODE_OPTIONS: preload, STALL_FILE: join(folder, `stall-${index}`) } })
  })
  t.teardown(async () => await cluster.close())
  const client = new RingMQ({ brokers: cluster.addresses, timeout: '60s' })
  t.teardown(async () => await client.close())
  await client.admin().ensureTopic({ name: topic, partitions: 3, replicas: 3 })
  await cluster.isHealthy(topic, 60_000)
  const producer = client.producer()
  const send = async () =>
    await Promise.all([0, 1, 2].map(partition => producer.send({ topic, partition, value: 'x' })))
  await send()
  let delivered = 0
  const reading = (async () => {
    for await (const { value } of client.reader({ topic, onError: () => {} })) {
      if (String(value) === 'x' && ++delivered === 6) break
    }
  })()
  await until(() => delivered === 3)

  const { index, name, address, process: broker } = cluster.nodes[(await cluster.controller())!]!
  await writeFile(join(folder, `stall-${index}`), '')
  await send()
  await until(() => delivered === 6, 'the acknowledged messages are delivered')
  await reading

  const page = async (at: string, path: string) => await (await fetch(`http://${at}${path}`)).text()
  await until(async () => (await page(address, '/health')).includes('diskWaitSeconds'))
  t.match(JSON.parse(await page(address, '/health')), { status: 'degraded', unfit: 'disk' })
  const alerts = async () => (await client.admin().listAlerts()).firing.filter(({ subject }) => subject === name)
  await until(async () => {
    const rules = (await alerts()).map(({ rule }) => rule)
    return rules.includes('DiskStalled') && rules.includes('BrokerUnfit')
  })
  t.match((await alerts()).find(({ rule }) => rule === 'BrokerUnfit'), { summary: /because its disk/ })
  t.match(broker!.errors + broker!.output, /broker is unfit to lead: its disk/)
  const controller = cluster.nodes[(await cluster.controller())!]!
  t.not(controller.index, index)
  t.match(await page(controller.address, '/metrics'), `ringmq_broker_unfit{broker="${name}",cause="disk"} 1`)
  t.match(JSON.stringify(await runHere(t, ['cluster', 'status', '--broker', address])), 'up, unfit (disk)')
})
