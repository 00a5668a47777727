/**
 * The transactions of a partition as its log tells them: which are open, how far readers of committed messages may read, and what was
 * aborted below that.
 *
 * ```
 *  a a b a b A b c B c c     a, b, c: batches of three producers;  A, B: markers
 *  |   |     |     |
 *  |   |     |     marker of b, not settled yet: b is the oldest that may still change
 *  |   stable end
 *  an aborted range, from the first batch to the marker
 * ```
 * A marker counts as soon as it stands in the log, and for good when it is *settled*: committed, and durable here. What was aborted in closed
 * segments goes into their files, see `aborted-filing.ts`.
 */
import type { Offset } from '../../base/domain/ids.ts'
import type { AbortedRange } from '../../log/aborted-range.ts'
import { AbortedRanges } from '../../log/aborted-ranges.ts'

interface Transaction {
  readonly producerId: number
  readonly epoch: number
  readonly first: number
  /** As its coordinator counts it. Only a leader knows it, who has asked; it is in no snapshot. */
  number: number | undefined
  /** When this leader looked at open transactions and found it, by the monotonic clock; undefined: not yet. */
  seenMs: number | undefined
  /** Infinity: it is open. */
  marker: number
  isCommit: boolean
}

/** So many more than are left each time are no reason to look which can be forgotten. */
const packedMin = 64

export type TransactionsSnapshot = readonly [
  settledEnd: number,
  transactions: readonly number[],
  aborted: readonly number[],
  filedEnd: number,
  filed: readonly number[]
]

export class Transactions {
  /** By their first offset. Those before {@link #front} are settled. */
  #transactions: Transaction[] = []
  #front = 0
  /** How many there were when settled ones were forgotten last. */
  #packedCount = 0
  readonly #open = new Map<number, Transaction>()
  /** Have a marker that is not settled, in the order of markers. */
  #ended: Transaction[] = []
  /** Of markers that are settled, from {@link filedEnd} on. */
  #aborted = new AbortedRanges()
  /** Base and end of each closed segment in which something was aborted, and whose file says what. */
  #filed: number[] = []
  #filedEnd = 0
  #settledEnd = 0

  /** Exclusive: markers below count for good. */
  get settledEnd (): number {
    return this.#settledEnd
  }
  get openCount (): number {
    return this.#open.size
  }
  get abortedCount (): number {
    return this.#aborted.count
  }

  /** The first offset of what the producer has open; undefined: nothing. */
  openFrom (producerId: number): number | undefined {
    return this.#open.get(producerId)?.first
  }

  /** The epoch of what the producer has open; undefined: nothing. */
  openEpoch (producerId: number): number | undefined {
    return this.#open.get(producerId)?.epoch
  }

  /** The number of what the producer has open; undefined: nothing, or nobody has said it. */
  openNumber (producerId: number): number | undefined {
    return this.#open.get(producerId)?.number
  }

  /** The coordinator has said which transaction the producer has open. */
  setNumber (producerId: number, number: number): void {
    const open = this.#open.get(producerId)
    if (open !== undefined) open.number = number
  }

  /** Returns the producers whose transactions were open `openMsMax` ago already. Call it now and then: each is noticed by a call. */
  hanging (now: number, openMsMax: number): number[] {
    const found: number[] = []
    for (const transaction of this.#open.values()) {
      transaction.seenMs ??= now
      if (now - transaction.seenMs >= openMsMax) found.push(transaction.producerId)
    }
    return found
  }

  /** Returns the producers whose transactions began under an earlier leader, and whose coordinators have not answered. */
  inherited (): number[] {
    return this.#open.values().filter(({ number }) => number === undefined).map(({ producerId }) => producerId)
      .toArray()
  }

  /** A batch of a transaction stands in the log. */
  wrote (producerId: number, epoch: number, offset: number): void {
    if (this.#open.has(producerId)) return
    const transaction = {
      producerId,
      epoch,
      first: offset,
      number: undefined,
      seenMs: undefined,
      marker: Infinity,
      isCommit: false
    }
    this.#transactions.push(transaction)
    this.#open.set(producerId, transaction)
  }

  /** A marker stands in the log. There may be nothing that it ends; one that aborts is kept from readers all the same. */
  ended (producerId: number, epoch: number, offset: number, isCommit: boolean): void {
    if (isCommit && !this.#open.has(producerId)) return
    this.wrote(producerId, epoch, offset)
    const transaction = this.#open.get(producerId)!
    this.#open.delete(producerId)
    transaction.marker = offset
    transaction.isCommit = isCommit
    this.#ended.push(transaction)
  }

  /** What stands below `end` is committed, and durable here. */
  settle (end: number): void {
    if (end <= this.#settledEnd) return
    this.#settledEnd = end
    let count = 0
    for (; count < this.#ended.length && this.#ended[count]!.marker < end; count++) this.#settleOne(this.#ended[count]!)
    if (count === 0) return
    this.#ended.splice(0, count)
    if (this.#transactions.length >= 2 * this.#packedCount + packedMin) this.#pack()
  }

  /** Forgets what is settled, also behind a transaction that stays open for long. */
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

  /** Exclusive: up to here the outcome of all transactions is certain. @param end  exclusive: what is committed, and durable here */
  lastStableOffset (end: number): number {
    return Math.min(end, this.#transactions[this.#front]?.first ?? Infinity)
  }

  /**
   * See {@link AbortedRanges.touching}. Without `ranges` the file beside the segment that has `start` says what they are.
   * @param end  exclusive, at most the stable end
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

  /** Exclusive: what was aborted in the segments below is in their files. */
  get filedEnd (): number {
    return this.#filedEnd
  }

  /** What was aborted in the next closed segment is in its file, durably; or nothing was. @param end  at most the stable end */
  filed (base: number, end: number, hasFile: boolean): void {
    if (hasFile) this.#filed.push(base, end)
    this.#filedEnd = end
    this.#aborted.forgetBefore(end)
  }

  /** The log begins at `start` now: nobody asks for what was aborted before. */
  forgetBefore (start: number): void {
    this.#aborted.forgetBefore(start)
    while (this.#filed.length > 0 && this.#filed[1]! <= start) this.#filed.splice(0, 2)
  }

  /** The log was cut, at or above {@link settledEnd}: transactions whose marker is gone are open again. */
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

  /** @param isWhole  false: for a log that begins anew, which opens transactions at the first batch that it gets */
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
      const [producerId, epoch, first, marker, isCommit] = transactions.slice(i, i + 5) as [
        number,
        number,
        number,
        number,
        number
      ]
      const transaction = {
        producerId,
        epoch,
        first,
        number: undefined,
        seenMs: undefined,
        marker: marker === -1 ? Infinity : marker,
        isCommit: isCommit === 1
      }
      restored.#transactions.push(transaction)
      if (marker === -1) restored.#open.set(producerId, transaction)
      else if (marker >= settledEnd) restored.#ended.push(transaction)
    }
    restored.#ended.sort((a, b) => a.marker - b.marker)
    restored.#aborted = AbortedRanges.from(aborted)
    restored.#filedEnd = filedEnd
    restored.#filed = [...filed]
    return restored
  }
}
