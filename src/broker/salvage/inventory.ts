/**
 * An inventory lists what a salvage has uploaded from one data folder. It is kept in the store as
 * `salvage/CLUSTER/FOLDER_ID.json`, so that each survivor can be salvaged on its own machine.
 */
import {
  type Holdings,
  keyOf,
  type LogLoss,
  lostOffsets,
  metadataCopy,
  type Source
} from '../../backup/assembly/holdings.ts'
import { ifDamaged } from '../../backup/backup-error.ts'
import type { Manifest, PartitionCopy } from '../../backup/manifest.ts'
import { getDocument, putDocument } from '../../backup/objects.ts'
import type { Store } from '../../backup/stores/store.ts'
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
  /** The second logs of the partitions that the broker was fetching again after damage. */
  readonly spares?: readonly SalvagedLog[]
  /** False until all logs of the folder are uploaded. */
  readonly isComplete: boolean
  /** The id of the backup that has been made from this inventory. */
  readonly backup?: string
}

export const inventoryName = ({ clusterId, directoryId }: Inventory): string =>
  `salvage/${clusterId}/${directoryId}.json`

export async function writeInventory (store: Store, inventory: Inventory): Promise<void> {
  await putDocument(store, inventoryName(inventory), inventory)
}

/** Returns the inventories of one cluster or of all, newest first. */
export async function readInventories (
  store: Store,
  clusterId: string | undefined,
  onDamaged: (problem: string, name: string) => void
): Promise<Inventory[]> {
  const inventories: Inventory[] = []
  for await (const { name } of store.list('salvage/')) {
    if (!name.endsWith('.json') || (clusterId !== undefined && name.split('/')[1] !== clusterId)) continue
    const inventory = await getDocument<Inventory>(store, name).catch(
      ifDamaged(({ message }) => onDamaged(message, name))
    )
    if (inventory !== undefined) inventories.push(inventory)
  }
  return inventories.sort((a, b) => b.createdMs - a.createdMs)
}

export function heldBySurvivor ({ broker, createdMs, metadata, partitions, spares = [] }: Inventory): Holdings[] {
  const source: Source = { kind: 'survivor', name: broker, createdMs }
  const logs = [{ ...metadata, copy: metadataCopy(metadata.copy) }, ...partitions]
  return [logs, spares].map(some =>
    new Map(some.map(log => [keyOf(log.copy), { source, copy: log.copy, losses: damageOf(log) }]))
  )
}

export const doubtPrefix = 'the newest writes may be missing, because '

export function damageOf ({ lost, doubt }: Omit<SalvagedLog, 'copy'>): LogLoss[] {
  const losses = lost.map(range => lostOffsets(range))
  return doubt === undefined ? losses : [...losses, { kind: 'newest', text: doubtPrefix + doubt }]
}
