/**
 * The raw loader, in a process of its own: `node bench/raw-loader.ts '{"load":"produce","port":…,"serverPid":…}'`
 * runs one load and prints its outcome as one JSON line. {@link runLoad} is how benches start it.
 */
import { Client } from '../test/support/wire/client.ts'
import { runAppends } from './loads/append.ts'
import { runFetches } from './loads/fetch.ts'
import { runBullmqJobs } from './loads/bullmq-jobs.ts'
import {
  countIggyMessages,
  createIggyTopic,
  deleteIggyTopic,
  IggyAppend,
  sendMessagesRequest
} from './loads/iggy-append.ts'
import { type JobLoad, runJobs } from './loads/jobs.ts'
import { KafkaAppend, OffsetLedger, sharesOf } from './loads/kafka-append.ts'
import { KafkaCommit } from './loads/kafka-commit.ts'
import { kafkaLatency, type LatencyLoad, redisLatency } from './loads/latency.ts'
import type { Login } from '../test/support/wire/login.ts'
import { runTransactions } from './loads/kafka-transactions.ts'
import { transactionLatency } from './loads/transaction-latency.ts'
import { NatsAppend, natsRequest } from './loads/nats-append.ts'
import { RedisAppend, redisCall } from './loads/redis-append.ts'
import { Checksum, type Measurement, seed } from './harness.ts'
import { runProgram } from '../test/support/process-stats.ts'
import { recordBatch } from '../test/support/wire/wire.ts'

interface Target {
  readonly port: number
  readonly serverPid: number
  /** A topic, or a Redis stream. It is made new, and deleted at the end unless `keepTopic`. */
  readonly topic: string
  readonly topicSettings?: Readonly<Record<string, string>>
  readonly keepTopic?: boolean
  readonly valueBytes: number
}

export interface AppendOptions extends Target {
  readonly load: 'produce' | 'redis-append' | 'nats-append' | 'iggy-append'
  /** For `produce` only. */
  readonly login?: Login | undefined
  readonly connections: number
  readonly inFlight: number
  readonly partitions?: number
  /** Copies of a NATS stream; default 1. */
  readonly replicas?: number
  readonly recordsPerBatch?: number
  /**
   * The server gives the offset after the first record of the last batch as a partition's end, as Tansu in memory does.
   */
  readonly endsInLastBatch?: boolean
  readonly warmupRequests: number
  readonly requests: number
  readonly secondsMax?: number
  readonly warmupSecondsMax?: number
}

export interface CommitOptions extends Omit<Target, 'valueBytes'> {
  readonly load: 'commit'
  /** Each with a group of its own and one request in flight. */
  readonly connections: number
  /** Of the topic that keeps the offsets. */
  readonly offsetsTopicSettings?: Readonly<Record<string, string>>
  readonly warmupRequests: number
  readonly requests: number
  readonly secondsMax?: number
}

export interface TransactionOptions extends Target {
  readonly load: 'transactions'
  readonly partitions: number
  /** Each with a transactional id of its own and one request in flight. */
  readonly connections: number
  /** In each partition. */
  readonly recordsPerTransaction: number
  /** Of the topic that keeps the transactions. */
  readonly coordinatorSettings?: Readonly<Record<string, string>>
  readonly warmupTransactions: number
  readonly transactions: number
  readonly secondsMax?: number
}

export interface TransactionLatencyOptions extends Target {
  readonly load: 'transaction-latency'
  readonly recordsPerTransaction: number
  /** Of the topic that keeps the transactions. */
  readonly coordinatorSettings?: Readonly<Record<string, string>>
  readonly perSecond: number
  readonly warmupTransactions: number
  readonly transactions: number
}

export interface FetchOptions extends Target {
  readonly load: 'fetch'
  readonly login?: Login | undefined
  readonly partitions: number
  readonly connections: number
  readonly maxBytes: number
  /** What the topic holds; written first, in batches of 15 records, unless it is there already. */
  readonly messages: number
  readonly passes: number
}

export interface LatencyOptions extends Target {
  readonly load: 'latency' | 'redis-latency'
  readonly perSecond: number
  readonly warmupMessages: number
  readonly messages: number
}

export interface JobOptions extends JobLoad {
  readonly load: 'jobs' | 'bullmq-jobs'
}

export type LoadOptions =
  AppendOptions |
  CommitOptions |
  TransactionOptions |
  TransactionLatencyOptions |
  FetchOptions |
  LatencyOptions |
  JobOptions

export interface LoadOutcome extends Measurement {
  /** Share of the time that the loader was busy: near 1, it was the bottleneck. */
  readonly loaderBusy?: number
  /** Requests that were to be sent again because their partition was changing its thread. */
  readonly refused?: number
}

/** Runs a load in its own process. @throws when an answer was wrong, or after `withinMs` (default 10 minutes) */
export async function runLoad (options: LoadOptions, withinMs = 600_000): Promise<LoadOutcome> {
  const { stdout } = await runProgram(process.execPath, [
    '--no-concurrent-sparkplug',
    import.meta.filename,
    JSON.stringify(options)
  ], { withinMs })
  return JSON.parse(stdout.trim().split('\n').at(-1)!) as LoadOutcome
}

/** A small generator, so that values are random but the same in every run. */
function randomNumbers (): () => number {
  let state = seed
  return () => {
    state ^= state << 13
    state ^= state >>> 17
    state ^= state << 5
    return state
  }
}

function randomValue (bytes: number): Buffer {
  const value = Buffer.alloc(bytes)
  const random = randomNumbers()
  for (let at = 0; at + 4 <= bytes; at += 4) value.writeInt32LE(random(), at)
  return value
}

async function produce (options: AppendOptions): Promise<LoadOutcome> {
  const { partitions = 1, recordsPerBatch = 1, connections, inFlight, topic } = options
  const client = await Client.connect(options.port, options.login)
  await client.createTopic(topic, partitions, options.topicSettings)
  const ledger = new OffsetLedger(
    await client.offsets(topic, partitions, -1),
    options.warmupRequests + options.requests,
    recordsPerBatch
  )
  const batch = recordBatch({
    count: recordsPerBatch,
    valueBytes: options.valueBytes,
    timestamp: Date.now(),
    random: randomNumbers()
  })
  const protocols = sharesOf(await client.leaderPorts(topic), connections).map(share =>
    new KafkaAppend(ledger, topic, share, batch, inFlight)
  )
  const outcome = await runAppends({ ...options, secondsMax: options.secondsMax ?? 120 }, protocols)
  const untold = options.endsInLastBatch === true ? recordsPerBatch - 1 : 0
  const records = ledger.verify((await client.offsets(topic, partitions, -1)).map(end => end + untold))
  if (options.keepTopic !== true) await client.deleteTopic(topic)
  client.close()
  const messages = outcome.requests * recordsPerBatch
  const rejected = protocols.reduce((sum, protocol) => sum + protocol.refused, 0)
  return {
    ...outcome,
    messages,
    bytes: messages * options.valueBytes,
    checksum: new Checksum().add(records + rejected * recordsPerBatch).add(partitions).toString()
  }
}

async function redisAppend (options: AppendOptions): Promise<LoadOutcome> {
  await redisCall(options.port, 'DEL', options.topic)
  const value = randomValue(options.valueBytes)
  const protocols = Array.from(
    { length: options.connections },
    () => new RedisAppend(options.topic, value, options.inFlight)
  )
  const outcome = await runAppends({ ...options, secondsMax: options.secondsMax ?? 120 }, protocols)
  const length = Number((await redisCall(options.port, 'XLEN', options.topic)).slice(1))
  // A load that was cut short by its time has done all of its warm-up, or it has done nothing.
  if (length < outcome.requests) {
    throw new Error(`the stream holds ${length} entries, ${outcome.requests} were acknowledged`)
  }
  if (options.keepTopic !== true) await redisCall(options.port, 'DEL', options.topic)
  return {
    ...outcome,
    messages: outcome.requests,
    bytes: outcome.requests * options.valueBytes,
    checksum: new Checksum().add(length).toString()
  }
}

async function natsAppend (options: AppendOptions): Promise<LoadOutcome> {
  const { port, topic } = options
  const call = async (verb: string, body: unknown): Promise<{ error?: unknown, state?: { messages: number } }> =>
    JSON.parse(
      await natsRequest(port, `$JS.API.STREAM.${verb}.${topic}`, body === undefined ? '' : JSON.stringify(body))
    )
  const created = await call('CREATE', {
    name: topic,
    subjects: [topic],
    storage: 'file',
    num_replicas: options.replicas ?? 1
  })
  if (created.error !== undefined) throw new Error(`NATS: ${JSON.stringify(created.error)}`)
  const value = randomValue(options.valueBytes)
  const protocols = Array.from(
    { length: options.connections },
    (_, index) => new NatsAppend(topic, value, options.inFlight, index)
  )
  const outcome = await runAppends({ ...options, secondsMax: options.secondsMax ?? 120 }, protocols)
  const length = (await call('INFO', undefined)).state?.messages ?? 0
  if (length < outcome.requests) {
    throw new Error(`the stream holds ${length} messages, ${outcome.requests} were acknowledged`)
  }
  await call('DELETE', undefined)
  return {
    ...outcome,
    messages: outcome.requests,
    bytes: outcome.requests * options.valueBytes,
    checksum: new Checksum().add(length).toString()
  }
}

async function iggyAppend (options: AppendOptions): Promise<LoadOutcome> {
  const { port, recordsPerBatch = 1 } = options
  const topic = await createIggyTopic(port, options.topic)
  const frame = sendMessagesRequest(topic, randomValue(options.valueBytes), recordsPerBatch)
  const protocols = Array.from({ length: options.connections }, () => new IggyAppend(frame, options.inFlight))
  const outcome = await runAppends({ ...options, secondsMax: options.secondsMax ?? 120 }, protocols)
  const acknowledged = protocols.reduce((sum, protocol) => sum + protocol.acknowledged, 0) * recordsPerBatch
  const held = await countIggyMessages(port, topic)
  if (held !== acknowledged) throw new Error(`the topic holds ${held} messages, ${acknowledged} were acknowledged`)
  if (options.keepTopic !== true) await deleteIggyTopic(port, topic)
  const messages = outcome.requests * recordsPerBatch
  return {
    ...outcome,
    messages,
    bytes: messages * options.valueBytes,
    checksum: new Checksum().add(held).add(1).toString()
  }
}

async function commit (options: CommitOptions): Promise<LoadOutcome> {
  const { topic, connections, offsetsTopicSettings = {} } = options
  const client = await Client.connect(options.port)
  await client.createTopic(topic, 1)
  const protocols = Array.from({ length: connections }, (_, index) => new KafkaCommit(`${topic}-${index}`, topic))
  await client.groupsReady(protocols.map(({ groupId }) => groupId), topic)
  for (const [name, value] of Object.entries(offsetsTopicSettings)) {
    await client.setTopic('__consumer_offsets', name, value)
  }
  const outcome = await runAppends({ ...options, inFlight: 1, secondsMax: options.secondsMax ?? 120 }, protocols)
  const checksum = new Checksum().add(connections)
  let committed = 0
  for (const protocol of protocols) committed += await protocol.verify(client)
  if (options.keepTopic !== true) await client.deleteTopic(topic)
  client.close()
  return { ...outcome, messages: outcome.requests, bytes: 0, checksum: checksum.add(committed).toString() }
}

async function transactions (options: TransactionOptions): Promise<LoadOutcome> {
  const { topic, partitions, recordsPerTransaction: count, valueBytes, coordinatorSettings = {} } = options
  const client = await Client.connect(options.port)
  await client.createTopic(topic, partitions, options.topicSettings)
  const before = await client.offsets(topic, partitions, -1)
  const batch = recordBatch({ count, valueBytes, timestamp: Date.now(), random: randomNumbers() })
  await prepareCoordinator(client, topic, coordinatorSettings)
  const { transactions, ...outcome } = await runTransactions({
    ...options,
    batch,
    secondsMax: options.secondsMax ?? 120
  })
  const after = await client.offsets(topic, partitions, -1)
  const written = after.reduce((sum, offset, index) => sum + offset - before[index]!, 0)
  const messages = transactions * partitions * count
  if (written < messages) throw new Error(`${written} offsets are written, ${messages} messages were committed`)
  if (options.keepTopic !== true) await client.deleteTopic(topic)
  client.close()
  return {
    ...outcome,
    messages,
    bytes: messages * valueBytes,
    checksum: new Checksum().add(count).add(partitions).toString()
  }
}

async function prepareCoordinator (
  client: Client,
  transactionalId: string,
  settings: Readonly<Record<string, string>>
): Promise<void> {
  await client.transactionsReady(transactionalId)
  for (const [name, value] of Object.entries(settings)) await client.setTopic('__transaction_state', name, value)
}

async function latencyOfTransactions (options: TransactionLatencyOptions): Promise<LoadOutcome> {
  const { topic, recordsPerTransaction: count, valueBytes, coordinatorSettings = {} } = options
  const client = await Client.connect(options.port)
  await client.createTopic(topic, 1, options.topicSettings)
  await prepareCoordinator(client, topic, coordinatorSettings)
  const outcome = await transactionLatency({
    ...options,
    batch: recordBatch({ count, valueBytes, timestamp: Date.now(), random: randomNumbers() })
  })
  if (options.keepTopic !== true) await client.deleteTopic(topic)
  client.close()
  const messages = options.transactions * count
  return { ...outcome, messages, bytes: messages * valueBytes, checksum: new Checksum().add(messages).toString() }
}

async function fetch (options: FetchOptions): Promise<LoadOutcome> {
  const { partitions, topic } = options
  const client = await Client.connect(options.port, options.login)
  await client.createTopic(topic, partitions, options.topicSettings)
  const held = (await client.offsets(topic, partitions, -1)).reduce((sum, offset) => sum + offset, 0)
  if (held === 0) {
    const requests = Math.ceil(options.messages / 15)
    await produce({
      ...options,
      load: 'produce',
      connections: 1,
      inFlight: 5,
      recordsPerBatch: 15,
      warmupRequests: 0,
      requests,
      keepTopic: true
    })
  }
  const startOffsets = await client.offsets(topic, partitions, -2)
  const endOffsets = await client.offsets(topic, partitions, -1)
  const { messages, ...outcome } = await runFetches({
    ...options,
    leaderPorts: await client.leaderPorts(topic),
    startOffsets,
    endOffsets,
    secondsMax: 300
  })
  if (options.keepTopic !== true) await client.deleteTopic(topic)
  client.close()
  const checksum = new Checksum().add(messages)
  for (const offset of endOffsets) checksum.add(offset)
  return { ...outcome, messages, bytes: messages * options.valueBytes, checksum: checksum.toString() }
}

async function latency (options: LatencyOptions): Promise<LoadOutcome> {
  const load: LatencyLoad = { ...options, random: randomNumbers() }
  let outcome
  if (options.load === 'latency') {
    const client = await Client.connect(options.port)
    await client.createTopic(options.topic, 1, options.topicSettings)
    const [leaderPort] = await client.leaderPorts(options.topic)
    outcome = await kafkaLatency({ ...load, port: leaderPort! })
    const [end] = await client.offsets(options.topic, 1, -1)
    if (end !== options.messages + options.warmupMessages) throw new Error(`the partition ends at ${end}`)
    if (options.keepTopic !== true) await client.deleteTopic(options.topic)
    client.close()
  } else {
    await redisCall(options.port, 'DEL', options.topic)
    outcome = await redisLatency(load)
    await redisCall(options.port, 'DEL', options.topic)
  }
  return {
    ...outcome,
    bytes: outcome.messages * options.valueBytes,
    checksum: new Checksum().add(outcome.messages).toString()
  }
}

async function jobs (options: JobOptions): Promise<LoadOutcome> {
  const outcome = options.load === 'jobs'
    ? await runJobs(options)
    : { ...await runBullmqJobs(options), messages: options.jobs }
  const { messages } = outcome
  return { ...outcome, bytes: messages * options.valueBytes, checksum: new Checksum().add(messages).toString() }
}

if (import.meta.main) {
  const options = JSON.parse(process.argv[2] ?? '{}') as LoadOptions
  const runs = {
    produce,
    'redis-append': redisAppend,
    'nats-append': natsAppend,
    'iggy-append': iggyAppend,
    commit,
    transactions,
    'transaction-latency': latencyOfTransactions,
    fetch,
    latency,
    'redis-latency': latency,
    jobs,
    'bullmq-jobs': jobs
  }
  const run = runs[options.load] as ((options: LoadOptions) => Promise<LoadOutcome>) | undefined
  if (run === undefined) throw new Error(`load ${options.load} is none of ${Object.keys(runs).join(', ')}`)
  console.log(JSON.stringify(await run(options)))
  process.exit(0)
}
