/**
 * One member of a Raft group, as a state machine without its own clock, disk, network or randomness. Events arrive as
 * method calls (a message, a tick, an append that became durable), and effects leave through {@link RaftIo}.
 *
 * ```
 *                 election timeout            majority would vote            majority votes
 *   follower ----------------------> pre-candidate ----------------> candidate -----------> leader
 *      ^  ^                               |                              |                    |
 *      |  +------- a leader, a newer term +------------------------------+                    |
 *      +--------------------- a newer term, no quorum in reach, log truncated ----------------+
 * ```
 * Offsets are the Raft indexes, and a batch is one entry that spans several. Messages that depend on the term or vote
 * are held until both are durable.
 *
 * Messages may be delayed, duplicated, reordered or lost. A message of an older term is rejected. Within a term
 * acknowledged offsets only grow, and a follower rejects an append that does not match with a hint about where its own
 * log ends.
 *
 * Source: Ongaro and Ousterhout 2014; Ongaro 2014 (pre-vote 9.6, leadership transfer 3.10, ReadIndex 6.4, joint
 * consensus 4.3, campaigns of removed members 4.2.2).
 */
import { assert } from '../../base/assert.ts'
import type { MemberId, Offset, Term } from '../../base/ids.ts'
import { Candidacy } from './candidacy.ts'
import { isJoint, isOnlyVoter, isVoter, membersOf, noMember } from './configuration.ts'
import type { Configurations } from './configurations.ts'
import { Follower } from './follower.ts'
import { LogLossGuard } from './log-loss.ts'
import { HardState } from './hard-state.ts'
import { InSyncSet } from './in-sync.ts'
import { backstopTicks } from './heartbeat-timer.ts'
import { Leader } from './leader.ts'
import { isLonger, type LogEnd } from './log-end.ts'
import type { Member, Role } from './member.ts'
import type { Heartbeat, PreVote, PreVoted, RaftMessage, Vote, Voted } from './messages.ts'
import type { RaftHandover, RaftLimits, RaftOptions, RaftTiming } from './options.ts'
import type { RaftLog, RaftIo } from './io.ts'

/**
 * A member with a full disk campaigns only after this many consecutive election timeouts without a leader, so that
 * members with free space go first.
 */
const fullTimeouts = 3

export class Raft implements Member {
  readonly self: MemberId
  readonly log: RaftLog
  readonly io: RaftIo
  readonly configurations: Configurations
  readonly timing: RaftTiming
  readonly limits: RaftLimits
  readonly inSync: InSyncSet

  role: Role = 'follower'
  /** The leader of the current term; 0 if none is known. */
  leader: MemberId = noMember
  /** The exclusive end of the committed entries. */
  highWatermark: Offset
  /**
   * The members that the controller has assigned to the group. When this member has no leader, it sends pre-votes to
   * this list in two cases: it may have lost log entries, or it is missing from its own configuration.
   */
  intendedMembers: readonly MemberId[]
  /**
   * The other voter, if the group is certain to have exactly two; otherwise 0. With two voters, both store every
   * committed log entry, so a voter that is known to have lost data can safely vote for the other. It must not vote for
   * a third replica, which could be a former member that lacks committed entries.
   *
   * The count of voters comes from the local controller. If that has missed the addition of a third voter, and this
   * member loses its log again just then, its vote can elect a leader that lacks the newest records.
   */
  otherOfTwo: MemberId = noMember
  /** Whether the group is asleep: it is idle and needs no ticks until something happens. See docs/internals/raft.md. */
  quiescent = false

  readonly #hardState: HardState
  readonly #follower = new Follower(this)
  #leading: Leader | undefined
  /** The ticks since the leader's last message, or since the election began. */
  #elapsed = 0
  #timeout = 0
  readonly #candidacy = new Candidacy(this)
  /**
   * The members that the broker's connections report as down. A Raft message from such a member does not remove it from
   * this set, because the message may be older than the report.
   */
  readonly #down: Set<MemberId>
  /** The leader of this term that the links have reported down. It is followed again if that was a false alarm. */
  #suspect: MemberId = noMember
  /** In a new group, the preferred leader, until it proves unable to campaign. The other members wait for it. */
  #founder: MemberId = noMember
  /** The leader and configuration for which {@link reliesOnLinks} last held. It is asked after every event. */
  #reliedLeader: MemberId = noMember
  #reliedVersion = -1
  /** Whether `#timeout` includes the wait for this member's place in the queue of campaigns. */
  #isQueued = false
  /** The number of consecutive election timeouts in which this member could not campaign and heard no leader. */
  #leaderlessTimeouts = 0
  readonly #logLoss: LogLossGuard
  readonly #lostEnd: LogEnd | undefined

  constructor (options: RaftOptions) {
    assert(options.term >= options.log.lastTerm, 'the term is at least the last term of the log')
    this.self = options.self
    this.log = options.log
    this.io = options.io
    this.configurations = options.configurations
    this.timing = options.timing
    this.limits = options.limits
    this.inSync = options.inSync ?? new InSyncSet()
    this.intendedMembers = options.intendedMembers ?? []
    this.#hardState = new HardState(options.io, options.term, options.vote)
    this.highWatermark = options.highWatermark
    this.configurations.commit(options.highWatermark)
    this.#logLoss = new LogLossGuard(options.logLoss, options.self, options.timing.electionTicks)
    this.#lostEnd = options.lostEnd
    this.#down = new Set(options.io.links?.down)
    if (options.io.links !== undefined && options.term === 0) {
      this.#founder = this.configurations.current.voters[0] ?? noMember
    }
    this.#drawTimeout()
  }

  // ---- queries

  get term (): Term {
    return this.#hardState.term
  }

  get vote (): MemberId {
    return this.#hardState.vote
  }

  /** Whether the term or the vote is not durable yet. */
  get isSaving (): boolean {
    return this.#hardState.isUnsaved
  }

  /** How far a follower's log is known to match its leader's. */
  get verified (): Offset {
    return this.#follower.verified
  }

  /** The leader's state; undefined unless this member leads. */
  get leading (): Leader | undefined {
    return this.#leading
  }

  /** Whether the high watermark was learned in the current term, and so covers all commits of earlier leaders. */
  get established (): boolean {
    return this.#leading !== undefined ? this.#leading.established : this.#follower.established
  }

  get isOnlyVoter (): boolean {
    return isOnlyVoter(this.configurations.current, this.self)
  }

  /** Whether this member leads and can append batches now. */
  get canAppend (): boolean {
    return this.#leading !== undefined && this.#leading.transferee === noMember && this.log.writable
  }

  /**
   * Whether this follower leaves it to the links to notice that its leader has failed, and keeps its own timer only as
   * a backstop. It cannot during a membership change, because a removed leader stops on a broker that stays up.
   */
  get reliesOnLinks (): boolean {
    const leader = this.leader === noMember ? this.#founder : this.leader
    if (this.role !== 'follower' || this.io.links === undefined || leader === this.self) return false
    const { configurations } = this
    if (leader === this.#reliedLeader && configurations.version === this.#reliedVersion) return true
    const relies = this.#canRelyOn(leader)
    this.#reliedLeader = leader
    this.#reliedVersion = relies ? configurations.version : -1
    return relies
  }

  #canRelyOn (leader: MemberId): boolean {
    const { configurations } = this
    const { current } = configurations
    return current.voters.includes(leader) && !isJoint(current) && !this.isDown(leader) && !this.hasLogLoss &&
      configurations.isCommitted(this.highWatermark)
  }

  checkInvariants (): void {
    const { role, leader, self, log, highWatermark, configurations } = this
    assert((role === 'leader') === (this.#leading !== undefined), "only a leader has a leader's state")
    assert((role === 'leader') === (leader === self), 'only a leader names itself as the leader')
    assert(role === 'leader' || role === 'follower' || leader === noMember, 'a member that campaigns knows no leader')
    assert((role !== 'leader' && role !== 'candidate') || this.vote === self, 'a candidate has voted for itself')
    assert(role !== 'leader' || !this.#hardState.isUnsaved, "a leader's term is durable")
    assert(!this.quiescent || leader !== noMember, 'a member without a leader stays awake')
    assert(this.term >= log.lastTerm, 'no entry is from a later term')
    assert(highWatermark <= log.endOffset, 'the high watermark is in the log')
    // A reset moves the log's start before Raft hears of it.
    assert(log.startOffset <= highWatermark || !log.writable, 'only committed entries are deleted')
    if (this.#reliedVersion === configurations.version) {
      assert(this.#canRelyOn(this.#reliedLeader), 'the cached reliance on the links still holds')
    }
    configurations.checkInvariants()
    this.#hardState.checkInvariants()
    this.#follower.checkInvariants()
    this.#leading?.checkInvariants()
  }

  // ---- events

  /** Advances the Raft clock by one tick. A sleeping member needs a rare one while {@link Leader.awaitsReturn}. */
  tick (): void {
    if (this.quiescent) return this.#leading?.callReturning()
    this.#logLoss.tick(this.configurations.current, this.intendedMembers, this.log)
    if (this.#leading !== undefined) {
      this.#leading.tick()
      return
    }
    // The election timer pauses while term and vote are being saved, because the member cannot send anything meanwhile.
    if (this.#hardState.isUnsaved) return
    this.#elapsed++
    if (this.reliesOnLinks) {
      const backstop = backstopTicks(this.timing)
      if (this.#elapsed === backstop >> 1) this.#wakeLeader()
      if (this.#elapsed >= backstop) this.#forgetLeader(this.#drawShortTimeout())
    } else if (this.#elapsed >= this.#timeout) {
      if (this.#queues()) return
      if (this.#mayLead) this.campaign()
      else this.#pollMembers()
    } else if (this.role !== 'follower' && this.#elapsed % this.timing.heartbeatTicks === 0) this.#candidacy.ask(true)
  }

  /** Starts an election, with a pre-vote if there are other voters. A leader that has sealed its log names the end. */
  campaign (sealedEnd?: Offset): void {
    if (sealedEnd !== undefined) this.#candidacy.noteSeal(sealedEnd)
    if (this.role === 'leader' || !this.#mayLead) return
    this.wake()
    this.#beginElection(this.isOnlyVoter ? 'candidate' : 'pre-candidate', false)
  }

  /**
   * Campaigns at the next tick, which spares the group an election timeout. Meant for the preferred leader of a new
   * group, and for the member that led before a restart.
   */
  campaignSoon (): void {
    if (this.role === 'follower' && this.leader === noMember) this.#timeout = this.#elapsed + 1
  }

  /** Takes up the role that was handed over. The member has just been created with that term and vote. */
  resume ({ leader, inSync, role }: RaftHandover): void {
    this.inSync.announced = inSync
    if ('termStart' in role) return this.#becomeLeader(new Leader(this, role))
    // A report that the leader is down comes only once, and may have come during the pause.
    if (this.isDown(leader)) return this.#forgetLeader(this.#drawShortTimeout())
    this.#follow(leader)
    this.#follower.resume(role.verified)
    if (role.isAsleep) this.sleep()
  }

  step (message: RaftMessage): void {
    assert(message.to === this.self, 'a message reaches the member it was sent to')
    this.#logLoss.heard(message.from)
    if (message.kind === 'pre-vote') return this.#respondToPreVote(message)
    if (message.kind === 'vote' && this.#hearsFromLeader && !message.transfer && message.from !== this.leader) return
    if (message.term < this.term) return this.#rejectOldTerm(message)
    // An idle Raft group stops its timers. A leader restarts them on any message, but a follower only on one from its
    // leader or a newer term. If a late vote woke only the follower, it would get no heartbeats and start an election.
    if (this.#leading !== undefined) this.wake()
    const tentative = message.kind === 'pre-voted' && message.granted
    if (message.term > this.term && !tentative) {
      // Save the vote together with the term, in one write.
      const vote = message.kind === 'vote' && this.#mayVoteFor(message) && this.#isUpToDate(message)
        ? message.from
        : noMember
      // The chosen successor lacks entries, and its request has deposed the leader, so nobody would lead for a timeout.
      const isNeeded = message.kind === 'vote' && message.transfer && this.role === 'follower' &&
        isLonger(this.log, message)
      this.becomeFollower(message.term, noMember, vote)
      if (isNeeded) this.campaign()
    }
    switch (message.kind) {
      case 'vote':
        this.#respondToVote(message)
        break
      case 'pre-voted':
      case 'voted':
        this.#countVote(message)
        break
      case 'append-entries':
      case 'heartbeat':
      case 'reset-log':
        this.#followLeader(message.from)
        if (message.kind === 'append-entries') this.#follower.append(message)
        else if (message.kind === 'reset-log') this.#follower.reset(message)
        else this.#heartbeat(message)
        break
      case 'entries-appended':
      case 'heartbeat-response':
        this.#leading?.step(message)
        break
      case 'timeout-now':
        if (this.role !== 'leader' && this.#mayLead) {
          this.wake()
          if (message.sealedEnd === this.verified) this.#candidacy.noteSeal(message.sealedEnd)
          this.#beginElection('candidate', true)
        }
    }
  }

  /** Reports that the term and vote given to {@link RaftIo.persist} are on disk. */
  persisted (term: Term, vote: MemberId): void {
    if (!this.#hardState.saved(term, vote) || vote !== this.self) return
    this.#candidacy.voteSaved()
    this.#countElection()
  }

  /** Reports that the leader has appended to its own log. */
  appended (): void {
    if (this.#leading === undefined) return
    this.wake()
    this.#leading.replicate()
  }

  /** Reports that the log's durable end has advanced. */
  durable (): void {
    if (this.#leading !== undefined) this.#leading.advance()
    else this.#follower.acknowledge()
  }

  /** Reports that the log was truncated, by {@link RaftIo.truncate} or after a disk failure. */
  cut (): void {
    // An idle group stops its timers. Restart them, so that the leader finds out that this member lacks entries.
    this.wake()
    this.configurations.truncate(this.log.endOffset)
    this.#follower.cut()
    // A leader that has lost log entries must step down, or it could write a different batch with the same offset and
    // term. A candidate must give up too, because its vote requests described a log that it no longer has.
    if (this.#leading !== undefined) this.#leading.stepAside()
    else if (this.role !== 'follower') this.becomeFollower(this.term, noMember)
    // Committed entries may be gone from this log: a leader can commit before its own write is durable, and some flush
    // modes do not sync every write.
    this.highWatermark = Math.min(this.highWatermark, this.log.endOffset) as Offset
    this.#reliedVersion = -1
  }

  /** Reports that {@link RaftIo.reset} has completed. */
  wasReset (): void {
    this.#follower.wasReset()
  }

  /** Delivers the result of {@link RaftIo.load}. `pieces` is undefined if the batches could not be read. */
  loaded (to: MemberId, offset: Offset, endOffset: Offset, pieces: readonly Uint8Array[] | undefined): void {
    this.#leading?.loaded(to, offset, endOffset, pieces)
  }

  /** Reports that a configuration was appended to the log. */
  configured (): void {
    this.wake()
    this.#leading?.configured()
  }

  /**
   * Reports that the connections between brokers see a member as down, or as up again. This is only a hint: it shortens
   * waits, and safety does not depend on it.
   * @param wasFalseAlarm  whether the member's process is the one that was reported down
   */
  peerStatus (member: MemberId, up: boolean, wasFalseAlarm = false): void {
    this.#reliedVersion = -1
    if (up) this.#down.delete(member)
    else this.#down.add(member)
    if (!up) this.inSync.wentDown(member)
    if (!membersOf(this.configurations.current).includes(member)) return
    if (this.#leading !== undefined) this.#leading.peerStatus(member, up, wasFalseAlarm)
    else if (!up && (member === this.leader || member === this.#founder)) {
      if (this.io.links !== undefined) this.#suspect = this.leader
      this.#forgetLeader(this.#drawShortTimeout())
    } else if (up && member === this.#suspect) {
      this.#suspect = noMember
      if (!wasFalseAlarm || this.leader !== noMember) return
      this.#follow(member)
      this.#elapsed = 0
      this.#drawTimeout()
      this.#wakeLeader()
    }
  }

  // ---- shared by leader and follower

  send (message: RaftMessage): void {
    this.#hardState.send(message)
  }

  becomeFollower (term: Term, leader: MemberId, vote = noMember): void {
    this.wake()
    // Followers that rely on the links would wait for their backstop. A vote means that a successor has told them.
    if (this.#leading !== undefined && this.io.links !== undefined && vote === noMember) {
      this.#poll(this.#leading.progress.keys())
    }
    this.#leading = undefined
    this.#follow(leader)
    if (term > this.term) this.#remember(term, vote)
    this.#follower.begin()
    this.#elapsed = 0
    this.#drawTimeout()
  }

  /** Restarts the heartbeat and election timers, which stop while the group is idle. */
  wake (): void {
    this.quiescent = false
  }

  sleep (): void {
    this.quiescent = true
    this.#elapsed = 0
  }

  advanceHighWatermark (end: Offset): void {
    if (end <= this.highWatermark) return
    this.highWatermark = end
    this.configurations.commit(end)
  }

  /**
   * Lets a member that may have lost log entries vote and campaign again. Call it once the member has everything that
   * was committed when it began to follow the leader.
   */
  caughtUp (): void {
    this.#logLoss.end()
  }

  get hasLogLoss (): boolean {
    return this.#logLoss.lasts
  }

  isDown (member: MemberId): boolean {
    return this.#down.has(member)
  }

  // ---- elections

  /**
   * Whether this member may campaign. A removed voter still may until its removal is known to be committed: its log may
   * be the longest, and members that lack the removal still need its vote. It does not count itself in its own
   * election.
   */
  get #mayLead (): boolean {
    return this.#canLead && !this.hasLogLoss && !this.#logLoss.yields &&
      this.configurations.entries.some(({ configuration }) => isVoter(configuration, this.self))
  }

  /**
   * Whether the log allows this member to lead. It must be writable, unless all disks seem to be full: then a leader
   * can at least serve reads. A member on an unfit broker likewise lets the others go first.
   */
  get #canLead (): boolean {
    if (this.#leaderlessTimeouts >= fullTimeouts) return this.log.writable || this.log.full
    if (!this.isOnlyVoter && this.io.avoidsLeadership?.() === true) return false
    return this.log.writable && (this.isOnlyVoter || this.io.isUnfit?.(this.self) !== true)
  }

  /**
   * Whether this member may vote for the candidate at all, before their logs are compared.
   *
   * A replica that is not a member according to its own log does not vote, except for {@link otherOfTwo}. Such a
   * replica may have been removed and have deleted its log. A candidate that missed the removal would count the vote,
   * although the entries that the replica acknowledged are gone. By the time the replica's log lists it as a member
   * again, the log also contains those entries again.
   *
   * A member whose removal is not known to be committed does vote, because its vote may still be needed.
   */
  #mayVoteFor (candidate: PreVote | Vote): boolean {
    if (this.#logLoss.isSure && candidate.from === this.otherOfTwo) return true
    // The lost log would have cast the same vote.
    if (this.#logLoss.isSure && this.#lostEnd !== undefined && !isLonger(this.#lostEnd, candidate)) return true
    return (!this.hasLogLoss || this.#logLoss.prefers(candidate)) &&
      this.configurations.entries.some(({ configuration }) => membersOf(configuration).includes(this.self))
  }

  /** Whether a leader is known to be alive. If so, a member that requests votes has merely lost contact with it. */
  get #hearsFromLeader (): boolean {
    return this.timing.checkQuorum && this.leader !== noMember &&
      (this.role === 'leader' || this.#elapsed < this.timing.electionTicks || this.reliesOnLinks)
  }

  #forgetLeader (timeout: number): void {
    this.wake()
    this.leader = this.#founder = noMember
    this.#elapsed = 0
    this.#timeout = timeout
    this.#isQueued = false
  }

  /**
   * Makes a sleeping leader announce its sleep again. If all followers have missed the announcement, they would
   * otherwise elect another leader. The response confirms no entry and no read.
   */
  #wakeLeader (): void {
    if (this.leader !== noMember) this.#sendEmptyResponse(this.leader)
  }

  /** Postpones a timeout once, if many groups of this thread campaign at the same time. */
  #queues (): boolean {
    const ticks = this.#isQueued ? 0 : this.io.links?.queueCampaign() ?? 0
    this.#isQueued = ticks > 0
    if (this.#isQueued) this.#timeout = this.#elapsed + ticks
    return this.#isQueued
  }

  /** Returns a few ticks, which differ between members so that they do not split the vote. */
  #drawShortTimeout (): number {
    return 1 + Math.floor(this.io.random() * this.timing.heartbeatTicks * 2)
  }

  #drawTimeout (): void {
    this.#isQueued = false
    this.#timeout = this.timing.electionTicks + Math.floor(this.io.random() * this.timing.electionTicks)
  }

  #remember (term: Term, vote: MemberId): void {
    // A new term may bring a leader with a different log, so forget how much of this log was verified against the old
    // leader's. This applies even if this member raises the term itself.
    if (term > this.term) this.#follower.begin()
    this.#suspect = this.#founder = noMember
    this.#hardState.remember(term, vote)
  }

  #beginElection (role: 'pre-candidate' | 'candidate', transferred: boolean): void {
    this.role = role
    this.leader = noMember
    this.#elapsed = 0
    this.#drawTimeout()
    if (role === 'candidate') {
      this.#timeout *= this.#candidacy.campaign(transferred)
      this.#remember(this.term + 1 as Term, this.self)
    } else {
      this.#candidacy.prepare()
    }
    this.#candidacy.ask()
    this.#countElection()
  }

  /**
   * Looks for a leader when this member hears from none and cannot lead (it is a learner, may have lost data, or has a
   * full disk). Sends pre-votes that claim an empty log, just to wake the other members. An idle leader then resumes
   * its heartbeats. If this member was the leader, its idle followers learn that it has stepped down.
   */
  #pollMembers (): void {
    this.#leaderlessTimeouts++
    this.#elapsed = 0
    this.#drawTimeout()
    this.#follow(noMember)
    const known = membersOf(this.configurations.current)
    const members = known.includes(this.self) ? known : this.intendedMembers
    if (!members.includes(this.self)) return
    // After a possible data loss, a member may vote again sooner if it hears from every possible voter. So it also
    // polls the members that the controller has assigned, which may not know of this member.
    this.#poll(this.hasLogLoss ? new Set([...members, ...this.intendedMembers]) : members)
  }

  #poll (members: Iterable<MemberId>): void {
    for (const to of members) {
      if (to !== this.self) {
        this.send({
          kind: 'pre-vote',
          from: this.self,
          to,
          term: this.term + 1 as Term,
          round: 0,
          lastTerm: 0 as Term,
          endOffset: 0 as Offset
        })
      }
    }
  }

  #isUpToDate (message: PreVote | Vote): boolean {
    return !isLonger(this.log, message)
  }

  #respondToPreVote (message: PreVote): void {
    // A member that only looks for the leader sends a pre-vote with `endOffset` 0. Do not count it as a candidate.
    if (message.endOffset > 0) this.#logLoss.heardCandidate(message.from, message, isLonger(message, this.log))
    // An idle leader sends no heartbeats. If a follower asks for votes, resume the heartbeats to make it back down.
    this.#leading?.remind(message.from)
    if (message.term > this.term) {
      if (message.from === this.#suspect) this.#suspect = noMember
      if (message.from === this.leader || (message.from === this.#founder && message.round === 0)) {
        // The leader itself is asking for votes, so it no longer leads. Restart the election timer, which is stopped
        // while the group is idle.
        this.#forgetLeader(this.#timeout)
      } else if (this.#hearsFromLeader) return
    }
    // If two members start a pre-vote at the same time with equal logs, the lower id wins. Otherwise both would become
    // candidates and split the vote.
    const isFirst = this.role === 'pre-candidate' && this.#elapsed < this.timing.heartbeatTicks &&
      this.self < message.from && !isLonger(message, this.log)
    const granted = message.term > this.term && !isFirst && this.#mayVoteFor(message) && this.#isUpToDate(message)
    // A rejection carries this member's term, so that a sender with an older term catches up.
    this.send({
      kind: 'pre-voted',
      from: this.self,
      to: message.from,
      term: granted ? message.term : this.term,
      round: message.round,
      granted
    })
    // The sender has lost the leader too, but cannot win, so the group would wait for this member's timeout.
    const isNeeded = this.#suspect !== noMember && message.endOffset > 0 && isLonger(this.log, message)
    if (isNeeded && this.role === 'follower' && this.leader === noMember) this.campaign()
  }

  #respondToVote (message: Vote): void {
    const free = this.vote === message.from || (this.vote === noMember && this.leader === noMember)
    const granted = free && this.#mayVoteFor(message) && this.#isUpToDate(message)
    if (granted) {
      this.#elapsed = 0
      if (this.vote !== message.from) this.#remember(this.term, message.from)
    }
    this.send({ kind: 'voted', from: this.self, to: message.from, term: this.term, granted })
  }

  #countVote (message: PreVoted | Voted): void {
    this.#candidacy.count(message)
    this.#countElection()
  }

  #countElection (): void {
    switch (this.#candidacy.outcome) {
      case 'elected':
        if (this.#canLead) this.#becomeLeader()
        else this.becomeFollower(this.term, noMember)
        break
      case 'electable':
        this.#beginElection('candidate', false)
        break
      // The member retries after its election timeout, unless another member campaigns first.
      case 'lost':
        this.#follow(noMember)
    }
  }

  #follow (leader: MemberId): void {
    this.role = 'follower'
    this.leader = leader
    this.#candidacy.withdraw()
  }

  #becomeLeader (leading = new Leader(this, { hasInherited: this.#candidacy.inherits })): void {
    this.role = 'leader'
    this.leader = this.self
    this.#leaderlessTimeouts = 0
    this.#candidacy.decided()
    this.#leading = leading
    leading.begin()
  }

  // ---- messages from other members

  #rejectOldTerm (message: RaftMessage): void {
    switch (message.kind) {
      // Tell a leader or candidate of an older term about the current term.
      case 'append-entries':
      case 'heartbeat':
      case 'reset-log':
        this.#sendEmptyResponse(message.from)
        break
      case 'vote':
        this.send({ kind: 'voted', from: this.self, to: message.from, term: this.term, granted: false })
        break
      default:
    }
  }

  #sendEmptyResponse (to: MemberId): void {
    const { self: from, term } = this
    const none = 0 as Offset
    this.send({ kind: 'heartbeat-response', from, to, term, sentEnd: none, endOffset: none, readRound: 0 })
  }

  #followLeader (from: MemberId): void {
    assert(this.role !== 'leader', 'a term has one leader')
    if (this.role !== 'follower' || this.leader !== from) {
      this.wake()
      this.#follow(from)
      this.#drawTimeout()
    }
    this.#elapsed = this.#leaderlessTimeouts = 0
    this.#candidacy.decided()
    this.#logLoss.heardLeader()
  }

  #heartbeat (message: Heartbeat): void {
    // An idle leader uses `quiesce` to stop its followers' election timers. Ignore that if the leader has since been
    // reported down: the report comes only once, so nothing would restart the timer.
    const heartbeat = message.quiesce && this.isDown(message.from) ? { ...message, quiesce: false } : message
    if (!this.#follower.heartbeat(heartbeat)) this.wake()
    else this.sleep()
  }

  /** Describes the member's state and its group's configuration, for a log line. */
  toString (): string {
    const { voters, outgoing, learners } = this.configurations.current
    const joint = isJoint(this.configurations.current) ? ` out ${outgoing.join(',')}` : ''
    const learning = learners.length > 0 ? ` learning ${learners.join(',')}` : ''
    return `${this.self} ${this.role} term ${this.term} leader ${this.leader} end ${this.log.endOffset} ` +
      `hw ${this.highWatermark} voters ${voters.join(',')}${joint}${learning}`
  }
}
