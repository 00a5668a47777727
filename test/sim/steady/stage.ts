/** Three simulated brokers with their default settings and no faults, where one run gives exact counts and delays. */
import type { BrokerConfig } from '../../../src/config/config.ts'
import { createTopics } from '../../../src/protocol/apis/create-topics.ts'
import { produce } from '../../../src/protocol/apis/produce.ts'
import { buildBatch } from '../../../src/protocol/record/records.ts'
import { Machines } from '../../trials/ageing/machines.ts'
import { beginningMs } from '../broker-clock.ts'
import { Caller } from '../clients/caller.ts'
import { SimClient } from '../clients/sim-client.ts'
import { fromLoop } from '../microtasks.ts'
import type { SimBroker } from '../sim-broker.ts'

export const topic = 'orders'
/** What a write takes. A sync takes five times as long. */
const diskMs = 1

export class Stage extends Machines {
  readonly partitions: readonly number[]
  readonly admin = this.connect('admin')

  constructor (numPartitions: number, config: Partial<BrokerConfig> = {}) {
    super(3, config, diskMs)
    const { admin } = this
    const partitions = this.partitions = [...Array(numPartitions).keys()]
    this.world.complete('the topic has leaders', 30_000, async () => {
      const topics = [{ name: topic, numPartitions, replicationFactor: 3 }]
      await admin.insist('any', createTopics, 7, { topics, timeoutMs: 900 })
      while (partitions.some(index => admin.client.leaderOf(index) === undefined)) await admin.refresh()
    })
  }

  /** @param group  its consumer group */
  connect (name: string, group = name): Caller {
    const { world, network: net, brokers: servers } = this
    return new Caller(new SimClient({ name, world, net, servers, topic }), group)
  }

  async sleep (ms: number): Promise<void> {
    await new Promise<void>(resolve => this.admin.client.later(ms, resolve))
  }

  ledBy (broker: SimBroker): number[] {
    return this.partitions.filter(index => this.admin.client.leaderOf(index) === broker)
  }

  /** Sends one batch to each partition in one request. Returns their error codes, or undefined without a response. */
  async write (from: Caller, to: SimBroker, indexes: readonly number[], bytes = 100): Promise<number[] | undefined> {
    const records = buildBatch({ records: [{ value: 'x'.repeat(bytes) }], timestamp: beginningMs })
    const topics = [{ name: topic, partitions: indexes.map(index => ({ index, records })) }]
    const response = await from.send(to, produce, 9, { acks: -1, timeoutMs: 900, topics })
    return response?.topics[0]!.partitions.map(({ errorCode }) => errorCode)
  }
}

export const onStage = async <T>(
  partitions: number,
  play: (stage: Stage) => T,
  config?: Partial<BrokerConfig>
): Promise<T> => await fromLoop(() => play(new Stage(partitions, config)))
