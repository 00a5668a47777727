/** The tools of Apache Kafka, which use its Java client. */
import assert from 'node:assert/strict'
import { globSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { peersRoot } from '../../support/folders.ts'
import { compileJava, lightJavaFlags, mavenClasspath } from '../../support/programs/jvm.ts'
import { kafkaClasspath, type kafkaTool, type KafkaToolOptions, runKafkaTool } from '../../support/programs/kafka.ts'
import { ProcessProducer } from './client-process.ts'
import type { Client, Member, Sample, Target } from './client.ts'
import { memberProcess } from './line-process.ts'
import { javaSettings } from './login-settings.ts'
import { type Login, mechanisms } from './login.ts'

const nullText = '(null)'
/** VerifiableConsumer has no flag for the isolation level. */
const readCommitted = join(import.meta.dirname, 'java', 'read-committed.properties')
export const olderJavaVersion = '3.9.1'
const olderJar = join(peersRoot, 'kafka-3', 'lib', `kafka-clients-${olderJavaVersion}.jar`)

/** @param classpath  goes before that of Kafka's tools, which also run on the client of an earlier version */
const clientWith = (classpath: readonly string[]): Omit<Client, 'name' | 'prepare'> => ({
  codecs: ['none', 'gzip', 'snappy', 'lz4', 'zstd'],
  // The console tools pass records as lines of text.
  canSend: ({ headers }) => new Set(headers.map(([name]) => name)).size === headers.length,

  async produce ({ broker, topic, login }, samples, { codec = 'none', idempotent = false } = {}) {
    const lines = samples.map(({ key, value, headers }) => {
      const pairs = headers.map(([name, value]) => `${name}:${value ?? nullText}`).join(',')
      return `${pairs === '' ? nullText : pairs}\t${key ?? nullText}\t${value ?? nullText}\n`
    })
    await run('consoleProducer', [
      '--bootstrap-server',
      broker,
      '--topic',
      topic,
      '--compression-codec',
      codec,
      // Without it the tool sends again after 1.5 s: on a busy machine records would be there twice.
      '--command-property',
      `enable.idempotence=${idempotent}`,
      '--request-timeout-ms',
      '30000',
      '--reader-property',
      'parse.headers=true',
      '--reader-property',
      'parse.key=true',
      '--reader-property',
      `null.marker=${nullText}`,
      // Otherwise the tool only logs a rejected record.
      ...login === undefined ? [] : ['--sync', ...loginArguments(login)]
    ], { input: lines.join(''), classpath, javaFlags: javaFlags(login) })
  },

  async consume ({ broker, topic }, count, isolation = 'read_uncommitted') {
    const stdout = await run('consoleConsumer', [
      '--bootstrap-server',
      broker,
      '--topic',
      topic,
      '--partition',
      '0',
      '--offset',
      'earliest',
      '--max-messages',
      String(count),
      '--timeout-ms',
      '60000',
      '--isolation-level',
      isolation,
      ...['print.headers=true', 'print.key=true', `null.literal=${nullText}`].flatMap(
        property => ['--formatter-property', property]
      )
    ], { classpath })
    return stdout.split('\n').filter(line => line !== '').map(readRecord)
  },

  async join ({ broker, topic, login }: Target, group, reading): Promise<Member> {
    return memberProcess({
      command: 'java',
      args: [
        '-Xmx256m',
        ...javaFlags(login),
        '-cp',
        [...classpath, await kafkaClasspath()].join(':'),
        'org.apache.kafka.tools.VerifiableConsumer',
        '--bootstrap-server',
        broker,
        '--topic',
        topic,
        '--group-id',
        group,
        '--group-protocol',
        'classic',
        '--reset-policy',
        reading?.reset ?? 'earliest',
        ...reading?.isolation === 'read_committed' ? ['--command-config', readCommitted] : [],
        '--session-timeout',
        '10000',
        '--verbose',
        ...login === undefined ? [] : loginArguments(login)
      ],
      leave: 'SIGTERM',
      read: readEvent
    })
  },

  transact: async (broker, id, timeoutMs) =>
    new ProcessProducer([
      'java',
      '-Xmx256m',
      ...lightJavaFlags,
      '-cp',
      [...classpath, await javaClasses(), await kafkaClasspath()].join(':'),
      'Transact',
      broker,
      id,
      String(timeoutMs)
    ])
})

/** Returns the folder with the classes of the programs in ./java. */
export async function javaClasses (): Promise<string> {
  const sources = globSync(join(import.meta.dirname, 'java', '*.java')).sort()
  return await compileJava('clients', sources, await kafkaClasspath())
}

export const java: Client = {
  name: 'java',
  ...clientWith([]),
  mechanisms,

  async prepare () {
    await javaClasses()
  },

  chain: {
    command: async ({ broker, input, output, group, id }) => [
      'java',
      '-Xmx256m',
      ...lightJavaFlags,
      '-cp',
      await kafkaClasspath(),
      'org.apache.kafka.tools.TransactionalMessageCopier',
      '--broker-list',
      broker,
      '--input-topic',
      input,
      '--input-partition',
      '0',
      '--output-topic',
      output,
      '--consumer-group',
      group,
      '--transactional-id',
      id,
      '--group-mode',
      '--use-group-metadata',
      '--enable-random-aborts',
      '--transaction-size',
      '20',
      '--transaction-timeout',
      '10000'
    ]
  },

  extra: { topics, performance }
}

/**
 * The last client that knows only the first protocol of transactions. Programs with Java's client often have one that
 * old.
 */
export const olderJava: Client = {
  name: 'java 3',
  ...clientWith([olderJar]),
  checks: ['quick', 'values', 'codecs', 'idempotent', 'group'],

  async prepare () {
    await javaClasses()
    await mavenClasspath('kafka-3', [`org.apache.kafka:kafka-clients:${olderJavaVersion}`])
  }
}

/** kafka-topics: create, list, describe, delete. */
async function topics ({ broker, topic }: Target): Promise<void> {
  const name = `${topic}-made-by-java`
  const command = async (...args: string[]): Promise<string> =>
    await run('topics', ['--bootstrap-server', broker, ...args])
  const list = async (): Promise<string[]> => (await command('--list')).split('\n')
  assert.match(
    await command('--create', '--topic', name, '--partitions', '3', '--replication-factor', '1'),
    new RegExp(`Created topic ${name}`)
  )
  assert.ok((await list()).includes(name))
  const description = await command('--describe', '--topic', name)
  assert.match(description, /PartitionCount: 3\s+ReplicationFactor: 1/)
  assert.equal(Array.from(description.matchAll(/Partition: \d+\s+Leader: \d+\s+Replicas: \d+\s+Isr: \d+/g)).length, 3)
  await command('--delete', '--topic', name)
  assert.ok(!(await list()).includes(name))
  await assert.rejects(command('--describe', '--topic', name), /does not exist/)
}

/** Both performance tools: what goes in comes out, without errors. */
async function performance ({ broker, topic }: Target): Promise<void> {
  const records = 50_000
  const produced = await run('producerPerformance', [
    '--topic',
    topic,
    '--num-records',
    String(records),
    '--record-size',
    '1000',
    '--throughput',
    '-1',
    '--bootstrap-server',
    broker,
    '--command-property',
    'acks=all',
    'enable.idempotence=true'
  ])
  assert.match(produced, new RegExp(`^${records} records sent`, 'm'))
  const consumed = await run('consumerPerformance', [
    '--bootstrap-server',
    broker,
    '--topic',
    topic,
    '--num-records',
    String(records),
    '--timeout',
    '60000'
  ])
  // start.time, end.time, data.consumed.in.MB, MB.sec, data.consumed.in.nMsg, …
  const figures = consumed.trim().split('\n').at(-1)!.split(', ')
  assert.equal(Number(figures[4]), records, consumed)
}

function loginArguments (login: Login): string[] {
  const file = join(login.folder, 'client.properties')
  writeFileSync(file, Object.entries(javaSettings(login)).map(([name, value]) => `${name}=${value}\n`).join(''))
  return ['--command-config', file]
}

/** Since version 4, the client calls only token endpoints that the JVM's flags allow. */
function javaFlags (login: Login | undefined): string[] {
  if (login === undefined) return lightJavaFlags
  const allowed = login.mechanism === 'OAUTHBEARER' ? login.tokenUrl : ''
  return [...lightJavaFlags, `-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=${allowed}`]
}

async function run (
  tool: keyof typeof kafkaTool,
  args: readonly string[],
  options: KafkaToolOptions = {}
): Promise<string> {
  const { stdout } = await runKafkaTool(tool, args, { javaFlags: lightJavaFlags, ...options, heapMegabytes: 256 })
  return stdout
}

function readRecord (line: string): Sample {
  const [headers, key, value] = line.split('\t').map(text => text === nullText ? null : text) as [
    string,
    string | null,
    string | null
  ]
  const pairs = headers === 'NO_HEADERS' ? [] : headers.split(',').map(pair => pair.split(':') as [string, string])
  return { key, value, headers: pairs.map(([name, value]) => [name, value === nullText ? null : value]) }
}

function readEvent (line: string, member: Member): void {
  if (!line.startsWith('{')) return
  const event = JSON.parse(line) as {
    name: string
    partitions?: { partition: number }[]
    offsets?: { partition: number, offset: number }[]
    success?: boolean
    partition?: number
    offset?: number
  }
  if (event.name === 'record_data') member.take(event.partition!, event.offset!)
  else if (event.name === 'offsets_committed' && event.success === true) {
    for (const { partition, offset } of event.offsets!) {
      member.commit(partition, offset)
    }
  } else if (event.name === 'partitions_assigned') {
    member.assign([...member.assigned, ...event.partitions!.map(({ partition }) => partition)])
  } else if (event.name === 'partitions_revoked') {
    const gone = new Set(event.partitions!.map(({ partition }) => partition))
    member.assign(member.assigned.filter(partition => !gone.has(partition)))
  }
}
