/** Makes a scene: three brokers work for four rounds, are backed up after the first three, and are then lost. */
import assert from 'node:assert/strict'
import { retentionTiming } from '../../../src/actors/partition/maintenance.ts'
import { copyTuning } from '../../../src/backup/copy/tuning.ts'
import { groupsTopic, transactionsTopic } from '../../../src/protocol/domain/internal-topics.ts'
import { journalTuning } from '../../../src/storage/log/journal/thread-journals.ts'
import { handleBackupRead, handleBackupStep } from '../../../src/net/kafka/requests/admin/backup.ts'
import { routes } from '../../../src/net/kafka/routes.ts'
import { produce } from '../../../src/protocol/apis/produce.ts'
import { buildBatch } from '../../../src/protocol/record/records.ts'
import { BackupRun } from '../../sim/backups/backup-run.ts'
import { Incarnation } from '../../sim/incarnation.ts'
import { fromLoop } from '../../sim/microtasks.ts'
import { override } from '../../sim/mutations/mutation.ts'
import { dataDir, type SimBroker } from '../../sim/sim-broker.ts'
import { adjust, undoAll } from '../../sim/undo.ts'
import { World } from '../../sim/world.ts'
import { MemoryStore } from '../../backup/memory-store.ts'
import { Clients } from './clients.ts'
import { Cluster } from './cluster.ts'
import { type Plan, type Scene, type Source, strayName } from './scene.ts'

/** The time in which the brokers elect leaders, compact their logs and save their checkpoints. */
const restMs = 4000
/** Version 0.3 calls a dirty marker a ticket. */
const eagerJournals = { logsMin: 1, groupsBeforeMarker: 1, groupsBeforeTicket: 1, fileBytes: 256 << 10, idleTicks: 60 }

export async function playScene (plan: Plan, seed: number): Promise<Scene> {
  const undo = undoAll(
    adjust(groupsTopic, { partitions: 1 }),
    adjust(transactionsTopic, { partitions: 1 }),
    adjust(retentionTiming, { checkMs: 400 }),
    adjust(journalTuning, plan.usesJournals === true ? eagerJournals : {}),
    adjust(copyTuning, plan.mergesChunks === true ? { smallChunksMax: 1 } : { chunkBytes: 400 }),
    // A broker loads these handlers on their first request, which takes real time.
    override(routes, 'backupRead', () => handleBackupRead),
    override(routes, 'backupStep', () => handleBackupStep)
  )
  return await fromLoop(() => new History(seed).play(plan)).finally(undo)
}

class History {
  readonly #store = new MemoryStore((): number => this.#cluster.brokers[0]!.clock.wallMs())
  readonly #cluster: Cluster
  readonly #clients: Clients
  readonly #backups: Source[] = []
  readonly #survivors: Source[] = []
  readonly #files = new Map<string, Buffer>()

  constructor (seed: number) {
    this.#cluster = new Cluster(new World(seed), 3, { logSegmentBytes: 1024 }, this.#store)
    this.#cluster.start()
    this.#cluster.pass(restMs)
    this.#clients = new Clients(this.#cluster)
  }

  play ({ rollsBack, fullRound, unnotedRound, secondEnds, stopsCleanly }: Plan): Scene {
    const [clients, first] = [this.#clients, this.#cluster.brokers[0]!]
    if (rollsBack === true) this.#playUndoneRound()
    for (let round = 1; round <= 4; round++) {
      clients.playRound()
      if (round === 2) clients.deleteEvents()
      if (round === 3) clients.createTopic('recent', [[1], [3]])
      clients.settle(restMs)
      if (round === secondEnds) this.#loseSecond()
      if (round < 4) this.#backups.push(this.#backUp(round === fullRound, round === unnotedRound))
    }
    clients.settle(restMs)
    if (stopsCleanly === true) this.#stop([first])
    this.#keep(first)
    for (const [name, { bytes }] of this.#store.objects) this.#files.set(`store/${name}`, Buffer.from(bytes))
    return { ...clients.ledger, files: this.#files, backups: this.#backups, survivors: this.#survivors }
  }

  #playUndoneRound (): void {
    const [cluster, clients] = [this.#cluster, this.#clients]
    this.#stop(cluster.brokers)
    const [ledger, folders] = [structuredClone(clients.ledger), cluster.brokers.map(filesOf)]
    // The undone messages get the same terms as those that replace them, and the logs then end in higher ones.
    for (let start = 0; start < 4; start++) {
      cluster.start()
      clients.settle(restMs)
      if (start === 0) clients.playRound()
      if (start === 3) this.#backups.push({ ...this.#backUp(false), isUndone: true })
      this.#stop(cluster.brokers)
    }
    for (const [index, { disk }] of cluster.brokers.entries()) {
      cluster.complete('the folder is removed', () => disk.removeFolder(dataDir))
      for (const [path, bytes] of folders[index]!) disk.poke(path, bytes)
    }
    clients.ledger = ledger
    cluster.start()
    clients.settle(restMs)
  }

  /** The second broker outlives the others for a moment, and appends a message if it leads the first partition. */
  #loseSecond (): void {
    const cluster = this.#cluster
    const [second, others] = [cluster.brokers[1]!, cluster.brokers.toSpliced(1, 1)]
    for (const broker of others) broker.pause()
    const records = buildBatch({ records: [{ value: strayName }], timestamp: second.clock.wallMs() })
    const topics = [{ name: 'orders', partitions: [{ index: 0, records }] }]
    cluster.caller('orders').client.send(second, produce, 9, { acks: 0, timeoutMs: 2000, topics })
    cluster.pass(10)
    for (const broker of others) broker.kill()
    this.#keep(second)
    cluster.start(others)
    this.#clients.settle(restMs)
  }

  #backUp (full: boolean, losesNote = false): Source {
    const cluster = this.#cluster
    let path = ''
    const run = new BackupRun({
      world: cluster.world,
      plan: { afterMs: 0, full, losesNote },
      process: new Incarnation(0, this.#backups.length),
      client: cluster.caller('orders', 'backup').client,
      store: this.#store,
      weather: { latencyMs: 0.1, faultShare: 0 },
      count: () => {},
      groups: () => [],
      onCut: () => {},
      onManifest: name => {
        path = `store/${name}`
      }
    })
    assert.equal(cluster.complete('the backup ends', () => run.run()), 'finished')
    return this.#sourceAt(path)
  }

  #stop (brokers: readonly SimBroker[]): void {
    const stop = (broker: SimBroker) => new Promise<void>(resolve => broker.stop(resolve))
    this.#cluster.complete('the brokers stop', () => Promise.all(brokers.map(stop)))
  }

  #keep (broker: SimBroker): void {
    broker.kill()
    const folder = `survivor-${broker.number}`
    for (const [path, bytes] of filesOf(broker)) this.#files.set(path.replace(dataDir, folder), bytes)
    this.#survivors.push(this.#sourceAt(folder))
  }

  #sourceAt (path: string): Source {
    return { path, atMs: this.#cluster.world.nowMs, progress: this.#clients.ledger.progress }
  }
}

const filesOf = ({ disk }: SimBroker): Array<[string, Buffer]> =>
  Array.from(disk.sizes.keys(), path => [path, Buffer.from(disk.peek(path))])
