/**
 * Makes one backup of a running cluster: it copies the logs up to the present, takes a cut, and copies the remainder.
 * Copying first keeps the cut short, which matters because the brokers delete and compact nothing while it lasts.
 */
import { version } from '../base/package-version.ts'
import { BackupError } from './backup-error.ts'
import { writeManifest } from './catalog.ts'
import { Copier, type CopierOptions } from './copy/copier.ts'
import { Draft } from './copy/draft.ts'
import type { Manifest } from './manifest.ts'
import { newBackupId } from './names.ts'
import { checkPresent, sizeOf } from './objects.ts'
import { type ClusterSource, type Cut, type SourcePartition, TopicDeleted } from './source.ts'
import type { Store } from './stores/store.ts'

/** A pass over the logs that takes this long is repeated before the cut, because much may have arrived meanwhile. */
const longPassMs = 60_000
const passesMax = 3

export interface BackupOptions extends CopierOptions {
  readonly source: ClusterSource
  readonly store: Store
  /** The names of the topics to leave out. */
  readonly excluded?: readonly string[]
  /** Shares nothing with earlier backups. */
  readonly full?: boolean | undefined
  /** Receives an estimate of the bytes that the run has to copy. */
  readonly onEstimate?: ((bytes: number) => void) | undefined
  readonly onWarning?: (text: string) => void
}

export interface CreatedBackup extends Pick<Cut, 'pauseMs'> {
  readonly manifest: Manifest
  /** The size of the chunks and snapshots that this run has added to the store. */
  readonly uploadedBytes: number
}

/** A run that fails or is aborted leaves a draft, from which the next one resumes. */
export async function createBackup (options: BackupOptions): Promise<CreatedBackup> {
  const { source, store, port, full, excluded = [] } = options
  const { clusterId, partitions } = await source.describe()
  for (const name of excluded) {
    if (!partitions.some(({ topic }) => topic === name)) options.onWarning?.(`there is no topic ${name} to exclude`)
  }
  const draft = await Draft.open({ store, clusterId, port, full })
  const copier = new Copier(draft, options)
  let backup: CreatedBackup
  try {
    await copyUpToNow(partitions.filter(({ topic }) => !excluded.includes(topic)))
    backup = await source.withCut(excluded, copyCut)
    await checkPresent(store, backup.manifest)
  } catch (error) {
    await draft.save(true).catch(() => {})
    throw error
  }
  await writeManifest(store, backup.manifest).catch(async (error: unknown) => {
    // The failed write may still take effect, so the draft must go on protecting the manifest's objects.
    await draft.save().catch(() => {})
    throw error
  })
  await draft.remove()
  return backup

  async function copyUpToNow (included: readonly SourcePartition[]): Promise<void> {
    options.onEstimate?.(sizeOf(
      await copier.map(included, async partition => {
        const status = await unlessDeleted(partition.log.status())
        const copied = draft.get(partition).chunks.filter(({ end }) => end > (status?.firstOffset ?? 0))
        return { bytes: Math.max(0, (status?.bytes ?? 0) - sizeOf(copied)) }
      })
    ))
    for (let pass = 0, previousMs = Infinity; pass < passesMax; pass++) {
      const startMs = port.clock.monotonicMs()
      await copier.map(included, async partition => await unlessDeleted(copier.advance(partition)))
      const tookMs = port.clock.monotonicMs() - startMs
      if (tookMs < longPassMs) return
      // Another pass would only leave even more to be copied during the cut.
      if (tookMs >= previousMs) {
        return options.onWarning?.('messages arrive faster than they are copied, so each backup will take longer')
      }
      previousMs = tookMs
    }
  }

  async function copyCut (cut: Cut): Promise<CreatedBackup> {
    if (cut.clusterId !== clusterId) {
      throw new BackupError('rejected', `cluster ${clusterId} was replaced by ${cut.clusterId} during the backup`)
    }
    const { createdMs, featureLevel, securityMode, pauseMs, metadata: { state, end, lastTerm } } = cut
    const manifest: Manifest = {
      id: newBackupId(createdMs, port.random),
      clusterId,
      origin: 'cluster',
      createdMs,
      version,
      featureLevel,
      securityMode,
      excluded,
      partitions: await copier.map(cut.partitions, async partition => await copier.finish(partition)),
      metadata: { ...await copier.storeState('metadata', state), end, lastTerm }
    }
    return { manifest, pauseMs, uploadedBytes: copier.uploadedBytes }
  }
}

async function unlessDeleted<Result> (work: Promise<Result>): Promise<Result | undefined> {
  return await work.catch((error: unknown) => {
    if (error instanceof TopicDeleted) return undefined
    throw error
  })
}
