/**
 * Throughput and what it costs over all three servers: 1 KiB records in batches, three copies, two of them in sync
 * before the answer.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { ClusterClient } from '../../test/support/cluster-client.ts'
import { settleDisk, warmMemory } from '../harness.ts'
import { countedAfterMs } from '../../test/support/programs/broker-metrics.ts'
import { type Driven, javaProducer } from '../peers/clients.ts'
import { untilIdle, watchUsage } from '../usage.ts'
import { cpuOfProcess } from '../../test/support/process-stats.ts'
import { runLoad } from '../raw-loader.ts'
import type { Values } from './figures.ts'
import { removeTopic, topicWithThree } from '../../test/support/replicated-topics.ts'
import { type ClusterCost, type ClusterSubject, costSince, cpuOf, memoryOf, pidsOf } from './subject.ts'

export interface ProduceSettings {
  readonly partitions: number
  readonly valueBytes: number
  readonly messages: number
}

interface Brokers {
  readonly addresses: readonly string[]
  readonly pids: readonly number[]
  /** Kafka has no metrics page, so its requests are not counted. */
  readonly isKafka?: boolean
}

interface Produced extends Driven {
  readonly cost: ClusterCost
  readonly perRequest: Values
}

const produceRequests = /^ringmq_requests_total\{api="produce"\} (\S+)$/gm
const ringMessages = /^ringmq_ring_messages_total\S* (\S+)$/gm
const natsConnections = 64
const natsInFlight = 8
let topics = 0

/** One run on a fresh topic; `messages` fewer for a warm-up. */
export async function produceOnce (subject: ClusterSubject, settings: ProduceSettings, warm: boolean): Promise<Values> {
  const { messages, valueBytes } = settings
  if (warm) {
    settleDisk()
    warmMemory(messages * valueBytes * 3 * 1.3)
  }
  return subject.name === 'nats' ? await publish(subject, settings) : await produceKafka(subject, settings)
}

async function produceKafka (subject: ClusterSubject, settings: ProduceSettings): Promise<Values> {
  const brokers = { addresses: subject.addresses, pids: pidsOf(subject), isKafka: subject.name === 'kafka' }
  const counted = brokers.isKafka ? undefined : await ringMessagesOf(brokers)
  const { bytes, seconds, latencyMs, cost, perRequest } = await produceReplicated(brokers, settings)
  return {
    'MB/s': bytes / seconds / 1e6,
    ...costs(subject, cost, bytes),
    'p50 ms': latencyMs!.p50,
    'p99 ms': latencyMs!.p99,
    ...perRequest,
    ...await counted?.()
  }
}

/** Sums the matching lines of all brokers' metrics pages. */
async function countOf ({ addresses }: Brokers, lines: RegExp): Promise<number> {
  const pages = await Promise.all(addresses.map(async at => await (await fetch(`http://${at}/metrics`)).text()))
  return [...pages.join('\n').matchAll(lines)].reduce((sum, [, value]) => sum + Number(value), 0)
}

/** Returns a function that tells how many messages have crossed a ring for each produce request since this call. */
async function ringMessagesOf (brokers: Brokers): Promise<() => Promise<Values>> {
  const read = async (): Promise<[number, number]> => {
    await sleep(countedAfterMs)
    return [await countOf(brokers, ringMessages), await countOf(brokers, produceRequests)]
  }
  const [messagesBefore, requestsBefore] = await read()
  return async () => {
    const [messages, requests] = await read()
    return { 'ring messages per request': (messages - messagesBefore) / (requests - requestsBefore) }
  }
}

/** Writes a temporary topic with the Java client. All figures are sums over the brokers. */
async function produceReplicated (brokers: Brokers, settings: ProduceSettings): Promise<Produced> {
  const { addresses, pids, isKafka = false } = brokers
  const { partitions, messages } = settings
  const client = new ClusterClient({ addresses, answerMs: 10_000 })
  const topic = `produce-${process.pid}-${topics++}`
  try {
    await topicWithThree(client, addresses, topic, partitions)
    const requestsBefore = isKafka ? 0 : await countOf(brokers, produceRequests)
    const before = pids.map(cpuOfProcess)
    const used = watchUsage(pids)
    const driven = await javaProducer({ ...settings, addresses, topic, isWarm: true })
    // Followers may still have some of it to do.
    await untilIdle(pids)
    const { wakeUps, reads, writes } = used()
    const cost = costSince(before, pids.map(cpuOfProcess))
    let held = 0
    for (let partition = 0; partition < partitions; partition++) held += await client.endOf(topic, partition)
    // Control batches take offsets too.
    if (held < messages) throw new Error(`${topic} holds ${held} records, not ${messages}`)
    if (isKafka) return { ...driven, cost, perRequest: {} }
    const requests = await countOf(brokers, produceRequests) - requestsBefore
    const perRequest = {
      'KB per request': driven.bytes / 1000 / requests,
      'wake-ups per request': wakeUps / requests,
      'read calls per request': reads / requests,
      'write calls per request': writes / requests
    }
    return { ...driven, cost, perRequest }
  } finally {
    await removeTopic(client, topic).catch(() => {})
    await client.close()
    await untilIdle(pids)
  }
}

/** NATS has no batches: as many publishes under way as make it busy. */
async function publish (subject: ClusterSubject, { valueBytes, messages }: ProduceSettings): Promise<Values> {
  const before = cpuOf(subject)
  const port = Number(subject.addresses[0]!.split(':')[1])
  const outcome = await runLoad({
    load: 'nats-append',
    port,
    serverPid: subject.pidOf(0)!,
    topic: `produce${topics++}`,
    replicas: 3,
    valueBytes,
    connections: natsConnections,
    inFlight: natsInFlight,
    warmupRequests: 0,
    requests: messages,
    secondsMax: 60
  })
  return {
    'MB/s': outcome.bytes / outcome.seconds / 1e6,
    ...costs(subject, costSince(before, cpuOf(subject)), outcome.bytes),
    'p50 ms': outcome.latencyMs?.p50 ?? NaN,
    'p99 ms': outcome.latencyMs?.p99 ?? NaN
  }
}

function costs (subject: ClusterSubject, { user, system, byServer }: ClusterCost, bytes: number): Values {
  const gigabytes = bytes / 1e9
  const { mebibytes, peakMebibytes } = memoryOf(subject)
  const sum = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0)
  return {
    'CPU-s per GB': (user + system) / gigabytes,
    'user CPU-s per GB': user / gigabytes,
    'system CPU-s per GB': system / gigabytes,
    'most of one server, CPU-s per GB': Math.max(...byServer) / gigabytes,
    'RSS MiB of the three': sum(mebibytes),
    'peak RSS MiB of the three': sum(peakMebibytes)
  }
}
