/** Brokers as processes that form one cluster: started, killed, frozen, stopped, erased, and looked at from outside. */
import { mkdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { BrokerProcess, type Exit } from './broker-process.ts'
import { ClusterClient, type ClusterClientOptions, type Metadata, sleep } from './cluster-client.ts'
import type { Sample } from '../system/cluster/memory.ts'
import type { Network, Place } from './network.ts'
import { hang } from './until.ts'

export interface ClusterOptions {
  readonly network: Network
  /** Of the data of all brokers. */
  readonly folder: string
  /** For all brokers, behind those that make the cluster. */
  readonly flags?: readonly string[]
  /** More of some brokers, by index. */
  readonly each?: (broker: number) => {
    readonly env?: Readonly<Record<string, string>>
    readonly dataDir?: string
    /** The brokers whose addresses its next process has in its list; all unless said. None: it runs alone. */
    readonly knows?: readonly number[]
    /** Of the checkout whose broker its next process is; `root` of all unless said. */
    readonly root?: string
  }
  /** Of the checkout whose brokers these are; this one unless said. */
  readonly root?: string | undefined
  /** The checkout that founds the cluster before its brokers start as said. Founders must have one version. */
  readonly foundedBy?: string | undefined
  /** The executable of another Node.js than this one. */
  readonly node?: string | undefined
  /** Opens the connections through which the brokers are observed. */
  readonly connect?: ClusterClientOptions['connect']
}

const readyMsMax = 180_000
const checkTimeoutMs = 1000

/** One broker through all its processes. */
export class BrokerNode {
  readonly index: number
  readonly place: Place
  readonly dataDir: string
  state: 'down' | 'running' | 'paused' = 'down'
  process: BrokerProcess | undefined
  /** Ends of its log output of processes that are gone. */
  readonly logs: string[] = []

  constructor (index: number, place: Place, dataDir: string) {
    this.index = index
    this.place = place
    this.dataDir = dataDir
  }

  get address (): string {
    return `${this.place.host}:${this.place.clientPort}`
  }
  get name (): string {
    return `broker-${this.index + 1}`
  }
}

export class Cluster {
  readonly nodes: readonly BrokerNode[]
  #options: ClusterOptions
  readonly #client: ClusterClient
  #isClosed = false

  private constructor (options: ClusterOptions) {
    this.#options = options
    this.nodes = options.network.places.map((place, index) =>
      new BrokerNode(index, place, options.each?.(index).dataDir ?? join(options.folder, `broker-${index + 1}`))
    )
    this.#client = new ClusterClient({ addresses: this.addresses, answerMs: checkTimeoutMs, connect: options.connect })
  }

  /** With empty folders, and no broker started. */
  static async prepare (options: ClusterOptions): Promise<Cluster> {
    const cluster = new Cluster(options)
    for (const { dataDir } of cluster.nodes) await mkdir(dataDir, { recursive: true })
    return cluster
  }

  /** Starts all brokers at once on empty folders. @throws with the output of one that does not come up */
  static async start (options: ClusterOptions): Promise<Cluster> {
    const cluster = await Cluster.prepare(options)
    try {
      if (options.foundedBy !== undefined) await cluster.found(options.foundedBy)
      await Promise.all(cluster.nodes.map(async ({ index }) => await cluster.start(index)))
      await cluster.isWhole()
      return cluster
    } catch (error) {
      await cluster.close()
      throw cluster.withLogs(error)
    }
  }

  /** Has the brokers of another checkout found the cluster, and stops them. */
  async found (root: string): Promise<void> {
    const options = this.#options
    this.#options = { ...options, each: () => ({ root }) }
    await this.repair()
    await this.isWhole()
    await Promise.all(this.nodes.map(async ({ index }) => await this.stop(index)))
    this.#options = options
  }

  get addresses (): string[] {
    return this.nodes.map(({ address }) => address)
  }
  get network (): Network {
    return this.#options.network
  }
  get running (): BrokerNode[] {
    return this.nodes.filter(({ state }) => state === 'running')
  }

  #flags (node: BrokerNode): string[] {
    const { place } = node
    const alone = ['--node-id', node.name, '--bind-addr', place.host]
    const knows = this.#options.each?.(node.index).knows ??
      (this.nodes.length === 1 ? [] : this.nodes.map(({ index }) => index))
    const listed = knows.map(index => this.nodes[index]!.place.toldRaftAddress).join()
    const told = place.toldRaftAddress === place.raftAddress ? [] : ['--advertised-raft-addr', place.toldRaftAddress]
    const joined = knows.length === 0
      ? []
      : ['--raft-addr', place.raftAddress, ...told, '--discovery-type', 'memory', '--discovery-endpoints', listed]
    return [...alone, ...joined, '--logging-level', 'warn', ...this.#options.flags ?? []]
  }

  /** Starts a broker that is down, on what its folder holds. Resolves when it says that it is ready. */
  async start (index: number, flags: readonly string[] = []): Promise<void> {
    const node = this.nodes[index]!
    const { network, each } = this.#options
    const { env, root = this.#options.root } = each?.(index) ?? {}
    node.process = BrokerProcess.spawn({
      dataDir: node.dataDir,
      port: node.place.clientPort,
      flags: [...this.#flags(node), ...flags],
      wrapper: network.wrapper(index),
      node: this.#options.node,
      // Unlike a flag, the variable yields to the mode that a test sets, and the oldest releases ignore it.
      env: { ...network.kind === 'namespaces' && { RINGMQ_SECURITY: 'off' }, ...env },
      ...root === undefined ? {} : { root }
    })
    network.runs(index, node.process.pid)
    node.state = 'running'
    await node.process.ready().catch((error: unknown) => {
      node.state = 'down'
      throw error
    })
  }

  async kill (index: number): Promise<void> {
    const node = this.nodes[index]!
    await node.process?.kill()
    this.#isGone(node)
  }

  /** SIGTERM. @returns how and after how long it ended; one that hangs is killed */
  async stop (index: number): Promise<{ exit: Exit, tookMs: number }> {
    const node = this.nodes[index]!
    const began = performance.now()
    const late = setTimeout(() => {
      node.process?.kill().catch(() => {})
    }, hang.ms)
    const exit = await node.process!.signal('SIGTERM')
    clearTimeout(late)
    this.#isGone(node)
    return { exit, tookMs: performance.now() - began }
  }

  #isGone (node: BrokerNode): void {
    if (node.process !== undefined) node.logs.push(node.process.errors.slice(-20_000))
    if (node.logs.length > 20) node.logs.shift()
    node.process = undefined
    node.state = 'down'
  }

  pause (index: number): void {
    process.kill(this.nodes[index]!.process!.pid, 'SIGSTOP')
    this.nodes[index]!.state = 'paused'
  }

  resume (index: number): void {
    process.kill(this.nodes[index]!.process!.pid, 'SIGCONT')
    this.nodes[index]!.state = 'running'
  }

  /** The disk of a broker that is down is replaced by an empty one. */
  async erase (index: number): Promise<void> {
    await rm(this.nodes[index]!.dataDir, { recursive: true, force: true })
    await mkdir(this.nodes[index]!.dataDir, { recursive: true })
  }

  /** Everybody runs and reaches everybody. */
  async repair (): Promise<void> {
    await this.network.heal()
    for (const { index, state } of this.nodes) if (state === 'paused') this.resume(index)
    await Promise.all(
      this.nodes.filter(({ state }) => state === 'down').map(async ({ index }) => await this.start(index))
    )
  }

  /** What a broker says that runs and can be reached. @throws when none answers */
  async check (topics: readonly string[] | null): Promise<Metadata> {
    return (await this.views(topics))[0] ?? (() => {
      throw new Error('no broker answers')
    })()
  }

  /** What each broker that answers says, by index; the one whose leaders are newest first. */
  async views (topics: readonly string[] | null, attempts = 5): Promise<Metadata[]> {
    const views = await Promise.all(
      this.running.map(async ({ address }) => await this.#client.metadataFrom(address, topics).catch(() => undefined))
    )
    // A busy machine can stall all brokers for longer than one timeout.
    if (attempts > 1 && views.every(view => view === undefined)) return await this.views(topics, attempts - 1)
    const age = ({ topics }: Metadata): number =>
      topics.reduce(
        (sum, { partitions }) =>
          sum +
          partitions.reduce((sum, { leaderEpoch, leaderId }) => sum + leaderEpoch * 2 + (leaderId >= 0 ? 1 : 0), 0),
        0
      )
    return views.filter(view => view !== undefined).toSorted((a, b) => age(b) - age(a))
  }

  /** Index of the broker that leads a partition, as the newest view has it; undefined: none. */
  async leaderOf (topic: string, partition: number): Promise<number | undefined> {
    const view = await this.check([topic])
    return this.#indexOf(view, view.topics[0]?.partitions.find(({ index }) => index === partition)?.leaderId ?? -1)
  }

  /** Returns a partition's end offset as ListOffsets reports it. @throws when its leader does not respond */
  async endOf (topic: string, partition: number): Promise<number> {
    return await this.#client.endOf(topic, partition)
  }

  /** Index of the broker that is the controller; undefined: none. */
  async controller (): Promise<number | undefined> {
    const views = await this.views([])
    for (const view of views) {
      const found = this.#indexOf(view, view.controllerId)
      if (found !== undefined) return found
    }
    return undefined
  }

  #indexOf (view: Metadata, nodeId: number): number | undefined {
    const broker = view.brokers.find(broker => broker.nodeId === nodeId)
    const index = this.nodes.findIndex(({ place }) => place.host === broker?.host && place.clientPort === broker.port)
    return index === -1 ? undefined : index
  }

  /** From now on no broker has a connection of this object's, until it is asked for something. */
  async disconnect (): Promise<void> {
    await this.#client.disconnect()
  }

  /** Every broker lists every broker and the same controller. */
  async isWhole (withinMs = readyMsMax): Promise<void> {
    await this.eventually('all brokers know each other and one controller', withinMs, async () => {
      const views = await this.views([])
      return views.length === this.nodes.length &&
        views.every(({ brokers, controllerId }) =>
          brokers.length === this.nodes.length && controllerId === views[0]!.controllerId && controllerId >= 0
        )
    })
  }

  /** Every partition has a leader and all its replicas in sync, in the eyes of every broker. */
  async isHealthy (topic: string, withinMs: number, replicas = this.nodes.length): Promise<void> {
    let last = ''
    await this.eventually(() => `all replicas of ${topic} are in sync: ${last}`, withinMs, async () => {
      const views = await this.views([topic])
      const bad = views.flatMap(({ topics }, i) =>
        (topics[0]?.partitions ?? []).filter(({ leaderId, isrNodes, replicaNodes, errorCode }) =>
          leaderId < 0 || errorCode !== 0 || isrNodes.length < replicas || replicaNodes.length < replicas
        )
          .map(({ index, leaderId, isrNodes, replicaNodes, errorCode }) =>
            `view ${i} partition ${index} error ${errorCode} leader ${leaderId} in sync ${isrNodes.join()} of ${replicaNodes.join()}`
          )
      )
      last = `${views.length} of ${this.nodes.length} brokers answer; ${bad.slice(0, 3).join('; ')}`
      return views.length === this.nodes.length && bad.length === 0 &&
        views.every(({ topics }) => topics[0]?.errorCode === 0)
    })
  }

  /** @throws with `what` and the brokers' logs when it does not hold in time */
  async eventually (what: string | (() => string), withinMs: number, holds: () => Promise<boolean>): Promise<void> {
    const end = performance.now() + withinMs
    while (!await holds().catch(() => false)) {
      if (performance.now() > end) {
        throw new Error(`not within ${withinMs} ms: ${typeof what === 'string' ? what : what()}`)
      }
      await sleep(50)
    }
  }

  /** Resident bytes of each broker's process; undefined: it does not run. */
  get memory (): Array<Sample | undefined> {
    return this.nodes.map(({ process }) => {
      try {
        return process === undefined ? undefined : { pid: process.pid, bytes: process.rssBytes }
      } catch {
        return undefined
      }
    })
  }

  /** The same error with what the brokers last logged. */
  withLogs (error: unknown): Error {
    const logs = this.nodes.map(({ name, state, process, logs }) =>
      `--- ${name} (${state})\n${[...logs.slice(-1), process?.errors ?? ''].join('').slice(-3000)}`
    )
    return new Error(`${(error as Error).stack ?? String(error)}\n${logs.join('\n')}`)
  }

  async close (): Promise<void> {
    if (this.#isClosed) return
    this.#isClosed = true
    await this.#client.close()
    await Promise.all(this.nodes.map(async ({ process }) => await process?.kill()))
  }
}
