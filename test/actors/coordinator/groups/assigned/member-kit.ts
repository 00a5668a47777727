/** A coordinator with topics and ACLs, and members of its consumer groups and share groups. */
import type {
  MemberHeartbeat,
  MemberHeartbeatTaken
} from '../../../../../src/actors/coordinator/groups/assigned/messages.ts'
import type { Partitions } from '../../../../../src/actors/coordinator/groups/assigned/partitions.ts'
import type { GroupConfig } from '../../../../../src/actors/coordinator/groups/group-config.ts'
import type { TopicId } from '../../../../../src/base/ids.ts'
import { seededRandom } from '../../../../../src/base/prng.ts'
import { LogKit } from '../log-kit.ts'
import type { CoordinatorOptions } from '../group-kit.ts'

export type Fields = Partial<Omit<MemberHeartbeat, 'replyTo' | 'correlation'>>

class Surroundings {
  /** The partition counts by topic id. The name is the id without primes, so `t'` is a recreated `t`. */
  topics: Record<string, number> = { t: 4 }
  /** The denials, as `principal topic`. */
  readonly denied: string[] = []
  areAclsCurrent = true
  isDiskFull = false
}

export class MemberKit extends LogKit {
  readonly world: Surroundings

  constructor (config: Partial<GroupConfig> = {}, more: Partial<CoordinatorOptions> = {}) {
    const world = new Surroundings()
    super(config, {
      ...more,
      canDecide: () => !world.isDiskFull,
      catalog: {
        revision: () => world.topics,
        topics: () =>
          Object.entries(world.topics)
            .map(([id, partitionCount]) => ({ id: id as TopicId, name: id.replace("'", ''), partitionCount })),
        nameOf: id => id.replace("'", ''),
        leaderOf: () => '',
        offsetsRetentionMs: () => 0,
        featureLevel: () => 0,
        aclVersion: () => world.denied.length,
        canDecide: () => world.areAclsCurrent,
        mayDescribe: ({ principal }, topic) => !world.denied.includes(`${principal} ${topic}`)
      }
    })
    this.world = world
  }

  join (memberId: string, fields: Fields = {}): TestMember {
    const member = new TestMember(this, memberId, fields)
    member.beat()
    return member
  }

  /** Lets the members send heartbeats for three seconds, and returns their partitions. */
  run (...members: TestMember[]): string[] {
    for (let round = 0; round < 6; round++) {
      this.advance(500)
      for (const member of members) member.beat()
    }
    return members.map(({ owned }) => labels(owned).join(' '))
  }

  listed (filter: { states?: string[], types?: string[] } = {}): string[] {
    return this.ask('groups-listed', { kind: 'list-groups', states: [], types: [], ...filter }).groups
      .map(({ groupId, type, state }) => `${groupId} ${type} ${state}`)
  }
}

export class TestMember {
  readonly memberId: string
  epoch = 0
  errorCode = 0
  owned: readonly Partitions[] = []
  readonly #kit: MemberKit
  readonly #fields: Fields

  constructor (kit: MemberKit, memberId: string, fields: Fields = {}) {
    this.memberId = memberId
    this.#kit = kit
    this.#fields = fields
  }

  /** Sends a heartbeat, and returns its correlation id. */
  send (fields: Fields = {}): number {
    const { memberId, epoch, owned } = this
    const isJoin = (fields.epoch ?? epoch) === 0
    return this.#kit.send({
      kind: 'member-heartbeat',
      type: 'consumer',
      groupId: 'g',
      memberId,
      epoch,
      instanceId: null,
      rackId: null,
      clientId: 'client',
      clientHost: '/127.0.0.1',
      caller: { principal: memberId, host: '127.0.0.1', listener: 'kafka' },
      rebalanceTimeoutMs: 10_000,
      topics: ['t'],
      pattern: null,
      assignor: null,
      owned: [],
      ...this.#fields,
      ...isJoin ? {} : { topics: null, pattern: null, owned },
      ...fields
    })
  }

  /** Sends a heartbeat whose response does not reach the member. */
  peek (fields: Fields = {}): MemberHeartbeatTaken {
    return this.#kit.respond('member-heartbeat-taken', this.send(fields))
  }

  beat (fields: Fields = {}): void {
    this.take(this.send(fields))
  }

  /** Acts on the response to a heartbeat. */
  take (correlation: number): void {
    const { errorCode, epoch, assignment } = this.#kit.respond('member-heartbeat-taken', correlation)
    this.errorCode = errorCode
    this.epoch = epoch
    this.owned = errorCode === 0 ? assignment ?? this.owned : []
  }
}

export function labels (list: readonly Partitions[] | null): string[] {
  return (list ?? []).flatMap(({ id, partitions }) => partitions.map(partition => `${id}${partition}`)).sort()
}

export function dice (seed: number): (sides: number) => number {
  const random = seededRandom(seed)
  return sides => random.uint32() % sides
}
