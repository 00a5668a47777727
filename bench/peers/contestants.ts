/**
 * The servers of a comparison, started when a row first needs them and ended when it is over. Kafka stays, once it is
 * warm.
 */
import { rmSync } from 'node:fs'
import {
  answersKafka,
  dataFolder,
  type Flush,
  type RingmqOptions,
  startLimit,
  startRingmq,
  type Subject
} from '../../test/support/programs/subjects.ts'
import { runLoad } from '../raw-loader.ts'
import { javaFetch, javaProduce } from './clients.ts'
import { startIggy } from './iggy.ts'
import { startKafka } from '../../test/support/programs/kafka.ts'
import { startNats } from './nats.ts'
import { startRedis } from './redis.ts'
import { startTansu } from './tansu.ts'

/** The ways to start RingMQ: by default, with one thread, and with two threads that have an address each. */
export const ourNames = ['ringmq', 'ringmq-one', 'ringmq-addresses'] as const
/** Those that end in `-memory` answer before they have written: they promise less than `os` and stand beside it. */
export const serverNames = [
  'kafka',
  'redis',
  'nats',
  'iggy',
  'iggy-memory',
  'tansu',
  'tansu-memory',
  'limit',
  ...ourNames
] as const
export type ServerName = typeof serverNames[number]

export function isOurs (name: ServerName): boolean {
  return ourNames.some(own => own === name)
}

/** A server with how it treats its disk: `os` leaves syncing to the kernel, `always` syncs before it answers. */
export interface Contestant {
  readonly name: ServerName
  readonly flush: Flush
}

/** Topic settings that make Kafka sync before it answers; ours do so by a flag of the broker. */
export function topicSettings (contestant: Contestant): Readonly<Record<string, string>> {
  return contestant.name === 'kafka' && contestant.flush === 'always' ? { 'flush.messages': '1' } : {}
}

export function labelOf ({ name, flush }: Contestant): string {
  return `${name} ${flush}`
}

/** What servers with a JIT compiler are sent before anything is measured, so that it is done. */
export interface WarmUp {
  /** In batches, by the Java clients: Kafka only. */
  readonly messages: number
  /** Of one record each; for at most 10 s. Kafka gets them five times. */
  readonly requests: number
}

export class Contestants {
  readonly #running = new Map<string, Promise<Subject>>()
  readonly #warmUp: WarmUp
  readonly #mayBuild: boolean

  /** @param mayBuild  whether Tansu is built where it is missing */
  constructor (warmUp: WarmUp, mayBuild: boolean) {
    this.#warmUp = warmUp
    this.#mayBuild = mayBuild
  }

  async start (contestant: Contestant): Promise<Subject> {
    // One Kafka does both: its flushing is a setting of the topic.
    const key = contestant.name === 'kafka' ? 'kafka' : labelOf(contestant)
    let running = this.#running.get(key)
    if (running === undefined) {
      running = this.#start(contestant)
      this.#running.set(key, running)
    }
    return await running
  }

  async #start (contestant: Contestant): Promise<Subject> {
    const { name, flush } = contestant
    switch (name) {
      case 'kafka':
        return await this.#startKafka()
      case 'redis':
        return await startRedis(flush)
      case 'nats':
        return await startNats(flush)
      case 'iggy':
        return await startIggy(flush)
      case 'iggy-memory':
        return await startIggy('memory')
      case 'tansu':
        return await startTansu('sqlite', this.#mayBuild)
      case 'tansu-memory':
        return await startTansu('memory', this.#mayBuild)
      case 'limit':
        return await this.#warmRequests(await startLimit({ flush }))
      case 'ringmq':
        return await this.#startRingmq(contestant, {})
      case 'ringmq-one':
        return await this.#startRingmq(contestant, { threads: 1 })
      case 'ringmq-addresses':
        return await this.#startRingmq(contestant, { threads: 2, threadAddresses: true })
    }
  }

  async #startRingmq (
    { name, flush }: Contestant,
    threads: Pick<RingmqOptions, 'threads' | 'threadAddresses'>
  ): Promise<Subject> {
    return await this.#warmRequests(
      await startRingmq({
        flush,
        ...threads,
        dataDir: dataFolder(`${name}-${flush}`),
        flags: ['--log-internal-flush', flush]
      })
    )
  }

  async #warmRequests (subject: Subject): Promise<Subject> {
    const { requests } = this.#warmUp
    const target = { port: subject.port, serverPid: subject.server.pid, topic: 'warm-requests' }
    if (requests > 0) {
      await runLoad({
        load: 'produce',
        ...target,
        valueBytes: 1024,
        connections: 64,
        inFlight: 5,
        warmupRequests: 0,
        requests,
        secondsMax: 10
      })
    }
    return subject
  }

  async #startKafka (): Promise<Subject> {
    const dataDir = dataFolder('kafka')
    rmSync(dataDir, { recursive: true, force: true })
    const { server, port } = await startKafka(dataDir, { answers: answersKafka })
    const subject: Subject = { name: 'kafka', port, server, stop: async () => await server.stop() }
    const messages = Math.floor(this.#warmUp.messages / 4)
    for (const [partitions, valueBytes] of messages === 0 ? [] : [[1, 100], [8, 100], [1, 1024], [8, 1024]] as const) {
      const load = { subject, topic: `warm-${partitions}-${valueBytes}`, partitions, messages, valueBytes }
      await javaProduce(load)
      await javaFetch(load)
    }
    for (let left = 5; left > 0; left--) await this.#warmRequests(subject)
    return subject
  }

  /** Ends a server that failed a run, so that its next case meets a new one. Kafka stays. */
  async discard (contestant: Contestant): Promise<void> {
    const running = this.#running.get(labelOf(contestant))
    this.#running.delete(labelOf(contestant))
    await (await running?.catch(() => undefined))?.stop('SIGKILL')
  }

  /** Ends all servers but Kafka, or all. */
  async stop (which: 'but-kafka' | 'all'): Promise<void> {
    for (const [key, running] of this.#running) {
      if (which === 'but-kafka' && key === 'kafka') continue
      this.#running.delete(key)
      // One that never started has nothing to stop.
      await (await running.catch(() => undefined))?.stop()
    }
  }
}
