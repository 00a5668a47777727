/**
 * A topic of one partition, with the table that its acknowledged writes amount to. A deleted key is never written
 * again, so a replica that misses a tombstone keeps a wrong table for ever.
 */
import { join } from 'node:path'
import { alterPartitionReassignments } from '../../../../src/protocol/apis/alter-partition-reassignments.ts'
import { incrementalAlterConfigs } from '../../../../src/protocol/apis/incremental-alter-configs.ts'
import { type Producer, RingMQ } from '../../../../src/index.ts'
import { ClusterClient, sleep } from '../../../support/cluster-client.ts'
import type { Stage } from '../delayed/stage.ts'
import { type StoredTable, storedTable } from './stored-table.ts'

type Change = readonly [key: string, value: string | null]

/** With these settings old values go within seconds, and tombstones a few seconds later. */
const eagerly = {
  'cleanup.policy': 'compact',
  'segment.ms': '1000',
  'min.cleanable.dirty.ratio': '0',
  'delete.retention.ms': '1000'
}
const valueBytes = 4000
const waitMsMax = 180_000
const pollMs = 200

export class TableTopic implements AsyncDisposable {
  readonly name: string
  readonly client: RingMQ
  readonly #stage: Stage
  readonly #producer: Producer
  readonly #values = new Map<string, string>()
  #folderName = ''
  #writes = 0
  /** The offset behind the last acknowledged write. */
  #end = 0
  /** The number of acknowledged tombstones. */
  deleted = 0

  private constructor (stage: Stage, name: string) {
    this.name = name
    this.#stage = stage
    this.client = new RingMQ({ brokers: stage.cluster.addresses, timeout: waitMsMax })
    this.#producer = this.client.producer()
  }

  /** Creates the topic on all brokers and writes a table of about `bytes`. It is not compacted yet. */
  static async create (stage: Stage, name: string, bytes: number): Promise<TableTopic> {
    const topic = new TableTopic(stage, name)
    const { addresses } = stage.cluster
    const client = new ClusterClient({ addresses, answerMs: 10_000 })
    await client.createTopic(name, 1, addresses.length, {}, waitMsMax).finally(() => client.close())
    await topic.isInSync()
    topic.#folderName = `${(await topic.client.admin().getTopicInfo(name)).id.replaceAll('-', '')}-0`
    await topic.#write(Array.from({ length: bytes / valueBytes }, () => topic.#newKey()))
    return topic
  }

  async startCompaction (): Promise<void> {
    // On a busy machine the cluster may be between two controllers.
    await this.#stage.cluster.eventually('the policy is changed', waitMsMax, async () => {
      await this.client.admin().alterTopic(this.name, eagerly)
      return true
    })
  }

  /** Deletes a few keys from anywhere in the log, overwrites a few, and adds as many as it deleted. */
  async change (): Promise<void> {
    const keys = [...this.#values.keys()]
    const pick = (): string => keys.splice(this.#stage.below(keys.length), 1)[0]!
    await this.#write([
      ...Array.from({ length: 3 }, (): Change => [pick(), null]),
      ...Array.from({ length: 3 }, (): Change => [pick(), this.#value()]),
      // The last batch is never purged, so a value must follow the tombstones in a batch of its own.
      this.#newKey()
    ])
    await this.#write([this.#newKey(), this.#newKey()])
  }

  /** Writes a new key in a transaction, which commits unless `before` throws. */
  async transact (producer: Producer, before: () => Promise<void> = async () => {}): Promise<void> {
    const [key, value] = this.#newKey()
    await producer.transaction(async tx => {
      await tx.send({ topic: this.name, key, value })
      await before()
    })
    this.#values.set(key, value!)
  }

  /** Assigns the partition to these brokers. @param ids  the numbers by which clients know them */
  async moveTo (ids: readonly number[]): Promise<void> {
    const client = new ClusterClient({ addresses: this.#stage.cluster.addresses, answerMs: 10_000 })
    const topics = [{ name: this.name, partitions: [{ index: 0, replicas: [...ids] }] }]
    await client.ask(
      alterPartitionReassignments,
      1,
      { topics },
      ({ topics }) => topics[0]?.partitions[0]?.errorCode === 0 ? true : undefined,
      waitMsMax
    ).finally(() => client.close())
  }

  /** Limits the rate at which leaders send this topic to replicas that catch up, from their first batch on. */
  async throttle (bytesPerSecond: number): Promise<void> {
    const client = new ClusterClient({ addresses: this.#stage.cluster.addresses, answerMs: 10_000 })
    const set = (resourceType: number, resourceName: string, name: string, value: string) => ({
      resourceType,
      resourceName,
      configs: [{ name, value, configOperation: 0 }]
    })
    const resources = [
      set(4, '', 'leader.replication.throttled.rate', String(bytesPerSecond)),
      set(2, this.name, 'leader.replication.throttled.replicas', '*')
    ]
    await client.ask(
      incrementalAlterConfigs,
      1,
      { resources, validateOnly: false },
      ({ resources }) => resources.every(({ errorCode }) => errorCode === 0) ? true : undefined,
      waitMsMax
    ).finally(() => client.close())
  }

  async isInSync (): Promise<void> {
    await this.#stage.cluster.isHealthy(this.name, waitMsMax)
  }

  folderOn (broker: number): string {
    return join(this.#stage.cluster.nodes[broker]!.dataDir, 'topics', this.#folderName)
  }

  /** Reads the broker's files until `holds`, and returns their table. @throws if that takes too long */
  async until (broker: number, what: string, holds: (table: StoredTable) => boolean): Promise<StoredTable> {
    let last = ''
    for (const endMs = performance.now() + waitMsMax; performance.now() < endMs; await sleep(pollMs)) {
      try {
        const table = storedTable(this.folderOn(broker))
        if (holds(table)) return table
        last = `${table.records} records, ${table.tombstones} tombstones, end ${table.end} of ${this.#end}`
      } catch (error) {
        last = (error as Error).message
      }
    }
    throw new Error(`not within ${waitMsMax} ms: broker-${broker + 1} ${what}: ${last}`)
  }

  /** Waits until the broker's files have every write and meet `holds`. @throws unless they give the right table */
  async check (broker: number, what = 'has all writes', holds = (_: StoredTable) => true): Promise<StoredTable> {
    const table = await this.until(broker, what, table => table.end >= this.#end && holds(table))
    const keys = new Set([...table.values.keys(), ...this.#values.keys()])
    const wrong = [...keys].filter(key => table.values.get(key) !== this.#values.get(key))
    if (wrong.length === 0) return table
    const examples = wrong.slice(0, 10).map(key =>
      `${key} is ${table.values.get(key)?.trim()} instead of ${this.#values.get(key)?.trim()}`
    )
    throw new Error(`${wrong.length} keys are wrong on broker-${broker + 1}: ${examples.join(', ')}`)
  }

  /** Waits until these brokers hold exactly one record for each key, and nothing of the deleted ones. */
  async checkPurged (brokers = this.#stage.cluster.running.map(({ index }) => index)): Promise<void> {
    for (const broker of brokers) {
      await this.check(broker, 'has purged', ({ records, values }) => records === values.size)
    }
  }

  async [Symbol.asyncDispose] (): Promise<void> {
    await this.client.close()
  }

  async #write (changes: readonly Change[]): Promise<void> {
    const results = await this.#producer.sendBatch(changes.map(([key, value]) => ({ topic: this.name, key, value })))
    this.#end = results.at(-1)!.offset + 1
    for (const [key, value] of changes) {
      if (value !== null) this.#values.set(key, value)
      else {
        this.#values.delete(key)
        this.deleted++
      }
    }
  }

  #newKey (): Change {
    return [`key-${this.#writes}`, this.#value()]
  }

  #value (): string {
    return String(this.#writes++).padEnd(valueBytes)
  }
}
