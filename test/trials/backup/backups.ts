/** The first half of the trial: backups of the source cluster under load, first without faults and then with them. */
import { setTimeout as sleep } from 'node:timers/promises'
import { apis } from '../../../src/protocol/apis.ts'
import { type Rig, waitMsMax } from '../../system/stream-processors/rig.ts'
import type { History, Loop } from './load.ts'
import type { BackupRun, Created, Operator } from './operator.ts'
import type { Report } from './report.ts'
import type { Site } from './site.ts'
import { StrictClient } from './strict-client.ts'
import { outlastTombstones } from './tables.ts'

export interface Backup extends Created {
  /** One for each workload. */
  readonly histories: readonly History[]
}

export type Fault = 'none' | 'broker killed' | 'partitions moved' | 'backup killed' | 'tombstones purged'

const partitionsPerMove = 4
const repeatsMax = 2

export class Backups {
  readonly made: Backup[] = []
  readonly #rig: Rig
  readonly #source: Site
  readonly #operator: Operator
  readonly #loops: readonly Loop[]
  readonly #report: Report
  /** The time from draft to end of the newest backup that no fault has slowed down. */
  #usualMs = 0

  constructor (rig: Rig, source: Site, operator: Operator, loops: readonly Loop[], report: Report) {
    this.#rig = rig
    this.#source = source
    this.#operator = operator
    this.#loops = loops
    this.#report = report
  }

  /** Makes backups without faults, during which no request of any client may fail. */
  async makeCalmly (count: number): Promise<void> {
    await using strict = new StrictClient(this.#rig)
    const loops = [...this.#loops, strict.loop]
    // A first step may fail while its topics and coordinators are being created.
    for (const loop of loops) await loop.reaches(1)
    this.#report.print('all clients are working')
    const { calm } = this.#report
    for (let made = 0, repeats = 0; made < count;) {
      const [terms, first] = [await this.#terms(), strict.loop.acknowledged]
      for (const { errors } of loops) errors.length = 0
      await this.make('none')
      await strict.loop.reaches(strict.loop.acknowledged + 1)
      const errors = loops.flatMap(({ errors }) => errors)
      const elected = [...terms.difference(await this.#terms())]
      // An overloaded machine can cause an election, and kafkajs then fails with or without a backup.
      if (errors.length > 0 && elected.length > 0 && repeats++ < repeatsMax) {
        this.#report.print(`the backup is repeated, because ${elected.join(', ')} ended: ${errors.join('; ')}`)
        this.#report.add({ 'backups repeated after an unplanned election': 1 })
        this.made.pop()
        continue
      }
      made++
      for (const error of errors) this.#report.fail('a request failed without a fault', error)
      calm.pauseMs = Math.max(calm.pauseMs, this.made.at(-1)?.pauseMs ?? 0)
      calm.transactionMs = Math.round(Math.max(calm.transactionMs, ...strict.transactionsMs.slice(first)))
      this.#report.add({ 'calm backups': 1, 'transactions of kafkajs': strict.loop.acknowledged - first })
    }
  }

  /** Names the current term of every partition. */
  async #terms (): Promise<Set<string>> {
    const { topics } = await this.#rig.eventually(async () => await this.#rig.cluster.check(null))
    return new Set(
      topics.flatMap(({ name, partitions }) =>
        partitions.map(({ index, leaderEpoch }) => `term ${leaderEpoch} of ${name}/${index}`)
      )
    )
  }

  /** Makes one backup, which must succeed in spite of the fault, and then repairs the cluster. */
  async make (fault: Fault): Promise<void> {
    if (fault === 'backup killed') await this.#killBackup()
    if (fault === 'tombstones purged') await outlastTombstones(this.#source)
    const name = `backup ${this.made.length + 1} (${fault})`
    const before = this.#loops.map(({ acknowledged }) => acknowledged)
    const run = await this.#operator.start()
    const startMs = performance.now()
    const creating = this.#record(name, run, before).catch(error => this.#report.fail(name, error))
    if (fault === 'broker killed') {
      await sleep(this.#randomMomentMs())
      this.#report.add({ 'brokers killed during a backup': Number(run.isRunning()) })
      await this.#killBroker(creating)
    } else if (fault === 'partitions moved') {
      // A move takes a while to reach the replicas, so it begins earlier than a kill.
      await sleep(this.#randomMomentMs() / 2)
      this.#report.add({ 'moves begun during a backup': run.isRunning() ? partitionsPerMove : 0 })
      await this.#movePartitions()
    } else {
      await creating
      this.#usualMs = performance.now() - startMs
    }
    await creating
  }

  async #record (name: string, run: BackupRun, before: readonly number[]): Promise<void> {
    const created = await run.result()
    const histories = this.#loops.map(({ acknowledged, repeated }, index) => ({
      acknowledged: before[index]!,
      begun: acknowledged + 1,
      repeated
    }))
    this.made.push({ ...created, histories })
    const { id, bytes, uploadedBytes, pauseMs } = created
    this.#report.add({ backups: 1, 'bytes in backups': bytes, 'bytes uploaded': uploadedBytes })
    this.#report.print(`${name}: ${id}, uploaded ${uploadedBytes} of ${bytes} bytes, paused ${pauseMs} ms`)
  }

  /** Returns a time after its draft at which a backup is probably still running. */
  #randomMomentMs (): number {
    return this.#usualMs * this.#rig.below(80) / 100
  }

  async #killBackup (): Promise<void> {
    const run = await this.#operator.start()
    await sleep(this.#randomMomentMs())
    if (await run.kill()) this.#report.add({ 'backups killed': 1 })
    else await run.result()
    await this.#operator.verifyNewest()
  }

  /** Half of the killed brokers return at once, and the others only after the backup. */
  async #killBroker (creating: Promise<void>): Promise<void> {
    const { cluster } = this.#rig
    const broker = this.#rig.below(cluster.nodes.length)
    await cluster.kill(broker)
    if (this.#rig.below(2) === 0) await creating
    await cluster.start(broker)
    await cluster.isWhole(waitMsMax)
  }

  /** Takes partitions of different topics away from their leaders, which then get new replicas of them. */
  async #movePartitions (): Promise<void> {
    const rig = this.#rig
    const { topics } = await rig.eventually(async () => await rig.cluster.check(null))
    // Internal topics keep at least three replicas, so they cannot move among three brokers.
    const busy = topics.filter(({ name }) => !name!.startsWith('__') && !name!.startsWith('tenant-'))
    await Promise.all(Array.from({ length: partitionsPerMove }, async () => {
      const { name, partitions } = busy.splice(rig.below(busy.length), 1)[0]!
      const { index, leaderId, replicaNodes } = partitions[rig.below(partitions.length)]!
      await this.#move(name!, index, replicaNodes.filter(node => node !== leaderId))
      await this.#move(name!, index, replicaNodes)
    }))
  }

  async #move (name: string, index: number, replicas: readonly number[]): Promise<void> {
    const { raw } = this.#source
    await raw.ask(
      apis.alterPartitionReassignments,
      0,
      { topics: [{ name, partitions: [{ index, replicas }] }], timeoutMs: 30_000 },
      ({ topics }) => topics[0]?.partitions[0]?.errorCode === 0 || undefined
    )
    await this.#rig.cluster.eventually(`${name}/${index} has moved to ${replicas.join()}`, waitMsMax, async () => {
      const { replicaNodes, isrNodes } = (await raw.metadata([name])).topics[0]!.partitions[index]!
      return replicaNodes.length === replicas.length && replicas.every(node => isrNodes.includes(node))
    })
  }
}
