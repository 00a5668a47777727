/**
 * Coordinates the groups of the classic protocol while they have members. It checks their requests against the limits
 * of the coordinator, and withholds a {@link Group}'s replies until its log entries are committed.
 */
import { assert } from '../../../base/assert.ts'
import type { RandomSource } from '../../../base/prng.ts'
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import type { BusyKeys } from '../../../replication/replica/busy-keys.ts'
import type { Outbox } from '../../../runtime/actor.ts'
import type { Deadline, Deadlines } from '../../../runtime/deadlines.ts'
import type { Budget, Usage } from './budget.ts'
import type { GroupEntry } from './group-entry.ts'
import type { GroupTable } from './group-table.ts'
import { Group, type GroupContext } from './group.ts'
import { joinBytes, newMemberId, objectBytes, textBytes } from './member.ts'
import type { GroupRequest, Heartbeat, JoinGroup, LeaveGroup, Left, SyncGroup } from './messages.ts'
import type { ReplacedMembers } from './replaced-members.ts'
import { HeldReplies, rejectSync, type ReplySink, respond } from './replies.ts'
import { routineBytes } from '../memory-gate.ts'

export interface ClassicGroupsOptions {
  readonly table: GroupTable
  readonly budget: Budget
  readonly busy: BusyKeys<GroupEntry, GroupRequest>
  readonly deadlines: Deadlines
  readonly random: RandomSource
  readonly replaced: ReplacedMembers
  readonly wallMs: (now: number) => number
}

type Part = 'joinBytes' | 'assignmentBytes'

/**
 * A classic group that has members, or clients that were told their member id and are about to join. All other classic
 * groups exist only in the table of committed state.
 */
interface LiveGroup {
  readonly group: Group
  /** True until the group's first commit to the log. Until then, `Budget.live` counts it toward the group limit. */
  isUnsaved: boolean
  /** The bytes that the group currently counts against the memory limit, on top of the size of its committed state. */
  countedBytes: number
  /** The largest sizes that the group has had. A rebalance may always regain them, even if memory is short. */
  readonly peaks: Record<Part, number>
}

export class ClassicGroups {
  readonly #table: GroupTable
  readonly #budget: Budget
  readonly #busy: BusyKeys<GroupEntry, GroupRequest>
  readonly #random: RandomSource
  readonly #replaced: ReplacedMembers
  readonly #context: GroupContext
  readonly #live = new Map<string, LiveGroup>()

  constructor ({ table, budget, busy, deadlines, random, replaced, wallMs }: ClassicGroupsOptions) {
    this.#table = table
    this.#budget = budget
    this.#busy = busy
    this.#random = random
    this.#replaced = replaced
    this.#context = { config: budget.config, usage: budget.live, deadlines, wallMs }
  }

  get memberCount (): number {
    return this.#live.values().reduce((count, { group }) => count + group.members.size, 0)
  }
  get groupIds (): Iterable<string> {
    return this.#live.keys()
  }

  has (groupId: string): boolean {
    return this.#live.has(groupId)
  }

  get (groupId: string): Group | undefined {
    return this.#live.get(groupId)?.group
  }

  /** Whether the group has members, or clients that were told their member id and are about to join. */
  hasMembers (groupId: string): boolean {
    return this.get(groupId)?.isUnused === false
  }

  /** Takes over a group from the table, if it has classic members there and is not in memory yet. */
  restore (groupId: string, now: number): void {
    const saved = this.#table.groups.get(groupId)
    if (saved?.type === 'classic' && !saved.isEmpty && !this.has(groupId)) this.#open(groupId, now)
  }

  deposed (out: Outbox): void {
    for (const { group } of this.#live.values()) group.abandon(out)
  }

  /** Called when a group's log entries have been committed, before its waiting requests are handled. */
  resume (groupId: string, busyMs: number): void {
    const live = this.#live.get(groupId)
    if (live === undefined) return
    if (live.isUnsaved && this.#table.groups.has(groupId)) {
      this.#budget.live.groups--
      live.isUnsaved = false
    }
    this.#count(live)
    live.group.postpone(busyMs)
  }

  /** Handles a group's deadline. A group that waits for a commit is skipped, and sets it again when it resumes. */
  pass (deadline: Deadline, out: Outbox, now: number): void {
    if (this.#busy.isBusy(deadline.key)) return
    this.#step(this.#live.get(deadline.key)!, replies => deadline.pass(replies, now), out, now)
  }

  /**
   * Drops the in-memory state of a group that has no members and no pending requests. Its committed state, if any,
   * remains in the table.
   */
  dropUnused (groupId: string): void {
    if (this.get(groupId)?.isUnused && !this.#busy.isBusy(groupId) && !this.#busy.isAwaited(groupId)) this.drop(groupId)
  }

  /** Drops the in-memory state of a group that is empty, or whose members now belong to a consumer group. */
  drop (groupId: string): void {
    const live = this.#live.get(groupId)
    if (live === undefined) return
    live.group.dissolve()
    this.#live.delete(groupId)
    this.#budget.live.bytes -= live.countedBytes
    if (live.isUnsaved) this.#budget.live.groups--
  }

  /** @param counted  receives the usage of the groups in memory */
  checkInvariants (counted: Usage): void {
    for (const [groupId, { group, isUnsaved, countedBytes }] of this.#live) {
      const isBusy = this.#busy.isBusy(groupId)
      group.checkInvariants(isBusy)
      group.members.checkInvariants(counted)
      counted.groups += Number(isUnsaved)
      counted.bytes += countedBytes
      if (isBusy) continue
      assert(!group.isUnused, 'an unused group is dropped from memory')
      if (group.state !== 'Stable' && group.state !== 'CompletingRebalance') continue
      const saved = this.#table.groups.get(groupId)?.changed
      assert(saved?.generation === group.generation && !isUnsaved, "an idle group's generation is committed")
      assert(saved.assigned === (group.state === 'Stable'), 'a group is stable once its assignment is committed')
      assert(
        saved.members.length === group.members.size && saved.members.every(({ memberId, assignment }) => {
          const member = group.members.get(memberId)
          return member !== undefined && Buffer.compare(member.assignment, assignment) === 0
        }),
        'an idle generation has its committed members and assignments'
      )
    }
    for (const [groupId, { type, isEmpty }] of this.#table.groups) {
      assert(type !== 'classic' || isEmpty || this.has(groupId), 'a group with members is in memory')
    }
  }

  // --- requests of members

  /** Returns the error code that rejects a join whatever members the group has, or 0. */
  checkRequest (request: JoinGroup): number {
    const { groupId, sessionTimeoutMs } = request
    if (groupId === '') return ErrorCode.INVALID_GROUP_ID
    if (this.#table.groups.get(groupId)?.type === 'share') return ErrorCode.INCONSISTENT_GROUP_PROTOCOL
    if (this.#replaced.has(request)) return ErrorCode.FENCED_INSTANCE_ID
    const { sessionTimeoutMinMs, sessionTimeoutMaxMs } = this.#budget.config
    const isAllowed = sessionTimeoutMs >= sessionTimeoutMinMs && sessionTimeoutMs <= sessionTimeoutMaxMs
    return isAllowed ? ErrorCode.NONE : ErrorCode.INVALID_SESSION_TIMEOUT
  }

  /** Returns the error code that rejects a valid join before it reaches its classic group, or 0. */
  checkJoin (request: JoinGroup): number {
    const { groupId, memberId } = request
    const { groupsMax, allMembersMax, entryBytesMax } = this.#budget.config
    const members = this.#live.get(groupId)?.group.members
    if (members === undefined && memberId !== '') return ErrorCode.UNKNOWN_MEMBER_ID
    if (members === undefined && !this.#table.groups.has(groupId) && this.#budget.groups >= groupsMax) {
      return ErrorCode.COORDINATOR_NOT_AVAILABLE
    }
    if (memberId === '' && this.#budget.live.members >= allMembersMax) return ErrorCode.COORDINATOR_NOT_AVAILABLE
    const present = members?.presentOf(request)
    const growth = joinBytes(request) - (present === undefined ? 0 : joinBytes(present))
    const namesBytes = (members?.size ?? 0) > 0 ? 0 : textBytes(groupId, request.protocolType)
    if (!this.#budget.hasCapacityFor(growth + namesBytes)) return ErrorCode.COORDINATOR_NOT_AVAILABLE
    const isTooLarge = growth > 0 && (members?.joinBytes ?? 0) + growth + namesBytes > entryBytesMax
    if (isTooLarge) return ErrorCode.GROUP_MAX_SIZE_REACHED
    // A member's metadata grows in a rebalance, because it lists the partitions that the member owns.
    if (present !== undefined && joinBytes(request) <= routineBytes) return ErrorCode.NONE
    return this.#hasMemoryFor(groupId, 'joinBytes', growth + namesBytes)
      ? ErrorCode.NONE
      : ErrorCode.COORDINATOR_NOT_AVAILABLE
  }

  #hasMemoryFor (groupId: string, part: Part, bytes: number, routineMax?: number): boolean {
    const live = this.#live.get(groupId)
    const spareBytes = live === undefined ? 0 : live.peaks[part] - live.group.members[part]
    return this.#budget.memoryRefusal(groupId, bytes - spareBytes, routineMax) === undefined
  }

  /** Lets a member join, once {@link checkJoin} has accepted the request. */
  join (request: JoinGroup, out: Outbox, now: number): void {
    const live = this.#live.get(request.groupId) ?? this.#open(request.groupId, now)
    const memberId = request.memberId === '' ? newMemberId(request, this.#random) : ''
    this.#step(live, replies => live.group.join(request, memberId, replies, now), out, now)
  }

  sync (request: SyncGroup, out: Outbox, now: number): void {
    const live = this.#live.get(request.groupId)
    const bytes = request.assignments.reduce((sum, { assignment }) => sum + assignment.length, 0)
    const growth = live?.group.state === 'CompletingRebalance' ? bytes : 0
    if (request.groupId === '') rejectSync(request, ErrorCode.INVALID_GROUP_ID, out)
    else if (this.#replaced.has(request)) rejectSync(request, ErrorCode.FENCED_INSTANCE_ID, out)
    else if (live === undefined) rejectSync(request, ErrorCode.UNKNOWN_MEMBER_ID, out)
    else if (!this.#budget.hasCapacityFor(growth)) rejectSync(request, ErrorCode.COORDINATOR_NOT_AVAILABLE, out)
    else if (bytes > this.#budget.config.entryBytesMax) rejectSync(request, ErrorCode.UNKNOWN_SERVER_ERROR, out)
    else if (!this.#hasMemoryFor(request.groupId, 'assignmentBytes', growth, live.group.members.size * routineBytes)) {
      rejectSync(request, ErrorCode.COORDINATOR_NOT_AVAILABLE, out)
    } else this.#step(live, replies => live.group.sync(request, replies, now), out, now)
  }

  heartbeat (request: Heartbeat, out: Outbox, now: number): void {
    const errorCode = request.groupId === ''
      ? ErrorCode.INVALID_GROUP_ID
      : this.#replaced.has(request)
      ? ErrorCode.FENCED_INSTANCE_ID
      : this.#live.get(request.groupId)?.group.heartbeat(request, now) ?? ErrorCode.UNKNOWN_MEMBER_ID
    respond(request, { kind: 'heartbeat-taken', correlation: request.correlation, errorCode }, out)
  }

  leave (request: LeaveGroup, out: Outbox, now: number): void {
    const { correlation, groupId, members } = request
    const live = this.#live.get(groupId)
    const answer = (errorCode: number, members: Left['members'], out: ReplySink): void =>
      respond(request, { kind: 'left', correlation, errorCode, members }, out)
    if (live !== undefined) {
      const leave = (replies: ReplySink): void =>
        answer(ErrorCode.NONE, live.group.leave(request, replies, now), replies)
      return this.#step(live, leave, out, now)
    }
    if (groupId === '') return answer(ErrorCode.INVALID_GROUP_ID, [], out)
    const errorCode = ErrorCode.UNKNOWN_MEMBER_ID
    answer(ErrorCode.NONE, members.map(({ memberId, instanceId }) => ({ memberId, instanceId, errorCode })), out)
  }

  /** A static member does not leave when it stops, so its successor would otherwise wait for its session to end. */
  replaceStatic (groupId: string, instanceId: string, out: Outbox, now: number): void {
    const live = this.#live.get(groupId)
    const memberId = live?.group.members.staticMemberId(instanceId)
    if (live?.group.protocolType !== 'consumer' || memberId === undefined) return
    this.#replaced.add(groupId, memberId)
    this.#step(live, replies => live.group.fence(memberId, replies, now), out, now)
  }

  // --- running an operation on a group

  /** Runs an operation on a group now, but withholds its replies until the log entries it produced are committed. */
  #step (live: LiveGroup, step: (replies: ReplySink) => void, out: Outbox, now: number): void {
    const replies = new HeldReplies()
    step(replies)
    this.#count(live)
    const entries = live.group.takeEntries()
    if (entries.length === 0) {
      replies.release(out)
      return this.dropUnused(live.group.groupId)
    }
    this.#busy.decide(live.group.groupId, entries, (committed, out) => replies.settle(committed, out), out, now)
  }

  #open (groupId: string, now: number): LiveGroup {
    const saved = this.#table.groups.get(groupId)
    const live: LiveGroup = {
      group: new Group(groupId, this.#context),
      isUnsaved: saved === undefined,
      countedBytes: 0,
      peaks: { joinBytes: 0, assignmentBytes: 0 }
    }
    if (saved?.changed !== undefined) live.group.restore(saved.changed, now)
    this.#live.set(groupId, live)
    this.#count(live)
    if (live.isUnsaved) this.#budget.live.groups++
    return live
  }

  /**
   * Updates how many bytes the group counts against the memory limit. The size of its state in the log is counted
   * elsewhere, so only the amount by which the group in memory is larger is added here.
   */
  #count (live: LiveGroup): void {
    const { groupId, protocolType, members } = live.group
    const ownBytes = textBytes(groupId, protocolType) + members.bytes
    const bytes = objectBytes + Math.max(0, ownBytes - (this.#table.groups.get(groupId)?.bytes ?? 0))
    this.#budget.live.bytes += bytes - live.countedBytes
    live.countedBytes = bytes
    live.peaks.joinBytes = Math.max(live.peaks.joinBytes, members.joinBytes)
    live.peaks.assignmentBytes = Math.max(live.peaks.assignmentBytes, members.assignmentBytes)
  }
}
