/** Restarts three brokers in turn under load, as the Helm chart does. The first has a backlog to copy. */
import { readFileSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { RingMQ } from '../../../src/client/index.ts'
import { incrementalAlterConfigs } from '../../../src/protocol/apis/incremental-alter-configs.ts'
import { featureRange } from '../../../src/protocol/domain/versions.ts'
import { levelsOf } from '../../compat/kit/offsets.ts'
import { ClusterClient, sleep } from '../../support/cluster-client.ts'
import { type BrokerNode, Cluster } from '../../support/cluster.ts'
import { openSlowNetwork } from './slow-network.ts'

/** What limits the copy: the network, `replication_throttle` or Kafka's `follower.replication.throttled.rate`. */
export const limits = ['link', 'throttle', 'quota'] as const

export interface RestartOptions {
  readonly limit: typeof limits[number]
  readonly backlogBytes: number
  readonly bytesPerSecond: number
  readonly partitions: number
  readonly threads: number
  /** Messages of 1 kB. */
  readonly messagesPerSecond: number
  /** The next broker stops after this many successes of `/ready` in a row. */
  readonly probe: { readonly periodMs: number, readonly successes: number }
  readonly restarts: number
  readonly log?: (step: string) => void
  readonly flags?: readonly string[]
  /** The checkouts whose brokers run before and after their restart; this one by default. */
  readonly before?: string | undefined
  readonly after?: string | undefined
}

/** The first broker's copy, from its start to the first success of its probe. */
interface Copy {
  readonly copyMs: number
  readonly copiedBytes: number
  /** What it had copied when the metadata first called all its replicas in sync, or when it was ready. */
  readonly inSyncBytes: number
  /** What the leaders read from files. */
  readonly readBytes: number
}

export interface RestartReport extends Copy {
  readonly sendMsMax: number
  readonly failures: readonly string[]
  /** Acknowledged messages that could not be read at the end. */
  readonly lost: number
  /** The cluster's feature level before each restart, and after the last. */
  readonly levels: ReadonlyArray<number | undefined>
}

const topic = 'orders'
const waitMsMax = 600_000

export async function rollingRestart (options: RestartOptions): Promise<RestartReport> {
  const { limit, bytesPerSecond, partitions, threads, probe } = options
  await using stack = new AsyncDisposableStack()
  const closing = <T extends { close(): Promise<void> }>(one: T): T => stack.adopt(one, async () => await one.close())
  const folder = await mkdtemp(join(tmpdir(), 'ringmq-restart-'))
  stack.defer(async () => await rm(folder, { recursive: true, force: true }))
  const network = closing(await openSlowNetwork(3))
  const roots = network.places.map(() => options.before)
  const throttle = limit === 'throttle' ? ['--replication-throttle', String(bytesPerSecond / 2)] : []
  const cluster = closing(
    await Cluster.start({
      network,
      folder,
      flags: ['--threads', String(threads), ...throttle, ...options.flags ?? []],
      each: index => roots[index] === undefined ? {} : { root: roots[index] }
    })
  )
  const raw = closing(new ClusterClient({ addresses: cluster.addresses, answerMs: 30_000 }))
  const client = closing(new RingMQ({ brokers: cluster.addresses, timeout: '2m' }))
  await raw.createTopic(topic, partitions, 3, {
    'min.insync.replicas': '2',
    'follower.replication.throttled.replicas': '*'
  })
  if (limit === 'quota') await setQuota(raw, bytesPerSecond)
  await cluster.isHealthy(topic, waitMsMax)
  const load = closing(await startLoad(client, options))
  const levels: Array<number | undefined> = []
  const level = async (): Promise<number | undefined> => (await levelsOf(raw, cluster.addresses))[0]
  const log = (step: string): void => {
    options.log?.(`${step}; the slowest send since the last step took ${Math.round(load.stepMsMax)} ms`)
    load.stepMsMax = 0
  }
  await cluster.eventually('the load runs', waitMsMax, async () => load.acknowledged.size > options.messagesPerSecond)
  let copy: Copy | undefined
  for (const node of cluster.nodes.slice(0, options.restarts)) {
    levels.push(await level())
    log(`${node.name} stops`)
    await cluster.stop(node.index)
    log(`${node.name} has stopped`)
    roots[node.index] = options.after
    if (copy === undefined) {
      await writeBacklog(cluster.addresses, options)
      log('the backlog is written')
      if (limit === 'link') network.rates[node.index] = bytesPerSecond
      copy = await watchCopy(cluster, node)
    } else await cluster.start(node.index)
    log(`${node.name} is back`)
    let successes = 0
    await cluster.eventually(`the probe of ${node.name} passes`, waitMsMax, async () => {
      if (successes > 0) await sleep(probe.periodMs)
      successes = await isReady(node) ? successes + 1 : 0
      return successes === probe.successes
    })
  }
  if (options.before !== options.after && options.restarts === cluster.nodes.length) {
    await cluster.eventually('the level is the highest', waitMsMax, async () => await level() === featureRange.max)
    const { size } = load.acknowledged
    await cluster.eventually('the load goes on', waitMsMax, async () => load.acknowledged.size > size + 2 * partitions)
  }
  levels.push(await level())
  await load.close()
  log('the load has ended')
  const { sendMsMax, failures, acknowledged } = load
  return { ...copy!, sendMsMax, failures, levels, lost: await countLost(client, acknowledged, partitions) }
}

const isReady = async ({ address }: BrokerNode): Promise<boolean> => (await fetch(`http://${address}/ready`)).ok

async function watchCopy (cluster: Cluster, node: BrokerNode): Promise<Copy> {
  const leaders = cluster.running
  const read = async (): Promise<number> => (await Promise.all(leaders.map(fileBytesOf))).reduce((a, b) => a + b)
  const copied = async (): Promise<number> => await sumOf(node, ['replicated_bytes_total'])
  const [readBefore, began] = [await read(), performance.now()]
  await cluster.start(node.index)
  let inSyncBytes: number | undefined
  await cluster.eventually(`${node.name} is ready`, waitMsMax, async () => {
    const { partitions } = (await cluster.check([topic])).topics[0]!
    if (partitions.every(({ isrNodes }) => isrNodes.length === 3)) inSyncBytes ??= await copied()
    return await isReady(node)
  })
  const copiedBytes = await copied()
  const copyMs = performance.now() - began
  return { copyMs, copiedBytes, inSyncBytes: inSyncBytes ?? copiedBytes, readBytes: await read() - readBefore }
}

async function sumOf ({ address }: BrokerNode, counters: readonly string[]): Promise<number> {
  const page = await (await fetch(`http://${address}/metrics`)).text()
  return counters.reduce((sum, name) => sum + Number(new RegExp(`^ringmq_${name} (\\S+)$`, 'm').exec(page)![1]), 0)
}

/** Returns what the kernel says that a broker has read, without what came from clients and peers. */
async function fileBytesOf (node: BrokerNode): Promise<number> {
  const received = await sumOf(node, ['received_bytes_total', 'peer_received_bytes_total'])
  return Number(/^rchar: (\d+)/.exec(readFileSync(`/proc/${node.process!.pid}/io`, 'latin1'))![1]) - received
}

async function setQuota (raw: ClusterClient, bytesPerSecond: number): Promise<void> {
  const configs = [{ name: 'follower.replication.throttled.rate', value: String(bytesPerSecond), configOperation: 0 }]
  await raw.ask(
    incrementalAlterConfigs,
    1,
    { resources: [{ resourceType: 4, resourceName: '', configs }], validateOnly: false },
    ({ resources }) => resources[0]!.errorCode === 0 ? true : undefined
  )
}

/**
 * Uses a client of its own, so that the load's sends do not queue behind the backlog in one connection. Closing it also
 * makes the brokers count its bytes at once, which {@link fileBytesOf} relies on.
 */
async function writeBacklog (brokers: string[], { backlogBytes, partitions }: RestartOptions): Promise<void> {
  await using client = new RingMQ({ brokers, timeout: '2m' })
  const producer = client.producer()
  const value = Buffer.alloc(100_000, 1)
  for (let sent = 0; sent < backlogBytes / value.length;) {
    const length = Math.min(50, Math.ceil(backlogBytes / value.length - sent))
    await producer.sendBatch(Array.from({ length }, () => ({ topic, partition: sent++ % partitions, value })))
  }
}

async function startLoad (client: RingMQ, { messagesPerSecond, partitions }: RestartOptions) {
  const producer = client.producer()
  const value = Buffer.alloc(1000, 2)
  // The first send of a cluster waits for producer ids, which has nothing to do with a restart.
  await producer.send({ topic, value })
  const open = new Set<Promise<unknown>>()
  const began = performance.now()
  let count = 0
  const timer = setInterval(() => {
    const now = performance.now()
    for (; count < (now - began) * messagesPerSecond / 1000; count++) {
      const key = String(count)
      const sending: Promise<unknown> = producer.send({ topic, partition: count % partitions, key, value })
        .then(() => load.acknowledged.add(key), error => load.failures.push(String(error)))
        .finally(() => {
          load.stepMsMax = Math.max(load.stepMsMax, performance.now() - now)
          load.sendMsMax = Math.max(load.sendMsMax, load.stepMsMax)
          open.delete(sending)
        })
      open.add(sending)
    }
  }, 20)
  const load = {
    sendMsMax: 0,
    stepMsMax: 0,
    failures: [] as string[],
    acknowledged: new Set<string>(),
    close: async () => {
      clearInterval(timer)
      await Promise.all(open)
    }
  }
  return load
}

async function countLost (client: RingMQ, acknowledged: ReadonlySet<string>, partitions: number): Promise<number> {
  await client.producer().sendBatch(
    Array.from({ length: partitions }, (_, partition) => ({ topic, partition, key: 'end', value: '' }))
  )
  const missing = new Set(acknowledged)
  let ends = 0
  await using reader = client.reader({ topic, from: 'earliest' })
  for await (const { key } of reader) {
    missing.delete(String(key))
    if (String(key) === 'end' && ++ends === partitions) break
  }
  return missing.size
}
