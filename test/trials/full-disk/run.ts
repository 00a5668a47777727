/**
 * One of five brokers has a full disk, while a second is replaced and a third is drained, under load. The repair and
 * the drain must end, consumers of the full broker's rack must continue, and deleting a topic must free its disk.
 * It needs kcat, and the right to mount a tmpfs.
 *
 * `npm run trial full-disk -- [--partitions 30] [--root DIR]`
 */
import { spawn } from 'node:child_process'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import tap from 'tap'
import { RingMQ } from '../../../src/index.ts'
import type { ClusterStatus, PartitionLine } from '../../../src/net/gateway/cluster-status.ts'
import { temporaryFolder } from '../../broker/kit.ts'
import { commandLine, metricIn, succeeding } from '../security/stage.ts'
import { sleep } from '../../support/cluster-client.ts'
import { Cluster } from '../../support/cluster.ts'
import { SmallDisk } from '../../system/cluster/disks.ts'
import { openNetwork } from '../../support/network.ts'

const { values } = parseArgs({ options: { partitions: { type: 'string', default: '30' }, root: { type: 'string' } } })
const partitions = Number(values.partitions)
const [full, replaced, drained] = [2, 3, 4]
const mib = 1 << 20
/** The default of the SDK's calls, and of Kafka's `request.timeout.ms`. */
const requestTimeoutMs = 30_000
const waitMs = 90_000
const seconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`

/** Measures the longest time in which a consumer got no message. */
class Pauses {
  count = 0
  #lastMs = performance.now()
  #longestMs = 0

  got (count: number): void {
    this.count += count
    this.#longestMs = this.longestMs
    this.#lastMs = performance.now()
  }

  get longestMs (): number {
    return Math.max(this.#longestMs, performance.now() - this.#lastMs)
  }
}

const timeout = 900_000
tap.setTimeout(timeout)
await tap.test('a full disk', { timeout }, async t => {
  const folder = await temporaryFolder(t)
  const disk = SmallDisk.mount(join(folder, 'small'), 160 * mib)
  if (typeof disk === 'string') throw new Error(`no small disk can be mounted: ${disk}`)
  const cluster = await Cluster.prepare({
    network: await openNetwork('plain', 5),
    folder,
    root: values.root,
    flags: ['--threads', '1', '--jobs-port', '0', '--raft-election-rtt', '40', '--enable-follower-read'],
    each: index => ({
      knows: [0, 1, 2],
      env: { RINGMQ_RACK: `rack-${index}` },
      ...index === full && { dataDir: join(disk.folder, 'data') }
    })
  })
  const brokers = cluster.addresses.slice(0, 2)
  const [client, near] = [new RingMQ({ brokers, timeout: '60s' }), new RingMQ({ brokers, rack: `rack-${full}` })]
  const [admin, producer] = [client.admin(), client.producer()]
  const command = (line: string) => succeeding(commandLine(t, false))(...line.split(' '), '--broker', brokers.join())
  const page = async (index: number, path: string) => await fetch(`http://${cluster.addresses[index]}${path}`)
  const status = async () => await (await page(0, '/cluster/status')).json() as ClusterStatus
  let kcat: ReturnType<typeof spawn> | undefined
  let load: NodeJS.Timeout | undefined

  /** Waits until `holds` is true of all chosen partitions, and returns how long that took from `beganMs` on. */
  async function untilAll (beganMs: number, what: string, holds: (partition: PartitionLine, topic: string) => boolean) {
    let left: string[] = []
    await cluster.eventually(() => `${what}; ${left.length} are left: ${left.slice(0, 5)}`, waitMs, async () => {
      await sleep(250)
      left = (await status()).topics.flatMap(({ name, partitions }) =>
        partitions.filter(partition => !holds(partition, name)).map(partition => name + JSON.stringify(partition))
      )
      return left.length === 0
    })
    return seconds(performance.now() - beganMs)
  }
  const isWhole = ({ leader, replicas, isr }: PartitionLine): boolean =>
    leader !== null && isr.length === replicas.length

  try {
    await Promise.all([0, 1, 2].map(index => cluster.start(index)))
    for (const name of ['orders', 'large']) await admin.ensureTopic({ name, partitions: 1, replicas: 3 })
    for (let count = 0; count < 64; count++) {
      await producer.send({ topic: 'large', value: Buffer.alloc(mib * 3 / 4, 1) })
    }
    await Promise.all([replaced, drained].map(index => cluster.start(index)))
    await cluster.isWhole()
    await admin.ensureTopic({ name: 'spread', partitions, replicas: 3 })
    await untilAll(0, 'all are in sync', isWhole)
    await command(`cluster transfer-leader orders 0 --to ${cluster.nodes[0]!.name}`)

    const acknowledged = new Set<string>()
    let [sent, failed] = [0, 0]
    const send = (topic: string, partition: number): void => {
      const value = String(sent++).padEnd(4000)
      producer.send({ topic, partition, value }).then(() => acknowledged.add(value), () => failed++)
    }
    let loaded = [...Array(partitions).keys()]
    load = setInterval(() => {
      send('orders', 0)
      send('spread', loaded[(sent >> 1) % loaded.length]!)
    }, 100)
    let pauses = { kcat: new Pauses(), SDK: new Pauses() }
    kcat = spawn('kcat', ['-C', '-b', brokers[0]!, '-t', 'orders', '-uq', '-f', '.', '-X', `client.rack=rack-${full}`])
    kcat.stdout!.on('data', (dots: Buffer) => pauses.kcat.got(dots.length))
    const reading = (async () => {
      for await (const { value } of near.reader({ topic: 'orders' })) if (value !== null) pauses.SDK.got(1)
    })()
    /** Returns how many messages the consumers have got, and how many the broker of their rack has served. */
    const counts = async (): Promise<[got: number, served: number]> => {
      const text = await (await page(full, '/metrics')).text()
      const bytes = metricIn(text, 'fetched_memory_bytes_total') + metricIn(text, 'fetched_file_bytes_total')
      return [pauses.kcat.count + pauses.SDK.count, Math.round(bytes / 4000)]
    }
    let [got, served] = [0, 0]
    await cluster.eventually(
      () => `the follower serves both consumers, not ${served} of ${got}`,
      waitMs / 2,
      async () => {
        const first = await counts()
        await sleep(2000)
        const last = await counts()
        got = last[0] - first[0]
        served = last[1] - first[1]
        return pauses.kcat.count > 0 && pauses.SDK.count > 0 && got > 10 && served > 0.75 * got
      }
    )

    const before = await status()
    const [fullId, replacedId, drainedId] = [full, replaced, drained].map(index =>
      before.brokers.find(({ name }) => name === cluster.nodes[index]!.name)!.nodeId
    )
    const spread = before.topics.find(({ name }) => name === 'spread')!.partitions
    // These lose two of their three replicas, so they can neither commit nor change members until one is back.
    const doomed = spread.filter(({ replicas }) => replicas.includes(fullId!) && replicas.includes(replacedId!))
      .map(({ index }) => index)
    const keepsMajority = (topic: string, index: number): boolean => topic !== 'spread' || !doomed.includes(index)
    pauses = { kcat: new Pauses(), SDK: new Pauses() }
    disk.fill()
    await cluster.eventually('the disk is full', waitMs, async () => !(await page(full, '/health')).ok)
    await sleep(5000)
    disk.fill()
    loaded = loaded.filter(index => !doomed.includes(index))
    const { pid } = cluster.nodes[full]!.process!

    const beganMs = performance.now()
    await cluster.kill(replaced)
    await cluster.erase(replaced)
    await Promise.all([cluster.start(replaced), command(`cluster drain ${cluster.nodes[drained]!.name}`)])
    const isSettled = (partition: PartitionLine): boolean => !('adding' in partition)
    const repairTime = await untilAll(
      beganMs,
      'the repair ends',
      (partition, topic) =>
        !keepsMajority(topic, partition.index) || !partition.replicas.includes(replacedId!) ||
        (isSettled(partition) && partition.isr.includes(replacedId!))
    )
    const lostCount = spread.filter(({ replicas }) => replicas.includes(replacedId!)).length
    t.pass(`the repair of the ${lostCount - doomed.length} partitions that keep a majority ends after ${repairTime}`)
    const drainTime = await untilAll(
      beganMs,
      'the drain ends',
      (partition, topic) => !keepsMajority(topic, partition.index) || !partition.replicas.includes(drainedId!)
    )
    t.pass(`their drain ends after ${drainTime}`)
    const waiting = (await status()).topics.find(({ name }) => name === 'spread')!.partitions
      .filter(partition =>
        doomed.includes(partition.index) && !(isSettled(partition) && partition.isr.includes(replacedId!))
      )
    t.comment(`${waiting.length} of the ${doomed.length} partitions on both failed brokers wait for space`)
    await sleep(Math.max(0, beganMs + requestTimeoutMs - performance.now()))
    t.ok(disk.freeBytes < 4 * mib, 'the disk has stayed full')
    for (const [name, { longestMs, count }] of Object.entries(pauses)) {
      t.ok(
        longestMs < requestTimeoutMs,
        `${name} with a rack got ${count} messages, and paused for ${seconds(longestMs)}`
      )
    }

    const deletedMs = performance.now()
    await admin.deleteTopic('large')
    await cluster.eventually('the space is freed', waitMs, async () => disk.freeBytes > 16 * mib)
    t.equal(
      cluster.nodes[full]!.process!.pid,
      pid,
      `the deletion frees space in ${seconds(performance.now() - deletedMs)}`
    )
    const endTime = await untilAll(
      deletedMs,
      'all are in sync',
      partition => isWhole(partition) && isSettled(partition) && !partition.replicas.includes(drainedId!)
    )
    t.pass(`all partitions are repaired, drained and in sync ${endTime} after the deletion`)

    clearInterval(load)
    await cluster.eventually('all sends have ended', waitMs, async () => acknowledged.size + failed === sent)
    const total = acknowledged.size
    for (const topic of ['orders', 'spread']) {
      const reader = client.reader({ topic })
      for (const [partition, { start, end }] of (await admin.getTopicInfo(topic)).partitions.entries()) {
        for (let offset = start; offset < end;) {
          const { messages, nextOffset } = await reader.fetch({ partition, offset })
          for (const { value } of messages) acknowledged.delete(String(value))
          offset = nextOffset
        }
      }
    }
    t.equal(acknowledged.size, 0, `all ${total} acknowledged messages are there; ${failed} sends failed`)
    t.notMatch(cluster.nodes.map(({ process }) => process!.output).join(), 'actor crashed', 'no actor has crashed')
    await Promise.all([near.close(), reading])
  } catch (error) {
    throw cluster.withLogs(error)
  } finally {
    clearInterval(load)
    kcat?.kill()
    await Promise.all([client, near].map(async one => await one.close({ timeout: '1s' })))
    await cluster.close()
    disk.unmount()
  }
})
