/** The sequences of events in which one broker's own settings could shorten the retention of a topic. */
import t from 'tap'
import type { BrokerRegistration } from '../../../src/actors/controller/messages.ts'
import { othersRetention } from '../../../src/actors/controller/metadata/others-retention.ts'
import { MetadataState } from '../../../src/actors/controller/metadata/state.ts'
import { partitionConfig } from '../../../src/actors/partition/partition-config.ts'
import { type BrokerRetention, longestOffsetsMs } from '../../../src/config/agreed-retention.ts'
import { withInherited } from '../../../src/config/cluster-defaults.ts'
import { brokerConfig } from '../../../src/config/config.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { BrokerNode, Cluster } from './cluster-kit.ts'
import { registration } from './records.ts'

const dayMs = 86_400_000
const short = { retentionMs: 1000, retentionBytes: 100 }
const long = { retentionMs: 9000, retentionBytes: 900 }
const unlimited = { retentionMs: -1, retentionBytes: -1 }
const tiered = { 'remote.storage.enable': 'true' }
const ownConfig = brokerConfig({ logRetentionMs: short.retentionMs, logRetentionBytes: short.retentionBytes })
const beyondSessionMs = 10_000
const bothLimits = ['retentionMs', 'retentionBytes'] as const

const broker = (retention: Partial<BrokerRetention> | undefined) => ({
  retention: retention && { ...short, isSuspended: false, ...retention }
})

/** Broker 1 has the short defaults and the topic's only replica. */
function open (third: ReturnType<typeof broker>, config: object = tiered, second = broker(short)) {
  const cluster = Cluster.ready({ change: id => [broker(short), second, third][id - 1] })
  const ask = (request: object) => {
    const correlation = cluster.leader!.ask({ ...request, validateOnly: false, timeoutMs: 5000 })
    cluster.advance(2000)
    return cluster.leader!.respond(correlation)
  }
  ask({ kind: 'create-topics', topics: [{ name: 'a', partitions: -1, replicas: -1, assignments: [[1]], config }] })
  const settings = () => {
    const { config } = cluster.node(1).partitions.values().find(({ spec }) => spec.topic === 'a')!
    return partitionConfig(ownConfig, config as Record<string, string>)
  }
  return {
    cluster,
    ask,
    settings,
    /** Without a change, the broker starts without its settings, and the short limits are the built-in ones. */
    restart: (id: number, change?: Partial<BrokerRegistration>) => {
      const leads = cluster.leader === cluster.node(id)
      cluster.stop(id)
      Object.assign(cluster.node(id), { change: change ?? broker(short), lacksRetention: change ? [] : bothLimits })
      cluster.restart(id)
      if (leads) cluster.elect(id)
      cluster.advance(beyondSessionMs)
    }
  }
}

t.test('one broker has shorter defaults than another, which has no replica', async t => {
  const { cluster, settings } = open(broker(long))
  t.has(settings(), long)
  t.has(cluster.node(1).image!.othersRetention, long, 'a replica that moves to another thread finds them too')
})

t.test('one broker has no limit of time, and another has the largest size', async t => {
  const { settings } = open(broker({ retentionMs: -1 }), tiered, broker(long))
  t.has(settings(), { retentionMs: -1, retentionBytes: long.retentionBytes })
})

t.test('the topic has its own limit of time, but none of size', async t => {
  const { settings } = open(broker(long), { ...tiered, 'retention.ms': '5' })
  t.has(settings(), { retentionMs: 5, retentionBytes: long.retentionBytes })
})

t.test('the topic is not tiered', async t => {
  t.has(open(broker(long), {}).settings(), long)
  t.has(open(broker(undefined), {}).settings(), short, 'it does not wait for settings that are unknown')
})

t.test('the broker with the longest defaults is down, and is then removed for good', async t => {
  const { cluster, ask, settings } = open(broker(long))
  cluster.stop(3)
  cluster.advance(beyondSessionMs)
  t.has(settings(), long)
  t.has(ask({ kind: 'remove-broker', nodeId: 3 }), { errorCode: ErrorCode.NONE })
  t.has(settings(), short)
})

t.test('the defaults are lowered on one broker after another, and then raised on one', async t => {
  const { restart, settings } = open(broker(long), tiered, broker(long))
  restart(2, broker(short))
  t.has(settings(), long)
  restart(3, broker(short))
  t.has(settings(), short)
  restart(2, broker(unlimited))
  t.has(settings(), unlimited)
})

t.test('all brokers restart without their settings, and are then given shorter ones', async t => {
  const { cluster, restart, settings } = open(broker(short), {})
  const offsets = () => longestOffsetsMs(cluster.node(1).image!.brokers)
  for (const id of [1, 2]) restart(id, { ...broker(short), offsetsRetentionMs: dayMs })
  restart(3, { ...broker(long), offsetsRetentionMs: 30 * dayMs })
  for (const id of [3, 2, 1]) restart(id)
  t.has([settings(), offsets()], [long, 30 * dayMs])
  t.has(withInherited({}, cluster.node(1).image!), { 'retention.ms': '9000' }, 'clients are told')
  t.match(cluster.node(1).notes.join(), /the cluster's default retention applies/)
  const shorter = { ...broker(short), offsetsRetentionMs: dayMs }
  for (const id of [1, 2]) restart(id, shorter)
  t.has([settings(), offsets()], [long, 30 * dayMs])
  restart(3, shorter)
  t.has([settings(), offsets()], [short, dayMs])
})

t.test('the only broker with a setting is removed', async t => {
  const { cluster, ask, restart, settings } = open(broker(long), {})
  for (const id of [1, 2]) restart(id)
  cluster.stop(3)
  cluster.advance(beyondSessionMs)
  t.has(ask({ kind: 'remove-broker', nodeId: 3 }), { errorCode: ErrorCode.NONE })
  t.has(settings(), long)
})

t.test('offsets expire once every broker has been given a retention, and until one ends it', async t => {
  const { cluster, restart } = open(broker(short), {})
  const offsets = () => longestOffsetsMs(cluster.node(1).image!.brokers)
  const given = { ...broker(short), offsetsRetentionMs: dayMs }
  restart(3, given)
  for (const id of [1, 2]) restart(id)
  t.equal(offsets(), -1, "the others do not adopt one broker's setting")
  for (const id of [1, 2]) restart(id, given)
  restart(3)
  t.equal(offsets(), dayMs)
  cluster.node(2).endsOffsetsRetention = true
  restart(2, broker(short))
  t.equal(offsets(), -1)
  cluster.node(2).endsOffsetsRetention = false
  restart(2)
  t.equal(offsets(), -1, 'that is kept too')
})

t.test('a broker without settings joins: it takes those of the cluster, also if they are shorter', async t => {
  const { cluster, ask, settings } = open(broker(short), {})
  const { nodeId, member } = ask({ kind: 'join', body: registration(4) })!
  const node = Object.assign(new BrokerNode(cluster, 4, nodeId, member, broker(long)), { lacksRetention: bothLimits })
  node.start()
  cluster.nodes.push(node)
  cluster.advance(beyondSessionMs)
  t.has([settings(), cluster.node(1).image!.brokers[3]!.retention], [short, short])
})

t.test('a broker has joined, but has not registered its defaults yet', async t => {
  const { ask, settings } = open(broker(short))
  ask({ kind: 'join', body: registration(3, broker(undefined)) })
  t.has(settings(), short, "a member's repeated join changes nothing")
  ask({ kind: 'join', body: registration(4, broker(undefined)) })
  t.has(settings(), unlimited)
})

t.test('the other founders of a restored cluster have not registered yet', async t => {
  const { founders } = new Cluster({})
  t.has(othersRetention(new MetadataState(founders), founders[0]!.member), unlimited)
})

t.test('only some brokers of a restored cluster still suspend their expiry', async t => {
  const { restart, settings } = open(broker({ isSuspended: true }), { ...tiered, 'retention.ms': '5' })
  t.has(settings(), { retentionMs: -1, retentionBytes: short.retentionBytes })
  restart(3, broker(short))
  t.equal(settings().retentionMs, 5)
})

t.test('a broker sends malformed defaults', async t => {
  const reply = open(broker(short)).ask({ kind: 'join', body: registration(4, broker({ retentionMs: NaN })) })
  t.has(reply, { errorCode: ErrorCode.INVALID_REQUEST })
})
