/** A coordinator that allows mixed groups, and members of the classic protocol. */
import assert from 'node:assert/strict'
import type { Partitions } from '../../../../../src/actors/coordinator/groups/assigned/partitions.ts'
import type { GroupConfig } from '../../../../../src/actors/coordinator/groups/group-config.ts'
import type { Joined, JoinGroup } from '../../../../../src/actors/coordinator/groups/messages.ts'
import { parseSubscription } from '../../../../../src/actors/coordinator/groups/subscription.ts'
import type { TopicId } from '../../../../../src/base/ids.ts'
import { assignedTopics, assignmentBytes } from '../../../../../src/client/consumer/assignment.ts'
import { ErrorCode } from '../../../../../src/protocol/domain/error-code.ts'
import { labels, MemberKit, type TestMember } from '../assigned/member-kit.ts'
import { subscription, withUserData } from './classic-bytes.ts'

export interface ClassicOptions {
  readonly isCooperative?: boolean
  readonly instanceId?: string | null
  readonly assignor?: string
  /** The user data of its subscription, and of the assignments that it makes as the leader. */
  readonly sends?: string
  readonly assigns?: string
}

export class MixedKit extends MemberKit {
  constructor (config: Partial<GroupConfig> = {}) {
    super(config)
    this.world.topics = { t: 6 }
    this.acrossThreads = true
  }

  classic (options: ClassicOptions = {}): ClassicMember {
    return new ClassicMember(this, options)
  }

  /** Runs the members for some seconds, checks that no partition ever has two owners, and returns their shares. */
  shares (...members: Array<TestMember | ClassicMember>): number[] {
    for (let round = 0; round < 30; round++) {
      this.advance(250)
      for (const member of members) {
        member.beat()
        assertOneOwner(members)
      }
    }
    return members.map(({ owned }) => labels(owned).length)
  }
}

export function assertOneOwner (members: ReadonlyArray<TestMember | ClassicMember>): void {
  const owned = members.flatMap(({ owned }) => labels(owned))
  assert.equal(new Set(owned).size, owned.length, 'a partition has two owners')
}

export class ClassicMember {
  memberId = ''
  generation = -1
  errorCode = 0
  topics = ['t']
  owned: readonly Partitions[] = []
  next: 'join' | 'sync' | 'heartbeat' = 'join'
  /** The correlation id of the request whose response it waits for. */
  awaited: number | undefined
  readonly #kit: MixedKit
  readonly #options: ClassicOptions
  #led: Joined['members'] = []

  constructor (kit: MixedKit, options: ClassicOptions) {
    this.#kit = kit
    this.#options = options
  }

  /** Returns a function that sends the member's next request as it is now. */
  request (more: Partial<JoinGroup> = {}): () => number {
    const { instanceId = null, assignor = 'range', isCooperative, sends } = this.#options
    const ids = { groupId: 'g', memberId: this.memberId, generation: this.generation, instanceId }
    if (this.next === 'heartbeat') return () => this.#kit.send({ kind: 'heartbeat', ...ids })
    if (this.next === 'sync') {
      const assignments = this.#assign()
      return () =>
        this.#kit.send({ kind: 'sync-group', ...ids, protocolType: null, protocolName: assignor, assignments })
    }
    if (!isCooperative) this.owned = []
    const metadata = subscription(
      this.topics,
      this.owned.map(({ id, partitions }) => ({ topic: id, partitions })),
      sends
    )
    const caller = { principal: 'classic', host: '127.0.0.1', listener: 'kafka' } as const
    return () => this.#kit.sendJoin({ ...ids, caller, protocols: [{ name: assignor, metadata }], ...more })
  }

  /** Sends the next request unless one is waiting, and acts on its response. Returns the last error code. */
  beat (more: Partial<JoinGroup> = {}): number {
    this.awaited ??= this.request(more)()
    const reply = this.#kit.replies.get(this.awaited)
    if (reply !== undefined) this.awaited = undefined
    if (reply === undefined || !('errorCode' in reply)) return this.errorCode
    this.errorCode = reply.errorCode
    this.next = reply.errorCode === 0 ? 'heartbeat' : 'join'
    if (reply.kind === 'joined') this.memberId = reply.memberId
    if (reply.errorCode === ErrorCode.UNKNOWN_MEMBER_ID) this.memberId = ''
    if (this.memberId === '' || reply.errorCode === ErrorCode.ILLEGAL_GENERATION) this.owned = []
    if (reply.errorCode !== 0) return reply.errorCode
    if (reply.kind === 'joined') {
      this.generation = reply.generation
      this.#led = reply.members
      this.next = 'sync'
    } else if (reply.kind === 'synced') {
      const before = new Set(labels(this.owned))
      this.owned = assignedTopics(reply.assignment)!.map(({ topic, partitions }) => ({
        id: topic as TopicId,
        partitions
      }))
      if (!before.isSubsetOf(new Set(labels(this.owned)))) this.next = 'join'
    }
    return 0
  }

  /** Deals out the partitions of `t` in turn, and holds back those that another member still reads. */
  #assign (): Array<{ memberId: string, assignment: Uint8Array }> {
    const claims = this.#led.map(({ metadata }) =>
      parseSubscription(metadata)!.owned.flatMap(entry => entry.partitions)
    )
    return this.#led.map(({ memberId }, index) => {
      const taken = new Set(claims.toSpliced(index, 1).flat())
      const partitions = [...Array(this.#kit.world.topics.t).keys()]
        .filter(partition => partition % claims.length === index && !taken.has(partition))
      return {
        memberId,
        assignment: withUserData(assignmentBytes([{ topic: 't', partitions }]), this.#options.assigns ?? '')
      }
    })
  }
}

/** Returns a settled group with one member of each protocol. */
export function mixedPair (options: ClassicOptions = {}): { kit: MixedKit, old: ClassicMember, modern: TestMember } {
  const kit = new MixedKit()
  const old = kit.classic(options)
  kit.shares(old)
  const modern = kit.join('modern')
  assert.deepEqual(kit.shares(old, modern), [3, 3])
  return { kit, old, modern }
}
