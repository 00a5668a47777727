/**
 * Three Apache Kafka nodes on the loopback, each broker and controller in one process (KRaft), with the heap and flags
 * of its own start script.
 */
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { metadata } from '../../src/protocol/apis/metadata.ts'
import { RawClient } from '../../test/support/raw-client.ts'
import { type NetworkKind, openNetwork } from '../../test/support/network.ts'
import { freePort } from '../../test/support/ports.ts'
import type { SecurityFolder } from '../../test/security/kit.ts'
import { lightJavaFlags } from '../../test/support/programs/jvm.ts'
import { kafkaClasspath, kafkaTool, runKafkaTool, startsWithinMs } from '../../test/support/programs/kafka.ts'
import { certificateSettings } from '../../test/support/programs/secured-kafka.ts'
import { Server } from '../../test/support/process-stats.ts'
import { dataFolder } from '../../test/support/programs/subjects.ts'
import { type ClusterSubject, cutterOf, nodes } from './subject.ts'

const clusterId = 'cmluZ21xLWJlbmNoLXBlZQ'
/** Kafka's own, in `kafka-server-start.sh` and `kafka-run-class.sh`. */
const flags = [
  '-Xmx1g',
  '-Xms1g',
  '-server',
  '-XX:+UseG1GC',
  '-XX:MaxGCPauseMillis=20',
  '-XX:InitiatingHeapOccupancyPercent=35',
  '-XX:+ExplicitGCInvokesConcurrent',
  '-XX:MaxInlineLevel=15',
  '-Djava.awt.headless=true'
]
const scramSettings = [
  'sasl.enabled.mechanisms=SCRAM-SHA-256',
  'listener.name.sasl_ssl.scram-sha-256.sasl.jaas.config=' +
  'org.apache.kafka.common.security.scram.ScramLoginModule required;'
]

interface KafkaClusterOptions {
  readonly folder?: string
  /** Lines that override the usual settings. */
  readonly settings?: readonly string[]
  /** With this, the brokers replicate over TLS, and its administrator can log in with SCRAM over TLS. */
  readonly security?: SecurityFolder | undefined
}

export async function startKafkaCluster (
  kind: NetworkKind,
  { folder = dataFolder('cluster-kafka'), settings = [], security }: KafkaClusterOptions = {}
): Promise<ClusterSubject> {
  const classpath = await kafkaClasspath()
  rmSync(folder, { recursive: true, force: true })
  const network = await openNetwork(kind, nodes)
  const { places } = network
  const controllers = places.map(({ raftAddress }, i) => `${i + 1}@${raftAddress}`).join()
  const freeAddresses = async (): Promise<string[]> =>
    await Promise.all(places.map(async ({ host }) => `${host}:${await freePort()}`))
  const [linkAddresses, tlsAddresses] = [await freeAddresses(), await freeAddresses()]
  const links = linkAddresses.map((address, i) => security ? `,SSL://${address},SASL_SSL://${tlsAddresses[i]}` : '')
  const properties = places.map(({ host, clientPort, raftAddress }, i) => {
    const dataDir = join(folder, `node-${i + 1}`)
    mkdirSync(dataDir, { recursive: true })
    const file = join(dataDir, 'server.properties')
    writeFileSync(
      file,
      [
        'process.roles=broker,controller',
        `node.id=${i + 1}`,
        `controller.quorum.voters=${controllers}`,
        `listeners=PLAINTEXT://${host}:${clientPort},CONTROLLER://${raftAddress}${links[i]}`,
        `advertised.listeners=PLAINTEXT://${host}:${clientPort}${links[i]}`,
        'controller.listener.names=CONTROLLER',
        'listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_SSL:SASL_SSL',
        `inter.broker.listener.name=${security ? 'SSL' : 'PLAINTEXT'}`,
        ...security ? [...certificateSettings(dataDir, security), ...scramSettings] : [],
        `log.dirs=${join(dataDir, 'log')}`,
        `initial.broker.registration.timeout.ms=${startsWithinMs}`,
        'num.partitions=1',
        'offsets.topic.replication.factor=3',
        'offsets.topic.num.partitions=4',
        'transaction.state.log.replication.factor=3',
        'transaction.state.log.min.isr=2',
        'group.initial.rebalance.delay.ms=0',
        'log.segment.delete.delay.ms=1000',
        ...settings,
        ''
      ].join('\n')
    )
    return file
  })
  const format = ['format', '--cluster-id', clusterId]
  if (security) format.push('--add-scram', `SCRAM-SHA-256=[name=admin,password="${security.adminPassword}"]`)
  await Promise.all(properties.map(async file => {
    await runKafkaTool('storage', [...format, '-c', file], { javaFlags: lightJavaFlags })
  }))
  const addresses = places.map(({ host, clientPort }) => `${host}:${clientPort}`)
  const servers: Array<Server | undefined> = places.map(() => undefined)
  const start = async (index: number): Promise<void> => {
    const [command, ...words] = [
      ...network.wrapper(index),
      'java',
      ...flags,
      '-cp',
      classpath,
      kafkaTool.broker,
      properties[index]!
    ]
    servers[index] = await Server.start(
      {
        name: `kafka ${index + 1}`,
        command: command!,
        args: words,
        logFile: join(folder, `node-${index + 1}`, 'server.log')
      },
      async () => await responses(addresses[index]!),
      startsWithinMs
    )
  }
  const end = async (index: number, signal: NodeJS.Signals, withinMs: number): Promise<void> => {
    await servers[index]?.stop(signal, withinMs)
    servers[index] = undefined
  }
  // One alone is no quorum and does not answer: all are started at once.
  await Promise.all(places.map(async (_, index) => await start(index)))
  return {
    name: 'kafka',
    addresses,
    ...security && { tlsAddresses },
    pidOf: index => servers[index]?.pid,
    kill: async index => await end(index, 'SIGKILL', 15_000),
    pause: index => {
      process.kill(servers[index]!.pid, 'SIGSTOP')
    },
    resume: index => {
      process.kill(servers[index]!.pid, 'SIGCONT')
    },
    stop: async index => await end(index, 'SIGTERM', 60_000),
    start,
    cutOff: cutterOf(network),
    heal: async () => await network.heal(),
    close: async () => {
      await Promise.all(places.map(async (_, index) => await end(index, 'SIGKILL', 15_000)))
      await network.close()
    }
  }
}

/** Whether it lists a broker. */
async function responses (address: string): Promise<boolean> {
  const client = await RawClient.connect(address, 1000)
  try {
    return (await client.call(metadata, 12, { topics: [], allowAutoTopicCreation: false }, 1000)).brokers.length > 0
  } finally {
    client.close()
  }
}
