/** Works out from the flags what `consume` reads: the partitions, their offset ranges, and the message filter. */
import { internalTopic } from '../../protocol/domain/internal-topics.ts'
import type { Cluster, OffsetRange } from '../../client/cluster/cluster.ts'
import { type Isolation, isolationLevels } from '../../client/cluster/isolation.ts'
import { isReached } from '../../client/reader/find-offsets.ts'
import { cutAt, offsetsFrom } from '../../client/reader/topic-extent.ts'
import type { ReadPosition, ReceivedMessage } from '../../client/reader/topic-reader.ts'
import { type ClientFlags, requireTopic, type Session } from '../client-session.ts'
import { notFoundError, usageError } from '../failure.ts'
import { KeySearch } from './key-search.ts'
import type { MessageDecoder } from './message-decoder.ts'
import type { SchemaFlags } from './schema-flags.ts'
import { newestStarts } from './newest-messages.ts'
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
  const search = new KeySearch(flags, decoder)

  const found = await cluster.topicWithOffsets(name, topic => chosenPartitions(topic, config.partition), isolation)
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
    grows: config.partition < 0,
    isolation,
    search,
    isWanted: (message, partition) =>
      search.matches(message, place?.kind === 'newest' && message.offset < (ranges.get(partition)?.end ?? 0))
  }
}

export function parseIsolation ({ committed = false, isolation }: ConsumeFlags): Isolation {
  if (isolation === undefined) return 'read-committed'
  // Also accept Kafka's spelling, which has an underscore.
  const level = isolation.replace('_', '-')
  if (!Object.hasOwn(isolationLevels, level)) reject('--isolation', isolation, Object.keys(isolationLevels).join(', '))
  if (committed && level !== 'read-committed') {
    throw usageError(`--committed and --isolation ${isolation} exclude each other`)
  }
  return level as Isolation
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
