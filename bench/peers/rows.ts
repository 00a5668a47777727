/** The rows of the comparison: what work is done, by which servers, and which figures count. */
import { figure, median, type Measurement, type Result, type Settings, total } from '../harness.ts'
import { Client } from '../../test/support/wire/client.ts'
import { type AppendOptions, runLoad } from '../raw-loader.ts'
import type { Flush, Subject } from '../../test/support/programs/subjects.ts'
import { type ClientLoad, franzFetch, franzProduce, javaFetch, javaProduce } from './clients.ts'
import { type Contestant, ourNames, type ServerName, topicSettings } from './contestants.ts'

/** One figure of a result; smaller or larger is better. */
export interface Metric {
  readonly name: string
  readonly of: (results: readonly Result[]) => string
  /** What ratios are made of. */
  readonly value: (results: readonly Result[]) => number
}

function metric (name: string, value: (result: Result) => number | undefined): Metric {
  const middle = (results: readonly Result[]): number => median(results.map(result => value(result) ?? NaN))
  return { name, value: middle, of: results => figure(middle(results)) }
}

export const metrics = {
  throughput: metric('MB/s', result => result.bytesPerSecond / 1e6),
  requests: metric('requests/s', result => result.messagesPerSecond),
  cpuPerMessage: metric('CPU µs per request', result => total(result.cpuPerMillion)),
  perCore: metric('messages per CPU-s', result => 1e6 / (total(result.cpuPerMillion) ?? NaN)),
  cpuPerMillion: metric('CPU-s per million', result => total(result.cpuPerMillion)),
  cpuPerGB: {
    name: 'CPU-s per GB: total (user + system)',
    value: results => median(results.map(result => total(result.cpuPerGB) ?? NaN)),
    of: results => {
      const part = (which: 'user' | 'system'): string =>
        figure(median(results.map(result => result.cpuPerGB?.[which] ?? NaN)))
      return `${figure(median(results.map(result => total(result.cpuPerGB) ?? NaN)))} (${part('user')} + ${
        part('system')
      })`
    }
  },
  userCpuPerGB: metric('user CPU-s per GB', result => result.cpuPerGB?.user),
  p50: metric('p50 ms', result => result.latencyMs?.p50),
  p99: metric('p99 ms', result => result.latencyMs?.p99),
  p999: metric('p99.9 ms', result => result.latencyMs?.p999)
} satisfies Record<string, Metric>

/** One line of work within a row. */
export interface Case {
  readonly row: string
  /** Chooses the case on the command line; one without a name always runs with its row. */
  readonly name?: string
  readonly title: string
  readonly settings: Settings
  readonly contestants: readonly Contestant[]
  readonly metrics: readonly Metric[]
  /** Runs of RingMQ for each round of the others: rows of few connections depend on which thread accepts them. */
  readonly runsOfOurs: number
  /** Bytes that one run writes: as much memory is warmed before it. */
  readonly bytes: number
  /** The size of the unmeasured first run, where a fifth is too little. */
  readonly warmUpShare?: number
  /** `share` of the real size, for warm-up. A fresh `topic` name each time. */
  run(subject: Subject, contestant: Contestant, topic: string, share: number): Promise<Measurement>
}

type Runner = (load: ClientLoad) => Promise<Measurement>

const servers = (names: readonly ServerName[], flush: Flush): Contestant[] => names.map(name => ({ name, flush }))

/** RingMQ with two threads, as the long rows measure it. */
const usualOurs = ['ringmq', 'ringmq-addresses'] as const

/** Tansu cannot sync before it answers. */
const oneRecordServers = {
  os: servers(['kafka', 'redis', 'nats', 'iggy', 'iggy-memory', 'tansu', 'tansu-memory', 'limit', ...ourNames], 'os'),
  always: servers(['kafka', 'redis', 'nats', 'iggy', 'limit', ...ourNames], 'always')
}

/** The servers that do not speak Kafka's protocol. */
const appendLoads: Partial<Record<ServerName, AppendOptions['load']>> = {
  redis: 'redis-append',
  nats: 'nats-append',
  iggy: 'iggy-append',
  'iggy-memory': 'iggy-append'
}

/** Raw appends end after these times at the latest, so that slow servers do not take most of a run. */
const appendTimes = { warmupSecondsMax: 1, secondsMax: 2 } as const

/** The Java client has no limit of time: a server that would need minutes gets this share of the messages. */
const messageShares: Partial<Record<ServerName, number>> = { tansu: 0.1 }

async function withoutTopic (subject: Subject, topic: string, work: () => Promise<Measurement>): Promise<Measurement> {
  try {
    return await work()
  } finally {
    const client = await Client.connect(subject.port)
    await client.deleteTopic(topic)
    client.close()
  }
}

function produceCase (
  row: string,
  title: string,
  runner: Runner,
  partitions: number,
  valueBytes: number,
  messages: number,
  contestants: readonly Contestant[]
): Case {
  return {
    row,
    name: `${partitions}p`,
    title: `${title}, ${partitions} partition${partitions === 1 ? '' : 's'}`,
    settings: { partitions, valueBytes, messages },
    contestants,
    metrics: valueBytes < 1000
      ? [metrics.cpuPerMillion, metrics.requests]
      : [metrics.cpuPerGB, metrics.userCpuPerGB, metrics.throughput],
    runsOfOurs: 1,
    bytes: messages * valueBytes,
    // A batch is one request, and V8 is done with its compilers only after some 60,000 of them.
    warmUpShare: 2,
    run: async (subject, contestant, topic, share) =>
      await withoutTopic(
        subject,
        topic,
        async () =>
          await runner({
            subject,
            topic,
            partitions,
            valueBytes,
            messages: Math.ceil(messages * share * (messageShares[contestant.name] ?? 1)),
            topicSettings: topicSettings(contestant)
          })
      )
  }
}

/** The messages are written once a server and stay for all its runs. */
function fetchCase (
  row: string,
  title: string,
  runner: Runner,
  partitions: number,
  messages: number,
  contestants: readonly Contestant[]
): Case {
  return {
    row,
    name: `${partitions}p`,
    title: `${title}, ${partitions} partition${partitions === 1 ? '' : 's'}`,
    settings: { partitions, valueBytes: 1024, messages },
    contestants,
    metrics: [metrics.cpuPerGB, metrics.throughput],
    runsOfOurs: 1,
    bytes: 0,
    run: async subject => {
      const topic = `${row}-${partitions}`
      const load: ClientLoad = { subject, topic, partitions, valueBytes: 1024, messages }
      const client = await Client.connect(subject.port)
      await client.createTopic(topic, partitions)
      const held = (await client.offsets(topic, partitions, -1)).reduce((sum, offset) => sum + offset, 0)
      client.close()
      if (held === 0) await javaProduce(load)
      return await runner(load)
    }
  }
}

function rawFetchCase (partitions: number, maxBytes: number, messages: number, passes: number): Case {
  return {
    row: 'fetch-raw',
    title: `fetch 1 KiB messages, raw loader, ${maxBytes / 1024} KiB an answer, ${partitions} partition${
      partitions === 1 ? '' : 's'
    }`,
    settings: { partitions, maxBytes, messages, passes },
    contestants: servers(['kafka', 'limit', 'ringmq'], 'os'),
    metrics: [metrics.cpuPerGB, metrics.throughput],
    runsOfOurs: 1,
    bytes: 0,
    run: async subject =>
      await runLoad({
        load: 'fetch',
        port: subject.port,
        serverPid: subject.server.pid,
        topic: `fetch-raw-${partitions}`,
        keepTopic: true,
        valueBytes: 1024,
        partitions,
        connections: 1,
        maxBytes,
        messages,
        passes
      })
  }
}

/** Batches as the Java client makes them, for servers that it cannot talk to as well. */
function rawProduceCase (requests: number): Case {
  const load = { connections: 8, inFlight: 1, recordsPerBatch: 15, valueBytes: 1024 }
  return {
    row: 'produce-raw',
    title: 'produce 15 × 1 KiB a request, raw loader, 8 connections, 1 partition, no fsync',
    settings: { ...load, requests },
    contestants: servers(['kafka', 'iggy', 'iggy-memory', 'tansu', 'tansu-memory', 'limit', ...ourNames], 'os'),
    metrics: [metrics.cpuPerGB, metrics.userCpuPerGB, metrics.throughput, metrics.p50, metrics.p99],
    runsOfOurs: 2,
    bytes: requests * 1.2 * load.recordsPerBatch * load.valueBytes,
    run: async (subject, contestant, topic, share) =>
      await runLoad({
        load: appendLoads[contestant.name] ?? 'produce',
        port: subject.port,
        serverPid: subject.server.pid,
        topic,
        ...load,
        endsInLastBatch: contestant.name === 'tansu-memory',
        warmupRequests: Math.ceil(requests * share / 5),
        requests: Math.ceil(requests * share),
        ...appendTimes
      })
  }
}

function oneRecordCase (
  row: string,
  flush: Flush,
  connections: number,
  inFlight: number,
  requests: number
): Case {
  return {
    row,
    name: `${connections}x${inFlight}`,
    title: `one-record produce, ${connections} connection${connections === 1 ? '' : 's'}${
      inFlight === 1 ? '' : ` × ${inFlight} in flight`
    }, ${flush === 'os' ? 'no fsync' : 'synced before the answer'}`,
    settings: { connections, inFlight, requests, valueBytes: 1024 },
    contestants: oneRecordServers[flush],
    metrics: [metrics.cpuPerMessage, metrics.requests, metrics.p50, metrics.p99, metrics.p999],
    runsOfOurs: connections <= 8 ? 2 : 1,
    bytes: requests * 1200,
    run: async (subject, contestant, topic, share) =>
      await runLoad({
        load: appendLoads[contestant.name] ?? 'produce',
        port: subject.port,
        serverPid: subject.server.pid,
        topic,
        topicSettings: topicSettings(contestant),
        valueBytes: 1024,
        connections,
        inFlight,
        warmupRequests: Math.ceil(requests * share / 5),
        requests: Math.ceil(requests * share),
        ...appendTimes
      })
  }
}

/** Each connection writes to one partition, so 64 partitions share a sync only through a journal. */
function partitionsCase (partitions: number, requests: number): Case {
  const load = { partitions, connections: 64, inFlight: 1, valueBytes: 1024 }
  return {
    row: 'partitions-synced',
    title: `one-record produce, 64 connections, ${partitions} partition${partitions === 1 ? '' : 's'}, synced`,
    settings: { ...load, requests },
    contestants: servers(['ringmq'], 'always'),
    metrics: [metrics.perCore, metrics.requests, metrics.p99],
    runsOfOurs: 1,
    bytes: requests * 1200,
    warmUpShare: 2,
    run: async (subject, _contestant, topic, share) =>
      await runLoad({
        load: 'produce',
        port: subject.port,
        serverPid: subject.server.pid,
        topic,
        ...load,
        warmupRequests: Math.ceil(requests * share / 2),
        requests: Math.ceil(requests * share)
      })
  }
}

/** Each connection commits for a group of its own, without members. */
function commitCase (flush: Flush, connections: number, requests: number): Case {
  return {
    row: flush === 'os' ? 'offset-commit' : 'offset-commit-synced',
    name: `${connections}x1`,
    title: `offset commit of one partition, ${connections} connections`,
    settings: { connections, requests },
    contestants: servers(['kafka', 'ringmq'], flush),
    metrics: [metrics.cpuPerMessage, metrics.requests, metrics.p50, metrics.p99],
    runsOfOurs: connections <= 8 ? 2 : 1,
    bytes: requests * 200,
    run: async (subject, contestant, topic, share) =>
      await runLoad({
        load: 'commit',
        port: subject.port,
        serverPid: subject.server.pid,
        topic,
        // Kafka keeps what it was told: both have to be said.
        offsetsTopicSettings: contestant.name === 'kafka'
          ? { 'flush.messages': contestant.flush === 'always' ? '1' : '9223372036854775807' }
          : {},
        connections,
        warmupRequests: Math.ceil(requests * share / 5),
        requests: Math.ceil(requests * share),
        secondsMax: 10
      })
  }
}

/** Kafka has one topic for all transactions, whether those who use it want it synced or not. */
const coordinatorSettings = ({ name, flush }: Contestant): Readonly<Record<string, string>> =>
  name === 'kafka' ? { 'flush.messages': flush === 'always' ? '1' : '9223372036854775807' } : {}

/** 100 messages of 1 KiB in each transaction, on all partitions. */
function transactionCase (flush: Flush, partitions: number, connections: number, transactions: number): Case {
  const recordsPerTransaction = Math.ceil(100 / partitions)
  return {
    row: flush === 'os' ? 'transactions' : 'transactions-synced',
    name: `${partitions}p-${connections}x1`,
    title: `transactions of ${recordsPerTransaction * partitions} messages of 1 KiB, ${
      partitions === 1 ? '1 partition' : `${partitions} partitions`
    }, ${connections === 1 ? '1 producer' : `${connections} producers`}`,
    settings: { partitions, connections, transactions },
    contestants: servers(['kafka', 'ringmq'], flush),
    metrics: [metrics.cpuPerMessage, metrics.p50, metrics.p99],
    runsOfOurs: 1,
    bytes: transactions * 102_400,
    run: async (subject, contestant, topic, share) =>
      await runLoad({
        load: 'transactions',
        port: subject.port,
        serverPid: subject.server.pid,
        topic,
        topicSettings: topicSettings(contestant),
        coordinatorSettings: coordinatorSettings(contestant),
        valueBytes: 1024,
        partitions,
        connections,
        recordsPerTransaction,
        warmupTransactions: Math.ceil(transactions * share / 4),
        transactions: Math.ceil(transactions * share),
        secondsMax: 15
      })
  }
}

/** 100 messages of 1 KiB in each transaction; from its first byte to the consumer that reads only what is committed. */
function transactionLatencyCase (transactions: number): Case {
  return {
    row: 'transaction-latency',
    title: 'a transaction of 100 messages of 1 KiB to its consumer, 20 a second',
    settings: { transactions, perSecond: 20 },
    contestants: servers(['kafka', 'ringmq'], 'always'),
    metrics: [metrics.p50, metrics.p99],
    runsOfOurs: 1,
    bytes: transactions * 102_400,
    run: async (subject, contestant, topic, share) =>
      await runLoad({
        load: 'transaction-latency',
        port: subject.port,
        serverPid: subject.server.pid,
        topic,
        topicSettings: topicSettings(contestant),
        coordinatorSettings: coordinatorSettings(contestant),
        valueBytes: 1024,
        recordsPerTransaction: 100,
        perSecond: 20,
        warmupTransactions: Math.ceil(transactions * share / 4),
        transactions: Math.ceil(transactions * share)
      })
  }
}

/** Without Tansu: each of its fetches sleeps for half of its longest wait, also when there is a message. */
function latencyCase (messages: number): Case {
  return {
    row: 'latency',
    title: 'produce to consume, 1,000 msg/s of 1 KiB, no fsync',
    settings: { perSecond: 1000, messages, valueBytes: 1024 },
    contestants: servers(['kafka', 'redis', 'limit', ...usualOurs], 'os'),
    metrics: [metrics.p50, metrics.p99, metrics.p999],
    runsOfOurs: 1,
    bytes: messages * 1100,
    warmUpShare: 1,
    run: async (subject, contestant, topic, share) =>
      await runLoad({
        load: contestant.name === 'redis' ? 'redis-latency' : 'latency',
        port: subject.port,
        serverPid: subject.server.pid,
        topic,
        valueBytes: 1024,
        perSecond: 1000,
        warmupMessages: Math.ceil(messages * share / 10),
        messages: Math.ceil(messages * share)
      })
  }
}

/** All cases, with tiny sizes for a smoke run. */
export function allCases (smoke: boolean): Case[] {
  const size = (messages: number): number => smoke ? Math.max(60, Math.round(messages / 10_000)) : messages
  const plain = servers(['kafka', 'limit', 'ringmq'], 'os')
  const cases: Case[] = []
  for (const partitions of [1, 8]) {
    cases.push(
      produceCase(
        'produce-1k',
        'produce 1 KiB batched, Java client, acks=all',
        javaProduce,
        partitions,
        1024,
        size(500_000),
        servers(['kafka', 'tansu', 'limit', ...usualOurs], 'os')
      )
    )
    cases.push(
      produceCase(
        'produce-1k-synced',
        'produce 1 KiB batched, Java client, acks=all, synced but for Kafka',
        javaProduce,
        partitions,
        1024,
        size(500_000),
        [...servers(['kafka'], 'os'), ...servers(['limit', 'ringmq'], 'always')]
      )
    )
    cases.push(
      produceCase(
        'produce-100b',
        'produce 100 B batched, Java client, acks=all',
        javaProduce,
        partitions,
        100,
        size(5_000_000),
        plain
      )
    )
    cases.push(
      fetchCase(
        'fetch-1k',
        'fetch 1 KiB messages from the start, Java client',
        javaFetch,
        partitions,
        size(2_000_000),
        plain
      )
    )
    cases.push(
      produceCase(
        'produce-franz',
        'produce 1 KiB batched, franz-go, acks=all',
        franzProduce,
        partitions,
        1024,
        size(1_000_000),
        plain
      )
    )
    cases.push(
      fetchCase(
        'fetch-franz',
        'fetch 1 KiB messages from the start, franz-go',
        franzFetch,
        partitions,
        size(2_000_000),
        servers(['kafka', 'ringmq'], 'os')
      )
    )
    for (const maxBytes of [2 ** 20, 2 ** 18, 2 ** 16]) {
      cases.push(rawFetchCase(partitions, maxBytes, size(1_000_000), smoke ? 1 : 4))
    }
  }
  for (
    const [connections, inFlight, requests, synced] of [
      [1, 1, 60_000, 10_000],
      [8, 1, 150_000, 40_000],
      [64, 1, 250_000, 100_000],
      [64, 5, 500_000, 200_000]
    ] as const
  ) {
    cases.push(oneRecordCase('one-record', 'os', connections, inFlight, size(requests)))
    cases.push(oneRecordCase('one-record-synced', 'always', connections, inFlight, size(synced)))
  }
  cases.push(rawProduceCase(size(66_000)))
  cases.push(partitionsCase(1, size(100_000)), partitionsCase(64, size(100_000)))
  for (const flush of ['os', 'always'] as const) {
    cases.push(commitCase(flush, 8, size(150_000)), commitCase(flush, 64, size(250_000)))
    for (const partitions of [1, 8]) {
      cases.push(transactionCase(flush, partitions, 1, size(10_000)))
      cases.push(transactionCase(flush, partitions, 8, size(20_000)))
    }
  }
  cases.push(transactionLatencyCase(size(300)))
  cases.push(latencyCase(size(15_000)))
  const order = [
    'produce-1k',
    'produce-1k-synced',
    'produce-raw',
    'produce-100b',
    'fetch-1k',
    'fetch-raw',
    'one-record',
    'one-record-synced',
    'partitions-synced',
    'offset-commit',
    'offset-commit-synced',
    'transactions',
    'transactions-synced',
    'transaction-latency',
    'latency',
    'produce-franz',
    'fetch-franz'
  ]
  return cases.toSorted((a, b) => order.indexOf(a.row) - order.indexOf(b.row))
}
