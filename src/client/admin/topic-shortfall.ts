/** Decides whether an existing topic gives a program what it asks of `ensureTopic`. */
import { quotedForShell } from '../../base/text/shell.ts'
import { hasCleanupPolicy, readTopicSetting, topicSetting } from '../../config/topic-config.ts'
import { fewestReplicas } from '../../protocol/domain/placement/risks.ts'
import type { Cluster, TopicInfo } from '../cluster/cluster.ts'
import { RingMQError } from '../errors/error.ts'

interface WantedTopic {
  readonly partitions: number
  readonly replicas: number
  /** The values have no units. */
  readonly settings: ReadonlyArray<{ readonly name: string, readonly value: string }>
}

/** @throws RingMQError  INVALID_CONFIG with the commands that give the topic what it lacks */
export async function requireAsWanted (cluster: Cluster, topic: TopicInfo, wanted: WantedTopic): Promise<void> {
  const { name } = topic
  const { partitions, replicas, settings } = wanted
  const [lacks, commands]: [string[], string[]] = [[], []]
  if (topic.partitions.length < partitions) {
    lacks.push(`only ${topic.partitions.length} of ${partitions} partitions`)
    commands.push(`ringmq topic add-partitions ${name} --partitions ${partitions}`)
  }
  if (fewestReplicas(topic.partitions) < replicas) {
    lacks.push(`only ${fewestReplicas(topic.partitions)} of ${replicas} replicas`)
    commands.push(`ringmq cluster rebalance --replicas ${replicas} --execute`)
  }
  const unmet = settings.length === 0 ? [] : await unmetSettings(cluster, name, settings)
  lacks.push(...unmet.map(({ found, value }) => `${found} instead of ${value}`))
  const flags = unmet.map(({ name, value }) => `--set ${name}=${quotedForShell(value)}`)
  if (flags.length > 0) commands.push(`ringmq topic alter ${name} ${flags.join(' ')}`)
  if (lacks.length === 0) return
  const remedy = `ask for what it has, or change it with: ${commands.join(' && ')}`
  throw new RingMQError('INVALID_CONFIG', `topic ${name} exists, but has ${lacks.join(', ')}; ${remedy}`)
}

async function unmetSettings (cluster: Cluster, topic: string, settings: WantedTopic['settings']) {
  const own = new Set((await cluster.topicSettings(topic)).map(({ name }) => name))
  const values = await cluster.effectiveSettings(topic, settings.map(({ name }) => name))
  return settings.flatMap(({ name, value: given }) => {
    const { value = given, problem } = readTopicSetting(name, given)
    const found = values.get(name) ?? ''
    // Apache Kafka accepts more than RingMQ does.
    if (found === given || found === value) return []
    if (problem !== undefined) throw new RingMQError('INVALID_CONFIG', problem)
    if (topicSetting(name)!.idle === true || (own.has(name) && suffices(name, found, value))) return []
    return { name, value, found: `${own.has(name) ? '' : 'the default '}${name}=${found}` }
  })
}

/** Another value that somebody has set on the topic holds, unless the program would lose or repeat messages. */
function suffices (name: string, found: string, wanted: string): boolean {
  const limitOf = (value: string): number => Number(value) < 0 ? Infinity : Number(value)
  if (name === 'retention.ms' || name === 'retention.bytes') return limitOf(found) >= limitOf(wanted)
  if (name !== 'cleanup.policy') return name !== 'ringmq.dedup'
  return (['compact', 'delete'] as const).every(policy =>
    hasCleanupPolicy({ [name]: found }, policy) === hasCleanupPolicy({ [name]: wanted }, policy)
  )
}
