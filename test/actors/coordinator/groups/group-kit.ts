/** Runs a group coordinator synchronously in virtual time: messages go in, and replies and timers come out. */
import type { ActorId, PartitionIndex, TopicId } from '../../../../src/base/ids.ts'
import { decode, encode } from '../../../../src/base/encoding/msgpack.ts'
import { seededRandom } from '../../../../src/base/prng.ts'
import type { GroupConfig } from '../../../../src/actors/coordinator/groups/group-config.ts'
import type { TopicCatalog } from '../../../../src/actors/coordinator/groups/assigned/topic-index.ts'
import {
  GroupCoordinator,
  type GroupCoordinatorOptions
} from '../../../../src/actors/coordinator/groups/group-coordinator.ts'
import { GroupTable } from '../../../../src/actors/coordinator/groups/group-table.ts'
import type {
  CheckTopics,
  GroupMessage,
  GroupReply,
  GroupRequest,
  Joined,
  JoinGroup,
  NameTopics
} from '../../../../src/actors/coordinator/groups/messages.ts'
import { featureRange } from '../../../../src/protocol/domain/versions.ts'
import type { AskLeader } from '../../../../src/replication/replica/link-messages.ts'
import type { JoinTransaction, TransactionJoined } from '../../../../src/actors/coordinator/transactions/messages.ts'
import type { Message, Outbox, RequestBody, Reply } from '../../../../src/runtime/actor.ts'

const requester = 7 as ActorId
const controller = 8 as ActorId
/** Where the groups of a kit are kept. */
export const place = { topicId: 'offsets' as TopicId, partition: 3 as PartitionIndex, network: 9 as ActorId }
type Fields<M> = M extends GroupRequest ? Omit<M, 'replyTo' | 'correlation'> : never
export type CoordinatorOptions = Omit<GroupCoordinatorOptions, 'table' | 'decisions'>
type ReplyOf<K extends GroupReply['kind']> = Extract<GroupReply, { kind: K }>

/** The catalog of a coordinator that serves only classic groups. */
export const noCatalog: TopicCatalog = {
  revision: () => undefined,
  topics: () => [],
  nameOf: () => undefined,
  leaderOf: () => '',
  offsetsRetentionMs: () => 0,
  featureLevel: () => featureRange.min,
  aclVersion: () => 0,
  canDecide: () => false,
  mayDescribe: () => false
}

/** Returns a coordinator without a log, whose changes take effect at once. */
function withoutLog (options: CoordinatorOptions, table: GroupTable): GroupCoordinator {
  const decisions: GroupCoordinatorOptions['decisions'] = {
    decide (entries, decided, out) {
      for (const entry of entries) table.apply(entry)
      decided(true, out)
    },
    read: (current, out) => current(true, out)
  }
  return new GroupCoordinator({ ...options, table, decisions })
}

export class GroupKit {
  coordinator: GroupCoordinator
  now = 1000
  /** The replies by correlation id. A second reply to the same request throws. */
  readonly replies = new Map<number, GroupReply>()
  readonly timers = new Map<number, { dueMs: number, message: Message }>()
  /** Topics that the controller was asked about last. */
  checked: readonly TopicId[] = []
  /** Topics whose names the controller was asked for, and has not told yet. */
  #unnamed: readonly TopicId[] = []
  /** Correlations that were used. */
  requested = 0
  /** The requests in flight to transaction coordinators, by correlation id. */
  readonly requests = new Map<number, RequestBody<JoinTransaction>>()
  /** The requests for a transaction's outcome, one to each transaction coordinator. */
  searches: number[] = []
  /** True: messages are MessagePack on their way, as between threads; else they are plain calls. */
  acrossThreads = false
  /** The invariants are checked after this many steps. A test with a large state raises it. */
  checkInterval = 1
  #steps = 0
  readonly #table = new GroupTable()
  #timerId = 0
  #requestCount = 0
  readonly outbox: Outbox

  constructor (
    config: Partial<GroupConfig> = {},
    make?: (options: CoordinatorOptions) => GroupCoordinator
  ) {
    const options: CoordinatorOptions = {
      controller,
      place,
      catalog: noCatalog,
      random: seededRandom(1),
      wallMs: now => 1e12 + now,
      config: { initialRebalanceDelayMs: 0, ...config }
    }
    this.coordinator = make?.(options) ?? withoutLog(options, this.#table)
    this.outbox = {
      self: 1 as ActorId,
      tell: (to, message: Message) => {
        if (to === controller) {
          if (message.kind === 'name-topics') this.#unnamed = (message as NameTopics).ids
          else this.checked = (message as CheckTopics).ids
          return
        }
        const reply = this.#carry(message as GroupReply)
        if (to !== requester || this.replies.has(reply.correlation)) throw new Error('an answer that nobody asked for')
        this.replies.set(reply.correlation, reply)
      },
      ask: (to, requested: Message) => {
        const { body } = requested as AskLeader
        // Those of clients begin at 1.
        const correlation = -(++this.#requestCount)
        if (to !== place.network || !['join-transaction', 'find-outcome'].includes(body.kind)) {
          throw new Error('a question to nobody')
        }
        if (body.kind === 'find-outcome') this.searches.push(correlation)
        else this.requests.set(correlation, body as Message as RequestBody<JoinTransaction>)
        return correlation
      },
      timer: (delayMs, message) => {
        if (!(delayMs >= 0)) throw new Error(`a timer of ${delayMs} ms`)
        this.timers.set(++this.#timerId, { dueMs: this.now + delayMs, message })
        return this.#timerId
      },
      tick: () => {
        throw new Error('the coordinator has no pace')
      },
      cancel: timer => {
        this.timers.delete(timer)
      },
      reportProgress: () => {},
      turnEnd: () => {},
      effect: () => {}
    }
  }

  /** Sends a request and returns its correlation. */
  send (fields: Fields<GroupRequest>): number {
    const correlation = ++this.requested
    this.deliver(this.#carry({ ...fields, replyTo: requester, correlation } as GroupRequest))
    return correlation
  }

  #carry<M extends Message> (message: M): M {
    return this.acrossThreads ? decode<M>(encode(message)) : message
  }

  deliver (message: GroupMessage): void {
    this.coordinator.receive(message, this.outbox, this.now)
    this.stepped()
    const names = this.#unnamed.map(id => [id, id] as const)
    this.#unnamed = []
    if (names.length > 0) this.deliver({ kind: 'topics-named', names })
  }

  protected stepped (): void {
    if (++this.#steps % this.checkInterval === 0) this.checkInvariants()
  }

  checkInvariants (): void {
    this.#table.checkInvariants()
    this.coordinator.checkInvariants(true)
  }

  /** Replies to the oldest request to a transaction coordinator. */
  reply (reply: Partial<Omit<TransactionJoined, 'kind'>> & { readonly kind?: string } = {}): void {
    const [correlation] = this.requests.keys().take(1)
    if (correlation === undefined) throw new Error('nothing was asked')
    this.requests.delete(correlation)
    this.hear({ kind: 'transaction-joined', errorCode: 0, number: 1, missing: [], ...reply, correlation } as Reply)
  }

  hear (reply: Reply): void {
    this.coordinator.onReply(reply, this.outbox, this.now)
    this.stepped()
  }

  /** Sends a request that gets an immediate reply, and returns the reply. */
  ask<K extends GroupReply['kind']> (kind: K, fields: Fields<GroupRequest>): ReplyOf<K> {
    return this.respond(kind, this.send(fields))
  }

  respond<K extends GroupReply['kind']> (kind: K, correlation: number): ReplyOf<K> {
    const reply = this.replies.get(correlation)
    if (reply === undefined) throw new Error(`request ${correlation} waits for its answer`)
    if (reply.kind !== kind) throw new Error(`${reply.kind} where ${kind} was expected`)
    return reply as ReplyOf<K>
  }

  waits (correlation: number): boolean {
    return !this.replies.has(correlation)
  }

  /** Moves time on; timers fire in their order, each at its moment. */
  advance (ms: number): void {
    const end = this.now + ms
    for (let fired = 0; fired < 100_000; fired++) {
      let next: [number, { dueMs: number, message: Message }] | undefined
      for (const entry of this.timers) {
        if (entry[1].dueMs <= end && (next === undefined || entry[1].dueMs < next[1].dueMs)) next = entry
      }
      if (next === undefined) break
      this.timers.delete(next[0])
      this.now = Math.max(this.now, next[1].dueMs)
      this.deliver(next[1].message as GroupMessage)
    }
    this.now = end
  }

  sendJoin (fields: Partial<Fields<JoinGroup>> = {}): number {
    return this.send(joinFields(fields))
  }

  /**
   * A newcomer's way in as clients since JoinGroup 4 go it: told its id, it comes again. Returns id and open request.
   */
  enter (fields: Partial<Fields<JoinGroup>> = {}): { memberId: string, joining: number } {
    const { memberId } = this.ask('joined', joinFields(fields))
    return { memberId, joining: this.sendJoin({ ...fields, memberId }) }
  }

  sync (
    joined: Joined,
    assignments: Record<string, string> = {},
    fields: { groupId?: string, instanceId?: string } = {}
  ): number {
    return this.send({
      kind: 'sync-group',
      groupId: 'g',
      instanceId: null,
      generation: joined.generation,
      memberId: joined.memberId,
      protocolType: null,
      protocolName: null,
      assignments: Object.entries(assignments).map(([memberId, text]) => ({ memberId, assignment: bytes(text) })),
      ...fields
    })
  }

  heartbeat (
    { memberId, generation }: Pick<Joined, 'memberId' | 'generation'>,
    instanceId: string | null = null
  ): number {
    return this.ask('heartbeat-taken', { kind: 'heartbeat', groupId: 'g', memberId, generation, instanceId }).errorCode
  }

  leave (...members: { memberId: string, instanceId: string | null }[]): number[] {
    return this.ask('left', { kind: 'leave-group', groupId: 'g', members }).members.map(({ errorCode }) => errorCode)
  }

  commit (
    fields: {
      generation?: number
      memberId?: string
      topic?: string
      partition?: number
      offset?: number
      metadata?: string | null
      groupId?: string
    } = {}
  ): number {
    const { generation = -1, memberId = '', topic = 't', partition = 0, offset = 5, metadata = null, groupId = 'g' } =
      fields
    return this.ask('offsets-committed', {
      kind: 'offset-commit',
      groupId,
      generation,
      memberId,
      instanceId: null,
      topics: [{ id: topic as TopicId, partitions: [{ partition, offset, leaderEpoch: 3, metadata }] }]
    }).errorCodes[0]!
  }

  /** The id of a topic is its name here. Returns what is committed, as `topic-partition=offset`. */
  committed (groupId = 'g'): string[] {
    const { groups } = this.ask('offsets-fetched', {
      kind: 'offset-fetch',
      groups: [{ groupId, topics: null, isPartial: false }]
    })
    return groups[0]!.topics.flatMap(({ id, partitions }) =>
      partitions.map(({ partition, offset }) => `${id}-${partition}=${offset}`)
    )
  }

  state (groupId = 'g'): string {
    return this.ask('groups-described', { kind: 'describe-groups', groupIds: [groupId] }).groups[0]!.state
  }
}

/** Returns the JoinGroup fields of a new member. */
export function joinFields (fields: Partial<Fields<JoinGroup>> = {}): Fields<JoinGroup> {
  return {
    kind: 'join-group',
    groupId: 'g',
    memberId: '',
    instanceId: null,
    clientId: 'client',
    clientHost: '/127.0.0.1',
    sessionTimeoutMs: 10_000,
    rebalanceTimeoutMs: 60_000,
    protocolType: 'consumer',
    protocols: [{ name: 'range', metadata: bytes('m') }],
    memberIdRequired: true,
    canSkipAssignment: true,
    ...fields
  }
}

export function bytes (text: string): Uint8Array {
  return new TextEncoder().encode(text)
}

export function text (bytes: Uint8Array): string {
  return new TextDecoder().decode(bytes)
}
