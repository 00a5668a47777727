/**
 * Grows a cluster of real processes to nine brokers in three racks, with random additions, drains and outages, and
 * then rebalances it. Each topic must then be even within each rack. With each rack killed in turn, a new client must
 * create a topic, write to all partitions, put a job, and read every acknowledged message in a new group.
 *
 * `npm run trial racks -- [--seed N] [--rounds N]`
 *
 * CI runs one simulated round, and `npm run sim -- --scenario racks-rebalanced --seed 1 --count 50` runs more.
 */
import assert from 'node:assert/strict'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { seededRandom } from '../../../src/base/prng.ts'
import { RingMQ } from '../../../src/index.ts'
import type { ClusterStatus } from '../../../src/net/gateway/cluster-status.ts'
import { ringmq } from '../../cli/kit.ts'
import { Cluster } from '../../support/cluster.ts'
import { openNetwork } from '../../support/network.ts'
import { drawStory, type Event, founderCount, placementFaults, rackNames, type Story } from './story.ts'

const waitMs = 120_000
const founders = [...Array(founderCount).keys()]

class Round {
  readonly #cluster: Cluster
  readonly #acknowledged = new Set<string>()

  constructor (cluster: Cluster) {
    this.#cluster = cluster
  }

  async run ({ racks, events }: Story): Promise<string> {
    const cluster = this.#cluster
    await this.#play({ kind: 'restart', brokers: founders })
    await this.#work('first')
    let rejected = 0
    for (const event of events) if (!await this.#play(event)) rejected++
    await cluster.isWhole()
    await cluster.eventually('the moves end', waitMs, async () => {
      const { brokers, reassigning, rebalance } = await this.#json('cluster status')
      for (const { name, draining } of brokers) if (draining) await this.#command(`cluster drain ${name} --undo`)
      return reassigning + rebalance.left === 0 && brokers.every(({ state }: { state: string }) => state === 'up')
    })
    const { moves } = await this.#json('cluster rebalance --execute --replicas 3 --wait --wait-timeout 5m')
    assert.deepEqual((await this.#json('cluster rebalance')).moves, [])
    await this.#checkPlacement()
    for (const rack of rackNames) {
      const brokers = [...racks.keys()].filter(index => racks[index] === rack)
      await cluster.eventually(
        'all replicas are in sync',
        waitMs,
        async () => (await this.#view()).underReplicated === 0
      )
      await this.#play({ kind: 'kill', brokers })
      await this.#work(`without-${rack}`)
      await this.#play({ kind: 'restart', brokers })
    }
    return `racks ${racks.join('')}, ${rejected} requests rejected, ${moves.length} moves, ` +
      `${this.#acknowledged.size} messages read`
  }

  /** Returns false if the cluster rejects the request. */
  async #play (event: Event): Promise<boolean> {
    const cluster = this.#cluster
    const attempt = async (line: string): Promise<boolean> => (await this.#command(line, '5s')).code === 0
    if (event.kind === 'create') return await attempt(`topic create ${event.topic} --partitions ${event.partitions}`)
    if ('brokers' in event) {
      await Promise.all(
        event.brokers.map(async index => await cluster[event.kind === 'kill' ? 'kill' : 'start'](index))
      )
    } else if (event.kind === 'join') {
      await cluster.start(event.broker)
    } else {
      const command = event.kind === 'undrain' ? 'drain --undo' : event.kind
      return await attempt(`cluster ${command} ${cluster.nodes[event.broker]!.name}`)
    }
    return true
  }

  async #checkPlacement (): Promise<void> {
    const { brokers, topics } = await this.#view()
    for (const { name, partitions } of topics) {
      assert.deepEqual(placementFaults(name, partitions.map(({ replicas }) => replicas), brokers), [])
    }
    const voters = (await this.#json('cluster status')).quorum.voters.map(({ nodeId }: { nodeId: number }) => nodeId)
    assert.deepEqual(placementFaults('the metadata', [voters], brokers), [])
  }

  async #work (name: string): Promise<void> {
    const client = new RingMQ({ brokers: this.#cluster.running.map(({ address }) => address), timeout: waitMs })
    try {
      await client.admin().ensureTopic({ name, partitions: 3 })
      const topics = await client.admin().listTopics()
      const messages = topics.flatMap(({ name: topic, partitions: length }) =>
        Array.from({ length }, (_, partition) => ({ topic, partition, value: `${name} ${topic}/${partition}` }))
      )
      await client.producer().sendBatch(messages)
      for (const { value } of messages) this.#acknowledged.add(value)
      const { code, stderr } = await this.#command(`jobs put ${name} body`)
      assert.equal(code, 0, stderr)
      const unread = new Set(this.#acknowledged)
      const reading = client.consumer({ group: name, topics: topics.map(({ name }) => name) }).forEach(({ value }) => {
        unread.delete(String(value))
      })
      const isRead = async (): Promise<boolean> => unread.size === 0
      await Promise.race([reading, this.#cluster.eventually(() => `${[...unread]} are read`, waitMs, isRead)])
    } finally {
      await client.close()
    }
  }

  async #view (): Promise<ClusterStatus> {
    return await (await fetch(`http://${this.#cluster.running[0]!.address}/cluster/status`)).json() as ClusterStatus
  }

  async #command (line: string, timeout = '1m') {
    const brokers = this.#cluster.running.map(({ address }) => address).join()
    return await ringmq([...line.split(' '), '--broker', brokers, '--timeout', timeout])
  }

  async #json (line: string) {
    const { code, stdout, stderr } = await this.#command(`${line} --json`)
    assert.equal(code, 0, stderr)
    return JSON.parse(String(stdout))
  }
}

const { values } = parseArgs({
  options: { seed: { type: 'string', default: '1' }, rounds: { type: 'string', default: '5' } }
})
for (let seed = Number(values.seed); seed < Number(values.seed) + Number(values.rounds); seed++) {
  const story = drawStory(seededRandom(seed), 12)
  const folder = await mkdtemp(join(tmpdir(), 'ringmq-racks-'))
  const network = await openNetwork('plain', story.racks.length)
  const cluster = await Cluster.prepare({
    network,
    folder,
    flags: ['--threads', '1', '--jobs-port', '0'],
    each: index => ({ knows: founders, env: { RINGMQ_RACK: story.racks[index]! } })
  })
  try {
    console.log(`seed ${seed}: ${await new Round(cluster).run(story)}`)
  } catch (error) {
    throw cluster.withLogs(error)
  } finally {
    await cluster.close()
    await network.close()
    await rm(folder, { recursive: true, force: true })
  }
}
