/**
 * Assembles the metadata and all partitions for a repair or a salvage, and says what is lost.
 *
 * A log from a backup that a rollback may have undone is listed as a loss. There may be no messages left that could
 * reveal the rollback. A log is therefore also listed if its backup is newer than all the notes of the chosen metadata,
 * and that metadata is a survivor's or a later backup's. It is still used, because a note can be lost.
 *
 * A partition whose snapshot is lost starts from an empty state. A coordinator or the metadata gets the newest older
 * snapshot instead, and the backup then no longer counts as a cut.
 */
import { PartitionState } from '../../actors/partition/partition-state.ts'
import { assemble, type AssembledLog, mixedHistories, type Sources } from '../../backup/assembly/assembler.ts'
import { holesIn, type LogLoss, lostOffsets, metadataName, nameOf, without } from '../../backup/assembly/holdings.ts'
import type { PutChunk } from '../../backup/assembly/log-assembly.ts'
import { BackupError } from '../../storage/objects/backup-error.ts'
import type { ListedBackup } from '../../backup/catalog.ts'
import { type Loss, metadataLog } from '../../backup/losses.ts'
import type { Manifest, PartitionCopy } from '../../backup/manifest.ts'
import type { Chunk } from '../../storage/objects/batches.ts'
import { chunkName, stateName } from '../../backup/names.ts'
import { getObject, putObject } from '../../storage/objects/objects.ts'
import type { RandomSource } from '../../base/prng.ts'
import { generationOf, isTiered } from '../../config/tiering.ts'
import { type Noted, notesOf } from '../../protocol/domain/backup-note.ts'
import { groupsTopic, heldBy, transactionsTopic } from '../../protocol/domain/internal-topics.ts'
import { findExtents } from './archived-extents.ts'
import { type RecoveredLog, withIntactHistory, withExtents } from './recovered-history.ts'
import { metadataEntries, replicaState } from './stored-states.ts'
import { fitArchivedTopics, fitTopics } from './unnamed-partitions.ts'

export interface Recovered {
  readonly content: Required<Pick<Manifest, 'featureLevel' | 'metadata' | 'partitions' | 'losses'>>
  /** The metadata, and then the partitions. */
  readonly logs: readonly AssembledLog[]
}

/** @param backup  the backup among the choices, if there is one */
export async function recover (
  sources: Sources,
  clusterId: string,
  backup: Manifest | undefined,
  random: RandomSource
): Promise<Recovered> {
  const { reader: { store }, repaired } = sources
  const metadata = (await assemble(sources, [{ ...metadataName, isSnapshot: true }]))[0]!
  const entries = metadataEntries(metadata.winner && await getObject(store, metadata.winner.state!))
  const { state } = entries.machine
  const losses: Loss[] = fitTopics(state, metadata, sources, backup)
  losses.push(...await fitArchivedTopics(state, metadata, sources, clusterId))
  // The record also migrates metadata that is older than the backup.
  const level = backup?.featureLevel ?? 0
  if (level > state.featureLevel) state.apply({ kind: 'feature-finalized', level })

  const names = repaired?.partitions ??
    [...state.topics.values()].flatMap(({ id: topicId, name: topic, partitions }) =>
      partitions.map((_, partition) => ({ topic, topicId, partition }))
    )
  const logs = await assemble(
    sources,
    names.map(({ topic, topicId, partition }) => {
      const holds = heldBy(state.topics.get(topicId)!)
      return { topic, topicId, partition, isSnapshot: holds === groupsTopic.holds || holds === transactionsTopic.holds }
    })
  )
  if (metadata.winner === undefined && logs.every(({ winner }) => winner === undefined || !winner.hasAnything)) {
    throw new BackupError(
      'damaged',
      `${store.url} has no intact data of cluster ${clusterId}; is it a complete copy of the store?`
    )
  }

  const partitions: PartitionCopy[] = []
  for (const loss of lossesOf(metadata, repaired)) losses.push({ ...loss, ...metadataLog })
  for (const log of logs) {
    const { topic, partition, winner } = log
    const put: PutChunk = async ({ start, end }, bytes) =>
      ({ ...await putObject(store, chunkName(clusterId, log, start, end, random), [bytes]), start, end }) as Chunk
    let built: RecoveredLog = { copy: await winner?.build(put), losses: lossesOf(log, repaired) }
    if (repaired === undefined) {
      const generation = generationOf(state.topics.get(log.topicId)!.config)
      const extents = await findExtents(sources, clusterId, log, generation, built.copy)
      built = await withExtents(log, built, extents, put)
    }
    const { copy, losses: own } = await withIntactHistory(sources, built)
    for (const loss of own) losses.push({ ...loss, topic, partition })
    if (copy === undefined) continue
    const snapshot = winner?.state ?? await putObject(store, stateName(clusterId, log, random), [emptyState(copy)])
    partitions.push({ ...copy, topic, state: snapshot })
    if (winner?.state !== undefined || copy.firstOffset === 0) continue
    const text =
      `no messages, but what it knew of producers, duplicates and ordered routing before offset ${copy.firstOffset}`
    losses.push({ kind: 'state', topic, partition, text })
  }
  const tiered = [...state.topics.values()].filter(({ config }) => isTiered(config)).map(({ name }) => name)
  if (tiered.length > 0 && repaired === undefined && sources.archive === undefined) {
    sources.warn(`the archive may have messages of ${tiered.join(', ')} that no survivor knows; --archive finds them`)
  }
  // Kafka keeps no notes of its imports.
  const forgotten = backup?.isFinal === undefined ? forgottenBackups(sources, metadata, state) : []
  losses.push(...await mixedHistories(sources, [metadata, ...logs], forgotten))
  const { end, lastTerm } = (metadata.winner ?? metadata.candidates[0]!).chosen.copy
  const snapshot = repaired !== undefined && metadata.winner === metadata.candidates[0]
    ? metadata.winner!.state!
    : await putObject(store, stateName(clusterId, 'metadata', random), [entries.snapshot()])
  return {
    content: { featureLevel: state.featureLevel, metadata: { ...snapshot, end, lastTerm }, partitions, losses },
    logs: [metadata, ...logs]
  }
}

/** A rollback makes a cluster forget its newest backups, which shows even if no messages are left to compare. */
function forgottenBackups ({ backups }: Sources, { winner }: AssembledLog, state: Noted): ListedBackup[] {
  if (winner === undefined) return []
  const { kind, name } = winner.chosen.source
  const noted = backups.find(backup => notesOf(state).some(({ id }) => id === backup.id))
  return backups.filter(({ id }) => id > (noted?.id ?? '') && (kind === 'survivor' || id < name))
}

function emptyState ({ firstOffset }: Pick<PartitionCopy, 'firstOffset'>): Uint8Array {
  const owner = new PartitionState()
  if (firstOffset > 0) owner.missed()
  return replicaState(owner, undefined).snapshot(firstOffset)
}

export function lossesOf ({ winner, candidates, isSnapshot }: AssembledLog, repaired?: Manifest): LogLoss[] {
  if (winner === undefined) {
    const reason = candidates.length === 0
      ? 'no survivor or backup has a copy'
      : 'its snapshot is damaged, and no older one can be used'
    return [{ kind: 'partition', text: `everything, because ${reason}` }]
  }
  const { losses, chosen: { copy, source } } = winner
  const best = candidates[0]!.chosen.source
  if (source.kind === 'backup' && source.name !== repaired?.id) {
    const age = formatAge(best.createdMs - source.createdMs)
    const older = best === source ? '' : `, which is ${age} older than ${nameOf(best)}`
    losses.push({ kind: 'newest', text: `everything written after the backup ${source.name}${older}` })
    if (isSnapshot) return losses
  }
  for (const { chosen: other } of candidates) {
    const newest = other.losses?.find(({ kind }) => kind === 'newest')
    if (newest !== undefined && !losses.some(({ kind }) => kind === 'newest')) {
      losses.push({ ...newest, text: `${newest.text} in ${nameOf(other.source)}` })
    }
    const end = Math.max(other.copy.end, holesIn(other.losses).at(-1)?.end ?? 0)
    // The winner has replaced batches of a lower term, but the term of a lost end is unknown.
    if (other.copy.lastTerm < copy.lastTerm && end === other.copy.end) continue
    for (const range of without({ start: copy.end, end }, holesIn(losses))) {
      losses.push(lostOffsets(range, ` in ${nameOf(other.source)}, or follow its damage`))
    }
  }
  return losses
}

/** Rounds up to whole seconds, minutes or hours. */
function formatAge (ms: number): string {
  if (ms > 7_200_000) return `${Math.ceil(ms / 3_600_000)} h`
  return ms > 120_000 ? `${Math.ceil(ms / 60_000)} min` : `${Math.max(1, Math.ceil(ms / 1000))} s`
}
