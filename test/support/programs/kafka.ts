/**
 * Apache Kafka from Maven Central: its class path, a KRaft node, and its tools run by java directly.
 * Tests with Kafka's own clients use the same class path.
 */
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join, resolve } from 'node:path'
import { groupsTopic } from '../../../src/protocol/domain/internal-topics.ts'
import { freePort } from '../ports.ts'
import { type Finished, runProgram, Server } from '../process-stats.ts'
import { lightJavaFlags, mavenClasspath } from './jvm.ts'

export const kafkaVersion = '4.3.1'
/** The last release of Kafka 3, which only trials outside CI install. */
export const olderKafkaVersion = '3.9.1'
/** On a machine that does much else. */
export const startsWithinMs = 300_000

/** Returns the class path of Kafka's server and tools, fetched by Maven into .peers/kafka/lib at the first call. */
export async function kafkaClasspath (): Promise<string> {
  return await mavenClasspath('kafka', [
    `org.apache.kafka:kafka_2.13:${kafkaVersion}`,
    `org.apache.kafka:kafka-tools:${kafkaVersion}`,
    'org.apache.logging.log4j:log4j-slf4j-impl:2.25.4'
  ])
}

/** Returns the class path of the older Kafka's server, which includes ZooKeeper. */
export async function olderKafkaClasspath (): Promise<string> {
  return await mavenClasspath('kafka-3-server', [
    `org.apache.kafka:kafka_2.13:${olderKafkaVersion}`,
    'org.apache.logging.log4j:log4j-slf4j-impl:2.25.4'
  ])
}

/** The tools by the names of their scripts in Kafka's own distribution. */
export const kafkaTool = {
  topics: 'org.apache.kafka.tools.TopicCommand',
  configs: 'kafka.admin.ConfigCommand',
  acls: 'org.apache.kafka.tools.AclCommand',
  transactions: 'org.apache.kafka.tools.TransactionsCommand',
  reassignPartitions: 'org.apache.kafka.tools.reassign.ReassignPartitionsCommand',
  consoleProducer: 'org.apache.kafka.tools.ConsoleProducer',
  consoleConsumer: 'org.apache.kafka.tools.consumer.ConsoleConsumer',
  producerPerformance: 'org.apache.kafka.tools.ProducerPerformance',
  consumerPerformance: 'org.apache.kafka.tools.ConsumerPerformance',
  shareConsumerPerformance: 'org.apache.kafka.tools.ShareConsumerPerformance',
  storage: 'kafka.tools.StorageTool',
  broker: 'kafka.Kafka'
} as const

export interface KafkaToolOptions {
  /** It is killed, and the call fails, after that. Default 2 minutes. */
  readonly withinMs?: number
  readonly input?: string | Uint8Array
  /** Default 512 MB. */
  readonly heapMegabytes?: number
  /** Jars and folders whose classes take the place of Kafka's own. */
  readonly classpath?: readonly string[]
  /** The JVM's flags, apart from the heap size. By default it has the collector of Kafka's own scripts. */
  readonly javaFlags?: readonly string[]
}

/** Runs a class of Kafka's tools to its end. @throws unless it exits 0 in time; the message holds what it printed */
export async function runKafkaTool (
  tool: keyof typeof kafkaTool,
  args: readonly string[],
  options: KafkaToolOptions = {}
): Promise<Finished> {
  const classpath = [...options.classpath ?? [], await kafkaClasspath()].join(':')
  // Output is decoded as text, so the tools must write UTF-8 whatever the machine's locale is.
  return await runProgram('java', [
    `-Xmx${options.heapMegabytes ?? 512}m`,
    '-Dfile.encoding=UTF-8',
    ...options.javaFlags ?? ['-XX:+UseG1GC'],
    '-cp',
    classpath,
    kafkaTool[tool],
    ...args
  ], { withinMs: options.withinMs ?? 120_000, input: options.input })
}

export interface KafkaNode {
  readonly server: Server
  readonly port: number
}

/** Opens and closes a connection. */
export async function accepts (port: number): Promise<boolean> {
  return await new Promise(resolve => {
    const socket = connect(port, '127.0.0.1', () => {
      socket.destroy()
      resolve(true)
    })
    socket.once('error', () => resolve(false))
  })
}

export interface KafkaOptions {
  /** When it is ready; as soon as it accepts connections by default. */
  readonly answers?: (port: number) => Promise<boolean>
  /** Default 1 GB, as in Kafka's own start script. */
  readonly heapMegabytes?: number
  /**
   * Further lines for server.properties; by default the space of a deleted topic comes back at once, as the runs of a
   * table write tens of GB.
   */
  readonly settings?: readonly string[]
  /** Further listeners on the loopback. The protocol is one such as `SASL_SSL`. */
  readonly listeners?: ReadonlyArray<{ readonly name: string, readonly protocol: string, readonly port: number }>
  /** The JVM's flags, apart from the heap size. By default those of Kafka's own start script. */
  readonly javaFlags?: readonly string[]
  /** Its place in a cluster, whose only controller is node 1 without `voters`. By default node 1, on free ports. */
  readonly member?: { readonly id: number, readonly port: number, readonly controllerPort: number }
  /** The controller ports of nodes 1, 2 and so on, if each member is a controller too. */
  readonly voters?: readonly number[]
  /** The class path of plugins. */
  readonly plugins?: readonly string[]
  /** Whether it runs {@link olderKafkaVersion}. */
  readonly isOlder?: boolean
  /** The port of a ZooKeeper, which an older node then uses instead of KRaft. */
  readonly zooKeeperPort?: number
}

const startScriptFlags = [
  '-server',
  '-XX:+UseG1GC',
  '-XX:MaxGCPauseMillis=20',
  '-XX:InitiatingHeapOccupancyPercent=35',
  '-XX:+ExplicitGCInvokesConcurrent',
  '-XX:MaxInlineLevel=15',
  '-Djava.awt.headless=true'
]

/**
 * Starts one node on the loopback; the first start in `folder` formats it.
 * Kafka leaves syncing to the kernel unless a topic has `flush.messages=1`.
 */
export async function startKafka (
  folder: string,
  {
    answers = accepts,
    heapMegabytes = 1024,
    settings = ['log.segment.delete.delay.ms=1000'],
    listeners = [],
    javaFlags = startScriptFlags,
    member,
    voters,
    plugins = [],
    isOlder = false,
    zooKeeperPort
  }: KafkaOptions = {}
): Promise<KafkaNode> {
  const dataDir = resolve(folder)
  const classpath = [isOlder ? await olderKafkaClasspath() : await kafkaClasspath(), ...plugins].join(':')
  const { id, port, controllerPort } = member ?? { id: 1, port: await freePort(), controllerPort: await freePort() }
  const isKraft = zooKeeperPort === undefined
  const isController = isKraft && (id === 1 || voters !== undefined)
  const all = [
    { name: 'PLAINTEXT', protocol: 'PLAINTEXT', port },
    { name: 'CONTROLLER', protocol: 'PLAINTEXT', port: controllerPort },
    ...listeners
  ]
  const addresses = all.filter(({ name }) => isController || name !== 'CONTROLLER')
    .map(({ name, port }) => `${name}://127.0.0.1:${port}`).join(',')
  const quorum = [
    `process.roles=${isController ? 'broker,controller' : 'broker'}`,
    voters === undefined
      ? `controller.quorum.bootstrap.servers=127.0.0.1:${controllerPort}`
      : `controller.quorum.voters=${voters.map((port, index) => `${index + 1}@127.0.0.1:${port}`).join()}`,
    'controller.listener.names=CONTROLLER'
  ]
  const fresh = !existsSync(join(dataDir, 'log', 'meta.properties'))
  mkdirSync(dataDir, { recursive: true })
  const properties = join(dataDir, 'server.properties')
  writeFileSync(
    properties,
    [
      `node.id=${id}`,
      ...isKraft ? quorum : [`zookeeper.connect=127.0.0.1:${zooKeeperPort}`],
      `listeners=${addresses}`,
      `advertised.listeners=${addresses}`,
      `listener.security.protocol.map=${all.map(({ name, protocol }) => `${name}:${protocol}`).join(',')}`,
      'inter.broker.listener.name=PLAINTEXT',
      `log.dirs=${join(dataDir, 'log')}`,
      'num.partitions=1',
      'offsets.topic.replication.factor=1',
      `offsets.topic.num.partitions=${groupsTopic.partitions}`,
      'transaction.state.log.replication.factor=1',
      'transaction.state.log.min.isr=1',
      'group.initial.rebalance.delay.ms=0',
      ...settings,
      ''
    ].join('\n')
  )
  if (fresh && isKraft) {
    await runProgram('java', [
      ...lightJavaFlags,
      '-cp',
      classpath,
      kafkaTool.storage,
      'format',
      ...voters === undefined ? [isController ? '--standalone' : '--no-initial-controllers'] : [],
      '--cluster-id',
      'cmluZ21xLWJlbmNoLXBlZQ',
      '-c',
      properties
    ], { withinMs: startsWithinMs, cwd: dataDir })
  }
  const server = await Server.start(
    {
      name: 'kafka',
      command: 'java',
      args: [
        `-Xmx${heapMegabytes}m`,
        `-Xms${heapMegabytes}m`,
        ...javaFlags,
        '-cp',
        classpath,
        kafkaTool.broker,
        properties
      ],
      // The test plugin for tiered storage writes a log below the working folder.
      cwd: dataDir,
      logFile: join(dataDir, 'server.log')
    },
    async () => await answers(port),
    startsWithinMs
  )
  return { server, port }
}
