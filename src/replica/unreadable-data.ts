/**
 * Looks for a leader that can read what this replica cannot, such as the body of a delayed message. Each replica offers
 * leadership to each other one once, so an intact copy is found if there is one, and the search ends if there is none.
 *
 * - A replica that is down or lags is offered leadership when it has caught up.
 * - A transfer that fails does not count as an offer, and is repeated later.
 * - If other data turns out to be damaged, the search begins again.
 * - If leadership returns from a replica that has used its intact copy, the data is gone or has a new name.
 * - A replica that cannot replay its log searches again if it regains leadership after another leader had kept it.
 */
import type { MemberId } from '../base/ids.ts'
import { noMember } from '../raft/configuration.ts'
import type { Raft } from '../raft/raft.ts'

/**
 * The number of damaged reads between two attempts to transfer leadership. The leader rereads the damaged batches at
 * every heartbeat, and must not try each time, because a transfer blocks appends.
 */
export const readsBetweenTries = 64
const namesMax = 10_000
/**
 * After a follower fails this many reads (one a second) in one term, it assumes that the leader can read the data. It
 * then forgets which replicas it has offered leadership to, so that it can try them again.
 */
const settledReads = 5

export class UnreadableData {
  /** The failed reads in the latest term that had any, by the name of the data. */
  readonly #failures = new Map<string, { term: number, reads: number, isConfirmed: boolean }>()
  /** For each replica that was offered leadership, the term of the offer. */
  readonly #offers = new Map<MemberId, number>()

  /**
   * Records a failed read. The first of a term has no effect: the log may have been truncated meanwhile, and a new
   * leader needs time to use the data that only it can read.
   * @returns whether this read has confirmed new damage
   */
  failed (name: string, { term, leading }: Raft): boolean {
    if (this.#failures.size === namesMax) this.#failures.clear()
    const before = this.#failures.get(name)
    const reads = before?.term === term ? before.reads + 1 : 1
    const wasConfirmed = before?.isConfirmed === true
    this.#failures.set(name, { term, reads, isConfirmed: wasConfirmed || reads > 1 })
    if (reads === 1) return false
    if (!wasConfirmed || (leading === undefined && reads >= settledReads)) this.#offers.clear()
    const mayTry = reads % readsBetweenTries === 2 || !this.#offers.values().some(offered => offered === term)
    if (mayTry && leading?.transferee === noMember) {
      // This replica still leads, so any transfer that it began in this term has failed and may be tried again.
      for (const [member, offered] of this.#offers) if (offered === term) this.#offers.delete(member)
      if (leading.transferToAny(member => !this.#offers.has(member))) this.#offers.set(leading.transferee, term)
    }
    return !wasConfirmed
  }
}
