/**
 * Chooses the backup that a run extends. See "The chain of backups" in docs/internals/backup.md.
 *
 * The cluster keeps a *note* of its last backup in each store, which proves that this backup belongs to the cluster's
 * present history. A note does not cover the chunks that a draft has added. A note replaces only those whose backups
 * the run has found in its store, so two disks can take turns under one path. A run warns if its store has a note but
 * no backup, since the disk may not be mounted.
 *
 * The client reads the notes from a snapshot of the metadata, which brokers of every version give to the role `backup`.
 */
import { unlessUnusable } from '../../storage/objects/backup-error.ts'
import { backupsOf, getManifest } from '../catalog.ts'
import { isOriginal, type PartitionCopy } from '../manifest.ts'
import type { StoreNote } from '../../protocol/domain/backup-note.ts'
import type { Store } from '../../storage/objects/store.ts'

/** How many manifests a run reads in search of one that it can extend. */
const candidatesMax = 8

export interface Base {
  /** The name of the manifest. */
  readonly name: string
  readonly copies: readonly PartitionCopy[]
  /** Whether the cluster has a note of this backup, which proves that it belongs to the cluster's present history. */
  readonly isNoted: boolean
}

/** Returns the latest backup that provably belongs to the cluster's history, or else the cluster's newest one. */
export async function findBase (
  store: Store,
  clusterId: string,
  notes: readonly StoreNote[],
  wallMs: number
): Promise<Base | undefined> {
  const backups = await backupsOf(store, clusterId)
  const noted = notes.flatMap(note => backups.filter(({ id }) => id === note.id)).reverse()
  const newest = backups.slice(-candidatesMax).reverse()
  let misdated: Base | undefined
  for (const backup of new Set([...noted, ...newest])) {
    const [{ id, name }, isNoted] = [backup, noted.includes(backup)]
    const manifest = await getManifest(store, name).catch(unlessUnusable)
    // A salvage may have replaced damaged batches with gaps, so it is never extended.
    if (manifest === undefined || !isOriginal(manifest)) continue
    const copies = manifest.partitions.map(copy => ({ ...copy, extended: { backup: id, end: copy.end } }))
    const base = { name, copies, isNoted }
    if (isNoted || manifest.createdMs <= wallMs) return base
    // Versions before 0.4.0 gave later backups lower ids than one that a wrong clock had dated in the future.
    misdated ??= base
  }
  return misdated
}
