/**
 * What the last pruning has learned from the manifests and the lists of removed backups, so that the next one reads
 * only new documents. A summary is only a cache: if it is missing or damaged, pruning reads them all.
 */
import { unlessUnreadable } from '../../storage/objects/backup-error.ts'
import { getDocument } from '../../storage/objects/objects.ts'
import type { ListedObject, Store } from '../../storage/objects/store.ts'
import { isOwnName } from '../names.ts'

/** What one document says. */
export interface Contents {
  readonly names: readonly string[]
  /** Set only for a manifest that counts towards `--keep`. */
  readonly excludedIds?: readonly string[] | undefined
}

/** Backups share most objects, so an entry leaves out the names that a later entry has. */
export interface Entry extends Contents {
  readonly key: string
}

export type Summary = Readonly<Record<'manifests' | 'lists', readonly Entry[]>>

/** Older versions do not take this for a list, but remove it after a day like one. */
export const summaryEnding = '.json.gz'
/** A summary with more names might not fit into a string, and is not written. */
export const summaryNamesMax = 3_000_000

/** A document that has been replaced or archived gets another key. Keys sort by the ids of their backups. */
export const documentKey = ({ name, bytes, modifiedMs, isArchived = false }: ListedObject): string =>
  `${name.split('/').at(-1)} ${bytes} ${modifiedMs} ${isArchived}`

/** Reads the newest summary among these objects. */
export async function readSummary (store: Store, objects: readonly ListedObject[]) {
  const name = objects.map(({ name }) => name).filter(name => name.endsWith(summaryEnding) && isOwnName(name)).sort()
    .pop()
  const summary = name === undefined ? undefined : await getDocument<Summary>(store, name).catch(unlessUnreadable)
  return { name, manifests: summary?.manifests ?? [], lists: summary?.lists ?? [] }
}

/** The documents of one folder whose contents are known. */
export class KnownDocuments {
  readonly #excludedIds = new Map<string, Contents['excludedIds']>()
  /** The key of the last document that names each object. */
  readonly #lastKeys = new Map<string, string>()

  /** An entry is complete only together with all later ones, so it is dropped if any of those is no longer present. */
  constructor (saved: readonly Entry[], present: readonly ListedObject[]) {
    const keys = new Set(present.map(documentKey))
    for (const entry of saved.slice(saved.findLastIndex(({ key }) => !keys.has(key)) + 1)) this.#add(entry.key, entry)
  }

  /** Reads a document, unless it is known. Returns false if it has vanished. */
  async learn (document: ListedObject, read: () => Promise<Contents | undefined>): Promise<boolean> {
    const key = documentKey(document)
    if (this.#excludedIds.has(key)) return true
    const contents = await read()
    if (contents !== undefined) this.#add(key, contents)
    return contents !== undefined
  }

  entries (): Entry[] {
    const names = Map.groupBy(this.#lastKeys.keys(), name => this.#lastKeys.get(name))
    return [...this.#excludedIds.keys()].sort()
      .map(key => ({ key, names: names.get(key) ?? [], excludedIds: this.#excludedIds.get(key) }))
  }

  #add (key: string, { names, excludedIds }: Contents): void {
    this.#excludedIds.set(key, excludedIds)
    for (const name of names) if (key > (this.#lastKeys.get(name) ?? '')) this.#lastKeys.set(name, key)
  }
}
