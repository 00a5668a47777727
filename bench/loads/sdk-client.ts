/**
 * One client library at work, in a process of its own, for `bench/sdk.ts`. It warms up, and then does the work once for
 * each request of the parent, and reports what that cost all threads of this process.
 */
import { Consumer, MessagesStreamModes, Producer } from '@platformatic/kafka'
import kafkajs from 'kafkajs'
import { RingMQ } from '../../src/index.ts'

export interface SdkLoad {
  readonly client: 'ringmq' | 'platformatic' | 'kafkajs'
  readonly work: 'produce' | 'keyed' | 'consume'
  readonly port: number
  /** Where it produces to, or what it reads from the beginning: `TOPIC-warm` holds the messages of the warm-up. */
  readonly topic: string
  readonly messages: number
  readonly warmupMessages: number
  readonly valueBytes: number
  /** Messages of one call. */
  readonly batch: number
  /** How many calls are made at once. */
  readonly callers: number
}

export interface SdkCost {
  readonly seconds: number
  readonly user: number
  readonly system: number
  /** Of the values that were sent or came. */
  readonly bytes: number
}

/** Each run reads from the beginning. */
const groupOf = (topic: string): string => `${topic}-${process.pid}`

interface Client {
  send(topic: string, values: readonly Buffer[]): Promise<unknown>
  /** Leaves the choice of partitions to the library. */
  sendKeyed(topic: string, messages: Array<{ topic: string, key: Buffer, value: Buffer }>): Promise<unknown>
  /** Resolves when `take` returns true. */
  read(topic: string, take: (value: Uint8Array) => boolean): Promise<void>
}

const starters: Record<SdkLoad['client'], (broker: string) => Promise<Client>> = {
  ringmq: async broker => {
    const client = new RingMQ({ brokers: broker })
    const producer = client.producer()
    return {
      send: async (topic, values) => await producer.sendBatch(values.map(value => ({ topic, value }))),
      sendKeyed: async (_, messages) => await producer.sendBatch(messages),
      read: async (topic, take) => {
        const end = new AbortController()
        await client.consumer({ group: groupOf(topic), topics: [topic] }).run(messages => {
          for (const { value } of messages) if (take(value!)) end.abort()
        }, { signal: end.signal })
      }
    }
  },
  platformatic: async broker => {
    const options = { clientId: 'bench', bootstrapBrokers: [broker], autocreateTopics: true }
    const producer = new Producer(options)
    return {
      send: async (topic, values) =>
        await producer.send({ messages: values.map(value => ({ topic, value, partition: 0 })), acks: -1 }),
      sendKeyed: async (_, messages) => await producer.send({ messages, acks: -1 }),
      read: async (topic, take) => {
        const consumer = new Consumer({ ...options, groupId: groupOf(topic) })
        const stream = await consumer.consume({ topics: [topic], mode: MessagesStreamModes.EARLIEST })
        for await (const { value } of stream) if (take(value)) break
        await consumer.close(true)
      }
    }
  },
  kafkajs: async broker => {
    const kafka = new kafkajs.Kafka({ clientId: 'bench', brokers: [broker], logLevel: kafkajs.logLevel.NOTHING })
    const producer = kafka.producer({ createPartitioner: kafkajs.Partitioners.DefaultPartitioner })
    await producer.connect()
    return {
      send: async (topic, values) =>
        await producer.send({ topic, messages: values.map(value => ({ value, partition: 0 })), acks: -1 }),
      sendKeyed: async (topic, messages) => await producer.send({ topic, messages, acks: -1 }),
      read: async (topic, take) => {
        const consumer = kafka.consumer({ groupId: groupOf(topic) })
        const { promise: done, resolve } = Promise.withResolvers<void>()
        await consumer.connect()
        await consumer.subscribe({ topic, fromBeginning: true })
        await consumer.run({
          eachMessage: async ({ message: { value } }) => {
            if (take(value!)) resolve()
          }
        })
        await done
        await consumer.disconnect()
      }
    }
  }
}

async function produce (client: Client, load: SdkLoad, messages: number): Promise<number> {
  const { work, topic, valueBytes, batch, callers } = load
  const value = Buffer.alloc(valueBytes, 'ringmq ')
  let left = messages
  let keys = 0
  const keyed = () => ({ topic, key: Buffer.from(`user-${keys++}`), value })
  const send = async (): Promise<void> => {
    while (left > 0) {
      const count = Math.min(batch, left)
      left -= count
      if (work === 'keyed') await client.sendKeyed(topic, Array.from({ length: count }, keyed))
      else await client.send(topic, Array.from({ length: count }, () => value))
    }
  }
  await Promise.all(Array.from({ length: callers }, send))
  return messages * valueBytes
}

async function consume (client: Client, topic: string, messages: number): Promise<number> {
  let count = 0
  let bytes = 0
  await client.read(topic, value => {
    if (++count <= messages) bytes += value.length
    return count === messages
  })
  return bytes
}

if (import.meta.main) {
  const load = JSON.parse(process.argv[2]!) as SdkLoad
  const client = await starters[load.client](`127.0.0.1:${load.port}`)
  const work = async (messages: number, source: string): Promise<number> =>
    load.work === 'consume' ? await consume(client, source, messages) : await produce(client, load, messages)
  process.on('disconnect', () => process.exit(0)).on('message', async () => {
    const before = process.cpuUsage()
    const started = performance.now()
    const bytes = await work(load.messages, load.topic)
    const { user, system } = process.cpuUsage(before)
    const seconds = (performance.now() - started) / 1000
    process.send!({ seconds, user: user / 1e6, system: system / 1e6, bytes } satisfies SdkCost)
  })
  await work(load.warmupMessages, `${load.topic}-warm`)
  process.send!('ready')
}
