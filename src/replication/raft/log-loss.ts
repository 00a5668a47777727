/**
 * Decides when a voter that may have lost acknowledged entries can vote again. This departs from the Raft paper.
 *
 * Raft assumes that stable storage never forgets. Here it can: the flush modes `interval` and `os` acknowledge entries
 * before they are synced, and a disk can be damaged or replaced. Suppose that A and B commit an entry, B loses it, and
 * B then votes for C, which never had it. C would lead without a committed entry. A voter that has lost (`surely`) or
 * may have lost (`maybe`) acknowledged entries therefore has *log loss*: it accepts appends, but neither votes nor
 * campaigns.
 *
 * ```
 *   A   1 2 3    unreachable
 *   B   1 2 _    acknowledged 3, and then lost it    its vote would elect C, and entry 3 would be gone
 *   C   1 2      campaigns
 * ```
 * Invariant: apart from the exceptions below, such a voter helps to elect nobody. A recovering replica of Viewstamped
 * Replication abstains in the same way (Liskov and Cowling 2012, section 4.3).
 *
 * That state normally ends when the voter has caught up with a leader. But all voters can lose power together, and then
 * no leader could ever be elected. So `maybe` also times out, by the rules below, which give up certainty to regain
 * availability. `surely` never times out. Such a voter votes only for {@link Raft.otherOfTwo}, or for a candidate whose
 * log reaches {@link RaftOptions.lostEnd}.
 *
 * Time is counted in windows of two election timeouts. The first row that matches a window applies:
 *
 * | heard in the window       | effect                    | reason                                                  |
 * | ------------------------- | ------------------------- | ------------------------------------------------------- |
 * | a leader                  | the wait restarts         | the voter can catch up instead                          |
 * | a majority that campaigns | the wait restarts         | it can elect a leader without this vote, however slowly |
 * | all voters                | ends after 5 of these     | no absent voter can hold more than those present        |
 * | only a majority           | ends after 60 of these    | an absent voter may hold the last copy of an entry      |
 * | less than a majority      | the window is not counted | waiting in isolation reveals nothing                    |
 *
 * Three more rules apply:
 *
 * 1. Campaigning members have no log loss, but a majority of them may still need this vote, because of a configuration
 *    that only they know or only this voter knows. After they have campaigned for 5 windows in a row (60 if a member is
 *    absent), the voter votes for the longest log among them, or ends its wait and campaigns if its own log is at
 *    least as long. That log holds every entry that was committed with the acknowledgements of these members.
 * 2. A voter whose wait merely timed out does not campaign for 5 windows after it hears a candidate with a longer
 *    log. That candidate may hold the last copy of a committed entry, so it should get the vote.
 * 3. The voter's own configuration may be lost or obsolete. "All voters" therefore includes the members that the
 *    controller intends for the group, and a majority of those also counts as "only a majority".
 *
 * See docs/internals/raft.md, "Voters with log loss".
 */
import type { MemberId } from '../../base/ids.ts'
import { type Configuration, hasQuorum, votersOnly } from './configuration.ts'
import { isLonger, type LogEnd } from './log-end.ts'

/**
 * How long a voter that may have lost entries waits before it votes again, if it hears from all voters. The unit is a
 * *window* of two election timeouts, which is enough for every member without a leader to send a pre-vote and receive
 * the responses.
 */
const windowsMax = 5
/**
 * How long a voter that may have lost log entries waits before voting again, if it hears from a majority of voters but
 * not all. The unit is two election timeouts. By default the wait is a minute, enough for a broker to restart.
 */
const quorumWindowsMax = 60

export class LogLossGuard {
  readonly #self: MemberId
  readonly #windowTicks: number
  #windows: number
  /** How many more windows (two election timeouts each) to wait before voting, if only a majority is heard from. */
  #quorumWindows = quorumWindowsMax
  /** The clock ticks that have passed in the current waiting window, which lasts two election timeouts. */
  #ticks = 0
  /** The members that have sent a message in the current window, a period of two election timeouts. */
  readonly #heard = new Set<MemberId>()
  /**
   * Whether this voter may still be missing log entries that it acknowledged. The flag stays set until the voter
   * catches up or hears from a leader, even if a timeout has already allowed voting again.
   */
  #mayLackEntries: boolean
  /** The ticks left until this voter may start an election. Waiting lets a candidate with a longer log win (rule 2). */
  #yieldTicks = 0
  /** Where each candidate's log ends. After every two election timeouts, this map becomes `#candidatesBefore`. */
  #candidates = new Map<MemberId, LogEnd>()
  #candidatesBefore = new Map<MemberId, LogEnd>()
  /**
   * Measures how long a majority has kept holding elections that nobody wins. Every two election timeouts add 1, or 12
   * if all members were heard from. Once the total reaches `quorumWindowsMax`, this voter may vote even though it may
   * have lost data.
   */
  #campaignTime = 0

  constructor (how: 'maybe' | 'surely' | undefined, self: MemberId, electionTicks: number) {
    this.#self = self
    this.#windowTicks = 2 * electionTicks
    this.#mayLackEntries = how !== undefined
    this.#windows = how === undefined ? 0 : how === 'surely' ? Infinity : windowsMax
  }

  get lasts (): boolean {
    return this.#windows > 0 && this.#quorumWindows > 0
  }

  /** Whether the voter is known to have lost entries, and has not recovered them yet. */
  get isSure (): boolean {
    return this.#windows === Infinity
  }

  /** Whether this voter must not start an election: it may have lost data, and a recent candidate had a longer log. */
  get yields (): boolean {
    return this.#yieldTicks > 0
  }

  /**
   * Advances the clock. After every two election timeouts, it checks whether this member may vote again.
   * @param configuration    the newest configuration that this voter knows
   * @param intendedMembers  the voters that the controller intends for the group
   * @param own              the end of this voter's log
   */
  tick (configuration: Configuration, intendedMembers: readonly MemberId[], own: LogEnd): void {
    if (this.#yieldTicks > 0) this.#yieldTicks--
    if (!this.lasts || ++this.#ticks < this.#windowTicks) return
    this.#ticks = 0
    const isHeard = (member: MemberId): boolean => member === this.#self || this.#heard.has(member)
    const { voters, outgoing, learners } = configuration
    const allVoters = [...voters, ...outgoing, ...intendedMembers].every(isHeard)
    const isCampaigning = hasQuorum(configuration, voter => this.#candidates.has(voter))
    // Count how long a majority has been seeking election. The count runs faster if every member was heard from. That
    // includes the non-voting learners, because one of them may have become a voter by now.
    this.#campaignTime = !isCampaigning
      ? 0
      : this.#campaignTime + (allVoters && learners.every(isHeard) ? quorumWindowsMax / windowsMax : 1)
    this.#candidatesBefore = this.#candidates
    this.#candidates = new Map()
    if (isCampaigning && this.prefers(own)) this.#windows = 0
    else if (isCampaigning) this.#restartWait()
    else if (allVoters) this.#windows--
    else if (
      this.#windows !== Infinity &&
      (hasQuorum(configuration, isHeard) || hasQuorum(votersOnly(intendedMembers), isHeard))
    ) this.#quorumWindows--
    this.#heard.clear()
  }

  heard (member: MemberId): void {
    if (this.lasts) this.#heard.add(member)
  }

  /**
   * Records that this voter may have lost log entries, and restarts its wait before it may vote. If the voter is
   * already known to have lost entries, the wait remains unlimited.
   */
  begin (): void {
    this.#mayLackEntries = true
    this.#candidates.clear()
    this.#candidatesBefore.clear()
    this.#ticks = this.#campaignTime = 0
    this.#restartWait()
  }

  #restartWait (): void {
    this.#windows = Math.max(this.#windows, windowsMax)
    this.#quorumWindows = quorumWindowsMax
  }

  /** Lifts the voting restrictions. Called when this member catches up, or finds a leader after its wait is over. */
  end (): void {
    this.#windows = this.#yieldTicks = 0
    this.#mayLackEntries = false
  }

  heardLeader (): void {
    if (this.lasts) this.begin()
    else this.end()
  }

  /**
   * Records a candidate's pre-vote request, which asks whether it could win an election.
   * @param isAhead  whether the candidate's log is longer than this voter's
   */
  heardCandidate (member: MemberId, { lastTerm, endOffset }: LogEnd, isAhead: boolean): void {
    if (this.#mayLackEntries && isAhead) this.#yieldTicks = windowsMax * this.#windowTicks
    if (this.lasts) this.#candidates.set(member, { lastTerm, endOffset })
  }

  /**
   * Whether this member may vote for a candidate whose log ends at `end`, despite its own possible data loss. That
   * requires that a majority has tried to elect a leader for long enough, and that no recent candidate has a longer
   * log. It is always false if the loss is certain.
   */
  prefers (end: LogEnd): boolean {
    const beatsCandidate = (other: LogEnd): boolean => isLonger(other, end)
    return this.#windows !== Infinity && this.#campaignTime >= quorumWindowsMax &&
      ![...this.#candidatesBefore.values(), ...this.#candidates.values()].some(beatsCandidate)
  }
}
