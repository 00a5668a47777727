/**
 * The leader of a group for one term. It replicates its log, tracks the followers' progress, commits, sends heartbeats,
 * transfers leadership and changes the membership. It sends entries to followers in parallel with its own disk write.
 */
import { assert } from '../../base/assert.ts'
import type { MemberId, Offset, Term } from '../../base/ids.ts'
import { hasQuorum, isJoint, membersOf, noMember } from './configuration.ts'
import { backstopTicks, HeartbeatTimer } from './heartbeat-timer.ts'
import { Membership, type Target } from './membership.ts'
import type { AppendEntries, EntriesAppended, HeartbeatResponse } from './messages.ts'
import { Progress } from './progress.ts'
import { highWatermark } from './quorum.ts'
import type { Member } from './member.ts'
import type { LeaderStart } from './options.ts'
import { couldLead, Transfer } from './transfer.ts'

/**
 * The number of consecutive idle heartbeats after which a group goes to sleep, which stops its heartbeats and timers.
 */
const idleHeartbeats = 3
/** A leader with a full disk offers leadership to another voter once in this many election timeouts. */
const offerTimeouts = 4
/** A leader on an unfit broker has this many election timeouts for an orderly transfer. */
const unfitTimeouts = 6

export class Leader {
  readonly #raft: Member
  readonly #progress = new Map<MemberId, Progress>()
  readonly #membership: Membership
  readonly #transfer: Transfer
  /** The first offset of this leader's term. */
  readonly termStart: Offset
  /** Whether the log was sealed in the previous term, so that this leader needs no entry; see {@link Transfer}. */
  readonly hasInherited: boolean
  #unfitTicks = 0
  #ticks = 0
  #idle = 0
  /** The log's end offset at the previous step; see {@link stepTicks}. */
  #endAtStep = 0
  /** The number of the latest heartbeat round that confirms leadership for a read (Raft's ReadIndex). */
  readRound: number

  readonly #durableEnd = (member: MemberId): Offset =>
    member === this.#raft.self ? this.#raft.log.durableEnd : this.#progress.get(member)!.match

  constructor (raft: Member, start: Partial<LeaderStart> = {}) {
    this.#raft = raft
    this.termStart = start.termStart ?? raft.log.endOffset
    this.readRound = start.readRound ?? 0
    this.hasInherited = start.hasInherited ?? false
    this.#membership = new Membership(raft, this)
    this.#transfer = new Transfer(raft, this)
  }

  begin (): void {
    this.#syncProgress()
    if (this.hasInherited) this.#raft.advanceHighWatermark(this.termStart)
    this.#openTerm()
    this.replicate()
    this.advance()
  }

  /**
   * Appends a batch that marks the start of this term. Raft can commit log entries from earlier terms only by
   * committing one from the current term. An empty or inherited log needs no such batch, and neither does the only
   * member, which needs no quorum. A sole voter's learners do: their log loss ends only with a commit of this term.
   * @returns whether a batch was appended
   */
  #openTerm (): boolean {
    const { log, io } = this.#raft
    if (log.endOffset > this.termStart || !log.writable || this.hasInherited) return false
    if (this.termStart > 0 && this.#progress.size > 0) {
      io.appendLeaderChange()
      return true
    }
    return false
  }

  /** The progress of every other member of the group. */
  get progress (): ReadonlyMap<MemberId, Progress> {
    return this.#progress
  }

  /** Whether this leader has committed a log entry in its own term. If so, it also knows of all earlier commits. */
  get hasCommitted (): boolean {
    return this.#raft.highWatermark > this.termStart
  }

  get established (): boolean {
    return this.hasCommitted || this.hasInherited || this.#raft.isOnlyVoter || this.termStart === 0
  }

  /** The target of a leadership transfer in progress. The leader appends nothing meanwhile. */
  get transferee (): MemberId {
    return this.#transfer.target
  }

  /** Whether this leader has promised to append nothing more in its term. */
  get isSealed (): boolean {
    return this.#transfer.sealedEnd !== undefined
  }

  /** Whether no majority is left without the voters that have lagged for `ticksMax` ticks, say due to full disks. */
  isStuck (ticksMax: number): boolean {
    return !hasQuorum(
      this.#raft.configurations.current,
      member => member === this.#raft.self || this.#progress.get(member)!.syncStatus.behindTicks < ticksMax
    )
  }

  checkInvariants (): void {
    const { self, term, log, configurations } = this.#raft
    assert(log.endOffset >= this.termStart, 'a leader keeps its log')
    assert(log.endOffset === this.termStart || log.lastTerm === term, 'a leader appends in its own term')
    this.#transfer.checkInvariants()
    const others = membersOf(configurations.current).filter(member => member !== self)
    assert(others.length === this.#progress.size, 'the leader tracks only members')
    for (const member of others) {
      const progress = this.#progress.get(member)
      assert(progress !== undefined, 'the leader tracks every other member')
      assert(Math.max(progress.match, progress.next) <= log.endOffset, "a follower's position is in the leader's log")
      assert(progress.readRound <= this.readRound, 'a follower confirms only rounds that have begun')
      progress.checkInvariants()
    }
  }

  // ---- clock

  tick (): void {
    const { heartbeatTicks, electionTicks, checkQuorum } = this.#raft.timing
    this.#ticks++
    for (const { timer } of this.#progress.values()) if (timer !== undefined) timer.silentTicks++
    if (this.#mustResign()) return this.stepAside()
    this.#recoverFromFullDisk()
    if (this.#ticks % electionTicks === 0 && !this.established) this.#commitUnanimous()
    this.#transfer.tick()
    if (this.#raft.leading !== this) return
    if (this.#ticks % electionTicks === 0 && checkQuorum && !this.#checkQuorum()) {
      if (!this.#membership.turnBack()) this.#raft.becomeFollower(this.#raft.term, noMember)
      return
    }
    const usesTimers = this.#raft.io.links?.allRely === true
    const { stepTicks } = this
    if (this.#ticks % stepTicks !== 0) return
    const isDone = usesTimers && this.#checkDone()
    if (usesTimers && !isDone) { for (const one of this.#progress.values()) this.#stepHeartbeatTimer(one, stepTicks) }
    if (this.#ticks % heartbeatTicks !== 0 && !isDone) return
    for (const { syncStatus } of this.#progress.values()) syncStatus.passed(heartbeatTicks)
    this.#membership.converge()
    // The membership change may have made this leader step down.
    if (this.#raft.leading !== this) return
    this.#idle = this.#canSleep() ? this.#idle + 1 : 0
    // An idle leader stops sending heartbeats. But a leader that is cut off from the network looks idle too, so first
    // require a fresh response from every live follower, unless the links would report the cut.
    if (this.#idle <= 1 && !usesTimers) { for (const progress of this.#progress.values()) progress.heard = false }
    if (isDone || (this.#idle >= idleHeartbeats && this.#isHeard())) this.#sleep()
    else if (!usesTimers) this.#heartbeats(false)
  }

  /**
   * How often the leader decides about heartbeats and sleep. The less often it does, the more likely the next append
   * carries the high watermark. Only the consumers of followers wait for that.
   */
  get stepTicks (): number {
    const { io: { links }, timing } = this.#raft
    return links?.allRely === true && !links.hasFollowerReads ? timing.heartbeatTicks : 1
  }

  /** Whether a follower's broker is back, but the follower has not responded yet. */
  get awaitsReturn (): boolean {
    for (const { member, down } of this.#progress.values()) if (down && !this.#raft.isDown(member)) return true
    return false
  }

  /** Asks such followers again, without waking the group. It is a backstop, as they normally look for the leader. */
  callReturning (): void {
    for (const one of this.#progress.values()) {
      if (one.down && !this.#raft.isDown(one.member)) this.#heartbeat(one, false)
    }
  }

  #sleep (): void {
    this.#heartbeats(true)
    for (const { timer, syncStatus } of this.#progress.values()) {
      if (timer !== undefined) timer.silentTicks = 0
      syncStatus.slept()
    }
    this.#idle = 0
    this.#raft.sleep()
  }

  /**
   * Whether a group that relies on the links can sleep at once, after a step without appends. The announcement of sleep
   * is then the only heartbeat that a write costs, since it carries the high watermark and has no response.
   */
  #checkDone (): boolean {
    const { endOffset } = this.#raft.log
    if (endOffset !== this.#endAtStep) {
      this.#endAtStep = endOffset
      this.#idle = 0
      return false
    }
    for (const progress of this.#progress.values()) {
      // Only a response lets a follower join the in-sync set, so one that has everything is asked again.
      const { syncStatus, match, member } = progress
      if (!syncStatus.isInSync && match === endOffset && !this.#raft.isDown(member)) progress.heard = false
    }
    for (const { down, heard, whole } of this.#progress.values()) if (!down && !(heard && whole)) return false
    return this.#canSleep()
  }

  /** Sends a heartbeat if the follower needs one at this step. */
  #stepHeartbeatTimer (progress: Progress, ticks: number): void {
    const { timing, io, highWatermark, configurations } = this.#raft
    const { member, state, match, next, heard, readRound, down, whole } = progress
    const isWaiting = state !== 'replicate' || match < next || !heard || readRound < this.readRound
    const usableMark = Math.min(highWatermark, match) as Offset
    // Held batches put off the announcement of sleep, which will carry the high watermark soon enough.
    let need = progress.timer!.step(ticks, timing, isWaiting && !down, this.#isHolding() ? 0 as Offset : usableMark)
    if (this.#ticks % timing.heartbeatTicks === 0 && state === 'replicate' && !down) {
      // These followers keep their short election timer; see `Raft.reliesOnLinks`.
      const isSettled = configurations.offset < usableMark && !isJoint(configurations.current)
      if (!whole || !isSettled) need = 'due'
      // Nothing is in flight after a throttle or a failed read, so no response would resume the replication.
      this.#send(progress)
    }
    if (need === 'due' || (need === 'retry' && io.links!.mayRetry(member))) this.#heartbeat(progress, false)
  }

  #isHolding (): boolean {
    for (const { isHeld } of this.#progress.values()) if (isHeld) return true
    return false
  }

  /** Handles a pre-vote from a follower, which shows that it does not know of this leader. */
  remind (member: MemberId): void {
    const progress = this.#progress.get(member)
    if (progress === undefined) return
    this.#raft.wake()
    if (progress.timer === undefined) return
    progress.heard = false
    progress.timer.restartRetries()
    this.#heartbeat(progress, false)
  }

  /**
   * Handles a full disk on the leader. While the log is not writable, periodically asks another voter to take over.
   * Once the log is writable again, appends this term's first log entry if that is still missing.
   */
  #recoverFromFullDisk (): void {
    const { log, timing } = this.#raft
    if (!log.writable) {
      if (this.#ticks % (offerTimeouts * timing.electionTicks) === 0) this.#transfer.offer()
    } else if (this.#openTerm()) this.replicate()
  }

  /**
   * Whether an unfit leader has failed to transfer, although the others can elect a leader without it. A transfer never
   * ends if its target lacks entries that only the stalled disk has.
   */
  #mustResign (): boolean {
    const { self, io, timing, configurations } = this.#raft
    this.#unfitTicks = io.isUnfit?.(self) === true ? this.#unfitTicks + 1 : 0
    return this.#unfitTicks > unfitTimeouts * timing.electionTicks && hasQuorum(configurations.current, member => {
      const progress = this.#progress.get(member)
      return progress?.whole === true && couldLead(progress, this.#raft)
    })
  }

  #checkQuorum (): boolean {
    const { self, configurations, timing } = this.#raft
    const reached = hasQuorum(configurations.current, member => {
      if (member === self) return true
      const { active, timer } = this.#progress.get(member)!
      return active || (timer !== undefined && !this.#raft.isDown(member) && timer.silentTicks < backstopTicks(timing))
    })
    for (const progress of this.#progress.values()) progress.active = false
    return reached
  }

  /** Whether the whole log is committed and durable on every live member, with no other work in progress. */
  #canSleep (): boolean {
    const { log, highWatermark } = this.#raft
    const end = log.endOffset
    if (
      highWatermark !== end || log.durableEnd !== end || !log.writable || this.transferee !== noMember ||
      !this.#membership.settled || this.#raft.io.isClosing?.() === true
    ) return false
    for (const { down, state, match, readRound } of this.#progress.values()) {
      if (!down && (state !== 'replicate' || match !== end || readRound !== this.readRound)) return false
    }
    return this.#hasLiveQuorum()
  }

  #hasLiveQuorum (): boolean {
    const { self, configurations } = this.#raft
    return hasQuorum(configurations.current, member => member === self || !this.#progress.get(member)!.down)
  }

  #isHeard (): boolean {
    for (const { down, heard } of this.#progress.values()) if (!down && !heard) return false
    return true
  }

  #heartbeats (quiesce: boolean): void {
    for (const progress of this.#progress.values()) this.#heartbeat(progress, quiesce)
  }

  #heartbeat ({ member, match, next, state, timer }: Progress, quiesce: boolean): void {
    const { self, term, log } = this.#raft
    const highWatermark = Math.min(this.#raft.highWatermark, match) as Offset
    timer?.sentHeartbeat(highWatermark)
    this.#raft.send({
      kind: 'heartbeat',
      from: self,
      to: member,
      term,
      highWatermark,
      sentEnd: state === 'replicate' ? next : 0 as Offset,
      readRound: this.readRound,
      // Only an up-to-date follower may stop its election timer. One that is down and behind needs the timer, which
      // makes it contact the leader when it returns.
      quiesce: quiesce && state === 'replicate' && match === log.endOffset
    })
  }

  // ---- replication

  /** Notes the size of an appended batch. */
  grew (bytes: number): void {
    if (this.#progress.size === 0) return
    for (const { inflights, syncStatus } of this.#progress.values()) {
      if (syncStatus.isInSync) inflights.backlogBytes += bytes
    }
  }

  replicate (): void {
    for (const progress of this.#progress.values()) this.#send(progress)
  }

  #send (progress: Progress): void {
    const { log, limits, io } = this.#raft
    progress.isHeld = false
    if (progress.loading) return
    if (progress.state !== 'replicate') {
      if (!progress.isProbeInFlight) this.#probe(progress)
      return
    }
    while (progress.next < log.endOffset && !progress.inflights.full) {
      const offset = progress.next
      const entryTerm = log.termAt(offset)
      if (offset < log.startOffset || entryTerm === undefined) {
        progress.becomeProbe(offset)
        this.#probe(progress)
        return
      }
      if (io.isThrottled?.(progress.member) === true) return
      progress.isHeld = io.holds?.(progress.member) === true
      if (progress.isHeld) return
      const end = Math.min(log.epochEnd(entryTerm)!.endOffset, log.endOffset) as Offset
      let entries = log.entries(offset, end, limits.messageBytesMax)
      const bytesMax = io.admit?.(progress.member, entries?.bytes) ?? limits.messageBytesMax
      if (bytesMax === 0) return
      if (entries !== undefined && entries.bytes > bytesMax) entries = log.entries(offset, end, bytesMax)
      if (entries === undefined) {
        progress.loading = true
        io.load(progress.member, offset, end, bytesMax)
        return
      }
      this.#sendEntries(progress, entryTerm, entries.endOffset, entries.pieces, entries.bytes)
    }
  }

  #sendEntries (
    progress: Progress,
    entryTerm: Term,
    endOffset: Offset,
    batches: readonly Uint8Array[],
    bytes: number
  ): void {
    const { self, term, highWatermark, io } = this.#raft
    const offset = progress.next
    progress.inflights.add(endOffset, bytes)
    progress.next = endOffset
    progress.timer?.sentAppend(highWatermark)
    const message: AppendEntries = {
      kind: 'append-entries',
      from: self,
      to: progress.member,
      term,
      offset,
      previousTerm: this.#termBefore(offset),
      endOffset,
      entryTerm,
      highWatermark,
      batches
    }
    const edition = io.compactionGeneration(offset)
    this.#sendAppend(edition === undefined ? message : { ...message, edition })
  }

  /**
   * Probes whether the logs match at the follower's `next` offset. If that offset lies below the leader's log start,
   * the follower is told to reset its log to a snapshot instead.
   */
  #probe (progress: Progress): void {
    const { self, term, log, io, highWatermark } = this.#raft
    progress.isProbeInFlight = true
    if (progress.state !== 'reset' && progress.next >= log.startOffset) {
      return this.#sendEmptyAppend(progress.member, progress.next)
    }
    const { offset, state } = io.snapshot()
    progress.becomeReset(offset)
    this.#raft.send({
      kind: 'reset-log',
      from: self,
      to: progress.member,
      term,
      offset,
      previousTerm: this.#termBefore(offset),
      highWatermark,
      state
    })
  }

  /** Checks that the follower's log matches up to `offset`. If so, the reply says how much of that log is durable. */
  #sendEmptyAppend (to: MemberId, offset: Offset): void {
    const { self: from, term, highWatermark } = this.#raft
    this.#sendAppend({
      kind: 'append-entries',
      from,
      to,
      term,
      offset,
      previousTerm: this.#termBefore(offset),
      endOffset: offset,
      entryTerm: 0 as Term,
      highWatermark,
      batches: []
    })
  }

  #sendAppend (message: AppendEntries): void {
    this.#raft.send(this.hasInherited && !this.hasCommitted ? { ...message, isEstablished: true } : message)
  }

  #termBefore (offset: Offset): Term {
    return offset === 0 ? 0 as Term : this.#raft.log.termAt(offset - 1 as Offset) ?? 0 as Term
  }

  loaded (to: MemberId, offset: Offset, endOffset: Offset, pieces: readonly Uint8Array[] | undefined): void {
    const progress = this.#progress.get(to)
    if (progress === undefined || !progress.loading) return
    progress.loading = false
    // Send nothing if the follower's position changed during the read. A failed read is retried at the next heartbeat.
    if (progress.state !== 'replicate' || progress.next !== offset || pieces === undefined) return
    const entryTerm = offset < this.#raft.log.startOffset ? undefined : this.#raft.log.termAt(offset)
    if (entryTerm !== undefined && !progress.inflights.full) {
      this.#sendEntries(progress, entryTerm, endOffset, pieces, pieces.reduce((sum, piece) => sum + piece.length, 0))
    }
    this.#send(progress)
  }

  // ---- responses from followers

  step (message: EntriesAppended | HeartbeatResponse): void {
    const progress = this.#progress.get(message.from)
    if (progress === undefined) return // no longer a member
    progress.active = true
    progress.down = false
    if (progress.timer !== undefined) this.#noteResponse(progress, progress.timer, message)
    if (message.kind === 'heartbeat-response') this.#onHeartbeatResponse(progress, message)
    else if (message.rejected) this.#rejected(progress, message)
    else this.#accepted(progress, message)
  }

  #noteResponse (progress: Progress, timer: HeartbeatTimer, message: EntriesAppended | HeartbeatResponse): void {
    timer.silentTicks = 0
    progress.heard = true
    if (message.kind === 'heartbeat-response') {
      if (message.readRound > progress.readRound) timer.restartRetries()
    } else if (progress.readRound === this.readRound && !message.rejected && message.endOffset > progress.match) {
      // An acknowledgement does not confirm a read, so it must not put off the heartbeat that would.
      timer.progressed()
    }
  }

  #onHeartbeatResponse (progress: Progress, message: HeartbeatResponse): void {
    // Only the heartbeats that were sent after the probing began have no `sentEnd`.
    if (progress.state === 'probe' && message.sentEnd === 0) progress.syncStatus.ignoredProbe()
    // If the follower was sent a snapshot to replace its log, send an empty append to see whether that worked. Only a
    // rejection makes the leader resend the snapshot. A follower that is not done, or has a full disk, stays silent.
    if (progress.state === 'reset') this.#sendEmptyAppend(progress.member, progress.next)
    else progress.isProbeInFlight = false
    progress.heard = true
    if (message.readRound > progress.readRound) progress.readRound = message.readRound
    // Log entries sent before the heartbeat should have arrived by now. If the follower lacks any, resend them.
    const lost = progress.state === 'replicate' && !progress.loading && message.sentEnd > 0 &&
      message.endOffset < message.sentEnd && progress.next >= message.sentEnd
    if (lost) progress.becomeProbe(Math.max(progress.match, message.endOffset) as Offset)
    // The follower has all entries but acknowledged nothing for a whole heartbeat interval. Either its disk is slow or
    // the acknowledgement was lost.
    const isUnacknowledged = progress.match === progress.matchBefore && progress.match < message.sentEnd
    // Only an append tells a restarted follower that it has caught up, and with an empty log no probe is sent to it.
    const isUnprobed = !progress.isPresent && progress.next === this.#raft.log.startOffset
    // Also send an empty append to a follower that may have lost log entries. The append gives the follower the high
    // watermark, and the response tells the leader whether the follower has recovered.
    if (!lost && progress.state === 'replicate' && (isUnacknowledged || isUnprobed || !progress.whole)) {
      this.#sendEmptyAppend(progress.member, message.sentEnd)
    }
    progress.matchBefore = progress.match
    progress.responded(message.endOffset)
    this.#send(progress)
  }

  #accepted (progress: Progress, { endOffset, offset, amnesia }: EntriesAppended): void {
    progress.whole = !amnesia
    const hasAdvanced = progress.holds(endOffset)
    // The follower was told to reset its log, perhaps several times, and this may answer an earlier of those requests.
    // So accept any offset that is still in the leader's log.
    const from = progress.state === 'reset' ? this.#raft.log.startOffset : progress.next
    if (progress.state !== 'replicate' && offset >= from) progress.becomeReplicate(offset)
    // The follower needs a newer snapshot: the leader has deleted the log entries that follow the one it installed.
    else if (progress.state === 'reset' && offset >= progress.next) progress.becomeProbe(offset)
    if (hasAdvanced) progress.syncStatus.advanced()
    progress.responded(endOffset, hasAdvanced && this.established && endOffset >= this.#raft.highWatermark)
    const hasCommitted = hasAdvanced && this.#commit()
    // The acknowledgement may have committed a step of a membership change that removed this leader or this follower.
    if (this.#raft.leading !== this || this.#progress.get(progress.member) !== progress) return
    this.#send(progress)
    if (progress.member === this.transferee) this.#transfer.proceed()
    else if (hasCommitted) this.#transfer.committed()
  }

  #rejected (progress: Progress, { offset, hintTerm, endOffset }: EntriesAppended): void {
    // Ignore a stale rejection, which refers to an offset that the leader has moved on from.
    if (progress.state === 'replicate' ? offset <= progress.match : offset !== progress.next) return
    const { log } = this.#raft
    const own = log.epochEnd(hintTerm)
    // Find where to resume. If both logs contain the follower's `hintTerm`, they match until that term ends in either
    // log. Otherwise they can match only up to the end of the leader's last term before `hintTerm`.
    const common = own === undefined
      ? log.startOffset
      : own.term === hintTerm
      ? Math.min(own.endOffset, endOffset)
      : own.endOffset
    const next = Math.max(0, Math.min(common, offset - 1)) as Offset
    progress.becomeProbe(next)
    this.#send(progress)
  }

  // ---- commit

  /** Recomputes the high watermark after the leader's own durable end has advanced. */
  advance (): void {
    if (this.#commit()) this.#transfer.committed()
  }

  /**
   * Commits the older entries that every member has acknowledged in this term, since whoever leads next has them too
   * (section 5.4.2 of the paper). Full disks cannot store an entry of this term, and may delete only committed ones.
   * Learners count, because an earlier leader may have promoted one in an entry that this log lacks.
   */
  #commitUnanimous (): void {
    const { configurations, highWatermark } = this.#raft
    if (!configurations.isCommitted(highWatermark) || isJoint(configurations.current)) return
    const ends = membersOf(configurations.current).map(this.#durableEnd)
    this.#raft.advanceHighWatermark(Math.min(this.termStart, ...ends) as Offset)
  }

  /** @returns whether the high watermark has advanced */
  #commit (): boolean {
    const raft = this.#raft
    const before = raft.highWatermark
    if (before === raft.log.endOffset) return false
    raft.advanceHighWatermark(highWatermark(raft.configurations.current, this.#durableEnd, this.termStart, before))
    if (raft.highWatermark === before) return false
    this.#membership.converge()
    return true
  }

  /**
   * Starts a round of confirming leadership for a read (Raft's ReadIndex). Once {@link confirmedRound} reaches `round`,
   * the log may be read up to `offset`. Returns undefined while the commits of earlier leaders are not known.
   */
  readIndex (): { readonly round: number, readonly offset: Offset } | undefined {
    if (!this.established) return undefined
    this.#raft.wake()
    this.readRound++
    if (this.#progress.size > 0) this.#heartbeats(false)
    return { round: this.readRound, offset: this.#raft.highWatermark }
  }

  /**
   * Before a read, the leader sends a numbered round of heartbeats to check that it still leads (ReadIndex). This is
   * the newest round that a majority has answered. An answer also counts for all earlier rounds.
   */
  get confirmedRound (): number {
    const { self, configurations } = this.#raft
    for (let round = this.readRound; round > 0; round = this.#roundBefore(round)) {
      if (
        hasQuorum(configurations.current, member => member === self || this.#progress.get(member)!.readRound >= round)
      ) return round
    }
    return 0
  }

  #roundBefore (round: number): number {
    let before = 0
    for (const progress of this.#progress.values()) {
      if (progress.readRound < round && progress.readRound > before) before = progress.readRound
    }
    return before
  }

  // ---- leadership transfer

  /**
   * Transfers leadership to another voter, which is told to start an election as soon as it holds the whole log.
   * @returns false if the transfer is not possible
   */
  transfer (to: MemberId): boolean {
    const progress = this.#progress.get(to)
    if (progress === undefined || !this.#transfer.begin(progress)) return false
    this.#send(progress)
    return true
  }

  /**
   * Transfers leadership to any voter that is caught up.
   * @returns false if there is none
   */
  transferToAny (isWanted = (_: MemberId) => true): boolean {
    return [...this.#progress.values()].some(progress =>
      isWanted(progress.member) && couldLead(progress, this.#raft) && progress.syncStatus.isCaughtUp &&
      this.transfer(progress.member)
    )
  }

  /** Steps down at once, because the leader is no longer a voter or its disk has failed. */
  stepAside (): void {
    this.#transfer.stepAside()
  }

  // ---- membership

  /** Sets the desired membership, which the leader then approaches step by step. */
  setTarget (target: Target): void {
    this.#membership.setTarget(target)
  }

  /** Updates the followers after a configuration was appended or truncated. */
  configured (): void {
    this.#syncProgress()
    this.replicate()
  }

  peerStatus (member: MemberId, up: boolean, wasFalseAlarm: boolean): void {
    const progress = this.#progress.get(member)
    if (progress === undefined) return
    // A broker that has restarted may need a minute to open this replica. If all its groups stayed awake until then,
    // they would slow it down, so the follower counts as down until it responds.
    if (up && progress.down && !wasFalseAlarm && this.#raft.io.links?.allRely === true && this.#hasLiveQuorum()) {
      progress.isProbeInFlight = false
      return this.#heartbeat(progress, false)
    }
    this.#raft.wake()
    progress.down = !up
    if (!up) progress.wentDown()
    if (up) progress.isProbeInFlight = false
    if (progress.timer !== undefined) {
      progress.heard = false
      progress.timer.silentTicks = 0
      // The report may be a false alarm, so the follower gets an election timeout to respond.
      progress.active ||= !up
    }
    this.#send(progress)
  }

  #syncProgress (): void {
    const { self, configurations } = this.#raft
    const members = membersOf(configurations.current)
    for (const member of members) {
      if (member === self || this.#progress.has(member)) continue
      const progress = new Progress(member, this.#raft)
      progress.down = this.#raft.isDown(member)
      if (this.#raft.io.links !== undefined) progress.timer = new HeartbeatTimer()
      this.#progress.set(member, progress)
    }
    for (const member of this.#progress.keys()) if (!members.includes(member)) this.#progress.delete(member)
  }
}
