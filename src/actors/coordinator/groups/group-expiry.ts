/**
 * Removes what no client needs any more: groups without offsets, and the offsets of deleted topics. Other offsets
 * expire only if all brokers have a retention. Otherwise they stay until their coordinator or quota needs room.
 */
import { assert } from '../../../base/assert.ts'
import type { ActorId, TopicId } from '../../../base/ids.ts'
import { type Dates, expiryMsOf } from '../../../base/timing/dates.ts'
import type { BusyKeys } from '../../../replication/replica/busy-keys.ts'
import type { Decisions } from '../../../replication/replica/state-machine.ts'
import type { Outbox } from '../../../runtime/actor.ts'
import { Deadline, type Deadlines } from '../../../runtime/deadlines.ts'
import type { AssignedGroups } from './assigned/assigned-groups.ts'
import type { TopicCatalog } from './assigned/topic-index.ts'
import type { Budget } from './budget.ts'
import type { ClassicGroups } from './classic-groups.ts'
import type { GroupConfig } from './group-config.ts'
import type { GroupEntry, GroupGone } from './group-entry.ts'
import type { GroupTable, TableGroup } from './group-table.ts'
import type { CheckTopics, CommittedGroup, GroupRequest, NameTopics } from './messages.ts'
import { OffsetExpiry } from './offset-expiry.ts'
import type { TransactionOffsets } from './transaction-offsets.ts'

const expiryCheckMs = 60_000
/** The most groups that one expiry check removes. If it is reached, the next check follows a second later. */
const expiredMax = 1000
/** The part of the retention time after which offsets count as about to expire. */
const warningShare = 0.75
/** A group may be evicted once it has had no member and no commit for this long. */
const evictableMs = 7 * 86_400_000

type Removal = Extract<GroupEntry, { kind: 'gone' | 'offsets-expired' }>

/** A group's offsets in one topic. */
export interface ExpiringOffsets {
  readonly groupId: string
  readonly id: TopicId
  readonly offsets: ReadonlyArray<readonly [partition: number, offset: number]>
  readonly expiresAtMs: number
}

export interface ExpiryReports {
  /** Called at each check, with all offsets that are about to expire or expire now. */
  expiring(all: readonly ExpiringOffsets[]): void
  /** Called once the removal is committed. */
  expired(removed: ExpiringOffsets): void
  evicted(groupId: string, topics: CommittedGroup['topics']): void
}

export interface GroupExpiryOptions extends Dates {
  readonly reports: ExpiryReports | undefined
  readonly table: GroupTable
  readonly decisions: Decisions<GroupEntry>
  readonly busy: BusyKeys<GroupEntry, GroupRequest>
  readonly budget: Budget
  readonly deadlines: Deadlines
  readonly config: GroupConfig
  readonly catalog: TopicCatalog
  readonly controller: ActorId
  readonly classic: ClassicGroups
  readonly assigned: AssignedGroups
  readonly transactions: TransactionOffsets
}

export class GroupExpiry {
  /** The time of the next check, at which the coordinator calls {@link expire}. */
  readonly deadline = new Deadline('', () => {})
  readonly #options: GroupExpiryOptions
  readonly #offsets: OffsetExpiry
  /** The number of proposals to remove expired groups or offsets that are still waiting to be committed. */
  #removing = 0
  /** The offsets that those proposals may remove, by topic and group. */
  readonly #endangered = new Map<string, ExpiringOffsets>()
  /** The wall-clock time at which `followDate` last expired everything due, so that it does not repeat the work. */
  #followedMs = -1
  /** The groups that could be evicted at the last search, the longest idle first. Each check discards them. */
  #idle: GroupGone[] | undefined
  #isEvicting = false

  constructor (options: GroupExpiryOptions) {
    const { table, classic, assigned } = options
    this.#options = options
    this.#offsets = new OffsetExpiry(table, groupId => {
      const group = classic.get(groupId)
      return group === undefined ? assigned.isSettled(groupId) : group.state === 'Stable'
    })
  }

  /** Schedules or cancels the next check. Call it after any change. */
  settle (now: number): void {
    const { table, deadlines } = this.#options
    if (table.groups.size === 0) deadlines.clear(this.deadline)
    else if (this.deadline.dueMs === Infinity) deadlines.set(this.deadline, now + expiryCheckMs)
  }

  /** Checks at once, because a program has moved the clock. Returns false when nothing is left to do. */
  followDate (out: Outbox, now: number): boolean {
    const wallMs = this.#options.wallMs(now)
    if (this.#removing > 0 || wallMs === this.#followedMs) return this.#removing > 0
    if (this.expire(out, now)) this.#followedMs = wallMs
    return true
  }

  /**
   * Removes empty groups that have been inactive for their retention time. Each removal is logged with the time of the
   * group's last activity, so that it has no effect if the group becomes active again before it is committed.
   * @returns false if the limit per check was reached, so that expired groups may remain
   */
  expire (out: Outbox, now: number): boolean {
    const { table, config, controller, deadlines, transactions, reports } = this.#options
    const [since, emptySince] = [this.#retainedSince(now), this.#retainedSince(now, config.emptyRetentionMs)]
    const entries: Removal[] = []
    this.#idle = undefined
    for (const [id, group] of table.groups) {
      const { at, offsets, hasBegun } = group
      const isOver = at <= (offsets.isEmpty && !hasBegun ? emptySince : since)
      if (isOver && this.#isRemovable(id, group) && entries.push({ kind: 'gone', id, at }) === expiredMax) break
    }
    const isAll = entries.length < expiredMax
    if (isAll) {
      transactions.checkHanging(config.transactionTimeoutMsMax, out, now)
      this.checkTopics(out)
      // A very short retention must still leave time for a check that warns.
      const leadMs = Math.max((1 - warningShare) * this.#offsetsRetentionMs(), 2 * expiryCheckMs)
      reports?.expiring([...table.groups.keys()].flatMap(id => this.#expiring(id, since + leadMs)))
      const ids = this.#offsets.candidates(since)
      if (ids.size > 0) {
        out.tell<NameTopics>(controller, { kind: 'name-topics', actor: out.self, ids: [...ids] })
      }
    }
    deadlines.set(this.deadline, now + (isAll ? expiryCheckMs : 1000))
    this.#remove(entries, out)
    return isAll
  }

  /**
   * Evicts idle groups if the coordinator is full, or if this group is new and a limit has no room for it.
   * @returns whether the group's requests must wait for that
   */
  makeRoom (groupId: string, out: Outbox, now: number): boolean {
    const { table, classic, budget, busy, reports } = this.#options
    const excess = table.groups.has(groupId) || classic.has(groupId) ? undefined : budget.excessFor(groupId)
    if ((excess === undefined && budget.excessBytes <= 0) || this.#isEvicting || this.#givenMs() > 0) return false
    const entries: GroupGone[] = []
    let left = excess?.amount ?? budget.excessBytes
    for (const entry of this.#idle ??= this.#findIdle(now)) {
      const { id, at } = entry
      const group = table.groups.get(id)
      if (group?.at !== at || id === groupId || !this.#isRemovable(id, group) || excess?.counts(id) === false) continue
      entries.push(entry)
      left -= excess === undefined ? group.bytes + group.offsets.bytes : 1
      if (left <= 0) break
    }
    // An eviction after which the new group is still refused would help nobody.
    if (entries.length === 0 || (excess !== undefined && left > 0)) return false
    const evicted = entries.map(({ id }) => [id, table.groups.get(id)!.offsets.list()] as const)
    this.#isEvicting = true
    busy.decide(
      groupId,
      entries,
      () => {
        this.#isEvicting = false
        for (const [id, topics] of evicted) if (!table.groups.has(id)) reports?.evicted(id, topics)
      },
      out,
      now
    )
    return true
  }

  /**
   * Asks the controller which topics with offsets have been deleted. A deletion is announced only once, so a
   * coordinator may still hold such offsets if it became leader later, or accepted a commit from a network actor with
   * stale metadata.
   */
  checkTopics (out: Outbox): void {
    const { table, controller } = this.#options
    const ids = table.staged.topics().union(table.shares.topics()).union(
      new Set(
        table.groups.values().flatMap(({ offsets, roster }) => [...offsets.topics, ...roster?.topicIds ?? []])
      )
    )
    if (ids.size > 0) {
      out.tell<CheckTopics>(controller, { kind: 'check-topics', actor: out.self, ids: [...ids] })
    }
  }

  /** Removes the old offsets of unread topics, once the controller has named the topics that {@link expire} found. */
  expireOffsets (names: ReadonlyMap<TopicId, string>, out: Outbox, now: number): void {
    this.#remove(this.#offsets.expired(names, this.#retainedSince(now)), out)
  }

  /** Returns when the group's offsets expire in each topic, if nothing changes. It omits topics that are safe. */
  timesOf (groupId: string, unusedSince = Infinity): Map<TopicId, number> {
    const retentionMs = this.#offsetsRetentionMs()
    if (retentionMs === Infinity) return new Map()
    const unused = this.#offsets.unusedSince(groupId, unusedSince, this.#options.catalog.nameOf)
    return new Map(unused.map(([id, sinceMs]) => [id, Math.ceil(sinceMs + retentionMs)]))
  }

  checkInvariants (isSettled: boolean): void {
    const hasGroups = this.#options.table.groups.size > 0
    assert(hasGroups === (this.deadline.place >= 0), 'expiry is checked while there are groups')
    assert(!isSettled || (this.#removing === 0 && !this.#isEvicting), 'a removal ends with its commit')
  }

  /** A share group that was created again would start at the end of the log, and skip its backlog. */
  #isRemovable (id: string, { type, isEmpty }: TableGroup): boolean {
    const { table, classic, assigned } = this.#options
    return type !== 'share' && isEmpty && !assigned.hasMembers(id) && !classic.has(id) && !table.staged.has(id)
  }

  #findIdle (now: number): GroupGone[] {
    const since = this.#retainedSince(now, evictableMs)
    return [...this.#options.table.groups].filter(([id, group]) => group.at < since && this.#isRemovable(id, group))
      .sort(([, a], [, b]) => a.at - b.at).map(([id, { at }]) => ({ kind: 'gone', id, at }))
  }

  #expiring (groupId: string, unusedSince?: number): ExpiringOffsets[] {
    const { offsets } = this.#options.table.groups.get(groupId)!
    const times = this.timesOf(groupId, unusedSince)
    return Array.from(times, ([id, expiresAtMs]) => ({ groupId, id, offsets: offsets.of(id), expiresAtMs }))
  }

  #remove (entries: readonly Removal[], out: Outbox): void {
    if (entries.length === 0) return
    const { table, decisions, reports } = this.#options
    for (const one of entries.flatMap(({ id }) => this.#expiring(id))) {
      this.#endangered.set(`${one.id} ${one.groupId}`, one)
    }
    this.#removing++
    decisions.decide(entries, () => {
      // A group and its offsets may be removed by two proposals, and neither removes what was committed meanwhile.
      if (--this.#removing > 0) return
      for (const one of this.#endangered.values()) {
        if ((table.groups.get(one.groupId)?.offsets.of(one.id) ?? []).length === 0) reports?.expired(one)
      }
      this.#endangered.clear()
    }, out)
  }

  #retainedSince (now: number, retentionMs = this.#offsetsRetentionMs()): number {
    return expiryMsOf(this.#options, now, retentionMs) - retentionMs
  }

  #offsetsRetentionMs (): number {
    return this.#givenMs() || Infinity
  }

  /** Returns the longest retention of any broker, 0 if one has none, or Infinity while no group may be removed. */
  #givenMs (): number {
    const both = [this.#options.config.offsetsRetentionMs, this.#options.catalog.offsetsRetentionMs()]
    return both.includes(-1) && !both.includes(Infinity) ? 0 : Math.max(...both)
  }
}
