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
  await until(async () => {
    const { status, unfit, diskWaitSeconds } = JSON.parse(await page(address, '/health'))
    return status === 'degraded' && unfit === 'disk' && diskWaitSeconds > 0
  })
  await until(async () => {
    const alerts = (await client.admin().listAlerts()).firing.filter(({ subject }) => subject === name)
    return alerts.some(({ rule }) => rule === 'DiskStalled') &&
      alerts.some(({ rule, summary }) => rule === 'BrokerUnfit' && summary.includes('because its disk'))
  })
  await until(() => (broker!.errors + broker!.output).includes('broker is unfit to lead: its disk'))
  // The alert may be the old controller's. Its successor exports the gauge only once it has taken a sample of its own.
  const others = cluster.addresses.filter(other => other !== address)
  await until(async () => {
    const pages = await Promise.all(others.map(other => page(other, '/metrics')))
    return pages.some(text => text.includes(`ringmq_broker_unfit{broker="${name}",cause="disk"} 1`))
  }, 'another broker is the controller, and exports the verdict')
  const status = async () => JSON.stringify(await runHere(t, ['cluster', 'status', '--broker', address]))
  await until(async () => (await status()).includes('up, unfit (disk)'))
  t.pass('the health page, the alerts, the log, the metrics and the status name the disk')
})
