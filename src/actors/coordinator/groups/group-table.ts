/**
 * The committed state of the groups in one partition of `__consumer_offsets`, which is the same on all replicas. It
 * depends only on the log entries, and not on clocks, randomness or settings. The coordinator validates entries before
 * they are written.
 */
import { isDeepStrictEqual } from 'node:util'
import { assert, unreachable } from '../../../base/assert.ts'
import type { TopicId } from '../../../base/ids.ts'
import { changedDeliveryRule } from '../../../protocol/domain/group-settings.ts'
import type { StateMachine } from '../../../replication/replica/log-entries.ts'
import type { RosterEntry } from './assigned/entries.ts'
import { Roster, type SavedRoster } from './assigned/roster.ts'
import { CommittedOffsets, type SavedTopic } from './committed-offsets.ts'
import type { GroupAssigned, GroupChanged, GroupEntry } from './group-entry.ts'
import { memberBytes, noBytes, objectBytes, textBytes } from './member.ts'
import type { GroupType } from './messages.ts'
import type { SettingsChanged, ShareEntry } from './share/entries.ts'
import { type SavedShareStates, ShareStates } from './share/share-states.ts'
import { type SavedSettings, StoredSettings } from './share/stored-settings.ts'
import { StagedOffsets, type SavedStaged } from './staged-offsets.ts'
import { topicsRead } from './subscription.ts'
import { Usage } from './budget.ts'

export class TableGroup {
  /**
   * The group's latest committed generation, with its members and their assignments. Undefined if no member has ever
   * joined, so that the group has only offsets.
   */
  changed: GroupChanged | undefined
  /** The members of a consumer group or share group, which has no `changed`. */
  roster: Roster | undefined
  readonly offsets: CommittedOffsets
  /** The time of the group's last activity: a new generation or an offset commit. */
  at = 0
  /** Whether an entry `begun` applies. It outlasts the offsets of deleted topics. */
  hasBegun = false
  /** The estimated bytes of the group's id, protocol type and members, which count against the memory limit. */
  bytes = 0

  constructor (usage: Usage) {
    this.offsets = new CommittedOffsets(usage)
  }

  get isEmpty (): boolean {
    return this.memberCount === 0
  }
  get memberCount (): number {
    return this.roster?.members.size ?? this.changed?.members.length ?? 0
  }
  get type (): GroupType {
    return this.roster?.type ?? 'classic'
  }

  /** Returns the topics that the members read, or null if there are no members or a subscription cannot be parsed. */
  topicsRead (): string[] | null {
    return this.isEmpty ? null : this.roster?.topicsRead() ?? topicsRead(this.changed)
  }
}

type SavedGroup = readonly [
  id: string,
  at: number,
  changed: GroupChanged | null,
  offsets: readonly SavedTopic[],
  roster?: SavedRoster
]
type Snapshot = readonly [
  groups: readonly SavedGroup[],
  staged?: SavedStaged,
  settings?: SavedSettings,
  shares?: SavedShareStates,
  begun?: readonly string[]
]

export class GroupTable implements StateMachine<GroupEntry> {
  readonly forms = ['groups-1', 'groups-2', 'groups-3', 'groups-4']
  #groups = new Map<string, TableGroup>()
  #usage = new Usage()
  #staged = new StagedOffsets(this.#usage)
  #settings = new StoredSettings(this.#usage)
  #shares = new ShareStates()

  /**
   * The snapshot format. `groups-2` adds transactions, `groups-3` settings and the newer types of group, and `groups-4`
   * the groups that have begun or mix protocols. The oldest format that holds the state is written, so that older
   * brokers can read it.
   */
  get form (): string {
    if (this.#groups.values().some(({ hasBegun, roster }) => hasBegun || (roster?.classicCount ?? 0) > 0)) {
      return 'groups-4'
    }
    const hasRosters = this.#groups.values().some(({ roster }) => roster !== undefined)
    if (hasRosters || !this.#settings.isEmpty || !this.#shares.isUnused) return 'groups-3'
    return this.#staged.isUnused ? 'groups-1' : 'groups-2'
  }
  get groups (): ReadonlyMap<string, TableGroup> {
    return this.#groups
  }
  get isEmpty (): boolean {
    return this.#groups.size === 0 && this.#staged.isEmpty
  }
  get staged (): StagedOffsets {
    return this.#staged
  }
  get settings (): StoredSettings {
    return this.#settings
  }
  get shares (): ShareStates {
    return this.#shares
  }
  get usage (): Readonly<Usage> {
    return this.#usage
  }

  apply (entry: GroupEntry): void {
    switch (entry.kind) {
      case 'group':
        this.#change(this.#touch(entry), entry)
        this.#staged.forgetEnded(entry.at)
        break
      case 'assigned':
        this.#assign(entry)
        break
      case 'offsets': {
        const { offsets } = this.#touch(entry)
        for (const [topic, committed] of entry.topics) offsets.commit(topic, committed, entry.at)
        this.#staged.outdate(entry)
        break
      }
      case 'offsets-pending':
        if (this.#staged.add(entry)) this.#touch(entry)
        break
      case 'offsets-ended':
        for (const { id, topic, committed } of this.#staged.end(entry)) {
          this.#touch({ id, at: entry.at }).offsets.commit(topic, [committed], entry.at)
        }
        break
      case 'offsets-gone': {
        const group = this.#groups.get(entry.id)
        for (const [topic, partitions] of entry.topics) group?.offsets.delete(topic, partitions)
        // An operator who deletes all offsets wants the group to start anew.
        if (group?.offsets.isEmpty === true) group.hasBegun = false
        break
      }
      case 'begun':
        this.#begin(entry.id)
        break
      case 'offsets-expired':
        for (const [topic, committedAt] of entry.topics) this.#groups.get(entry.id)?.offsets.expire(topic, committedAt)
        break
      case 'group-type':
      case 'member':
      case 'member-gone':
        this.#enrol(entry)
        break
      case 'settings':
        this.#configure(entry)
        break
      case 'share-opened':
      case 'share-saved':
      case 'share-reset':
      case 'share-gone':
        this.#share(entry)
        break
      case 'topic-gone':
        for (const group of this.#groups.values()) {
          group.offsets.deleteTopic(entry.id)
          this.#forgetCounts(group, [entry.id])
        }
        this.#staged.deleteTopic(entry.id)
        this.#shares.deleteTopic(entry.id)
        break
      case 'gone':
        if (entry.at === null || this.#groups.get(entry.id)?.at === entry.at) this.#delete(entry.id)
        break
      default:
        unreachable(entry)
    }
  }

  snapshot (): Snapshot {
    const groups = Array.from(
      this.#groups,
      ([id, { at, changed, offsets, roster }]): SavedGroup =>
        roster === undefined ? [id, at, changed ?? null, offsets.save()] : [id, at, null, offsets.save(), roster.save()]
    )
    const { form } = this
    if (form === 'groups-1') return [groups]
    if (form === 'groups-2') return [groups, this.#staged.save()]
    const parts = [groups, this.#staged.save(), this.#settings.save(), this.#shares.save()] as const
    return form === 'groups-3'
      ? parts
      : [...parts, groups.map(([id]) => id).filter(id => this.#groups.get(id)!.hasBegun)]
  }

  restore ([groups, staged, settings, shares, begun = []]: Snapshot): void {
    this.#groups = new Map()
    this.#usage = new Usage()
    this.#staged = new StagedOffsets(this.#usage, staged)
    this.#settings = new StoredSettings(this.#usage, settings)
    this.#shares = new ShareStates(shares)
    for (const [id, at, changed, offsets, roster] of groups) {
      const group = this.#touch({ id, at })
      if (changed !== null) this.#change(group, changed)
      if (roster !== undefined) this.#change(group, undefined, Roster.restore(roster))
      group.offsets.restore(offsets)
    }
    for (const id of begun) this.#begin(id)
  }

  checkInvariants (): void {
    const counted = new Usage()
    for (const [id, { changed, roster, offsets, bytes }] of this.#groups) {
      assert(changed === undefined || roster === undefined, 'a group stores its members in one form')
      assert(bytes === textBytes(id) + (roster?.bytes ?? changedBytes(changed)), "a group's size matches its members")
      roster?.checkInvariants()
      offsets.checkInvariants(counted)
      counted.groups++
      counted.bytes += objectBytes + bytes
    }
    this.#staged.checkInvariants(counted)
    this.#settings.checkInvariants(counted)
    this.#shares.checkInvariants(this.#groups)
    assert(isDeepStrictEqual(this.#usage, counted), 'the usage matches the content of the table')
  }

  #touch ({ id, at }: { readonly id: string, readonly at: number }): TableGroup {
    let group = this.#groups.get(id)
    if (group === undefined) {
      this.#groups.set(id, group = new TableGroup(this.#usage))
      this.#usage.groups++
      group.bytes = textBytes(id)
      this.#usage.bytes += objectBytes + group.bytes
    }
    group.at = at
    return group
  }

  #begin (id: string): void {
    const group = this.#groups.get(id)
    if (group !== undefined) group.hasBegun = true
  }

  #change (group: TableGroup, changed: GroupChanged | undefined, roster?: Roster): void {
    this.#resize(group, () => Object.assign(group, { changed, roster }))
  }

  /** Changes a group's members, and counts the change of their size. */
  #resize (group: TableGroup, change: () => void): void {
    const before = group.roster?.bytes ?? changedBytes(group.changed)
    change()
    const growth = (group.roster?.bytes ?? changedBytes(group.changed)) - before
    group.bytes += growth
    this.#usage.bytes += growth
  }

  #enrol (entry: RosterEntry): void {
    const group = this.#touch(entry)
    if (group.type !== entry.type) this.#change(group, undefined, new Roster(entry.type))
    this.#resize(group, () => group.roster!.apply(entry))
    this.#staged.forgetEnded(entry.at)
  }

  #forgetCounts (group: TableGroup, ids: readonly TopicId[]): void {
    if (group.type === 'share') this.#resize(group, () => ids.forEach(id => group.roster!.firstCounts.delete(id)))
  }

  #assign ({ id, generation, assignments }: GroupAssigned): void {
    const group = this.#groups.get(id)
    if (group?.changed?.generation !== generation) return
    const byMember = new Map(assignments)
    const members = group.changed.members.map(member => ({
      ...member,
      assignment: byMember.get(member.memberId) ?? noBytes
    }))
    this.#change(group, { ...group.changed, members, assigned: true })
  }

  #configure ({ id, values }: SettingsChanged): void {
    if (changedDeliveryRule(this.#settings.valuesOf(id), values) !== undefined) this.#shares.fence(id)
    this.#settings.set(id, values)
  }

  #share (entry: ShareEntry): void {
    const group = this.#groups.get(entry.id)
    if (group === undefined) return
    this.#shares.apply(entry, group.offsets)
    if (entry.kind === 'share-gone') this.#forgetCounts(group, entry.topicIds)
  }

  #delete (id: string): void {
    const group = this.#groups.get(id)
    if (group === undefined) return
    this.#change(group, undefined)
    group.offsets.clear()
    this.#shares.deleteGroup(id)
    this.#groups.delete(id)
    this.#usage.groups--
    this.#usage.bytes -= objectBytes + group.bytes
  }
}

function changedBytes (changed: GroupChanged | undefined): number {
  return changed?.members.reduce((bytes, member) => bytes + memberBytes(member), textBytes(changed.protocolType)) ?? 0
}
