/**
 * The clients of a compacted topic. Producers write a few keys again and again, and others once before they delete
 * them. Only a key that is not written again shows that a replica has missed its tombstone.
 *
 * Compaction removes acknowledged records, so their history is not checked. Invariants compare tables instead.
 */
import type { RecordInput } from '../../../src/protocol/record/records.ts'
import { skewMsOf } from '../broker-clock.ts'
import type { CompactionShape } from '../compaction-shape.ts'
import type { TableRead } from '../compaction-view.ts'
import type { Invariant } from '../invariant.ts'
import type { SimBroker } from '../sim-broker.ts'
import type { TopicWish } from './admin.ts'
import { CommittedLedger } from './committed-ledger.ts'
import { Ledger, type LedgerOptions } from './ledger.ts'
import { Producer, type ProducerOptions } from './producer.ts'
import type { SimClient } from './sim-client.ts'
import { TableReader, type TableReaderOptions } from './table-reader.ts'
import { TransactionalId } from './transactional-id.ts'

export interface CompactedOptions extends LedgerOptions {
  readonly shape: CompactionShape
  readonly brokers: readonly SimBroker[]
  readonly client: (role: string) => SimClient
  readonly recordsMax: number
  readonly valueBytesMax: number
  readonly onRead: (read: TableRead) => void
  readonly tell: (what: (invariant: Invariant) => void) => void
}

export const compactedTopic = 'table'
export const compactedTimeoutMs = 3000
/** A partition forgets a producer with such old timestamps after its next restart. */
const forgottenAgeMs = 2 * 86_400_000

export function compactionSettings (shape: CompactionShape): TopicWish['configs'] {
  const { retentionBytes } = shape
  return Object.entries({
    'cleanup.policy': retentionBytes === undefined ? 'compact' : 'compact,delete',
    'retention.bytes': retentionBytes ?? -1,
    'delete.retention.ms': shape.deleteRetentionMs,
    'min.cleanable.dirty.ratio': shape.dirtyRatioMin,
    'min.compaction.lag.ms': shape.lagMsMin,
    'max.compaction.lag.ms': shape.lagMsMax
  }).map(([name, value]) => ({ name, value: String(value) }))
}

export class Compacted {
  readonly #options: CompactedOptions
  readonly #client: SimClient
  readonly #writing: Omit<ProducerOptions, 'client' | 'idempotent'>
  readonly #producers: Producer[]
  readonly #ids: readonly TransactionalId[]
  readonly #reader: TableReader
  #probe: Producer | undefined
  #last: TableReader | undefined
  /** The keys that were written once and are not deleted yet. */
  readonly #coldKeys: string[] = []
  #coldCount = 0
  #isStopped = false

  constructor (options: CompactedOptions) {
    const { shape, brokers, client, recordsMax, valueBytesMax, tell } = options
    const { pauseMs } = shape
    this.#options = options
    this.#client = client('keys')
    const { world } = this.#client
    const ledger = new Ledger(world, options)
    const keys = [ledger.history.addKey(compactedTopic)]
    const common = { ledger, keys, pauseMs, recordsMax, valueBytesMax, recordOf: (value: string) => this.#draw(value) }
    this.#writing = { ...common, partitions: [0], acks: -1, inFlightMax: 3, batchesMax: Infinity, deliveryMs: 15_000 }
    this.#producers = shape.producers.map((idempotent, index) =>
      new Producer({ ...this.#writing, client: client(`keyed-${index}`), idempotent })
    )
    const committed = new CommittedLedger(world, { ...options, all: ledger.history, keys })
    this.#ids = Array.from({ length: shape.transactionalIds }, (_, index) => new TransactionalId({
      ...common,
      client: instance => client(`keyed-transactor-${index}.${instance}`),
      committed,
      place: compactedTopic,
      transactionalId: `${compactedTopic} ${index}`,
      timeoutMs: compactedTimeoutMs,
      changePauseMs: 5000,
      absenceMax: 1.5,
      lateShare: 0,
      batchesMax: 4,
      skewMs: () => skewMsOf(brokers.map(({ clock }) => clock)),
      tell
    }))
    this.#reader = this.#readerOf({ client: client('table-reader'), pauseMs: shape.readPauseMs, bytesMax: 512 })
  }

  start (): void {
    for (const one of [...this.#producers, ...this.#ids, this.#reader]) one.start()
    if (this.#options.shape.visitPauseMs !== Infinity) this.#visit()
  }

  probe (): void {
    for (const id of this.#ids) id.calm()
    this.#probe = this.#addProducer({ batchesMax: 1 })
  }

  get takesWrites (): boolean {
    return this.#probe!.acknowledged > 0
  }

  stop (): void {
    this.#isStopped = true
    for (const one of [...this.#producers, ...this.#ids, this.#reader]) one.stop()
  }

  get isIdle (): boolean {
    return this.#producers.every(({ inFlight }) => inFlight === 0) && this.#ids.every(({ isIdle }) => isIdle)
  }

  readAll (): void {
    const last = this.#last = this.#readerOf({
      client: this.#options.client('last-table'),
      pauseMs: 0,
      bytesMax: 1 << 20,
      onRead: read => {
        this.#options.onRead(read)
        last.stop()
      }
    })
    last.start()
  }

  get isRead (): boolean {
    return this.#last!.passes > 0
  }

  #readerOf (options: Omit<TableReaderOptions, 'retentionMsAt' | 'onRead'> & Partial<TableReaderOptions>): TableReader {
    const { shape, brokers, onRead } = this.#options
    const retentionMsAt = (broker: number): number => shape.deleteRetentionMs - skewMsOf([brokers[broker - 1]!.clock])
    return new TableReader({ retentionMsAt, onRead, ...options })
  }

  /** A visitor gives up a batch before a partition can forget it, because a later retry would be stored twice. */
  #visit (): void {
    const { random } = this.#client
    if (this.#isStopped) return
    const ageMs = random.next() < 0.5 ? forgottenAgeMs : 0
    this.#addProducer({ batchesMax: 1 + this.#client.below(3), ageMs, deliveryMs: 300 })
    this.#client.later(this.#options.shape.visitPauseMs * 2 * random.next(), () => this.#visit())
  }

  #addProducer (options: Partial<ProducerOptions>): Producer {
    const client = this.#options.client(`keyed-${this.#producers.length}`)
    const producer = new Producer({ ...this.#writing, client, idempotent: true, ...options })
    this.#producers.push(producer)
    producer.start()
    return producer
  }

  #draw (value: string): RecordInput {
    const client = this.#client
    const kind = client.below(20)
    if (kind < 11) return { key: `hot-${client.below(this.#options.shape.hotKeys)}`, value: kind < 2 ? null : value }
    if (kind < 16 || this.#coldKeys.length === 0) {
      this.#coldKeys.push(`cold-${this.#coldCount++}`)
      return { key: this.#coldKeys.at(-1)!, value }
    }
    return { key: this.#coldKeys.splice(client.below(this.#coldKeys.length), 1)[0]!, value: null }
  }
}
