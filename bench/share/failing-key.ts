/**
 * What one failing key costs the other 100 keys of an ordered group, while `--records` of its records arrive among
 * theirs and the leader changes `--changes` times. Every other change is a kill. Three brokers run unsynced, and the SDK
 * has ten handlers of 10 ms.
 *
 * A second group is the control. Its topic has the same leader and only the healthy keys, while the failing key's
 * records go to a topic that no group reads. Both thus pay the same for producing and replicating. The groups take
 * turns, because work for the failing key would otherwise slow the control too.
 */
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { shareLimits } from '../../src/actors/partition/share/limits.ts'
import { RingMQ, type ShareConsumer } from '../../src/client/index.ts'
import { groupsTopic } from '../../src/protocol/domain/internal-topics.ts'
import { ClusterClient } from '../../test/support/cluster-client.ts'
import { Cluster } from '../../test/support/cluster.ts'
import { openNetwork } from '../../test/support/network.ts'
import { acceptAll } from '../../test/system/cluster/share/accept-all.ts'
import { handOver } from '../../test/system/cluster/share/hand-over.ts'
import { savesOf } from '../../test/system/cluster/share/saves.ts'
import { until } from '../../test/support/until.ts'
import { countersOf } from '../../test/support/programs/broker-metrics.ts'
import { type BenchOptions, figure } from '../harness.ts'
import { dataFolder } from '../../test/support/programs/subjects.ts'
import { type Counts, newGroup } from './backlog.ts'

const mib = 2 ** 20
const topics = ['failing', 'control', 'unread'] as const
const failingKey = 'failing'
const healthyKeys = 100
const ratioMin = 0.9

/** One group with its producer and its consumer. The value of a record is its number within its key. */
class Side {
  readonly topic: string
  readonly group: string
  readonly consumer: ShareConsumer
  readonly running: Promise<void>
  isBroken = true
  sentFailing = 0
  repeats = 0
  misordered = 0
  readonly #client: RingMQ
  readonly #handled = new Map<string, number>()
  #rounds = 0
  #onHandled = (): void => {}

  constructor (client: RingMQ, topic: string, group: string) {
    this.#client = client
    this.topic = topic
    this.group = group
    this.consumer = client.shareConsumer({ group, topics: [topic], orderBy: 'key', onError: () => {} })
    this.running = this.consumer.forEach(async ({ key, value }) => {
      await sleep(10)
      if (this.isBroken && String(key) === failingKey) throw new Error('the key fails on purpose')
      this.note(String(key), String(value))
    }, { concurrency: 10 })
  }

  get backlog (): number {
    return this.sentFailing - (this.#handled.get(failingKey) ?? 0)
  }

  note (key: string, value: string): void {
    const next = this.#handled.get(key) ?? 0
    if (Number(value) === next - 1) this.repeats++
    else {
      if (Number(value) !== next) this.misordered++
      this.#handled.set(key, Number(value) + 1)
      this.#onHandled()
    }
  }

  /** Sends `rounds` records of each healthy key among the failing key's. Returns the seconds until they are handled. */
  async turn (rounds: number, failingEnd: number): Promise<number> {
    const startedAt = performance.now()
    const failingTopic = this.topic === 'control' ? 'unread' : this.topic
    const valueOf = (number: number): string => String(number).padEnd(100)
    let [unsent, unhandled, handledAt] = [rounds * healthyKeys, rounds * healthyKeys, 0]
    this.#onHandled = () => {
      if (--unhandled === 0) handledAt = performance.now()
    }
    for (; unsent > 0; this.#rounds++) {
      const messages = []
      for (let key = 0; key < healthyKeys; key++) {
        for (let left = Math.ceil((failingEnd - this.sentFailing) / unsent--); left > 0; left--) {
          messages.push({ topic: failingTopic, key: failingKey, value: valueOf(this.sentFailing++) })
        }
        messages.push({ topic: this.topic, key: `key-${key}`, value: valueOf(this.#rounds) })
      }
      await this.#client.producer().sendBatch(messages)
    }
    await until(() => handledAt > 0, `the healthy keys of ${this.topic} are handled`)
    return (handledAt - startedAt) / 1000
  }

  async lag (): Promise<number> {
    return (await this.#client.admin().getGroupInfo(this.group))?.offsets[0]?.unfinished ?? NaN
  }
}

export async function measureFailingKey ({ smoke }: BenchOptions, counts: Counts): Promise<void> {
  const { records = smoke ? 15_000 : 1_000_000, changes = smoke ? 1 : 10 } = counts
  const [turns, rounds] = smoke ? [1, 1] : [4, 10]
  const cluster = await Cluster.start({
    network: await openNetwork('plain', 3),
    folder: dataFolder('failing-key'),
    flags: ['--threads', '1', '--log-flush', 'os', '--log-internal-flush', 'os']
  })
  const raw = new ClusterClient({ addresses: cluster.addresses, answerMs: 60_000 })
  const client = new RingMQ({ brokers: cluster.addresses, timeout: 120_000 })
  for (const name of topics) await client.admin().createTopic({ name, partitions: 1, replicas: 3 })
  const failing = new Side(client, 'failing', await newGroup(client, true, 0))
  const control = new Side(client, 'control', await newGroup(client, true, 0))
  const terms = []
  let leader = 0
  let turnsDone = 0
  const nextEnd = (): number => Math.round(records * ++turnsDone / (changes + 1) / (turns + 1))

  console.log(
    '| change | backlog | lag | control, records/s | beside the failing key | ratio | windows and cache, MiB | ' +
      `leader, MiB | largest save, bytes |\n${'|---'.repeat(9)}|`
  )
  for (let term = 0; term <= changes; term++) {
    const change = term === 0 ? 'none' : term % 2 === 1 ? 'planned' : 'kill'
    // The leader changes during a turn that is not timed.
    const end = nextEnd()
    const work = Promise.all([failing.turn(rounds, end), control.turn(rounds, end)])
    await sleep(30 * rounds)
    leader = await changeLeader(cluster, raw, leader, change === 'kill')
    await work
    let [failingSeconds, controlSeconds] = [0, 0]
    for (let turn = 0; turn < turns; turn++) {
      const end = nextEnd()
      if (turn % 2 === 1) controlSeconds += await control.turn(rounds, end)
      failingSeconds += await failing.turn(rounds, end)
      if (turn % 2 === 0) controlSeconds += await control.turn(rounds, end)
    }
    const { place, process: broker } = cluster.nodes[leader]!
    const saves = await savesOf(cluster, failing.group)
    const row = {
      backlog: failing.backlog,
      lag: await failing.lag(),
      controlRate: turns * rounds * healthyKeys / controlSeconds,
      rate: turns * rounds * healthyKeys / failingSeconds,
      ratio: controlSeconds / failingSeconds,
      shareMib: (await countersOf({ port: place.clientPort }))('share_memory_bytes') / mib,
      leaderMib: broker!.rssBytes / mib,
      saveBytes: saves.filter(({ stateEpoch }) => stateEpoch === saves.at(-1)!.stateEpoch)
        .reduce((max, { bytes }) => Math.max(max, bytes.length), 0)
    }
    terms.push(row)
    console.log(`| ${change} | ${Object.values(row).map(figure).join(' | ')} |`)
  }

  await repair(cluster, raw, failing, leader)
  await Promise.all([client.close(), raw.close(), failing.running, control.running])
  await cluster.close()
  assert.equal(failing.misordered + control.misordered, 0, 'each key arrives in order')
  console.log(`All records arrived in order, and ${failing.repeats} came twice.`)
  for (const { backlog, lag, ratio, shareMib, saveBytes } of terms) {
    assert(lag >= backlog && lag <= backlog + healthyKeys, 'the lag is the backlog')
    assert(shareMib <= shareLimits.cacheBytesMax / mib + 2, 'two windows and the cache bound the memory')
    assert(saveBytes <= 2 * terms[0]!.saveBytes + 1024, 'the saves do not grow')
    assert(smoke || ratio >= ratioMin, `the healthy keys keep ${ratioMin} of their rate`)
  }
}

/** Gives all topics the same new leader, and returns its index. */
async function changeLeader (cluster: Cluster, raw: ClusterClient, leader: number, kills: boolean): Promise<number> {
  let next = (leader + 1) % cluster.nodes.length
  if (kills) {
    await cluster.kill(leader)
    await until(async () => (next = await cluster.leaderOf('failing', 0).catch(() => leader) ?? leader) !== leader)
    await cluster.repair()
    await cluster.isWhole()
  }
  for (const topic of topics) await handOver(cluster, raw, next, topic)
  for (const topic of topics) await cluster.isHealthy(topic, 120_000)
  return next
}

/** The handlers would need three hours for a million records of one key, so a consumer without work takes over. */
async function repair (cluster: Cluster, raw: ClusterClient, side: Side, leader: number): Promise<void> {
  side.isBroken = false
  await until(() => side.backlog < side.sentFailing, 'the repaired key continues')
  await side.consumer.close()
  // A save takes one round trip less if the leader is also the coordinator.
  await handOver(cluster, raw, leader, groupsTopic.name)
  const [startedAt, count] = [performance.now(), side.backlog]
  const report = (): void => {
    const rate = 1000 * (count - side.backlog) / (performance.now() - startedAt)
    console.log(`After the repair, ${figure(side.backlog)} records are left, at ${figure(rate)} records/s.`)
  }
  await acceptAll(cluster, raw, side, value => {
    side.note(failingKey, value)
    if (side.backlog % 100_000 === 0) report()
    return side.backlog === 0
  })
  await until(async () => await side.lag() === 0, 'the lag is 0')
}
