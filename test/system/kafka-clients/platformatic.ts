/** @platformatic/kafka, in this process. */
import { once } from 'node:events'
import { join } from 'node:path'
import {
  type ConnectionOptions,
  Consumer,
  type Message,
  MessagesStreamFallbackModes,
  MessagesStreamModes,
  Producer,
  stringDeserializer,
  stringSerializer
} from '@platformatic/kafka'
import { type Client, Member, type Sample } from './client.ts'
import { nodeTlsOptions } from './login-settings.ts'
import { type Login, mechanisms } from './login.ts'

type Text = string | null

const clientId = 'platformatic-test'
/** Null passes as null: the library's own pair turns it into an empty value. */
const serialize = (value?: Text): Buffer | undefined => value === null ? undefined : stringSerializer(value)
const deserialize = (bytes?: Buffer): Text => bytes === null || bytes === undefined ? null : stringDeserializer(bytes)!
const serializers = { key: serialize, value: serialize, headerKey: serialize, headerValue: serialize }

export const platformatic: Client = {
  name: 'platformatic',
  // Not `failover`: version 1.35 looks for the coordinator of its group once, and never for the next one.
  checks: ['quick', 'values', 'codecs', 'idempotent', 'group'],
  codecs: ['none', 'gzip', 'snappy', 'lz4', 'zstd'],
  mechanisms,
  endsEmpty: true,
  // Headers are a map.
  canSend: ({ headers }) => new Set(headers.map(([name]) => name)).size === headers.length,

  async prepare () {},

  async produce ({ broker, topic, login }, samples, { codec = 'none', idempotent = false } = {}) {
    const producer = new Producer<Text, Text, Text, Text>({
      clientId,
      bootstrapBrokers: broker.split(','),
      serializers,
      idempotent,
      ...security(login),
      // The library retries a rejected login, and an idempotent producer has no limit of retries by default.
      ...login === undefined ? {} : { retries: 3 }
    })
    try {
      const perSend = idempotent ? 100 : samples.length
      for (let start = 0; start < samples.length; start += perSend) {
        const messages = samples.slice(start, start + perSend).map(({ key, value, headers }) => ({
          topic,
          partition: 0,
          key,
          value,
          headers: new Map(headers)
        }))
        await producer.send({ messages, compression: codec, acks: -1 })
      }
    } finally {
      await producer.close()
    }
  },

  async consume ({ broker, topic }, count, isolation) {
    const consumer = newConsumer(broker, `reader-of-${topic}`)
    const samples: Sample[] = []
    const isolationLevel = isolation === undefined ? {} : { isolationLevel: isolation === 'read_committed' ? 1 : 0 }
    try {
      const stream = await consumer.consume({
        topics: [topic],
        mode: MessagesStreamModes.EARLIEST,
        autocommit: false,
        maxWaitTime: 500,
        ...isolationLevel
      })
      const timer = setTimeout(
        () => stream.destroy(new Error(`not within a minute: ${count} records, ${samples.length} came`)),
        60_000
      )
      for await (const message of stream) {
        samples.push(toSample(message))
        if (samples.length === count) break
      }
      clearTimeout(timer)
    } finally {
      await consumer.close(true)
    }
    return samples
  },

  async transact (broker, transactionalId, timeout) {
    // Its time-out for requests is that of transactions too.
    const producer = new Producer<Text, Text, Text, Text>({
      clientId,
      bootstrapBrokers: broker.split(','),
      serializers,
      idempotent: true,
      transactionalId,
      timeout,
      retries: 5
    })
    let transaction: Awaited<ReturnType<typeof producer.beginTransaction>> | undefined
    return {
      begin: async () => {
        transaction = await producer.beginTransaction()
      },
      send: async (topic, values) => {
        await transaction!.send({ messages: values.map(value => ({ topic, partition: 0, key: null, value })) })
      },
      commit: async () => await transaction!.commit(),
      abort: async () => await transaction!.abort(),
      close: async () => await producer.close(true)
    }
  },

  chain: {
    command: async ({ broker, input, output, group, id }) => [
      process.execPath,
      join(import.meta.dirname, 'transactions/chain-of-platformatic.mjs'),
      broker,
      input,
      output,
      group,
      id
    ]
  },

  async join ({ broker, topic, login }, groupId) {
    const consumer = newConsumer(broker, groupId, login)
    const member = new Member(async () => {
      await stream.close()
      await consumer.close()
    })
    consumer.on(
      'consumer:group:join',
      ({ assignments }) => member.assign(assignments?.find(each => each.topic === topic)?.partitions ?? [])
    )
    const stream = await consumer.consume({
      topics: [topic],
      mode: MessagesStreamModes.COMMITTED,
      fallbackMode: MessagesStreamFallbackModes.EARLIEST,
      autocommit: 100,
      maxWaitTime: 200,
      sessionTimeout: 10_000,
      heartbeatInterval: 500,
      rebalanceTimeout: 20_000
    })
    stream.on('data', message => member.take(message.partition, Number(message.offset)))
    stream.on('error', error => member.fail(error))
    if (consumer.assignments === null) await once(consumer, 'consumer:group:join')
    return member
  }
}

export function security (login: Login | undefined): Pick<ConnectionOptions, 'tls' | 'sasl'> {
  if (login === undefined) return {}
  const tls = nodeTlsOptions(login)
  if (login.mechanism === 'certificate') return { tls }
  if (login.mechanism === 'OAUTHBEARER') return { tls, sasl: { mechanism: 'OAUTHBEARER', token: login.token } }
  const { mechanism, username, password } = login
  return { tls, sasl: { mechanism, username, password } }
}

function newConsumer (broker: string, groupId: string, login?: Login): Consumer<Text, Text, Text, Text> {
  return new Consumer({
    clientId,
    groupId,
    bootstrapBrokers: broker.split(','),
    deserializers: { key: deserialize, value: deserialize, headerKey: deserialize, headerValue: deserialize },
    ...security(login)
  })
}

function toSample ({ key, value, headers }: Message<Text, Text, Text, Text>): Sample {
  return { key, value, headers: Array.from(headers, ([name, value]) => [name!, value] as const) }
}
