/**
 * A member's attempt to become leader, in two phases: the pre-vote and the vote. Votes count as long as their term is
 * current, even after the election has timed out and a new pre-vote has begun, because votes arrive late when disks are
 * slow.
 */
import type { MemberId, Offset, Term } from '../../base/ids.ts'
import { type Configuration, hasQuorum, isVoter, membersOf } from './configuration.ts'
import type { PreVoted, Voted } from './messages.ts'
import type { Member } from './member.ts'

/**
 * The election timeout doubles whenever an election times out before all live voters have responded. It doubles at most
 * this many times.
 */
const undecidedMax = 3
/** The largest pre-vote round number that fits into a message. */
const roundMax = 65535

export class Candidacy {
  readonly #raft: Member
  readonly #preVotes = new Tally()
  /**
   * Numbers the pre-votes, the trial polls before an election. A yes from an earlier round is ignored, because that
   * voter may have heard from a leader since.
   */
  #round = 0
  readonly #votes = new Tally()
  /** Whether this member is requesting votes for the current term, with its current log. */
  #isCampaigning = false
  #transferred = false
  /** The number of consecutive elections that timed out before all live voters had responded. */
  #undecided = 0
  /** The last seal that this member has heard of; see transfer.ts. */
  #seal: { readonly term: Term, readonly end: Offset } | undefined

  constructor (raft: Member) {
    this.#raft = raft
  }

  /** Records that the leader of the current term has sealed its log at `end`, and that this member holds all of it. */
  noteSeal (end: Offset): void {
    this.#seal = { term: this.#raft.term, end }
  }

  /** Whether this member inherits a sealed log if it wins now. Before a later term, another leader may have written. */
  get inherits (): boolean {
    const { term, log } = this.#raft
    return this.#seal?.term === term - 1 && this.#seal.end === log.endOffset
  }

  /** Starts a new pre-vote round. */
  prepare (): void {
    this.#round = this.#round % roundMax + 1
    this.#preVotes.clear()
    this.#preVotes.add(this.#raft.self, true)
  }

  /**
   * Starts the election for a new term.
   * @param transferred  whether the leader asked for this election
   * @returns the factor by which to extend the election timeout. Voters with slow disks need longer to save their
   *   votes, and starting another election too early would void those votes.
   */
  campaign (transferred: boolean): number {
    if (this.#isCampaigning && this.#awaitsVotes) this.#undecided = Math.min(this.#undecided + 1, undecidedMax)
    this.#isCampaigning = true
    this.#transferred = transferred
    this.#votes.clear()
    return 2 ** this.#undecided
  }

  /** Stops counting votes. Called when another member may have become leader, or this member has lost log entries. */
  withdraw (): void {
    this.#isCampaigning = false
  }

  /** Ends the candidacy and resets the back-off, because the group has a leader. */
  decided (): void {
    this.#isCampaigning = false
    this.#undecided = 0
  }

  /** Requests a vote or pre-vote from each voter that has not responded. Repeats are harmless: each counts once. */
  ask (isRetry = false): void {
    const { self, role, term, log, io, configurations: { current } } = this.#raft
    const { lastTerm, endOffset } = log
    const votes = role === 'pre-candidate' ? this.#preVotes : this.#votes
    for (const to of membersOf(current)) {
      if (to === self || !isVoter(current, to) || votes.has(to)) continue
      if (isRetry && io.links?.mayRetry(to) === false) continue
      if (role === 'pre-candidate') {
        this.#raft.send({
          kind: 'pre-vote',
          from: self,
          to,
          term: term + 1 as Term,
          round: this.#round,
          lastTerm,
          endOffset
        })
      } else this.#raft.send({ kind: 'vote', from: self, to, term, lastTerm, endOffset, transfer: this.#transferred })
    }
  }

  /** Counts this member's vote for itself, which is now on disk. */
  voteSaved (): void {
    this.#votes.add(this.#raft.self, true)
  }

  /** Counts a vote response for the current term, or a pre-vote response for the next term. */
  count (message: PreVoted | Voted): void {
    const { kind, from, term, granted } = message
    if (kind === 'voted') this.#votes.add(from, granted)
    else if (message.round === this.#round && (!granted || term === this.#raft.term + 1)) {
      this.#preVotes.add(from, granted)
    }
  }

  /** Whether a voter that is not reported down has yet to respond. */
  get #awaitsVotes (): boolean {
    const { configurations: { current } } = this.#raft
    return membersOf(current).some(member =>
      isVoter(current, member) && !this.#votes.has(member) && !this.#raft.isDown(member)
    )
  }

  /** The election's result, or undefined if still open. `electable` means that the trial round (pre-vote) is won. */
  get outcome (): 'elected' | 'electable' | 'lost' | undefined {
    const { role, configurations: { current } } = this.#raft
    if (this.#isCampaigning && this.#votes.isWon(current)) return 'elected'
    if (role === 'candidate') return this.#votes.isLost(current) ? 'lost' : undefined
    if (role !== 'pre-candidate') return undefined
    return this.#preVotes.isLost(current) ? 'lost' : this.#preVotes.isWon(current) ? 'electable' : undefined
  }
}

/** The responses to one pre-vote round or one election. */
class Tally {
  readonly #granted = new Set<MemberId>()
  readonly #denied = new Set<MemberId>()

  clear (): void {
    this.#granted.clear()
    this.#denied.clear()
  }

  add (member: MemberId, granted: boolean): void {
    ;(granted ? this.#granted : this.#denied).add(member)
  }

  has (member: MemberId): boolean {
    return this.#granted.has(member) || this.#denied.has(member)
  }

  isWon (configuration: Configuration): boolean {
    return hasQuorum(configuration, member => this.#granted.has(member))
  }

  /** Whether a quorum is out of reach, however the remaining voters respond. */
  isLost (configuration: Configuration): boolean {
    return this.#denied.size > 0 && !hasQuorum(configuration, member => !this.#denied.has(member))
  }
}
