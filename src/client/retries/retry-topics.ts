/**
 * Makes the two topics of a group's failed messages, and refuses topics that are something else.
 *
 * They are ordinary topics, which somebody may have made before, deleted or changed. So they are looked at when a consumer starts, and again after each
 * failure to write to them.
 */
import type { Cluster } from '../cluster/cluster.ts'
import { retrying } from '../deadlines.ts'
import type { RawMessage } from '../arguments.ts'
import { RingMQError } from '../errors/error.ts'
import { producerSettings } from '../producer/producer-options.ts'
import type { KnownTopic, TopicRouter } from '../cluster/topic-router.ts'
import { bytesOf } from './failed-message.ts'
import { type RetryNames, retryOf } from './retry-names.ts'

/** Room for the headers that a failure adds. */
const headerBytes = 64 * 1024
const batchOverheadBytes = 128
const bytesSetting = 'max.message.bytes'
const bytesMax = 2 ** 31 - 1
const ofSetting = 'ringmq.retry.of'
/** They say what a topic is for; people may change the others. */
const identifyingSettings = [ofSetting, 'ringmq.delay']
/** A retry is kept as safely and as long as the message that it stands for. */
const inherited: ReadonlySet<string> = new Set([
  'min.insync.replicas',
  'retention.bytes',
  'retention.ms',
  'ringmq.flush'
])

/** A large message may have passed the brokers' limit for requests only because it was compressed. */
export const failureSettings = producerSettings({ compression: 'gzip', compressionThreshold: 2 ** 20 })

type Settings = Readonly<Record<string, string>>

/** @throws RingMQError  INVALID_CONFIG: a topic of this name belongs to somebody else */
export async function openRetryTopics (router: TopicRouter, names: RetryNames): Promise<void> {
  const origin = await router.find(names.topic, true)
  const shared = {
    'ringmq.retry.of': retryOf(names),
    [bytesSetting]: String(Math.min(origin.bytesMax + headerBytes, bytesMax))
  }
  await openTopic(router, names.retries, origin, { ...shared, 'ringmq.delay': 'true' })
  await openTopic(router, names.deadLetters, origin, shared)
}

/** Raises the size limit of a message's topic, if the message fitted into its original topic only because it was compressed. */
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

async function openTopic (router: TopicRouter, name: string, origin: KnownTopic, wanted: Settings): Promise<void> {
  const { cluster } = router
  await retrying(cluster.timeoutMs, async () => {
    if ((await cluster.existingTopics([name])).length === 0) await createTopic(cluster, name, origin, wanted)
    else await checkTopic(cluster, name, wanted)
  }, error => error instanceof RingMQError && (error.canRetry || error.code === 'TOPIC_ALREADY_EXISTS'))
  await router.find(name, false)
}

async function createTopic (
  cluster: Cluster,
  name: string,
  { name: from, partitions }: KnownTopic,
  wanted: Settings
): Promise<void> {
  const settings = (await cluster.topicSettings(from)).filter(({ name }) => inherited.has(name))
  // Whatever the brokers' default is: a message that fails again has the same key and value.
  const all = { ...wanted, 'ringmq.dedup': 'off' }
  await cluster.createTopic(name, partitions.length, partitions[0]!.replicas.length, [
    ...settings,
    ...Object.entries(all).map(([name, value]) => ({ name, value }))
  ])
}

async function checkTopic (cluster: Cluster, name: string, wanted: Settings): Promise<void> {
  const found = new Map((await cluster.topicSettings(name)).map(({ name, value }) => [name, value]))
  const wrong = identifyingSettings.filter(setting =>
    wanted[setting] !== undefined && found.get(setting) !== wanted[setting]
  )
  if (wrong.length > 0) {
    const differences = wrong.map(setting =>
      `${setting} is ${found.get(setting) ?? 'not set'} in place of ${wanted[setting]}`
    )
    throw new RingMQError(
      'INVALID_CONFIG',
      `topic ${name} exists, but is not made for these retries: ${
        differences.join(', ')
      }; if nobody else needs it, delete it or set this`
    )
  }
  // The limit of the topic that the messages come from may have been raised.
  const bytes = wanted[bytesSetting]
  if (bytes !== undefined && Number(found.get(bytesSetting) ?? 0) < Number(bytes)) {
    await cluster.alterTopicSettings(name, [{ name: bytesSetting, value: bytes }])
  }
}

/** @throws RingMQError  INVALID_CONFIG: the topic of this name holds something else */
export async function checkDeadLetters (cluster: Cluster, names: RetryNames): Promise<void> {
  await checkTopic(cluster, names.deadLetters, { [ofSetting]: retryOf(names) })
}
