/**
 * Whether a voter has lost (`surely`), or may have lost (`maybe`), what it once acknowledged. While that lasts it votes for nobody: with
 * its vote somebody could lead who lacks what was committed by its word. It ends when the voter holds again what the others have.
 *
 * As all may have lost something at once, `maybe` also ends after some election timeouts in which all voters were heard of: none of them
 * holds more than the others know. Who is away may be the last one that holds what was committed: while somebody is, it takes far longer,
 * and whoever hears of less than a majority learns nothing by waiting. And a voter whose amnesia ended by time alone does not stand itself
 * while somebody who wants to lead has more: that one may be the last who holds what was committed, and gets this vote.
 *
 * It does not end while there is a leader to learn from, or as long as a majority that has forgotten nothing wants to lead: those will
 * choose one without this vote, however long they take to reach each other. Unless they need it, by a configuration that only they, or
 * only this member, still knows: after some time the one with the longest log of them all gets it, or stands itself if that log is here. It
 * holds everything that was committed with this member's word and theirs.
 *
 * Who votes may itself be forgotten, or long over: whom the controller means to be in the group counts as well.
 */
import type { MemberId } from '../base/domain/ids.ts'
import { type Configuration, hasQuorum, votersOnly } from './configuration.ts'
import { isLonger, type LogEnd } from './log-end.ts'

/** Of two election timeouts each: in one of them whoever hears no leader has asked all others, see {@link Raft}, and was answered. */
const windowsMax = 5
/** With somebody missing: a minute, by default. A broker that is started again is there by then. */
const quorumWindowsMax = 60

export class Amnesia {
  readonly #self: MemberId
  readonly #windowTicks: number
  #windows: number
  /** The same while somebody is missing. */
  #quorumWindows = quorumWindowsMax
  /** Ticks of the window that has begun. */
  #ticks = 0
  /** Members of which was heard in it. */
  readonly #heard = new Set<MemberId>()
  /** It has lost something, and neither got it back nor found a leader since its amnesia ended. */
  #lossy: boolean
  /** For so long it leaves it to somebody with more to lead. */
  #yieldTicks = 0
  /** Members that want to lead, with what they have, as each said last in this window; and in the one before. */
  #whole = new Map<MemberId, LogEnd>()
  #wholeBefore = new Map<MemberId, LogEnd>()
  /** For how long a majority has wanted to, up to `quorumWindowsMax`. */
  #wanted = 0

  constructor (how: 'maybe' | 'surely' | undefined, self: MemberId, electionTicks: number) {
    this.#self = self
    this.#windowTicks = 2 * electionTicks
    this.#lossy = how !== undefined
    this.#windows = how === undefined ? 0 : how === 'surely' ? Infinity : windowsMax
  }

  get lasts (): boolean {
    return this.#windows > 0 && this.#quorumWindows > 0
  }

  /** It has surely lost something, and does not have it again. */
  get isSure (): boolean {
    return this.#windows === Infinity
  }

  /** It may vote, if its amnesia is over, but is not to lead. */
  get yields (): boolean {
    return this.#yieldTicks > 0
  }

  /**
   * @param configuration  the newest that is known here
   * @param intendedMembers          who is to vote, as the controller means it
   * @param own            what is here
   */
  tick (configuration: Configuration, intendedMembers: readonly MemberId[], own: LogEnd): void {
    if (this.#yieldTicks > 0) this.#yieldTicks--
    if (!this.lasts || ++this.#ticks < this.#windowTicks) return
    this.#ticks = 0
    const isHeard = (member: MemberId): boolean => member === this.#self || this.#heard.has(member)
    const { voters, outgoing, learners } = configuration
    const allVoters = [...voters, ...outgoing, ...intendedMembers].every(isHeard)
    const isWanted = hasQuorum(configuration, voter => this.#whole.has(voter))
    // Who learnt may vote by now.
    this.#wanted = !isWanted
      ? 0
      : this.#wanted + (allVoters && learners.every(isHeard) ? quorumWindowsMax / windowsMax : 1)
    this.#wholeBefore = this.#whole
    this.#whole = new Map()
    if (isWanted && this.prefers(own)) this.#windows = 0
    else if (isWanted) this.#wait()
    else if (allVoters) this.#windows--
    else if (
      this.#windows !== Infinity &&
      (hasQuorum(configuration, isHeard) || hasQuorum(votersOnly(intendedMembers), isHeard))
    ) this.#quorumWindows--
    this.#heard.clear()
  }

  /** A message came from it. */
  heard (member: MemberId): void {
    if (this.lasts) this.#heard.add(member)
  }

  /** Something may be lost from now on. */
  begin (): void {
    this.#lossy = true
    this.#whole.clear()
    this.#wholeBefore.clear()
    this.#ticks = this.#wanted = 0
    this.#wait()
  }

  #wait (): void {
    this.#windows = Math.max(this.#windows, windowsMax)
    this.#quorumWindows = quorumWindowsMax
  }

  /** Everything that was committed when this member began to listen is here. */
  end (): void {
    this.#windows = this.#yieldTicks = 0
    this.#lossy = false
  }

  heardLeader (): void {
    if (this.lasts) this.begin()
    else this.end()
  }

  /** It wants to lead. @param isAhead  its log is more than is here */
  heardCandidate (member: MemberId, { lastTerm, endOffset }: LogEnd, isAhead: boolean): void {
    if (this.#lossy && isAhead) this.#yieldTicks = windowsMax * this.#windowTicks
    if (this.lasts) this.#whole.set(member, { lastTerm, endOffset })
  }

  /** Whether somebody whose log ends so gets this vote while amnesia lasts. */
  prefers (end: LogEnd): boolean {
    const isShorter = (other: LogEnd): boolean => isLonger(other, end)
    return this.#windows !== Infinity && this.#wanted >= quorumWindowsMax &&
      ![...this.#wholeBefore.values(), ...this.#whole.values()].some(isShorter)
  }
}
