/**
 * An inventory lists what a salvage has uploaded from one data folder. It is kept in the store as
 * `salvage/CLUSTER/FOLDER_ID.VERSION.json`, so that each survivor can be salvaged on its own machine.
 */
import {
  type Holdings,
  keyOf,
  type LogLoss,
  lostOffsets,
  metadataCopy,
  type Source,
  type TermRange
} from '../../backup/assembly/holdings.ts'
import { ifDamaged } from '../../storage/objects/backup-error.ts'
import type { Range } from '../../storage/objects/batches.ts'
import type { Manifest, PartitionCopy } from '../../backup/manifest.ts'
import { getDocument, putDocument } from '../../storage/objects/objects.ts'
import { formatFor } from '../../backup/manifest-objects.ts'
import type { Store } from '../../storage/objects/store.ts'
import { isDocument, listVersions, versionName } from '../../backup/versions.ts'

export interface SalvagedLog<Copy = PartitionCopy> {
  /** A partition's `topic` is empty if the survivor's metadata does not name it. */
  readonly copy: Copy
  /** The offsets that damage has destroyed. */
  readonly lost: readonly Range[]
  readonly lostTerms?: readonly TermRange[] | undefined
  /** Says why more may be missing at the log's end. Stored inventories have it under this name. */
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

/** Adds a version of an inventory, and returns its name. */
export async function writeInventory (store: Store, inventory: Inventory): Promise<string> {
  const folder = `salvage/${inventory.clusterId}/`
  const stem = folder + inventory.directoryId
  const [newest] = (await listVersions(store, folder)).get(stem) ?? []
  const name = versionName(stem, (newest?.number ?? 0) + 1)
  await putDocument(store, name, inventory, formatFor(inventory.partitions.map(({ copy }) => copy)))
  return name
}

/**
 * Returns the inventories of one cluster or of all, newest first. If the newest version of one is incomplete or
 * damaged, its last complete version supplies the logs.
 */
export async function readInventories (
  store: Store,
  clusterId: string | undefined,
  onDamaged: (problem: string, name: string) => void
): Promise<Inventory[]> {
  const inventories: Inventory[] = []
  for (const [stem, versions] of await listVersions(store, 'salvage/')) {
    if (clusterId !== undefined && stem.split('/')[1] !== clusterId) continue
    let newest: Inventory | undefined
    let complete: Inventory | undefined
    for (const [index, { name }] of versions.filter(isDocument).entries()) {
      const read = await getDocument<Inventory>(store, name).catch(ifDamaged(({ message }) => {
        onDamaged(message, name)
        return undefined
      }))
      if (index === 0) newest = read
      if (read?.isComplete !== true) continue
      complete = read
      break
    }
    const inventory = newest ?? complete
    if (inventory === undefined) continue
    const { partitions = [], spares } = complete ?? {}
    inventories.push({ ...inventory, partitions, ...spares && { spares } })
  }
  return inventories.sort((a, b) => b.createdMs - a.createdMs)
}

export function heldBySurvivor ({ broker, createdMs, metadata, partitions, spares = [] }: Inventory): Holdings[] {
  const source: Source = { kind: 'survivor', name: broker, createdMs }
  const logs = [{ ...metadata, copy: metadataCopy(metadata.copy) }, ...partitions]
  return [logs, spares].map(some =>
    new Map(
      some.map(log => [keyOf(log.copy), { source, copy: log.copy, losses: damageOf(log), lostTerms: log.lostTerms }])
    )
  )
}

export const lostEndPrefix = 'the newest writes may be missing, because '

export function damageOf ({ lost, doubt }: Omit<SalvagedLog, 'copy'>): LogLoss[] {
  const losses = lost.map(range => lostOffsets(range))
  return doubt === undefined ? losses : [...losses, { kind: 'newest', text: lostEndPrefix + doubt }]
}
