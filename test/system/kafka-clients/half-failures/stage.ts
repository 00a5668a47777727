/** Three brokers whose disks and links can fail, with chosen leaders, and with clients at work. */
import assert from 'node:assert/strict'
import { mkdtemp, rename, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { ClusterAdmin } from '../../../../src/client/admin/cluster-admin.ts'
import { clusterAt } from '../../../../src/client/cluster/cluster-options.ts'
import { Cluster as Connections } from '../../../../src/client/cluster/cluster.ts'
import { coordinatorOf } from '../../../../src/client/cluster/coordinator.ts'
import { RingMQ } from '../../../../src/index.ts'
import { Cluster } from '../../../support/cluster.ts'
import { freePort } from '../../../support/ports.ts'
import { SlowDisk } from '../../cluster/disks.ts'
import { ProxyNetwork } from '../../../support/proxy-network.ts'
import { kinds, Ledger, topics } from './ledger.ts'
import { goalOf, type ProgramName, programs, startPrograms } from './programs.ts'
import { SdkLoad } from './sdk-load.ts'

export interface Settings {
  /** The clients that work beside the SDK. */
  readonly programs: readonly ProgramName[]
  /** The messages per second of all clients together. */
  readonly rate: number
  /** The time within which the SDK must resume. The others also get their request timeout. */
  readonly goalMs: number
  /** The time without a success that counts as an interruption. */
  readonly gapMs: number
  /** How long no leader may change. */
  readonly restMs: number
  readonly threads: number
  /** The checkout whose brokers run; this one by default. */
  readonly root?: string | undefined
}

export const stepMsMax = 90_000
/** Alerts wait minutes by default, so that a restart raises none. */
const quickAlerts = ['--alerts-broker-for', '0s']

export class Stage {
  readonly settings: Settings
  readonly ledgers: Ledger[] = []
  cluster!: Cluster
  network!: ProxyNetwork
  disks!: SlowDisk[]
  /** The client through which the trial sets up and inspects the cluster. */
  client!: RingMQ
  sdk!: SdkLoad
  #folder!: string
  readonly #cleanUps: Array<() => unknown> = []

  private constructor (settings: Settings) {
    this.settings = settings
  }

  static async use (settings: Settings, work: (stage: Stage) => Promise<void>): Promise<void> {
    const stage = new Stage(settings)
    try {
      await stage.#open()
      await work(stage).catch(error => {
        throw stage.cluster.withLogs(error)
      })
    } finally {
      for (const cleanUp of stage.#cleanUps.reverse()) await cleanUp()
    }
  }

  atEnd (cleanUp: () => unknown): void {
    this.#cleanUps.push(cleanUp)
  }

  async #open (): Promise<void> {
    const { threads, root } = this.settings
    for (const name of this.settings.programs) await programs[name].command()
    const folder = this.#folder = await mkdtemp(join(tmpdir(), 'ringmq-half-failures-'))
    this.atEnd(() => rm(folder, { recursive: true, force: true }))
    const network = this.network = await ProxyNetwork.open(3)
    this.atEnd(() => network.close())
    this.disks = [1, 2, 3].map(number => new SlowDisk(join(folder, `disk-${number}`), join(folder, `broker-${number}`)))
    const flags = ['--threads', String(threads), '--jobs-port', '0', ...quickAlerts]
    this.cluster = await Cluster.start({
      network,
      folder,
      root,
      flags,
      each: index => {
        const { env } = this.disks[index]!
        const NODE_OPTIONS = `${env.NODE_OPTIONS} --require=${join(import.meta.dirname, 'firewall.cjs')}`
        return { env: { ...env, NODE_OPTIONS, FIREWALL_RULES: join(folder, `firewall-${index}`) } }
      }
    })
    this.atEnd(() => this.cluster.close())
    this.client = new RingMQ({ brokers: this.cluster.addresses })
    this.atEnd(() => this.client.close({ timeout: '1s' }))
    for (const [name, count] of Object.entries(topics)) {
      await this.client.admin().ensureTopic({ name, partitions: count, replicas: 3 })
    }
  }

  /** Makes the broker whose index `leaderOf` returns the preferred and actual leader of each partition. */
  async place (leaderOf: (topic: string, partition: number) => number): Promise<void> {
    const connections = new Connections(clusterAt({ brokers: this.cluster.addresses }))
    this.atEnd(() => connections.close())
    const admin = new ClusterAdmin(connections)
    let refusal = ''
    // A broker that a busy machine has made unfit leads nothing for a minute or more.
    await this.cluster.eventually(() => `the leaders are in their places ${refusal}`, 2 * stepMsMax, async () => {
      // The first use creates each internal topic.
      await this.client.jobs().stats('mail')
      for (const kind of ['group', 'transaction'] as const) await coordinatorOf(connections, kind, 'sdk')
      const brokers = await connections.brokers()
      const ids = this.cluster.nodes.map(({ place }) => brokers.find(({ port }) => port === place.clientPort)!.id)
      const moves = (await admin.placed([])).flatMap(({ topic, partition, leader, replicas }) => {
        const first = ids[leaderOf(topic, partition)]!
        if (leader === first && replicas[0] === first) return []
        return { topic, partition, replicas: [first, ...ids.filter(id => id !== first)] }
      })
      await admin.reassign(moves)
      await Promise.all(moves.map(move => admin.electPreferred(move))).catch(async error => {
        refusal = String(error)
        await sleep(1000)
      })
      return moves.length === 0
    })
  }

  /** Ends the connections between a broker and its peers, and refuses new ones in both directions. */
  async reject (victim: number): Promise<void> {
    const closed = await freePort()
    for (const { index } of this.cluster.nodes) {
      const rejected = this.network.places.filter((_, other) => (other === victim) !== (index === victim))
      const rules = rejected.map(({ toldRaftAddress }) => [toldRaftAddress.split(':')[1], closed])
      await writeFile(join(this.#folder, 'draft'), JSON.stringify(Object.fromEntries(rules)))
      await rename(join(this.#folder, 'draft'), join(this.#folder, `firewall-${index}`))
    }
    this.network.disconnect(victim)
  }

  /** Starts the clients with the broker `first` at the head of their lists, and waits until all their work runs. */
  async startLoad (first: number, isFrozen = false): Promise<void> {
    const { goalMs, gapMs, programs: names } = this.settings
    const rate = Math.ceil(this.settings.rate / (names.length + 1))
    const brokers = [...new Set([this.cluster.addresses[first]!, ...this.cluster.addresses])]
    this.ledgers.push(new Ledger('sdk', kinds, goalMs, gapMs))
    this.sdk = new SdkLoad(brokers, rate, this.ledgers[0]!)
    this.atEnd(() => this.sdk.close())
    const started = await startPrograms(names, {
      brokers,
      rate,
      gapMs,
      goalMs: name => goalOf(name, goalMs, isFrozen)
    })
    const members = started.map(({ member }) => member)
    this.ledgers.push(...started.map(({ ledger }) => ledger))
    for (const member of members) this.atEnd(() => member.close())
    const problem = (): string =>
      `${this.unsteady.join()} run steadily; ${
        [...this.errors, ...members.flatMap(({ failure }) => failure ?? [])].join()
      }`
    await this.cluster.eventually(problem, stepMsMax, async () => this.unsteady.length === 0)
  }

  get unsteady (): string[] {
    return this.ledgers.flatMap(({ name, unsteady }) => unsteady.map(kind => `${name}'s ${kind}`))
  }

  get errors (): string[] {
    return this.ledgers.flatMap(({ errorLines }) => errorLines)
  }

  /** Returns the sum of all partitions' leader epochs, which grows with each change of a leader. */
  async epochs (): Promise<number> {
    const { topics } = await this.cluster.check(null)
    return topics.flatMap(({ partitions }) => partitions).reduce((sum, { leaderEpoch }) => sum + leaderEpoch, 0)
  }

  /** Checks that everything acknowledged so far is delivered, and that a new reader finds each message once. */
  async checkNothingIsLost (): Promise<number> {
    const due = this.ledgers.flatMap(ledger =>
      ([
        ['deliveries', ledger.done('sends')],
        ['delayed', ledger.promised.delayed],
        ['jobs', ledger.promised.jobs]
      ] as const)
        .map(([kind, numbers]) => ({ ledger, kind, numbers: [...numbers] }))
    )
    const missing = (): string[] =>
      due.flatMap(({ ledger, kind, numbers }) =>
        numbers.filter(number => !ledger.done(kind).has(number)).map(number => `${ledger.name} ${kind} ${number}`)
      )
    await this.cluster.eventually(
      () => `${missing().slice(0, 9).join()} arrive`,
      stepMsMax,
      async () => missing().length === 0
    )
    return await this.#readBack('load', 'sends') + await this.#readBack('payments', 'transactions')
  }

  async #readBack (topic: string, kind: 'sends' | 'transactions'): Promise<number> {
    const unread = new Set(
      this.ledgers.flatMap(ledger => [...ledger.done(kind)].map(number => `${ledger.name} ${number}`))
    )
    const { size } = unread
    const read = new Set<string>()
    const client = new RingMQ({ brokers: this.cluster.addresses })
    const late = setTimeout(() => client.close({ timeout: '1s' }), stepMsMax)
    try {
      for await (const message of client.reader({ topic })) {
        const key = String(message.key)
        assert.ok(!read.has(key), `${topic} has ${key} twice`)
        read.add(key)
        if (unread.delete(key) && unread.size === 0) break
      }
    } finally {
      clearTimeout(late)
      await client.close({ timeout: '1s' })
    }
    assert.equal(unread.size, 0, `${topic} lacks ${[...unread].slice(0, 9).join()}`)
    return size
  }
}
