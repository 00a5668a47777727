/**
 * The part of a partition's state that its log's batches make: the producers' sequences, their transactions, the log's start as deletions set it,
 * and by what messages are known that come again.
 */
import { decode, encode } from '../../base/encoding/msgpack.ts'
import type { Offset } from '../../base/domain/ids.ts'
import { controlRecordOf } from '../../record/control-record.ts'
import {
  baseOffsetOf,
  baseSequenceOf,
  isControl,
  isTransactional,
  lastOffsetDeltaOf,
  maxTimestampOf,
  producerEpochOf,
  producerIdOf
} from '../../record/record-batch.ts'
import { ControlType } from '../../record/control-types.ts'
import { hiddenTypeOf, hiddenValueAt } from '../../record/hidden-batch.ts'
import { isMarker, markerOf } from '../../record/transaction-marker.ts'
import { highestJobOf, isInTransaction } from '../../pending/entries.ts'
import type { DerivedState } from '../../replica/replica-state.ts'
import { type DedupConfig, Deduplication, type DedupSnapshot } from './deduplication.ts'
import { LogStarts, type LogStartsSnapshot } from './log-starts.ts'
import type { DescribedProducer } from './messages.ts'
import { ProducerState } from './producer-state.ts'
import { Transactions, type TransactionsSnapshot } from './transactions.ts'

type PendingSnapshot = readonly [pendingFrom?: number, highestJob?: number]
/** The first field marks the form of a snapshot; what is older holds the producers alone. The second form is written from the first transaction on. */
type LogSnapshot =
  readonly [form: 'partition-1', producers: Uint8Array, starts: LogStartsSnapshot, ...PendingSnapshot] |
  readonly [
    form: 'partition-2',
    producers: Uint8Array,
    starts: LogStartsSnapshot,
    transactions: TransactionsSnapshot,
    ...PendingSnapshot
  ]
/** Written while messages are known: these, and a snapshot of one of the forms above. */
type Snapshot = readonly [form: 'partition-3', messages: DedupSnapshot, log: Uint8Array]

export class PartitionState implements DerivedState {
  readonly producers = new ProducerState(undefined, producerId => this.transactions?.openFrom(producerId) !== undefined)
  /** Undefined: there never was one, and nobody need look for any. */
  transactions: Transactions | undefined
  /** The log was cut below markers that counted for good, as only its files can tell: the state must be made anew from them. */
  isOutdated = false
  readonly starts = new LogStarts()
  /** Where the first pending message was put into the log. Undefined: none ever was, and nobody need look for any. */
  pendingFrom: Offset | undefined
  /** The highest number that a job was ever given here. */
  highestJob = 0
  /** Where the oldest file begins that has something of a pending message. After a start it is not known which that is: all stay. */
  bodiesFrom = 0
  /** Exclusive: a start needs no batch below to rebuild this state. Later files stay, even below the log's start. */
  savedEnd = 0

  /** Undefined: the topic does not want it. */
  dedup: Deduplication | undefined

  constructor (dedup?: DedupConfig) {
    this.configure(dedup)
  }

  /** The topic's settings have changed. @param dedup  undefined: messages may come again */
  configure (dedup: DedupConfig | undefined): void {
    if (dedup === undefined || this.dedup === undefined) {
      this.dedup = dedup === undefined ? undefined : new Deduplication(dedup)
    } else this.dedup.configure(dedup)
  }

  get keptFrom (): number {
    return Math.min(this.savedEnd, this.pendingFrom === undefined ? Infinity : this.bodiesFrom)
  }

  apply (batch: Uint8Array): void {
    if (isMarker(batch, 0)) return this.end(batch, baseOffsetOf(batch, 0))
    if (isControl(batch, 0)) {
      const type = hiddenTypeOf(batch, 0)
      if (type === ControlType.put) return this.put(batch, baseOffsetOf(batch, 0))
      // Those that were put before may be in no file any more.
      if (type === ControlType.relocated) this.pendingFrom ??= baseOffsetOf(batch, 0) as Offset
      if (type === ControlType.repeated) return this.wrote(batch, baseOffsetOf(batch, 0))
      const control = controlRecordOf(batch)
      if (control?.type === ControlType.logStart) this.starts.add(baseOffsetOf(batch, 0), control.offset)
      return
    }
    this.wrote(batch, baseOffsetOf(batch, 0))
    this.remember(batch, baseOffsetOf(batch, 0))
  }

  /** Messages for readers stand in the log: clients', or pending ones that were delivered. */
  remember (batch: Uint8Array, offset: number): void {
    this.dedup?.remember(batch, offset)
  }

  /** A batch with pending messages stands in the log. One in which all are may be an idempotent producer's. */
  put (batch: Uint8Array, offset: number): void {
    this.pendingFrom ??= offset as Offset
    const valueAt = hiddenValueAt(batch, 0)
    this.highestJob = Math.max(this.highestJob, highestJobOf(batch, valueAt))
    this.wrote(batch, offset, isInTransaction(batch, valueAt))
  }

  /** A client's batch stands in the log. */
  wrote (batch: Uint8Array, offset: number, isPart = isTransactional(batch, 0)): void {
    const id = producerIdOf(batch, 0)
    if (id < 0) return
    const epoch = producerEpochOf(batch, 0)
    this.producers.update(
      id,
      epoch,
      baseSequenceOf(batch, 0),
      offset,
      lastOffsetDeltaOf(batch, 0),
      maxTimestampOf(batch, 0)
    )
    if (isPart) (this.transactions ??= new Transactions()).wrote(id, epoch, offset)
  }

  /** A marker stands in the log. */
  end (batch: Uint8Array, offset: number): void {
    const { producerId, epoch, number, isCommit, coordinatorTerm } = markerOf(batch)
    const transactions = this.transactions ??= new Transactions()
    transactions.ended(producerId, epoch, offset, isCommit)
    this.producers.end(
      producerId,
      { epoch, number, coordinatorTerm, offset },
      maxTimestampOf(batch, 0),
      transactions.settledEnd
    )
  }

  describeProducers (): DescribedProducer[] {
    return this.producers.describe().map(producer => ({
      ...producer,
      transactionStart: this.transactions?.openFrom(producer.producerId) ?? -1
    }))
  }

  /** The log was cut: sequences of batches that are gone must not make their repetition a duplicate. */
  truncate (end: Offset): void {
    if (this.transactions !== undefined && end < this.transactions.settledEnd) this.isOutdated = true
    this.transactions?.truncate(end)
    this.producers.truncate(end)
    this.starts.truncate(end)
    this.dedup?.truncate(end)
    if (this.pendingFrom !== undefined && this.pendingFrom >= end) this.pendingFrom = undefined
  }

  /** Transactions that were open may have ended. If not, the next batch of each opens it again: what it wrote before is below the log's start. */
  missed (): void {
    this.producers.forgetAll()
    if (this.transactions !== undefined) this.transactions = new Transactions()
  }

  snapshot (below = Infinity): Uint8Array {
    const [producers, starts, pending] = [
      this.producers.snapshot(below, this.transactions?.settledEnd),
      this.starts.snapshot(below),
      this.#pendingSnapshot(below)
    ]
    const snapshot: LogSnapshot = this.transactions === undefined
      ? ['partition-1', producers, starts, ...pending]
      : ['partition-2', producers, starts, this.transactions.snapshot(below === Infinity), ...pending]
    const messages = this.dedup?.snapshot(below)
    return messages === undefined
      ? encode(snapshot)
      : encode(['partition-3', messages, encode(snapshot)] satisfies Snapshot)
  }

  #pendingSnapshot (below: number): PendingSnapshot {
    // A number that is too high leaves a gap; one that is too low is given twice.
    if (this.highestJob > 0) return [this.pendingFrom ?? (below === Infinity ? 0 : below), this.highestJob]
    return this.pendingFrom === undefined || this.pendingFrom >= below ? [] : [this.pendingFrom]
  }

  restore (bytes: Uint8Array): void {
    const snapshot = decode<readonly unknown[]>(bytes)
    const [, messages, log] = snapshot[0] === 'partition-3' ? snapshot as Snapshot : [] as const
    this.dedup?.restore(messages)
    this.#restoreLog(log ?? bytes, log === undefined ? snapshot : decode(log))
  }

  #restoreLog (bytes: Uint8Array, snapshot: readonly unknown[]): void {
    if (snapshot[0] !== 'partition-1' && snapshot[0] !== 'partition-2') return this.producers.restore(bytes)
    const [form, producers, starts, ...rest] = snapshot as unknown as LogSnapshot
    this.transactions = form === 'partition-1' ? undefined : Transactions.restore(rest.shift() as TransactionsSnapshot)
    this.isOutdated = false
    const [pendingFrom, highestJob = 0] = rest as PendingSnapshot
    this.highestJob = highestJob
    this.pendingFrom = pendingFrom as Offset | undefined
    this.producers.restore(producers)
    this.starts.restore(starts)
  }
}
