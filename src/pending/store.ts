/**
 * The pending messages of a partition, as its log makes them. Every replica folds the same batches in the same order, however its log
 * begins; who leads decides what is written, so a fold decides nothing: what is not here is passed over.
 *
 * ```
 *  put, carried     make the row, or set all of it      change           set the columns
 *  deliver, end     remove the row                      joined entries   wait for the batch behind: same term -> as above, else forgotten
 *  put in a transaction   makes rows that are `open`, until the marker: it lets them wait for their time, or removes them
 * ```
 */
import { PendingStatus } from '../base/domain/pending-status.ts'
import { ControlType } from '../record/control-types.ts'
import { controlTypeOf, hiddenTypeOf, hiddenValueAt } from '../record/hidden-batch.ts'
import {
  baseOffsetOf,
  batchBytesOf,
  isControl,
  isTransactional,
  leaderEpochOf,
  nextOffsetOf,
  producerIdOf
} from '../record/record-batch.ts'
import { Changed, type Columns, EntryCursor, isEntry, isJoined, transactionFlag } from './entries.ts'
import { Outcomes } from './outcomes.ts'
import { type BodyPlace, Rows, RowState } from './rows.ts'

/** Told what becomes of rows: who leads keeps their times, and answers who waits for them. */
export interface RowsWatcher {
  /** It is new, or its time or state is another. */
  set(row: number): void
  /** Its number may be another row's from now on. */
  ended(row: number, id: number, outcome: PendingStatus): void
}

/** Entries that count only with the batch behind them. */
interface Joined {
  readonly type: number
  readonly batch: Uint8Array
  readonly valueAt: number
  readonly term: number
  readonly offset: number
  readonly segment: number
  readonly position: number
}

/** The rows that a transaction has put. */
interface OpenTransaction {
  readonly firstOffset: number
  readonly rows: number[]
}

export class PendingStore {
  readonly rows: Rows
  readonly outcomes = new Outcomes()
  watcher: RowsWatcher | undefined
  readonly #cursor = new EntryCursor()
  #joined: Joined | undefined
  /** By their producer. */
  readonly #open = new Map<number, OpenTransaction>()
  #end: number

  /** @param from  offset of the first batch that is folded: there is no entry before it */
  constructor (from: number, holdsJobs = false) {
    this.#end = from
    this.rows = new Rows(holdsJobs)
  }

  /** Exclusive: all before it was taken in. */
  get end (): number {
    return this.#end
  }

  /** What a file of rows may begin with: not the middle between joined entries and their batch, nor that of a transaction. */
  get settledEnd (): number {
    let end = this.#joined?.offset ?? this.#end
    for (const { firstOffset } of this.#open.values()) end = Math.min(end, firstOffset)
    return end
  }

  /**
   * Takes in whole batches that follow {@link end}, all committed.
   * @param segment, position  where the first of them stands in the log's files
   */
  apply (batches: Uint8Array, segment: number, position: number): void {
    for (let at = 0; at < batches.length; at += batchBytesOf(batches, at)) {
      const next = nextOffsetOf(batches, at)
      if (next <= this.#end) continue
      this.#applyOne(batches, at, segment, position + at)
      this.#end = next
    }
  }

  /** What stands up to `end` means nothing to the store: none of it is an entry, ends a transaction, or stands behind joined entries. */
  passOver (end: number): void {
    this.#end = Math.max(this.#end, end)
  }

  #applyOne (batches: Uint8Array, at: number, segment: number, position: number): void {
    const joined = this.#joined
    const term = leaderEpochOf(batches, at)
    if (joined !== undefined) {
      // They belong to the producer of the batch behind.
      if (joined.term === term) {
        this.#take(
          joined.type,
          joined.batch,
          joined.valueAt,
          baseOffsetOf(batches, at),
          producerIdOf(batches, at),
          joined.segment,
          joined.position
        )
      }
      this.#joined = undefined
    }
    if (!isControl(batches, at)) return
    if (isTransactional(batches, at)) {
      return this.#endTransaction(producerIdOf(batches, at), controlTypeOf(batches, at) === ControlType.commit)
    }
    const type = hiddenTypeOf(batches, at)
    if (!isEntry(type)) return
    const valueAt = hiddenValueAt(batches, at)
    const offset = baseOffsetOf(batches, at)
    if (!isJoined(batches, valueAt)) {
      return this.#take(type, batches, valueAt, offset, producerIdOf(batches, at), segment, position - at)
    }
    // A copy: the batch behind may come with other bytes.
    const batch = batches.slice(at, at + batchBytesOf(batches, at))
    this.#joined = { type, batch, valueAt: valueAt - at, term, offset, segment, position }
  }

  /** @param position  of the first of `bytes` in its segment's file */
  #take (
    type: number,
    bytes: Uint8Array,
    valueAt: number,
    baseOffset: number,
    producer: number,
    segment: number,
    position: number
  ): void {
    const { rows } = this
    const cursor = this.#cursor
    if (!cursor.open(type, bytes, valueAt, baseOffset)) {
      throw new Error('the log has entries of pending messages in a format of a later version of RingMQ')
    }
    for (let index = 0; cursor.next(); index++) {
      if (type === ControlType.put || type === ControlType.relocated) {
        const place = { segment, position: position + cursor.bodyAt, bytes: cursor.bodyBytes }
        if ((cursor.flags & transactionFlag) === 0) this.#set(cursor.id, cursor, place)
        else this.#putOpen(producer, baseOffset, place)
        continue
      }
      const row = rows.find(cursor.id)
      if (type === ControlType.change) {
        if (row !== -1) this.#change(row, cursor)
        // The messages stand in the batch behind, in this order.
      } else if (type === ControlType.deliver) this.#ended(row, cursor.id, PendingStatus.delivered, baseOffset + index)
      else this.#ended(row, cursor.id, cursor.outcome as PendingStatus, rows.jobs === undefined ? -1 : cursor.token)
    }
  }

  #set (id: number, columns: Columns, place: BodyPlace): void {
    const row = this.rows.set(id, columns, place)
    this.watcher?.set(row)
  }

  #putOpen (producer: number, baseOffset: number, place: BodyPlace): void {
    const transaction = this.#open.get(producer) ?? { firstOffset: this.#joined?.offset ?? baseOffset, rows: [] }
    const row = this.rows.set(this.#cursor.id, this.#cursor, place)
    this.rows.setState(row, RowState.open)
    transaction.rows.push(row)
    this.#open.set(producer, transaction)
  }

  #endTransaction (producer: number, isCommitted: boolean): void {
    const { rows } = this
    const transaction = this.#open.get(producer)
    this.#open.delete(producer)
    for (const row of transaction?.rows ?? []) {
      if (!isCommitted) {
        rows.remove(row)
        continue
      }
      rows.setState(row, RowState.waiting)
      this.watcher?.set(row)
    }
  }

  #change (row: number, { which, due, state, priority, attempts, token, crashes }: EntryCursor): void {
    const { rows } = this
    if ((which & Changed.due) !== 0) rows.setDue(row, due)
    if ((which & Changed.state) !== 0) rows.setState(row, state)
    if ((which & Changed.priority) !== 0) rows.setRare(row, { priority })
    if ((which & Changed.attempts) !== 0) rows.setRare(row, { attempts })
    if ((which & Changed.token) !== 0) rows.setRare(row, { token })
    if ((which & Changed.crashes) !== 0) rows.jobs?.change(row, { crashes })
    this.watcher?.set(row)
  }

  /**
   * @param row     -1: its `put` stood in a file that is gone. How it ended is remembered all the same, unless that is known
   * @param offset  where consumers find its message, -1: nowhere; of a job: the token that it ended with
   */
  #ended (row: number, id: number, outcome: PendingStatus, offset: number): void {
    if (row !== -1 || this.outcomes.of(id) === undefined) this.outcomes.add(id, outcome, offset)
    if (row === -1) return
    this.rows.remove(row)
    this.watcher?.ended(row, id, outcome)
  }
}
