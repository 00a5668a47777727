/** The sequences of events in which one broker's own settings could expire a tiered topic for all replicas. */
import t from 'tap'
import { othersRetention } from '../../../src/actors/controller/metadata/others-retention.ts'
import { MetadataState } from '../../../src/actors/controller/metadata/state.ts'
import { partitionConfig } from '../../../src/actors/partition/partition-config.ts'
import type { BrokerRetention } from '../../../src/config/agreed-retention.ts'
import { brokerConfig } from '../../../src/config/config.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { Cluster } from './cluster-kit.ts'
import { registration } from './records.ts'

const short = { retentionMs: 1000, retentionBytes: 100 }
const long = { retentionMs: 9000, retentionBytes: 900 }
const unlimited = { retentionMs: -1, retentionBytes: -1 }
const tiered = { 'remote.storage.enable': 'true' }
const ownConfig = brokerConfig({ logRetentionMs: short.retentionMs, logRetentionBytes: short.retentionBytes })
const beyondSessionMs = 10_000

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
    restart: (id: number, change: ReturnType<typeof broker>) => {
      cluster.stop(id)
      cluster.node(id).change = change
      cluster.restart(id)
      cluster.advance(beyondSessionMs)
    }
  }
}

t.test('one broker has shorter defaults than another, which has no replica', async t => {
  const { cluster, settings } = open(broker(long))
  t.has(settings(), long)
  t.same(settings().archive!.local, short, 'archived files still leave its disk by its own limits')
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
  t.has(open(broker(long), {}).settings(), short)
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
