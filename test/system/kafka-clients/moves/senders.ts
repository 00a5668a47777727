/** Producers that send one record with each request and keep several requests in flight. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { Producer, stringSerializers } from '@platformatic/kafka'
import { adopt } from '../../../support/process-stats.ts'
import { RingMQ } from '../../../../src/client/index.ts'
import kafkajs from '../../../support/kafkajs.ts'
import type { Client, Sample, Target } from '../client.ts'
import { goClients, goProgram } from '../go.ts'
import { kafkaJs } from '../kafkajs.ts'
import { kcat } from '../kcat.ts'
import { toJsonLines } from '../line-process.ts'
import { platformatic } from '../platformatic.ts'

export interface Sender {
  readonly name: string
  /** The consumer of the same library. */
  readonly client: Pick<Client, 'prepare' | 'consume'>
  /**
   * Sends the values to partition 0. Where the library allows it, a failed request is not retried.
   * @returns the values in the order of their requests, if the library may reorder concurrent sends
   */
  send(target: Target, values: readonly string[]): Promise<readonly string[] | void>
}

const inFlight = 5

export const senders: readonly Sender[] = [
  {
    name: 'sdk',
    client: { prepare: async () => {}, consume: readWithSdk },
    async send ({ broker, topic }, values) {
      await using client = new RingMQ({ brokers: broker })
      const producer = client.producer()
      await pipeline(values, async value => await producer.send({ topic, value }))
    }
  },
  {
    name: 'kafkajs',
    client: kafkaJs,
    async send ({ broker, topic }, values) {
      const kafka = new kafkajs.Kafka({ brokers: [broker], logLevel: kafkajs.logLevel.NOTHING })
      const producer = kafka.producer({ retry: { retries: 0 }, createPartitioner: () => () => 0 })
      await producer.connect()
      return await pipeline(values, async value => await producer.send({ topic, messages: [{ value }] }))
        .finally(async () => await producer.disconnect())
    }
  },
  {
    name: 'platformatic',
    client: platformatic,
    async send ({ broker, topic }, values) {
      const options = { clientId: 'platformatic-test', bootstrapBrokers: [broker], retries: 0 }
      const producer = new Producer({ ...options, serializers: stringSerializers })
      return await pipeline(values, async value => await producer.send({ messages: [{ topic, value, partition: 0 }] }))
        .finally(async () => await producer.close())
    }
  },
  kcatSender('librdkafka', ['acks=all', `max.in.flight=${inFlight}`]),
  kcatSender('librdkafka-acks-0', ['acks=0']),
  {
    name: 'franz-go',
    client: goClients[0]!,
    async send ({ broker, topic }, values) {
      const lines = values.map(value => toJsonLines([{ key: null, value, headers: [] }]))
      await feed(goProgram('franz'), ['produce', broker, topic, 'none'], lines)
    }
  }
]

async function readWithSdk ({ broker, topic }: Target, count: number): Promise<Sample[]> {
  await using client = new RingMQ({ brokers: broker })
  const samples: Sample[] = []
  for await (const { value } of client.reader({ topic })) {
    if (samples.push({ key: null, value: String(value), headers: [] }) === count) break
  }
  return samples
}

function kcatSender (name: string, settings: readonly string[]): Sender {
  const flags = [...settings, 'retries=0', 'batch.num.messages=1', 'linger.ms=0'].flatMap(setting => ['-X', setting])
  return {
    name,
    client: kcat,
    send: async ({ broker, topic }, values) =>
      await feed('kcat', ['-P', '-b', broker, '-t', topic, '-p', '0', ...flags], values.map(value => `${value}\n`))
  }
}

/** Returns the values in the order of their responses, which on one connection is the order of their requests. */
async function pipeline (values: readonly string[], send: (value: string) => Promise<unknown>): Promise<string[]> {
  // The first request connects, and some libraries reorder the sends that wait for that.
  await send(values[0]!)
  const acknowledged = [values[0]!]
  let next = 1
  await Promise.all(Array.from({ length: inFlight }, async () => {
    while (next < values.length) {
      const value = values[next++]!
      await send(value)
      acknowledged.push(value)
    }
  }))
  return acknowledged
}

/** Writes the lines slowly, so that the program cannot collect them into a few large batches. */
async function feed (command: string, args: readonly string[], lines: readonly string[]): Promise<void> {
  const child = adopt(spawn(command, args, { stdio: ['pipe', 'ignore', 'inherit'], timeout: 900_000 }))
  const closed = once(child, 'close')
  child.stdin!.on('error', () => {})
  for (const [index, line] of lines.entries()) {
    child.stdin!.write(line)
    if (index % 2 === 0) await sleep(1)
  }
  child.stdin!.end()
  const [code] = await closed
  if (code !== 0) throw new Error(`${command} exited with ${code}`)
}
