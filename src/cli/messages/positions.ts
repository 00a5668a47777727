/** Parses the positions that users give in flags: partitions, offsets, times, and message counts before the end. */
import type { TopicInfo } from '../../client/cluster/cluster.ts'
import { noSuchPartition } from '../failure.ts'
import { parseMoment, reject } from '../terminal/times.ts'

export type Place =
  { readonly kind: 'earliest' | 'latest' } |
  { readonly kind: 'offset', readonly offset: number } |
  /** A time in milliseconds since 1970. */
  { readonly kind: 'time', readonly ms: number } |
  /** The position `count` messages before the end. */
  { readonly kind: 'newest', readonly count: number }

const newestMax = 10_000
const anyPlace = 'earliest, latest, an offset, a time such as 2026-12-31T18:00:00Z, ' +
  `or -10 for the last ten messages (at most ${newestMax})`

/**
 * @param allowed  describes the allowed values in errors, if the flag does not accept every kind of position
 * @throws CliError
 */
export function parsePlace (flag: string, text: string, allowed = anyPlace): Place {
  if (text === 'earliest' || text === 'latest') return { kind: text }
  if (/^\d{1,15}$/.test(text)) return { kind: 'offset', offset: Number(text) }
  const count = /^-\d{1,5}$/.test(text) ? -Number(text) : undefined
  if (count !== undefined && count <= newestMax) return { kind: 'newest', count }
  return count === undefined
    ? { kind: 'time', ms: Math.max(0, parseMoment(flag, text, allowed)) }
    : reject(flag, text, allowed)
}

/**
 * Returns the partition that the user named, or all partitions for -1.
 * @throws CliError
 */
export function chosenPartitions (topic: TopicInfo, partition: number): number[] {
  if (partition < 0) return topic.partitions.map(({ index }) => index)
  if (partition >= topic.partitions.length) throw noSuchPartition(topic.name, partition, topic.partitions.length)
  return [partition]
}
