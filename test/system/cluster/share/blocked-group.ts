/** An ordered group in which more records than fit into a window wait behind twenty keys that are never finished. */
import { decode } from '../../../../src/base/encoding/msgpack.ts'
import type { Admin } from '../../../../src/index.ts'
import { apis } from '../../../../src/protocol/apis.ts'
import { recordsIn } from '../../../broker/requests.ts'
import type { Clients } from '../../../compat/kit/installation.ts'
import { isAccepted } from '../../../compat/kit/offsets.ts'
import { until } from '../../../support/until.ts'
import type { Cluster } from '../../../support/cluster.ts'
import { acceptAll } from './accept-all.ts'
import { savesOf } from './saves.ts'

const keyOf = (value: string): string => value.split(' ')[0]!
const backlog = Array.from({ length: 10_400 }, (_, index) => `k${index % 20} ${index}`)

export class BlockedGroup {
  readonly group = 'workers'
  readonly topic = 'work'
  /** What {@link drain} must return. The last record has a key of its own. */
  readonly unfinished = Map.groupBy([...backlog, 'last'], keyOf)
  /** The values that {@link fetchUntil} has got. */
  readonly seen: string[] = []
  readonly admin: Admin
  readonly #cluster: Cluster
  readonly #clients: Clients

  constructor (cluster: Cluster, clients: Clients) {
    this.#cluster = cluster
    this.#clients = clients
    this.admin = clients.sdk.admin()
  }

  async create (): Promise<void> {
    await this.admin.createTopic({ name: this.topic, partitions: 1, replicas: this.#cluster.nodes.length })
    await this.admin.alterGroup(this.group, {
      'ringmq.share.order': 'key',
      'share.auto.offset.reset': 'earliest',
      'share.record.lock.duration.ms': '1000'
    })
  }

  /** Has the group finish one record, and sends the others. */
  async fill (): Promise<void> {
    const send = async (values: readonly string[]) =>
      await this.#clients.sdk.producer().sendBatch(
        values.map(value => ({ topic: this.topic, key: keyOf(value), value }))
      )
    await send(['finished'])
    await acceptAll(this.#cluster, this.#clients.raw, this, () => true)
    await send([...backlog, 'last'])
  }

  /** Fetches without acknowledging, so that the locks expire. */
  async fetchUntil (holds: () => boolean | Promise<boolean>): Promise<void> {
    const { raw } = this.#clients
    const ids = { groupId: this.group, memberId: 'stuck' }
    await until(async () => {
      const { topicId } = (await this.#cluster.check([this.topic])).topics[0]!
      await raw.ask(
        apis.shareGroupHeartbeat,
        1,
        { ...ids, memberEpoch: 0, subscribedTopicNames: [this.topic] },
        isAccepted
      )
      const topics = [{ topicId, partitions: [{ index: 0 }] }]
      const request = { ...ids, shareSessionEpoch: 0, maxWaitMs: 100, maxRecords: 100, topics }
      const leader = this.#cluster.addresses[await this.#cluster.leaderOf(this.topic, 0) ?? 0]!
      const response = await raw.call(leader, apis.shareFetch, 2, request)
      for (const { value } of recordsIn(response.topics[0]?.partitions[0]?.records ?? null)) {
        this.seen.push(value)
      }
      return await holds()
    }, String(holds))
  }

  /** Returns the forms in which the state has been saved. */
  async forms (): Promise<number[]> {
    return [...new Set((await savesOf(this.#cluster, this.group)).map(({ bytes }) => decode<[number]>(bytes)[0]))]
  }

  /** Accepts all records, and returns their values by key. A slow machine may repeat a record, which counts once. */
  async drain (): Promise<Map<string, string[]>> {
    const values = new Set<string>()
    const count = this.unfinished.values().reduce((sum, { length }) => sum + length, 0)
    await acceptAll(this.#cluster, this.#clients.raw, this, value => values.add(value).size >= count)
    return Map.groupBy(values, keyOf)
  }
}
