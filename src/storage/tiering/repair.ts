/**
 * Checks extents, and stores their lost objects again. An extent names only its index, so no repair needs an entry in
 * the log, and any replica may make one, even while another does.
 */
import type { Offset } from '../../base/ids.ts'
import {
  type ArchiveChunk,
  type ArchiveLoss,
  type ArchiveExtent,
  objectName,
  partsOfName
} from '../../protocol/domain/archive.ts'
import { segmentPath } from '../log/segments/segment.ts'
import { baseOffsetOf } from '../../protocol/record/record-batch.ts'
import { type CutChunk, cutChunk } from '../objects/archive-chunks.ts'
import { getIndex } from '../objects/archive-index.ts'
import { readArchiveManifests } from '../objects/archive-manifests.ts'
import { BackupError, ifDamaged, unlessUnusable } from '../objects/backup-error.ts'
import { batchesOf, intactStart, type Range } from '../objects/batches.ts'
import { documentBytes, getObject, getPresent, replaceObject, sha256Of, sizeOf } from '../objects/objects.ts'
import { compare, type ComparedExtent, listOffsets } from './comparison.ts'
import { ArchiveError, archiveLimits, failureOf, type ArchiveIo } from './archive-io.ts'
import { type Candidate, chainOf, describeChunk, Outcomes } from '../objects/rebuilt-index.ts'
import type { ArchiveRequests, ArchiveResults } from './requests.ts'
import { findStart, readBatches } from './upload.ts'

type Request = ArchiveRequests['check']

export async function check (io: ArchiveIo, request: Request): Promise<ArchiveResults['check']> {
  const endMs = io.clock.monotonicMs() + archiveLimits.jobMs
  const losses: Array<readonly ArchiveLoss[]> = []
  const repaired: string[] = []
  let deletedEnd: number | undefined
  try {
    for await (const compared of compare(io.store, request)) {
      const left = compared.losses.length === 0
        ? []
        : await new ExtentRepair(io, request, compared.row).run(compared, deletedEnd ??= await recordedEnd(io, request))
      losses.push(left)
      for (const { name } of compared.losses) if (!left.some(loss => loss.name === name)) repaired.push(name)
      if (io.clock.monotonicMs() > endMs) break
    }
  } catch (error) {
    // An object that the store refuses to return must not hold up the newer extents. It fails the next job.
    if (losses.length === 0) throw error
  }
  return { losses, repaired }
}

/** Returns how far the store has noted the partition's messages as deleted. A follower may not know that yet. */
async function recordedEnd ({ store }: ArchiveIo, { folder }: Request): Promise<number> {
  const read = (only: string) => readArchiveManifests(store, '', only).catch(ifDamaged(() => []))
  const [[own], [all]] = await Promise.all([read(folder), read(folder.replace(/\d+\/$/, 'all/'))])
  return all?.ended?.end ?? own?.deletions.values().next().value?.at(-1)?.end ?? 0
}

/** A restore names its objects by words. It estimates the sizes of extents, and stores gaps for what it cannot find. */
const isUploaded = (random: string): boolean => /^[\da-f]+$/.test(random)
const refusal = (reason: string): BackupError => new BackupError('damaged', reason)

class ExtentRepair {
  readonly #io: ArchiveIo
  readonly #request: Request
  readonly #extent: ArchiveExtent
  readonly #random: string
  /** The extent's first offset that is not deleted. */
  readonly #start: number

  constructor (io: ArchiveIo, request: Request, extent: ArchiveExtent) {
    this.#io = io
    this.#request = request
    this.#extent = extent
    this.#random = partsOfName(extent.index)!.random
    this.#start = Math.max(extent.start, request.start)
  }

  /** Returns the losses that remain. */
  async run ({ chunks, losses }: ComparedExtent, deletedEnd: number): Promise<readonly ArchiveLoss[]> {
    if (deletedEnd > this.#start) {
      return losses.map(loss => ({
        ...loss,
        isDeleted: true,
        message: `${loss.message}, and the store has noted its deletion`
      }))
    }
    const left: ArchiveLoss[] = []
    for (const loss of losses) {
      const remains = ({ start, end }: Range, reason: string, isHole = false): void => {
        left.push({ ...loss, start, end, isHole, message: `${loss.message}, and ${reason}` })
      }
      try {
        const holes = chunks === undefined ? await this.#rebuildIndex() : await this.#uploadAgain(chunks, loss.name)
        for (const hole of holes) {
          remains(hole, `offsets ${hole.start} to ${hole.end - 1} are no longer on the disk`, true)
        }
      } catch (error) {
        const { problem, message } = failureOf(error)
        if (problem !== 'missing' && problem !== 'local') throw error
        remains(loss, `its repair has failed: ${message}`, chunks !== undefined)
      }
    }
    return left
  }

  /** Returns those of the chunk's offsets that this replica lacks. */
  async #uploadAgain (chunks: readonly ArchiveChunk[], name: string): Promise<Range[]> {
    const at = chunks.findIndex(chunk => chunk.name === name)
    const chunk = chunks[at]!
    const range = { start: Math.max(this.#start, chunk.start), end: chunk.end }
    const { localStart } = this.#request
    if (range.start < localStart) return [{ ...range, end: Math.min(range.end, localStart) }]
    const cut = await this.#cut(range)
    if (cut.start > chunk.start) {
      // The chunk's first messages are deleted, so a shorter one takes its place.
      const shorter = describeChunk((await this.#putChunk(cut)).name, cut.batches)
      await this.#putIndex([{ ...shorter, aborting: chunk.aborting }, ...chunks.slice(at + 1)])
    } else if (sha256Of([cut.batches]) === chunk.sha256) await this.#put(name, cut.batches)
    else throw refusal('the local files have other bytes')
    return []
  }

  /** Returns the offsets that neither a chunk nor this replica has. Only a complete index is stored. */
  async #rebuildIndex (): Promise<Range[]> {
    const [{ folder, localStart, allExtents }, extent] = [this.#request, this.#extent]
    // The first extent's first chunk may begin below it.
    const first = allExtents[0]!.start === extent.start ? 0 : extent.start
    const listed = await listOffsets(this.#io.store, folder, first, extent.end)
    let candidates: Candidate[] = listed.filter(({ isIndex, random, start, end }) =>
      !isIndex && end > extent.start &&
      (random === this.#random || (random !== 'lost' && start < localStart))
    )
    // Each further round follows a damaged chunk, or the uploads that fill the holes.
    for (let rounds = 2 * candidates.length + 2; rounds > 0; rounds--) {
      const { chain, holes } = chainOf(extent, this.#start, candidates)
      const lacking = holes.filter(({ start }) => start < localStart)
      if (lacking.length > 0) return lacking.map(({ start, end }) => ({ start, end: Math.min(end, localStart) }))
      for (const hole of holes) {
        for (let { start } = hole; start < hole.end; start = candidates.at(-1)!.end) {
          candidates.push(await this.#putChunk(await this.#cut({ ...hole, start }, archiveLimits.chunkBytes)))
        }
      }
      if (holes.length > 0) continue
      const damaged = await this.#index(chain, candidates)
      if (damaged === undefined) return []
      candidates = candidates.filter(({ name }) => name !== damaged.name)
    }
    throw refusal('the store keeps changing its chunks')
  }

  /** Stores the index of these chunks, or returns the first one that is damaged. */
  async #index (chain: readonly Candidate[], candidates: readonly Candidate[]): Promise<Candidate | undefined> {
    const [extent, outcomes] = [this.#extent, new Outcomes()]
    const chunks: ArchiveChunk[] = []
    for (const candidate of chain) {
      const read = await this.#read(candidate)
      if (read === undefined) return candidate
      // A data folder that was put back has used offsets again. Two logs that share a batch share the earlier ones too.
      for (const rival of candidate.random === this.#random ? [] : candidates) {
        const other = rival !== candidate && rival.end === candidate.end ? await this.#read(rival) : undefined
        if (Buffer.compare(read.last, (other ?? read).last) !== 0) {
          throw refusal(`${rival.name} has other messages than ${candidate.name}`)
        }
      }
      outcomes.add(batchesOf(read.batches))
      chunks.push({ ...read.chunk, aborting: outcomes.endChunk() })
    }
    const isSame = sizeOf(chunks) === extent.bytes &&
      Math.max(...chunks.map(chunk => chunk.maxTimestamp)) === extent.maxTimestamp
    if (!isSame && this.#start === extent.start && isUploaded(this.#random)) {
      throw refusal('the chunks do not match their row')
    }
    for await (const batches of outcomes.areKnown ? [] : this.#laterBatches()) {
      outcomes.add(batches)
      if (outcomes.areKnown) break
    }
    if (!outcomes.areKnown) throw refusal('the end of one of its transactions is unknown')
    await this.#putIndex(chunks)
    return undefined
  }

  async #read ({ name }: Candidate) {
    return await getPresent(this.#io.store, this.#request.folder + name).then(batches => {
      return { batches, chunk: describeChunk(name, batches), last: batches.subarray(intactStart(batches).lastAt) }
    }).catch(unlessUnusable)
  }

  /** Yields the committed batches after the extent. It ends at a hole, which may hide a transaction's marker. */
  async *#laterBatches (): AsyncGenerator<Iterable<Uint8Array>> {
    const [{ store }, { folder, allExtents, localStart, segments }] = [this.#io, this.#request]
    let end: number = this.#extent.end
    const within = (batches: Uint8Array, limit = Infinity) =>
      batchesOf(batches).filter(batch => baseOffsetOf(batch, 0) >= end && baseOffsetOf(batch, 0) < limit)
    for (const extent of allExtents) {
      if (extent.end <= end || end >= localStart) continue
      for (const chunk of (await getIndex(store, folder, extent.index)).chunks) {
        if (end >= localStart) break
        if (chunk.start > end || partsOfName(chunk.name)?.random === 'lost') return
        yield within(await getObject(store, { ...chunk, name: folder + chunk.name }))
        end = chunk.end
      }
    }
    if (end < localStart) return
    for await (const batches of this.#readLog(end)) yield within(batches, segments.at(-1)!.end)
  }

  async *#readLog (start: number): AsyncGenerator<Uint8Array> {
    const { directory, segments, terms } = this.#request
    for (const segment of segments.filter(({ end }) => end > start)) {
      let { position, base: offset } = await findStart(this.#io, directory, segment, start as Offset)
      const file = await this.#io.disk.open(segmentPath(directory, segment.base, 'log'), 'read')
      try {
        while (offset < segment.end) {
          const read = await readBatches(file, position, archiveLimits.chunkBytes >> 3, segment.size - position, terms)
          if (read?.start !== offset) throw new ArchiveError('local', `${file.path} is damaged at offset ${offset}`)
          yield read.batches
          position += read.batches.length
          offset = read.end
        }
      } finally {
        await file.close()
      }
    }
  }

  async #cut (range: Range, bytesMax?: number): Promise<CutChunk> {
    const { folder, allExtents, start, localStart } = this.#request
    // With the local messages, an old copy would pass for the store, although it lacks some that have left the disk.
    if (localStart > Math.max(start, allExtents[0]!.start)) {
      await this.#io.checkLatest?.(folder, allExtents.at(-1)!, localStart)
    }
    const cut = await cutChunk(this.#readLog(range.start), range, bytesMax)
    if (cut === undefined) throw refusal(`no local batch ends at offset ${range.end}`)
    return cut
  }

  async #putChunk ({ start, end, batches }: CutChunk): Promise<Candidate> {
    const name = objectName(start, end, this.#random, 'log')
    await this.#put(name, batches)
    return { name, ...partsOfName(name)! }
  }

  async #putIndex (chunks: readonly ArchiveChunk[]): Promise<void> {
    await this.#put(this.#extent.index, documentBytes({ row: this.#extent, chunks }))
  }

  async #put (name: string, bytes: Uint8Array): Promise<void> {
    await replaceObject(this.#io.store, this.#request.folder + name, bytes).catch(ifDamaged(({ message }) => {
      throw new ArchiveError('unverified', message)
    }))
  }
}
