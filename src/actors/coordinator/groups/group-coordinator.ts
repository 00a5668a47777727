/**
 * Coordinates the consumer groups of one {@link GroupTable} while its replica leads. It routes each message to its
 * group, enforces the limits over all groups, and serves the requests that concern several groups. The protocol within
 * a classic group is in {@link Group}, and the newer protocols are in {@link AssignedGroups}.
 *
 * ```
 *   request ──▶ Group: one step, at once ──▶ entries? ── no ──▶ send the replies
 *                  ▲                            └─ yes ─▶ decide ───── committed ──▶ send the replies, resume the group
 *                  └── later requests wait ◀─────────────────┘   └──── lost ──▶ clients retry at the next coordinator
 * ```
 * A new coordinator is created each time the replica becomes leader, so no state of an earlier coordinator carries
 * over.
 */
import { type Dates, expiryMsOf } from '../../../base/timing/dates.ts'
import { unreachable } from '../../../base/assert.ts'
import { ErrorCode } from '../../../domain/error-code.ts'
import type { ActorId } from '../../../base/ids.ts'
import { decode, encode } from '../../../base/encoding/msgpack.ts'
import { type RandomSource, uuidHex } from '../../../base/prng.ts'
import { BusyKeys } from '../../../replica/busy-keys.ts'
import type { Decisions } from '../../../replica/state-machine.ts'
import { type Actor, type Outbox, type Reply, type Request, undeliverable } from '../../../runtime/actor.ts'
import { Deadline, Deadlines } from '../../../runtime/deadlines.ts'
import { type ReplySink, HeldReplies, reject, rejectJoin, rejectSync } from './replies.ts'
import { AssignedGroups } from './assigned/assigned-groups.ts'
import type { MemberHeartbeat } from './assigned/messages.ts'
import { Reconciler } from './assigned/reconciler.ts'
import { noCatalog, type TopicCatalog } from './assigned/topic-index.ts'
import { Budget, type Usage } from './budget.ts'
import { type GroupConfig, groupConfigDefaults } from './group-config.ts'
import { GroupDescriptions } from './group-descriptions.ts'
import type { GroupChanged, GroupEntry } from './group-entry.ts'
import type { GroupTable } from './group-table.ts'
import { Group, type GroupContext } from './group.ts'
import { joinBytes, objectBytes, textBytes } from './member.ts'
import type {
  CheckTopics,
  ContinueGroup,
  DeleteGroups,
  GroupMessage,
  GroupReply,
  GroupRequest,
  GroupTimer,
  Heartbeat,
  JoinGroup,
  LeaveGroup,
  NameTopics,
  OffsetCommit,
  OffsetDelete,
  SyncGroup
} from './messages.ts'
import { OffsetExpiry } from './offset-expiry.ts'
import { OffsetFetches } from './offset-fetches.ts'
import { OffsetRequests } from './offset-requests.ts'
import { ReplacedMembers } from './replaced-members.ts'
import { GroupAdminRequests } from './share/admin-requests.ts'
import { LockHolders } from './share/lock-holders.ts'
import type { ShareMembership, SharePorts } from './share/ports.ts'
import { ShareStateRequests } from './share/state-requests.ts'
import { type GroupsPlace, type JoinedCommit, TransactionOffsets } from './transaction-offsets.ts'

/** Client ids are truncated to this length when they become part of member ids, which are sent and stored often. */
const clientIdLengthMax = 255
const expiryCheckMs = 60_000
const groupTimer: GroupTimer = { kind: 'group-timer' }
/** The most groups that one expiry check removes. If it is reached, the next check follows a second later. */
const expiredMax = 1000
/** The most heartbeats whose changes are committed together. They are handled without a pause. */
const heartbeatsMax = 250
/** Frequent requests that neither change a group's members nor make it busy, so they may overtake heartbeats. */
const overtakingKinds: ReadonlySet<string> = new Set(['offset-commit', 'open-share-state'])

export interface GroupCoordinatorOptions extends Dates {
  readonly table: GroupTable
  readonly decisions: Decisions<GroupEntry>
  readonly random: RandomSource
  /** The controller, which knows which topics exist. */
  readonly controller: ActorId
  /** The partition that stores the groups. If omitted, the groups cannot take part in transactions. */
  readonly place?: GroupsPlace
  /** If omitted, members can join only classic groups. */
  readonly catalog?: TopicCatalog
  /** If omitted, the lag of a share group that the log start has passed includes its finished offsets. */
  readonly countFinished?: SharePorts['countFinished']
  /** Whether the log accepts entries. If omitted, it always does. */
  readonly canDecide?: () => boolean
  /**
   * The monotonic time when the previous coordinator's last log entry arrived here. A request on a connection that was
   * opened before then may be stale.
   */
  readonly inheritedAtMs?: number
  readonly config?: Partial<GroupConfig>
}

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
}

export class GroupCoordinator implements Actor<GroupMessage> {
  readonly #options: GroupCoordinatorOptions
  readonly #table: GroupTable
  readonly #config: GroupConfig
  readonly #budget: Budget
  readonly #offsets: OffsetRequests
  readonly #fetches: OffsetFetches
  readonly #transactions: TransactionOffsets
  readonly #offsetExpiry: OffsetExpiry
  readonly #assigned: AssignedGroups
  readonly #descriptions: GroupDescriptions
  readonly #shareStates: ShareStateRequests
  readonly #admin: GroupAdminRequests
  readonly #deadlines = new Deadlines(groupTimer)
  readonly #context: GroupContext
  readonly #live = new Map<string, LiveGroup>()
  readonly #replaced = new ReplacedMembers()
  readonly #busy: BusyKeys<GroupEntry, GroupRequest>
  readonly #expiry = new Deadline('', () => {})
  /** The number of proposals to remove expired groups or offsets that are still waiting to be committed. */
  #removing = 0
  /** The wall-clock time at which `followDate` last expired everything due, so that it does not repeat the work. */
  #followedMs = -1

  constructor (options: GroupCoordinatorOptions) {
    const { table, decisions, place, wallMs, inheritedAtMs = 0, countFinished = () => 0 } = options
    this.#options = options
    this.#table = table
    this.#config = { ...groupConfigDefaults, ...options.config }
    this.#budget = new Budget(this.#config, table)
    this.#busy = new BusyKeys(decisions, this.#config.waitingMax)
    this.#offsets = new OffsetRequests(table, decisions, this.#budget)
    const { waitingMax } = this.#config
    this.#fetches = new OffsetFetches({ table, decisions, deadlines: this.#deadlines, waitingMax })
    this.#transactions = new TransactionOffsets({ table, decisions, place, wallMs, inheritedAtMs, waitingMax })
    this.#offsetExpiry = new OffsetExpiry(table, groupId => {
      const live = this.#live.get(groupId)
      return live === undefined ? this.#assigned.isSettled(groupId) : live.group.state === 'Stable'
    })
    this.#context = { config: this.#config, usage: this.#budget.live, deadlines: this.#deadlines, wallMs }
    const { random, catalog = noCatalog, canDecide = () => true } = options
    const shared = { table, busy: this.#busy, budget: this.#budget, wallMs }
    const hasClassicMembers = (groupId: string): boolean => this.#live.get(groupId)?.group.isUnused === false
    const classic = { hasClassicMembers, replaceClassic: this.#replaceClassic.bind(this), replaced: this.#replaced }
    this.#assigned = new AssignedGroups({ ...shared, ...classic, random, catalog, canDecide })
    this.#descriptions = new GroupDescriptions(table, this.#live, this.#assigned)
    const membership: ShareMembership = {
      hasMembers: groupId => this.#live.has(groupId) || table.groups.get(groupId)?.isEmpty === false,
      firstCount: (groupId, topicId) => this.#assigned.firstCount(groupId, topicId),
      noteFetches: (groupId, memberIds, now) => this.#assigned.noteFetches(groupId, memberIds, now),
      membersOn: (groupId, topicId, partition) => table.groups.get(groupId)?.roster?.membersOn(topicId, partition) ?? 0
    }
    const ports = { ...shared, decisions, membership, countFinished, losses: this.#offsets.losses }
    this.#shareStates = new ShareStateRequests(ports, new LockHolders(catalog))
    this.#admin = new GroupAdminRequests(ports)
  }

  get groupCount (): number {
    return this.#budget.groups
  }
  get memberCount (): number {
    return this.#live.values().reduce((count, { group }) => count + group.members.size, this.#assigned.memberCount)
  }
  get usage (): Pick<Usage, 'bytes' | 'committedPartitions' | 'members'> {
    const { bytes, committedPartitions, live: { members } } = this.#budget
    return { bytes, committedPartitions, members }
  }

  /** Restores the groups that have members. Called once, when the replica leads and has applied its whole log. */
  led (out: Outbox, now: number): void {
    for (const [groupId, { isEmpty, type }] of this.#table.groups) {
      if (!isEmpty && type === 'classic') this.#open(groupId, now)
    }
    this.#assigned.led(now)
    this.#checkTopics(out)
    this.settle(out, now)
  }

  /** Rejects waiting requests when leadership is lost. Requests that await a commit are left to `StateMachineHost`. */
  deposed (out: Outbox): void {
    for (const { group } of this.#live.values()) group.abandon(out)
    for (const request of this.#busy.waiting()) reject(request, out)
    this.#transactions.deposed(out)
    this.#fetches.deposed(out)
    this.#assigned.deposed(out)
    this.#deadlines.disarm(out)
  }

  receive (message: GroupMessage, out: Outbox, now: number): void {
    this.#handle(message, out, now)
    this.settle(out, now)
  }

  /** Handles a transaction coordinator's reply. Returns false if it answers no request of this coordinator. */
  onReply (reply: Reply, out: Outbox, now: number): boolean {
    const handled = this.#transactions.onReply(reply, out, now)
    if (handled === false) return false
    if (handled !== true) this.#handle(handled, out, now)
    this.settle(out, now)
    return true
  }

  /** Expires groups and offsets after a program has moved the broker's clock by hand; see {@link Actor.followDate}. */
  followDate (out: Outbox, now: number): boolean {
    const wallMs = this.#options.wallMs(now)
    if (this.#removing > 0 || wallMs === this.#followedMs) return this.#removing > 0
    if (this.#expire(out, now)) this.#followedMs = wallMs
    this.settle(out, now)
    return true
  }

  /** Resumes groups whose log entries have now committed. Call this whenever something may have been committed. */
  settle (out: Outbox, now: number): void {
    for (let step = this.#busy.next(); step !== undefined; step = this.#busy.next()) {
      if (!this.#busy.isBusy(step.key)) this.#resume(step.key, now - step.busySince, out, now)
    }
    this.#fetches.settle(out)
    this.#assigned.settle(out, now)
    const { size } = this.#table.groups
    if (size === 0) this.#deadlines.clear(this.#expiry)
    else if (this.#expiry.dueMs === Infinity) this.#deadlines.set(this.#expiry, now + expiryCheckMs)
    this.#deadlines.arm(out, now)
  }

  #handle (message: GroupMessage | JoinedCommit, out: Outbox, now: number): void {
    if (message.kind === 'transaction-offset-commit') return this.#transactions.join(message, out)
    // Deliveries must not pause while members come and go.
    if (message.kind === 'save-share-state') return this.#shareStates.save(message, out, now)
    if (message.kind === 'check-share-state') return this.#shareStates.check(message, out, now)
    if ('groupId' in message && this.#busy.isBusy(message.groupId)) return this.#wait(message, out)
    switch (message.kind) {
      case 'join-group':
        this.#join(message, out, now)
        break
      case 'sync-group':
        this.#sync(message, out, now)
        break
      case 'heartbeat':
        this.#heartbeat(message, out, now)
        break
      case 'member-heartbeat':
        this.#assigned.heartbeat(message, out, now)
        break
      case 'leave-group':
        if (this.#assigned.hasMembers(message.groupId)) this.#assigned.remove(message, out, now)
        else this.#leave(message, out, now)
        break
      case 'offset-commit': {
        // A transaction commits only what it has just read, and that must not be read again.
        const commit = 'transaction' in message ? message : this.#assigned.withHeldTopics(message)
        this.#offsets.commit(commit, this.#checkCommit(commit, now), this.#options.wallMs(now), out)
        break
      }
      case 'write-markers':
        this.#transactions.end(message, this.#options.wallMs(now), out)
        break
      case 'offset-fetch':
        this.#fetches.fetch(message, out, now)
        break
      case 'list-committed':
        this.#offsets.list(message, this.#options.wallMs(now), out)
        break
      case 'offset-delete':
        this.#deleteOffsets(message, out)
        break
      case 'open-share-state':
        this.#shareStates.open(message, out, now)
        break
      case 'reset-share-offsets':
      case 'delete-share-offsets':
      case 'alter-group-settings':
        this.#admin.alter(message, out, now)
        break
      case 'describe-share-offsets':
      case 'count-share-finished':
      case 'describe-group-settings':
      case 'list-group-settings':
        this.#admin.query(message, out)
        break
      case 'forget-topic':
        this.#assigned.forgetTopic(message.id)
        if (!this.#table.isEmpty) this.#decide([{ kind: 'topic-gone', id: message.id }], () => {}, out)
        break
      case 'topics-named':
        this.#remove(this.#offsetExpiry.expired(new Map(message.names), this.#retainedSince(now)), out)
        break
      case 'describe-groups':
        respond(message, this.#descriptions.describe(message, now), out)
        break
      case 'describe-members':
        respond(message, this.#descriptions.describeMembers(message, now), out)
        break
      case 'list-groups':
        respond(message, this.#descriptions.list(message, now), out)
        break
      case 'delete-groups':
        this.#delete(message, out)
        break
      case 'continue-group':
        this.#continue(message, out, now)
        break
      case 'group-timer':
        this.#passDeadlines(out, now)
        this.#assigned.passDeadlines(out, now)
        break
      default:
        unreachable(message)
    }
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
      return this.#drop(live)
    }
    this.#busy.decide(
      live.group.groupId,
      entries,
      (committed, out) => {
        if (committed) replies.release(out)
        else replies.reject(out)
      },
      out,
      now
    )
  }

  #wait (request: GroupRequest & { readonly groupId: string }, out: Outbox): void {
    if (this.#busy.isFull) return out.tell(request.replyTo, undeliverable(request.correlation, 'mailbox-full'))
    // Copy the request, because its byte fields point into a buffer that is reused after this call.
    this.#busy.wait(request.groupId, decode(encode(request)))
  }

  #resume (groupId: string, busyMs: number, out: Outbox, now: number): void {
    const live = this.#live.get(groupId)
    if (live?.isUnsaved === true && this.#table.groups.has(groupId)) {
      this.#budget.live.groups--
      live.isUnsaved = false
    }
    if (live !== undefined) this.#count(live)
    live?.group.postpone(busyMs)
    this.#assigned.resume(groupId, busyMs, now)
    for (let request = this.#busy.take(groupId); request !== undefined; request = this.#busy.take(groupId)) {
      if (request.kind === 'member-heartbeat') this.#handleHeartbeats(request, out, now)
      else this.#handle(request, out, now)
    }
    if (live !== undefined) this.#drop(live)
  }

  /** Handles a heartbeat and those that wait behind it in one turn, so that the log writes their changes together. */
  #handleHeartbeats (first: MemberHeartbeat, out: Outbox, now: number): void {
    const heartbeats = [first]
    while (heartbeats.length < heartbeatsMax) {
      const request = this.#busy.peek(first.groupId)
      if (request === undefined || (request.kind !== first.kind && !overtakingKinds.has(request.kind))) break
      this.#busy.take(first.groupId)
      if (request.kind === 'member-heartbeat') heartbeats.push(request)
      else this.#handle(request, out, now)
    }
    for (const heartbeat of heartbeats) this.#assigned.heartbeat(heartbeat, out, now)
  }

  #passDeadlines (out: Outbox, now: number): void {
    this.#deadlines.fired(now)
    // The count is taken up front, so that handlers that set new deadlines cannot keep this loop running forever.
    for (let left = this.#deadlines.count; left > 0; left--) {
      const deadline = this.#deadlines.take(now)
      if (deadline === undefined) return
      if (deadline === this.#expiry) {
        this.#expire(out, now)
        continue
      }
      const live = this.#live.get(deadline.key)
      // If no group has this key, the deadline belongs to a waiting request for committed offsets.
      if (live === undefined) deadline.pass(out, now)
      // Skip the group if it is waiting for a log write to commit. It sets its deadlines again when it resumes.
      else if (!this.#busy.isBusy(deadline.key)) this.#step(live, replies => deadline.pass(replies, now), out, now)
    }
  }

  #open (groupId: string, now: number): LiveGroup {
    const saved = this.#table.groups.get(groupId)
    const live: LiveGroup = {
      group: new Group(groupId, this.#context),
      isUnsaved: saved === undefined,
      countedBytes: 0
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
  }

  /**
   * Drops the in-memory state of a group that has no members and no pending requests. Its committed state, if any,
   * remains in the table.
   */
  #drop (live: LiveGroup): void {
    const { group: { groupId, isUnused }, isUnsaved } = live
    if (!isUnused || this.#busy.isBusy(groupId) || this.#busy.isAwaited(groupId) || this.#live.get(groupId) !== live) {
      return
    }
    this.#live.delete(groupId)
    this.#budget.live.bytes -= live.countedBytes
    if (isUnsaved) this.#budget.live.groups--
  }

  // --- members

  #join (request: JoinGroup, out: Outbox, now: number): void {
    const rejection = this.#checkJoin(request)
    if (rejection !== ErrorCode.NONE) return rejectJoin(request, request.memberId, rejection, out)
    if (this.#assigned.hasMembers(request.groupId)) return this.#joinAssigned(request, out, now)
    const live = this.#live.get(request.groupId) ?? this.#open(request.groupId, now)
    const newMemberId = request.memberId === '' ? this.#newMemberId(request) : ''
    this.#step(live, replies => live.group.join(request, newMemberId, replies, now), out, now)
  }

  /** The client retries until the members of the newer protocol have left, as in a deployment that is rolled back. */
  #joinAssigned (request: JoinGroup, out: Outbox, now: number): void {
    const { groupId, memberId, instanceId, protocolType } = request
    if (memberId !== '') return rejectJoin(request, memberId, ErrorCode.UNKNOWN_MEMBER_ID, out)
    const isStatic = instanceId !== null && protocolType === 'consumer'
    if (isStatic && this.#assigned.replaceStatic(groupId, instanceId, out, now)) this.#wait(request, out)
    else rejectJoin(request, memberId, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, out)
  }

  /** A static member does not leave when it stops, so its successor would otherwise wait for its session to end. */
  #replaceClassic (groupId: string, instanceId: string, out: Outbox, now: number): void {
    const live = this.#live.get(groupId)
    const memberId = live?.group.members.staticMemberId(instanceId)
    if (live?.group.protocolType !== 'consumer' || memberId === undefined) return
    this.#replaced.add(groupId, memberId)
    this.#step(live, replies => live.group.fence(memberId, replies, now), out, now)
  }

  #checkJoin (request: JoinGroup): number {
    const { groupId, memberId, sessionTimeoutMs } = request
    if (groupId === '') return ErrorCode.INVALID_GROUP_ID
    if (this.#table.groups.get(groupId)?.type === 'share') return ErrorCode.INCONSISTENT_GROUP_PROTOCOL
    if (this.#replaced.has(request)) return ErrorCode.FENCED_INSTANCE_ID
    const { sessionTimeoutMinMs, sessionTimeoutMaxMs, groupsMax, allMembersMax, entryBytesMax } = this.#config
    if (sessionTimeoutMs < sessionTimeoutMinMs || sessionTimeoutMs > sessionTimeoutMaxMs) {
      return ErrorCode.INVALID_SESSION_TIMEOUT
    }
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
    return isTooLarge ? ErrorCode.GROUP_MAX_SIZE_REACHED : ErrorCode.NONE
  }

  #newMemberId ({ instanceId, clientId }: JoinGroup): string {
    return `${(instanceId ?? clientId).slice(0, clientIdLengthMax)}-${uuidHex(this.#options.random)}`
  }

  #sync (request: SyncGroup, out: Outbox, now: number): void {
    const live = this.#live.get(request.groupId)
    const bytes = request.assignments.reduce((sum, { assignment }) => sum + assignment.length, 0)
    const growth = live?.group.state === 'CompletingRebalance' ? bytes : 0
    if (request.groupId === '') rejectSync(request, ErrorCode.INVALID_GROUP_ID, out)
    else if (this.#replaced.has(request)) rejectSync(request, ErrorCode.FENCED_INSTANCE_ID, out)
    else if (live === undefined) rejectSync(request, ErrorCode.UNKNOWN_MEMBER_ID, out)
    else if (!this.#budget.hasCapacityFor(growth)) rejectSync(request, ErrorCode.COORDINATOR_NOT_AVAILABLE, out)
    else if (bytes > this.#config.entryBytesMax) rejectSync(request, ErrorCode.UNKNOWN_SERVER_ERROR, out)
    else this.#step(live, replies => live.group.sync(request, replies, now), out, now)
  }

  #heartbeat (request: Heartbeat, out: Outbox, now: number): void {
    const errorCode = request.groupId === ''
      ? ErrorCode.INVALID_GROUP_ID
      : this.#replaced.has(request)
      ? ErrorCode.FENCED_INSTANCE_ID
      : this.#live.get(request.groupId)?.group.heartbeat(request, now) ?? ErrorCode.UNKNOWN_MEMBER_ID
    respond(request, { kind: 'heartbeat-taken', correlation: request.correlation, errorCode }, out)
  }

  #leave (request: LeaveGroup, out: Outbox, now: number): void {
    const { correlation, groupId, members } = request
    const live = this.#live.get(groupId)
    if (live !== undefined) {
      return this.#step(
        live,
        replies => {
          respond(request, {
            kind: 'left',
            correlation,
            errorCode: ErrorCode.NONE,
            members: live.group.leave(request, replies, now)
          }, replies)
        },
        out,
        now
      )
    }
    const errorCode = groupId === '' ? ErrorCode.INVALID_GROUP_ID : ErrorCode.NONE
    const left = members.map(({ memberId, instanceId }) => ({
      memberId,
      instanceId,
      errorCode: ErrorCode.UNKNOWN_MEMBER_ID
    }))
    respond(request, { kind: 'left', correlation, errorCode, members: groupId === '' ? [] : left }, out)
  }

  // --- offsets

  /** Returns the error code that rejects this member's offset commit, or 0 if the commit is allowed. */
  #checkCommit (request: OffsetCommit | JoinedCommit, now: number): number {
    const { groupId, generation } = request
    const roster = this.#table.groups.get(groupId)?.roster
    if (roster?.type === 'share') return ErrorCode.GROUP_ID_NOT_FOUND
    if (this.#replaced.has(request)) return ErrorCode.FENCED_INSTANCE_ID
    if (roster !== undefined && roster.members.size > 0) {
      return new Reconciler(roster).checkCommit(request, 'transaction' in request)
    }
    const live = this.#live.get(groupId)
    if (live !== undefined) return live.group.checkCommit(request, now, 'transaction' in request)
    const isKnown = this.#table.groups.has(groupId)
    if (generation >= 0) return isKnown ? ErrorCode.UNKNOWN_MEMBER_ID : ErrorCode.ILLEGAL_GENERATION
    // A consumer that assigns its own partitions creates a group by committing, without joining.
    return isKnown || this.#budget.groups < this.#config.groupsMax
      ? ErrorCode.NONE
      : ErrorCode.COORDINATOR_NOT_AVAILABLE
  }

  #deleteOffsets (request: OffsetDelete, out: Outbox): void {
    const { correlation, groupId } = request
    const group = this.#live.get(groupId)?.group
    const rejectRequest = (errorCode: number): void =>
      respond(request, { kind: 'offsets-deleted', correlation, errorCode, topics: [] }, out)
    const saved = this.#table.groups.get(groupId)
    if ((group ?? saved) === undefined || saved?.type === 'share') return rejectRequest(ErrorCode.GROUP_ID_NOT_FOUND)
    if (group !== undefined && group.state !== 'Empty' && group.protocolType !== 'consumer') {
      return rejectRequest(ErrorCode.NON_EMPTY_GROUP)
    }
    const read = new Set(saved?.roster?.topicsRead())
    this.#offsets.delete(request, name => read.has(name) || group?.isSubscribed(name) === true, out)
  }

  // --- groups

  #delete (request: DeleteGroups, out: Outbox): void {
    const entries: GroupEntry[] = []
    const groups = request.groupIds.map(groupId => {
      const group = this.#live.get(groupId)?.group
      if (group === undefined && !this.#table.groups.has(groupId)) {
        return { groupId, errorCode: ErrorCode.GROUP_ID_NOT_FOUND }
      }
      const hasMembers = (group !== undefined && group.state !== 'Empty') || this.#assigned.hasMembers(groupId)
      if (hasMembers || this.#table.staged.has(groupId)) {
        return { groupId, errorCode: ErrorCode.NON_EMPTY_GROUP }
      }
      entries.push({ kind: 'gone', id: groupId, at: null })
      return { groupId, errorCode: ErrorCode.NONE }
    })
    this.#decide(entries, (committed, out) => {
      if (committed) respond(request, { kind: 'groups-deleted', correlation: request.correlation, groups }, out)
      else reject(request, out)
    }, out)
  }

  #continue (request: ContinueGroup, out: Outbox, now: number): void {
    const { correlation, groupId, changed } = request
    const isNewer = changed.generation > (this.#table.groups.get(groupId)?.changed?.generation ?? -1)
    // Deep-copy `changed`, because its byte fields point into a buffer that is reused after this call.
    const entries = isNewer ? [{ ...decode<GroupChanged>(encode(changed)), at: this.#options.wallMs(now) }] : []
    this.#decide(entries, (committed, out) => {
      if (!committed) return reject(request, out)
      if (this.#table.groups.get(groupId)?.isEmpty === false && !this.#live.has(groupId)) this.#open(groupId, now)
      respond(request, { kind: 'group-continued', correlation }, out)
    }, out)
  }

  /**
   * Removes empty groups that have been inactive for their retention time. Each removal is logged with the time of the
   * group's last activity, so that it has no effect if the group becomes active again before it is committed.
   * @returns false if the limit per check was reached, so that expired groups may remain
   */
  #expire (out: Outbox, now: number): boolean {
    const { emptyRetentionMs } = this.#config
    const offsetsRetentionMs = this.#offsetsRetentionMs()
    const expiryMs = expiryMsOf(this.#options, now)
    const entries: GroupEntry[] = []
    for (const [id, { at, isEmpty, offsets, type }] of this.#table.groups) {
      // A share group that was created again would start at the end of the log, and skip its backlog.
      if (type === 'share' || this.#assigned.hasMembers(id)) continue
      const isOver = expiryMs - at >= (offsets.isEmpty ? emptyRetentionMs : offsetsRetentionMs)
      if (
        isOver && isEmpty && !this.#live.has(id) && !this.#table.staged.has(id) &&
        entries.push({ kind: 'gone', id, at }) === expiredMax
      ) break
    }
    const isAll = entries.length < expiredMax
    if (isAll) {
      this.#transactions.checkHanging(this.#config.transactionTimeoutMsMax, out, now)
      this.#checkTopics(out)
      const ids = this.#offsetExpiry.candidates(this.#retainedSince(now))
      if (ids.size > 0) {
        out.tell<NameTopics>(this.#options.controller, { kind: 'name-topics', actor: out.self, ids: [...ids] })
      }
    }
    this.#deadlines.set(this.#expiry, now + (isAll ? expiryCheckMs : 1000))
    this.#remove(entries, out)
    return isAll
  }

  #remove (entries: readonly GroupEntry[], out: Outbox): void {
    this.#removing++
    this.#decide(entries, () => {
      this.#removing--
    }, out)
  }

  #retainedSince (now: number): number {
    return expiryMsOf(this.#options, now) - this.#offsetsRetentionMs()
  }

  /** The longest setting of any broker applies, so that a broker that lacks the setting deletes nothing early. */
  #offsetsRetentionMs (): number {
    return Math.max(this.#config.offsetsRetentionMs, this.#options.catalog?.offsetsRetentionMs() ?? 0)
  }

  /**
   * Asks the controller which topics with offsets have been deleted. A deletion is announced only once, so a
   * coordinator may still hold such offsets if it became leader later, or accepted a commit from a network actor with
   * stale metadata.
   */
  #checkTopics (out: Outbox): void {
    const ids = this.#table.staged.topics().union(this.#table.shares.topics()).union(
      new Set(
        this.#table.groups.values().flatMap(({ offsets, roster }) => [...offsets.topics, ...roster?.topicIds ?? []])
      )
    )
    if (ids.size > 0) {
      out.tell<CheckTopics>(this.#options.controller, { kind: 'check-topics', actor: out.self, ids: [...ids] })
    }
  }

  #decide (entries: readonly GroupEntry[], decided: (committed: boolean, out: Outbox) => void, out: Outbox): void {
    if (entries.length === 0) decided(true, out)
    else this.#options.decisions.decide(entries, decided, out)
  }
}

function respond (request: Request, reply: GroupReply, out: ReplySink): void {
  out.tell(request.replyTo, reply)
}
