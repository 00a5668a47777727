/**
 * Coordinates the groups whose partitions the coordinator assigns: consumer groups (KIP-848) and share groups
 * (KIP-932). It responds to a heartbeat once all changes that the response depends on are committed.
 */
import { assert } from '../../../../base/assert.ts'
import type { TopicId } from '../../../../base/ids.ts'
import { type RandomSource, uuidHex } from '../../../../base/prng.ts'
import { ErrorCode } from '../../../../domain/error-code.ts'
import type { BusyKeys } from '../../../../replica/busy-keys.ts'
import type { Outbox } from '../../../../runtime/actor.ts'
import { Deadline, Deadlines } from '../../../../runtime/deadlines.ts'
import { type Budget, Usage } from '../budget.ts'
import type { ClassicGroups } from '../classic-groups.ts'
import type { GroupEntry } from '../group-entry.ts'
import type { GroupTable } from '../group-table.ts'
import { textBytes } from '../member.ts'
import type { GroupRequest, GroupTimer, LeaveGroup, Left, OffsetCommit } from '../messages.ts'
import type { ReplacedMembers } from '../replaced-members.ts'
import { HeldReplies, reject } from '../replies.ts'
import { type AssignedContext, AssignedGroup, type Change, type Outcome } from './assigned-group.ts'
import { MemberEpoch, type RosterMember } from './entries.ts'
import { checkFields, fencedInstance, rejection, unknownMember } from './heartbeat-checks.ts'
import type { AssignedState, GroupMembers, MemberHeartbeat, MemberHeartbeatTaken, Rejection } from './messages.ts'
import { merged } from './partitions.ts'
import { heldBy, ownershipBytes, profileBytes, type Roster } from './roster.ts'
import { assignorOf, type Target } from './target.ts'
import { type TopicCatalog, TopicIndex } from './topic-index.ts'

const groupTimer: GroupTimer = { kind: 'group-timer' }
/** How long the removal of overdue members is put off while the log rejects writes. */
const retryMs = 1000

export interface AssignedGroupsOptions {
  readonly table: GroupTable
  readonly budget: Budget
  readonly busy: BusyKeys<GroupEntry, GroupRequest>
  readonly catalog: TopicCatalog
  readonly random: RandomSource
  readonly wallMs: (now: number) => number
  /** Whether the log accepts entries. */
  readonly canDecide: () => boolean
  readonly classic: Pick<ClassicGroups, 'hasMembers' | 'replaceStatic'>
  readonly replaced: ReplacedMembers
}

export class AssignedGroups {
  readonly #options: AssignedGroupsOptions
  readonly #context: AssignedContext
  readonly #index: TopicIndex
  readonly #deadlines = new Deadlines(groupTimer)
  readonly #slice = new Deadline('', (_, now) => this.#runSlices(now))
  /** The targets that are being computed, in the order in which they get their next slice. */
  readonly #computing = new Set<Target>()
  /** The groups that have members, or whose first member is being committed. */
  readonly #groups = new Map<string, AssignedGroup>()

  constructor (options: AssignedGroupsOptions) {
    this.#options = options
    this.#index = new TopicIndex(options.catalog)
    this.#context = { table: options.table, budget: options.budget, index: this.#index, deadlines: this.#deadlines }
  }

  get memberCount (): number {
    return this.#groups.values().reduce(
      (count, { groupId }) => count + (this.#committed(groupId)?.members.size ?? 0),
      0
    )
  }

  hasMembers (groupId: string): boolean {
    return this.#groups.has(groupId)
  }

  /** Whether no partitions of the group are about to move. */
  isSettled (groupId: string): boolean {
    return (this.#groups.get(groupId)?.target.state ?? 'Stable') === 'Stable'
  }

  led (now: number): void {
    for (const [groupId, { roster, isEmpty }] of this.#options.table.groups) {
      if (roster === undefined || isEmpty) continue
      this.#groups.set(groupId, new AssignedGroup(groupId, roster.type, this.#context, now))
    }
  }

  deposed (out: Outbox): void {
    this.#deadlines.disarm(out)
  }

  /** Sets the timer. Call it after any change. */
  settle (out: Outbox, now: number): void {
    const hasWork = this.#index.isMatching || this.#computing.size > 0
    if (hasWork && this.#slice.dueMs === Infinity) this.#deadlines.set(this.#slice, now + 1)
    this.#deadlines.arm(out, now)
  }

  /** Called when a group's log entries have been committed, before its waiting requests are handled. */
  resume (groupId: string, busyMs: number, now: number): void {
    const group = this.#groups.get(groupId)
    if (group === undefined) return
    group.pace.noteCommit(busyMs, now)
    group.sessions.postpone(busyMs)
    if (group.roster.members.size > 0) return
    this.#groups.delete(groupId)
    this.#computing.delete(group.target)
  }

  passDeadlines (out: Outbox, now: number): void {
    this.#deadlines.fired(now)
    for (let deadline = this.#deadlines.take(now); deadline !== undefined; deadline = this.#deadlines.take(now)) {
      if (deadline === this.#slice) deadline.pass(out, now)
      else if (!this.#options.canDecide()) this.#deadlines.set(deadline, now + retryMs)
      // A busy group sets its deadlines again when it resumes.
      else if (!this.#options.busy.isBusy(deadline.key)) {
        const group = this.#groups.get(deadline.key)!
        const before = group.sessions.overdue(now).map(memberId => group.roster.members.get(memberId)!)
        this.commit(group, { before }, new HeldReplies(), out, now)
      }
    }
  }

  noteFetches (groupId: string, memberIds: readonly string[], now: number): void {
    for (const memberId of memberIds) this.#groups.get(groupId)?.target.standIns.noteFetch(memberId, now)
  }

  forgetTopic (id: TopicId): void {
    for (const { target } of this.#groups.values()) target.forgetTopic(id)
  }

  /** The group may be busy only with the changes of other heartbeats of this turn. */
  heartbeat (received: MemberHeartbeat, out: Outbox, now: number): void {
    const { groupId, type, replyTo } = received
    const needsId = received.memberId === '' && received.epoch === MemberEpoch.Join
    const request = needsId ? { ...received, memberId: uuidHex(this.#options.random) } : received
    const problem = checkFields(request) ?? this.#handleSuccession(request, out, now) ?? this.checkGroup(request)
    if (problem !== undefined) return this.#respond(request, problem, out, now)
    const group = this.#groups.get(groupId) ?? new AssignedGroup(groupId, type, this.#context, now)
    const { change, reply } = group.heartbeat(request, now)
    if (group.target.isComputing) this.#computing.add(group.target)
    if (change === undefined) return this.#respond(request, reply, out, now)
    if (!this.#options.canDecide()) {
      group.abandon(change)
      return reject(request, out)
    }
    const replies = new HeldReplies()
    replies.tell(replyTo, taken(request, reply))
    this.commit(group, change, replies, out, now)
  }

  /** Removes the member whose instance id a classic member has joined with. Returns false if there is none. */
  replaceStatic (groupId: string, instanceId: string, out: Outbox, now: number): boolean {
    const group = this.#groups.get(groupId)
    const member = group?.roster.staticMember(instanceId)
    if (group === undefined || member === undefined) return false
    this.#options.replaced.add(groupId, member.memberId)
    this.commit(group, { before: [member] }, new HeldReplies(), out, now)
    return true
  }

  /** Keeps members of different protocols out of one group, where they would read the same partitions. */
  checkGroup ({ groupId, type, epoch }: MemberHeartbeat): Rejection | undefined {
    const isClassic = this.#options.classic.hasMembers(groupId)
    const group = this.#groups.get(groupId) ?? this.#options.table.groups.get(groupId)
    const present = isClassic ? 'classic' : group?.type ?? type
    if ((present === 'share') !== (type === 'share')) {
      return rejection(ErrorCode.GROUP_ID_NOT_FOUND, `this id belongs to a ${present} group, not to a ${type} group`)
    }
    if (epoch !== MemberEpoch.Join && !this.#groups.has(groupId)) return unknownMember
    const wait = ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
    if (isClassic) return rejection(wait, 'the group still has members that use the classic protocol')
    return this.#index.refresh() ? undefined : rejection(wait, 'the coordinator does not know the topics yet')
  }

  /**
   * Clients commit by name, so a member that still holds a deleted topic would make the group skip the first records
   * of a new topic with that name. Returns the commit with the ids of the topics that the member holds.
   */
  withHeldTopics (commit: OffsetCommit): OffsetCommit {
    const member = this.#groups.get(commit.groupId)?.roster.members.get(commit.memberId)
    if (member === undefined || !this.#index.refresh()) return commit
    const heldIds = new Map(heldBy(member).map(({ id, name }) => [this.#index.byName(name)?.id, id]))
    return { ...commit, topics: commit.topics.map(topic => ({ ...topic, id: heldIds.get(topic.id) ?? topic.id })) }
  }

  /** Removes the members that an administrator names, by instance id or member id. */
  remove ({ groupId, members, replyTo, correlation }: LeaveGroup, out: Outbox, now: number): void {
    const group = this.#groups.get(groupId)!
    const byInstance = new Map(group.roster.members.values().map(member => [member.instanceId, member]))
    const removed = new Set<RosterMember>()
    const rows = members.map(({ memberId, instanceId }) => {
      const member = instanceId === null ? group.roster.members.get(memberId) : byInstance.get(instanceId)
      if (member === undefined) return { memberId, instanceId, errorCode: ErrorCode.UNKNOWN_MEMBER_ID }
      const isFenced = memberId !== '' && memberId !== member.memberId
      if (!isFenced) removed.add(member)
      return { memberId, instanceId, errorCode: isFenced ? ErrorCode.FENCED_INSTANCE_ID : ErrorCode.NONE }
    })
    const left: Left = { kind: 'left', correlation, errorCode: ErrorCode.NONE, members: rows }
    const replies = new HeldReplies()
    replies.tell(replyTo, left)
    this.commit(group, { before: [...removed] }, replies, out, now)
  }

  /** Withholds the replies until the change is committed, because the next coordinator might not know it otherwise. */
  commit (group: AssignedGroup, change: Change, replies: HeldReplies, out: Outbox, now: number): void {
    const { budget, busy, wallMs } = this.#options
    const { groupId } = group
    const added = new Usage()
    added.groups = group.isNew ? 1 : 0
    added.bytes = Math.max(0, bytesOf(change.after) - bytesOf(change.before[0])) + added.groups * textBytes(groupId)
    budget.undecided.change(added, 1)
    this.#groups.set(groupId, group)
    group.follow(change, now)
    busy.decide(
      groupId,
      group.propose(change, wallMs(now)),
      (committed, out) => {
        budget.undecided.change(added, -1)
        if (committed) replies.release(out)
        else replies.reject(out)
      },
      out,
      now
    )
  }

  stateOf (groupId: string, now: number): AssignedState {
    const group = this.#groups.get(groupId)
    if (group === undefined) return 'Empty'
    if (group.target.isDue(now)) group.target.compute([...group.roster.members.values()], now)
    if (group.target.isComputing) this.#computing.add(group.target)
    // Kafka's tools know no other state of a share group with members.
    return group.type === 'share' ? 'Stable' : group.target.state
  }

  describe (groupId: string, { type, epoch, members }: Roster, now: number): GroupMembers {
    const state = this.stateOf(groupId, now)
    const described = Array.from(members.values(), member => ({
      ...member,
      assigned: merged(member.assigned),
      target: merged(this.#groups.get(groupId)!.target.of(member))
    }))
    return { groupId, type, state, epoch, assignor: assignorOf(type, [...members.values()]), members: described }
  }

  /** Returns a topic's entry in {@link Roster.firstCounts}, or undefined if no member subscribes to the topic. */
  firstCount (groupId: string, id: TopicId): number | undefined {
    this.#index.refresh()
    const roster = this.#committed(groupId)
    const isRead = roster?.holdsTopic(id) || roster?.topicsRead().some(name => this.#index.byName(name)?.id === id)
    return isRead ? roster!.firstCounts.get(id) : undefined
  }

  /** @param counted  receives the usage of the groups in memory */
  checkInvariants (counted: Usage): void {
    const { table, busy, classic } = this.#options
    const patterns: string[] = []
    for (const [groupId, group] of this.#groups) {
      group.checkInvariants(busy.isBusy(groupId))
      assert(!classic.hasMembers(groupId), 'the members of a group use one protocol')
      assert(!group.target.isComputing || this.#computing.has(group.target), 'a computation gets its next slice')
      for (const { pattern } of group.roster.members.values()) patterns.push(pattern)
      counted.members += group.roster.members.size
    }
    this.#index.checkInvariants(patterns)
    for (const [groupId, { roster, isEmpty }] of table.groups) {
      assert(roster === undefined || isEmpty || this.#groups.has(groupId), 'a group with members is in memory')
    }
  }

  #committed (groupId: string): Roster | undefined {
    return this.#options.table.groups.get(groupId)?.roster
  }

  /** Lets a joining static member replace its classic predecessor, and rejects a member that was itself replaced. */
  #handleSuccession (request: MemberHeartbeat, out: Outbox, now: number): Rejection | undefined {
    const { groupId, memberId, instanceId, epoch } = request
    const { replaced, classic, canDecide } = this.#options
    if (epoch !== MemberEpoch.Join) return replaced.has(request) ? fencedInstance : undefined
    replaced.delete(groupId, memberId)
    if (instanceId !== null && canDecide()) classic.replaceStatic(groupId, instanceId, out, now)
    return undefined
  }

  /** Responds to a heartbeat that changes nothing. It waits if it could reveal an uncommitted change of another. */
  #respond (request: MemberHeartbeat, reply: Outcome['reply'], out: Outbox, now: number): void {
    const { groupId, memberId, replyTo } = request
    const { busy, canDecide } = this.#options
    const send = (committed: boolean, out: Outbox): void =>
      committed ? out.tell(replyTo, taken(request, reply)) : reject(request, out)
    const isCommitted = !busy.isBusy(groupId) ||
      (reply.errorCode === undefined &&
        this.#groups.get(groupId)!.roster.members.get(memberId) === this.#committed(groupId)?.members.get(memberId))
    if (isCommitted || !canDecide()) send(isCommitted, out)
    else busy.decide(groupId, [], send, out, now)
  }

  #runSlices (now: number): void {
    if (this.#index.isMatching) this.#index.matchSlice()
    const [target] = this.#computing
    if (target === undefined) return
    this.#computing.delete(target)
    target.computeSlice(now)
    if (target.isComputing) this.#computing.add(target)
  }
}

function bytesOf (member: RosterMember | undefined): number {
  return profileBytes(member) + ownershipBytes(member)
}

function taken ({ correlation }: MemberHeartbeat, fields: Outcome['reply']): MemberHeartbeatTaken {
  const defaults = { errorCode: 0, errorMessage: null, memberId: null, epoch: 0, intervalMs: 0, assignment: null }
  return { kind: 'member-heartbeat-taken', correlation, ...defaults, ...fields }
}
