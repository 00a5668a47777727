/** Works out from the flags what `consume` reads: the partitions, their offset ranges, and the message filter. */
import { internalTopic } from '../../protocol/domain/internal-topics.ts'
import { BrokerError } from '../../client/errors/broker-error.ts'
import type { Cluster, OffsetRange } from '../../client/cluster/cluster.ts'
import { type Isolation, isolationLevels } from '../../client/cluster/isolation.ts'
import { keyPartition } from '../../base/encoding/murmur2.ts'
import { isReached } from '../../client/reader/find-offsets.ts'
import { cutAt, offsetsFrom } from '../../client/reader/topic-extent.ts'
import type { ReadPosition, ReceivedMessage } from '../../client/reader/topic-reader.ts'
import { type ClientFlags, requireTopic, type Session } from '../client-session.ts'
import { notFoundError, usageError } from '../failure.ts'
import { KeySearch } from './key-search.ts'
import type { MessageDecoder } from './message-decoder.ts'
import type { SchemaFlags } from './schema-flags.ts'
import { newestStarts } from './newest-messages.ts'
import { printNote } from '../terminal/output.ts'
import { chosenPartitions, parsePlace } from './positions.ts'
import { parseMoment, reject } from '../terminal/times.ts'

export interface ConsumeFlags extends ClientFlags, SchemaFlags {
  readonly group?: string
  readonly from?: string
  readonly until?: string
  readonly withKeys?: boolean
  readonly isolation?: string
}

export interface ConsumeRange {
  readonly topic: string
  readonly positions: readonly ReadPosition[]
  /** Whether partitions that are added to the topic later are read too. */
  readonly grows: boolean
  readonly isolation: Isolation
  /** It returns a promise only if it has to decode the key. */
  readonly isWanted: (message: ReceivedMessage, partition: number) => boolean | Promise<boolean>
  readonly search: KeySearch
}

/** @throws CliError  the flags are invalid or conflict */
export async function findRange (
  { config, cluster }: Session,
  flags: ConsumeFlags,
  signal: AbortSignal,
  decoder?: MessageDecoder
): Promise<ConsumeRange> {
  const { from, until, follow = false } = flags
  const name = requireTopic(config)
  if (internalTopic(name) !== undefined) {
    throw usageError(`${name} is an internal topic: its records are not messages and cannot be read`)
  }
  const isolation = parseIsolation(flags)
  if (from !== undefined && flags.offset !== undefined) throw usageError('--from and --offset exclude each other')
  if (until !== undefined && follow) throw usageError('--until and --follow exclude each other')
  const place = from === undefined ? undefined : parsePlace('--from', from)
  const untilMs = until === undefined ? undefined : Math.max(0, parseMoment('--until', until))
  const key = flags.key === undefined ? undefined : Buffer.from(flags.key)
  const search = new KeySearch(flags, decoder)

  // With --key, only the key's partition is read, unless the user chooses the partition. A decoded key does not tell
  // its partition, which depends on the id of its schema too.
  const isPlaced = key !== undefined && decoder === undefined && flags.partition === undefined && config.partition < 0
  const ofGroup = isPlaced ? await partitionOfGroup(cluster, name, flags.key!) : []
  const found = await cluster.topicWithOffsets(
    name,
    topic =>
      isPlaced
        ? [...new Set([keyPartition(key, topic.partitions.length), ...ofGroup])]
        : chosenPartitions(topic, config.partition),
    isolation
  )
  const isEvery = found.offsets.size === found.topic.partitions.length
  if (isPlaced && !isEvery) {
    printNote(
      `note: reads only partition ${
        [...found.offsets.keys()].join(' and ')
      }, where most clients put this key; --partition -1 reads all`
    )
  }
  const ranges = untilMs === undefined ? found.offsets : await cutAt(cluster, name, found.offsets, untilMs)
  const starts = place?.kind === 'time'
    ? await offsetsFrom(cluster, name, ranges, place.ms)
    : place?.kind === 'newest'
    ? await newestStarts(cluster, name, ranges, {
      count: place.count,
      isWanted: one => search.matches(one),
      isolation,
      signal
    })
    : new Map(
      await Array.fromAsync(
        found.offsets,
        async ([partition, range]) =>
          [partition, await startOf(cluster, name, partition, from ?? config.offset, range)] as const
      )
    )
  return {
    topic: name,
    positions: Array.from(ranges, ([partition, { end }]) => ({
      partition,
      offset: starts.get(partition)!,
      end: follow ? Infinity : end
    })),
    grows: isEvery && config.partition < 0,
    isolation,
    search,
    isWanted: (message, partition) =>
      search.matches(message, place?.kind === 'newest' && message.offset < (ranges.get(partition)?.end ?? 0))
  }
}

export function parseIsolation ({ committed = false, isolation }: ConsumeFlags): Isolation {
  if (isolation === undefined) return committed ? 'read-committed' : 'read-uncommitted'
  // Also accept Kafka's spelling, which has an underscore.
  const level = isolation.replace('_', '-')
  if (!Object.hasOwn(isolationLevels, level)) reject('--isolation', isolation, Object.keys(isolationLevels).join(', '))
  if (committed && level !== 'read-committed') {
    throw usageError(`--committed and --isolation ${isolation} exclude each other`)
  }
  return level as Isolation
}

/**
 * Returns the partition to which an ordered producer sends the message group `name`. Such messages have the group as
 * their key, so --key must search there too. It is empty if none is assigned or the broker returns an error.
 */
async function partitionOfGroup (cluster: Cluster, topic: string, name: string): Promise<number[]> {
  const { placedGroups } = await import('../../client/ordered/slot-list.ts')
  try {
    return (await placedGroups(cluster, topic, [name])).flatMap(({ partition }) => partition ?? [])
  } catch (error) {
    if (error instanceof BrokerError) return []
    throw error
  }
}

async function startOf (
  cluster: Cluster,
  topic: string,
  partition: number,
  text: string,
  { start, end }: OffsetRange
): Promise<number> {
  if (text === '-1' || text === 'earliest') return start
  if (text === 'latest') return end
  if (!/^\d{1,15}$/.test(text)) reject('--offset', text, 'a number from 0, earliest, latest')
  const offset = Number(text)
  if (offset < start || (offset > end && !await isReached(cluster, topic, { partition, offset }))) {
    throw notFoundError(
      `partition ${partition} holds offsets from ${start} up to ${end}, not ${offset}; use --from earliest or latest`
    )
  }
  return offset
}
