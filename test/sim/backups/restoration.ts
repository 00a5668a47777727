/**
 * Founds a new cluster from a backup, and checks it. The cluster has a world of its own, whose time continues that of
 * the original cluster's.
 */
import type { Manifest } from '../../../src/backup/manifest.ts'
import type { Store } from '../../../src/storage/objects/store.ts'
import { jobsTopic } from '../../../src/protocol/domain/internal-topics.ts'
import { ClientNetwork } from '../client-network.ts'
import { SimClient } from '../clients/sim-client.ts'
import type { Violate } from '../invariant.ts'
import { Nemesis } from '../nemesis.ts'
import { tune } from '../tuning.ts'
import { PeerNetwork } from '../peer-network.ts'
import { dataDir, SimBroker } from '../sim-broker.ts'
import type { Shape } from '../swarm.ts'
import { Watch } from '../watch.ts'
import { World } from '../world.ts'
import { zoneTableOf } from '../zone-tables.ts'
import { Caller, outputTopic } from '../clients/caller.ts'
import { folderOf } from './copy-check.ts'
import { FaultyStore } from './faulty-store.ts'
import type { Connect, Count, Pipeline } from './pipeline.ts'
import { RestoredLogs } from './restored-logs.ts'

export interface RestorationOptions {
  readonly original: { readonly world: World, readonly shape: Shape, readonly watch: Watch }
  readonly store: Store
  readonly manifest: Manifest
  /** Another backup in the store, if there is one. */
  readonly otherId: string | undefined
  readonly cutMs: number
  readonly pipelines: readonly Pipeline[]
  readonly count: Count
}

const stepMsMax = 60_000
/** How long an operator takes to notice that the founders name different backups. */
const mixUpMs = 1500
/** About the number of disk operations with which a founder writes a small partition. */
const eventsPerPartition = 30
/** The logs of a minority end at different moments, so the pipelines cannot expect these. */
const brokenBySalvage = ['BackupIsPrefix', 'TransactionsWhole', 'ProgressBehindData']

export class Restoration {
  readonly #options: RestorationOptions
  readonly #world: World
  readonly #shape: Shape
  readonly #clients: ClientNetwork
  readonly #brokers: readonly SimBroker[]
  readonly #watch: Watch
  readonly #violate: Violate = (name, message) => this.#world.violate(name, message)
  readonly #logs = new RestoredLogs(this.#violate)

  constructor (options: RestorationOptions) {
    const { original, store, manifest, count } = this.#options = options
    const { founders, store: weather } = original.shape.backups!
    const shape = this.#shape = { ...original.shape, brokers: founders, apart: founders === 1, workflows: undefined }
    const { seed, trace } = original.world
    const world = this.#world = new World(~seed, trace)
    const clients = this.#clients = new ClientNetwork(world, shape.clientLatencyMs)
    const peers = new PeerNetwork(world, { ...shape.weather })
    const numbers = Array.from({ length: founders }, (_, index) => index + 1)
    this.#brokers = numbers.map(number => new SimBroker({
      ...shape,
      number,
      world,
      clients,
      peers,
      founders: shape.apart ? [] : numbers,
      config: { ...shape.config, restoreFrom: store.url, restoreBackup: manifest.id },
      hasDate: true,
      zones: zoneTableOf(original.shape.workflows?.zoneHours[number - 1]),
      openStore: process => new FaultyStore({ world, store, process, weather, count })
    }))
    world.now = original.world.now
    const watch = this.#watch = new Watch(world, this.#brokers, shape, new Nemesis(world), [this.#logs])
    for (const copy of manifest.partitions) {
      this.#logs.inherit(
        watch.groupOf(this.#brokers[0]!, folderOf(copy)),
        original.watch.groupIn(folderOf(copy))!,
        copy
      )
    }
    clients.watch = watch.responses
    if (trace !== undefined) trace.statusOf = broker => watch.statusOf(broker)
  }

  /** @throws Violation */
  run (): World {
    const restoreTuning = tune(this.#world, this.#brokers, this.#shape)
    this.#watch.begin()
    try {
      this.#found()
      this.#check()
      return this.#world
    } finally {
      this.#watch.end()
      restoreTuning()
    }
  }

  #found (): void {
    const { manifest, otherId, count } = this.#options
    const { mixesUp, crashes } = this.#shape.backups!
    const [world, brokers] = [this.#world, this.#brokers]
    world.note('restore', 0, () => JSON.stringify(manifest, (key, value) => key === 'sha256' ? undefined : value))
    for (const broker of brokers) broker.start()
    if (mixesUp && otherId !== undefined && brokers.length > 1) {
      brokers.at(-1)!.configure({ restoreBackup: otherId })
      world.run(world.nowMs + mixUpMs)
      if (brokers.some(({ accept }) => accept !== undefined)) {
        this.#violate('LogMatching', 'founders serve although they name different backups')
      }
      brokers.at(-1)!.configure({ restoreBackup: manifest.id })
      brokers.at(-1)!.kill()
      brokers.at(-1)!.start()
      count('mixed-up-founders')
    }
    for (let crash = 0; crash < crashes; crash++) this.#crash(crash)
    const serves = (): boolean => brokers.every(({ accept }) => accept !== undefined) && this.#logs.haveResumed
    world.await('the restored cluster serves all partitions', stepMsMax, serves)
    count(`restores-into-${brokers.length}`)
  }

  /** Ends a founder while it writes its logs or soon afterwards, and starts it again. */
  #crash (number: number): void {
    const { manifest, count } = this.#options
    const world = this.#world
    const random = world.random(`founder-crash-${number}`)
    const broker = this.#brokers[Math.floor(random.next() * this.#brokers.length)]!
    const isRestoring = (): boolean => broker.disk.sizes.has(`${dataDir}/meta/restoring`)
    const hasEvent = (): boolean => world.incarnation?.broker === broker.number
    let left = 2 * eventsPerPartition * manifest.partitions.length * random.next() ** 2
    world.await('a founder restores', stepMsMax, () => hasEvent() && (broker.accept !== undefined || isRestoring()))
    world.await('a founder continues', stepMsMax, () => hasEvent() && left-- < 0)
    count(isRestoring() ? 'crashes-during-restore' : 'crashes-after-restore')
    if (random.next() < 0.7) broker.crash()
    else broker.kill()
    broker.start()
  }

  #check (): void {
    const { manifest, cutMs, pipelines, count } = this.#options
    const world = this.#world
    const connect: Connect = (name, topic = outputTopic) =>
      new Caller(new SimClient({ name, world, net: this.#clients, servers: this.#brokers, topic }), name)
    const excused = this.#shape.backups!.survivors === 'minority' ? brokenBySalvage : []
    const violate: Violate = (name, message) => {
      if (!excused.includes(name)) world.violate(name, message)
    }
    const queue = manifest.partitions.find(({ topic }) => topic === jobsTopic.name)
    const cluster = {
      connect,
      cutMs,
      jobs: queue && this.#watch.groupIn(folderOf(queue)),
      violate,
      count
    }
    world.complete(
      'the restored cluster is read',
      stepMsMax,
      () => Promise.all(pipelines.map(one => one.check(cluster)))
    )
  }
}
