/**
 * Tests the transactions of a partition on three brokers. Its leader coordinates them, and completes those that its
 * predecessor decided.
 */
import t from 'tap'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import type { Message } from '../../../../src/base/effect.ts'
import type { ActorId, PartitionIndex, TopicId } from '../../../../src/base/ids.ts'
import { encode } from '../../../../src/base/encoding/msgpack.ts'
import { isTransactionMessage, type WriteMarkers } from '../../../../src/actors/coordinator/transactions/messages.ts'
import { TransactionCoordinator } from '../../../../src/actors/coordinator/transactions/transaction-coordinator.ts'
import type { TransactionEntry } from '../../../../src/actors/coordinator/transactions/transaction-entry.ts'
import { TransactionTable } from '../../../../src/actors/coordinator/transactions/transaction-table.ts'
import { CoordinatorShard } from '../../../../src/actors/coordinator/coordinator-shard.ts'
import type { AskLeader } from '../../../../src/replication/replica/link-messages.ts'
import { LogEntries } from '../../../../src/replication/replica/log-entries.ts'
import type { Outbox, Request } from '../../../../src/runtime/actor.ts'
import { Cluster, clientId, controllerId, type Node } from '../../../replication/replica/kit.ts'
import { parts } from './transaction-kit.ts'

type State = LogEntries<TransactionEntry, TransactionTable>
const othersId = 6 as ActorId

class Shard {
  /** The markers that participants received, each with its sender. */
  readonly markers: string[] = []
  /** Participants are reached. */
  reaches = true
  #producerId = 100
  #correlation = 0
  readonly cluster = new Cluster<State>({
    state: () => new LogEntries<TransactionEntry, TransactionTable>(new TransactionTable()),
    actor: ({ replica, state, node, config }) => {
      node.system.start(othersId, async () => ({ receive: (message, out) => this.#respond(message as Request, out) }))
        .catch(error => {
          node.crashes.push(error)
        })
      return new CoordinatorShard({
        replica,
        entries: state,
        topicId: '000102030405060708090a0b0c0d0e0f' as TopicId,
        partition: 0 as PartitionIndex,
        controller: controllerId,
        coordinate: (host, inheritedAtMs) => new TransactionCoordinator({
          inheritedAtMs,
          table: host.machine,
          decisions: host,
          term: replica.term,
          controller: othersId,
          network: othersId,
          wallMs: now => 1e12 + now
        }),
        takes: isTransactionMessage,
        pausesForCuts: true,
        needsNoLog: () => false,
        configOf: () => config,
        metrics: { leading: () => {}, rejecting: () => {}, accepting: () => {} }
      })
    }
  })

  /** As the controller, and as the leaders of all participants. */
  #respond (request: Request, out: Outbox): void {
    const { correlation, kind, replyTo } = request
    if (kind === 'allocate-producer-id') {
      out.tell(
        replyTo,
        { kind: 'producer-id-allocated', correlation, errorCode: 0, producerId: this.#producerId++ } as Message
      )
    }
    if (kind !== 'ask-leader' || !this.reaches) return
    const { markers } = (request as AskLeader).body as WriteMarkers
    for (const { number, isCommit, coordinatorTerm } of markers) {
      this.markers.push(`${number} ${isCommit ? 'commit' : 'abort'} in term ${coordinatorTerm}`)
    }
    out.tell(replyTo, { kind: 'markers-written', correlation, errorCodes: markers.map(() => 0) } as Message)
  }

  ask (node: Node<State>, message: object): number {
    const correlation = ++this.#correlation
    node.tell({ replyTo: clientId, correlation, transactionalId: 't', connection: 0, ...message })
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
}

const init = { kind: 'init-producer', producerId: -1, epoch: -1, timeoutMs: 60_000 }
const join = { kind: 'join-transaction', topics: parts('a', 0), adds: true, waitMs: 4000 }
const end = { kind: 'end-transaction', isCommit: true, raisesEpoch: false }

t.test('a coordinator is cut off, and its successor ends what it has decided', async t => {
  const shard = new Shard()
  const { cluster } = shard
  const { producerId, epoch } = await shard.call(init)
  t.match(await shard.call({ ...join, producerId, epoch }), { errorCode: 0, number: 1 })
  shard.reaches = false
  t.match(await shard.call({ ...end, producerId, epoch }), { errorCode: 0, producerId, epoch })
  const first = cluster.leader!
  const waiting = shard.ask(first, { ...join, producerId, epoch })
  await cluster.run(100)
  t.same([shard.markers, shard.respond(first, waiting)], [[], undefined])
  cluster.links.apart.add(first.member)
  const late = [shard.ask(first, init), shard.ask(first, { ...end, producerId: 5, epoch })]
  shard.reaches = true
  await cluster.until(
    () => cluster.live.some(node => node !== first && node.replica.role === 'leader' && node.replica.established),
    'another leader'
  )
  t.match(await shard.call({ ...join, producerId, epoch }), { errorCode: 0, number: 2 })
  t.same(shard.markers, [`1 commit in term ${cluster.leader!.replica.term}`])
  t.match(await shard.call({ ...end, producerId, epoch, isCommit: false }), { errorCode: 0 })
  cluster.links.apart.clear()
  await cluster.run(15_000)
  await cluster.even()
  t.same([...late, waiting].map(correlation => shard.respond(first, correlation).kind), Array(3).fill('undeliverable'))
  t.equal(
    new Set(cluster.live.map(({ state }) => Buffer.from(encode(state.machine.snapshot())).toString('hex'))).size,
    1
  )
  t.equal(cluster.live[0]!.state.machine.byId.get('t')!.phase, 'ended')
  t.same(cluster.crashes, [])
  await cluster.close()
})

t.test('requests that were delayed past a change of coordinator do not touch the next transaction', async t => {
  const shard = new Shard()
  const { cluster } = shard
  const connect = (): object => ({ connection: cluster.scheduler.clock.monotonicMs() })
  const { producerId, epoch } = await shard.call(init)
  const other = await shard.call({ ...init, transactionalId: 'newer' })
  const slow = { producerId, epoch, ...connect() }
  await shard.call({ ...join, ...slow })
  const retried = { producerId, epoch, ...connect() }
  await shard.call({ ...end, ...retried, isCommit: false })
  t.match(await shard.call({ ...join, ...retried }), { errorCode: 0, number: 2 })
  await cluster.even()
  const beforeElection = { producerId, epoch, ...connect() }
  cluster.leader!.crash(false)
  for (const late of [{ ...end, ...slow, isCommit: false }, { ...join, ...slow }, { ...slow, ...init }]) {
    t.match(await shard.call(late), { errorCode: ErrorCode.NETWORK_EXCEPTION }, late.kind)
  }
  const newer = { ...end, ...slow, transactionalId: 'newer', producerId: other.producerId, isCommit: false }
  t.match(await shard.call({ ...newer, raisesEpoch: true }), { errorCode: 0 }, 'its epoch fences the newer protocol')
  t.match(await shard.call({ ...end, ...beforeElection }), { errorCode: 0 }, 'nothing was decided since it connected')
  t.match(cluster.leader!.state.machine.byId.get('t'), { number: 2, isCommit: true })
  await cluster.close()
})

t.test('all lose their power, and go on', async t => {
  const shard = new Shard()
  const { cluster } = shard
  const { producerId, epoch } = await shard.call(init)
  await shard.call({ ...join, producerId, epoch })
  for (const node of cluster.live) node.crash(true)
  for (const node of cluster.nodes.values()) node.start()
  t.match(await shard.call({ ...join, producerId, epoch, adds: false }), { errorCode: 0, number: 1, missing: [] })
  t.match(await shard.call(init), { errorCode: 0, producerId, epoch: epoch + 2 }, 'a new instance aborts it first')
  t.match(shard.markers, [/^1 abort/])
  t.match(await shard.call({ ...end, producerId, epoch }), { errorCode: 90 })
  t.same(cluster.crashes, [])
  await cluster.close()
})

t.test('backups pause the coordinator', async t => {
  const shard = new Shard()
  const { cluster } = shard
  const { producerId, epoch } = await shard.call(init)
  const leader = cluster.leader!
  const step = (step: string, cutId: number): Promise<any> => shard.call({ kind: 'backup-step', step, cutId })
  for (const cutId of [1, 2, 3, 4]) await step('hold', cutId)

  cluster.links.delayMs = () => 10
  shard.ask(leader, { ...join, producerId, epoch })
  await cluster.until(() => leader.state.uncommittedCount > 0, 'an entry in flight')
  t.equal((await step('mark', 1)).bounds.end, leader.log.logEndOffset, 'the snapshot waits for entries in flight')
  const requests = [end, join].map(request => shard.ask(leader, { ...request, producerId, epoch }))
  const errorCodes = (): unknown[] => requests.map(correlation => shard.respond(leader, correlation)?.errorCode)
  await cluster.run(1000)
  await step('mark', 2)
  t.match(await step('resume', 1), { errorCode: 0 })
  await cluster.run(300)
  t.same([errorCodes(), shard.markers], [[undefined, undefined], []], 'a second cut keeps the pause')
  await cluster.run(400)
  t.same(errorCodes(), [0, 0], 'but does not extend it, and no request fails')
  t.match(await step('resume', 2), { errorCode: ErrorCode.INVALID_TXN_STATE }, 'that cut must be repeated')
  t.match(await step('mark', 3), { errorCode: ErrorCode.CONCURRENT_TRANSACTIONS }, 'no pause follows at once')

  await cluster.run(1500)
  await step('mark', 3)
  await cluster.run(4000)
  t.match(await step('resume', 3), { errorCode: 0 }, 'a slow cut is valid if nothing was written')

  await step('mark', 4)
  const commit = shard.ask(leader, { ...end, producerId, epoch })
  await step('release', 4)
  await cluster.run(100)
  t.match(shard.respond(leader, commit), { errorCode: 0 }, 'a release ends the pause')
  await cluster.close()
})

t.test('a coordinator that was elected on full disks gives a backup the last acknowledged commit', async t => {
  const shard = new Shard()
  const { cluster } = shard
  const { producerId, epoch } = await shard.call(init)
  await shard.call({ ...join, producerId, epoch })
  await cluster.even()
  const fill = ({ disk }: Node<State>): void => {
    disk.fault = (operation, path) => operation === 'write' && path.endsWith('.log') ? 'ENOSPC' : undefined
    disk.freeBytes = async () => 0
  }
  const [behind, next] = cluster.followers as [Node<State>, Node<State>]
  fill(behind)
  shard.reaches = false
  t.match(await shard.call({ ...end, producerId, epoch }), { errorCode: 0 })
  const committed = cluster.leader!.state.snapshot()
  fill(next)
  cluster.leader!.crash(false)
  await cluster.until(() => next.replica.uncommittableEnd !== undefined, 'a full replica leads', 60_000)
  const applied = next.state.snapshot()
  t.notSame(applied, committed, 'it has not applied the commit')

  const ask = async (message: object): Promise<any> => {
    const correlation = shard.ask(next, { cutId: 1, ...message })
    await cluster.until(() => shard.respond(next, correlation) !== undefined, 'the reply')
    return shard.respond(next, correlation)
  }
  for (const step of ['hold', 'mark', 'resume', 'confirm']) {
    t.match(await ask({ kind: 'backup-step', step }), { errorCode: 0 }, step)
  }
  const { data } = await ask({ kind: 'backup-read', isSnapshot: true, offset: 0, bytesMax: 10_000 })
  t.ok(Buffer.from(data).includes(Buffer.from(committed)), 'the snapshot has the commit')
  t.same(next.state.snapshot(), applied, 'its own table is unchanged')
  await cluster.close()
})
