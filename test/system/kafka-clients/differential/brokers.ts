/** Three brokers of Apache Kafka or of RingMQ, as processes behind one interface. */
import { join } from 'node:path'
import { lightJavaFlags } from '../../../support/programs/jvm.ts'
import { startKafka } from '../../../support/programs/kafka.ts'
import type { Server } from '../../../support/process-stats.ts'
import { Cluster } from '../../../support/cluster.ts'
import { openNetwork } from '../../../support/network.ts'
import { freePort } from '../../../support/ports.ts'
import { allBrokers, type Restart } from './steps.ts'

export interface Brokers {
  readonly name: 'Kafka' | 'RingMQ'
  readonly addresses: readonly string[]
  start(brokers: readonly number[]): Promise<unknown>
  stop(restart: Restart): Promise<unknown>
  close(): Promise<unknown>
}

const kafkaSettings = [
  'auto.create.topics.enable=false',
  'offsets.topic.num.partitions=1',
  'transaction.state.log.num.partitions=1',
  'leader.imbalance.check.interval.seconds=10',
  'replica.fetch.backoff.ms=300',
  'broker.session.timeout.ms=20000',
  'num.network.threads=1',
  'num.io.threads=2',
  'log.initial.task.delay.ms=0',
  'log.retention.check.interval.ms=1000',
  'log.cleaner.backoff.ms=1000',
  'log.cleaner.dedupe.buffer.size=2097152',
  'log.index.size.max.bytes=4096'
]

export async function kafkaBrokers (folder: string): Promise<Brokers> {
  const controllerPort = await freePort()
  const ports = await Promise.all(allBrokers.map(freePort))
  const servers = new Map<number, Server>()
  return {
    name: 'Kafka',
    addresses: ports.map(port => `127.0.0.1:${port}`),
    start: async brokers =>
      await Promise.all(brokers.map(async broker => {
        const { server } = await startKafka(join(folder, `kafka-${broker + 1}`), {
          member: { id: broker + 1, port: ports[broker]!, controllerPort },
          heapMegabytes: 384,
          javaFlags: lightJavaFlags,
          settings: kafkaSettings
        })
        servers.set(broker, server)
      })),
    // Kafka is never killed: it saves its log starts only once a minute, so deleted messages would return.
    async stop ({ brokers }) {
      // The others need the controller, which is the first broker, to stop cleanly.
      for (const broker of brokers.toReversed()) await servers.get(broker)!.stop('SIGTERM', 120_000)
    },
    close: async () => await Promise.all(servers.values().map(async server => await server.stop('SIGKILL')))
  }
}

/** @param root  the checkout whose brokers run */
export async function ringmqBrokers (folder: string, root: string): Promise<Brokers> {
  const cluster = await Cluster.prepare({
    network: await openNetwork('plain', allBrokers.length),
    folder,
    root,
    flags: [
      '--threads=1',
      '--jobs-port=0',
      '--enable-follower-read=true',
      '--raft-rtt-millisecond=200',
      '--broker-session-timeout=20s'
    ],
    each: broker => ({
      env: {
        NODE_OPTIONS: `--import=${import.meta.resolve('./quick-retention.mjs')}`,
        RINGMQ_LOGGING_FILE: join(folder, `broker-${broker + 1}.log`)
      }
    })
  })
  return {
    name: 'RingMQ',
    addresses: cluster.addresses,
    start: async brokers => await Promise.all(brokers.map(async broker => await cluster.start(broker))),
    stop: async ({ brokers, how }) => await Promise.all(brokers.map(async broker => await cluster[how](broker))),
    close: async () => await cluster.close()
  }
}
