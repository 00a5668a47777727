/** Downloads and checks objects. It marks the damaged ones in the store, so that the next upload replaces them. */
import { BackupError, ifDamaged, unlessUnreadable } from '../../storage/objects/backup-error.ts'
import { batchesOf, checkChunk, type Chunk, trimBatches } from '../../storage/objects/batches.ts'
import { getManifest, listRecoverable } from '../catalog.ts'
import { getObject, sha256Of, type StoredObject } from '../../storage/objects/objects.ts'
import { damageSuffix } from '../names.ts'
import { objectsOf } from '../manifest-objects.ts'
import type { Store } from '../../storage/objects/store.ts'
import { isCutCleanly, remainsOf, type Run } from './chunk-remains.ts'
import { overlap, type Piece, rangeOf } from './holdings.ts'

const resultsMax = 100_000

export class CheckedReader {
  readonly store: Store
  /** Why a damaged object could not be marked, for example because the store is read-only. */
  markFailure: string | undefined
  readonly #onChecked: ((bytes: number) => void) | undefined
  readonly #results = new Map<string, Promise<unknown>>()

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

  /** Returns the parts of the pieces whose batches are intact, even if their chunks are not. */
  async intactParts (pieces: readonly Piece[]): Promise<Piece[]> {
    const parts: Piece[] = []
    for (const piece of pieces) {
      const { chunk, holder: { firstOffset, lastTerm, end } } = piece
      const runs = await this.isIntact(chunk) ? [chunk] : await this.once(
        `runs ${chunk.name} ${firstOffset} ${lastTerm} ${end === chunk.end}`,
        async () => (await this.#runsOf(piece)).map(({ start, end }) => ({ start, end }))
      )
      for (const run of runs.filter(run => overlap(run, piece))) {
        parts.push({ ...piece, start: Math.max(piece.start, run.start), end: Math.min(piece.end, run.end) })
      }
    }
    return parts
  }

  /** Returns the intact batches that overlap a piece. */
  async batchesIn (piece: Omit<Piece, 'copy'>): Promise<Uint8Array[]> {
    const batches = (await this.#runsOf(piece)).flatMap(({ bytes }) => [...batchesOf(bytes)])
    return batches.filter(batch => overlap(rangeOf(batch), piece))
  }

  /** @param piece  one of {@link intactParts} */
  async bytesOf (piece: Piece): Promise<Uint8Array> {
    const run = (await this.#runsOf(piece)).find(({ start, end }) => start <= piece.start && piece.end <= end)
    if (run !== undefined) return trimBatches(run.bytes, piece, piece.chunk.name)
    throw new BackupError('failed', `${this.store.url}/${piece.chunk.name} has changed while it was being read`)
  }

  async #runsOf ({ chunk, holder }: Omit<Piece, 'copy'>): Promise<Run[]> {
    const bytes = await this.read(chunk)
    if (bytes !== undefined) return [{ start: chunk.start, end: chunk.end, bytes }]
    const file = await this.store.get(chunk.name).catch(ifDamaged(() => undefined))
    if (file === undefined || (isCutCleanly(file, chunk) && await this.#isInAnyBackup(sha256Of([file])))) return []
    return remainsOf(file, chunk, holder)
  }

  async #isInAnyBackup (hash: string): Promise<boolean> {
    return await this.once(`known ${hash}`, async () => {
      for (const { name } of await listRecoverable(this.store)) {
        const manifest = await getManifest(this.store, name).catch(unlessUnreadable)
        if (manifest !== undefined && objectsOf(manifest).some(({ sha256 }) => sha256 === hash)) return true
      }
      return false
    })
  }

  /** Remembers a small result of downloads, because many backups share the same objects. */
  async once<Result> (key: string, compute: () => Promise<Result>): Promise<Result> {
    if (this.#results.size >= resultsMax) this.#results.clear()
    if (!this.#results.has(key)) this.#results.set(key, compute())
    return await this.#results.get(key) as Result
  }

  /** A missing object needs no mark, and may still arrive if the store is being copied. */
  async #mark ({ name }: StoredObject): Promise<void> {
    const store = this.store
    const mark = name + damageSuffix
    // A file that the disk cannot read exists too.
    const exists = async (name: string) => await store.get(name).catch(ifDamaged(() => null)) !== undefined
    if (!await exists(mark) && await exists(name)) await store.put(mark, [])
  }
}
