/** Turns of long-lived clients on a topic with three replicas. CPU time and counts are sums over the brokers. */
import { setTimeout as sleep } from 'node:timers/promises'
import { ClusterClient } from '../../test/support/cluster-client.ts'
import { eventually, removeTopic, topicWithThree } from '../../test/support/replicated-topics.ts'
import { projectRoot } from '../../test/support/folders.ts'
import { warmMemoryAside } from '../harness.ts'
import type { SerialLoad } from '../loads/serial-sdk.ts'
import {
  type Delivery,
  loadDefaults,
  openJavaClients,
  type TopicClients,
  type TopicLoad,
  valueBytesOf
} from '../peers/topic-load.ts'
import type { Flush } from '../../test/support/programs/subjects.ts'
import { startTurns } from '../turn-process.ts'
import { untilIdle, watchUsage } from '../usage.ts'
import { watchCounts } from './counts.ts'
import { cpuOf } from './cpu.ts'
import type { BenchCase, Target, Turn, Work } from './case.ts'

export interface ReplicaLoad extends TopicLoad {
  readonly partitions: number
  /** The size of a turn. */
  readonly messages: number
  /** The messages in which compilers adapt to a paced load. A cluster gets them before its first such case. */
  readonly firstMessages?: number
  /** RingMQ syncs by default. Kafka never does. */
  readonly flush?: Flush
  /** The clients are those of the target's own SDK. The load must be serial. */
  readonly usesSdk?: boolean
  /** A topic that stays for later cases, because it takes long to create. */
  readonly sharedTopic?: string
  /** How long the measurement goes on after the last message, to include the syncs that brokers put off. */
  readonly tailMs?: number
}

let topics = 0
const paced = new WeakSet<Target>()
const bytesOf = (load: ReplicaLoad): number => load.messages * valueBytesOf(load)

/** The topic and the clients last through all turns. */
export function messagesCase (name: string, load: ReplicaLoad): BenchCase {
  return { name, countsMessages: true, bytes: 3 * bytesOf(load), open: async target => await openWork(target, load) }
}

/** Each turn has a topic of its own, which is gone before the kernel writes it back during another server's turn. */
export function megabytesCase (name: string, load: ReplicaLoad): BenchCase {
  return {
    name,
    bytes: 3 * bytesOf(load),
    open: target => ({
      turn: async () => {
        const work = await openWork(target, load)
        const turn = await work.turn()
        await work.close()
        return { ...turn, count: bytesOf(load) / 1e6 }
      }
    })
  }
}

/** This case warms the memory itself, because the proxies between the brokers run in this process. */
export function distantCase (roundTripMs: number, load: ReplicaLoad): BenchCase {
  const count = bytesOf(load) / 1e6
  return {
    name: `distant-${roundTripMs}`,
    open: async target => {
      const work = await openWork(target, load)
      return {
        ...work,
        turn: async () => {
          await warmMemoryAside(4 * bytesOf(load))
          const turn = await work.turn()
          const roundTrips = 1000 * turn.seconds / roundTripMs
          return { ...turn, count, details: { 'MB per round trip': count / roundTrips, ...turn.details } }
        }
      }
    }
  }
}

async function openWork (target: Target, load: ReplicaLoad): Promise<Required<Pick<Work, 'turn' | 'close'>>> {
  const { addresses, pids, root } = target
  const { partitions, sharedTopic, flush = 'always' } = load
  const topic = sharedTopic ?? `replicated-${topics++}`
  const admin = new ClusterClient({ addresses, answerMs: 30_000 })
  await topicWithThree(admin, addresses, topic, partitions, root === undefined ? {} : { 'ringmq.flush': flush })
  // If Kafka refuses a producer's first batch for lack of a leader and takes the second, it never takes the first.
  await sumEnds(admin, topic, partitions)
  const clients = await openClients(target, topic, load)
  let sent = paced.has(target) ? 0 : load.firstMessages ?? 0
  if (sent > 0) {
    paced.add(target)
    await clients.run(sent)
  }
  return {
    turn: async () => {
      // These messages wake the partitions that fell asleep during the other servers' turns.
      const leading = Math.min(Math.ceil(load.messages / 8), 2000)
      await clients.run(leading)
      sent += leading + load.messages
      return await measure(target, clients, load)
    },
    close: async () => {
      await clients.close()
      const held = await sumEnds(admin, topic, partitions)
      // Elections take offsets too, so there may be more.
      if (held < sent) throw new Error(`${topic} holds ${held} messages, not ${sent}`)
      if (sharedTopic === undefined) await removeTopic(admin, topic)
      await admin.close()
      await untilIdle(pids)
    }
  }
}

/** Returns the sum of the end offsets, once every partition's current leader has responded. */
async function sumEnds (admin: ClusterClient, topic: string, partitions: number): Promise<number> {
  let sum = 0
  for (let index = 0; index < partitions; index++) {
    await eventually(`${topic}/${index} responds`, async () => (sum += await admin.endOf(topic, index)) >= 0)
  }
  return sum
}

async function openClients (target: Target, topic: string, load: ReplicaLoad): Promise<TopicClients> {
  const { addresses, tls, root = projectRoot } = target
  if (load.usesSdk !== true) return await openJavaClients(tls?.addresses ?? addresses, topic, load, tls?.propertiesFile)
  const serial: SerialLoad = { ...loadDefaults, ...load, root, brokers: addresses.join(), topic }
  const { turn, stop } = await startTurns<Delivery>('serial-sdk.ts', serial)
  return { run: turn, close: async () => stop() }
}

async function measure (target: Target, clients: TopicClients, load: ReplicaLoad): Promise<Turn> {
  const { pids, root } = target
  const { messages, tailMs } = load
  const counted = root === undefined ? undefined : await watchCounts(pids)
  const used = watchUsage(pids)
  const { seconds, p50, p99, networkBytes } = await clients.run(messages)
  if (tailMs !== undefined) await sleep(tailMs).then(async () => await untilIdle(pids))
  const usage = used()
  const [cpu, { switches }] = [cpuOf(target, usage), usage]
  const details: Record<string, number> = {
    'median ms': p50,
    'p99 ms': p99,
    "clients' bytes per message": networkBytes / messages,
    'context switches per message': switches / messages,
    ...cpu.details
  }
  if (counted !== undefined) {
    const { batches, perBatch } = await counted()
    const all = { messages: messages / batches, ...perBatch, 'context switches': switches / batches }
    for (const [name, count] of Object.entries(all)) details[`per batch: ${name}`] = count
  }
  return { count: messages, seconds, ...cpu, details }
}
