/** Turns that saturate one broker with prebuilt requests of one message, and note the rate in each second. */
import { availableParallelism } from 'node:os'
import { metricsOf } from '../../test/support/programs/broker-metrics.ts'
import { openAppends } from '../loads/append.ts'
import { Client } from '../../test/support/wire/client.ts'
import { KafkaAppend, OffsetLedger, sharesOf } from '../loads/kafka-append.ts'
import { untilIdle, watchUsage } from '../usage.ts'
import { recordBatch } from '../../test/support/wire/wire.ts'
import type { BenchCase, Target, Turn } from './case.ts'
import { costOf, rateOf } from './table.ts'

interface Load {
  readonly partitions: number
  readonly connections: number
  readonly inFlight: number
  readonly valueBytes: number
}

interface Length {
  readonly seconds: number
  /** The turn's rate and CPU are those of this many seconds at its end. */
  readonly counted: number
}

/** This bounds the memory of the loader, which notes each request. */
const perSecondMax = 2_000_000
const topic = 'saturated'

/** Runs the load on a topic that exists, and checks the offsets. */
async function saturate ({ port, pids, login }: Target, load: Load, { seconds, counted }: Length): Promise<Turn> {
  const { partitions, connections, inFlight, valueBytes } = load
  const client = await Client.connect(port, login)
  const requests = seconds * perSecondMax
  const ledger = new OffsetLedger(await client.offsets(topic, partitions, -1), requests / partitions, 1)
  const batch = recordBatch({ count: 1, valueBytes, timestamp: Date.now(), random: () => 0x5eed })
  const appends = await openAppends(
    { ...load, port, login, requests, warmupRequests: 0, secondsMax: seconds, serverPid: pids[0]! },
    sharesOf(await client.leaderPorts(topic), connections)
      .map(share => new KafkaAppend(ledger, topic, share, batch, inFlight))
  )
  const used = watchUsage(pids)
  const sample = () => ({ count: ledger.takenCount, seconds: performance.now() / 1000, ranSeconds: used().ranSeconds })
  const samples = [sample()]
  const timers = Array.from({ length: seconds }, (_, at) => setTimeout(() => samples.push(sample()), 1000 * (at + 1)))
  const { refused } = await appends.run()
  timers.forEach(clearTimeout)
  if (samples.length === seconds) samples.push(sample())
  if (samples.length < seconds) throw new Error(`the broker takes more than ${perSecondMax} requests a second`)
  appends.close()
  ledger.verify(await client.offsets(topic, partitions, -1))
  client.close()
  const between = (from: number, to: number): Turn => ({
    count: samples[to]!.count - samples[from]!.count,
    seconds: samples[to]!.seconds - samples[from]!.seconds,
    ranSeconds: samples[to]!.ranSeconds - samples[from]!.ranSeconds
  })
  const rates = timers.map((_, at) => [`per second, from ${at} s`, rateOf(between(at, at + 1))] as const)
  return {
    ...between(seconds - counted, seconds),
    details: { ...Object.fromEntries(rates), 'refused requests': refused }
  }
}

export async function withClient ({ port, login }: Target, use: (client: Client) => Promise<void>): Promise<void> {
  const client = await Client.connect(port, login)
  await use(client).finally(() => client.close())
}

async function onNewTopic (target: Target, load: Load, length: Length): Promise<Turn> {
  await withClient(target, async client => await client.createTopic(topic, load.partitions))
  const turn = await saturate(target, load, length)
  await withClient(target, async client => await client.deleteTopic(topic))
  await untilIdle(target.pids)
  return turn
}

/** The figures are those of 64 partitions. Each load lasts for seconds, so that it pays for its own checkpoints. */
export function partitionsCase (name: string, smoke: boolean): BenchCase {
  const load = { connections: 64, inFlight: 1, valueBytes: 1024 }
  const lengthOf = (seconds: number): Length => smoke ? { seconds: 1, counted: 1 } : { seconds, counted: 2 }
  return {
    name,
    countsMessages: true,
    warmUpTurns: 1,
    bytes: 300e6,
    open: target => ({
      turn: async () => {
        const one = await onNewTopic(target, { ...load, partitions: 1 }, lengthOf(3))
        const many = await onNewTopic(target, { ...load, partitions: 64 }, lengthOf(6))
        const ratio = {
          'one partition, per second': rateOf(one),
          'one partition, CPU µs each': costOf(one),
          "rate ÷ one partition's": rateOf(many) / rateOf(one),
          "messages per core ÷ one partition's": costOf(one) / costOf(many)
        }
        return { ...many, details: { ...many.details, ...ratio } }
      }
    })
  }
}

/** The load is that of `ringmq bench scaling`. Each broker meets it once after its idle time; seconds 10 to 15 count. */
export function burstCase (name: string, smoke: boolean): BenchCase {
  const threads = availableParallelism()
  const load = { partitions: 2 * threads, connections: 32 * threads, inFlight: 5, valueBytes: 100 }
  return {
    name,
    countsMessages: true,
    bytes: 500e6,
    beforeIdling: async target => {
      await withClient(target, async client => await client.createTopic(topic, load.partitions))
      await saturate(target, load, { seconds: 1, counted: 1 })
    },
    open: target => ({
      turn: async () => {
        const before = await threadsInUse(target)
        const turn = await saturate(target, load, smoke ? { seconds: 1, counted: 1 } : { seconds: 15, counted: 5 })
        const inUse = { 'threads with partitions before': before, 'and afterwards': await threadsInUse(target) }
        return { ...turn, details: { ...turn.details, ...inUse } }
      }
    })
  }
}

async function threadsInUse (target: Target): Promise<number> {
  return (await metricsOf(target))('thread_partitions').filter(count => count > 0).length
}
