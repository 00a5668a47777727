/**
 * A partition's transaction state, derived from its log: the open transactions, the last stable offset, and the aborted
 * ranges below it.
 *
 * ```
 *  a a b a b A b c B c c     a, b, c: batches of three producers;  A, B: markers
 *  |   |     |     |
 *  |   |     |     marker of b, not settled yet: b is the oldest transaction that may still change
 *  |   |     abort marker of a, settled
 *  |   last stable offset
 *  an aborted range, from the first batch to the marker
 * ```
 * A marker takes effect as soon as it is in the log. It is final once it is *settled*: committed, and durable on this
 * replica. The aborted ranges of closed segments move into files; see `aborted-filing.ts`.
 */
import { assert } from '../../../base/assert.ts'
import { NumberMap } from '../../../base/collections/number-map.ts'
import type { Offset } from '../../../base/ids.ts'
import type { AbortedRange } from '../../../storage/log/aborted-range.ts'
import { AbortedRanges } from '../../../storage/log/aborted-ranges.ts'

interface Transaction {
  readonly producerId: number
  readonly epoch: number
  readonly first: number
  /** The transaction's sequence number, known only once the leader has asked the coordinator. Snapshots omit it. */
  number: number | undefined
  /** The monotonic time at which the check for hanging transactions first saw this one; undefined until then. */
  seenMs: number | undefined
  /** The offset of the transaction's commit or abort record, or Infinity while the transaction is open. */
  marker: number
  isCommit: boolean
}

/** Finished transactions are pruned once the list has doubled since the last pruning and grown by this many more. */
const packedMin = 64

export type TransactionsSnapshot = readonly [
  settledEnd: number,
  transactions: readonly number[],
  aborted: readonly number[],
  filedEnd: number,
  filed: readonly number[]
]

export class Transactions {
  /** The transactions in order of their first offset. Those before {@link #front} have ended for good. */
  #transactions: Transaction[] = []
  #front = 0
  /** The length of `#transactions` after finished transactions were last pruned from it. */
  #packedCount = 0
  readonly #open = new NumberMap<Transaction>()
  /** The transactions whose commit or abort record is appended, but not yet replicated and durable, in log order. */
  #ended: Transaction[] = []
  /** The offset ranges of transactions whose abort is final. Those below {@link filedEnd} have moved to files. */
  #aborted = new AbortedRanges()
  /** The base and end offset of each closed segment whose aborted transactions are listed in a file. */
  #filed: number[] = []
  #filedEnd = 0
  #settledEnd = 0

  /** How far the log is committed by Raft and on this disk. Transaction outcomes before this offset are final. */
  get settledEnd (): number {
    return this.#settledEnd
  }
  get openCount (): number {
    return this.#open.size
  }
  get abortedCount (): number {
    return this.#aborted.count
  }

  /** Returns the first offset of the producer's open transaction, or undefined if there is none. */
  openFrom (producerId: number): number | undefined {
    return this.#open.get(producerId)?.first
  }

  /** Returns the epoch of the producer's open transaction, or undefined if there is none. */
  openEpoch (producerId: number): number | undefined {
    return this.#open.get(producerId)?.epoch
  }

  /** Returns the serial number that the coordinator gave the producer's open transaction, if one is known. */
  openNumber (producerId: number): number | undefined {
    return this.#open.get(producerId)?.number
  }

  /** Stores the serial number that the coordinator gave the producer's open transaction. */
  setNumber (producerId: number, number: number): void {
    const open = this.#open.get(producerId)
    if (open !== undefined) open.number = number
  }

  /**
   * Returns the producers whose transactions have been open for at least `openMsMax`. Call it periodically, because a
   * transaction's age counts from the first call that sees it.
   */
  hanging (now: number, openMsMax: number): number[] {
    const found: number[] = []
    for (const transaction of this.#open.values()) {
      transaction.seenMs ??= now
      if (now - transaction.seenMs >= openMsMax) found.push(transaction.producerId)
    }
    return found
  }

  /**
   * Returns the producers whose transactions began under an earlier leader, and whose coordinators have not replied.
   */
  inherited (): number[] {
    return this.#open.values().filter(({ number }) => number === undefined).map(({ producerId }) => producerId)
  }

  /** Applies a transactional batch that is in the log. */
  wrote (producerId: number, epoch: number, offset: number): void {
    if (this.#open.get(producerId) !== undefined) return
    const transaction = newTransaction(producerId, epoch, offset, Infinity, false)
    this.#transactions.push(transaction)
    this.#open.set(producerId, transaction)
  }

  /**
   * Applies a commit or abort record that is in the log. An abort record without an open transaction is treated as an
   * aborted transaction of its own, so that readers skip it.
   */
  ended (producerId: number, epoch: number, offset: number, isCommit: boolean): void {
    if (isCommit && this.#open.get(producerId) === undefined) return
    this.wrote(producerId, epoch, offset)
    const transaction = this.#open.get(producerId)!
    this.#open.delete(producerId)
    transaction.marker = offset
    transaction.isCommit = isCommit
    this.#ended.push(transaction)
  }

  /** Makes the commits and aborts below `end` final. The log must be committed and locally durable up to `end`. */
  settle (end: number): void {
    if (end <= this.#settledEnd) return
    this.#settledEnd = end
    let count = 0
    for (; count < this.#ended.length && this.#ended[count]!.marker < end; count++) this.#settleOne(this.#ended[count]!)
    if (count === 0) return
    this.#ended.splice(0, count)
    if (this.#transactions.length >= 2 * this.#packedCount + packedMin) this.#pack()
  }

  /** Removes all transactions that have ended for good from the list, even those that follow an open one. */
  #pack (): void {
    this.#transactions = this.#transactions.filter(({ marker }) => marker >= this.#settledEnd)
    this.#front = 0
    this.#packedCount = this.#transactions.length
  }

  #settleOne ({ producerId, first, marker, isCommit }: Transaction): void {
    const transactions = this.#transactions
    while (this.#front < transactions.length && transactions[this.#front]!.marker <= marker) this.#front++
    if (!isCommit) this.#aborted.add({ producerId, first, marker })
  }

  /**
   * Returns the offset where the oldest undecided transaction begins, or `end` if that is lower.
   * @param end  how far the log is committed and durable on this replica (exclusive)
   */
  lastStableOffset (end: number): number {
    return Math.min(end, this.#transactions[this.#front]?.first ?? Infinity)
  }

  /** Returns where each transaction still open at `end` begins. Read-committed consumers may have to stop there. */
  firstOffsets (end: number): number[] {
    return this.#transactions.filter(({ marker }) => marker >= end).map(({ first }) => first)
  }

  /**
   * Returns the aborted transactions that overlap the offsets from `start` to `end`; see
   * {@link AbortedRanges.touching}. If `ranges` is null, they are in the file beside the segment that holds `start`.
   * @param end  exclusive, and at most the last stable offset
   */
  abortedIn (
    start: number,
    end: number,
    max: number
  ): { readonly ranges: readonly AbortedRange[] | null, readonly end: number } {
    return this.#isFiled(start) ? { ranges: null, end } : this.#aborted.touching(start, end, max)
  }

  #isFiled (offset: number): boolean {
    if (offset >= this.#filedEnd) return false
    const next = this.#filed.findIndex(place => place > offset)
    return next % 2 === 1
  }

  /** Below this offset, the ranges of aborted transactions are in files beside the segments, not in memory. */
  get filedEnd (): number {
    return this.#filedEnd
  }

  /**
   * Drops a closed segment's aborted transactions from memory. If it has any, they must be durable in a file first.
   * @param end the segment's end offset, which must not exceed the last stable offset
   */
  filed (base: number, end: number, hasFile: boolean): void {
    if (hasFile) this.#filed.push(base, end)
    this.#filedEnd = end
    this.#aborted.forgetBefore(end)
  }

  /** A flat list of the base and end offsets of the segments whose aborted transactions are listed in a file. */
  get filedRanges (): number[] {
    return [...this.#filed]
  }

  /** Records that compaction has removed all aborted transactions in `[base, end)`, and their `.aborted` files. */
  unfiled (base: number, end: number): void {
    const filed = this.#filed
    this.#filed = filed.filter((_, index) => filed[index & ~1]! < base || filed[index | 1]! > end)
  }

  /** Forgets the aborted transactions below the new log start offset, which no fetch needs any more. */
  forgetBefore (start: number): void {
    this.#aborted.forgetBefore(start)
    while (this.#filed.length > 0 && this.#filed[1]! <= start) this.#filed.splice(0, 2)
  }

  /**
   * Undoes everything from offset `end` on, after a log truncation. A transaction whose commit or abort record was cut
   * off becomes open again. `end` must be at least {@link settledEnd}.
   */
  truncate (end: Offset): void {
    while (this.#transactions.length > 0 && this.#transactions.at(-1)!.first >= end) {
      const transaction = this.#transactions.pop()!
      if (this.#open.get(transaction.producerId) === transaction) this.#open.delete(transaction.producerId)
    }
    while (this.#ended.length > 0 && this.#ended.at(-1)!.marker >= end) {
      const transaction = this.#ended.pop()!
      transaction.marker = Infinity
      if (transaction.first < end) this.#open.set(transaction.producerId, transaction)
    }
  }

  /**
   * @param isWhole  pass false to get an empty snapshot, for a replica that discards its log and copies the leader's.
   *   That replica learns of each open transaction from the batches that it receives.
   */
  snapshot (isWhole: boolean): TransactionsSnapshot {
    if (!isWhole) return [0, [], [], 0, []]
    return [
      this.#settledEnd,
      this.#transactions.filter(({ marker }) => marker >= this.#settledEnd).flatMap((
        { producerId, epoch, first, marker, isCommit }
      ) => [producerId, epoch, first, marker === Infinity ? -1 : marker, Number(isCommit)]),
      this.#aborted.toNumbers(),
      this.#filedEnd,
      this.#filed
    ]
  }

  static restore ([settledEnd, transactions, aborted, filedEnd, filed]: TransactionsSnapshot): Transactions {
    const restored = new Transactions()
    restored.#settledEnd = settledEnd
    for (let i = 0; i < transactions.length; i += 5) {
      const [producerId, epoch, first, marker, isCommit] = transactions.slice(i, i + 5)
      const transaction = newTransaction(
        producerId!,
        epoch!,
        first!,
        marker === -1 ? Infinity : marker!,
        isCommit === 1
      )
      restored.#transactions.push(transaction)
      if (marker === -1) restored.#open.set(transaction.producerId, transaction)
      else if (transaction.marker >= settledEnd) restored.#ended.push(transaction)
    }
    restored.#ended.sort((a, b) => a.marker - b.marker)
    restored.#aborted = AbortedRanges.from(aborted)
    restored.#filedEnd = filedEnd
    restored.#filed = [...filed]
    return restored
  }

  checkInvariants (logEnd: number): void {
    assert(this.#settledEnd <= logEnd, 'the settled part of the log is never truncated')
    const undecided = this.#transactions.filter(({ marker }) => marker >= this.#settledEnd)
    assert(this.#transactions[this.#front] === undecided[0], 'the front is the oldest undecided transaction')
    let before = -1
    for (const { first, marker } of this.#transactions) {
      assert(before < first && first <= marker, 'transactions are in order of their first offset')
      assert((marker === Infinity ? first : marker) < logEnd, 'a transaction and its marker are in the log')
      before = first
    }
    const open = undecided.filter(({ marker }) => marker === Infinity)
    assert(
      open.length === this.#open.size && open.every(one => this.#open.get(one.producerId) === one),
      'the open transactions are those without a marker, one for each producer'
    )
    const ended = undecided.filter(({ marker }) => marker !== Infinity).sort((a, b) => a.marker - b.marker)
    assert(
      ended.length === this.#ended.length && ended.every((one, index) => one === this.#ended[index]),
      'the unsettled markers are listed in log order'
    )
    assert(this.#filedEnd <= this.lastStableOffset(this.#settledEnd), 'only decided transactions are filed')
    assert(
      this.#filed.length % 2 === 0 &&
        this.#filed.every((offset, index) => offset <= (this.#filed[index + 1] ?? this.#filedEnd)),
      'the filed segments are in order, and do not overlap'
    )
    for (const { marker } of this.#aborted.touching(0, Infinity, Infinity).ranges) {
      assert(
        marker >= this.#filedEnd && marker < this.#settledEnd,
        'an aborted range in memory is final, and not filed'
      )
    }
  }
}

function newTransaction (id: number, epoch: number, first: number, marker: number, isCommit: boolean): Transaction {
  return { producerId: id, epoch, first, number: undefined, seenMs: undefined, marker, isCommit }
}
