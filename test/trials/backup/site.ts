/** The source cluster or a restored one, with the clients through which the trial uses it. */
import { RingMQ } from '../../../src/index.ts'
import { ClusterClient } from '../../support/cluster-client.ts'
import type { Cluster } from '../../support/cluster.ts'
import type { Security } from '../../system/stream-processors/security.ts'

const timeoutMs = 60_000

export class Site {
  /** Both clients are the administrator. */
  readonly client: RingMQ
  readonly raw: ClusterClient
  /** The beanstalkd port of the first broker. Only restored clusters have one. */
  readonly jobsPort: number | undefined
  readonly #brokers: readonly string[]
  readonly #security: Security

  constructor ({ addresses }: Cluster, security: Security, jobsPort?: number) {
    this.#brokers = addresses
    this.#security = security
    this.jobsPort = jobsPort
    this.client = this.logIn()
    this.raw = new ClusterClient({ addresses, answerMs: timeoutMs, connect: security.clusterOptions.connect })
  }

  /** Returns a new client, which the caller must close. */
  logIn (username?: string, password?: string): RingMQ {
    return new RingMQ({
      brokers: this.#brokers,
      timeout: timeoutMs,
      ...this.#security.folder.login(username, password)
    })
  }

  async createTopic (name: string, partitions = 1, config: Readonly<Record<string, string>> = {}): Promise<void> {
    await this.client.admin().ensureTopic({ name, partitions, replicas: this.#brokers.length, config })
  }

  async [Symbol.asyncDispose] (): Promise<void> {
    await Promise.allSettled([this.client.close({ timeout: 1000 }), this.raw.close()])
  }
}
