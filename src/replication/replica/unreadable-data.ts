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
import type { MemberId } from '../../base/ids.ts'
import { noMember } from '../raft/configuration.ts'
import type { Leader } from '../raft/leader.ts'
import type { Raft } from '../raft/raft.ts'

/**
 * The number of damaged reads between two attempts to transfer leadership. The leader rereads the damaged batches at
 * every heartbeat, and must not try each time, because a transfer blocks appends.
 */
export const readsBetweenTries = 64
const namesMax = 10_000
/**
 * A follower retries unreadable data once a second. After this many failures with no change of leader, the follower
 * assumes that the leader can read the data. It then clears its list of the replicas that it has offered leadership to,
 * so that they can be asked again.
 */
const settledReads = 5

export class UnreadableData {
  /** For each unreadable item, by name: the last Raft term in which reading it failed, and how often it did. */
  readonly #failures = new Map<string, { term: number, reads: number, isConfirmed: boolean }>()
  /** The replicas to which this one has tried to transfer leadership, each with the Raft term of that attempt. */
  readonly #offers = new Map<MemberId, number>()

  /**
   * Records a failed read. The first failure in a Raft term triggers nothing, because a log truncation may have caused
   * it, and because a new leader needs time to use data that only it can read before it hands leadership on.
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
    if (leading?.transferee === noMember) this.#offer(leading, term, reads)
    return !wasConfirmed
  }

  #offer (leading: Leader, term: number, reads: number): void {
    // A sealed transfer ends its term even if it fails. If this replica leads the very next term, no other one has led.
    const failed = [...this.#offers].filter(([, offered]) => offered >= term - 1)
    if (failed.length > 0 && reads % readsBetweenTries !== 0) return
    for (const [member] of failed) this.#offers.delete(member)
    if (leading.transferToAny(member => !this.#offers.has(member))) this.#offers.set(leading.transferee, term)
  }
}
