/**
 * Six members of one group move to KIP-848 one at a time, and back, under load. The coordinator is killed halfway in
 * each direction. After each step, all members must read equal shares. No partition may ever have two owners, no record
 * may be skipped, and transactions must copy each record once.
 */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { startKafkaCluster } from '../../../../bench/cluster/kafka-cluster.ts'
import type { RingMQ } from '../../../../src/client/index.ts'
import { openRelease } from '../../../trials/last-release.ts'
import { Rig } from '../../stream-processors/rig.ts'
import { follow } from '../../stream-processors/traffic.ts'
import { HistoryFile } from './history-file.ts'
import { GroupHistory } from './history.ts'
import { Host, type Protocol } from './host.ts'
import { feedNumbers, listCounts } from './steps.ts'

export const variants = ['eager', 'cooperative', 'static', 'transactions', 'released-sdk'] as const
type Variant = typeof variants[number]

interface Brokers {
  readonly addresses: readonly string[]
  kill(index: number): Promise<unknown>
  start(index: number): Promise<unknown>
}

const memberCount = 6
const share = 2
const cooperativeAssignors = ['org.apache.kafka.clients.consumer.CooperativeStickyAssignor', 'cooperative-sticky']

export async function runMixed (chosen: readonly Variant[], seed: number, usesKafka = false): Promise<void> {
  await Host.prepare(['java', 'confluent-kafka'])
  await Rig.run({ kills: 0, workers: 0, seed, startsBrokers: usesKafka }, async rig => {
    const brokers = usesKafka ? await startKafka(rig) : rig.cluster
    for (const variant of chosen) await new Migration(rig, brokers, variant).run()
  })
}

async function startKafka (rig: Rig): Promise<Brokers> {
  const settings = [
    'default.replication.factor=3',
    'transaction.state.log.num.partitions=4',
    'group.consumer.min.heartbeat.interval.ms=500'
  ]
  const kafka = await startKafkaCluster('plain', { folder: join(rig.folder, 'kafka'), settings })
  rig.atEnd(async () => await kafka.close())
  return kafka
}

class Migration {
  readonly #rig: Rig
  readonly #brokers: Brokers
  readonly #client: RingMQ
  /** Also the name of the group and of its topic. */
  readonly #variant: Variant
  readonly #history = new GroupHistory()
  readonly #file: HistoryFile
  readonly #sent = Array<number>(memberCount * share).fill(0)
  readonly #copied = this.#sent.slice()
  #hosts: Host[] = []

  constructor (rig: Rig, brokers: Brokers, variant: Variant) {
    this.#rig = rig
    this.#brokers = brokers
    this.#client = rig.connect(brokers.addresses.join())
    this.#variant = variant
    this.#file = new HistoryFile(rig, variant, this.#history)
  }

  async run (): Promise<void> {
    const [rig, name] = [this.#rig, this.#variant]
    await this.#prepare()
    const stopFeed = feedNumbers(rig, this.#client, name, this.#sent)
    for (let place = 0; place < memberCount; place++) this.#open(place, 'classic')
    await this.#settles('classic')
    for (const protocol of ['consumer', 'classic'] as const) {
      for (let place = 0; place < memberCount; place++) await this.#replace(place, protocol)
    }
    await stopFeed()
    await rig.eventually(() => this.#history.assertRead(this.#sent))
    if (name === 'transactions') await rig.eventually(() => assert.deepEqual(this.#copied, this.#sent))
    await Promise.all(this.#hosts.map(async host => await host.close()))
    console.log(`${name}: ${listCounts(this.#history.counts)}`)
  }

  async #prepare (): Promise<void> {
    const [name, admin] = [this.#variant, this.#client.admin()]
    await admin.createTopic({ name, partitions: this.#sent.length })
    // librdkafka uses the interval as its timeout, so with a shorter one it loses its session on a busy machine.
    await admin.alterGroup(name, { 'consumer.heartbeat.interval.ms': '3000', 'consumer.session.timeout.ms': '60000' })
    if (name === 'transactions') await this.#followCopies(`${name}-copies`)
    const common = { topic: name, group: name, file: this.#file, brokers: this.#brokers.addresses.join() }
    const sdk = name === 'released-sdk' && { sdkRoot: openRelease().root }
    // The SDK has no cooperative assignor.
    const clients = (['java', 'confluent-kafka', 'sdk'] as const).slice(0, name === 'cooperative' ? 2 : 3)
    this.#hosts = await Promise.all(
      clients.map(async client => await Host.start(this.#rig, { ...common, ...sdk, client, name: `${name}-${client}` }))
    )
  }

  async #followCopies (name: string): Promise<void> {
    await this.#client.admin().createTopic({ name, partitions: 1 })
    follow(this.#rig, this.#client, name, ({ value }) => {
      const [partition, number] = value!.split(' ').map(Number) as [number, number]
      assert.equal(number, this.#copied[partition]!++, `a record of partition ${partition} was not copied exactly once`)
    })
  }

  #open (place: number, protocol: Protocol): void {
    const [variant, index] = [this.#variant, place % this.#hosts.length]
    this.#hosts[index]!.open(protocol, {
      ...variant === 'static' && { 'group.instance.id': `instance-${place}` },
      ...variant === 'transactions' && { 'transactional.id': `copier-${place}` },
      ...variant === 'cooperative' && protocol === 'classic' &&
        { 'partition.assignment.strategy': cooperativeAssignors[index]! }
    })
  }

  async #replace (place: number, protocol: Protocol): Promise<void> {
    await this.#hosts[place % this.#hosts.length]!.close(1)
    const startMs = performance.now()
    this.#open(place, protocol)
    const killed = place === memberCount / 2 ? await this.#killCoordinator() : undefined
    await this.#settles(place === memberCount - 1 ? protocol : 'consumer')
    const time = `${((performance.now() - startMs) / 1000).toFixed(1)} s${killed === undefined ? '' : ' and a kill'}`
    console.log(
      `${this.#variant}: member ${place + 1} is ${protocol}, and each reads ${share} partitions after ${time}`
    )
    if (killed !== undefined) await this.#brokers.start(killed)
  }

  async #killCoordinator (): Promise<number> {
    await sleep(this.#rig.below(1000))
    const { coordinator } = await this.#listed()
    const index = this.#brokers.addresses.indexOf(`${coordinator.host}:${coordinator.port}`)
    await this.#brokers.kill(index)
    this.#file.append('coordinator', 'killed')
    return index
  }

  async #settles (type: Protocol): Promise<void> {
    const expected = this.#hosts.flatMap(host => host.consumers).flatMap(name => Array<string>(share).fill(name)).sort()
    await this.#rig.eventually(async () => {
      assert.deepEqual([...this.#history.owners.values()].sort(), expected)
      assert.partialDeepStrictEqual(await this.#listed(), { type, state: 'Stable' })
    })
    const goal = this.#sent.map(count => count + 1)
    await this.#rig.eventually(() => this.#history.assertRead(goal))
  }

  async #listed () {
    return await this.#rig.eventually(async () =>
      (await this.#client.admin().listGroups()).find(({ id }) => id === this.#variant) ?? assert.fail('no such group')
    )
  }
}
