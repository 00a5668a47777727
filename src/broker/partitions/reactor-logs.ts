/**
 * Locates and opens the logs of a reactor thread, and holds what they share: disk, append memory, journals, scans,
 * cleaner and boot id.
 */
import { join } from 'node:path'
import type { SpareFiles } from '../../storage/disk/spare-files.ts'
import { metadataTopicId } from '../../actors/controller/options.ts'
import { assert } from '../../base/assert.ts'
import { isPlainId } from '../../base/plain-name.ts'
import type { Clock } from '../../base/clock.ts'
import type { Offset, Term } from '../../base/ids.ts'
import type { Logger } from '../../base/logging/logger.ts'
import { type ThreadCounters, metrics } from '../../runtime/metrics/metrics.ts'
import { BlockPool, type PoolLimits } from '../../storage/log/writing/block-pool.ts'
import { type Borrow, borrowingDisk } from '../../storage/disk/borrowing-disk.ts'
import { type Disk, ignoreMissing, isDiskFull } from '../../storage/disk/disk.ts'
import { type HardState, readVotedGroups } from '../../storage/disk/hard-state-store.ts'
import type { ThreadJournals } from '../../storage/log/journal/thread-journals.ts'
import { Log, type LogConfig, spaceBytesMin } from '../../storage/log/log.ts'
import { type DamagedEnd, endOfDamaged } from '../../storage/log/recovery/damaged-end.ts'
import { restartName } from '../../storage/log/recovery/log-restart.ts'
import { LogLossMarkers } from '../../replication/replica/log-loss-markers.ts'
import { type ReplicaState, visibleStartIn } from '../../replication/replica/replica-state.ts'
import { type ProducerStates, StateSnapshots } from '../../storage/log/recovery/state-snapshots.ts'
import { logFolderName, removeLogFolder } from '../../storage/disk/folder-removal.ts'
import type { OnExpired } from '../../storage/log/segments/retention.ts'
import type { Cleaner } from '../../storage/log/compaction/round.ts'
import { roundLogger } from '../../storage/maintenance/round-lines.ts'
import { Postponed } from '../../runtime/actors/cell.ts'
import type { Scans } from '../../storage/maintenance/scans.ts'

export interface ReactorLogsOptions {
  readonly dataDir: string
  readonly disk: Disk
  readonly borrow: Borrow
  readonly clock: Clock
  readonly bootId: string
  /** Returns the number of this thread's current event loop turn; see {@link BlockPool}. */
  readonly turn: () => number
  /** The memory for the newest bytes of all logs of the broker, and this thread's part of it. */
  readonly writeCacheBytes: number
  readonly writeCacheLimits: PoolLimits
  /** See {@link BlockPool.onTurnover}. */
  readonly onCacheTurnover?: () => void
  /** Journal files that let several logs share one fsync. Undefined for an in-memory broker, where syncing is free. */
  readonly journals: ThreadJournals | undefined
  readonly spares?: SpareFiles | undefined
  readonly scans: Scans
  readonly cleaner: Cleaner
  readonly metrics: ThreadCounters
  readonly logger: Logger
}

interface LogOwner {
  readonly topic?: string
  readonly hasOthers?: boolean
  /** Whether the group's voters differ from its first ones, which a state without a snapshot would assume. */
  readonly hasOtherVoters?: boolean
  readonly onExpired?: OnExpired
  readonly markers?: LogLossMarkers
  readonly handedOver?: ProducerStates | undefined
}

export class ReactorLogs {
  readonly topicsDirectory: string
  /** The disk for the writes that may use the reserve. */
  readonly borrowingDisk: Disk
  readonly #options: ReactorLogsOptions
  readonly #pool: BlockPool
  /** The folders of logs whose sync has failed, where that failure could not be recorded on disk. */
  readonly #unmarked = new Set<string>()
  /** The Raft groups for which this broker has a vote on disk, cached from the first read. */
  #voted: Promise<ReadonlyMap<string, HardState>> | undefined

  constructor (options: ReactorLogsOptions) {
    this.#options = options
    this.topicsDirectory = join(options.dataDir, 'topics')
    this.borrowingDisk = borrowingDisk(options.disk, options.dataDir, options.borrow)
    this.#pool = new BlockPool(options.writeCacheBytes, undefined, options.turn, options.writeCacheLimits)
    this.#pool.onTurnover = () => options.onCacheTurnover?.()
  }

  /** @param state  an empty state that the log is replayed into; it must be discarded if the log is damaged */
  async open (
    topicId: string,
    partition: number,
    config: LogConfig,
    state: ReplicaState,
    owner: LogOwner = {}
  ): ReturnType<typeof Log.open> {
    const { topic, hasOthers, onExpired, handedOver, markers = this.markers(topicId, partition) } = owner
    const { disk, clock, bootId, journals, scans, cleaner, logger, metrics: counters } = this.#options
    const replay = { ...state.replay(), handedOver }
    const name = { topic, partition, group: `${topicId}-${partition}` }
    const opened = await Log.open({
      directory: this.#checkedDirectory(topicId, partition),
      disk,
      borrowingDisk: this.borrowingDisk,
      // The metadata must go on, because it tells this broker what it may delete.
      alwaysBorrows: topicId === metadataTopicId,
      pool: this.#pool,
      spares: this.#options.spares,
      clock,
      config,
      bootId,
      // Even older broker versions must read the metadata log, to learn the cluster's feature level. They cannot replay
      // the shared write-ahead journal, so this log does not use it.
      journals: topicId === metadataTopicId ? undefined : journals,
      scan: scans.scan,
      cleaner,
      onRound: roundLogger(logger, name),
      onDamage: (damage, isClosed) => {
        counters.add(metrics.damagedSegments)
        const which = isClosed ? 'a closed' : 'the newest'
        const fields = { ...name, partition: `${topic ?? topicId}-${partition}`, ...damage }
        logger.error(fields, `${which} segment is damaged on disk; see docs/operations/damaged-data.md`)
      },
      visibleStartIn,
      hasOthers,
      unmarked: this.#unmarked,
      onRepaired: () => logger.info({ topic, partition }, 'replaced the files of a log after a failed sync'),
      onLoss: async loss => {
        if (loss !== undefined) logger.error({ topic, partition, ...loss }, 'the log has lost records')
        await markers.write('maybe')
      },
      savedTerm: async wanted => {
        const cached = await this.#savedTerm(name.group, true)
        return cached !== undefined && cached >= wanted ? cached : await this.#savedTerm(name.group, false)
      },
      keptFrom: () => state.keptFrom,
      ...onExpired === undefined ? {} : { onExpired },
      onGroup: (bytes, tookMs, synced) => {
        counters.observe(metrics.groupCommitBytes, bytes)
        if (synced) counters.observe(metrics.syncSeconds, tookMs / 1000)
      }
    }, replay)
    if (opened.state === 'damaged') return opened
    const { log } = opened
    const { firstOffset } = log
    const lacksVoters = owner.hasOtherVoters === true && !state.isRestored
    if ((state.appliedEnd ?? (lacksVoters ? 0 : firstOffset)) >= firstOffset) return opened
    // The log's start was deleted and no snapshot covers it, so the state cannot be rebuilt. Treat that as damage.
    await log.close()
    return {
      state: 'damaged',
      damage: {
        segmentBase: firstOffset,
        position: 0,
        offset: firstOffset,
        reason: 'the snapshots of the entries before its start are missing or damaged'
      }
    }
  }

  /** Throws the error of a failed opening, or {@link Postponed} if the partition only has to wait for space. */
  postponeIfFull ({ topic, partition }: { topic: string, partition: number }, error: unknown): never {
    if (!isDiskFull(error)) throw error
    this.#options.logger.error({ topic, partition, error }, 'partition cannot open; it waits for free disk space')
    throw new Postponed()
  }

  /** @throws Postponed  until the disk has as much space as the running partitions wait for */
  async checkSpace (): Promise<void> {
    if (await this.#options.disk.freeBytes(this.topicsDirectory) < spaceBytesMin) throw new Postponed()
  }

  /** Shrinks the write cache after a burst, or when other threads need their share. Call it once a second. */
  trimCache (): void {
    this.#pool.trim()
  }

  get cacheBytes (): number {
    return this.#pool.bytes - this.#pool.pinnedBytes
  }

  shrinkCache (): void {
    this.#pool.shrink()
  }

  /** Returns a partition's folder. It avoids `path.join`, which would cost more than the rest of a fetch from disk. */
  directory (topicId: string, partition: number): string {
    return `${this.topicsDirectory}/${topicId}-${partition}`
  }

  async exists (topicId: string, partition: number): Promise<boolean> {
    // A log that is being reset has no segment for a moment, but its restart file shows that it exists.
    return (await this.#options.disk.list(this.#checkedDirectory(topicId, partition))).some(name =>
      name.endsWith('.log') || name === restartName
    )
  }

  /**
   * Returns whether the partition once had a log here that is now gone. A saved Raft vote for the partition proves that
   * there was one. A replica that has lost its log must not vote again.
   *
   * @param fresh  whether the partition has not run before in this process
   */
  async isLost (topicId: string, partition: number, fresh: boolean): Promise<boolean> {
    // A restarted partition may have voted since the file was read.
    return !await this.exists(topicId, partition) &&
      await this.#savedTerm(`${topicId}-${partition}`, fresh) !== undefined
  }

  /** The file of Raft votes is cached, so that thousands of partitions need only one read. */
  async #savedTerm (group: string, mayBeOutdated: boolean): Promise<Term | undefined> {
    if (!mayBeOutdated) this.#voted = undefined
    this.#voted ??= readVotedGroups(this.#options.disk, join(this.#options.dataDir, 'meta'))
    const voted = this.#voted
    try {
      return (await voted).get(group)?.term
    } catch (error) {
      if (this.#voted === voted) this.#voted = undefined
      throw error
    }
  }

  /** Returns the partitions that have files on this broker, by topic id. */
  async held (): Promise<Map<string, number[]>> {
    const held = new Map<string, number[]>()
    for (const name of await this.#options.disk.list(this.topicsDirectory)) {
      const [, topicId, partition] = logFolderName.exec(name) ?? []
      if (topicId === undefined) continue
      if (!held.has(topicId)) held.set(topicId, [])
      held.get(topicId)!.push(Number(partition))
    }
    return held
  }

  markers (topicId: string, partition: number): LogLossMarkers {
    const { disk, logger } = this.#options
    return new LogLossMarkers(
      disk,
      this.#checkedDirectory(topicId, partition),
      error =>
        logger.warn({ topicId, partition, error }, 'cannot write the note about entries that a log may have lost')
    )
  }

  /** Returns the newest valid state snapshot of a log, or undefined if there is none. The log must not be open. */
  async newestSnapshot (topicId: string, partition: number): Promise<Uint8Array | undefined> {
    const snapshots = await StateSnapshots.open(
      this.#options.disk,
      this.#checkedDirectory(topicId, partition),
      Infinity as Offset
    )
    return (await snapshots.newest())?.bytes
  }

  /**
   * Sets a log aside, so that the next open finds an empty one. The loss is first marked durably. See
   * {@link LogLossMarkers} for how long the files are kept.
   */
  async giveUp (topicId: string, partition: number): Promise<void> {
    const { disk } = this.#options
    const markers = this.markers(topicId, partition)
    // Only one log is kept. An earlier one makes way if its replacement was complete. Otherwise the current log is
    // deleted: it was copied from other replicas after the first damage, so they still have its data.
    if (!await markers.has('surely') && await this.exists(topicId, partition)) {
      await disk.removeFolder(markers.damagedDirectory)
    }
    await markers.write('surely')
    if (await markers.keepsDamaged()) {
      return await removeLogFolder(disk, this.#checkedDirectory(topicId, partition))
    }
    await disk.rename(this.#checkedDirectory(topicId, partition), markers.damagedDirectory).catch(ignoreMissing)
    await disk.syncFolder(this.topicsDirectory)
  }

  /** Gives up a log that cannot be opened. Returns where it ended, if that is known and it had lost nothing before. */
  async giveUpDamaged (topicId: string, partition: number): Promise<DamagedEnd | undefined> {
    const wasWhole = await this.markers(topicId, partition).read() === undefined
    const end = wasWhole ? await endOfDamaged(this.#options.disk, this.directory(topicId, partition)) : undefined
    await this.giveUp(topicId, partition)
    return end
  }

  /** Removes the files of a topic's partitions, which must not be open. */
  async remove (topicId: string, partitions: readonly number[]): Promise<void> {
    const { disk } = this.#options
    for (const partition of partitions) {
      await removeLogFolder(this.borrowingDisk, this.#checkedDirectory(topicId, partition))
      await this.markers(topicId, partition).remove()
    }
    await disk.syncFolder(this.topicsDirectory)
  }

  /** The id comes from the metadata, and so from another broker. Fetches need no check, as they read opened logs. */
  #checkedDirectory (topicId: string, partition: number): string {
    assert(isPlainId(`${topicId}-${partition}`), "a log's folder lies in the folder of topics")
    return this.directory(topicId, partition)
  }
}
