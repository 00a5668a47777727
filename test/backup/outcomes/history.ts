/** Writes the logs that a series of transactions leaves, and makes damaged backups of them without a broker. */
import { Metadata } from '../../../src/actors/controller/metadata/metadata.ts'
import { GroupTable } from '../../../src/actors/coordinator/groups/group-table.ts'
import { PartitionState } from '../../../src/actors/partition/partition-state.ts'
import type { TransactionEntry } from '../../../src/actors/coordinator/transactions/transaction-entry.ts'
import { TransactionTable } from '../../../src/actors/coordinator/transactions/transaction-table.ts'
import type { Loss } from '../../../src/backup/losses.ts'
import type { Manifest, PartitionCopy } from '../../../src/backup/manifest.ts'
import { putObject } from '../../../src/storage/objects/objects.ts'
import { outcomesOf } from '../../../src/backup/apply-outcomes.ts'
import { committedBatches } from '../../../src/backup/replay/committed-batches.ts'
import type { MemberId, Offset, Term, TopicId } from '../../../src/base/ids.ts'
import { withOutcomes } from '../../../src/backup/outcomes/decide-outcomes.ts'
import { replicaState } from '../../../src/backup/salvage/stored-states.ts'
import { groupsTopic, internalConfig, transactionsTopic } from '../../../src/protocol/domain/internal-topics.ts'
import { gapBatch } from '../../../src/protocol/record/gap-batch.ts'
import { stamp } from '../../../src/protocol/record/record-batch.ts'
import { markerBatch } from '../../../src/protocol/record/transaction-marker.ts'
import { LogEntries } from '../../../src/replication/replica/log-entries.ts'
import type { DerivedState } from '../../../src/replication/replica/replica-state.ts'
import { MemoryStore } from '../../backup/memory-store.ts'
import { batchOf, recordsIn } from '../../broker/requests.ts'

const idOf = (name: string): TopicId => Buffer.from(name.padEnd(16)).toString('hex', 0, 16) as TopicId
const [topic, term, zero, at] = ['ledger', 1 as Term, 0 as Offset, 0]

export interface Damage {
  /** A repaired cut, the salvage of a single broker or of a cluster, or a repair by a version before 0.4.0. */
  readonly source: 'cut' | 'single' | 'cluster' | 'released'
  /** The lost offsets of each partition. */
  readonly lost?: ReadonlyArray<readonly number[]>
  /** How many entries each partition lacks at its end. */
  readonly lags?: readonly number[]
  readonly coordinatorLag?: number
}

interface Transaction {
  readonly number: number
  /** The partitions that still need a marker. */
  readonly unmarked: Set<number>
  isCommit?: boolean
}

export class History {
  readonly logs: Uint8Array[][] = [[], [], []]
  readonly messages: Array<
    { producerId: number, value: string, partition: number, offset: number, transaction: Transaction }
  > = []
  readonly entries: TransactionEntry[] = []
  readonly groups = new GroupTable()
  #producerCount = 0

  /** @param raisesEpoch  whether the producer speaks the newer protocol */
  producer (raisesEpoch = false): Producer {
    return new Producer(this, ++this.#producerCount, raisesEpoch)
  }

  append (partition: number, batch: Uint8Array): number {
    const offset = this.logs[partition]!.push(batch) - 1
    stamp(batch, 0, offset, term)
    return offset
  }

  /** Returns the committed values of the damaged backup, its losses, and the producers whose offsets count. */
  async recover (damage: Damage) {
    const store = new MemoryStore()
    const manifest = await withOutcomes(store, await this.#backUp(store, damage))
    const values: string[] = []
    for (const copy of manifest.partitions) {
      for await (const batch of committedBatches(store, copy, outcomesOf(manifest, copy), async () => [])) {
        values.push(recordsIn(batch)[0]!.value)
      }
    }
    const losses = manifest.losses!.filter(({ kind }) => kind === 'transaction')
    const parts = manifest.losses!.filter(({ kind }) => kind === 'parts')
    return { values, losses, parts, offsetsOf: outcomesOf(manifest, manifest.partitions.at(-1)!)!.committed }
  }

  async #backUp (store: MemoryStore, { source, lost = [], lags = [], coordinatorLag = 0 }: Damage): Promise<Manifest> {
    const put = async (...parts: Uint8Array[]) => await putObject(store, String(store.objects.size), parts)
    const partitions: PartitionCopy[] = []
    const losses: Loss[] = []
    const add = async (topic: string, partition: number, lag: number, state: DerivedState, log: Uint8Array[] = []) => {
      const end = log.length as Offset
      // The salvage of a cluster cannot know that a survivor has lagged.
      if (lag > 0 && source !== 'cluster') losses.push({ kind: 'newest', topic, partition, text: '' })
      partitions.push({
        ...{ topic, topicId: idOf(topic), partition, previousTerm: term, lastTerm: term, cleanEnd: 0 },
        ...{ firstOffset: zero, logStart: zero, visibleStart: zero, visibleEnd: end, end },
        state: await put(replicaState(state, undefined).snapshot()),
        chunks: end === 0 ? [] : [{ ...await put(...log), start: zero, end }]
      })
    }
    for (const [partition, log] of this.logs.entries()) {
      const batches = withoutLast(log, lags[partition] ?? 0).map((batch, start) => {
        if (lost[partition]?.includes(start) !== true) return batch
        losses.push({ kind: 'offsets', topic, partition, offsets: { start, end: start + 1 }, text: '' })
        return gapBatch({ offset: start, endOffset: start + 1, term, forgottenMax: -1 })
      })
      await add(topic, partition, lags[partition] ?? 0, new PartitionState(), batches)
    }
    const table = new TransactionTable()
    for (const entry of withoutLast(this.entries, coordinatorLag)) table.apply(entry)
    await add(transactionsTopic.name, 0, coordinatorLag, new LogEntries(table))
    await add(groupsTopic.name, 0, 0, new LogEntries(this.groups))
    return {
      ...{ id: '', clusterId: '', createdMs: at, version: '', featureLevel: 1, securityMode: 'off', excluded: [] },
      origin: source === 'cut' || source === 'released' ? 'repair' : 'salvage',
      metadata: { ...await put(metadataOf(source === 'single' ? [1] : [1, 2, 3])), end: zero, lastTerm: term },
      partitions,
      ...source !== 'released' && { losses, keepsCut: source === 'cut' }
    }
  }
}

export class Producer {
  readonly #history: History
  readonly #producerId: number
  readonly #id: string
  readonly #raisesEpoch: boolean
  #epoch = -1
  #transaction: Transaction = { number: 0, unmarked: new Set(), isCommit: false }

  constructor (history: History, producerId: number, raisesEpoch: boolean) {
    this.#history = history
    this.#producerId = producerId
    this.#id = `teller-${producerId}`
    this.#raisesEpoch = raisesEpoch
    this.restart()
  }

  get #identity () {
    return { producerId: this.#producerId, epoch: this.#epoch }
  }

  restart (): void {
    this.end(false, true).mark().#epoch++
    this.#history.entries.push({ kind: 'producer', id: this.#id, ...this.#identity, previous: null, timeoutMs: 1, at })
  }

  send (value: string, ...partitions: number[]): this {
    if (this.#transaction.isCommit !== undefined) {
      this.#transaction = { number: this.mark().#transaction.number + 1, unmarked: new Set() }
    }
    const [history, transaction] = [this.#history, this.#transaction]
    const topics = [[idOf(topic), partitions]] as const
    history.entries.push({ kind: 'joined', id: this.#id, number: transaction.number, topics, at })
    for (const partition of partitions) {
      const batch = batchOf([value], {
        timestamp: 1_700_000_000_000,
        attributes: 0x10,
        producerId: this.#producerId,
        producerEpoch: this.#epoch
      })
      history.messages.push({
        producerId: this.#producerId,
        value,
        partition,
        offset: history.append(partition, batch),
        transaction
      })
      transaction.unmarked.add(partition)
    }
    return this
  }

  /** Adds an offset to the transaction. The group's coordinator never learns the outcome. */
  sendOffset (id: string): this {
    const [{ number }, topics] = [this.#transaction, [[idOf(topic), [[0, 1, term, '']]]] as const]
    this.#history.groups.apply({ kind: 'offsets-pending', id, ...this.#identity, number, topics, at })
    return this
  }

  /** Logs the coordinator's decision, if a transaction is open. */
  end (isCommit: boolean, raisesEpoch = this.#raisesEpoch): this {
    if (this.#transaction.isCommit !== undefined) return this
    this.#transaction.isCommit = isCommit
    if (raisesEpoch) this.#epoch++
    const ending = { isCommit, cause: 'asked', markerEpoch: this.#epoch, next: this.#identity, previous: null } as const
    this.#history.entries.push({ kind: 'ending', id: this.#id, number: this.#transaction.number, ...ending, at })
    return this
  }

  /** Writes the missing markers of a decided transaction into these partitions. */
  mark (partitions = [0, 1, 2]): this {
    const { number, unmarked, isCommit } = this.#transaction
    if (isCommit === undefined) return this
    for (const partition of partitions) {
      if (!unmarked.delete(partition)) continue
      this.#history.append(partition, markerBatch({ ...this.#identity, number, isCommit, coordinatorTerm: 1 }, at))
      if (unmarked.size === 0) this.#history.entries.push({ kind: 'ended', id: this.#id, number, at })
    }
    return this
  }
}

const withoutLast = <Item>(items: Item[], count: number): Item[] => items.slice(0, Math.max(0, items.length - count))

function metadataOf (members: number[]): Uint8Array {
  const machine = new Metadata([])
  const placement = { partitions: 3, replicas: members.length, assignments: Array(3).fill(members as MemberId[]) }
  for (const internal of [undefined, groupsTopic, transactionsTopic]) {
    const [name, config] = internal === undefined ? [topic, {}] : [internal.name, internalConfig(internal)]
    machine.apply({ kind: 'topic-created', name, id: idOf(name), config, ...placement })
  }
  return new LogEntries(machine).snapshot()
}
