/**
 * An inventory lists what a salvage has uploaded from one data folder. It is kept in the store as
 * `salvage/CLUSTER/FOLDER_ID.json`, so that each survivor can be salvaged on its own machine.
 */
import { BackupError } from '../../backup/backup-error.ts'
import { listBackups, readManifest } from '../../backup/catalog.ts'
import type { LogEnd, Manifest, PartitionCopy, PartitionName } from '../../backup/manifest.ts'
import { getDocument, putDocument } from '../../backup/objects.ts'
import type { Store } from '../../backup/stores/store.ts'
import { groupOf } from '../../base/ids.ts'
import type { OffsetRange } from './intact-batches.ts'

export interface SalvagedLog<Copy = PartitionCopy> {
  /** A partition's `topic` is empty if the survivor's metadata does not name it. */
  readonly copy: Copy
  /** The offsets that damage has destroyed. */
  readonly lost: readonly OffsetRange[]
  /** Says why more may be missing at the log's end. */
  readonly doubt?: string | undefined
}

export interface Inventory extends Pick<Manifest, 'clusterId' | 'createdMs' | 'securityMode'> {
  readonly directoryId: string
  readonly broker: string
  readonly metadata: SalvagedLog<Manifest['metadata']>
  readonly partitions: readonly SalvagedLog[]
  /** False until all logs of the folder are uploaded. */
  readonly isComplete: boolean
  /** The id of the backup that has been made from this inventory. */
  readonly backup?: string
}

export const inventoryName = ({ clusterId, directoryId }: Inventory): string =>
  `salvage/${clusterId}/${directoryId}.json`

export const keyOf = ({ topicId, partition }: Omit<PartitionName, 'topic'>): string => groupOf(topicId, partition)

export async function writeInventory (store: Store, inventory: Inventory): Promise<void> {
  await putDocument(store, inventoryName(inventory), inventory)
}

/** Returns the inventories of one cluster or of all, newest first. */
export async function readInventories (store: Store, clusterId?: string): Promise<Inventory[]> {
  const inventories: Inventory[] = []
  for await (const { name } of store.list('salvage/')) {
    if (!name.endsWith('.json') || (clusterId !== undefined && name.split('/')[1] !== clusterId)) continue
    const inventory = await getDocument<Inventory>(store, name)
    if (inventory !== undefined) inventories.push(inventory)
  }
  return inventories.sort((a, b) => b.createdMs - a.createdMs)
}

/** Returns the newest backup that was made while the cluster ran, and whose manifest is intact. */
export async function lastBackup (
  store: Store,
  clusterId: string,
  warn: (text: string) => void
): Promise<Manifest | undefined> {
  for (const backup of (await listBackups(store)).filter(one => one.clusterId === clusterId).reverse()) {
    try {
      const manifest = await readManifest(store, backup)
      if (manifest.origin === 'cluster') return manifest
    } catch (error) {
      if (!(error instanceof BackupError && error.problem === 'damaged')) throw error
      warn(`backup ${backup.id} is not used: ${error.message}`)
    }
  }
  return undefined
}

/**
 * Returns the copy of a log that Raft would elect: it has the highest last term, and then the highest end. Lost offsets
 * are subtracted from the end. Of equal copies, one without holes wins, and then the first.
 */
export function bestOf<Log extends SalvagedLog<LogEnd>> (logs: readonly Log[]): Log | undefined {
  const reach = ({ copy, lost }: Log): number =>
    lost.reduce<number>((left, { start, end }) => start < copy.end ? left - (end - start) : left, copy.end)
  return logs.toSorted((a, b) => b.copy.lastTerm - a.copy.lastTerm || reach(b) - reach(a) || a.copy.end - b.copy.end)[0]
}
