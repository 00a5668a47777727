/**
 * Reads a compacted topic into a table. It starts at the beginning of each partition, and keeps reading new messages
 * for as long as the table's contents are certain to be correct.
 *
 * The broker keeps compacting the topic meanwhile, so a gap in the offsets can mean two things:
 *
 * - A message was removed because a later one has the same key. The table is then incomplete until a fetch reaches the
 *   end of the partition.
 * - A deletion record (tombstone) was removed, which is possible if the table is more than `delete.retention.ms`
 *   behind. The deleted key would stay in the table for ever, so the replay fails.
 */
import { realTimers } from '../../base/host/real-timers.ts'
import type { Cluster, TopicInfo } from '../cluster/cluster.ts'
import { idsOf } from '../cluster/topic-ids.ts'
import type { TopicRouter } from '../cluster/topic-router.ts'
import { EventLoopTurns } from '../consumer/event-loop-turns.ts'
import { isOutage } from '../consumer/failure-policy.ts'
import { lookUp } from '../deadlines.ts'
import { RingMQError } from '../errors/error.ts'
import { type Chunk, fetchTimeoutMs, PartitionFetcher } from '../reader/partition-fetcher.ts'
import { findExtent, type TopicExtent } from '../reader/topic-extent.ts'
import { type EntryListener, TableEntries } from './table-entries.ts'

interface Cleanup {
  /** How long the topic keeps the records that mark a key as deleted: its `delete.retention.ms`. */
  readonly tombstoneMs: number
  /** Whether the topic's `cleanup.policy` is `compact,delete`, so that retention also removes old messages. */
  readonly hasRetention: boolean
}

export interface ReplayStart extends TopicExtent {
  readonly cleanup: Cleanup
}

export interface ReplayOptions {
  readonly bytesMax: number
  /** Called with each error that the table recovers from. It never throws. */
  readonly onError: (error: unknown) => void
}

/** How often to check for added partitions and changed settings. */
const refreshMs = 10_000
/**
 * A table that lags by more than `delete.retention.ms` may have missed deletions, so it reloads. A lag up to this long
 * is always allowed, because even a healthy table is up to one fetch behind and would otherwise keep reloading.
 */
const tombstoneMsMin = 2000

/** @throws RingMQError  UNKNOWN_TOPIC_OR_PARTITION, or INVALID_CONFIG if the topic is not compacted */
export async function findStart (router: TopicRouter, name: string): Promise<ReplayStart> {
  const { cluster } = router
  await router.find(name, false)
  const cleanup = await lookUp(cluster, () => cleanupOf(cluster, name), isOutage)
  return { ...await findExtent(cluster, name), cleanup }
}

async function cleanupOf (cluster: Cluster, name: string): Promise<Cleanup> {
  const settings = await cluster.effectiveSettings(name, ['cleanup.policy', 'delete.retention.ms'])
  const policy = settings.get('cleanup.policy')
  if (policy?.includes('compact') !== true) {
    throw new RingMQError(
      'INVALID_CONFIG',
      `a table needs a topic with cleanup.policy=compact, but ${name} has ${policy}, so retention would delete its keys`
    )
  }
  return { tombstoneMs: Number(settings.get('delete.retention.ms')), hasRetention: policy.includes('delete') }
}

export class TableReplay {
  readonly entries: TableEntries
  /** The listener for changed keys. It is not set until the table has loaded and the program can read it. */
  onChange: EntryListener | undefined
  readonly #topic: TopicInfo
  /** Fetches get their own connections, so that long polls do not block other requests. */
  readonly #cluster: Cluster
  readonly #clusterId: string | null
  readonly #fetcher: PartitionFetcher
  readonly #turns = new EventLoopTurns()
  readonly #refreshing: NodeJS.Timeout
  /** How far the table has read each partition. Every committed message before this offset has been applied. */
  readonly #positions: number[] = []
  /** The oldest offset that each partition still had when last checked. The table holds nothing older. */
  readonly #starts: number[] = []
  #cleanup: Cleanup

  constructor (cluster: Cluster, { topic, offsets, cleanup }: ReplayStart, { bytesMax, onError }: ReplayOptions) {
    this.entries = new TableEntries(topic.name, bytesMax)
    this.#topic = topic
    this.#cleanup = cleanup
    this.#cluster = cluster.apart(fetchTimeoutMs)
    this.#clusterId = cluster.id
    // Omit `rack` so that all fetches go to the leader. Only its end offset proves that no deletion was missed.
    this.#fetcher = new PartitionFetcher(this.#cluster, [], {
      isolation: 'read-committed',
      onOutage: onError,
      clusterId: cluster.id,
      topicIds: idsOf([topic])
    })
    for (const { start } of offsets.values()) this.#addPartition(start)
    // The fetcher reports outages and a deleted topic, so a failed refresh needs no report of its own.
    this.#refreshing = realTimers.setInterval(() => this.#refresh().catch(() => {}), refreshMs).unref()
  }

  get positions (): readonly number[] {
    return this.#positions
  }

  /** False once another cluster has replaced the one that the positions belong to. */
  get isCurrent (): boolean {
    return this.#clusterId === this.#cluster.id
  }

  get hasRetention (): boolean {
    return this.#cleanup.hasRetention
  }

  hasReached ({ topic, offsets }: TopicExtent): boolean {
    return topic.id === this.#topic.id &&
      offsets.entries().every(([partition, { end }]) => (this.#positions[partition] ?? 0) >= end)
  }

  /** Starts reading the partitions that were added to the topic. */
  grow ({ id, partitions }: TopicInfo): void {
    while (id === this.#topic.id && this.#positions.length < partitions.length) this.#addPartition(0)
  }

  /**
   * Removes values whose messages have expired from the topic; the broker writes no deletion record for those. The
   * table must first have read to the end of `extent`, or a key with a newer, unread message would briefly vanish.
   */
  async expire (extent: TopicExtent): Promise<void> {
    const moved = [...extent.offsets].filter(([partition, { start }]) => start > (this.#starts[partition] ?? 0))
    if (moved.length === 0 || !this.hasReached(extent)) return
    for (const key of this.entries.newest.keys()) {
      if (this.#turns.isDue()) await this.#turns.next()
      if (this.#cluster.closed.aborted) return
      // Remove a key's values oldest first. Otherwise an older, expired value would briefly become the current one.
      for (const { partition, offset } of this.entries.allOf(key).reverse()) {
        const start = extent.offsets.get(partition)?.start ?? 0
        if (offset < start) this.entries.set(key, partition, undefined, this.onChange)
      }
    }
    for (const [partition, { start }] of moved) this.#starts[partition] = start
  }

  #addPartition (from: number): void {
    this.#starts.push(from)
    this.#fetcher.add({ topic: this.#topic.name, partition: this.#positions.push(from) - 1, from })
  }

  async #refresh (): Promise<void> {
    this.grow((await this.#cluster.topics([this.#topic.name]))[0]!)
    this.#cleanup = await cleanupOf(this.#cluster, this.#topic.name)
  }

  /**
   * Applies the next fetched messages, or waits for some through outages of any length.
   * @throws RingMQError  TABLE_STALE, TABLE_FULL, or the error that ended fetching
   */
  async advance (stop: AbortSignal): Promise<void> {
    stop.throwIfAborted()
    const chunk = this.#fetcher.first()
    if (chunk === undefined) return await this.#fetcher.arrival(stop)
    const { source: { partition }, messages, offset, end } = chunk
    let count = 0
    for (let next = messages.next(); next.done !== true; next = messages.next(), count++) {
      if (this.#turns.isDue()) {
        await this.#turns.next()
        stop.throwIfAborted()
      }
      this.entries.apply(partition, next.value, this.onChange)
    }
    const hasAllOffsets = count === end - offset
    if (!hasAllOffsets) this.#checkTombstones(chunk)
    if (chunk.isAtEnd || (hasAllOffsets && this.#positions[partition] === offset)) this.#positions[partition] = end
    this.#fetcher.drop(chunk)
  }

  #checkTombstones ({ behindMs }: Chunk): void {
    if (behindMs <= Math.max(this.#cleanup.tombstoneMs, tombstoneMsMin)) return
    throw new RingMQError(
      'TABLE_STALE',
      `the table of ${this.#topic.name} reloads, because it may have missed deletions: it was behind for ` +
        `${behindMs} ms, and delete.retention.ms is ${this.#cleanup.tombstoneMs}`,
      { canRetry: true }
    )
  }

  close (): void {
    realTimers.clearInterval(this.#refreshing)
    this.#fetcher.close()
    this.#cluster.close()
  }
}
