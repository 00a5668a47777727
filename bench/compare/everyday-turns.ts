/** Turns of long-lived Java clients on one broker. A case's topic and clients last through all of its turns. */
import { setTimeout as sleep } from 'node:timers/promises'
import { type JavaClients, openJavaClients, type TopicLoad, valueBytesOf } from '../peers/topic-load.ts'
import { untilIdle, watchUsage } from '../usage.ts'
import { cpuOf } from './cpu.ts'
import type { BenchCase, Target, Work } from './case.ts'
import { withClient } from './saturated-turns.ts'

export interface EverydayLoad extends TopicLoad {
  readonly partitions: number
  /** The size of a turn, or of a backlog. */
  readonly messages: number
  readonly topicSettings?: Readonly<Record<string, string>>
}

export interface Backlog extends EverydayLoad {
  /** How often a turn reads the backlog. */
  readonly passes: number
  /** The server restarts after it has stored the backlog. */
  readonly restart?: { readonly signal: NodeJS.Signals, readonly restMs: number }
  /** Each turn restarts the server, and reads the backlog once. The CPU of all compilers counts. */
  readonly isFirstRead?: boolean
}

const counted = { countsMessages: true, warmUpTurns: 2 }
/**
 * Partitions follow a TLS connection to its thread. Each thread compiles its own code, so only the measured connection
 * is sure to warm the right one.
 */
const securedWarmUpMessages = 1_200_000
let topics = 0

/** Returns the clients of a new topic, which is deleted when they close. */
async function openTopic (target: Target, { topicSettings, ...load }: EverydayLoad): Promise<JavaClients> {
  const topic = `everyday-${topics++}`
  await withClient(target, async client => await client.createTopic(topic, load.partitions, topicSettings))
  const clients = await openJavaClients(target.addresses, topic, load, target.tls?.propertiesFile)
  let sent = 0
  return {
    ...clients,
    run: async messages => {
      sent += messages
      return await clients.run(messages)
    },
    close: async () => {
      await clients.close()
      await withClient(target, async client => {
        const held = (await client.offsets(topic, load.partitions, -1)).reduce((sum, offset) => sum + offset)
        if (held !== sent) throw new Error(`${topic} holds ${held} messages, not ${sent}`)
        await client.deleteTopic(topic)
      })
      await untilIdle(target.pids)
    }
  }
}

async function openSends (target: Target, load: EverydayLoad): Promise<Required<Pick<Work, 'turn' | 'close'>>> {
  const clients = await openTopic(target, load)
  return {
    turn: async () => {
      // These messages wake the partitions that fell asleep during the other servers' turns.
      await clients.run(Math.min(load.messages, 2000))
      const used = watchUsage(target.pids)
      const { seconds, p50, p99 } = await clients.run(load.messages)
      await untilIdle(target.pids)
      const cpu = cpuOf(target, used())
      return { count: load.messages, seconds, ...cpu, details: { 'median ms': p50, 'p99 ms': p99, ...cpu.details } }
    },
    close: clients.close
  }
}

export function sendsCase (name: string, load: EverydayLoad): BenchCase {
  const bytes = load.messages * valueBytesOf(load)
  return { name, ...counted, bytes, open: async target => await openSends(target, load) }
}

/** @param warmUp  runs once before the turns, because RingMQ's secured broker and Kafka's TLS are still cold */
export function securedCase (name: string, load: EverydayLoad, warmUp: EverydayLoad, restMs: number): BenchCase {
  return {
    ...sendsCase(name, load),
    warmUpTurns: Math.ceil(securedWarmUpMessages / load.messages),
    open: async plain => {
      const target = await plain.secured!()
      if (target.root !== undefined) await sleep(restMs)
      const first = await openTopic(target, warmUp)
      await first.run(warmUp.messages)
      await first.close()
      const { turn, close } = await openSends(target, load)
      return { turn, close: async () => await close().finally(target.stop) }
    }
  }
}

/** Each turn runs all loads, so that the compilers meet every codec before the first case is measured. */
export function mixedCase (name: string, loads: readonly EverydayLoad[]): BenchCase {
  const count = loads.reduce((sum, { messages }) => sum + messages, 0)
  return {
    name,
    open: async target => {
      const all = await Array.fromAsync(loads, async load => await openTopic(target, load))
      return {
        turn: async () => {
          const used = watchUsage(target.pids)
          let seconds = 0
          for (const [index, clients] of all.entries()) seconds += (await clients.run(loads[index]!.messages)).seconds
          return { count, seconds, ...cpuOf(target, used()) }
        },
        close: async () => {
          for (const clients of all) await clients.close()
        }
      }
    }
  }
}

export function backlogCase (name: string, { passes, restart, isFirstRead = false, ...load }: Backlog): BenchCase {
  return {
    name,
    ...counted,
    isCold: isFirstRead,
    open: async target => {
      // A producer that waits for syncs may make larger batches. But what a kill leaves depends on the syncs.
      const isUnsynced = target.root !== undefined && restart?.signal !== 'SIGKILL'
      const clients = await openTopic(target, { ...load, topicSettings: isUnsynced ? { 'ringmq.flush': 'os' } : {} })
      await clients.run(load.messages)
      const restartServer = async (): Promise<void> => {
        if (restart === undefined) return
        await target.restart!(restart.signal)
        await sleep(restart.restMs)
      }
      if (!isFirstRead) await restartServer()
      return {
        turn: async () => {
          if (isFirstRead) await restartServer()
          const [count, used] = [isFirstRead ? 1 : passes, watchUsage(target.pids)]
          const { seconds } = await clients.read(count)
          const cpu = isFirstRead ? { ranSeconds: used().ranSeconds } : cpuOf(target, used())
          return { count: count * load.messages, seconds, ...cpu }
        },
        close: clients.close
      }
    }
  }
}
