/**
 * Creates a group's retry and dead-letter topics, and rejects existing topics that serve another purpose.
 *
 * They are ordinary topics, which an operator may have created, deleted or changed. So they are checked when a consumer
 * starts, and again after each failed write to them.
 */
import type { Cluster } from '../cluster/cluster.ts'
import { topicToRead } from '../cluster/missing-topics.ts'
import { lookUp, retrying } from '../deadlines.ts'
import type { RawMessage } from '../arguments.ts'
import { isDenial } from '../errors/broker-error.ts'
import { RingMQError } from '../errors/error.ts'
import { producerSettings } from '../producer/producer-options.ts'
import type { KnownTopic, TopicRouter } from '../cluster/topic-router.ts'
import { bytesOf } from './failed-message.ts'
import { type RetryNames, retryOf } from './retry-names.ts'

/** The number of bytes added to a topic's size limit to allow for the headers that a failed message gains. */
const headerBytes = 64 * 1024
const batchOverheadBytes = 128
const bytesSetting = 'max.message.bytes'
const bytesMax = 2 ** 31 - 1
const ofSetting = 'ringmq.retry.of'
/** The settings that identify a topic's purpose. Operators may change all others. */
const identifyingSettings = [ofSetting, 'ringmq.delay']
/**
 * The settings copied from the original topic, so that a failed message keeps its durability and retention. Tiering is
 * among them, because the retention of a tiered topic may be more than the brokers' disks can hold.
 */
const inherited: ReadonlySet<string> = new Set([
  'local.retention.bytes',
  'local.retention.ms',
  'min.insync.replicas',
  'remote.storage.enable',
  'retention.bytes',
  'retention.ms',
  'ringmq.flush'
])

/**
 * The producer settings for failed messages. Large batches are compressed, because the original message may have fitted
 * into the brokers' request size limit only when compressed.
 */
export const failureSettings = producerSettings({ compression: 'gzip', compressionThreshold: 2 ** 20 })

type Settings = Readonly<Record<string, string>>

/** The topic to imitate. Without one, the brokers' defaults apply. */
type Origin = KnownTopic | undefined

interface WantedTopic {
  readonly name: string
  readonly origin: Origin
  readonly wanted: Settings
}

/**
 * Like {@link openRetryTopics}, for a consumer that is about to read these topics. It leaves out those that have
 * neither messages nor retries yet, because the retry topic is to copy their partitions and settings.
 * @returns the names of the missing topics
 */
export async function prepareToRead (router: TopicRouter, all: readonly RetryNames[]): Promise<string[]> {
  const origins = await Promise.all(all.map(async names => await originOf(router, names)))
  await openTopics(router, all.filter((_, i) => origins[i] !== undefined), origins.filter(one => one !== undefined))
  return all.filter(({ topic }, i) => origins[i]?.name !== topic).map(({ topic }) => topic)
}

/** Creates or checks the retry and dead-letter topics. It throws INVALID_CONFIG if one serves another purpose. */
export async function openRetryTopics (router: TopicRouter, all: readonly RetryNames[]): Promise<void> {
  await openTopics(router, all, await Promise.all(all.map(async names => await originOf(router, names))))
}

/** The retries of a deleted topic are the only copies and go on, so the retry topic takes the original's place. */
async function originOf (router: TopicRouter, { topic, retries }: RetryNames): Promise<Origin> {
  const { cluster } = router
  const original = await topicToRead(cluster, topic)
  const found = original ?? await topicToRead(cluster, retries)
  if (found === undefined) return undefined
  const { bytesMax } = await lookUp(cluster, () => cluster.sizeLimit(found.name))
  return { ...found, bytesMax: original === undefined ? bytesMax - headerBytes : bytesMax }
}

async function openTopics (router: TopicRouter, all: readonly RetryNames[], origins: readonly Origin[]): Promise<void> {
  const { cluster } = router
  const topics = all.flatMap((names, i) => wantedTopics(names, origins[i]))
  const names = topics.map(({ name }) => name)
  const found = await lookUp(cluster, () => cluster.existingTopics(names))
  const existing = new Set(found.map(({ name }) => name))
  // The checks share their requests. Each creation needs a connection of its own, so those take turns.
  await Promise.all(topics.filter(({ name }) => existing.has(name)).map(async topic => await openTopic(router, topic)))
  for (const topic of topics) if (!existing.has(topic.name)) await openTopic(router, topic)
}

function wantedTopics (names: RetryNames, origin: Origin): WantedTopic[] {
  const shared = {
    'ringmq.retry.of': retryOf(names),
    ...origin && { [bytesSetting]: String(Math.min(origin.bytesMax + headerBytes, bytesMax)) }
  }
  return [
    { name: names.retries, origin, wanted: { ...shared, 'ringmq.delay': 'true' } },
    { name: names.deadLetters, origin, wanted: shared }
  ]
}

/**
 * Raises the size limit of a retry or dead-letter topic if this message exceeds it. That can happen if the message
 * fitted into its original topic only when compressed.
 */
export async function raiseSizeLimitFor (router: TopicRouter, message: RawMessage): Promise<void> {
  const bytes = bytesOf(message) + batchOverheadBytes
  if (bytes <= headerBytes) return
  const { topic: name } = message
  if ((router.get(name)?.bytesMax ?? 0) >= bytes) return
  const topic = await router.find(name, false)
  if (topic.bytesMax >= bytes) return
  const raised = Math.min(bytes + headerBytes, bytesMax)
  await router.cluster.alterTopicSettings(name, [{ name: bytesSetting, value: String(raised) }])
  router.learn({ ...topic, bytesMax: raised })
}

async function openTopic (router: TopicRouter, topic: WantedTopic): Promise<void> {
  const { cluster } = router
  const { name, wanted } = topic
  await retrying(cluster.timeoutMs, async () => {
    if ((await cluster.existingTopics([name])).length === 0) await createTopic(router, topic)
    else await checkTopic(cluster, name, wanted)
  }, error => error instanceof RingMQError && (error.canRetry || error.code === 'TOPIC_ALREADY_EXISTS'))
  await router.find(name, false)
}

async function createTopic (router: TopicRouter, { name, origin, wanted }: WantedTopic): Promise<void> {
  const settings = origin ? (await settingsOf(router, origin.name)).filter(({ name }) => inherited.has(name)) : []
  // Deduplication must be off whatever the brokers' default is, because a message that fails again has the same key and
  // value.
  const all = { ...wanted, 'ringmq.dedup': 'off' }
  const own = Object.entries(all).map(([name, value]) => ({ name, value }))
  const [partitions, replicas] = origin ? [origin.partitions.length, origin.partitions[0]!.replicas.length] : [-1, -1]
  await router.cluster.createTopic(name, partitions, replicas, [...settings, ...own])
}

/** Returns none if the topic has just been deleted. The router can tell that from a broker that is behind. */
async function settingsOf (router: TopicRouter, topic: string): Promise<Array<{ name: string, value: string }>> {
  const isMissing = (error: RingMQError): boolean => error.code === 'UNKNOWN_TOPIC_OR_PARTITION'
  return await router.cluster.topicSettings(topic).catch(async error => {
    if (isMissing(error) && await router.find(topic, false).then(() => false, isMissing)) return []
    throw error
  })
}

async function checkTopic (cluster: Cluster, name: string, wanted: Settings): Promise<void> {
  const found = new Map((await cluster.topicSettings(name)).map(({ name, value }) => [name, value]))
  const wrong = identifyingSettings.filter(setting =>
    wanted[setting] !== undefined && found.get(setting) !== wanted[setting]
  )
  if (wrong.length > 0) {
    const differences = wrong.map(setting =>
      `${setting} is ${found.get(setting) ?? 'not set'} instead of ${wanted[setting]}`
    )
    throw new RingMQError(
      'INVALID_CONFIG',
      `topic ${name} exists, but is not configured for these retries: ${
        differences.join(', ')
      }; if nothing else uses it, delete it or correct these settings`
    )
  }
  // Raise this topic's size limit if the original topic's limit has grown since this topic was created.
  const bytes = wanted[bytesSetting]
  if (bytes !== undefined && Number(found.get(bytesSetting) ?? 0) < Number(bytes)) {
    await cluster.alterTopicSettings(name, [{ name: bytesSetting, value: bytes }])
  }
}

/** @throws RingMQError  INVALID_CONFIG if the dead-letter topic exists for another purpose */
export async function checkDeadLetters (cluster: Cluster, names: RetryNames): Promise<void> {
  await checkTopic(cluster, names.deadLetters, { [ofSetting]: retryOf(names) })
}

/**
 * Whether the retry topic exists. Its settings are checked, so that no dead letter is resent to an unrelated topic.
 * @throws RingMQError  INVALID_CONFIG if it exists for another purpose
 */
export async function hasRetryTopic (cluster: Cluster, names: RetryNames): Promise<boolean> {
  if ((await cluster.existingTopics([names.retries])).length === 0) return false
  try {
    await checkTopic(cluster, names.retries, { [ofSetting]: retryOf(names) })
  } catch (error) {
    // Skip the check if the client may not read the settings. A redrive needs only Write permission on this topic.
    if (!isDenial(error)) throw error
  }
  return true
}
