/** Downloads and checks objects. It marks the damaged ones in the store, so that the next upload replaces them. */
import { ifDamaged } from '../backup-error.ts'
import { checkChunk } from '../batches.ts'
import type { Chunk, StoredObject } from '../manifest.ts'
import { damageSuffix } from '../names.ts'
import { getObject } from '../objects.ts'
import type { Store } from '../stores/store.ts'

const resultsMax = 100_000

export class CheckedReader {
  readonly store: Store
  /** Why a damaged object could not be marked, for example because the store is read-only. */
  markFailure: string | undefined
  readonly #onChecked: ((bytes: number) => void) | undefined
  readonly #results = new Map<string, unknown>()

  constructor (store: Store, onChecked?: (bytes: number) => void) {
    this.store = store
    this.#onChecked = onChecked
  }

  /** Returns a sentence if the object is missing or has changed. Any other failure of the store is thrown. */
  async problemOf (object: StoredObject | Chunk): Promise<string | undefined> {
    return await this.once(object.name, async () => {
      const problem = await getObject(this.store, object).then(bytes => {
        if ('start' in object) checkChunk(bytes, object)
        return undefined
      }).catch(ifDamaged(async ({ message }) => {
        await this.#mark(object).catch((error: Error) => {
          this.markFailure = error.message
        })
        return message
      }))
      this.#onChecked?.(object.bytes)
      return problem
    })
  }

  async isIntact (object: StoredObject): Promise<boolean> {
    return await this.problemOf(object) === undefined
  }

  async read (object: StoredObject): Promise<Uint8Array | undefined> {
    return await this.isIntact(object) ? await getObject(this.store, object) : undefined
  }

  /** Remembers a small result of downloads, because many backups share the same objects. */
  async once<Result> (key: string, compute: () => Promise<Result>): Promise<Result> {
    if (this.#results.size >= resultsMax) this.#results.clear()
    if (!this.#results.has(key)) this.#results.set(key, await compute())
    return this.#results.get(key) as Result
  }

  /** A missing object needs no mark, and may still arrive if the store is being copied. */
  async #mark ({ name }: StoredObject): Promise<void> {
    const [store, mark] = [this.store, name + damageSuffix]
    // A file that the disk cannot read exists too.
    const exists = async (name: string) => await store.get(name).catch(ifDamaged(() => null)) !== undefined
    if (!await exists(mark) && await exists(name)) await store.put(mark, [])
  }
}
