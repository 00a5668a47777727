/**
 * Lets a store prove that it has received a partition's uploads, even if it has lost their objects since. Each upload
 * writes its end offset to `CLUSTER/notes/TOPIC_ID-GENERATION/PARTITION/uploads.counter`, before the log names the
 * upload. An older copy of the store has a lower counter than the log's last extent.
 *
 * A counter that is missing, damaged or too low proves nothing, and the data objects decide. It is neither a manifest
 * nor a mark, so removal leaves it alone until it clears the generation's notes.
 */
import { manifestsFolder } from '../objects/archive-manifests.ts'
import { unlessUnusable } from '../objects/backup-error.ts'
import { documentBytes, getDocument } from '../objects/objects.ts'
import type { Store } from '../objects/store.ts'

const nameOf = (folder: string): string => `${manifestsFolder}${folder}uploads.counter`

/** A failure does not fail the upload, because a bucket's retention rule may forbid replacing any object. */
export async function countUpload (store: Store, folder: string, end: number): Promise<void> {
  await store.put(nameOf(folder), [documentBytes({ end })], undefined, true).catch(() => {})
}

export async function hasCounted (store: Store, folder: string, end: number): Promise<boolean> {
  const counter = await getDocument<{ end: number }>(store, nameOf(folder)).catch(unlessUnusable)
  return counter !== undefined && counter.end >= end
}
