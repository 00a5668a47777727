/** Proves how far another copy of a log has the history of the chosen one. See docs/internals/assembly.md. */
import { isGap } from '../../record/gap-batch.ts'
import { crcOf, isControl, leaderEpochOf, maxTimestampOf, nextOffsetOf } from '../../record/record-batch.ts'
import { batchesOf } from '../batches.ts'
import type { Chunk, PartitionCopy } from '../manifest.ts'
import type { CheckedReader } from './checked-reader.ts'
import { type HeldLog, overlap, piecesOf } from './holdings.ts'

/** Copies arrive in the order of their age, so a proof leads through one of the last few. */
const relativesMax = 4

export class History {
  readonly #reader: CheckedReader
  /** The chosen copy and some relatives, each of which agrees with it below `end`. */
  readonly #proven: Array<{ readonly log: HeldLog, readonly end: number }>

  constructor (reader: CheckedReader, chosen: HeldLog) {
    this.#reader = reader
    this.#proven = [{ log: chosen, end: chosen.copy.end }]
  }

  /**
   * Returns an offset below which `other` agrees with the chosen copy.
   * @param start  the result matters only above this offset
   * @param mayDownload  whether it is worth comparing batches
   */
  async commonEnd (other: HeldLog, start: number, mayDownload: boolean): Promise<number> {
    let common = Math.max(start, ...this.#proven.map(({ log, end }) => Math.min(end, recordedEnd(log, other))))
    for (const { log, end } of mayDownload ? this.#proven : []) {
      if (common < end) common = Math.min(end, await this.#sharedEnd(log, other, common))
    }
    if (common === start) return 0
    if (this.#proven.push({ log: other, end: common }) > 1 + relativesMax) this.#proven.splice(1, 1)
    return common
  }

  /** Returns the end of the last batch that both copies have, but at least `start`. */
  async #sharedEnd (one: HeldLog, other: HeldLog, start: number): Promise<number> {
    const [a, b] = [one.copy, other.copy]
    const arePeers = one.source.kind === 'survivor' && other.source.kind === 'survivor'
    for (const ofA of a.chunks.filter(({ end }) => end > start).reverse()) {
      for (const ofB of b.chunks.filter(chunk => chunk.end > start && overlap(chunk, ofA)).reverse()) {
        const end = await this.#reader.once(
          `${ofA.name} ${a.end === ofA.end} ${ofB.name} ${b.end === ofB.end} ${arePeers}`,
          async () => {
            const own = await this.#fingerprints(a, ofA, arePeers)
            const others = await this.#fingerprints(b, ofB, arePeers)
            return [...own.keys()].findLast(end => own.get(end) === others.get(end)) ?? 0
          }
        )
        if (end > start) return end
      }
    }
    return start
  }

  /** Returns the term and CRC of a chunk's batches by their ends. */
  async #fingerprints ({ end, lastTerm, lastCrc }: PartitionCopy, chunk: Chunk, arePeers: boolean) {
    const found = new Map<number, string>()
    for (const batch of batchesOf(await this.#reader.read(chunk) ?? new Uint8Array(0))) {
      // A batch without a time can be the same before and after a rollback, which never separates two survivors.
      if (arePeers ? isGap(batch, 0) : isControl(batch, 0) && maxTimestampOf(batch, 0) <= 0) continue
      found.set(nextOffsetOf(batch, 0), `${leaderEpochOf(batch, 0)} ${crcOf(batch, 0)}`)
    }
    if (found.size === 0 && chunk.end === end && lastCrc !== undefined) found.set(end, `${lastTerm} ${lastCrc}`)
    return found
  }
}

/** Returns how far two copies agree according to their manifests alone. */
function recordedEnd (a: HeldLog, b: HeldLog): number {
  const hashes = new Set(a.copy.chunks.map(({ sha256 }) => sha256))
  const shared = piecesOf(b, { start: 0, end: b.copy.end }).findLast(({ chunk }) => hashes.has(chunk.sha256))
  const ends = ancestorsOf(a).flatMap(one =>
    ancestorsOf(b).map(other => one.backup === other.backup ? Math.min(one.end, other.end) : 0)
  )
  return Math.max(shared?.end ?? 0, ...ends)
}

function ancestorsOf ({ source, copy: { end, extended } }: HeldLog) {
  return [source.kind === 'backup' ? { backup: source.name, end } : [], extended ?? []].flat()
}
