/** A partition on its own: what comes before it leads, and what a disk that fails leaves of it. */
import t, { type Test } from 'tap'
import { partitionCodecs } from '../../../src/actors/partition/codec.ts'
import { TurnShare } from '../../../src/actors/partition/pending/turn-share.ts'
import { JoinCapacity } from '../../../src/actors/partition/transactions/join-capacity.ts'
import { Partition } from '../../../src/actors/partition/partition.ts'
import { ReplicaState } from '../../../src/replication/replica/replica-state.ts'
import { PartitionState } from '../../../src/actors/partition/partition-state.ts'
import { Traffic } from '../../../src/actors/partition/traffic.ts'
import { Replica } from '../../../src/replication/replica/replica.ts'
import type { Message } from '../../../src/base/effect.ts'
import type { ActorId, RaftGroupKey, MemberId, PartitionIndex, ThreadIndex, TopicId } from '../../../src/base/ids.ts'
import { seededRandom } from '../../../src/base/prng.ts'
import { brokerConfig } from '../../../src/config/config.ts'
import { compactionConfig } from '../../../src/actors/partition/partition-config.ts'
import { BlockPool } from '../../../src/storage/log/writing/block-pool.ts'
import { defaultLogConfig, Log, type LogConfig } from '../../../src/storage/log/log.ts'
import { votersOnly } from '../../../src/replication/raft/configuration.ts'
import { ActorSystem } from '../../../src/runtime/actors/actor-system.ts'
import { Codecs } from '../../../src/runtime/codec.ts'
import { Link } from '../../../src/runtime/rings/link.ts'
import { createRing } from '../../../src/runtime/rings/ring.ts'
import { createThreadWords } from '../../../src/runtime/rings/thread-words.ts'
import { FaultyDisk } from '../../storage/disk/faulty-disk.ts'
import { batchOf, recordsIn } from '../../broker/requests.ts'
import { VirtualScheduler } from '../../runtime/virtual-scheduler.ts'
import { ThreadRepairs } from '../../../src/replication/replica/repair/thread-repairs.ts'
import { systemClock } from '../../../src/base/clock.ts'

/** Its date is that of the virtual clock. */
const batchWith = (value: string): Uint8Array => batchOf([value], { timestamp: 1_700_000_000_000 })

type AnyMessage = Message & Record<string, any>

const partitionId = 1 as ActorId
const votesId = 2 as ActorId
const controllerId = 3 as ActorId
const clientId = 4 as ActorId

/**
 * A partition in an actor system, with votes that are granted when the test says so. Time is virtual, because a log
 * that has measured a slow write makes the next ones in the background.
 */
async function setUp (t: Test, config: Partial<LogConfig>) {
  const disk = new FaultyDisk({ random: seededRandom(1) })
  const scheduler = new VirtualScheduler()
  const system = new ActorSystem({ scheduler })
  const until = async (holds: () => boolean): Promise<void> => {
    for (let left = 10_000; !holds(); left--) {
      if (left === 0) throw new Error(`not within ten seconds: ${String(holds)}`)
      await scheduler.advance(1)
    }
  }
  const replies: AnyMessage[] = []
  const requested: AnyMessage[] = []
  const logConfig = { ...defaultLogConfig, ...config }
  await system.start(votesId, async () => ({
    receive: (message, out) => {
      const { kind, replyTo, correlation } = message as AnyMessage
      if (kind === 'read-vote') out.tell(replyTo, { kind: 'vote-read', correlation, term: 0, vote: 0 } as Message)
      else requested.push(message as AnyMessage)
    }
  }))
  await system.start(controllerId, async () => ({ receive: () => {} }))
  await system.start(clientId, async () => ({
    receive: message => {
      replies.push(message as AnyMessage)
    }
  }))
  await system.start(partitionId, async () => {
    const opened = await Log.open({
      directory: '/data/t-0',
      disk,
      pool: new BlockPool(1 << 20),
      clock: scheduler.clock,
      config: logConfig
    })
    if (opened.state === 'damaged') throw new Error(opened.damage.reason)
    const state = new PartitionState()
    const partitionConfig = {
      ...logConfig,
      batchBytesMax: 1 << 20,
      minInsyncReplicas: 1,
      timestampAfterMaxMs: 3_600_000,
      timestampBeforeMaxMs: Infinity,
      checkRecords: true,
      compaction: compactionConfig(brokerConfig(), {}),
      delaysByHeaders: false,
      forwardsConditions: false,
      delayMsMax: 0,
      pendingMax: 0,
      halfTimeoutMs: 0,
      halfCheckMs: 0,
      halfChecksMax: 0,
      transactionTimeoutMsMax: 900_000
    }
    return new Partition({
      topicId: 't' as TopicId,
      partition: 0 as PartitionIndex,
      replica: new Replica({
        log: opened.log,
        state: new ReplicaState(votersOnly([1 as MemberId]), state),
        group: 't-0' as RaftGroupKey,
        self: 1 as MemberId,
        votes: votesId,
        peers: 5 as ActorId,
        random: seededRandom(1),
        timing: { tickMs: 50, heartbeatTicks: 2, electionTicks: 10, checkQuorum: true, lagMsMax: 30_000 },
        limits: { inflightBytesMax: 1 << 20, inflightMessagesMax: 2, messageBytesMax: 1 << 20 },
        readEntries: () => {},
        creditTo: () => {
          throw new Error('the partition has no followers')
        },
        onElection: () => {},
        onDamage: () => {},
        repair: { repairs: new ThreadRepairs(systemClock), hasMetadata: () => true, onRepair: () => {} }
      }),
      state,
      config: partitionConfig,
      configOf: () => partitionConfig,
      controller: controllerId,
      metrics: {
        appended: () => {},
        replicated: () => {},
        leading: () => {},
        duplicate: () => {},
        repeated: () => {},
        delivered: () => {},
        cancelled: () => {},
        undelivered: () => {},
        carriedOut: () => {},
        abortedLost: () => {},
        compacted: () => {},
        rejectingTransactions: () => {},
        rejecting: () => {},
        accepting: () => {}
      },
      pendingBytesMax: 64 << 20,
      traffic: new Traffic({ own: 0 as ThreadIndex, threads: 1, now: 0, fresh: true }),
      move: () => ({ run: () => {} }),
      wheel: 6 as ActorId,
      reads: {
        batches: (_plan, _bytesMax, done) => done(undefined, 0),
        pieces: (_plan, _pieces, done) => done(new Uint8Array(0)),
        closeFiles: () => {}
      },
      share: new TurnShare(() => system.turn),
      leaders: 7 as ActorId,
      loadShareGroups: async () => undefined,
      joinCapacity: new JoinCapacity(1 << 20),
      wallMs: scheduler.clock.wallMs
    })
  })
  t.teardown(async () => await system.close())
  return {
    disk,
    system,
    replies,
    until,
    /** Votes that are to be saved and are not yet. */
    requested,
    grant: (): void => {
      const { replyTo, correlation, term, vote } = requested.shift()!
      system.tell(replyTo, { kind: 'vote-saved', correlation, term, vote, saved: true } as Message)
    },
    ask: (message: object): void => {
      system.tell(partitionId, { replyTo: clientId, ...message } as unknown as Message)
      system.checkInvariants()
    },
    onReply: async (count: number): Promise<void> => {
      await until(() => replies.length >= count)
      system.checkInvariants()
    }
  }
}

t.test('batches from another thread that come before the first election are kept, whatever passes through the ring meanwhile', async t => {
  const { system, replies, grant, ask, onReply } = await setUp(t, { flush: 'os' })
  const [there, back, words] = [createRing(4096), createRing(4096), createThreadWords()]
  const codecs = new Codecs(partitionCodecs)
  const limits = { messageBytesMax: 1 << 20, waitingBytesMax: 1 << 20 }
  const sender = new Link({ thread: 1 as ThreadIndex, outgoing: there, incoming: back, peer: words }, codecs, limits)
  const receiver = new Link({ thread: 0 as ThreadIndex, outgoing: back, incoming: there, peer: words }, codecs, limits)
  const values = Array.from({ length: 30 }, (_, i) => `${i}`.padStart(400, '.'))
  for (const [correlation, value] of values.entries()) {
    sender.send(
      partitionId,
      { kind: 'append', replyTo: clientId, correlation, acks: -1, records: batchWith(value) } as Message,
      false
    )
    sender.publish()
    receiver.receive((to, message) => system.tell(to, message))
  }
  t.same(replies, [])
  grant()
  await onReply(values.length)
  t.same(
    replies.map(reply => [reply.correlation, reply.errorCode, reply.baseOffset]),
    values.map((_, i) => [i, 0, i])
  )
  ask({ kind: 'fetch', correlation: 99, offset: 0, bytesMax: 1 << 20, leaderEpoch: -1, beyond: -1 })
  const stored = recordsIn(new Uint8Array(replies.at(-1)!.plan.memory))
  t.same(stored.map(record => record.value), values)
})

t.test('a large unsynced batch is written before the turn ends, with the small ones before it', async t => {
  const { replies, grant, ask, onReply } = await setUp(t, { flush: 'os' })
  const append = (correlation: number, bytes: number): void =>
    ask({ kind: 'append', correlation, acks: -1, records: batchWith('x'.repeat(bytes)) })
  append(0, 10)
  grant()
  await onReply(1)
  append(1, 10)
  t.equal(replies.length, 1)
  append(2, 300_000)
  t.same(replies.map(reply => [reply.errorCode, reply.baseOffset]), [[0, 0], [0, 1], [0, 2]])
})

t.test('a sync of `interval` that fails loses nothing, and the partition goes on in a new term', async t => {
  const { disk, system, replies, requested, until, grant, ask, onReply } = await setUp(t, {
    flush: 'interval',
    flushIntervalMs: 20
  })
  grant()
  const syncs = disk.counts.get('sync') ?? 0
  ask({ kind: 'append', correlation: 1, acks: -1, records: batchWith('synced') })
  await until(() => (disk.counts.get('sync') ?? 0) > syncs)
  let failures = 1
  disk.fault = operation => operation === 'sync' && failures-- > 0 ? 'EIO' : undefined
  ask({ kind: 'append', correlation: 2, acks: -1, records: batchWith('kept') })
  await onReply(2)
  t.equal(replies[1]!.errorCode, 0, '`interval` answers before the sync')
  await until(() => requested.length > 0)
  grant()
  t.equal(system.stats().crashes, 1)
  ask({ kind: 'fetch', correlation: 3, offset: 0, bytesMax: 1 << 20, leaderEpoch: -1, beyond: -1 })
  t.match(replies.at(-1), { errorCode: 0, highWatermark: 2 })
  ask({ kind: 'append', correlation: 4, acks: -1, records: batchWith('after') })
  await onReply(4)
  t.match(replies.at(-1), { errorCode: 0, baseOffset: 2 })
})
