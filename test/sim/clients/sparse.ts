/**
 * The clients of a topic with few messages and many hidden batches. They keep no history, because retention and
 * deletions remove what they write. The invariants compare each of their responses with the committed log instead.
 */
import { offsetQuery } from '../../../src/actors/partition/messages.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import type { AnyApi, RequestToWrite } from '../../../src/protocol/api.ts'
import { deleteRecords } from '../../../src/protocol/apis/delete-records.ts'
import { fetch } from '../../../src/protocol/apis/fetch.ts'
import { listOffsets } from '../../../src/protocol/apis/list-offsets.ts'
import { offsetForLeaderEpoch } from '../../../src/protocol/apis/offset-for-leader-epoch.ts'
import type { RecordInput } from '../../../src/protocol/record/records.ts'
import type { GroupView } from '../group-view.ts'
import type { SparseShape } from '../offsets-shape.ts'
import type { SimBroker } from '../sim-broker.ts'
import type { Shape } from '../swarm.ts'
import type { Watch } from '../watch.ts'
import { Admin } from './admin.ts'
import { CommittedLedger } from './committed-ledger.ts'
import { compactedTimeoutMs } from './compacted.ts'
import { Ledger } from './ledger.ts'
import { Operator } from './operator.ts'
import { Producer } from './producer.ts'
import type { SimClient } from './sim-client.ts'
import { TransactionalId } from './transactional-id.ts'
import { WaitingConsumer } from './waiting-consumer.ts'

export interface SparseOptions {
  readonly shape: Shape
  readonly brokers: readonly SimBroker[]
  readonly client: (role: string, topic: string) => SimClient
  readonly watch: Watch
}

export const sparseTopic = 'sparse'
const askPauseMs = 120
/** Clients soon give up on a broker that has lost its power, so that the run stays short. */
const timeoutMs = 700

export class Sparse {
  readonly #options: SparseOptions
  readonly #shape: SparseShape
  readonly #asker: SimClient
  readonly #deleter: SimClient
  readonly #ledger: Ledger
  readonly #writers: ReadonlyArray<Producer | TransactionalId>
  readonly #consumers: readonly WaitingConsumer[]
  readonly #operator: Operator
  #isStopped = false
  isReady = false
  isRead = false

  constructor (options: SparseOptions) {
    const { shape: { sparse, recordsMax, valueBytesMax }, brokers, watch } = this.#options = options
    const { pauseMs, transactionalIds, movePauseMs } = this.#shape = sparse!
    const client = (role: string): SimClient =>
      Object.assign(options.client(`sparse-${role}`, sparseTopic), { patienceMs: timeoutMs })
    this.#asker = client('asker')
    this.#deleter = client('deleter')
    const { world } = this.#asker
    // The broker rewrites a batch with delayed messages, so acknowledged batches cannot be compared with the log.
    const unchecked = { onAcknowledged: () => {}, isDeposed: watch.isDeposed.bind(watch) }
    const ledger = this.#ledger = new Ledger(world, unchecked)
    const partitions = [...Array(this.#shape.partitions).keys()]
    const keys = partitions.map(partition => ledger.history.addKey(`${sparseTopic}/${partition}`))
    const common = { ledger, keys, pauseMs, recordsMax, valueBytesMax, recordOf: (value: string) => this.#draw(value) }
    const committed = new CommittedLedger(world, {
      ...unchecked,
      all: ledger.history,
      keys,
      tell: what => watch.tell(what)
    })
    this.#writers = [
      new Producer({
        ...common,
        client: client('producer'),
        partitions,
        idempotent: false,
        acks: -1,
        inFlightMax: 5,
        batchesMax: Infinity,
        deliveryMs: timeoutMs
      }),
      ...Array.from({ length: transactionalIds }, (_, index) => new TransactionalId({
        ...common,
        client: instance => client(`transactor-${index}.${instance}`),
        committed,
        place: sparseTopic,
        transactionalId: `${sparseTopic} ${index}`,
        timeoutMs: compactedTimeoutMs,
        changePauseMs: 2000,
        absenceMax: 1.5,
        lateShare: 0,
        batchesMax: 3,
        skewMs: () => 0,
        tell: what => watch.tell(what)
      }))
    ]
    this.#consumers = [0, 1].map(level => new WaitingConsumer(client(`consumer-${level}`), partitions, level))
    this.#operator = new Operator({
      client: client('operator'),
      ledger,
      partitions,
      replicasMin: 1,
      replicasMax: brokers.length,
      pauseMs: movePauseMs,
      changes: 'places'
    })
  }

  /** Creates the topic. */
  prepare (): void {
    const { partitions, replicas, policy, retentionMs, delayedShare } = this.#shape
    const configs = Object.entries({
      'min.insync.replicas': 1,
      'ringmq.delay': delayedShare > 0,
      'retention.ms': retentionMs,
      'cleanup.policy': policy,
      'delete.retention.ms': 0,
      'min.cleanable.dirty.ratio': 0,
      'max.compaction.lag.ms': 300
    }).map(([name, value]) => ({ name, value: String(value) }))
    new Admin(this.#asker, this.#ledger).createTopic({ partitions, replicas, configs }, () => {
      this.isReady = true
    })
  }

  start (): void {
    const { writesMs, movePauseMs, deletePauseMs } = this.#shape
    for (const one of [...this.#writers, ...this.#consumers]) one.start()
    this.#asker.later(writesMs, () => this.#stopWriters())
    if (movePauseMs !== Infinity) this.#operator.start()
    this.#repeat(this.#asker, askPauseMs, (index, done) => this.#ask(index, done))
    this.#repeat(this.#deleter, deletePauseMs, (index, done) => {
      const read = this.#consumers[0]!.positions[index]!.fetchOffset
      this.#delete(index, this.#deleter.pick(-1, read, this.#deleter.below(read), this.#deleter.below(read)), done)
    })
  }

  /** Returns the leader of the first partition for half of the faults. */
  drawLeader (): SimBroker | undefined {
    const leader = this.#asker.pick(this.#asker.leaderOf(0), undefined)
    return this.#options.brokers.find(broker => broker === leader)
  }

  stop (): void {
    this.#isStopped = true
    this.#operator.stop()
    this.#stopWriters()
  }

  /** Lets the consumers reach the end, and then deletes everything twice. */
  readAll (): void {
    for (const consumer of this.#consumers) consumer.finish()
    const step = (deletionsLeft: number): void => {
      if (!this.#consumers.every(({ isDone }) => isDone)) this.#deleter.later(50, () => step(deletionsLeft))
      else if (deletionsLeft === 0) this.isRead = true
      else this.#delete(0, -1, isOk => step(deletionsLeft - Number(isOk)))
    }
    step(this.#shape.policy === 'compact' ? 0 : 2)
  }

  #stopWriters (): void {
    for (const writer of this.#writers) writer.stop()
  }

  #repeat (client: SimClient, pauseMs: number, work: (partition: number, done: () => void) => void): void {
    if (this.#isStopped || pauseMs === Infinity) return
    const again = (): void => this.#repeat(client, pauseMs, work)
    client.later(2 * pauseMs * client.random.next(), () => work(client.below(this.#shape.partitions), again))
  }

  /** It may stand after any committed entry, hidden ones included, as fillers and tools have left such positions. */
  #ask (index: number, done: () => void): void {
    const client = this.#asker
    const entry = client.pick(...this.#groupOf(index)?.committed.slice(-client.pick(3, 30)) ?? [])
    const isolationLevel = client.below(2)
    const kind = client.below(4)
    if (entry === undefined || kind < 2) {
      const timestamp = client.pick(offsetQuery.earliest, offsetQuery.latest, offsetQuery.latest)
      askLeader(client, index, listOffsets, 7, { isolationLevel, topics: topicsOf({ index, timestamp }) }, done)
    } else if (kind === 2) {
      askLeader(client, index, offsetForLeaderEpoch, 4, { topics: topicsOf({ index, leaderEpoch: entry.term }) }, done)
    } else {
      const topics = topicsOf({ index, fetchOffset: entry.end, lastFetchedEpoch: entry.term, partitionMaxBytes: 500 })
      askLeader(client, index, fetch, 12, { maxWaitMs: 0, minBytes: 0, maxBytes: 500, isolationLevel, topics }, done)
    }
  }

  #groupOf (partition: number): GroupView | undefined {
    return this.#options.watch.groupIn(`${this.#asker.topicId}-${partition}`)
  }

  #delete (index: number, offset: number, done: (isOk: boolean) => void): void {
    askLeader(this.#deleter, index, deleteRecords, 2, { timeoutMs, topics: topicsOf({ index, offset }) }, done)
  }

  #draw (value: string): RecordInput {
    const client = this.#asker
    const { delayedShare, policy } = this.#shape
    const delayMs = client.pick(200, 1500, 3_600_000)
    const headers = client.random.next() < delayedShare ? [{ key: 'ringmq-delay-ms', value: String(delayMs) }] : []
    return { key: `key-${client.below(3)}`, value: policy === 'delete' ? value : client.pick(value, null), headers }
  }
}

const topicsOf = <Part>(part: Part) => [{ name: sparseTopic, partitions: [part] }]

/** Sends one request to a partition's leader, and looks the leader up again if that fails. */
function askLeader<Api extends AnyApi> (
  client: SimClient,
  partition: number,
  api: Api,
  version: number,
  request: RequestToWrite<Api>,
  done: (isOk: boolean) => void
): void {
  const leader = client.leaderOf(partition)
  const failed = (): void => client.refresh(() => done(false))
  if (leader === undefined) return failed()
  client.call(leader, api, version, request, (response: any) => {
    if (response?.topics[0]?.partitions[0]?.errorCode === ErrorCode.NONE) done(true)
    else failed()
  })
}
