/**
 * The cursor of a search: the beginning of the topic's id, then the position in each partition. It is kept short,
 * because a topic can have a thousand partitions and the cursor travels in a URL.
 */
import type { TopicInfo } from '../../../client/cluster/cluster.ts'
import { conflict, invalid } from '../problem.ts'

export type Positions = ReadonlyMap<number, number>

/** A tail also has positions in the partitions that were added after it had looked the topic up. */
export function formatCursor ({ id, partitions }: TopicInfo, positions: Positions): string {
  const parts = partitions.map(() => '')
  for (const [partition, offset] of positions) parts[partition] = offset.toString(36)
  return `${id.slice(0, 8)}.${parts.join('.')}`
}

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
