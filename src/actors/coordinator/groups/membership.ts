/**
 * The membership of a group: its members, its static members by instance id, its leader, and its invited members, which
 * were told their id (MEMBER_ID_REQUIRED) and have not joined with it yet.
 */
import { assert } from '../../../base/assert.ts'
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import type { Deadline } from '../../../runtime/deadlines.ts'
import type { Usage } from './budget.ts'
import type { Joined, JoinGroup } from './messages.ts'
import { joinBytes, type Member, memberBytes, objectBytes } from './member.ts'

export class Membership {
  readonly #members = new Map<string, Member>()
  /** The current member id of each static member, by group instance id. */
  readonly #static = new Map<string, string>()
  /** Protocol name → how many members support it. */
  readonly #supporters = new Map<string, number>()
  readonly #invited = new Map<string, Deadline>()
  /** The new members that were told their id and must now join again with it. A rebalance waits for them. */
  readonly #awaited = new Set<string>()
  readonly #usage: Usage

  /** The id of the member that assigns partitions to the group's members; empty if there are no members. */
  leader = ''
  #joinBytes = 0
  #assignmentBytes = 0

  constructor (usage: Usage) {
    this.#usage = usage
  }

  get size (): number {
    return this.#members.size
  }
  /** The size in bytes of the joined members and their JoinGroup metadata, excluding their assignments. */
  get joinBytes (): number {
    return this.#joinBytes
  }
  get assignmentBytes (): number {
    return this.#assignmentBytes
  }
  get bytes (): number {
    return this.#joinBytes + this.#assignmentBytes
  }
  get (memberId: string): Member | undefined {
    return this.#members.get(memberId)
  }
  [Symbol.iterator] (): IterableIterator<Member> {
    return this.#members.values()
  }
  /** The clients that were told their member id and have not joined with it yet, each with its deadline. */
  get invited (): ReadonlyMap<string, Deadline> {
    return this.#invited
  }
  staticMemberId (instanceId: string): string | undefined {
    return this.#static.get(instanceId)
  }

  /** Finds the member that sent a JoinGroup. Uses the member id, or the instance id if the member id is empty. */
  presentOf ({ memberId, instanceId }: Pick<JoinGroup, 'memberId' | 'instanceId'>): Member | undefined {
    return this.#members.get(memberId === '' && instanceId !== null ? this.#static.get(instanceId) ?? '' : memberId)
  }

  /** Returns the error code that rejects a request with these ids, or 0 if they are valid. */
  check (memberId: string, instanceId: string | null): number {
    if (instanceId !== null) {
      const holder = this.#static.get(instanceId)
      if (holder === undefined) return ErrorCode.UNKNOWN_MEMBER_ID
      if (holder !== memberId) return ErrorCode.FENCED_INSTANCE_ID
    }
    return this.#members.has(memberId) ? ErrorCode.NONE : ErrorCode.UNKNOWN_MEMBER_ID
  }

  addInvited (memberId: string, deadline: Deadline): void {
    this.#invited.set(memberId, deadline)
    this.#awaited.add(memberId)
    this.#usage.bytes += objectBytes
    this.#usage.members++
  }

  /** Forgets a member id given out with MEMBER_ID_REQUIRED. Returns its deadline, or undefined if it is unknown. */
  removeInvited (memberId: string): Deadline | undefined {
    const deadline = this.#invited.get(memberId)
    if (deadline === undefined) return undefined
    this.#usage.bytes -= objectBytes
    this.#usage.members--
    this.#invited.delete(memberId)
    this.#awaited.delete(memberId)
    return deadline
  }

  /**
   * A rebalance waits for clients that were given a member id but have not joined with it yet. This ends the wait for
   * one such client, and returns false if it was not awaited.
   */
  stopAwaiting (memberId: string): boolean {
    return this.#awaited.delete(memberId)
  }

  add (member: Member): void {
    assert(!this.#members.has(member.memberId), 'a member is added once')
    this.#members.set(member.memberId, member)
    if (member.instanceId !== null) this.#static.set(member.instanceId, member.memberId)
    if (this.leader === '') this.leader = member.memberId
    this.#usage.members++
    this.#count(member, 1)
  }

  /** Runs `change`, which alters a member's protocols or assignment, and updates the size and protocol counts. */
  change (member: Member, change: () => void): void {
    this.#count(member, -1)
    change()
    this.#count(member, 1)
  }

  /** Removes a member. If it was the leader, the longest-standing member becomes the leader. */
  remove (member: Member): void {
    assert(this.#members.delete(member.memberId), 'only a member can be removed')
    if (member.instanceId !== null) this.#static.delete(member.instanceId)
    this.#usage.members--
    this.#count(member, -1)
    if (this.leader === member.memberId) this.leader = this.#members.keys().next().value ?? ''
  }

  /** Replaces `old` with `newMember`, which has the same instance id and inherits the leader role. */
  replace (old: Member, newMember: Member): void {
    const led = this.leader === old.memberId
    this.remove(old)
    this.add(newMember)
    if (led) this.leader = newMember.memberId
  }

  /**
   * Ensures that the leader is a member that has joined this rebalance, by choosing another leader if necessary.
   * Returns false if no member has joined.
   */
  electJoiningLeader (): boolean {
    if (this.get(this.leader)?.joining) return true
    for (const member of this) {
      if (member.joining === null) continue
      this.leader = member.memberId
      return true
    }
    return false
  }

  /** Whether everyone has joined the rebalance, including new clients that were told to rejoin with a member id. */
  get haveAllJoined (): boolean {
    if (this.#awaited.size > 0) return false
    for (const member of this) if (member.joining === null) return false
    return true
  }

  get rebalanceTimeoutMs (): number {
    let timeoutMs = 0
    for (const member of this) timeoutMs = Math.max(timeoutMs, member.rebalanceTimeoutMs)
    return timeoutMs
  }

  /** Whether every member other than `except` supports this protocol. */
  isCommon (protocolName: string, except?: Member): boolean {
    const supporters = this.#supporters.get(protocolName) ?? 0
    return except === undefined
      ? supporters === this.size
      : supporters - Number(except.protocols.has(protocolName)) === this.size - 1
  }

  /** Picks the most preferred of the protocols that all members support. The longest-standing member breaks a tie. */
  selectProtocol (): string {
    const votes = new Map<string, number>()
    let winner = ''
    for (const member of this) {
      const name = member.protocols.keys().find(name => this.isCommon(name))
      assert(name !== undefined, 'the members of a group have a protocol in common')
      votes.set(name, (votes.get(name) ?? 0) + 1)
    }
    for (const [name, count] of votes) if (count > (votes.get(winner) ?? 0)) winner = name
    return winner
  }

  /** Returns the member list for the leader's JoinGroup response, with the metadata of the selected protocol. */
  roster (protocolName: string): Joined['members'] {
    return Array.from(this, member => ({
      memberId: member.memberId,
      instanceId: member.instanceId,
      metadata: member.protocols.get(protocolName)!
    }))
  }

  /** @param counted  receives the members, and the size of the invited ones */
  checkInvariants (counted: Usage): void {
    const members = [...this]
    const statics = members.filter(({ instanceId }) => instanceId !== null)
    assert(
      statics.length === this.#static.size &&
        statics.every(({ instanceId, memberId }) => this.#static.get(instanceId!) === memberId),
      'each instance id names its member'
    )
    const supporters = Map.groupBy(members.flatMap(({ protocols }) => [...protocols.keys()]), name => name)
    assert(
      supporters.size === this.#supporters.size &&
        supporters.entries().every(([name, { length }]) => this.#supporters.get(name) === length),
      'the supporters of each protocol are counted'
    )
    assert(this.size === 0 || supporters.keys().some(name => this.isCommon(name)), 'the members share a protocol')
    assert(this.size === 0 ? this.leader === '' : this.#members.has(this.leader), 'the leader is a member')
    assert(this.#awaited.isSubsetOf(this.#invited), 'only invited clients are awaited')
    assert(this.#invited.keys().every(memberId => !this.#members.has(memberId)), 'an invitation ends with the join')
    assert(this.#joinBytes === members.reduce((sum, member) => sum + joinBytes(member), 0), 'joins are counted')
    assert(this.bytes === members.reduce((sum, member) => sum + memberBytes(member), 0), 'assignments are counted')
    counted.members += this.size + this.#invited.size
    counted.bytes += this.#invited.size * objectBytes
  }

  #count (member: Member, sign: 1 | -1): void {
    this.#joinBytes += sign * joinBytes(member)
    this.#assignmentBytes += sign * member.assignment.length
    for (const name of member.protocols.keys()) {
      const count = (this.#supporters.get(name) ?? 0) + sign
      if (count === 0) this.#supporters.delete(name)
      else this.#supporters.set(name, count)
    }
  }
}
