/**
 * Decides which available records a fetch gets if the lowest offsets would be unfair: retries have the lowest offsets,
 * and so has a key with a backlog. docs/internals/share-groups.md gives the rules for retries.
 *
 * If the lowest first attempt belongs to a parked key, or has 256 rows behind it, every other fetch serves all keys in
 * turn. After each round the leader scans one more chunk. So even a single handler reaches the keys behind a burst.
 * This applies whenever the first attempts fill a fetch, whether its limit is records, bytes or the partition's locks.
 *
 * A short chain can be slow too, if each of its records times out and becomes a dead letter. So after a record is
 * rejected or reaches the delivery limit, every such fetch serves the keys in turn, until the lowest first attempt lies
 * beyond that key's next record.
 */
import { suspectGroupsLevel } from '../../../../protocol/domain/versions.ts'
import { shareLimits } from '../limits.ts'
import type { GroupFacts, Locks } from '../locks.ts'
import type { ShareAcquire } from '../messages.ts'
import { barredMemberOf, isRetry, type RecordState, shared } from '../record-state.ts'
import { noRow } from '../rows.ts'
import type { Window } from '../window.ts'
import { Line } from './line.ts'
import { grouped, isSuspect } from './suspects.ts'

export interface Choice {
  /** The most urgent row is first, because the limits on bytes and reads may cut the list. */
  readonly rows: readonly number[]
  /** The limit on the group if the rows are suspects, or else 0. */
  readonly suspectsMax: number
  /** Whether the fetch could have begun with either a retry or a first attempt. */
  readonly isContested: boolean
}

export class Turns {
  readonly #window: Window
  readonly #locks: Locks
  readonly #group: GroupFacts
  readonly #featureLevel: () => number
  readonly #retries: Line
  /** The first attempts, while a key with a backlog has the lowest of them. */
  readonly #keys: Line
  #isRetriesTurn = true
  #isKeysTurn = false
  #scannedRounds = 0

  constructor (window: Window, locks: Locks, group: GroupFacts, featureLevel: () => number) {
    this.#window = window
    this.#locks = locks
    this.#group = group
    this.#featureLevel = featureLevel
    this.#retries = new Line(window, () => window.retries.rows())
    this.#keys = new Line(window, () => this.#firstRows())
  }

  get bytes (): number {
    return this.#retries.bytes + this.#keys.bytes
  }

  /** Whether every key has had a turn, so that the scan should look for further keys behind the backlog. */
  get wantsScan (): boolean {
    return this.#scannedRounds < this.#keys.rounds
  }

  noteScan (): void {
    this.#scannedRounds = this.#keys.rounds
  }

  /**
   * Returns undefined if the lowest offsets will do, as they do for healthy traffic.
   * @param allowance  how many records the member may acquire, whatever it has asked for
   * @param capacity  the number of first attempts that fill the response, so that the scan looks for no more
   */
  choose (request: ShareAcquire, allowance: number, capacity: number): Choice | undefined {
    const { retries, lockedRetries, firstCount } = this.#window
    const isFilled = firstCount >= Math.max(1, capacity)
    const hasBacklog = this.#group.settings.isOrdered && isFilled && this.#startsWithBacklog()
    if (retries.count + lockedRetries.count === 0) this.#retries.clear()
    if (!isFilled) this.#keys.clear()
    if (retries.count === 0 && !hasBacklog) return undefined
    const countMax = Math.min(request.recordsMax, allowance)
    const retriesMax = this.#retriesMax(request, countMax)
    const retryRows = this.#retryRows(request).take(retriesMax).toArray()
    const isContested = retryRows.length > 0 && firstCount > 0
    const retriesLead = !isContested || this.#isRetriesTurn
    const apart = retryRows.findIndex(row => this.#comesApart(this.#window.stateAt(row)))
    if (apart === 0 && retriesLead) return { ...this.#groupOf(retryRows[0]!, request, allowance), isContested }
    if (apart >= 0) retryRows.length = apart
    if (!retriesLead && retryRows.length === countMax) retryRows.pop()
    const isKeysTurn = hasBacklog && (this.#isKeysTurn || this.#mayFollowFailure(this.#lowestFirstRow()))
    const firstRows = (isKeysTurn ? this.#keys.rows() : this.#firstRows()).take(countMax - retryRows.length).toArray()
    const rows = retriesLead ? retryRows.concat(firstRows) : firstRows.concat(retryRows)
    return { rows, suspectsMax: 0, isContested }
  }

  /** Passes the turn on. `rows` are those of the choice that are about to be locked. */
  take ({ suspectsMax, isContested }: Choice, rows: readonly number[], { handlers }: ShareAcquire): void {
    const window = this.#window
    if (isContested) this.#isRetriesTurn = !this.#isRetriesTurn
    if (rows.some(row => !isRetry(window.stateAt(row)))) this.#isKeysTurn = !this.#isKeysTurn
    if (suspectsMax === 0 || !this.#canGroup) return
    const join = shared(grouped(rows.length, handlers !== undefined))
    for (const row of rows) window.set(row, join(window.stateAt(row)))
  }

  get #canGroup (): boolean {
    return this.#featureLevel() >= suspectGroupsLevel
  }

  #firstRows (): IteratorObject<number> {
    const window = this.#window
    return window.available.rows().filter(row => !isRetry(window.stateAt(row)))
  }

  #retryRows ({ memberId }: ShareAcquire): IteratorObject<number> {
    return this.#retries.rows().filter(row => barredMemberOf(this.#window.stateAt(row)) !== memberId)
  }

  #lowestFirstRow (): number {
    const { available, firstRow, states } = this.#window
    let row = available.next(firstRow)
    while (isRetry(states[row]!)) row = available.next(row + 1)
    return row
  }

  #startsWithBacklog (): boolean {
    const { chains, parked } = this.#window
    const row = this.#lowestFirstRow()
    return this.#mayFollowFailure(row) || parked.get(chains.keyAt(row)) !== undefined ||
      chains.rowBehind(row, shareLimits.backlogRows) !== noRow
  }

  /** The next record of a failed key is likely to fail too, and failures are often slow. */
  #mayFollowFailure (row: number): boolean {
    return this.#window.offsetAt(row) <= this.#locks.afterFailureOffset
  }

  /** While first attempts wait, retries get half of what the member will hold, and half of the partition's locks. */
  #retriesMax ({ memberId, retriesMax = Infinity }: ShareAcquire, countMax: number): number {
    const { lockedRetries, firstCount, states } = this.#window
    const wanted = Math.min(retriesMax, countMax)
    if (wanted === 0 || firstCount === 0) return wanted
    const held = lockedRetries.rows().reduce((sum, row) => sum + Number(states[row]!.memberId === memberId), 0)
    const ofMember = Math.ceil((this.#locks.countOf(memberId) + countMax) / 2) - held
    const ofPartition = Math.ceil(this.#group.settings.locksMax / 2) - lockedRetries.count
    return Math.min(wanted, Math.max(0, countMax - firstCount, Math.min(ofMember, ofPartition)))
  }

  #comesApart (state: RecordState): boolean {
    return isSuspect(state) || this.#isNearLimit(state)
  }

  /** A record has its last two attempts alone, so that no other can use them up by killing the consumer. */
  #isNearLimit ({ deliveryCount }: RecordState): boolean {
    const { deliveryLimit } = this.#group.settings
    return deliveryLimit > 0 && deliveryCount >= deliveryLimit - 2
  }

  #groupOf (first: number, request: ShareAcquire, allowance: number): Omit<Choice, 'isContested'> {
    const state = this.#window.stateAt(first)
    if (this.#isNearLimit(state) || !this.#canGroup) return { rows: [first], suspectsMax: isSuspect(state) ? 1 : 0 }
    const alike = this.#retryRows(request).filter(row => {
      const other = this.#window.stateAt(row)
      return isSuspect(other) && other.groupSize === state.groupSize && !this.#isNearLimit(other)
    }).toArray()
    // The SDK frees all of its handlers for a group, however few are free now.
    const { handlers, recordsMax } = request
    const capacity = handlers === undefined ? recordsMax : Math.ceil(handlers / 2)
    const half = state.groupSize || Math.max(1, (handlers ?? Math.min(recordsMax, alike.length)) >> 1)
    const suspectsMax = Math.min(half, capacity)
    return { rows: alike.slice(0, Math.min(suspectsMax, allowance)), suspectsMax }
  }
}
