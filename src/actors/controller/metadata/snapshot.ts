/** The snapshot format of the metadata. */
import type { TopicId } from '../../../base/ids.ts'
import { copySlots, type SlotRelease, type SlotTable } from '../../../protocol/domain/message-slots.ts'
import type { Members } from './record.ts'
import type { Assignment, MetadataTables, TopicState } from './state.ts'

/** The partitions that may have files on a broker, by topic. */
export type Held = ReadonlyArray<readonly [TopicId, readonly number[]]>

type PackedAssignment = readonly [
  initial: Members,
  departed: Members,
  replicas: Members,
  adding: Members,
  removing: Members,
  origin: Members | null,
  generation: number
]
type PackedTopic = readonly [
  id: TopicId,
  name: string,
  config: TopicState['config'],
  configured: boolean,
  partitions: readonly PackedAssignment[],
  slots?: SlotTable | null,
  slotRelease?: SlotRelease | null,
  hasChosenReplicas?: boolean
]
/**
 * `held` lists the partitions that may have files on the broker that stores the snapshot. For a partition that is no
 * longer assigned to the broker, this is the only record of those files.
 */
export type PackedState = readonly [topics: readonly PackedTopic[], rest: Omit<MetadataTables, 'topics'>, held: Held]

export function packState ({ topics, ...rest }: MetadataTables, held: Held): PackedState {
  return [topics.map(packTopic), rest, held]
}

export function unpackState (
  [topics, rest, held]: PackedState
): { readonly tables: MetadataTables, readonly held: Held } {
  const tables = {
    ...rest,
    topics: topics.map(unpackTopic)
  }
  return { tables, held }
}

/** Encodes a topic for a snapshot. Unused fields at the end are left out. */
function packTopic (topic: TopicState): PackedTopic {
  const { id, name, config, configured, partitions, slots, slotRelease, hasChosenReplicas } = topic
  const packed = [id, name, config, configured, partitions.map(pack)] as const
  if (hasChosenReplicas !== undefined) return [...packed, slots ?? null, slotRelease ?? null, hasChosenReplicas]
  if (slots === undefined) return packed
  return slotRelease === undefined ? [...packed, slots] : [...packed, slots, slotRelease]
}

function unpackTopic (packed: PackedTopic): TopicState {
  const [id, name, config, configured, partitions, slots, slotRelease, hasChosenReplicas] = packed
  return {
    id,
    name,
    config,
    configured,
    partitions: partitions.map(unpack),
    ...copySlots({ slots: slots ?? undefined, slotRelease: slotRelease ?? undefined }),
    ...hasChosenReplicas !== undefined && { hasChosenReplicas }
  }
}

function pack ({ initial, departed, replicas, adding, removing, origin, generation }: Assignment): PackedAssignment {
  return [initial, departed, replicas, adding, removing, origin, generation]
}

function unpack ([initial, departed, replicas, adding, removing, origin, generation]: PackedAssignment): Assignment {
  return { initial, departed, replicas, adding, removing, origin, generation }
}
