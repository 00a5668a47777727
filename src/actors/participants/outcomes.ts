/**
 * Finds out how transactions ended that are open in a partition, also of `__consumer_offsets`, where no marker tells: it was lost, or the
 * transaction's coordinator has forgotten it. Nobody here knows the transactional id, so all coordinators are asked for the identity that has written.
 *
 * ```
 *  find-outcome --> 16 coordinators --> one knows it: open, committed or aborted
 *                                   --> all are certain that they do not: it can only be aborted
 *                                   --> some did not answer: asked again another time
 * ```
 */
import { ErrorCode } from '../../base/domain/error-code.ts'
import type { ActorId } from '../../base/domain/ids.ts'
import { transactionsTopic } from '../../base/domain/internal-topics.ts'
import type { AskLeader } from '../../replica/link-messages.ts'
import type { Outbox, Reply } from '../../runtime/actor.ts'
import type { OutcomeKnown } from '../transactions/messages.ts'

/** That one partition looks for at a time, each with a question for every coordinator. */
const searchesMax = 100
const replyTimeoutMs = 5000

/** A transaction that has been open for so long hangs: no coordinator lets one last longer than 15 minutes. */
export const hangingPace = { openMsMax: 16 * 60_000 } // less in simulations

/** What the participant has open. */
export interface OpenTransactions {
  openEpoch(producerId: number): number | undefined
  /** A number that tells it from others of the same producer. */
  openFrom(producerId: number): number | undefined
}

interface Search {
  readonly producerId: number
  readonly epoch: number
  /** See {@link OpenTransactions.openFrom}: by then the producer may have another one open. */
  readonly first: number
  failures: number
  isCertain: boolean
}

/** @param outcome  undefined: nobody knows the transaction any more */
export type OutcomeFound = (
  producerId: number,
  epoch: number,
  outcome: OutcomeKnown | undefined,
  out: Outbox,
  now: number
) => void
/** The search was in vain: the transaction has ended meanwhile, or some coordinators did not answer. */
export type NothingFound = (producerId: number, hasEnded: boolean, out: Outbox) => void

export class Outcomes {
  readonly #leaders: ActorId
  readonly #found: OutcomeFound
  readonly #nothingFound: NothingFound
  /** By producer. */
  readonly #searches = new Map<number, Search>()
  readonly #inFlight = new Map<number, Search>()

  /** @param leaders  finds the coordinators: the network actor of this thread */
  constructor (leaders: ActorId, found: OutcomeFound, nothingFound: NothingFound = () => {}) {
    this.#leaders = leaders
    this.#found = found
    this.#nothingFound = nothingFound
  }

  /** Asks about what the producer has open. @returns false: too many searches are under way, whoever needs it asks again */
  search (producerId: number, transactions: OpenTransactions, out: Outbox): boolean {
    if (this.#searches.has(producerId)) return true
    const [epoch, first] = [transactions.openEpoch(producerId), transactions.openFrom(producerId)]
    if (epoch === undefined || first === undefined || this.#searches.size >= searchesMax) return false
    const search = { producerId, epoch, first, failures: transactionsTopic.partitions, isCertain: true }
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

  /** @returns whether it was the answer to a question of this one */
  onReply (reply: Reply, transactions: OpenTransactions | undefined, out: Outbox, now: number): boolean {
    const search = this.#inFlight.get(reply.correlation)
    if (search === undefined) return false
    this.#inFlight.delete(reply.correlation)
    search.failures--
    const { producerId, epoch, first } = search
    if (this.#searches.get(producerId) !== search) return true
    const outcome = reply.kind === 'outcome-known' && (reply as OutcomeKnown).errorCode === ErrorCode.NONE
      ? reply as OutcomeKnown
      : undefined
    if (outcome === undefined) search.isCertain = false
    const isKnown = outcome !== undefined && outcome.outcome !== 'unknown'
    if (!isKnown && search.failures > 0) return true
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
}
