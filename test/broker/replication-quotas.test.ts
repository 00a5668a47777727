/** Which rates apply to a follower, and that they hold across the threads of a broker. */
import t from 'tap'
import type { PartitionImage } from '../../src/actors/controller/messages.ts'
import type { BrokerConfigs } from '../../src/config/replication-rates.ts'
import type { NodeId, TopicId } from '../../src/base/ids.ts'
import { growthBytesPerSecond, ReplicationQuotas } from '../../src/broker/partitions/replication-quotas.ts'
import { createBuckets, SharedBuckets } from '../../src/runtime/threads/shared-buckets.ts'
import { MetadataCache } from '../../src/net/gateway/metadata-cache.ts'
import type { Quota } from '../../src/replication/replica/catch-up/throttle.ts'
import { brokerImage, clusterImage, partitionImage } from '../net/network-kit.ts'

const [leaderRate, followerRate] = ['leader', 'follower'].map(side => `${side}.replication.throttled.rate`) as [
  string,
  string
]
const brokers = [1, 2, 3].map(nodeId => brokerImage(nodeId))
const follower = brokers[2]!.member
const topicId = 'a'.repeat(32) as TopicId
const movingFrom = (leader: number): PartitionImage => partitionImage({ leader, replicas: [leader, 3], isr: [leader] })

/** Broker 1, with two threads. */
class Sender {
  #nowMs = 0
  readonly #metadata = new MetadataCache()
  readonly #threads: ReplicationQuotas[]

  constructor () {
    const memory = createBuckets()
    const clock = { wallMs: () => 0, monotonicMs: () => this.#nowMs }
    this.#threads = [0, 1].map(() => new ReplicationQuotas(new SharedBuckets(memory, clock, 200), () => this.#metadata))
  }

  set (brokerConfigs: BrokerConfigs, leaders: string, followers: string, partitions = [movingFrom(1)]): void {
    const config = {
      'leader.replication.throttled.replicas': leaders,
      'follower.replication.throttled.replicas': followers
    }
    this.#metadata.change({
      kind: 'metadata-changed',
      topics: [{ id: topicId, name: 'a', config, partitions }],
      deleted: [],
      cluster: clusterImage(brokers, { self: 1 as NodeId, brokerConfigs })
    })
  }

  /** Adds the brokers 2 and 3 to a partition that has one replica. */
  grow (hasChosenReplicas: boolean): void {
    const partitions = [{ ...partitionImage({ leader: 1, replicas: [1, 2, 3], isr: [1] }), adding: [2, 3] as NodeId[] }]
    this.#metadata.change({
      kind: 'metadata-changed',
      topics: [{ id: topicId, name: 'a', config: {}, partitions, hasChosenReplicas }],
      deleted: [],
      cluster: clusterImage(brokers, { self: 1 as NodeId })
    })
  }

  pause (ms: number): void {
    this.#nowMs += ms
  }

  quota (thread = 0): Quota | undefined {
    return this.#threads[thread]!.of(topicId, 0, follower)
  }

  /** Returns the kilobytes that both threads send in ten seconds, if they try again every 100 ms. */
  send (): number {
    let kilobytes = 0
    for (let beat = 0; beat < 200; beat++) {
      this.#nowMs += 50
      for (const quota = this.quota(beat % 2)!; !quota.isSpent(); kilobytes++) quota.charge(1000)
    }
    return kilobytes
  }
}

t.test('a rate applies only to the replicas that the topic lists', async t => {
  const sender = new Sender()
  const rates = { 1: { [leaderRate]: '1' }, 3: { [followerRate]: '1' } }
  for (
    const [leaders, followers, applies] of [
      ['', '', false],
      ['1:1,0:3', '0:1,1:3', false],
      ['0:1', '', true],
      ['', '0:3', true],
      ['*', '', true]
    ] as const
  ) {
    sender.set(rates, leaders, followers)
    t.equal(sender.quota() !== undefined, applies, `${leaders} and ${followers}`)
  }
  sender.set({ 2: { [leaderRate]: '1', [followerRate]: '1' } }, '*', '*')
  t.equal(sender.quota(), undefined, 'the rates of other brokers do not apply')
})

t.test("all threads together send at the lower rate, and a broker's own rate overrides the default", async t => {
  const sender = new Sender()
  sender.set({ '': { [leaderRate]: '10000', [followerRate]: '50000' } }, '*', '*')
  t.equal(sender.send(), 100)
  const other = new Sender()
  other.set({ '': { [leaderRate]: '10000', [followerRate]: '50000' }, 1: { [leaderRate]: '90000' } }, '*', '*')
  t.equal(other.send(), 500)
})

t.test("the leaders that send to a follower share the follower's rate", async t => {
  const sender = new Sender()
  const rates = { 3: { [followerRate]: '20000' } }
  sender.set(rates, '', '*', [movingFrom(1), movingFrom(1), movingFrom(2)])
  t.equal(sender.send(), 100)
  sender.set(rates, '', '*', [movingFrom(1), partitionImage({ leader: 2, replicas: [2, 3], isr: [2, 3] })])
  t.equal(sender.send(), 200, 'until the other leader is done')
})

t.test('a higher rate pays off the debt of a lower one, and a pause saves only a short burst', async t => {
  const sender = new Sender()
  sender.set({ 1: { [leaderRate]: '1' } }, '*', '')
  sender.quota()!.charge(1_000_000)
  t.equal(sender.send(), 0)
  sender.set({ 1: { [leaderRate]: '9223372036854775807' } }, '*', '')
  sender.pause(1)
  t.notOk(sender.quota()!.isSpent())
  sender.set({ 1: { [leaderRate]: '10000' } }, '*', '')
  sender.pause(86_400_000)
  t.equal(sender.send(), 102)
})

t.test('replicas that nobody chose are added at a limited rate', async t => {
  const sender = new Sender()
  sender.grow(true)
  t.equal(sender.quota(), undefined)
  sender.grow(false)
  sender.quota()!.charge(growthBytesPerSecond)
  sender.pause(900)
  t.ok(sender.quota()!.isSpent())
  sender.pause(200)
  t.notOk(sender.quota()!.isSpent())
})
