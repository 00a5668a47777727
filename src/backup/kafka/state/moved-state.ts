/** Decides what Kafka's state becomes in RingMQ, and lists all that changes or stays behind. */
import type { TopicId } from '../../../base/ids.ts'
import { printable } from '../../../base/text/printable.ts'
import type { GroupSettingValues } from '../../../protocol/domain/group-settings.ts'
import { internalTopic } from '../../../protocol/domain/internal-topics.ts'
import type { KafkaGroup } from './groups.ts'
import { type MovedSecurity, movedSecurity } from './moved-security.ts'
import {
  movedDefaults,
  movedGroupSettings,
  movedTopicSettings,
  type Note,
  noteBrokerSettings
} from './moved-settings.ts'
import { withTiering } from './moved-tiering.ts'
import { type OnObstacle, refuse } from './obstacles.ts'
import { someNames } from './requests.ts'
import type { KafkaState } from './state.ts'
import { nameOf, type PartitionEnd } from './survey.ts'

export interface MovedTopic {
  readonly name: string
  readonly topicId: TopicId
  readonly config: Readonly<Record<string, string>>
  /** One for each partition. */
  readonly replicaCounts: readonly number[]
}

export interface MovedState extends MovedSecurity {
  readonly topics: readonly MovedTopic[]
  /** The defaults of topics, by their names for brokers. */
  readonly defaults: Readonly<Record<string, string>>
  /** Only those that have offsets. None has the type `streams`. */
  readonly groups: readonly KafkaGroup[]
  /** Only for the groups that have any. */
  readonly groupSettings: ReadonlyMap<string, GroupSettingValues>
  /** What the user must know or do, as printable lines. */
  readonly warnings: readonly string[]
}

/**
 * @param ends  adds a warning about committed offsets that lie beyond them
 * @param onObstacle  learns of the topic names that RingMQ reserves, and of the denials that it cannot store
 * @param tiered  the topics that become tiered although they are not in Kafka
 */
export function movedState (
  state: KafkaState,
  ends: readonly PartitionEnd[] = [],
  onObstacle: OnObstacle = refuse,
  tiered: readonly string[] = []
): MovedState {
  const notes = new Map<string, Set<string>>()
  const note: Note = (text, subject) => {
    if (!notes.has(text)) notes.set(text, new Set())
    if (subject !== undefined) notes.get(text)!.add(subject)
  }
  const reserved = state.topics.map(({ name }) => name).filter(name => internalTopic(name) !== undefined)
  for (const name of reserved) {
    onObstacle({ cause: `RingMQ reserves the topic name ${name}`, remedy: `leave it out with --exclude ${name}` })
  }
  const topics = state.topics.filter(({ name }) => !reserved.includes(name)).map(topic => movedTopic(topic, note))
  const moved = {
    topics: withTiering(topics, tiered, note, onObstacle),
    groups: state.groups.map(group => movedGroup(group, note)).filter(({ offsets }) => offsets.length > 0),
    defaults: movedDefaults(state.brokerSettings),
    groupSettings: movedGroupSettings(state, note),
    ...movedSecurity(state, note, onObstacle)
  }
  const highs = new Map(ends.map(one => [nameOf(one), one.highWatermark]))
  for (const { id, offsets } of moved.groups) {
    if (!offsets.some(one => one.offset > (highs.get(nameOf(one)) ?? Infinity))) continue
    note('groups have committed offsets beyond the end of a partition, and will continue at that end', id)
  }
  noteBrokerSettings(state.brokerSettings, note)
  if (state.brokers.some(({ rack }) => rack !== null)) {
    note("racks do not move; give RingMQ's brokers theirs before the restore, which places the replicas by them")
  }
  if (state.transactions === undefined) {
    note('this Kafka does not list transactions, so --final notices only the open ones that hold messages or offsets')
  } else if (state.transactions.length > 0) {
    const ids = someNames(state.transactions.map(({ id }) => id).sort())
    note('transactional ids do not move, so their producers must restart, and cannot resume a transaction', ids)
  }
  const lines = notes.entries().map(([text, all]) => all.size === 0 ? text : `${text}: ${[...all].join(', ')}`)
  return { ...moved, warnings: lines.map(printable).toArray() }
}

function movedTopic ({ name, topicId, settings, partitions }: KafkaState['topics'][number], note: Note): MovedTopic {
  const counts = partitions.map(({ replicaNodes }) => replicaNodes.length)
  if (counts.includes(2)) note('topics with two replicas get three, because a majority must survive a failure', name)
  if (counts.some(count => count > 3 || count !== counts[0])) {
    note('if Kafka is reassigning these topics, import again afterwards, or they keep their extra replicas', name)
  }
  const config = movedTopicSettings(name, settings, note)
  return { name, topicId, config, replicaCounts: counts.map(count => count === 2 ? 3 : count) }
}

function movedGroup (group: KafkaGroup, note: Note): KafkaGroup {
  const { id, type } = group
  const offsets = group.offsets.filter(({ offset }) => offset >= 0)
  if (type === 'share') {
    note('share groups keep only their start offsets, so acknowledged messages beyond those are delivered again', id)
    for (const missing of group.offsets.filter(({ offset }) => offset < 0)) {
      const text = `Kafka reports no start offset of the share group ${id}, so share.auto.offset.reset will apply`
      note(text, nameOf(missing))
    }
  }
  if (type !== 'streams') return { ...group, offsets }
  note('streams groups become classic groups, so their applications need group.protocol=classic', id)
  return { ...group, type: 'classic', protocolType: 'consumer', offsets }
}
