/**
 * One replica of a Raft group. It connects the Raft state machine to the log, the vote store, the clock and the links
 * to other brokers. Each partition and the controller own one.
 *
 * ```
 *   vote-read --> Raft machine <--- raft-in, raft-tick, peer-status, entries-loaded
 *                  |   |    \
 *       save-vote <+   |     +--> raft-out (links of this thread)
 *                      v
 *                     Log <---> log messages, turn-end: one group write, then followers get the turn's appends
 * ```
 * Raft messages that arrive before the saved vote has been read are dropped. Their senders retry.
 */
import { assert } from '../../base/assert.ts'
import type { RaftGroupKey, MemberId, Offset, Term } from '../../base/ids.ts'
import type { Log, LogEvent, LogMessage } from '../../storage/log/log.ts'
import { type Configuration, hasQuorum, isJoint, isOnlyVoter, noMember } from '../raft/configuration.ts'
import { handoverOf, hasWritesInFlight, isSteady } from '../raft/handover.ts'
import { InSyncSet, isDependable } from '../raft/in-sync.ts'
import { isReached, type Target } from '../raft/membership.ts'
import type { CompactionGeneration } from '../raft/messages.ts'
import type { RaftHandover } from '../raft/options.ts'
import type { RaftIo } from '../raft/io.ts'
import { Raft } from '../raft/raft.ts'
import type { Role } from '../raft/member.ts'
import {
  baseOffsetOf,
  batchBytesOf,
  lastOffsetDeltaOf,
  leaderEpochOf,
  maxTimestampOf,
  nextOffsetOf
} from '../../protocol/record/record-batch.ts'
import { configurationBatch, leaderChangeBatch } from '../../protocol/record/control-record.ts'
import { allowsRemoval } from '../../protocol/record/control-types.ts'
import { trimGap } from '../../protocol/record/gap-batch.ts'
import { hiddenTypeOf } from '../../protocol/record/hidden-batch.ts'
import type { Outbox, Undeliverable } from '../../runtime/actor.ts'
import { type ReplicaState, visibleStartIn } from './replica-state.ts'
import type { RaftIn, RaftOut } from './link-messages.ts'
import { ReplicaDamage } from './damage.ts'
import { CompactionGenerations } from './compaction-generations.ts'
import { Linger } from './linger.ts'
import { isSound, joined } from './entries.ts'
import { ReplicaLogLoss, type LogLossMessage } from './log-loss.ts'
import { continueAlone } from './only-copy.ts'
import { ReplicaRepair } from './repair/replica-repair.ts'
import { ReplicaLog } from './replica-log.ts'
import type { ReplicaOptions } from './options.ts'
import type { MemberProgress, ReplicaMessage, ReplicaOwner } from './owner.ts'
import { CatchUp } from './catch-up/catch-up.ts'
import { OwnProgress } from './catch-up/own-progress.ts'
import { type EntriesLoaded, FollowerReads } from './catch-up/follower-reads.ts'
import { Ticker } from './pacing/ticker.ts'
import { ReplicaVotes } from './vote-requests.ts'
import type { VoteRead, VoteSaved } from './vote-messages.ts'

export type { ReplicaOptions, ReplicaTiming } from './options.ts'
export type { MemberProgress, ReplicaMessage, ReplicaOwner } from './owner.ts'

export class Replica {
  readonly log: Log
  readonly group: RaftGroupKey
  readonly self: MemberId
  readonly state: ReplicaState
  readonly inSyncSet: InSyncSet
  readonly linger: Linger
  /** The actor must start it, and offer it every message. */
  readonly repair: ReplicaRepair
  /** See {@link RaftIo.mayLeave} and {@link RaftIo.avoidsLeadership}. */
  mayLeave = (): boolean => true
  avoidsLeadership = (): boolean => false
  readonly #options: ReplicaOptions
  #owner: ReplicaOwner = { appended: () => {}, truncated: () => {} }
  #raft: Raft | undefined
  /** The reports that came before Raft began. They may be newer than what the links of this thread know by then. */
  #earlyStatuses: Map<MemberId, boolean> | undefined = new Map()
  #out!: Outbox
  readonly #ticker = new Ticker()
  readonly #logLoss: ReplicaLogLoss
  readonly #votes: ReplicaVotes
  #target: Target | undefined
  /** The other voter's id if the group is known to have exactly two voters, else 0; see {@link Raft.otherOfTwo}. */
  #otherOfTwo = noMember
  /** Whether the controller has said that no other replica exists, and {@link continueAlone} has yet to run. */
  #isOnlyCopy = false
  #isTurnEnding = false
  /** Whether to write the group's member list to the log even if unchanged, because the log may have lost it. */
  #mustLogTarget = false
  /** The term in which the desired membership was last passed to the Raft leader; 0 if it must be passed again. */
  #announcedTerm = 0
  /** How far the log is safely on disk, according to the last report to Raft. Other members may rely on this. */
  #durableEnd = 0 as Offset
  #isLeaving = false
  readonly #damage: ReplicaDamage
  readonly #compactionGenerations: CompactionGenerations
  readonly #reads: FollowerReads
  readonly #catchUp: CatchUp
  readonly #ownProgress: OwnProgress
  /** While the log is being replaced by the leader's snapshot, that snapshot. It is loaded when the reset ends. */
  #resetTo: { readonly offset: Offset, readonly states: Uint8Array } | undefined
  readonly #io: RaftIo

  constructor (options: ReplicaOptions) {
    this.#options = options
    this.log = options.log
    this.group = options.group
    this.self = options.self
    this.state = options.state
    this.inSyncSet = new InSyncSet(options.timing.lagMsMax / options.timing.tickMs)
    this.#logLoss = new ReplicaLogLoss(options.markers, options.logLoss !== undefined, options.isMarked === true)
    this.#damage = new ReplicaDamage(options)
    this.repair = new ReplicaRepair(this, options)
    this.#compactionGenerations = new CompactionGenerations(options.log, options.state)
    this.#reads = new FollowerReads(options, this.#compactionGenerations, this.#damage)
    this.linger = new Linger(options)
    this.#catchUp = new CatchUp(options, this.linger)
    this.#ownProgress = new OwnProgress(options)
    this.#votes = new ReplicaVotes(options.votes, options.group)
    this.#io = this.#makeIo()
  }

  /** Sets the owner that derives state from the log. Call it before {@link start}. */
  own (owner: ReplicaOwner): void {
    this.#owner = owner
  }

  // ---- queries

  get role (): Role {
    return this.#raft?.role ?? 'follower'
  }
  get term (): Term {
    return this.#raft?.term ?? 0 as Term
  }
  get leader (): MemberId {
    return this.#raft?.leader ?? noMember
  }
  /** Whether the replica may have lost log entries that it had acknowledged, and has not recovered yet. */
  get hasLogLoss (): boolean {
    return this.#logLoss.lasts
  }
  get quiescent (): boolean {
    return this.#raft?.quiescent ?? false
  }

  /** The first offset that may not be read yet. */
  get highWatermark (): Offset {
    return this.#raft?.highWatermark ?? this.log.highWatermark
  }

  /**
   * Whether the high watermark (the end of the committed log) dates from the current Raft term. A value from an earlier
   * term may be behind what clients have already read. So is a state that has stopped at damage.
   */
  get established (): boolean {
    return this.#raft?.established === true && !this.state.isStopped
  }

  /**
   * A number that grows with the term, the configuration, the high watermark and the committed part of its own disk. It
   * is -1 during elections, transfers, truncations and disk failures, when those can also fall.
   */
  get commitStamp (): number {
    const { log, established, undecided, highWatermark } = this
    if (!established || undecided || log.rejection !== undefined) return -1
    return this.term + this.state.configurations.version + highWatermark + Math.min(highWatermark, log.durableEndOffset)
  }

  get configuration (): Configuration {
    return this.state.configurations.current
  }

  /** The newest committed configuration. A newer one in the log may still be truncated. */
  get committedConfiguration (): Configuration {
    const { entries } = this.state.configurations
    return (entries.findLast(({ offset }) => offset < this.highWatermark) ?? entries[0]!).configuration
  }

  /** Whether the group has no other member, not even a learner. */
  get isAlone (): boolean {
    return isOnlyVoter(this.configuration, this.self) && this.configuration.learners.length === 0
  }

  /**
   * Whether this replica is the only voter, and so becomes leader once its own vote is on disk. False if part of the
   * log was lost, because that part may have added other voters. A loss that is only suspected makes this false only if
   * the controller has assigned other members to the group.
   */
  get electsItself (): boolean {
    const { logLoss, intendedMembers = [] } = this.#options
    const meansOthers = intendedMembers.some(member => member !== this.self)
    return isOnlyVoter(this.configuration, this.self) &&
      (logLoss === undefined || (logLoss === 'maybe' && !meansOthers))
  }

  /** Serializes the state that was built from the log, as far as the log has been applied. */
  snapshot (): Uint8Array {
    return this.state.snapshot(this.state.appliedEnd)
  }

  get canAppend (): boolean {
    return this.#raft?.canAppend ?? false
  }
  /** Whether the disk keeps this replica from following: its log is full, or its term cannot be saved. */
  get cannotStore (): boolean {
    return this.log.rejection === 'full' || this.#votes.isFailing
  }
  get isUnfit (): boolean {
    return this.#options.isUnfit?.(this.self) === true
  }
  /** Whether the next leader is still unknown, because an election or a leadership transfer is in progress. */
  get undecided (): boolean {
    return this.role === 'leader' ? this.#raft!.leading!.transferee !== noMember : this.leader === noMember
  }

  /**
   * Whether this replica may serve reads. True for the leader. Also true for a group's only voter, because no other
   * replica can have committed anything, provided that its term is above 0 and it has lost none of its log.
   */
  get readable (): boolean {
    return this.role === 'leader' ||
      (this.#raft !== undefined && this.term > 0 && this.#raft.isOnlyVoter && !this.#raft.hasLogLoss)
  }

  /** Whether this replica follows and may serve consumers. Otherwise they would take its lag for a lack of messages. */
  get servesAsFollower (): boolean {
    return this.role === 'follower' && this.leader !== noMember && this.established && isDependable(this.#raft!)
  }

  /** Returns the progress of all members, starting with this one. Only the leader may call this. */
  progress (): MemberProgress[] {
    const progress = [{ member: this.self, endOffset: this.log.durableEndOffset, inSync: true }]
    for (const one of this.#raft?.leading?.progress.values() ?? []) {
      progress.push({ member: one.member, endOffset: one.match, inSync: one.syncStatus.isInSync })
    }
    return progress
  }

  /** Returns the in-sync voters, the leader included. Only the leader may call this. */
  inSync (): MemberId[] {
    return this.progress().filter(({ member, inSync }) => inSync && this.configuration.voters.includes(member)).map((
      { member }
    ) => member)
  }

  /**
   * Whether the voters other than `member` are a majority that has caught up, can vote, and has answered the given
   * round of {@link readIndex}. Only the leader may call this.
   *
   * Of two voters, the leader has all that is committed, but commits wait for the copy. Only internal logs accept that.
   */
  canSpare (member: MemberId, round: number): boolean {
    const isPair = this.#options.isInternal === true && this.configuration.voters.length === 2 &&
      !isJoint(this.configuration)
    return hasQuorum(this.configuration, voter => {
      const follower = this.#raft!.leading!.progress.get(voter)
      if (follower === undefined) return voter === this.self
      return (voter !== member || isPair) && follower.readRound >= round && follower.whole &&
        follower.syncStatus.isCaughtUp
    })
  }

  /** Whether this replica leads but could not commit new appends, because too many voters lag. */
  get isStuck (): boolean {
    return this.#raft?.leading?.isStuck(this.inSyncSet.lagTicksMax) === true
  }

  /**
   * Where the entries of earlier terms end, if this replica leads but cannot commit in its own term, as on full disks.
   * They include all that are committed, and perhaps some that never will be.
   */
  get uncommittableEnd (): Offset | undefined {
    return !this.established && (this.cannotStore || this.isStuck) ? this.#raft?.leading?.termStart : undefined
  }

  /**
   * Returns how far the log is both committed and safely on the disks of at least `replicasMin` voters. If the group
   * has fewer voters than that, all of them are required. The returned offset is exclusive.
   */
  acknowledgedEnd (replicasMin: number): Offset {
    const { voters } = this.configuration
    const wanted = Math.min(replicasMin, voters.length)
    if (wanted <= (voters.length >> 1) + 1) return this.highWatermark
    const ends = this.progress().filter(({ member }) => voters.includes(member)).map(({ endOffset }) => endOffset).sort(
      (a, b) => b - a
    )
    return Math.min(this.highWatermark, ends[wanted - 1] ?? 0) as Offset
  }

  /** Whether the replica could move to another thread without an election. */
  get isSteady (): boolean {
    return this.#raft !== undefined && isSteady(this.#raft) && !this.hasLogLoss && this.#isBetweenSteps()
  }

  get hasWritesInFlight (): boolean {
    return this.log.unflushedBytes > 0 || (this.#raft !== undefined && hasWritesInFlight(this.#raft))
  }

  /** Returns the {@link ReplicaOptions.handover} for the replica's next start. It must handle no more messages. */
  exportState (): RaftHandover | undefined {
    return this.#raft && handoverOf(this.#raft)
  }

  /** Checks Raft and the log too. */
  checkInvariants (): void {
    const { log } = this
    log.checkInvariants()
    this.#raft?.checkInvariants()
    this.repair.checkInvariants()
    this.linger.checkInvariants(this.#raft?.leading)
    // A reset drops the conflicting entries beyond its offset some time before it reports its end.
    const keptEnd = Math.min(this.#durableEnd, this.#resetTo?.offset ?? Infinity)
    assert(keptEnd <= log.durableEndOffset, 'the log holds what Raft was told is durable')
    if (log.rejection !== undefined) return
    assert(this.#resetTo === undefined, 'a log that is being reset accepts no appends')
    assert(log.highWatermark === this.highWatermark, 'the log knows what Raft has committed')
  }

  // ---- commands

  /** Starts the replica as a follower, unless it was handed over. Even a former leader must then win a new term. */
  start (out: Outbox): void {
    const { handover } = this.#options
    this.#ownProgress.start()
    if (handover === undefined) return this.#votes.read(out)
    this.#out = out
    this.#votes.wasRead()
    this.#begin(handover, false)
    this.#settle()
  }

  /**
   * Appends a batch in the leader's term. The batches of an event loop turn are written together at its end.
   * @param isLent  whether the batch is written after this `receive`, and stays unchanged; see {@link Log.append}
   * @returns the offset after the batch. The batch is committed once the high watermark reaches it.
   */
  append (batch: Uint8Array, out: Outbox, isLent = false): Offset {
    assert(this.#raft?.leading?.isSealed !== true, 'nothing is appended to a sealed log')
    this.log.append(batch, this.term, lastOffsetDeltaOf(batch, 0), maxTimestampOf(batch, 0), isLent ? out : undefined)
    this.#raft?.leading?.grew(batch.length)
    if (!this.#isTurnEnding) out.turnEnd()
    return this.log.logEndOffset
  }

  /** Announces that 'turn-end' follows in the same call of the actor, so that appends need not ask for another. */
  expectTurnEnd (): void {
    this.#isTurnEnding = true
  }

  /** Restarts the actor with an empty log, and without its vote. The old files stay until it has caught up. */
  discardLog (reason: string, out: Outbox): void {
    this.#logLoss.discard(reason, out)
  }

  /** Sets the desired membership. Whenever this replica leads, it changes the group step by step to match it. */
  setTarget (target: Target, out: Outbox): void {
    this.#out = out
    this.#target = target
    this.#announcedTerm = 0
    if (this.#raft !== undefined) this.#raft.intendedMembers = target.voters
    this.#settle()
  }

  /**
   * Tells the replica who the voters are, according to up-to-date metadata. Pass an empty list if that is uncertain or
   * changing. A replica that knows it is one of two voters may vote for the other even after losing part of its log.
   */
  setCertainVoters (voters: readonly MemberId[]): void {
    this.#isOnlyCopy = voters.length === 1 && voters[0] === this.self
    this.#otherOfTwo = voters.length === 2 && voters.includes(this.self)
      ? voters.find(voter => voter !== this.self)!
      : noMember
    if (this.#raft !== undefined) this.#raft.otherOfTwo = this.#otherOfTwo
  }

  /** Whether the group's configuration is committed and equals the desired membership, if one is set. */
  get settled (): boolean {
    return this.#isBetweenSteps() && (this.#target === undefined || isReached(this.#target, this.configuration))
  }

  /** Whether no step of a membership change is in flight. A learner may still be copying the log. */
  #isBetweenSteps (): boolean {
    return !isJoint(this.configuration) && this.state.configurations.isCommitted(this.highWatermark)
  }

  /**
   * Starts a leadership transfer to another voter.
   * @returns false if the transfer is not possible or this replica does not lead
   */
  transfer (to: MemberId, out: Outbox): boolean {
    this.#out = out
    const begun = this.#raft?.leading?.transfer(to) ?? false
    this.#settle()
    return begun
  }

  /** Starts an election at once, as if the unreachable leader of `term` had asked this replica to take over. */
  takeLead (term: Term, out: Outbox): void {
    this.#out = out
    if (this.#raft !== undefined && this.term === term && this.leader !== noMember) {
      this.#raft.step({ kind: 'timeout-now', from: this.leader, to: this.self, term })
    }
    this.#settle()
  }

  /**
   * Records that the batch at `offset` cannot be read from the files. After the second failure the replica reports the
   * damage, and a leader tries to transfer leadership.
   * @param name  identifies the unreadable data, so that each other replica is offered leadership only once for it
   */
  cannotRead (offset: Offset, out: Outbox, name: string): void {
    this.#out = out
    if (this.#raft === undefined) return
    this.#damage.readNamed(name, offset, this.#raft)
    this.#settle()
  }

  /**
   * Asks the followers to confirm that this replica still leads (Raft's ReadIndex). Only the leader may call this.
   * @returns a round number; leadership is confirmed once {@link confirmedRound} reaches it
   */
  readIndex (out: Outbox): number {
    this.#out = out
    // The heartbeats wake all followers anyway, and a backup may read its cut from any of them.
    this.linger.flush(this.#raft!)
    const leading = this.#raft!.leading!
    // A leader that has not committed yet can still learn whether it leads; see `uncommittableEnd`.
    if (leading.readIndex() === undefined) {
      leading.readRound++
      for (const member of leading.progress.keys()) leading.remind(member)
    }
    this.#settle()
    return leading.readRound
  }

  /** The number of the latest leadership check ({@link readIndex}) that a majority has confirmed. Leader only. */
  get confirmedRound (): number {
    return this.#raft!.leading!.confirmedRound
  }

  /**
   * Handles a message for Raft or the log. The high watermark, role and term may have changed when it returns.
   * @returns the resulting log event, or 'none'
   * @throws the disk's error if the log cannot continue, so that the actor restarts and recovers from its files
   */
  receive (message: ReplicaMessage, out: Outbox): LogEvent {
    this.#out = out
    const event = this.#handle(message)
    this.#settle()
    return event
  }

  /** Wakes the followers before a move. If the replica cannot open again, only their timers will notice. */
  leaving (out: Outbox): void {
    this.#isLeaving = true
    if (this.role === 'leader' && this.established) this.readIndex(out)
  }

  /** Gives up the lead. The broker stays up and the restart may fail for ever, so followers would never notice. */
  crashed (out: Outbox): void {
    this.#out = out
    this.#raft?.leading?.stepAside()
  }

  /**
   * @param owned  whether to save a snapshot of the state derived from the log. That state must then match the log's
   *   end; see {@link Log.close}
   */
  async close (owned: boolean): Promise<void> {
    this.#catchUp.close()
    this.#ownProgress.close()
    const repaired = this.repair.close()
    let snapshot: Uint8Array | undefined
    try {
      if (owned && this.log.damage.replayedAt === undefined) snapshot = this.state.snapshot()
    } finally {
      // Close the log even if the snapshot fails. If it stayed open, reopening it would replay a journal that is still
      // being written.
      await this.log.close(snapshot).finally(async () => await repaired)
    }
  }

  // ---- events

  #handle (message: ReplicaMessage): LogEvent {
    switch (message.kind) {
      case 'turn-end':
        this.#isTurnEnding = false
        this.log.flush(this.#out)
        this.#raft?.appended()
        return 'none'
      case 'raft-tick':
        this.#catchUp.tick(this.#raft!)
        this.#ownProgress.tick(this.#raft!)
        this.#ticker.fire(this.#raft!, this.#out)
        return 'none'
      case 'gathering-due':
        this.linger.flush(this.#raft!)
        return 'none'
      case 'raft-in':
        this.#step(message as RaftIn)
        return 'none'
      case 'peer-status':
        this.#earlyStatuses?.set(message.member, message.up)
        this.#raft?.peerStatus(message.member, message.up, message.wasFalseAlarm)
        if (!message.up) this.linger.avoid(message.member)
        return 'none'
      case 'entries-loaded':
        this.#reads.loaded(this.#raft!, message as EntriesLoaded)
        return 'none'
      case 'credit-granted':
        this.#catchUp.granted(this.#raft)
        return 'none'
      case 'vote-read':
        if (this.#votes.wasRead()) this.#begin(message, message.isUnsure)
        return 'none'
      case 'vote-saved': {
        const { term, vote } = message as VoteSaved
        if (this.#votes.wasSaved(message as VoteSaved, this.#out)) this.#raft!.persisted(term, vote)
        return 'none'
      }
      case 'votes-again':
        this.#votes.again(this.#out)
        return 'none'
      case 'amnesia-over':
      case 'note-again':
      case 'log-diverged':
        this.#logLoss.handle(message as LogLossMessage, this.#out)
        return 'none'
      case 'undeliverable':
        this.#votes.failed((message as Undeliverable).correlation, this.#out)
        return 'none'
      default:
        return this.#logMoved(message as LogMessage)
    }
  }

  #begin ({ term, vote }: Pick<VoteRead, 'term' | 'vote'>, isUnsure: boolean): void {
    const { log, state } = this
    const { handover, lostEnd } = this.#options
    const known = Math.max(term, log.lastTerm) as Term
    this.#durableEnd = log.durableEndOffset
    const alone = this.electsItself
    // If the log is lost later, the saved term must cover all that was acknowledged. An only voter saves its next one.
    if (known > term && !alone) this.#votes.save({ term: known, vote: noMember }, this.#out)
    // If its saved vote may be lost, the replica waits before it votes again, unless the group is new (term 0).
    const logLoss = this.#options.logLoss ?? (isUnsure && known > 0 ? 'maybe' : undefined)
    const raft = this.#raft = new Raft({
      self: this.self,
      log: new ReplicaLog(log, state.appliedEnd === undefined),
      io: this.#io,
      configurations: state.configurations,
      term: known,
      vote: known === term ? vote : noMember,
      // Everything in a single voter's recovered log is committed.
      highWatermark: handover?.highWatermark ?? (alone ? log.durableEndOffset : log.highWatermark),
      timing: this.#options.timing,
      limits: this.#options.limits,
      inSync: this.inSyncSet,
      logLoss: alone ? undefined : logLoss,
      lostEnd: isUnsure ? undefined : lostEnd && { ...lostEnd, lastTerm: lostEnd.lastTerm ?? known },
      ...this.#options.intendedMembers === undefined ? {} : { intendedMembers: this.#options.intendedMembers }
    })
    raft.otherOfTwo = this.#otherOfTwo
    for (const [member, up] of this.#earlyStatuses ?? []) raft.peerStatus(member, up)
    this.#earlyStatuses = undefined
    if (handover !== undefined) raft.resume(handover)
    else if (alone) raft.campaign()
    // The preferred leader of a new group, and the previous leader, need not wait for an election timeout.
    else if (vote === this.self || (known === 0 && state.configurations.current.voters[0] === this.self)) {
      raft.campaignSoon()
    }
  }

  #step ({ message }: RaftIn): void {
    if (message.to !== this.self || this.#raft === undefined) return
    if (message.kind === 'entries-appended' && !message.rejected && message.term === this.term) {
      this.#catchUp.arrived(message.from, message.offset)
    }
    if (message.kind === 'append-entries' && message.endOffset > message.offset) {
      const batches = joined(message.batches)
      if (!isSound(batches, message)) return this.#damage.dropped(message)
      this.#raft.step(message.batches.length === 1 ? message : { ...message, batches: [batches] })
    } else this.#raft.step(message)
    if (message.kind === 'append-entries') this.#ownProgress.appended(message, this.#raft)
  }

  #logMoved (message: LogMessage): LogEvent {
    const event = this.log.handle(message, this.#out)
    switch (event) {
      case 'durable':
        this.#durableEnd = this.log.durableEndOffset
        this.#raft?.durable()
        break
      case 'cut':
        this.#resetTo = undefined // any reset in progress has failed
        assert(this.log.durableEndOffset >= this.#durableEnd, 'a disk failure cuts no acknowledged entry')
        this.#wasCut()
        break
      case 'truncated':
        this.#wasCut()
        break
      case 'ready':
        // The log accepts writes again. A membership change could not be written while it rejected them, so have the
        // desired membership passed to the Raft leader once more.
        this.#announcedTerm = 0
        if (this.#raft?.isOnlyVoter === true) this.#raft.campaign()
        break
      case 'broken':
        throw this.log.failure ?? new Error('the log is broken')
    }
    return event
  }

  /** Updates the derived state and Raft after the log was truncated, or reset to the leader's start. */
  #wasCut (): void {
    const raft = this.#raft
    const { logEndOffset } = this.log
    const state = this.#resetTo?.states
    this.#durableEnd = this.log.durableEndOffset
    this.#resetTo = undefined
    if (state !== undefined) this.state.restore(state)
    this.#owner.truncated(logEndOffset)
    if (raft === undefined) this.state.configurations.truncate(logEndOffset)
    else raft.cut()
    if (state !== undefined) raft?.wasReset()
  }

  /**
   * Runs after every event. It clears the stored record of lost writes once Raft has caught up, advances the log's high
   * watermark, gives a leader the membership that the controller wants, and schedules a tick if one is needed.
   */
  #settle (): void {
    const raft = this.#raft
    if (raft === undefined) return
    if (this.#isOnlyCopy && continueAlone(raft, this.#options)) this.#mustLogTarget = true
    this.#isOnlyCopy = false
    this.linger.settle(raft)
    this.#catchUp.settle(raft)
    this.#ownProgress.settle(raft)
    if (this.hasLogLoss && !raft.hasLogLoss) this.#logLoss.end(this.#out)
    if (raft.highWatermark > this.log.highWatermark) this.log.advanceHighWatermark(raft.highWatermark)
    // When this replica stops leading, forget a requested membership change that has no version number (`generation`),
    // because the next leader may be asked for a different one.
    if (raft.leading === undefined && this.#target?.generation === undefined) this.#target = undefined
    if (raft.leading !== undefined && this.#target !== undefined && this.#announcedTerm !== raft.term) {
      this.#announcedTerm = raft.term
      raft.leading.setTarget(this.#mustLogTarget ? { ...this.#target, settled: false } : this.#target)
    }
    this.#ticker.schedule(raft, this.#options, this.linger, this.#out)
  }

  // ---- the I/O that the Raft state machine asks for

  #makeIo (): RaftIo {
    return {
      links: this.#options.links,
      send: message => {
        this.#out.tell<RaftOut>(this.#options.peers, { kind: 'raft-out', group: this.group, message })
        if (message.kind !== 'append-entries' || message.batches.length === 0) return
        const receiptRequest = this.#catchUp.sent(this.#raft!, message)
        if (receiptRequest !== undefined) this.#io.send(receiptRequest)
      },
      isThrottled: to => this.#catchUp.waits(to) === true,
      holds: to => this.#catchUp.waits(to) === undefined && this.linger.holds(to, this.#raft!, this.#out),
      admit: (to, memoryBytes) => this.#catchUp.admit(this.#raft!, to, memoryBytes, this.#out),
      persist: (term, vote) => {
        if (vote === this.self) this.#options.onElection()
        this.#votes.save({ term, vote }, this.#out)
      },
      compactionGeneration: offset => this.#compactionGenerations.at(offset, this.term),
      accepts: generation => this.#accepts(generation),
      append: (batches, from) => this.#appendEntries(batches[0]!, from),
      appendLeaderChange: () => this.#appendControl(leaderChangeBatch(this.self, this.configuration.voters)),
      appendConfiguration: configuration => {
        const offset = this.#appendControl(configurationBatch(configuration))
        this.log.syncAppended()
        return offset
      },
      truncate: end => this.log.truncate(end, this.#out),
      diverged: offset => this.#logLoss.diverge(offset, this.#out),
      load: (to, offset, endOffset, bytesMax) =>
        this.#out.effect(this.#reads.load(this.#raft!, to, offset, endOffset, bytesMax)),
      snapshot: () => {
        const offset = this.state.appliedEnd ?? this.log.firstOffset
        assert(offset >= this.log.firstOffset, 'the owner has applied all deleted entries')
        return { offset, state: this.state.snapshot(offset, Math.min(offset, this.log.visibleStart) as Offset) }
      },
      reset: (offset, previousTerm, state) => {
        const states = this.state.adopt(state)
        this.#resetTo = { offset, states }
        this.log.restart({ offset, previousTerm, states, visibleStart: visibleStartIn(states) }, this.#out)
      },
      isUnfit: this.#options.isUnfit,
      maySeal: this.#options.maySeal,
      isClosing: () => this.#isLeaving,
      mayLeave: () => this.mayLeave(),
      avoidsLeadership: () => this.state.isStopped || this.avoidsLeadership(),
      isLogLossMarked: () => this.#logLoss.isMarked,
      random: () => this.#options.random.next()
    }
  }

  #appendControl (batch: Uint8Array): Offset {
    return this.append(batch, this.#out) - 1 as Offset
  }

  #accepts (generation: CompactionGeneration | undefined): boolean {
    const verdict = this.#compactionGenerations.judge(generation, this.#out)
    if (verdict === 'discard-log') {
      this.#logLoss.discard(
        `the log ends at offset ${this.log.logEndOffset}, and the leader's copy of the rest was compacted differently`,
        this.#out
      )
    }
    return verdict === 'append'
  }

  /**
   * Appends the leader's batches at and after `from`, which have already been validated. A gap batch, which stands for
   * offsets that compaction removed, is shortened if it straddles `from`.
   */
  #appendEntries (batches: Uint8Array, from: Offset): void {
    for (let at = 0; at < batches.length;) {
      const end = at + batchBytesOf(batches, at)
      if (baseOffsetOf(batches, at) >= from) this.#appendEntry(batches.subarray(at, end))
      else if (nextOffsetOf(batches, at) > from) this.#appendEntry(trimGap(batches, at, from))
      at = end
    }
    this.#out.turnEnd()
  }

  #appendEntry (batch: Uint8Array): void {
    const { log } = this
    assert(baseOffsetOf(batch, 0) === log.logEndOffset, 'a replicated batch keeps its offsets')
    log.append(batch, leaderEpochOf(batch, 0) as Term, lastOffsetDeltaOf(batch, 0), maxTimestampOf(batch, 0))
    if (this.state.apply(batch)) {
      // Always sync a membership change to disk. A member that lost it in a power failure could wait for the vote of a
      // replica that has been removed.
      log.syncAppended()
      this.#raft!.configured()
    }
    if (allowsRemoval(hiddenTypeOf(batch, 0))) log.syncAppended()
    this.#owner.appended(batch)
  }
}
