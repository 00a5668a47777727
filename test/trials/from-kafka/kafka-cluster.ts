/** Real brokers of Apache Kafka with TLS, SCRAM and ACLs, which keep their addresses when they are killed. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { lightJavaFlags } from '../../support/programs/jvm.ts'
import { accepts, olderKafkaClasspath, startKafka, startsWithinMs } from '../../support/programs/kafka.ts'
import { certificateSettings } from '../../support/programs/secured-kafka.ts'
import { Server } from '../../support/process-stats.ts'
import { RingMQ } from '../../../src/client/index.ts'
import { apis } from '../../../src/protocol/apis.ts'
import { RawClient } from '../../support/raw-client.ts'
import { javaSettings } from '../../system/kafka-clients/login-settings.ts'
import type { Right } from '../../system/stream-processors/security.ts'
import { freePorts } from '../../support/ports.ts'
import type { SecurityFolder } from '../../security/kit.ts'
import { until } from '../../support/until.ts'

export interface KafkaClusterOptions {
  /** Default 1. With KRaft, the first broker is also the only controller. */
  readonly brokers?: number
  /** The older Kafka runs with KRaft or with ZooKeeper. By default the cluster has the current version. */
  readonly older?: 'kraft' | 'zookeeper'
  /** Further lines for server.properties. */
  readonly settings?: readonly string[]
}

export class KafkaCluster {
  /** The listeners with TLS and SCRAM. The security folder's administrator is a super user. */
  readonly addresses: readonly string[]
  /** The listeners between brokers. They need no login, and their clients are super users. */
  readonly plainAddresses: readonly string[]
  /** A client of the plain listeners. */
  readonly client: RingMQ
  readonly #folder: string
  readonly #security: SecurityFolder
  readonly #options: KafkaClusterOptions
  /** The port of the controller or of ZooKeeper. The two ports of each broker follow it. */
  readonly #firstPort: number
  readonly #servers = new Map<number | 'zookeeper', Server>()

  private constructor (folder: string, security: SecurityFolder, options: KafkaClusterOptions, firstPort: number) {
    this.#folder = folder
    this.#security = security
    this.#options = options
    this.#firstPort = firstPort
    const ports = Array.from({ length: options.brokers ?? 1 }, (_, index) => this.#plainPort(index))
    this.plainAddresses = ports.map(port => `127.0.0.1:${port}`)
    this.addresses = ports.map(port => `127.0.0.1:${port + 1}`)
    this.client = new RingMQ({ brokers: this.plainAddresses, timeout: startsWithinMs })
  }

  /** Resolves when the administrator can log in. */
  static async start (
    folder: string,
    security: SecurityFolder,
    options: KafkaClusterOptions = {}
  ): Promise<KafkaCluster> {
    const cluster = new KafkaCluster(folder, security, options, await freePorts(1 + 2 * (options.brokers ?? 1)))
    try {
      if (options.older === 'zookeeper') await cluster.#startZooKeeper()
      await Promise.all(cluster.addresses.map(async (_, index) => await cluster.start(index)))
      await cluster.addUser('admin', [])
      return cluster
    } catch (error) {
      await cluster.close()
      throw error
    }
  }

  get isOlder (): boolean {
    return this.#options.older !== undefined
  }

  /** Starts a broker that is down. `settings` replace those of the cluster's options for this process. */
  async start (index: number, settings = this.#options.settings ?? []): Promise<void> {
    const { older, brokers = 1 } = this.#options
    const [dataDir, port] = [join(this.#folder, `kafka-${index + 1}`), this.#plainPort(index)]
    const authorizer = older === 'zookeeper'
      ? 'kafka.security.authorizer.AclAuthorizer'
      : 'org.apache.kafka.metadata.authorizer.StandardAuthorizer'
    const { server } = await startKafka(dataDir, {
      member: { id: index + 1, port, controllerPort: this.#firstPort },
      isOlder: this.isOlder,
      zooKeeperPort: older === 'zookeeper' ? this.#firstPort : undefined,
      listeners: [{ name: 'LOGIN', protocol: 'SASL_SSL', port: port + 1 }],
      heapMegabytes: 384,
      javaFlags: lightJavaFlags,
      settings: [
        `authorizer.class.name=${authorizer}`,
        'super.users=User:ANONYMOUS;User:admin',
        ...certificateSettings(dataDir, this.#security),
        'sasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512',
        ...[256, 512].map(bits =>
          `listener.name.login.scram-sha-${bits}.sasl.jaas.config=` +
          'org.apache.kafka.common.security.scram.ScramLoginModule required;'
        ),
        `default.replication.factor=${brokers}`,
        ...['offsets.topic', 'transaction.state.log', 'share.coordinator.state.topic']
          .flatMap(topic => [`${topic}.replication.factor=${brokers}`, `${topic}.num.partitions=${brokers}`]),
        'share.coordinator.state.topic.min.isr=1',
        `initial.broker.registration.timeout.ms=${startsWithinMs}`,
        'log.cleaner.dedupe.buffer.size=2000000',
        'num.network.threads=1',
        'num.io.threads=2',
        ...settings
      ]
    })
    this.#servers.set(index, server)
  }

  async stop (index: number, signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    await this.#servers.get(index)!.stop(signal, startsWithinMs)
  }

  /** Creates a user who has the administrator's password, and waits until every broker knows the user's rights. */
  async addUser (name: string, rights: readonly Right[]): Promise<void> {
    const admin = this.client.admin()
    if (rights.length > 0) {
      await admin.createAcls(rights.map(right => ({ principal: `User:${name}`, ...right })), { force: true })
    }
    await admin.setUser(name, { password: this.#security.adminPassword, disconnect: false })
    // Brokers apply changes in order, so the credentials come last.
    for (const address of this.plainAddresses) {
      const client = await RawClient.connect(address)
      await until(async () => {
        const { results } = await client.call(
          apis.describeUserScramCredentials,
          0,
          { users: [{ name }] },
          startsWithinMs
        )
        return results[0]?.credentialInfos.length === 2
      }).finally(() => client.close())
    }
  }

  /** Returns the properties with which Kafka's Java client logs in as a user. */
  properties (username = 'admin'): Record<string, string> {
    const { adminPassword: password, paths } = this.#security
    return {
      'bootstrap.servers': this.addresses.join(),
      ...javaSettings({ mechanism: 'SCRAM-SHA-512', username, password, caFile: paths.ca, folder: this.#folder })
    }
  }

  /** Writes those properties, and returns the path for `--command-config`. */
  commandConfig (username = 'admin'): string {
    const path = join(this.#folder, `kafka-${username}.properties`)
    writeFileSync(path, Object.entries(this.properties(username)).map(entry => `${entry.join('=')}\n`).join(''))
    return path
  }

  async close (): Promise<void> {
    await this.client.close({ timeout: 1000 })
    await Promise.all(this.#servers.values().map(async server => await server.stop('SIGKILL')))
  }

  #plainPort (index: number): number {
    return this.#firstPort + 1 + 2 * index
  }

  async #startZooKeeper (): Promise<void> {
    const [path, port] = [join(this.#folder, 'zookeeper'), this.#firstPort]
    const settings = [
      `dataDir=${path}`,
      `clientPort=${port}`,
      'clientPortAddress=127.0.0.1',
      'admin.enableServer=false'
    ]
    writeFileSync(`${path}.properties`, settings.join('\n'))
    const main = 'org.apache.zookeeper.server.ZooKeeperServerMain'
    const args = ['-Xmx128m', ...lightJavaFlags, '-cp', await olderKafkaClasspath(), main, `${path}.properties`]
    const command = { name: 'zookeeper', command: 'java', args, logFile: `${path}.log` }
    this.#servers.set('zookeeper', await Server.start(command, async () => await accepts(port), startsWithinMs))
  }
}
