/** Reads the offsets and sizes of many partitions with few requests. */
import { ErrorCode, errorName } from '../../../protocol/domain/error-code.ts'
import { byTopic } from '../../../client/cluster/by-topic.ts'
import type { TopicInfo } from '../../../client/cluster/cluster.ts'
import { type Isolation, isolationLevels } from '../../../client/cluster/isolation.ts'
import { type PartitionStorage, storageOn } from '../../../client/admin/topic-storage.ts'
import { listOffsets } from '../../../protocol/apis/list-offsets.ts'
import { chunksOf } from '../paging.ts'
import { ownRights } from './rights.ts'
import type { Survey } from './survey.ts'

/** Holds one value, such as an offset or a size, for each partition. `get` returns null if it is unknown. */
export class PartitionValues<Value = number> {
  readonly #topics = new Map<string, Value[]>()

  get (topic: string, partition: number): Value | null {
    return this.#topics.get(topic)?.[partition] ?? null
  }

  set (topic: string, partition: number, value: Value): void {
    if (!this.#topics.has(topic)) this.#topics.set(topic, [])
    this.#topics.get(topic)![partition] = value
  }
}

/** The special timestamps of ListOffsets. Messages below `localStart` are only in the archive. */
export const [logStart, logEnd, localStart] = [-2, -1, -4]

/** The maximum number of partitions per request, so that a broker can serve other clients between the requests. */
const partitionsAtOnce = 1000

/** Groups the partitions by leader, and calls `ask` for each leader with up to 1,000 partitions at a time. */
export async function askLeaders (
  survey: Survey,
  what: string,
  topics: readonly TopicInfo[],
  ask: (topics: Array<{ name: string, partitions: number[] }>, leader: number) => Promise<void>
): Promise<void> {
  const all = topics.flatMap(({ name, partitions }) =>
    partitions.map(({ index, leader }) => ({ topic: name, index, leader }))
  )
  await Promise.all(Array.from(Map.groupBy(all, ({ leader }) => leader), async ([leader, led]) => {
    if (leader < 0) {
      const others = led.length === 1 ? ' has' : ` and ${led.length - 1} more partitions have`
      return survey.note(
        'LEADER_NOT_AVAILABLE',
        `${led[0]!.topic}/${led[0]!.index}${others} no leader; a broker may be down`
      )
    }
    for (const chunk of chunksOf(led, partitionsAtOnce)) {
      await survey.attempt(what, async () => await ask(byTopic(chunk, ({ index }) => index), leader), leader)
    }
  }))
}

/** Returns each partition's offset at a time (-1 if after its last message), {@link logStart} or {@link logEnd}. */
export async function offsetsAt (
  survey: Survey,
  topics: readonly TopicInfo[],
  timestamp: number,
  isolation: Isolation = 'read-uncommitted'
): Promise<PartitionValues> {
  const offsets = new PartitionValues()
  // Brokers withhold the offsets of internal topics.
  await askLeaders(survey, 'the offsets', topics.filter(({ internal }) => !internal), async (led, leader) => {
    const ask = async () =>
      await survey.context.request(listOffsets, 8, {
        isolationLevel: isolationLevels[isolation],
        acceptsStale: true,
        topics: led.map(({ name, partitions }) => ({
          name,
          partitions: partitions.map(index => ({ index, timestamp }))
        }))
      }, leader)
    let response = await ask()
    const isDownloading = (): boolean =>
      response.topics.flatMap(({ partitions }) => partitions).some(({ errorCode }) =>
        errorCode === ErrorCode.OFFSET_NOT_AVAILABLE
      )
    for (let sent = 1; sent < survey.limits.requests && isDownloading(); sent++) response = await ask()
    for (const { name, partitions } of response.topics) {
      for (const { index, errorCode, offset } of partitions) {
        if (errorCode === 0) offsets.set(name, index, offset)
        else survey.note(errorName(errorCode), `broker ${leader} did not report all offsets of topic ${name}`)
      }
    }
  })
  return offsets
}

/** Returns the sizes of each partition, as its leader knows them. */
export async function sizesOf (
  survey: Survey,
  topics: readonly TopicInfo[]
): Promise<PartitionValues<PartitionStorage>> {
  const sizes = new PartitionValues<PartitionStorage>()
  if (!(await ownRights(survey.context)).onCluster('Describe')) return sizes
  await askLeaders(survey, 'the sizes', topics, async (led, leader) => {
    for (const [name, storage] of await storageOn(survey.context.cluster, leader, led)) {
      sizes.set(name, storage.partition, storage)
    }
  })
  return sizes
}
