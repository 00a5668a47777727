/** What brokers hold, as their clients see it. The release's answer is stored beside its folders. */
import type { Isolation } from '../../../src/client/cluster/isolation.ts'
import type { ConsumedMessage, RingMQ } from '../../../src/index.ts'
import { describeTransactions } from '../../../src/protocol/apis/describe-transactions.ts'
import { offsetFetch } from '../../../src/protocol/apis/offset-fetch.ts'
import type { ClusterClient } from '../../support/cluster-client.ts'
import { type Contents, type Holds, prefixes } from '../kit/copies.ts'
import type { Clients } from '../kit/installation.ts'
import type { JobIds } from './jobs.ts'

export interface ProducerIdentity { readonly producerId: number, readonly producerEpoch: number }

/** What the brokers chose while one copy was stored, and what clients need to go on with it. */
export interface Handles {
  readonly idempotent: ProducerIdentity & { readonly timestamp: number, readonly offset: number }
  readonly member: { readonly memberId: string, readonly generationId: number }
  readonly transactions: Readonly<Record<'open' | 'abandoned', ProducerIdentity>>
  /** The ids of delayed and half messages, by their values. */
  readonly pending: Readonly<Record<string, string>>
  /** The partition of each message group. */
  readonly slots: Readonly<Record<string, number>>
  /** The offsets of the messages that their topics remember. */
  readonly firstCopies: Readonly<Record<'id' | 'content', number>>
  readonly jobs: JobIds
}

/** Every message that a reader can get now. */
export async function readTopic (sdk: RingMQ, topic: string, isolation: Isolation): Promise<ConsumedMessage[]> {
  await using reader = sdk.reader({ topic, isolation })
  const all: ConsumedMessage[] = []
  for (const { index: partition, start } of (await sdk.admin().getTopicInfo(topic)).partitions) {
    for (let offset = start; ;) {
      const { messages, nextOffset } = await reader.fetch({ partition, offset })
      all.push(...messages)
      if (nextOffset === offset) break
      offset = nextOffset
    }
  }
  return all
}

/** A group's offsets as `TOPIC/PARTITION OFFSET METADATA`, without those of open transactions. */
export async function readOffsets (raw: ClusterClient, groupId: string): Promise<string[]> {
  const topics = await raw.ask(offsetFetch, 7, { groupId, topics: null }, answer =>
    answer.errorCode === 0 ? answer.topics : undefined)
  return topics.flatMap(({ name, partitions }) => partitions.map(({ index, committedOffset, metadata }) =>
    `${name}/${index} ${committedOffset} ${metadata ?? ''}`.trim())).sort()
}

/**
 * Plain data, which names its fields one by one: later versions may return more of them.
 * @param omitted  matches the topics to leave out
 */
export async function readContents (
  { sdk, raw }: Clients, handles: Holds<Handles>['handles'], omitted = /^__/
): Promise<Contents> {
  const admin = sdk.admin()
  const topics = (await admin.listTopics()).map(({ name }) => name).filter(name => !omitted.test(name))
  const groups = (await admin.listGroups()).map(({ id }) => id)
  const transactions = prefixes.flatMap(prefix => ['finished', 'open', 'abandoned'].map(name => `${prefix}-${name}`))
  const pending = prefixes.flatMap(prefix => Object.values(handles[prefix].pending))
  return {
    topics: await byName(topics, async name => {
      const { id, replicas, config, partitions } = await admin.getTopicInfo(name)
      const messages = (await readTopic(sdk, name, 'read-uncommitted')).map(describeMessage)
      const committed = (await readTopic(sdk, name, 'read-committed')).map(placeOf).join(' ')
      return { id, replicas, config: { ...config }, starts: partitions.map(({ start }) => start), messages, committed }
    }),
    groups: await byName(groups, async name => {
      const { state, assignor, members } = (await admin.getGroupInfo(name))!
      const described = members!.map(({ id, instanceId, assignment }) => ({ id, instanceId, assignment }))
      return { state, assignor, members: described, offsets: await readOffsets(raw, name) }
    }),
    transactions: await byName(transactions, async name =>
      await raw.ask(describeTransactions, 0, { transactionalIds: [name] }, ({ transactions: [found] }) => {
        const { errorCode, state, timeoutMs, producerId, producerEpoch, topics } = found!
        const partitions = topics.map(({ name, partitions }) => `${name}/${partitions.join()}`).sort()
        return errorCode === 0 ? { state, timeoutMs, producerId, producerEpoch, partitions } : undefined
      })),
    pending: await byName(pending, async id => {
      const { ownId, topic, state, due, bytes, deliveredOffset } = await sdk.delayedProducer().query(id)
      return { ownId, topic, state, due: due?.getTime() ?? null, bytes, deliveredOffset }
    })
  }
}

async function byName<T> (names: readonly string[], read: (name: string) => Promise<T>): Promise<Record<string, T>> {
  return Object.fromEntries(await Promise.all(names.toSorted().map(async name => [name, await read(name)])))
}

const placeOf = ({ partition, offset }: ConsumedMessage): string => `${partition}:${offset}`

function describeMessage (message: ConsumedMessage): string {
  const { timestamp, key, value, headers } = message
  const text = (bytes: Buffer | null): string => bytes === null ? 'null' : `'${bytes}'`
  const named = Object.entries(headers).map(([name, value]) => `${name}=${text(value)}`)
  return [placeOf(message), timestamp, text(key), text(value), ...named].join(' ')
}
