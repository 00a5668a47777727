/**
 * Names the versions of a document that changes, such as a draft or an inventory. No object is ever replaced, so each
 * version is an object `STEM.NUMBER.json`. A plain `STEM.json`, as RingMQ wrote it before 0.4.0, is version 0.
 */
import type { ListedObject, Store } from '../storage/objects/store.ts'

export interface Version extends ListedObject {
  readonly stem: string
  readonly number: number
}

/** Later versions sort later, so a listing in pages cannot miss both a version and the one that supersedes it. */
export const versionName = (stem: string, number: number): string => `${stem}.${String(number).padStart(8, '0')}.json`

export const isDocument = ({ name }: ListedObject): boolean => name.endsWith('.json')

/** Returns the versions of each document in a folder by its stem, newest first. Any other object is its own stem. */
export async function listVersions (store: Store, folder: string): Promise<Map<string, Version[]>> {
  const versions = await Array.fromAsync(store.list(folder), (object): Version => {
    const [, stem = object.name, number = 0] = /^(.*?)(?:\.(\d+))?\.json$/.exec(object.name) ?? []
    return { ...object, stem, number: Number(number) }
  })
  return Map.groupBy(versions.sort((a, b) => b.number - a.number), ({ stem }) => stem)
}
