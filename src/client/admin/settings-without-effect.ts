/**
 * Finds the changes of settings that brokers accept, as Kafka's do, although nothing follows from them. RingMQ's own
 * tools refuse a setting that another one turns off. Kafka's settings for features that RingMQ lacks only get a
 * warning, so that the definitions of existing topics can be reused.
 */
import { groupSettingDefinitions } from '../../protocol/domain/group-settings.ts'
import { retrySourceKey } from '../../protocol/domain/dead-letters.ts'
import { tieringSetting } from '../../config/tiering.ts'
import { hasCleanupPolicy, readTopicSetting, topicSetting, topicSettings } from '../../config/topic-config.ts'
import { createTopics } from '../../protocol/apis/create-topics.ts'
import { Operation, ResourceType } from '../../protocol/domain/acl.ts'
import { isRingMQ } from '../cluster/api-version.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { ignoreDenial } from '../errors/broker-error.ts'
import { RingMQError } from '../errors/error.ts'

/** Names with their new values. Null restores the default. */
type Changes = Readonly<Record<string, unknown>>
type ChangeList = ReadonlyArray<{ readonly name: string, readonly value: string | null }>

const withoutEffect = (name: string): string => `the setting ${name} is accepted, but has no effect in RingMQ`

/** Returns a warning for each such change of a topic, or of the defaults of all topics. */
export const topicChangeWarnings = (changes: Changes): string[] =>
  Object.keys(changes).filter(name => {
    const setting = topicSetting(name) ?? topicSettings.find(({ brokerWide }) => brokerWide === name)
    return changes[name] !== null && setting?.idle === true
  }).map(withoutEffect)

export const groupChangeWarnings = (changes: Changes): string[] =>
  Object.keys(changes).filter(name => changes[name] !== null && groupSettingDefinitions.get(name as never)?.idle)
    .map(withoutEffect)

const hasPolicy = (policy: 'compact' | 'delete') => (value: string): boolean =>
  hasCleanupPolicy({ 'cleanup.policy': value }, policy)

/** Topic settings that act only while the setting `on` passes a test. */
const dependencies = [{
  names: ['retention.ms', 'retention.bytes'],
  on: 'cleanup.policy',
  acts: hasPolicy('delete'),
  remedy: 'cleanup.policy=compact,delete, which also deletes the newest values of old keys'
}, {
  names: ['delete.retention.ms', 'min.compaction.lag.ms', 'max.compaction.lag.ms', 'min.cleanable.dirty.ratio'],
  on: 'cleanup.policy',
  acts: hasPolicy('compact'),
  remedy: 'cleanup.policy=compact'
}, {
  names: ['local.retention.ms', 'local.retention.bytes'],
  on: tieringSetting,
  acts: (value: string) => value === 'true',
  remedy: `${tieringSetting}=true`
}, {
  names: ['ringmq.dedup.ttl.ms', 'ringmq.dedup.max'],
  on: 'ringmq.dedup',
  acts: (value: string) => value !== 'off',
  remedy: 'ringmq.dedup=id or ringmq.dedup=content'
}, {
  names: ['message.timestamp.after.max.ms', 'message.timestamp.before.max.ms'],
  on: 'message.timestamp.type',
  acts: (value: string) => value === 'CreateTime',
  remedy: 'message.timestamp.type=CreateTime'
}]

type Values = ReadonlyMap<string, string | null>

/** @param read  returns the values that the topic has apart from the changes, as far as the client may know them */
async function requireEffect (changes: ChangeList, read: () => Promise<Values | undefined>): Promise<void> {
  // The broker explains an invalid value.
  const given = new Map(changes.map(({ name, value }) => [name, value && readTopicSetting(name, value).value]))
  // Tools write out defaults and "no limit", and those ask for nothing.
  const asks = (name: string): boolean =>
    typeof given.get(name) === 'string' && Number(given.get(name)) >= 0 &&
    Number(given.get(name)) < Number.MAX_SAFE_INTEGER && given.get(name) !== topicSetting(name)!.fallback
  let present: Values | undefined
  for (const { names, on, acts, remedy } of dependencies) {
    const name = names.find(asks)
    if (name === undefined) continue
    const value = given.has(on) ? given.get(on) : (present ??= await read())?.get(on)
    // A dead-letter topic drops duplicates without ringmq.dedup.
    if (typeof value !== 'string' || acts(value) || (on === 'ringmq.dedup' && present?.get(retrySourceKey))) continue
    const problem = `${name} has no effect on a topic with ${on}=${value}; leave it out, or also set ${remedy}`
    throw new RingMQError('INVALID_CONFIG', problem)
  }
}

/** @throws RingMQError  INVALID_CONFIG if a changed setting would have no effect on this topic */
export async function checkTopicChanges (cluster: Cluster, topic: string, changes: ChangeList): Promise<void> {
  const keys = [...new Set(dependencies.map(({ on }) => on)), retrySourceKey]
  await requireEffect(changes, async () => await cluster.effectiveSettings(topic, keys).catch(ignoreDenial))
}

/** Like {@link checkTopicChanges}. A dry run reveals the defaults, whose own request needs a right on the cluster. */
export async function checkNewTopic (
  cluster: Cluster,
  name: string,
  configs: ReadonlyArray<{ readonly name: string, readonly value: string }>
): Promise<void> {
  await requireEffect(configs, async () => {
    const topics = [{ name, numPartitions: 1, replicationFactor: 1, configs }]
    const request = { topics, timeoutMs: cluster.timeoutMs, validateOnly: true }
    const [planned] = (await cluster.requestSlow(createTopics, 7, request)).topics
    return new Map(planned!.configs?.map(({ name, value }) => [name, value]))
  })
}

/**
 * Returns whether the group exists, or undefined if the client may not know.
 * @throws RingMQError  INVALID_CONFIG if a changed setting is for another type of group
 */
export async function checkGroupChanges (
  cluster: Cluster,
  group: string,
  changes: Changes
): Promise<boolean | undefined> {
  const [{ GroupAdmin }, { isDenied }] = [await import('./group-admin.ts'), await import('../cluster/own-rights.ts')]
  // The change itself needs no Describe, so the check must not leave a denial in the audit log.
  const question = { resourceType: ResourceType.Group, resourceName: group, operation: Operation.Describe }
  if (await isRingMQ(await cluster.any()) && await isDenied(cluster, question)) return undefined
  const found = await new GroupAdmin(cluster).find(group).then(found => found ?? false, ignoreDenial)
  if (!found) return found
  // A classic group without members may come back with the newer protocol.
  const type = found.state === 'Empty' && found.type === 'classic' ? 'consumer' : found.type
  // The name of a setting includes the type of group that it is for.
  const idle = Object.keys(changes).find(name =>
    changes[name] !== null && groupSettingDefinitions.has(name as never) && !name.split('.').includes(type)
  )
  if (idle === undefined) return true
  const remedy = idle.split('.').includes('consumer') && type === 'classic'
    ? "set it in the group's consumers, or stop them and move them to Kafka's consumer protocol"
    : 'leave it out, or use another group'
  throw new RingMQError('INVALID_CONFIG', `${idle} has no effect in a ${type} group such as ${group}; ${remedy}`)
}
