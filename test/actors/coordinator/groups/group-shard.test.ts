/**
 * Groups in a partition on three brokers: the leader coordinates them, and has everything that was acknowledged before.
 */
import t from 'tap'
import type { Message } from '../../../../src/base/effect.ts'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import type { PartitionIndex, TopicId } from '../../../../src/base/ids.ts'
import { encode } from '../../../../src/base/encoding/msgpack.ts'
import { seededRandom } from '../../../../src/base/prng.ts'
import { GroupCoordinator } from '../../../../src/actors/coordinator/groups/group-coordinator.ts'
import type { GroupEntry } from '../../../../src/actors/coordinator/groups/group-entry.ts'
import { GroupTable } from '../../../../src/actors/coordinator/groups/group-table.ts'
import { isGroupMessage } from '../../../../src/actors/coordinator/groups/messages.ts'
import { CoordinatorShard } from '../../../../src/actors/coordinator/coordinator-shard.ts'
import { LogEntries } from '../../../../src/replication/replica/log-entries.ts'
import { Cluster, clientId, type ClusterOptions, controllerId, type Node } from '../../../replication/replica/kit.ts'
import { ActorKit, KitOutbox } from '../../../runtime/kit.ts'
import { joinFields, noCatalog, place, text } from './group-kit.ts'

type State = LogEntries<GroupEntry, GroupTable>
type GroupShard = CoordinatorShard<GroupEntry, GroupTable, GroupCoordinator>
const topic = 't' as TopicId

class Shard {
  readonly leads = new Set<number>()
  /** Why logs took nothing, as operators are told, and `none` when one accepts writes again. */
  readonly rejections: string[] = []
  readonly actors = new Map<number, GroupShard>()
  #correlation = 0
  readonly cluster: Cluster<State>

  constructor (options: ClusterOptions = {}) {
    this.cluster = new Cluster<State>({
      state: () => new LogEntries<GroupEntry, GroupTable>(new GroupTable()),
      actor: ({ replica, state, node, config }) =>
        this.#keep(
          node,
          new CoordinatorShard({
            replica,
            entries: state,
            topicId: '000102030405060708090a0b0c0d0e0f' as TopicId,
            partition: 0 as PartitionIndex,
            controller: controllerId,
            coordinate: host => new GroupCoordinator({
              table: host.machine,
              decisions: host,
              place,
              catalog: noCatalog,
              controller: controllerId,
              random: seededRandom(node.member),
              wallMs: now => 1e12 + now,
              config: { initialRebalanceDelayMs: 0 }
            }),
            takes: isGroupMessage,
            needsNoLog: ({ kind }) => kind === 'heartbeat',
            configOf: () => config,
            metrics: {
              leading: leads => {
                if (leads) this.leads.add(node.member)
                else this.leads.delete(node.member)
              },
              rejecting: reason => this.rejections.push(reason),
              accepting: () => this.rejections.push('none')
            }
          })
        )
    }, options)
  }

  #keep ({ member }: Node<State>, actor: GroupShard): GroupShard {
    this.actors.set(member, actor)
    return actor
  }

  ask (node: Node<State>, message: object): number {
    const correlation = ++this.#correlation
    node.tell({ replyTo: clientId, correlation, ...message })
    return correlation
  }

  respond (node: Node<State>, correlation: number): any {
    const replies = node.replies.filter(reply => reply.correlation === correlation)
    if (replies.length > 1) throw new Error('answered twice')
    return replies[0]
  }

  /** Retries a request at the current leader until it gets a reply, as clients do. */
  async call (message: object): Promise<any> {
    for (let i = 0; i < 100; i++) {
      const node = await this.cluster.elected()
      const correlation = this.ask(node, message)
      await this.cluster.until(
        () => this.respond(node, correlation) !== undefined,
        `an answer to ${JSON.stringify(message)}`
      )
      const reply = this.respond(node, correlation)
      if (reply.kind !== 'undeliverable') return reply
    }
    throw new Error('nobody coordinates')
  }

  async join (): Promise<any> {
    const { memberId } = await this.call(joinFields())
    const joined = await this.call(joinFields({ memberId }))
    await this.call({
      kind: 'sync-group',
      groupId: 'g',
      generation: joined.generation,
      memberId,
      instanceId: null,
      protocolType: null,
      protocolName: null,
      assignments: [{ memberId, assignment: Buffer.from('all') }]
    })
    return joined
  }

  commit ({ memberId, generation }: { memberId: string, generation: number }, offset: number): object {
    return {
      kind: 'offset-commit',
      groupId: 'g',
      generation,
      memberId,
      instanceId: null,
      topics: [{ id: topic, partitions: [{ partition: 0, offset, leaderEpoch: 1, metadata: null }] }]
    }
  }

  async committed (): Promise<number> {
    const { groups } = await this.call({
      kind: 'offset-fetch',
      groups: [{ groupId: 'g', topics: [{ id: topic, partitions: [0] }], isPartial: false }]
    })
    return groups[0].topics[0].partitions[0].offset
  }

  get tables (): Set<string> {
    return new Set(this.cluster.live.map(({ state }) => Buffer.from(encode(state.machine.snapshot())).toString('hex')))
  }
}

t.test('a leader that is cut off answers nothing more, and the group goes on at its successor', async t => {
  const shard = new Shard()
  const { cluster } = shard
  const joined = await shard.join()
  t.equal(joined.generation, 1)
  t.equal((await shard.call(shard.commit(joined, 5))).errorCodes[0], 0)
  await cluster.even()
  t.equal(shard.tables.size, 1)
  const first = cluster.leader!
  cluster.links.apart.add(first.member)
  const late = [
    shard.ask(first, shard.commit(joined, 6)),
    shard.ask(first, { kind: 'offset-fetch', groups: [{ groupId: 'g', topics: null, isPartial: false }] })
  ]
  const joining = shard.ask(first, joinFields({ memberIdRequired: false }))
  await cluster.until(
    () => cluster.live.some(node => node !== first && node.replica.role === 'leader' && node.replica.established),
    'another leader'
  )
  t.equal(
    (await shard.call({ kind: 'heartbeat', groupId: 'g', generation: 1, memberId: joined.memberId, instanceId: null }))
      .errorCode,
    0,
    'the member stays'
  )
  t.equal(await shard.committed(), 5)
  for (let offset = 7; offset < 20; offset++) await shard.call(shard.commit(joined, offset))
  cluster.links.apart.clear()
  await cluster.even()
  t.same([...late, joining].map(correlation => shard.respond(first, correlation).kind), Array(3).fill('undeliverable'))
  t.equal(await shard.committed(), 19)
  t.equal(shard.tables.size, 1)
  t.same([...shard.leads], [cluster.leader!.member])
  t.same(shard.rejections, [], 'that the old leader gives up what was not committed is no failure')
  t.same(cluster.crashes, [])
  await cluster.close()
})

t.test('a hand-over, and a loss of power of all', async t => {
  const shard = new Shard()
  const { cluster } = shard
  const joined = await shard.join()
  await shard.call(shard.commit(joined, 5))
  const first = cluster.leader!
  const next = cluster.followers[0]!
  first.tell({ kind: 'transfer-leader', to: next.member })
  await cluster.until(() => next.replica.role === 'leader', 'the next leader')
  t.equal(await shard.committed(), 5)
  for (const node of cluster.live) node.crash(true)
  for (const node of cluster.nodes.values()) node.start()
  t.equal(await shard.committed(), 5)
  const { groups } = await shard.call({ kind: 'describe-groups', groupIds: ['g'] })
  t.match(groups[0], { state: 'Stable', members: [{ memberId: joined.memberId }] })
  t.equal(text(groups[0].members[0].assignment), 'all')
  t.same(cluster.crashes, [])
  await cluster.close()
})

t.test('a broker alone answers without anybody else to ask', async t => {
  const shard = new Shard({ initial: [1] })
  await shard.committed()
  await shard.cluster.run(10_000)
  t.equal(await shard.committed(), -1, 'also when nothing else happens')
  await shard.call(shard.commit(await shard.join(), 5))
  t.equal(await shard.committed(), 5)
  await shard.cluster.close()
})

t.test('what is asked of ordinary partitions is refused, but for its size', async t => {
  const shard = new Shard()
  const leader = await shard.cluster.elected()
  const ask = async (message: object): Promise<Message & { errorCode: number, bytes: number }> => {
    const correlation = shard.ask(leader, message)
    await shard.cluster.until(() => shard.respond(leader, correlation) !== undefined, 'an answer')
    return shard.respond(leader, correlation)
  }
  for (const kind of ['append', 'fetch', 'list-offset', 'epoch-end', 'delete-records', 'describe-producers']) {
    t.equal((await ask({ kind })).errorCode, ErrorCode.TOPIC_AUTHORIZATION_FAILED, kind)
  }
  await shard.join()
  t.match(await ask({ kind: 'describe-log' }), { errorCode: 0, lag: 0 })
  const follower = shard.cluster.followers[0]!
  const correlation = shard.ask(follower, joinFields())
  await shard.cluster.run(10)
  t.match(shard.respond(follower, correlation), { kind: 'undeliverable', reason: 'restarting' })
  await shard.cluster.close()
})

t.test('a full disk fails the commit, and the metrics learn when the log rejects and accepts writes', async t => {
  const shard = new Shard({ initial: [1] })
  const { cluster } = shard
  const joined = await shard.join()
  const leader = cluster.leader!
  leader.disk.fault = (operation, path) => operation === 'write' && path.endsWith('.log') ? 'ENOSPC' : undefined
  const failed = shard.ask(leader, shard.commit(joined, 5))
  await cluster.until(() => shard.respond(leader, failed) !== undefined, 'an answer')
  t.equal(shard.respond(leader, failed).kind, 'undeliverable')
  leader.disk.fault = undefined
  t.same([await shard.committed(), shard.rejections], [-1, ['full', 'none']])
  await cluster.close()
})

t.test('a shard is not idle while it holds requests, and only its coordinator follows the date', async t => {
  const shard = new Shard()
  const { cluster } = shard
  const joined = await shard.join()
  await cluster.even()
  const [leader, follower] = [cluster.leader!, cluster.followers[0]!]
  const actor = shard.actors.get(leader.member)!
  const follow = ({ member }: Node<State>): boolean =>
    shard.actors.get(member)!.followDate(new KitOutbox(new ActorKit(actor)), cluster.scheduler.clock.monotonicMs())
  t.same([follow(leader), follow(leader), follow(follower), actor.idle()], [true, false, false, true])
  cluster.links.apart.add(follower.member)
  leader.tell({ kind: 'transfer-leader', to: follower.member })
  shard.ask(leader, shard.commit(joined, 5))
  await cluster.run(10)
  t.same([follow(leader), actor.idle()], [false, false], 'during a transfer')
  await cluster.close()
})

t.test('a follower drops what was meant for a coordinator, and a leader with uncommitted entries has no lag', async t => {
  const shard = new Shard()
  const { cluster } = shard
  const joined = await shard.join()
  const leader = cluster.leader!
  for (const message of [{ kind: 'transaction-joined', correlation: 999 }, { kind: 'forget-topic', id: topic }]) {
    cluster.followers[0]!.tell(message)
  }
  cluster.links.apart.add(leader.member)
  shard.ask(leader, shard.commit(joined, 5))
  await cluster.run(10)
  const describing = shard.ask(leader, { kind: 'describe-log' })
  await cluster.run(10)
  t.same([leader.state.uncommittedCount, shard.respond(leader, describing).lag, cluster.crashes], [1, 0, []])
  await cluster.close()
})
