/**
 * The cursor of a search: the beginning of the topic's id, then the position in each partition. It is kept short,
 * because a topic can have a thousand partitions and the cursor travels in a URL.
 */
import type { TopicInfo } from '../../../client/cluster/cluster.ts'
import { conflict, invalid } from '../problem.ts'

export type Positions = ReadonlyMap<number, number>

export const formatCursor = ({ id, partitions }: TopicInfo, positions: Positions): string =>
  [id.slice(0, 8), ...partitions.map(({ index }) => positions.get(index)?.toString(36) ?? '')].join('.')

/** @throws Refusal */
export function parseCursor ({ id, name }: TopicInfo, cursor: string): Positions {
  if (!/^[0-9a-f]{8}(\.[0-9a-z]{0,10})+$/.test(cursor)) {
    throw invalid('the cursor is not one that a search has returned')
  }
  const [prefix, ...positions] = cursor.split('.')
  if (!id.startsWith(prefix!)) {
    throw conflict('UNKNOWN_TOPIC_ID', `the cursor belongs to another topic, or to a deleted topic ${name}`)
  }
  return new Map(positions.flatMap((text, partition) => text === '' ? [] : [[partition, parseInt(text, 36)]]))
}
