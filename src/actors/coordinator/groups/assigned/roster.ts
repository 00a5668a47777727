/** The members of a consumer group or share group. It depends only on the log entries that it has applied. */
import { isDeepStrictEqual } from 'node:util'
import { assert } from '../../../../base/assert.ts'
import type { TopicId } from '../../../../base/ids.ts'
import { objectBytes, protocolsBytes, textBytes } from '../member.ts'
import {
  type AssignedType,
  type Grant,
  MemberEpoch,
  type MemberProfile,
  type MemberSaved,
  type Ownership,
  type RosterEntry,
  type RosterMember
} from './entries.ts'

/** The estimated memory costs, without the texts. */
const [nameBytes, topicBytes, partitionBytes] = [24, 128, 16]
const epochMax = 0x7fffffff

export type SavedRoster = readonly [
  type: AssignedType,
  epoch: number,
  at: number,
  members: readonly RosterMember[],
  firstCounts: MemberSaved['firstCounts']
]

export class Roster {
  readonly type: AssignedType
  /** The newest epoch of any member. It outlives the member, so one that joins again never repeats an epoch. */
  epoch = 0
  /** The time of the last change. */
  at = 0
  /** Rises with each change of a member, so that derived caches can tell that they are stale. It is not stored. */
  changeCount = 0
  /**
   * The number of partitions that each topic had when a share group first subscribed to it. Later partitions are read
   * from their start, or their first records would be skipped.
   */
  readonly firstCounts = new Map<TopicId, number>()
  readonly #members = new Map<string, RosterMember>()
  /** Counts the members that own or are revoking each partition. */
  readonly #holders = new Map<TopicId, Map<number, number>>()
  /** Counts the members that name each topic in their subscription. */
  readonly #subscribers = new Map<string, number>()
  #memberBytes = 0
  #classicCount = 0

  constructor (type: AssignedType) {
    this.type = type
  }

  static restore ([type, epoch, at, members, firstCounts]: SavedRoster): Roster {
    const roster = Object.assign(new Roster(type), { epoch, at })
    for (const member of members) roster.#replace(member.memberId, member)
    for (const [id, count] of firstCounts) roster.firstCounts.set(id, count)
    return roster
  }

  get members (): ReadonlyMap<string, RosterMember> {
    return this.#members
  }
  get bytes (): number {
    return objectBytes + this.#memberBytes + this.firstCounts.size * topicBytes
  }
  /** The number of members that use the classic protocol. */
  get classicCount (): number {
    return this.#classicCount
  }
  get isAllClassic (): boolean {
    return this.#classicCount === this.#members.size
  }
  get nextEpoch (): number {
    return this.epoch % epochMax + 1
  }
  get topicIds (): TopicId[] {
    return [...this.#holders.keys(), ...this.firstCounts.keys()]
  }

  save (): SavedRoster {
    return [this.type, this.epoch, this.at, [...this.#members.values()], [...this.firstCounts]]
  }

  apply (entry: RosterEntry): void {
    this.at = entry.at
    if (entry.kind === 'member-gone') this.#replace(entry.memberId, undefined)
    if (entry.kind !== 'member') return
    const { memberId, epoch } = entry.member
    if (epoch > 0 && epoch !== this.#members.get(memberId)?.epoch) this.epoch = epoch
    this.#replace(memberId, entry.member)
    for (const [id, count] of entry.firstCounts) if (!this.firstCounts.has(id)) this.firstCounts.set(id, count)
  }

  /** Returns the number of members that own or are revoking the partition. */
  membersOn (id: TopicId, partition: number): number {
    return this.#holders.get(id)?.get(partition) ?? 0
  }

  holdsTopic (id: TopicId): boolean {
    return this.#holders.has(id)
  }

  /** Whether a member subscribes to the topic by its name. */
  isSubscribed (name: string): boolean {
    return this.#subscribers.has(name)
  }

  /** Returns the topics that members subscribe to by name, or have been assigned through a pattern. */
  topicsRead (): string[] {
    const held = this.#members.values().flatMap(heldBy).map(({ name }) => name)
    return [...new Set([...this.#subscribers.keys(), ...held])]
  }

  staticMember (instanceId: string): RosterMember | undefined {
    return this.#members.values().find(member => member.instanceId === instanceId)
  }

  /** Returns the member with a request's instance id, or with its member id if it has none. */
  presentOf (memberId: string, instanceId: string | null): RosterMember | undefined {
    const known = this.#members.get(memberId)
    return instanceId === null || known?.instanceId === instanceId ? known : this.staticMember(instanceId)
  }

  checkInvariants (): void {
    const subscribers = new Map<string, number>()
    const holders = new Map<TopicId, Map<number, number>>()
    const instanceIds = new Set<string | null>()
    let bytes = 0
    for (const member of this.#members.values()) {
      const { instanceId, epoch, revoking } = member
      assert(instanceId === null || !instanceIds.has(instanceId), 'an instance id belongs to one member')
      instanceIds.add(instanceId)
      assert(epoch > 0 || (epoch === MemberEpoch.Away && instanceId !== null), 'only a static member can be away')
      assert(revoking.length === 0 || (this.type === 'consumer' && epoch > 0), 'only a running consumer revokes')
      for (const name of member.topics) add(subscribers, name, 1)
      for (const { id, partitions } of heldBy(member)) {
        const counts = holders.get(id) ?? new Map<number, number>()
        holders.set(id, counts)
        for (const partition of partitions) {
          assert(this.type === 'share' || !counts.has(partition), 'a partition of a consumer group has one holder')
          add(counts, partition, 1)
        }
      }
      bytes += profileBytes(member) + ownershipBytes(member)
    }
    assert(isDeepStrictEqual(subscribers, this.#subscribers), 'the counts of subscribers match the members')
    assert(isDeepStrictEqual(holders, this.#holders), 'the counts of holders match the members')
    const classic = [...this.#members.values()].filter(member => member.classic !== undefined)
    assert(classic.length === this.#classicCount, 'the classic members are counted')
    assert(bytes === this.#memberBytes, "the roster's size matches the members")
  }

  #replace (memberId: string, member: RosterMember | undefined): void {
    const old = this.#members.get(memberId)
    this.changeCount++
    if (old !== undefined) this.#count(old, -1)
    if (member === undefined) this.#members.delete(memberId)
    else {
      this.#members.set(memberId, member)
      this.#count(member, 1)
    }
  }

  #count (member: RosterMember, sign: 1 | -1): void {
    this.#memberBytes += sign * (profileBytes(member) + ownershipBytes(member))
    if (member.classic !== undefined) this.#classicCount += sign
    for (const name of member.topics) add(this.#subscribers, name, sign)
    for (const { id, partitions } of heldBy(member)) {
      const counts = this.#holders.get(id) ?? new Map<number, number>()
      for (const partition of partitions) add(counts, partition, sign)
      if (counts.size === 0) this.#holders.delete(id)
      else this.#holders.set(id, counts)
    }
  }
}

/** Returns the partitions that the member may be reading. */
export function heldBy ({ assigned, revoking }: Ownership): Grant[] {
  return [...assigned, ...revoking]
}

export function profileBytes (profile: MemberProfile | undefined): number {
  if (profile === undefined) return 0
  const { memberId, instanceId, rackId, clientId, caller, pattern, topics, classic } = profile
  const own = objectBytes + textBytes(memberId, instanceId, rackId, clientId, caller?.principal, pattern) +
    protocolsBytes(classic?.protocols ?? [])
  return topics.reduce((bytes, name) => bytes + nameBytes + textBytes(name), own)
}

export function ownershipBytes (ownership: Ownership | undefined): number {
  return (ownership === undefined ? [] : heldBy(ownership))
    .reduce((bytes, { name, partitions }) => bytes + topicBytes + name.length + partitions.length * partitionBytes, 0)
}

function add<Key> (counts: Map<Key, number>, key: Key, change: number): void {
  const count = (counts.get(key) ?? 0) + change
  if (count === 0) counts.delete(key)
  else counts.set(key, count)
}
