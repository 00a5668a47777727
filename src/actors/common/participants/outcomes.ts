/**
 * Finds the outcome of a transaction that stays open in a partition (of a user topic or of `__consumer_offsets`)
 * because no commit or abort record arrives. Either that was lost, or the coordinator has forgotten the transaction.
 * The partition does not know the transactional id, so it asks all coordinators about the producer id and epoch.
 *
 * ```
 *  find-outcome --> 16 coordinators --> one knows it: open, committed or aborted
 *                                   --> all confirm that they do not know it: it can only be aborted
 *                                   --> some did not reply: the search is repeated later
 * ```
 */
import { assert } from '../../../base/assert.ts'
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import type { ActorId } from '../../../base/ids.ts'
import { transactionsTopic } from '../../../protocol/domain/internal-topics.ts'
import type { AskLeader } from '../../../replication/replica/link-messages.ts'
import type { Outbox, Reply } from '../../../runtime/actor.ts'
import type { OutcomeKnown } from '../../coordinator/transactions/messages.ts'

/** How many transactions a partition may ask about at once. Each takes one request to every coordinator. */
const searchesMax = 100
const replyTimeoutMs = 5000

/** A transaction is hanging once it has been open for `graceMs` longer than `transaction.max_timeout_ms`. */
export const hangingTiming = { graceMs: 60_000 } // shorter in tests

/** The open transactions of one partition. */
export interface OpenTransactions {
  openEpoch(producerId: number): number | undefined
  /** Returns a number that distinguishes the open transaction from others of the same producer. */
  openFrom(producerId: number): number | undefined
}

interface Search {
  readonly producerId: number
  readonly epoch: number
  /**
   * Identifies the transaction that was open when the search began; see {@link OpenTransactions.openFrom}. If the value
   * has changed when the replies arrive, the producer has moved on to another transaction.
   */
  readonly first: number
  repliesLeft: number
  isCertain: boolean
}

/** @param outcome  undefined if no coordinator knows the transaction any more */
export type OutcomeFound = (
  producerId: number,
  epoch: number,
  outcome: OutcomeKnown | undefined,
  out: Outbox,
  now: number
) => void
/** Called if a search finds no outcome, because the transaction ended meanwhile or some coordinators did not reply. */
export type NothingFound = (producerId: number, hasEnded: boolean, out: Outbox) => void

export class Outcomes {
  readonly #leaders: ActorId
  readonly #found: OutcomeFound
  readonly #nothingFound: NothingFound
  /** The searches in flight, by producer id. */
  readonly #searches = new Map<number, Search>()
  readonly #inFlight = new Map<number, Search>()

  /** @param leaders  the network actor of this thread, which routes requests to the coordinators */
  constructor (leaders: ActorId, found: OutcomeFound, nothingFound: NothingFound = () => {}) {
    this.#leaders = leaders
    this.#found = found
    this.#nothingFound = nothingFound
  }

  isSearching (producerId: number): boolean {
    return this.#searches.has(producerId)
  }

  /**
   * Starts a search for the outcome of the producer's open transaction.
   * @returns false if it has no open transaction, or if too many searches are running and the caller must retry
   */
  search (producerId: number, transactions: OpenTransactions, out: Outbox): boolean {
    if (this.isSearching(producerId)) return true
    const [epoch, first] = [transactions.openEpoch(producerId), transactions.openFrom(producerId)]
    if (epoch === undefined || first === undefined || this.#searches.size >= searchesMax) return false
    const search = { producerId, epoch, first, repliesLeft: transactionsTopic.partitions, isCertain: true }
    this.#searches.set(producerId, search)
    for (let index = 0; index < transactionsTopic.partitions; index++) {
      const body = { kind: 'find-outcome', producerId, epoch }
      this.#inFlight.set(
        out.ask<AskLeader>(this.#leaders, {
          kind: 'ask-leader',
          place: { transactions: index },
          body,
          waitMs: replyTimeoutMs
        }, replyTimeoutMs),
        search
      )
    }
    return true
  }

  /** @returns whether the reply belongs to a `find-outcome` request in flight */
  onReply (reply: Reply, transactions: OpenTransactions | undefined, out: Outbox, now: number): boolean {
    const search = this.#inFlight.get(reply.correlation)
    if (search === undefined) return false
    this.#inFlight.delete(reply.correlation)
    search.repliesLeft--
    const { producerId, epoch, first } = search
    if (this.#searches.get(producerId) !== search) return true
    const outcome = reply.kind === 'outcome-known' && (reply as OutcomeKnown).errorCode === ErrorCode.NONE
      ? reply as OutcomeKnown
      : undefined
    if (outcome === undefined) search.isCertain = false
    const isKnown = outcome !== undefined && outcome.outcome !== 'unknown'
    if (!isKnown && search.repliesLeft > 0) return true
    this.#searches.delete(producerId)
    const hasEnded = transactions?.openFrom(producerId) !== first
    if (hasEnded || !(isKnown || search.isCertain)) this.#nothingFound(producerId, hasEnded, out)
    else this.#found(producerId, epoch, isKnown ? outcome : undefined, out, now)
    return true
  }

  deposed (): void {
    this.#searches.clear()
    this.#inFlight.clear()
  }

  checkInvariants (): void {
    assert(this.#searches.size <= searchesMax, 'the searches for outcomes are bounded')
    const requests = Map.groupBy(this.#inFlight.values(), search => search)
    for (const search of this.#searches.values()) {
      assert(search.repliesLeft === requests.get(search)?.length, 'a search awaits exactly its requests in flight')
    }
  }
}
