/** Writes one founder's share of a backup: the metadata log, and the replicas that the new metadata assigns to it. */
import { join } from 'node:path'
import type { Metadata } from '../../actors/controller/metadata/metadata.ts'
import type { Members } from '../../actors/controller/metadata/record.ts'
import { targetOf, type TopicState } from '../../actors/controller/metadata/state.ts'
import { metadataTopicId } from '../../actors/controller/options.ts'
import { GroupTable } from '../../actors/coordinator/groups/group-table.ts'
import { ArchiveList } from '../../actors/partition/archive/archive-list.ts'
import { PartitionState } from '../../actors/partition/partition-state.ts'
import { TransactionTable } from '../../actors/coordinator/transactions/transaction-table.ts'
import { BackupError } from '../../storage/objects/backup-error.ts'
import { batchesOf, checkChunk, type Chunk, type LogEnd, trimBatches } from '../../storage/objects/batches.ts'
import { forEach } from '../../base/overlap.ts'
import { describeLosses } from '../../backup/losses.ts'
import type { PartitionCopy } from '../../backup/manifest.ts'
import { getObject, sizeOf, type StoredObject } from '../../storage/objects/objects.ts'
import { amender, outcomesOf } from '../apply-outcomes.ts'
import type { Store } from '../../storage/objects/store.ts'
import type { Clock } from '../../base/clock.ts'
import { groupOf, type Offset, type Term } from '../../base/ids.ts'
import { formatBytes } from '../../base/text/units.ts'
import { generationOf, isTiered } from '../../config/tiering.ts'
import type { Disk } from '../../storage/disk/disk.ts'
import type { ArchiveExtent } from '../../protocol/domain/archive.ts'
import { groupsTopic, heldBy, isInternal, jobsTopic, transactionsTopic } from '../../protocol/domain/internal-topics.ts'
import { PendingStatus } from '../../protocol/domain/pending-status.ts'
import { EntryWriter } from '../../storage/pending/entries.ts'
import { votersOnly } from '../../replication/raft/configuration.ts'
import { archivedBatch, controlRecordOf, logStartBatch } from '../../protocol/record/control-record.ts'
import { ControlType } from '../../protocol/record/control-types.ts'
import { gapBatch } from '../../protocol/record/gap-batch.ts'
import { hiddenTypeOf } from '../../protocol/record/hidden-batch.ts'
import { baseOffsetOf, leaderEpochOf, nextOffsetOf, stamp } from '../../protocol/record/record-batch.ts'
import { LogEntries, type StateMachine } from '../../replication/replica/log-entries.ts'
import { type DerivedState, ReplicaState } from '../../replication/replica/replica-state.ts'
import { withOutcomes } from '../outcomes/decide-outcomes.ts'
import { logConfig, partitionConfig } from '../../actors/partition/partition-config.ts'
import { metadataEntries } from '../salvage/stored-states.ts'
import { type LogStart, LogWriter } from './log-writer.ts'
import { rewriteGroups } from './restored-groups.ts'
import type { RestoredHistory } from './restored-history.ts'
import { planTiering, type TieringOptions } from './restored-tiering.ts'
import { addJobQueue, restoredMetadata, skippedIds } from './restored-metadata.ts'
import { RestoredTransactions } from './restored-transactions.ts'
import { withImportedDefaults } from './imported-defaults.ts'
import { withInherited } from '../../config/cluster-defaults.ts'
import { allBrokers } from '../../config/replication-rates.ts'

/**
 * How many logs are written at once. Each holds two chunks in memory, so only a few may be large.
 * Small logs mostly wait for syncs and round trips, which overlap well.
 */
const concurrency = { small: 16, large: 2, smallBytesMax: 4 << 20 }
/** The disk space that a log needs beyond its batches: a folder with four small files, and a share for the indexes. */
const overhead = { bytes: 20 << 10, share: 0.01 }
const progressEveryMs = 5000
const endsPerBatch = 10_000

export interface RestoredReplicasOptions extends TieringOptions {
  /** The defaults of topics that this broker's configuration names. */
  readonly topicDefaults?: TopicState['config']
  readonly disk: Disk
  readonly topicsFolder: string
  readonly clock: Pick<Clock, 'monotonicMs'>
  readonly signal: AbortSignal
}

/** A Raft group of the new cluster. */
interface Group {
  /** The name of the log's folder. */
  readonly key: string
  readonly config: TopicState['config']
  readonly voters: Members
  /** Undefined if the backup lacks the partition. */
  readonly copy?: PartitionCopy | undefined
}

export class RestoredReplicas {
  readonly #options: RestoredReplicasOptions
  readonly #metadata: Metadata
  readonly #copies: ReadonlyMap<string, PartitionCopy>
  readonly #groups: readonly Group[]
  readonly #own: readonly Group[]
  readonly #transactions: RestoredTransactions
  readonly #history: RestoredHistory | undefined
  /** The size of this founder's share, and the part of it that goes to the archive. */
  readonly #bytes: number
  readonly #archivedBytes: number
  readonly #done = { bytes: 0, logs: 0 }
  #reportedAt = 0
  /** Aborted by the first failure, which stops the other logs that are being written. */
  readonly #failure = new AbortController()

  private constructor (options: RestoredReplicasOptions, metadata: Metadata, history: RestoredHistory | undefined) {
    const { manifest, membership } = this.#options = options
    this.#metadata = metadata
    this.#history = history
    this.#transactions = new RestoredTransactions(manifest)
    this.#copies = new Map(manifest.partitions.map(copy => [groupOf(copy.topicId, copy.partition), copy]))
    const groups = [...metadata.state.topics.values()].flatMap(({ id, config, partitions }) =>
      partitions.map(({ replicas: voters }, partition) => {
        const key = groupOf(id, partition)
        return { key, config: withInherited(config, metadata.state), voters, copy: this.#copies.get(key) }
      })
    )
    // The running broker creates the logs that the backup lacks. The job queue's is written here, to skip job ids.
    this.#groups = groups.filter(group => group.copy !== undefined || heldBy(group) === jobsTopic.holds)
    this.#own = this.#groups.filter(({ voters }) => voters.includes(membership.member))
    this.#bytes = this.#own.reduce((sum, group) => sum + this.#sizesOf(group).total, 0)
    this.#archivedBytes = this.#own.reduce((sum, group) => sum + this.#sizesOf(group).archived, 0)
  }

  /** Reads the backup's metadata and places the replicas. Writes nothing. */
  static async plan (options: RestoredReplicasOptions): Promise<RestoredReplicas> {
    const { store, manifest, membership: { metadataInitialVoters: founders }, logger } = options
    const metadata = metadataEntries(await getObject(store, manifest.metadata)).machine
    addJobQueue(metadata.state, founders, manifest)
    const saved = metadata.state.tables()
    const reduced = saved.topics.filter(topic =>
      !isInternal(topic) && topic.partitions.some(assignment => targetOf(assignment).length > founders.length)
    )
    if (reduced.length > 0) {
      logger.warn(
        { topics: reduced.length, brokers: founders.length },
        'some topics get fewer replicas than they had, because the new cluster has too few brokers'
      )
    }
    const configured = (founders.length === 1 ? [options] : founders).map(({ topicDefaults = {} }) => topicDefaults)
    const settled = manifest.isFinal === undefined ? saved : withImportedDefaults(saved, configured)
    for (const [name, value] of Object.entries(saved.brokerConfigs?.[allBrokers] ?? {})) {
      const isKept = settled.brokerConfigs?.[allBrokers]?.[name] !== undefined
      const outcome = isKept ? 'is a cluster-wide default' : "of Kafka gives way to the brokers' configuration"
      logger.info({}, `${name}=${value} ${outcome}`)
    }
    const { tables, history } = await planTiering(restoredMetadata(settled, founders, manifest), options)
    metadata.state.load(tables)
    metadata.held = () => []
    const decided = await withOutcomes(store, manifest)
    // The archive may still have the history that a backup lacks, so those losses are listed once they are certain.
    for (const line of describeLosses(decided.losses?.filter(({ kind }) => kind !== 'history'))) logger.warn({}, line)
    return new RestoredReplicas({ ...options, manifest: decided }, metadata, history)
  }

  /** @throws BackupError  if the replicas do not fit on the disk */
  async checkSpace (): Promise<void> {
    const { disk, topicsFolder, manifest, config } = this.#options
    // Without a setting, the archive lies in the data folder.
    const elsewhere = config.archiveStore === '' ? await this.#history?.writtenBytes() ?? 0 : this.#archivedBytes
    const needed = Math.ceil((this.#bytes - elsewhere) * (1 + overhead.share)) + (this.#own.length + 1) * overhead.bytes
    const free = await disk.freeBytes(topicsFolder)
    if (free >= needed) return
    const remedies = [
      ...manifest.isFinal === undefined ? [] : ['import large topics again with --tier TOPIC'],
      ...config.archiveStore === '' && (manifest.isFinal !== undefined || this.#archivedBytes > 0)
        ? ['set archive.store to a bucket or another disk']
        : []
    ]
    throw new BackupError(
      'rejected',
      `this broker's share of backup ${manifest.id} needs ${formatBytes(needed)}, ` +
        `but the disk of ${config.dataDir} has only ${formatBytes(free)} free` +
        (remedies.length === 0 ? '' : `; to keep history in tiered storage, ${remedies.join(', and ')}`)
    )
  }

  /** Durably writes all logs. @throws BackupError  if an object of the backup is missing or damaged */
  async write (): Promise<void> {
    const { manifest, membership, disk, topicsFolder, logger, clock } = this.#options
    const startMs = this.#reportedAt = clock.monotonicMs()
    logger.info({}, `restoring backup ${manifest.id}: ${formatBytes(this.#bytes)} in ${this.#own.length} replicas`)
    // Every founder reads all transaction coordinators first, because the other logs need their outcomes.
    const isCoordinator = (group: Group): boolean => heldBy(group) === transactionsTopic.holds
    await this.#writeAll(this.#groups.filter(isCoordinator))
    await this.#writeAll(this.#own.filter(group => !isCoordinator(group)))
    const voters = membership.metadataInitialVoters.map(({ member }) => member)
    await this.#writeMachine(
      { key: groupOf(metadataTopicId, 0), config: {}, voters },
      this.#metadata,
      manifest.metadata
    )
    await disk.syncFolder(topicsFolder)
    logger.info({ tookMs: Math.round(clock.monotonicMs() - startMs) }, `restored backup ${manifest.id}`)
  }

  /** Returns or throws only when no write is in flight, because the caller then unlocks the folder. */
  async #writeAll (groups: readonly Group[]): Promise<void> {
    const bySize = Map.groupBy(
      groups,
      group => this.#sizesOf(group).total > concurrency.smallBytesMax ? 'large' : 'small'
    )
    for (const [size, alike] of bySize) {
      await forEach(alike, concurrency[size], async group =>
        await this.#writeOne(group).catch(error => {
          this.#failure.abort(error)
          throw error
        }))
    }
  }

  async #writeOne (group: Group): Promise<void> {
    const { store, manifest, membership } = this.#options
    const { copy, voters } = group
    if (heldBy(group) === transactionsTopic.holds) {
      const table = new TransactionTable()
      await load(store, copy!.state, new LogEntries(table))
      this.#transactions.rewrite(table)
      if (!voters.includes(membership.member)) return
      await this.#writeMachine(group, table, copy!)
    } else if (heldBy(group) === groupsTopic.holds) {
      const table = new GroupTable()
      await load(store, copy!.state, new LogEntries(table))
      for (const ending of this.#transactions.endingsFor(table.staged, outcomesOf(manifest, copy!))) table.apply(ending)
      rewriteGroups(table, (topicId, partition) => this.#copies.get(groupOf(topicId, partition)), manifest.createdMs)
      await this.#writeMachine(group, table, copy!)
    } else await this.#writePartition(group)
    this.#done.logs++
    this.#advance(copy?.state.bytes ?? 0)
  }

  /** Writes a log that consists only of a snapshot of its state machine. */
  async #writeMachine (group: Group, machine: StateMachine<never>, { end, lastTerm }: LogEnd): Promise<void> {
    const entries = new LogEntries(machine)
    if (end > 0) entries.add({ endOffset: end, entries: () => [], decided: [] })
    entries.commit(end)
    const log = await this.#createLog(group, emptyAt(end, lastTerm))
    await log.finish(snapshotOf(group, entries))
  }

  /** Returns undefined unless the partition is tiered. Tiering may have been turned off during the backup's cut. */
  #historyOf ({ config, copy }: Group): RestoredHistory | undefined {
    const isCurrent = (copy?.history?.generation ?? Infinity) >= generationOf(config)
    return copy !== undefined && isTiered(config) && isCurrent ? this.#history : undefined
  }

  #sizesOf (group: Group): { readonly total: number, readonly archived: number } {
    const { copy } = group
    const { bytes = 0, local = copy?.chunks ?? [] } = this.#historyOf(group)?.divide(copy!) ?? {}
    return { total: (copy?.state.bytes ?? 0) + sizeOf(local) + bytes, archived: bytes }
  }

  async #writePartition (group: Group): Promise<void> {
    const { store, config, manifest, membership, logger } = this.#options
    const generation = generationOf(group.config)
    const { local: copy = group.copy, rows: extents = [], losses } = await this.#historyOf(group)?.write({
      copy: group.copy!,
      generation,
      turn: group.voters.indexOf(membership.member) / group.voters.length,
      onCopied: bytes => this.#advance(bytes)
    }) ?? {}
    for (const line of describeLosses(losses)) logger.warn({}, line)
    const outcomes = copy && outcomesOf(manifest, copy)
    const amend = amender(outcomes)
    const state = new PartitionState(partitionConfig(config, group.config).dedup)
    if (copy !== undefined) await load(store, copy.state, state)
    state.archive = listOf(generation, extents)
    const log = await this.#createLog(group, copy ?? emptyAt(0 as Offset, 0 as Term))
    const append = async (batches: IteratorObject<Uint8Array>): Promise<void> => {
      await log.append(batches.map(batch => {
        state.apply(batch)
        return batch
      }))
      // All of a backup is committed, so the state can drop what it keeps in order to undo a truncation.
      state.transactions?.settle(log.end)
      state.compactions.commit(log.end)
    }
    for await (const [chunk, bytes] of download(store, copy?.chunks ?? [])) {
      if (chunk.start > log.end) break
      checkChunk(bytes, chunk)
      const batches = batchesOf(trimBatches(bytes, { start: log.end, end: copy!.end }, chunk.name))
      await append(amend(batches).map(withoutMembers).map(withoutExtent))
      this.#advance(chunk.bytes)
    }
    if (copy !== undefined && log.end !== copy.end) {
      const name = `${copy.topic}-${copy.partition}`
      throw new BackupError('damaged', `the chunks of ${name} end at offset ${log.end} instead of ${copy.end}`)
    }
    const added = copy === undefined ? [] : this.#transactions.markersFor(copy, state, outcomes)
    const holdsJobs = heldBy(group) === jobsTopic.holds
    added.push(...endSlots(outcomes?.ended ?? [], holdsJobs, manifest.createdMs))
    if (holdsJobs) added.push(skipJobIds(state, this.#metadata, this.#options))
    // A replica that is added later gets no snapshot if the log begins at 0, so it needs the extents as entries.
    if (copy?.firstOffset === 0) {
      added.push(...extents.map(extent => archivedBatch({ generation, row: extent, offset: extents[0]!.start })))
    }
    // The log may end between a delivery's entry and its batch. A record of the same term would pass for that batch.
    for (const [index, batch] of added.entries()) stamp(batch, 0, log.end + index, log.lastTerm + 1)
    await append(added.values())
    await log.finish(snapshotOf(group, state))
  }

  async #createLog (group: Group, start: LogStart): Promise<LogWriter> {
    const { disk, topicsFolder, config, manifest } = this.#options
    const directory = join(topicsFolder, group.key)
    await disk.makeFolder(directory)
    return new LogWriter(disk, directory, logConfig(config, group.config), start, manifest.isFinal !== undefined)
  }

  /** Reports the progress now and then. Throws if the broker is stopping or another log has failed. */
  #advance (bytes: number): void {
    const { clock, logger, signal } = this.#options
    signal.throwIfAborted()
    this.#failure.signal.throwIfAborted()
    this.#done.bytes += bytes
    if (clock.monotonicMs() < this.#reportedAt + progressEveryMs) return
    this.#reportedAt = clock.monotonicMs()
    const replicas = `${this.#done.logs} of ${this.#own.length} replicas`
    logger.info({}, `restored ${formatBytes(this.#done.bytes)} of ${formatBytes(this.#bytes)}, ${replicas}`)
  }
}

const listOf = (generation: number, extents: readonly ArchiveExtent[]): ArchiveList | undefined =>
  extents.length === 0
    ? undefined
    : new ArchiveList([{ generation, rows: extents, end: extents.at(-1)!.end, begunAt: -1 }, []])

/** Yields each chunk with its bytes. The next chunk is downloaded and hashed while the caller writes this one. */
async function* download (store: Store, chunks: readonly Chunk[]): AsyncGenerator<[Chunk, Uint8Array]> {
  let next: Promise<Uint8Array> | undefined
  for (const [index, chunk] of chunks.entries()) {
    const bytes = await (next ?? getObject(store, chunk))
    const following = chunks[index + 1]
    next = following && getObject(store, following)
    // The download may fail before the next round awaits it, or after the caller has stopped.
    next?.catch(() => {})
    yield [chunk, bytes]
  }
}

/**
 * Returns a batch that puts no job, but raises the highest job id. Raising it only in the snapshot is not enough,
 * because a replica that is added later may copy the whole log and no snapshot.
 */
function skipJobIds (
  { highestJob }: PartitionState,
  { state }: Metadata,
  { membership, manifest }: RestoredReplicasOptions
): Uint8Array {
  // A lost job queue has forgotten the skips of earlier restores, but the producer ids include them.
  const highest = Math.max(highestJob + skippedIds(membership.metadataInitialVoters), state.producerIdEnd)
  return new EntryWriter(true).frame(0, { type: ControlType.put, offsets: 1, timestampMs: manifest.createdMs }, highest)
}

/** Yields the batches that remove pending messages or jobs. */
function* endSlots (ids: readonly number[], holdsJobs: boolean, timestampMs: number): Generator<Uint8Array> {
  for (let at = 0; at < ids.length; at += endsPerBatch) {
    const entries = new EntryWriter(holdsJobs)
    for (const id of ids.slice(at, at + endsPerBatch)) entries.finish(id, PendingStatus.unknown, 0)
    yield entries.frame(0, { type: ControlType.end, offsets: 1, timestampMs })
  }
}

function emptyAt (offset: Offset, previousTerm: Term): LogStart {
  return { firstOffset: offset, previousTerm, logStart: offset, visibleStart: offset }
}

/** Loads a replica's snapshot into `state`, and discards the members of the original Raft group. */
async function load (store: Store, snapshot: StoredObject, state: DerivedState): Promise<void> {
  new ReplicaState(votersOnly([]), state).restore(await getObject(store, snapshot))
}

function snapshotOf ({ voters }: Group, state: DerivedState): Uint8Array {
  return new ReplicaState(votersOnly(voters), state).snapshot()
}

/** Replaces a Raft configuration with a gap, because it names the brokers of the original cluster. */
function withoutMembers (batch: Uint8Array): Uint8Array {
  if (hiddenTypeOf(batch, 0) !== ControlType.configuration) return batch
  const [offset, endOffset] = [baseOffsetOf(batch, 0), nextOffsetOf(batch, 0)]
  return gapBatch({ offset, endOffset, term: leaderEpochOf(batch, 0), forgottenMax: -1 })
}

/** Keeps only the start that the entry of an upload sets, because its extent names objects of the original cluster. */
function withoutExtent (batch: Uint8Array): Uint8Array {
  const entry = hiddenTypeOf(batch, 0) === ControlType.archived ? controlRecordOf(batch) : undefined
  if (entry?.type !== ControlType.archived) return batch
  const replacement = logStartBatch(entry.offset)
  stamp(replacement, 0, baseOffsetOf(batch, 0), leaderEpochOf(batch, 0))
  return replacement
}
