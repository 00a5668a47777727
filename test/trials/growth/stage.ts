/** Brokers within memory limits, and the connections of the loads to them. */
import { connect, type Socket } from 'node:net'
import { connect as connectTls, createSecureContext, type SecureContext } from 'node:tls'
import type { Test } from 'tap'
import { errorName } from '../../../src/protocol/domain/error-code.ts'
import type { AnyApi, RequestToWrite } from '../../../src/protocol/api.ts'
import { apis } from '../../../src/protocol/apis.ts'
import { temporaryFolder } from '../../broker/kit.ts'
import { type SecurityFolder, securityFolder } from '../../security/kit.ts'
import { ClusterClient } from '../../support/cluster-client.ts'
import { Cluster } from '../../support/cluster.ts'
import { openNetwork } from '../../support/network.ts'
import { freePorts } from '../../support/ports.ts'
import { cpuOfProcess } from '../../support/process-stats.ts'
import { until } from '../../support/until.ts'
import { Container } from './container.ts'

export interface StageOptions {
  readonly memoryMib: number
  readonly threads: number
  readonly isWatched?: boolean
  readonly root?: string | undefined
}

/** Why the broker refused something, or undefined if it accepted it. */
export type Refusal = string | undefined
export type Port = 'plain' | 'tls' | 'beanstalkd'

export const times = <T>(count: number, make: (index: number) => T): T[] =>
  Array.from({ length: count }, (_, index) => make(index))

/** Returns the first error at any depth of a response. */
export function refusalIn (response: unknown): Refusal {
  if (typeof response !== 'object' || response === null) return undefined
  const { errorCode = 0, errorMessage } = response as { errorCode?: number, errorMessage?: string | null }
  if (errorCode !== 0) return `${errorName(errorCode)} ${errorMessage ?? ''}`.trim()
  for (const list of Object.values(response)) {
    if (Array.isArray(list) && typeof list[0] === 'object' && list.some(refusalIn)) {
      return refusalIn(list.find(refusalIn))
    }
  }
  return undefined
}

export const produceTo = (name: string, indexes: readonly number[], records: Uint8Array) => (
  { acks: -1, timeoutMs: 60_000, topics: [{ name, partitions: indexes.map(index => ({ index, records })) }] }
)

export const fetchOf = (name: string, count: number, fetchOffset = 0) => ({
  maxWaitMs: 30_000,
  minBytes: 1,
  topics: [{ name, partitions: times(count, index => ({ index, fetchOffset, partitionMaxBytes: 1 << 20 })) }]
})

export const commitOf = (groupId: string, name: string, count: number, committedMetadata = '', committedOffset = 0) => (
  {
    groupId,
    memberId: '',
    topics: [{ name, partitions: times(count, index => ({ index, committedOffset, committedMetadata })) }]
  }
)

export class Stage {
  readonly containers: readonly Container[]
  readonly memoryMib: number
  cluster!: Cluster
  admin!: ClusterClient
  /** With security, the loads are anonymous, and the healthy client is another user. */
  security: SecurityFolder | undefined
  readonly #closers: Array<() => unknown> = []
  readonly #cpuSeconds = new Map<number, number>()
  #secureContext: SecureContext | undefined
  #jobsPort = 0

  /** The first broker has the given memory, and the others have twice as much. */
  private constructor ({ memoryMib, isWatched }: StageOptions, brokers: number) {
    this.memoryMib = memoryMib
    this.containers = times(brokers, index => new Container(index === 0 ? memoryMib : 2 * memoryMib, isWatched))
  }

  static async open (t: Test, options: StageOptions, { brokers = 1, isSecured = false } = {}): Promise<Stage> {
    const folder = await temporaryFolder(t)
    const stage = new Stage(options, brokers)
    const flags = ['--threads', String(options.threads), '--log-flush', 'os', '--log-internal-flush', 'os']
    if (isSecured) {
      stage.security = await securityFolder(t)
      stage.#secureContext = createSecureContext({ ca: stage.security.ca })
      flags.push('--security', 'migrate', '--security-dir', stage.security.paths.brokerDir)
      flags.push('--security-super-users', 'User:ANONYMOUS')
    }
    stage.#jobsPort = await freePorts(brokers)
    stage.cluster = await Cluster.start({
      folder,
      flags,
      root: options.root,
      each: index => ({ env: { RINGMQ_JOBS_PORT: String(stage.#jobsPort + index) } }),
      network: {
        ...await openNetwork('plain', brokers),
        wrapper: index => stage.containers[index]!.wrapper,
        runs: (index, pid) => stage.containers[index]!.watch(pid)
      }
    })
    t.teardown(async () => {
      await stage.cluster.close()
      for (const close of stage.#closers) await close()
      for (const container of stage.containers) container.close()
    })
    stage.admin = stage.#client()
    return stage
  }

  /** Returns a stage for a broker on the default ports, which the caller has started and limited. */
  static around (pid: number, memoryMib: number): Stage {
    const stage = new Stage({ memoryMib, threads: 1, isWatched: true }, 1)
    const node = { address: '127.0.0.1:9092', place: { host: '127.0.0.1', clientPort: 9092 }, process: { pid } }
    stage.cluster = { addresses: [node.address], nodes: [node], running: [node] } as unknown as Cluster
    stage.#jobsPort = 11_300
    stage.admin = stage.#client()
    return stage
  }

  get address (): string {
    return this.cluster.running[0]!.address
  }

  /** Whether every broker lives that the trial has not killed. */
  get isAlive (): boolean {
    return this.cluster.running.every(node => !node.process!.hasEnded)
  }

  /** The CPU time of the trial and its brokers. It bounds the loads, so that a busy machine tries just as much. */
  get cpuSeconds (): number {
    const brokers = this.cluster.running.map(node => node.process!).filter(broker => !broker.hasEnded)
    for (const { pid } of [process, ...brokers]) {
      const { user, system } = cpuOfProcess(pid)
      this.#cpuSeconds.set(pid, user + system)
    }
    return [...this.#cpuSeconds.values()].reduce((sum, seconds) => sum + seconds)
  }

  #client (): ClusterClient {
    const client = new ClusterClient({ addresses: this.cluster.addresses, answerMs: 120_000 })
    this.#closers.push(async () => await client.close())
    return client
  }

  /** Returns a function that sends requests on connections of its own, to a leader of `topic` if that is given. */
  caller<A extends AnyApi> (api: A, version: number, topic?: string) {
    const client = this.#client()
    return async (request: RequestToWrite<A>, partition = 0): Promise<Refusal> => {
      const isRouted = topic !== undefined && this.containers.length > 1
      const address = (isRouted ? await this.admin.leaderOf(topic, partition) : undefined) ?? this.address
      return refusalIn(await client.call(address, api, version, request))
    }
  }

  /** Opens a connection that stays until the end, and reads next to nothing unless it is resumed. */
  socket (port: Port): Socket {
    const { host, clientPort } = this.cluster.nodes[0]!.place
    const socket: Socket = port === 'tls'
      ? connectTls({ host, port: clientPort, secureContext: this.#secureContext })
      : connect(port === 'plain' ? clientPort : this.#jobsPort, host)
    this.#closers.push(() => socket.destroy())
    return socket.on('error', () => {})
  }

  /** Creates a topic unless it exists, and returns its id. */
  async topic (name: string, partitions: number, config: Record<string, string> = {}): Promise<string> {
    await this.admin.createTopic(name, partitions, this.containers.length, config)
    for (let index = 0; index < partitions; index++) {
      await until(async () => await this.admin.endOf(name, index).then(() => true, () => false))
    }
    return (await this.admin.metadataFrom(this.address, [name])).topics[0]!.topicId
  }

  /** Waits until the coordinators of groups (0) or transactions (1) exist. */
  async coordinators (keyType: 0 | 1): Promise<void> {
    const request = { keyType, coordinatorKeys: times(100, String) }
    await until(async () =>
      refusalIn(await this.admin.call(this.address, apis.findCoordinator, 4, request)) === undefined
    )
  }

  checkSurvival (t: Test): void {
    for (const { description, peakMib, wasExceeded } of this.containers) {
      t.notOk(wasExceeded, `the broker stays within ${description}, with a peak of ${peakMib} MiB of anonymous memory`)
    }
    t.ok(this.isAlive, 'no broker has ended')
    const logs = this.cluster.nodes.map(node => [...node.logs, node.process?.errors ?? ''].join('\n').split('\n'))
    t.same(
      logs.flat().filter(line => /crashed|thread exited|\bfatal\b/i.test(line)).slice(0, 3),
      [],
      'no actor or thread has crashed'
    )
    if (t.passing()) return
    for (const log of logs) {
      t.comment(
        log.flatMap(line => line.match(/{"level.*|^[^{].*/) ?? []).slice(-20).map(line => line.slice(0, 400)).join('\n')
      )
    }
  }
}
