/**
 * One consumer group of the classic protocol.
 *
 * ```
 *              first member                    all have joined, or timeout
 *   Empty ──────────────────▶ PreparingRebalance ───────────────────▶ CompletingRebalance
 *     ▲                          │   ▲      ▲                               │     │ the leader's
 *     └──── no member joined ────┘   │      └── a member joins or leaves ───┘     ▼ assignment
 *                                    └───────── a member joins or leaves ────── Stable
 * ```
 * Each rebalance ends in a new generation, and requests with an older generation are rejected.
 *
 * This state exists only while the coordinator leads. The group produces log entries for the state that must outlive
 * the coordinator. The coordinator then holds back the group's replies, and its new requests, until those entries are
 * committed.
 */
import { assert } from '../../../base/assert.ts'
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import { Deadline, type Deadlines } from '../../../runtime/deadlines.ts'
import { type ReplySink, caller, joined, reject, rejectJoin, rejectSync, synced } from './replies.ts'
import type { Usage } from './budget.ts'
import type { GroupConfig } from './group-config.ts'
import type { GroupChanged, GroupEntry, SavedMember } from './group-entry.ts'
import type { GroupState, Heartbeat, JoinGroup, Joined, LeaveGroup, Left, OffsetCommit, SyncGroup } from './messages.ts'
import { type Caller, Member, noBytes, joinSettingsOf } from './member.ts'
import { Membership } from './membership.ts'
import { subscribedTopics } from './subscription.ts'

/** The state that all groups of a coordinator share. */
export interface GroupContext {
  readonly config: GroupConfig
  readonly usage: Usage
  readonly deadlines: Deadlines
  /** Returns the wall-clock time in milliseconds at the monotonic time `now`. */
  readonly wallMs: (now: number) => number
}

export class Group {
  readonly groupId: string
  readonly members: Membership
  state: GroupState = 'Empty'
  generation = 0
  protocolType: string | null = null
  protocolName: string | null = null
  readonly #config: GroupConfig
  readonly #deadlines: Deadlines
  readonly #wallMs: GroupContext['wallMs']
  #entries: GroupEntry[] = []
  readonly #join: Deadline
  readonly #sync: Deadline
  /** The members that have joined this generation but have not sent SyncGroup yet. */
  readonly #awaitedSyncs = new Set<string>()
  /** How much longer the first rebalance of an empty group may wait for more members. Null at other times. */
  #initialWaitMs: number | null = null
  #newMemberAdded = false

  constructor (groupId: string, { config, usage, deadlines, wallMs }: GroupContext) {
    this.groupId = groupId
    this.#config = config
    this.#deadlines = deadlines
    this.#wallMs = wallMs
    this.members = new Membership(usage)
    this.#join = new Deadline(groupId, (out, now) => this.#endJoining(out, now))
    this.#sync = new Deadline(groupId, (out, now) => this.#endSyncing(out, now))
  }

  /** Whether the group has no members, and no client that was told its member id is still expected to join. */
  get isUnused (): boolean {
    return this.state === 'Empty' && this.members.invited.size === 0
  }

  // --- durable state

  /**
   * Restores the state that an earlier coordinator saved. Every member gets a full session. If there was no assignment
   * yet, all members must rejoin.
   */
  restore ({ generation, protocolType, protocolName, leader, members, assigned }: GroupChanged, now: number): void {
    this.generation = generation
    this.protocolType = protocolType
    this.protocolName = protocolName
    if (members.length === 0) return
    for (const saved of members) {
      const member = this.#newMember(saved)
      member.isNew = false
      member.isRestored = true
      this.members.add(member)
      this.#deadlines.set(member.session, now + member.sessionTimeoutMs)
    }
    this.members.leader = leader
    this.state = assigned ? 'Stable' : 'PreparingRebalance'
    if (!assigned) this.#deadlines.set(this.#join, now + this.members.rebalanceTimeoutMs)
  }

  /** Hands over the group's new log entries. The caller must commit them before it sends the group's replies. */
  takeEntries (): readonly GroupEntry[] {
    const entries = this.#entries
    if (entries.length > 0) this.#entries = []
    return entries
  }

  #save (assigned: boolean, now: number): void {
    const { groupId: id, generation, protocolType, protocolName, members } = this
    this.#entries.push({
      kind: 'group',
      id,
      generation,
      protocolType,
      protocolName,
      leader: members.leader,
      members: Array.from(members, member => member.save()),
      assigned,
      at: this.#wallMs(now)
    })
  }

  /**
   * Extends all deadlines by the time for which the group was paused waiting for a commit. Heartbeats were queued
   * during that time, so members could otherwise expire through no fault of their own.
   */
  postpone (byMs: number): void {
    const sessions = Array.from(this.members, ({ session }) => session)
    for (const deadline of [this.#join, this.#sync, ...sessions, ...this.members.invited.values()]) {
      if (deadline.dueMs !== Infinity) this.#deadlines.set(deadline, deadline.dueMs + byMs)
    }
  }

  /** Rejects all waiting joins and syncs, so that their clients retry at the next coordinator. */
  abandon (out: ReplySink): void {
    for (const { joining, syncing } of this.members) {
      if (joining !== null) reject(joining, out)
      if (syncing !== null) reject(syncing, out)
    }
  }

  /** Releases the deadlines and the counted resources of a stable or empty group, in which no request waits. */
  dissolve (): void {
    for (const memberId of this.members.invited.keys()) this.#removeInvited(memberId)
    for (const member of this.members) {
      this.#deadlines.clear(member.session)
      this.members.remove(member)
    }
    this.#deadlines.clear(this.#sync)
  }

  // --- joining

  /** Replies to the join now, or when its rebalance is complete. A new member gets the id `newMemberId`. */
  join (request: JoinGroup, newMemberId: string, out: ReplySink, now: number): void {
    if (!this.#supports(request)) rejectJoin(request, request.memberId, ErrorCode.INCONSISTENT_GROUP_PROTOCOL, out)
    else if (request.memberId !== '') this.#joinKnown(request, out, now)
    else this.#joinNew(request, newMemberId, out, now)
  }

  #supports (request: JoinGroup): boolean {
    if (request.protocolType === '' || request.protocols.length === 0) return false
    if (this.members.size === 0) return true
    const present = this.members.presentOf(request)
    return request.protocolType === this.protocolType &&
      request.protocols.some(({ name }) => this.members.isCommon(name, present))
  }

  #joinNew (request: JoinGroup, memberId: string, out: ReplySink, now: number): void {
    const holder = request.instanceId === null ? undefined : this.members.staticMemberId(request.instanceId)
    if (holder !== undefined) this.#replaceStatic(request, this.members.get(holder)!, memberId, out, now)
    else if (request.instanceId === null && request.memberIdRequired) this.#addInvited(request, memberId, out, now)
    else this.#add(request, memberId, out, now)
  }

  #addInvited (request: JoinGroup, memberId: string, out: ReplySink, now: number): void {
    if (this.members.invited.size >= this.#config.membersMax) {
      return rejectJoin(request, '', ErrorCode.GROUP_MAX_SIZE_REACHED, out)
    }
    const { sessionTimeoutMs } = request
    const awaitedMs = Math.min(this.#config.newcomerAwaitedMs, sessionTimeoutMs)
    const deadline = new Deadline(this.groupId, (out, now) => {
      if (this.members.stopAwaiting(memberId)) this.#deadlines.set(deadline, now + sessionTimeoutMs - awaitedMs)
      else this.members.removeInvited(memberId)
      this.#maybeComplete(out, now)
    })
    this.#deadlines.set(deadline, now + awaitedMs)
    this.members.addInvited(memberId, deadline)
    rejectJoin(request, memberId, ErrorCode.MEMBER_ID_REQUIRED, out)
  }

  #add (request: JoinGroup, memberId: string, out: ReplySink, now: number): void {
    if (this.members.size >= this.#config.membersMax) {
      rejectJoin(request, '', ErrorCode.GROUP_MAX_SIZE_REACHED, out)
      // A rebalance may have waited only for this client.
      return this.#maybeComplete(out, now)
    }
    const member = this.#newMember(described(memberId, request))
    member.joining = caller(request)
    if (this.members.size === 0) this.protocolType = request.protocolType
    this.members.add(member)
    if (this.#initialWaitMs !== null) this.#newMemberAdded = true
    this.#deadlines.set(member.session, now + this.#config.newMemberJoinTimeoutMs)
    this.#rebalance(out, now)
  }

  #newMember (saved: SavedMember): Member {
    return new Member(saved, new Deadline(this.groupId, (out, now) => this.#endSession(saved.memberId, out, now)))
  }

  #removeInvited (memberId: string): boolean {
    const deadline = this.members.removeInvited(memberId)
    if (deadline !== undefined) this.#deadlines.clear(deadline)
    return deadline !== undefined
  }

  #joinKnown (request: JoinGroup, out: ReplySink, now: number): void {
    const { memberId } = request
    if (request.instanceId === null && this.#removeInvited(memberId)) return this.#add(request, memberId, out, now)
    const rejection = this.members.check(memberId, request.instanceId)
    if (rejection !== ErrorCode.NONE) return rejectJoin(request, memberId, rejection, out)
    const member = this.members.get(memberId)!
    // A member that rejoins with unchanged metadata has missed a response, or was told of the rebalance twice, so it
    // gets the current generation again. The exception is the leader of a stable group, which rejoins to trigger a
    // rebalance because it saw something that changes the assignment.
    const isRepeat = member.matches(request) &&
      (this.state === 'CompletingRebalance' || (this.state === 'Stable' && this.members.leader !== memberId))
    if (isRepeat) {
      this.#respondToJoin(member, caller(request), out)
      this.#renew(member, now)
    } else {
      this.#rejoin(member, request, out)
      this.#rebalance(out, now)
    }
  }

  /**
   * Handles the restart of a static member, which is a consumer with a fixed instance id. It takes over its old place
   * under a new member id, and any process that still uses the old id is rejected.
   */
  #replaceStatic (request: JoinGroup, old: Member, memberId: string, out: ReplySink, now: number): void {
    const oldLeader = this.members.leader
    const member = this.#newMember({ ...described(memberId, request), assignment: old.assignment })
    member.isNew = false // It inherits a running session, so the join timeout of new members does not apply.
    this.#dismiss(old, ErrorCode.FENCED_INSTANCE_ID, out)
    this.members.replace(old, member)
    if (this.#awaitedSyncs.delete(old.memberId)) this.#awaitedSyncs.add(memberId)
    this.#renew(member, now)
    if (
      this.state !== 'Stable' || this.members.selectProtocol() !== this.protocolName ||
      this.#readsOtherTopics(member, old)
    ) {
      member.joining = caller(request)
      return this.#rebalance(out, now)
    }
    this.#save(true, now)
    // No rebalance is needed, so the restarted member must not compute a new assignment, even if it leads the group.
    // Before JoinGroup version 9 it cannot be told so, and gets the old leader id so that it acts as a follower.
    const isLeader = this.members.leader === memberId
    out.tell(
      request.replyTo,
      joined(request, {
        ...this.#generationFor(member),
        leader: request.canSkipAssignment ? this.members.leader : oldLeader,
        skipAssignment: request.canSkipAssignment && isLeader,
        members: request.canSkipAssignment && isLeader ? this.members.roster(this.protocolName!) : []
      })
    )
  }

  /** Whether a restarted member subscribes to different topics. Ignores other metadata, which any restart may alter. */
  #readsOtherTopics (member: Member, old: Member): boolean {
    if (this.protocolType !== 'consumer') return false
    const [topics, before] = [member, old].map(({ protocols }) => subscribedTopics(protocols.get(this.protocolName!)!))
    return topics != null && before != null && topics.symmetricDifference(before).size > 0
  }

  #rejoin (member: Member, request: JoinGroup, out: ReplySink): void {
    // The client has abandoned an earlier JoinGroup of this member, but every request must get a reply.
    if (member.joining !== null) rejectJoin(member.joining, member.memberId, ErrorCode.REBALANCE_IN_PROGRESS, out)
    this.members.change(member, () => member.update(joinSettingsOf(request)))
    member.joining = caller(request)
  }

  #respondToJoin (member: Member, to: Caller, out: ReplySink): void {
    const isLeader = this.members.leader === member.memberId
    out.tell(
      to.replyTo,
      joined(to, {
        ...this.#generationFor(member),
        leader: this.members.leader,
        members: isLeader ? this.members.roster(this.protocolName!) : []
      })
    )
  }

  #generationFor (member: Member): Pick<Joined, 'memberId' | 'generation' | 'protocolType' | 'protocolName'> {
    return {
      memberId: member.memberId,
      generation: this.generation,
      protocolType: this.protocolType,
      protocolName: this.protocolName
    }
  }

  // --- rebalancing

  /** Starts a rebalance, or completes the current one if all members have joined. */
  #rebalance (out: ReplySink, now: number): void {
    if (this.state === 'PreparingRebalance') return this.#maybeComplete(out, now)
    if (this.state === 'CompletingRebalance') this.#respondToSyncs(ErrorCode.REBALANCE_IN_PROGRESS, out, now)
    this.#deadlines.clear(this.#sync)
    this.#awaitedSyncs.clear()
    const wasEmpty = this.state === 'Empty'
    this.state = 'PreparingRebalance'
    if (wasEmpty) this.#waitForFirstMembers(out, now)
    else if (this.members.haveAllJoined) this.#complete(out, now)
    else this.#deadlines.set(this.#join, now + this.members.rebalanceTimeoutMs)
  }

  #waitForFirstMembers (out: ReplySink, now: number): void {
    const delayMs = this.#config.initialRebalanceDelayMs
    if (delayMs === 0) return this.#complete(out, now)
    this.#initialWaitMs = Math.max(this.members.rebalanceTimeoutMs - delayMs, 0)
    this.#newMemberAdded = false
    this.#deadlines.set(this.#join, now + delayMs)
  }

  /**
   * Completes the rebalance if all members have joined. The first rebalance of an empty group waits for its full
   * delay, unless its members have left again: tools would take the group for one that is in use.
   */
  #maybeComplete (out: ReplySink, now: number): void {
    const isGathering = this.#initialWaitMs !== null && this.members.size > 0
    if (this.state === 'PreparingRebalance' && !isGathering && this.members.haveAllJoined) this.#complete(out, now)
  }

  /**
   * Called when the time for members to join is up. A group that was empty waits a little longer if new members are
   * still arriving. Otherwise the rebalance completes without the late members.
   */
  #endJoining (out: ReplySink, now: number): void {
    assert(this.state === 'PreparingRebalance', 'only a rebalance has a join deadline')
    if (this.#newMemberAdded && this.#initialWaitMs !== null && this.#initialWaitMs > 0) {
      const delayMs = Math.min(this.#config.initialRebalanceDelayMs, this.#initialWaitMs)
      this.#newMemberAdded = false
      this.#initialWaitMs -= delayMs
      this.#deadlines.set(this.#join, now + delayMs)
    } else {
      this.#complete(out, now)
    }
  }

  /**
   * Starts the next generation with the members that have joined, and removes the dynamic members that have not. A
   * static member that has not joined stays in the group until its session expires.
   */
  #complete (out: ReplySink, now: number): void {
    this.#initialWaitMs = null
    this.#deadlines.clear(this.#join)
    for (const member of [...this.members]) {
      if (member.joining === null && member.instanceId === null) this.#remove(member, out)
    }
    if (this.members.size > 0 && !this.members.electJoiningLeader()) {
      return this.#deadlines.set(this.#join, now + Math.max(this.members.rebalanceTimeoutMs, 1))
    }
    this.generation = this.generation === 0x7fffffff ? 1 : this.generation + 1
    if (this.members.size === 0) return this.#becomeEmpty(now)
    this.state = 'CompletingRebalance'
    this.protocolName = this.members.selectProtocol()
    for (const member of this.members) {
      this.members.change(member, () => {
        member.assignment = noBytes
      })
      // A static member (one with an instance id) stays in the group until its session expires, even if it has not
      // rejoined. In that case there is no JoinGroup to answer, and no SyncGroup to wait for.
      if (member.joining === null) continue
      this.#awaitedSyncs.add(member.memberId)
      this.#respondToJoin(member, member.joining, out)
      member.joining = null
      member.isNew = false
      this.#renew(member, now)
    }
    this.#deadlines.set(this.#sync, now + this.members.rebalanceTimeoutMs)
    this.#save(false, now)
  }

  #becomeEmpty (now: number): void {
    this.state = 'Empty'
    this.protocolName = null
    this.#save(false, now)
  }

  // --- the assignment

  sync (request: SyncGroup, out: ReplySink, now: number): void {
    const rejection = this.members.check(request.memberId, request.instanceId) || this.#checkGeneration(request)
    if (rejection !== ErrorCode.NONE) return rejectSync(request, rejection, out)
    const member = this.members.get(request.memberId)!
    if (this.state === 'PreparingRebalance') return rejectSync(request, ErrorCode.REBALANCE_IN_PROGRESS, out)
    if (this.#awaitedSyncs.delete(member.memberId) && this.#awaitedSyncs.size === 0) this.#deadlines.clear(this.#sync)
    if (member.syncing !== null) rejectSync(member.syncing, ErrorCode.REBALANCE_IN_PROGRESS, out)
    member.syncing = caller(request)
    if (this.state === 'CompletingRebalance') {
      if (this.members.leader !== member.memberId) return
      this.#assign(request)
      this.state = 'Stable'
    }
    this.#respondToSyncs(ErrorCode.NONE, out, now)
  }

  #checkGeneration (request: SyncGroup): number {
    const { generation, protocolType, protocolName } = request
    if (generation !== this.generation) return ErrorCode.ILLEGAL_GENERATION
    const isConsistent = (protocolType === null || protocolType === this.protocolType) &&
      (protocolName === null || protocolName === this.protocolName)
    return isConsistent ? ErrorCode.NONE : ErrorCode.INCONSISTENT_GROUP_PROTOCOL
  }

  #assign (request: SyncGroup): void {
    const assignments: Array<readonly [string, Uint8Array]> = []
    for (const { memberId, assignment } of request.assignments) {
      const member = this.members.get(memberId)
      if (member === undefined) continue
      const copy = new Uint8Array(assignment)
      this.members.change(member, () => {
        member.assignment = copy
      })
      assignments.push([memberId, copy])
    }
    this.#entries.push({ kind: 'assigned', id: this.groupId, generation: this.generation, assignments })
  }

  /**
   * Replies to all members that are waiting for their assignment, and restarts their sessions, which were suspended
   * meanwhile.
   */
  #respondToSyncs (errorCode: number, out: ReplySink, now: number): void {
    for (const member of this.members) {
      if (member.syncing === null) continue
      const { protocolType, protocolName } = this
      if (errorCode !== ErrorCode.NONE) rejectSync(member.syncing, errorCode, out)
      else {
        out.tell(
          member.syncing.replyTo,
          synced(member.syncing, { protocolType, protocolName, assignment: member.assignment })
        )
      }
      member.syncing = null
      this.#renew(member, now)
    }
  }

  /** Removes the members that did not send SyncGroup in time and rebalances, so a silent leader blocks nobody. */
  #endSyncing (out: ReplySink, now: number): void {
    assert(this.#awaitedSyncs.size > 0, 'the sync deadline goes with the last member it waits for')
    for (const memberId of [...this.#awaitedSyncs]) this.#remove(this.members.get(memberId)!, out)
    this.#rebalance(out, now)
  }

  // --- heartbeats and leaving

  /** Handles a member's heartbeat, which renews its session if valid. Returns the error code for the response. */
  heartbeat ({ memberId, instanceId, generation }: Heartbeat, now: number): number {
    const rejection = this.members.check(memberId, instanceId)
    if (rejection !== ErrorCode.NONE) return rejection
    if (generation !== this.generation) return ErrorCode.ILLEGAL_GENERATION
    this.#keepSession(memberId, now)
    return this.state === 'PreparingRebalance' ? ErrorCode.REBALANCE_IN_PROGRESS : ErrorCode.NONE
  }

  #keepSession (memberId: string, now: number): void {
    const member = this.members.get(memberId)
    if (member !== undefined && !member.isNew) this.#renew(member, now)
  }

  /**
   * After a whole session without a response from the previous coordinator, librdkafka repeats its last commit, and
   * then joins under a new id. That join waits until the old id expires. So if a commit is the first sign of a restored
   * member, it only ensures time for a heartbeat, of which clients send at least three per session.
   */
  #keepSessionForCommit (member: Member, now: number): void {
    if (!member.isRestored) return this.#keepSession(member.memberId, now)
    member.isRestored = false
    this.#deadlines.set(member.session, Math.max(member.session.dueMs, now + Math.ceil(member.sessionTimeoutMs / 3)))
  }

  #renew (member: Member, now: number): void {
    member.isRestored = false
    this.#deadlines.set(member.session, now + member.sessionTimeoutMs)
  }

  #endSession (memberId: string, out: ReplySink, now: number): void {
    const member = this.members.get(memberId)
    if (member === undefined || member.isHeld) return
    this.#remove(member, out)
    this.#rebalance(out, now)
  }

  leave ({ members }: LeaveGroup, out: ReplySink, now: number): Left['members'] {
    let mustRebalance = false
    const replies = members.map(({ memberId, instanceId }) => {
      const respond = (errorCode: number): Left['members'][number] => ({ memberId, instanceId, errorCode })
      if (this.#removeInvited(memberId)) return respond(ErrorCode.NONE)
      // An administrator removes a static member by its instance id, without knowing its member id.
      const name = memberId === '' && instanceId !== null ? this.members.staticMemberId(instanceId) ?? '' : memberId
      const rejection = this.members.check(name, instanceId)
      if (rejection !== ErrorCode.NONE) return respond(rejection)
      this.#remove(this.members.get(name)!, out)
      mustRebalance = true
      return respond(ErrorCode.NONE)
    })
    if (mustRebalance) this.#rebalance(out, now)
    else this.#maybeComplete(out, now)
    return replies
  }

  /** Removes a static member whose successor uses the consumer protocol. */
  fence (memberId: string, out: ReplySink, now: number): void {
    const member = this.members.get(memberId)!
    this.#dismiss(member, ErrorCode.FENCED_INSTANCE_ID, out)
    this.members.remove(member)
    this.#rebalance(out, now)
  }

  #remove (member: Member, out: ReplySink): void {
    this.#dismiss(member, ErrorCode.UNKNOWN_MEMBER_ID, out)
    this.members.remove(member)
  }

  /** Rejects the member's waiting requests, and cancels its session deadline. */
  #dismiss (member: Member, errorCode: number, out: ReplySink): void {
    if (member.joining !== null) {
      rejectJoin(member.joining, errorCode === ErrorCode.UNKNOWN_MEMBER_ID ? '' : member.memberId, errorCode, out)
    }
    if (member.syncing !== null) rejectSync(member.syncing, errorCode, out)
    member.joining = null
    member.syncing = null
    this.#deadlines.clear(member.session)
  }

  // --- offsets

  /**
   * Returns the error code that rejects an offset commit, or 0 if the commit is allowed. A commit renews the member's
   * session.
   * @param isTransactional  whether the commit is part of a transaction, in which case older producers do not name a
   *   member
   */
  checkCommit (
    { memberId, instanceId, generation }: Pick<OffsetCommit, 'memberId' | 'instanceId' | 'generation'>,
    now: number,
    isTransactional = false
  ): number {
    const isAnonymous = isTransactional && memberId === '' && instanceId === null
    if ((this.state === 'Empty' || isAnonymous) && generation < 0) return ErrorCode.NONE
    const rejection = this.members.check(memberId, instanceId)
    if (rejection !== ErrorCode.NONE) return rejection
    if (generation !== this.generation) return ErrorCode.ILLEGAL_GENERATION
    // The member has rejoined but has not received its new partitions yet, so these offsets are for its old ones.
    // Reject them, except in a transaction, because a producer treats REBALANCE_IN_PROGRESS as fatal. The exception is
    // safe: the partitions' next owner has yet to fetch their offsets, and that fetch waits until the transaction has
    // ended.
    if (this.state === 'CompletingRebalance' && !isTransactional) return ErrorCode.REBALANCE_IN_PROGRESS
    this.#keepSessionForCommit(this.members.get(memberId)!, now)
    return ErrorCode.NONE
  }

  /** Whether a member subscribes to this topic. A subscription that cannot be parsed counts as including it. */
  isSubscribed (topic: string): boolean {
    if (this.protocolType !== 'consumer') return false
    for (const { protocols } of this.members) {
      const metadata = this.protocolName === null ? undefined : protocols.get(this.protocolName)
      if (metadata === undefined || subscribedTopics(metadata)?.has(topic) !== false) return true
    }
    return false
  }

  // --- invariants

  /** @param isBusy  whether the group waits for a commit, so that its deadlines may be suspended */
  checkInvariants (isBusy: boolean): void {
    const { state, members } = this
    const isRunning = ({ dueMs, place }: Deadline): boolean => isBusy ? dueMs !== Infinity : place >= 0
    const isPreparing = state === 'PreparingRebalance'
    assert(this.#entries.length === 0, 'the coordinator takes the entries after each step')
    assert(isPreparing || (state === 'Empty') === (members.size === 0), 'a group without members is empty')
    assert(isRunning(this.#join) === isPreparing, 'a rebalance has a deadline for joins')
    assert(isRunning(this.#sync) === (this.#awaitedSyncs.size > 0), 'awaited syncs have a deadline')
    assert(isPreparing || this.#initialWaitMs === null, 'the initial wait ends with the first rebalance')
    assert(!isPreparing || this.#initialWaitMs !== null || !members.haveAllJoined, 'a rebalance waits for a member')
    assert(this.#awaitedSyncs.values().every(id => !isPreparing && members.get(id) !== undefined), 'members sync')
    assert(members.invited.values().every(isRunning), 'an invitation has a deadline')
    for (const { session, isHeld, isNew, joining, syncing, protocols } of members) {
      assert(isHeld || isRunning(session), 'a session runs unless its member waits for a response')
      assert(joining === null ? !isNew : isPreparing, 'a join waits for a rebalance')
      assert(syncing === null || state === 'CompletingRebalance', 'a sync waits for the assignment')
      assert(isPreparing || protocols.has(this.protocolName!), "each member supports the generation's protocol")
    }
  }
}

function described (memberId: string, request: JoinGroup): SavedMember {
  const { instanceId, clientId, clientHost } = request
  return { memberId, instanceId, clientId, clientHost, ...joinSettingsOf(request), assignment: noBytes }
}
