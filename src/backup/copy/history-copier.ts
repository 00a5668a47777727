/**
 * Copies the history of tiered partitions from their archive into a backup. It takes over what the draft has of the
 * same extent or with the same SHA-256, and never goes by offsets, which a cluster that was put back uses again.
 */
import { Semaphore } from '../../base/semaphore.ts'
import type { ArchiveChunk } from '../../protocol/domain/archive.ts'
import { archiveFailure } from '../archives.ts'
import { overlap, without } from '../assembly/holdings.ts'
import { BackupError, ifDamaged, unlessUnusable } from '../../storage/objects/backup-error.ts'
import type { Range } from '../../storage/objects/batches.ts'
import { historyFolder } from '../history.ts'
import { cutChunk } from '../../storage/objects/archive-chunks.ts'
import { getIndex } from '../../storage/objects/archive-index.ts'
import { archivedChunks, type ArchivedHistory, type PartitionName } from '../manifest.ts'
import { getObject, sha256Of } from '../../storage/objects/objects.ts'
import type { HistorySource } from '../source.ts'
import type { Store } from '../../storage/objects/store.ts'
import { forEach } from '../../base/overlap.ts'
import type { Copier } from './copier.ts'
import type { Draft } from './draft.ts'
import { copyTuning } from './tuning.ts'

/** Returns the archive, given the URL under which the brokers know it. */
export type ArchiveOf = (url: string | undefined) => Promise<Store>

const remedy = 'if this machine knows the archive by another name, give that with --archive; ' +
  'if it has lost an object, put that back; or leave the archived messages out with --without-archive'

export class HistoryCopier {
  readonly #draft: Draft
  readonly #copier: Copier
  readonly #archiveOf: ArchiveOf | undefined
  readonly #onWarning: ((text: string) => void) | undefined
  readonly #extentsInFlight = new Semaphore(copyTuning.extentsMax)
  /** Even a small chunk may have to be cut from a full one. */
  readonly #rebuilding = new Semaphore(1)

  /** @param archiveOf  without it, nothing is copied */
  constructor (draft: Draft, copier: Copier, archiveOf: ArchiveOf | undefined, onWarning?: (text: string) => void) {
    this.#onWarning = onWarning
    this.#draft = draft
    this.#copier = copier
    this.#archiveOf = archiveOf
  }

  /** Returns the history as the draft then records it. */
  async copy (name: PartitionName, source: HistorySource | undefined): Promise<ArchivedHistory | undefined> {
    const earlier = this.#draft.get(name)
    if (source === undefined) return earlier.history && await this.#record(name, undefined)
    const byIndex = new Map(earlier.history?.rows.map(({ row: extent, chunks }) => [extent.index, chunks]))
    const byHash = new Map(archivedChunks(earlier).map(chunk => [chunk.sha256, chunk.name]))
    const wanted = { start: source.start, end: source.end }
    const extents = source.rows.map(extent => ({ row: extent, chunks: byIndex.get(extent.index) ?? [] }))
    const current = (): ArchivedHistory => ({
      generation: source.generation,
      store: source.store,
      start: wanted.start,
      rows: extents.filter(({ row: extent }) => extent.end > wanted.start)
        .map(({ row: extent, chunks }) => ({ row: extent, chunks: chunks.filter(chunk => overlap(chunk, wanted)) }))
    })
    const folder = historyFolder(this.#draft.clusterId, name, source.generation)
    const fail = archiveFailure(`cannot copy the archived history of ${name.topic}-${name.partition}`, remedy)
    // Holds do not stop expiry, so an object may have been removed since the extents were listed.
    const unlessExpired = async <Result>(range: Range, download: Promise<Result>) =>
      await download.catch(ifDamaged(async error => {
        if (source.currentStart === undefined) return undefined
        const start = await source.currentStart(range.end)
        if (start < Math.min(range.end, wanted.end)) throw error
        wanted.start = Math.min(wanted.end, Math.max(wanted.start, start))
        return undefined
      }))

    const download = async (archive: Store, chunk: ArchiveChunk) =>
      await unlessExpired(chunk, getObject(archive, { ...chunk, name: folder + chunk.name }))
        .catch(ifDamaged(error => this.#rebuild(name, chunk, error))).catch(fail)

    const copyExtent = async (held: typeof extents[number]): Promise<void> => {
      if (!without(held.row, held.chunks).some(range => overlap(range, wanted))) return
      const archive = await this.#archiveOf!(source.store).catch(fail)
      const index = await unlessExpired(held.row, getIndex(archive, folder, held.row.index)).catch(fail)
      const chunks: ArchiveChunk[] = []
      await forEach(index?.chunks ?? [], copyTuning.extentsMax, async chunk => {
        if (!overlap(chunk, wanted)) return
        const stored = byHash.get(chunk.sha256) ??
          await this.#copier.storeChunk(name, chunk, () => download(archive, chunk))
        if (stored !== undefined) chunks.push({ ...chunk, name: stored })
      })
      if (index !== undefined) held.chunks = chunks.sort((a, b) => a.start - b.start)
      await this.#record(name, current())
    }

    await forEach(this.#archiveOf === undefined ? [] : extents, copyTuning.extentsMax, async held => {
      await this.#extentsInFlight.acquire()
      await copyExtent(held).finally(() => this.#extentsInFlight.release())
    })
    return await this.#record(name, current())
  }

  /** Makes a lost chunk again from the copies of the log that the store holds, or else throws `loss`. */
  async #rebuild (name: PartitionName, lost: ArchiveChunk, loss: BackupError): Promise<Uint8Array> {
    const { store } = this.#draft
    const chunks = [...this.#draft.previousChunks(name), ...this.#draft.get(name).chunks]
    async function* runs (): AsyncGenerator<Uint8Array> {
      for (const chunk of chunks) if (overlap(chunk, lost)) yield await getObject(store, chunk)
    }
    await this.#rebuilding.acquire()
    const rebuilt = await cutChunk(runs(), lost).catch(unlessUnusable).finally(() => this.#rebuilding.release())
    if (rebuilt === undefined || sha256Of([rebuilt.batches]) !== lost.sha256) throw loss
    this.#onWarning?.(
      `${loss.message}, so its messages are taken from the previous backup; ` +
        'to repair the archive, see docs/operations/tiered-storage.md'
    )
    return rebuilt.batches
  }

  async #record (name: PartitionName, history: ArchivedHistory | undefined): Promise<ArchivedHistory | undefined> {
    this.#draft.set({ ...this.#draft.get(name), history })
    await this.#draft.saveIfDue()
    return history
  }
}

/** Stands in for an archive whose place is unknown. */
export async function noArchive (): Promise<never> {
  throw new BackupError('notFound', 'its leader has no archive.store')
}
