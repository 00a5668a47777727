/** One of three broker processes has a full disk, and each way to delete data frees it without a restart. */
import { existsSync, globSync, statSync, truncateSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { RingMQ } from '../../../src/index.ts'
import { temporaryFolder } from '../../broker/kit.ts'
import { until } from '../../support/until.ts'
import { Cluster } from '../../support/cluster.ts'
import { SmallDisk } from './disks.ts'
import { openNetwork } from '../../support/network.ts'

const mib = 1 << 20
const folder = await temporaryFolder(t)
const disk = SmallDisk.mount(join(folder, 'small'), 32 * mib)

await t.test('a full broker', { skip: typeof disk === 'string' && `no mount namespaces: ${disk}` }, async t => {
  if (typeof disk === 'string') return
  const dataDir = join(disk.folder, 'data')
  const cluster = await Cluster.start({
    network: await openNetwork('plain', 3),
    folder,
    flags: ['--threads', '1', '--raft-election-rtt', '40', '--replica-lag-max', '2s'],
    each: index => index === 2 ? { dataDir } : {}
  })
  const client = new RingMQ({ brokers: cluster.addresses.slice(0, 2), timeout: '60s' })
  t.teardown(async () => {
    await client.close()
    await cluster.close()
    disk.unmount()
  })
  const [admin, producer, full] = [client.admin(), client.producer(), cluster.nodes[2]!]
  const reserve = join(dataDir, 'meta', 'reserve')
  const page = async (path: string) => await (await fetch(`http://${full.address}${path}`)).text()
  const names = ['deleted', 'emptied', 'late']
  const send = (topic: string, bytes: number) => producer.send({ topic, value: Buffer.alloc(bytes, 1) })
  const topicsBytes = (): number => {
    const topics = join(dataDir, 'topics')
    // Unlike a recursive listing, this skips a folder that the broker removes meanwhile.
    return globSync('*/*.log', { cwd: topics })
      .filter(name => !name.startsWith('0'.repeat(16)))
      .reduce((sum, name) => sum + (statSync(join(topics, name), { throwIfNoEntry: false })?.size ?? 0), 0)
  }
  const frees = async (deletion: () => Promise<unknown>): Promise<void> => {
    const before = topicsBytes()
    await deletion()
    await until(() => topicsBytes() < before - mib, 'the files are removed')
    disk.fill()
  }
  /** Repeats `work` until `holds`. The broker frees a little space now and then, so each round fills the disk again. */
  const repeatWhileFull = (work: () => Promise<unknown>, holds: () => boolean): Promise<void> =>
    until(async () => {
      disk.fill()
      await work()
      return holds()
    }, String(holds))
  let count = 0
  let created = 0
  const changeMetadata = () =>
    Promise.all(Array.from({ length: 100 }, () => admin.alterTopic('late', { 'retention.ms': `${9e8 + count++}` })))
  const hasLogged = (text: string) => () => full.process!.output.includes(text)

  for (const name of names) {
    await admin.ensureTopic({ name, partitions: 1, replicas: 3 })
    for (let count = 0; count < 3; count++) await send(name, 600_000)
    await cluster.isHealthy(name, 60_000)
  }
  await until(() => topicsBytes() > 9 * 600_000 && existsSync(reserve))
  disk.fill()
  for (const name of names) await send(name, 900_000)
  await until(async () => JSON.parse(await page('/health')).refusingPartitions === names.length)
  disk.fill()

  await t.test('follows the metadata by its reserve, and removes a deleted topic', async t => {
    const reserveBytes = statSync(reserve).size
    await repeatWhileFull(changeMetadata, () => statSync(reserve).size < reserveBytes)
    await frees(() => admin.deleteTopic('deleted'))
    t.notMatch(await page('/cluster/status'), '"deleted"')
  })

  await t.test('removes the records that its leader has deleted', async () => {
    const { end } = (await admin.getTopicInfo('emptied')).partitions[0]!
    await frees(() => admin.deleteRecords('emptied', { 0: end }))
  })

  await t.test('waits with a partition that it cannot create, and starts again', async t => {
    await cluster.stop(2)
    disk.fill()
    await cluster.start(2, ['--logging-level', 'info'])
    const create = () => admin.createTopic({ name: `new-${++created}`, partitions: 1, replicas: 3 })
    await until(async () => {
      disk.fill()
      return JSON.parse(await page('/health')).diskFull === true
    }, 'the broker reports its disk without a write')
    await repeatWhileFull(create, hasLogged('it waits for free disk space'))
    t.notMatch(full.process!.output, 'actor crashed')
    await until(async () => /^ringmq_opening_partitions\S* [1-9]/m.test(await page('/metrics')), 'it counts as opening')
  })

  await t.test('removes a deleted topic when its reserve is used up', async () => {
    await repeatWhileFull(async () => {
      truncateSync(reserve)
      disk.fill()
      await changeMetadata()
    }, hasLogged('the metadata log rejects writes'))
    await frees(() => admin.deleteTopic('late'))
  })

  await t.test('recovers by itself when space returns', async () => {
    disk.empty()
    await cluster.isHealthy(`new-${created}`, 120_000)
    await cluster.isHealthy('emptied', 120_000)
    await until(async () => JSON.parse(await page('/health')).status === 'ok')
  })
})
