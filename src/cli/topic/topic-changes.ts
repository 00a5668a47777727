/** Implements `topic add-partitions` and `topic delete-records`. */
import type { OffsetRange } from '../../client/cluster/cluster.ts'
import { addPartitions, deleteBelow, previewDeletion } from '../../client/admin/topic-admin.ts'
import { type ClientFlags, requireTopic, type Session } from '../client-session.ts'
import { usageError } from '../failure.ts'
import { confirm } from '../terminal/confirm.ts'
import { printJson, printNote, printResult, printWarning } from '../terminal/output.ts'
import { offsetsFrom } from '../../client/reader/topic-extent.ts'
import { chosenPartitions, parsePlace, type Place } from '../messages/positions.ts'
import { plural, Table } from '../terminal/table.ts'
import { reject } from '../terminal/times.ts'

export interface TopicFlags extends ClientFlags {
  readonly before?: string
  readonly dryRun?: boolean
  readonly force?: boolean
  readonly ifNotExists?: boolean
}

const allowedLimits = 'an offset, a time such as 2026-12-31T18:00:00Z, or latest for all messages'

export async function addTopicPartitions ({ config, cluster }: Session, flags: TopicFlags): Promise<void> {
  const topic = requireTopic(config)
  if (flags.partitions === undefined) throw usageError('no number given; use --partitions N, where N is the new total')
  const { partitions } = config
  const warning = await addPartitions(cluster, topic, partitions, flags.force === true)
  printResult(flags, `topic ${topic} has ${plural(partitions, 'partition')} now`, { topic, partitions })
  if (warning !== undefined) printWarning(warning)
}

/** Scripts for Kafka give the largest offset to mean all messages. */
const largestOffset = String(2n ** 63n - 1n)

/** A partition's first offset before and after the deletion. The two are equal if nothing is deleted. */
interface Deletion {
  readonly partition: number
  readonly firstOffset: number
  readonly newFirstOffset: number
}

export async function deleteTopicRecords (session: Session, flags: TopicFlags): Promise<void> {
  const { config, cluster } = session
  const { before, dryRun = false, json = false } = flags
  const name = requireTopic(config)
  if (before === undefined) throw usageError('select the messages with --before OFFSET or --before TIME')
  const listed = listedOffsets(before)
  const place: Place = before === largestOffset || listed !== undefined
    ? { kind: 'latest' }
    : parsePlace('--before', before, allowedLimits)
  if (place.kind === 'earliest' || place.kind === 'newest') reject('--before', before, allowedLimits)

  const { offsets: ranges } = await cluster.topicWithOffsets(
    name,
    topic => chosenPartitions(topic, config.partition).filter(partition => listed?.has(partition) ?? true)
  )
  const unknown = listed?.keys().find(partition => !ranges.has(partition))
  if (unknown !== undefined) throw usageError(`--before names partition ${unknown}, which is missing or not selected`)
  const limits = listed ?? (place.kind === 'time'
    ? await offsetsFrom(cluster, name, ranges, place.ms)
    : new Map(Array.from(ranges, ([partition, { end }]) => [partition, place.kind === 'offset' ? place.offset : end])))
  if (place.kind !== 'time') checkOffsets(name, limits, ranges)
  const planned = new Map([...limits].filter(([partition, limit]) => limit > ranges.get(partition)!.start))
  const warning = dryRun && planned.size > 0 ? await previewDeletion(cluster, name) : undefined
  if (warning !== undefined) printWarning(warning)
  if (!dryRun && planned.size > 0) {
    const count = [...planned].reduce((sum, [partition, limit]) => sum + limit - ranges.get(partition)!.start, 0)
    const where = `${plural(planned.size, 'partition')} of topic ${name}`
    await confirm(session, flags, `delete up to ${plural(count, 'message')} in ${where}, read or not`)
  }
  const starts = dryRun || planned.size === 0 ? planned : await deleteBelow(cluster, name, planned)
  const deletions = Array.from(starts, ([partition, newFirstOffset]) => ({
    partition,
    firstOffset: ranges.get(partition)!.start,
    newFirstOffset
  }))

  if (json) printJson({ topic: name, executed: !dryRun, partitions: deletions })
  else if (deletions.length > 0) console.log(asText(deletions))
  printResult(
    flags,
    deletions.length === 0
      ? `topic ${name} has no messages before that`
      : dryRun
      ? 'nothing was deleted; run the command again without --dry-run to delete these messages'
      : `deleted messages of ${plural(deletions.length, 'partition')}`
  )
  // An end moves with new messages, and also when a leader on full disks learns what is committed.
  const reachesEnd = deletions.some(({ partition, newFirstOffset }) => newFirstOffset >= ranges.get(partition)!.end)
  if (dryRun && !json && reachesEnd && listed === undefined) {
    const offsets = deletions.map(({ partition, newFirstOffset }) => `${partition}=${newFirstOffset}`).join(',')
    printNote(`note: a later run may select more; to delete only these messages, use --before ${offsets}`)
  }
  if (!json && deletions.some(({ partition, newFirstOffset }) => newFirstOffset < ranges.get(partition)!.end)) {
    printNote(
      'note: disk space returns only with whole segments (segment.bytes, 1 GiB by default), ' +
        'so deleting part of a smaller partition may free nothing'
    )
  }
}

/** Parses a list such as `0=120,1=75`. Returns undefined for any other text. */
function listedOffsets (text: string): Map<number, number> | undefined {
  if (!/^\d+=\d{1,15}(,\d+=\d{1,15})*$/.test(text)) return undefined
  const pairs = text.split(',').map(pair => pair.split('=').map(Number) as [number, number])
  const offsets = new Map(pairs)
  return offsets.size === pairs.length ? offsets : reject('--before', text, 'one offset for each partition')
}

/** An offset beyond an end is a typing error, a date, or meant for another partition. It would empty this one. */
function checkOffsets (
  topic: string,
  offsets: ReadonlyMap<number, number>,
  ranges: ReadonlyMap<number, OffsetRange>
): void {
  for (const [partition, offset] of offsets) {
    const { end } = ranges.get(partition)!
    if (offset <= end) continue
    throw usageError(
      `--before: partition ${partition} of ${topic} ends at offset ${end}, below ${offset}; use ` +
        (ranges.size > 1 ? '--partition for one partition, a list such as 0=120,1=75 for several, ' : '') +
        'a time such as 2026-12-31T18:00:00Z, or latest for all messages'
    )
  }
}

function asText (deletions: readonly Deletion[]): string {
  const table = new Table(['partition', 'first offset', 'new first offset'])
  for (const { partition, firstOffset, newFirstOffset } of deletions) {
    table.push([partition, firstOffset, newFirstOffset])
  }
  return table.toString()
}
