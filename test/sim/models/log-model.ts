/**
 * One log under leaders of any history: appended to, cut, filled again with older or newer terms, rolled, deleted from,
 * on a disk whose syncs fail; killed, without power, or closed, and opened again. After each step the log must say what
 * a plain list of its batches says: the terms, the batches themselves, and what their owner derives from snapshot and
 * replay.
 *
 * In the last steps batches have keys, and the log is compacted. A round may be ended by a kill or a power loss at any
 * step of any of its swaps. A batch may then be missing from the files only if a later one has its key, and a marker
 * only if it lies below all snapshots.
 */
import { basename } from 'node:path'
import { inspect } from 'node:util'
import type { Offset, Term } from '../../../src/base/ids.ts'
import { seededRandom } from '../../../src/base/prng.ts'
import { BlockPool } from '../../../src/storage/log/writing/block-pool.ts'
import type { FlushMode, LogReplay } from '../../../src/storage/log/log.ts'
import { offsetOfName, segmentPath } from '../../../src/storage/log/segments/segment.ts'
import { isGap } from '../../../src/protocol/record/gap-batch.ts'
import {
  baseOffsetOf,
  batchBytesOf,
  leaderEpochOf,
  nextOffsetOf,
  validateStoredBatch
} from '../../../src/protocol/record/record-batch.ts'
import { buildBatch } from '../../../src/protocol/record/records.ts'
import { markerBatch } from '../../../src/protocol/record/transaction-marker.ts'
import { FaultyDisk } from '../../storage/disk/faulty-disk.ts'
import { LogHost, splitBatches } from '../../storage/log/kit.ts'
import { Draws } from './draws.ts'

interface Entry {
  readonly base: number
  /** Exclusive. */
  readonly end: number
  readonly term: number
  /** The letter that fills its records. */
  readonly fill: string
  /** The key of its records. Undefined if they have none. */
  readonly key: string | undefined
  readonly isMarker?: boolean
}

const directory = '/data/topics/t-0'
const steps = 60
const compactedSteps = 40
/** A swap of two inputs changes names and syncs about this often. */
const swapOperations = 16

function fillOf (bytes: Uint8Array, at: number): string {
  return String.fromCharCode(bytes[at + batchBytesOf(bytes, at) - 2]!)
}

class LogModel {
  readonly #draws: Draws
  readonly #config
  #disk: FaultyDisk
  #host!: LogHost
  #boot = 1
  #entries: Entry[] = []
  #written = 0
  #nowMs = 0
  #compacts = false
  /** Exclusive: a loss of power takes nothing below. */
  #synced = 0
  /** By base offset, what the owner knows after the log was opened. */
  #derived = new Map<number, string>()
  readonly deeds: string[] = []

  constructor (seed: number) {
    const draws = this.#draws = new Draws(seed)
    this.#disk = new FaultyDisk({ random: seededRandom(seed + 1e6), keepsFailedExtents: true })
    this.#config = {
      segmentBytesMax: draws.pick([200, 400, 1500]),
      indexIntervalBytes: draws.pick([64, 300]),
      flush: draws.pick<FlushMode>(['always', 'always', 'interval', 'os']),
      flushIntervalMs: 1
    }
  }

  async run (): Promise<string | undefined> {
    await this.#open()
    for (let i = 0; i < steps + compactedSteps; i++) {
      this.#compacts = i >= steps
      if (this.#compacts && this.#draws.once(2)) await (this.#draws.once(3) ? this.#compact() : this.#append())
      else await this.#step()
      const problem = this.#problem()
      if (problem !== undefined) return problem
    }
    return undefined
  }

  // ---- what the log should say

  get #end (): number {
    return this.#entries.at(-1)?.end ?? this.#host.log.firstOffset
  }

  /** Everything at and after `end` is gone. */
  #cutTo (end: number): void {
    this.#entries = this.#entries.filter(entry => entry.end <= end)
    this.#synced = Math.min(this.#synced, end)
  }

  #problem (): string | undefined {
    const { log } = this.#host
    if (log.rejection !== undefined) {
      return `the disk is well, and the log takes nothing: ${log.rejection}, ${String(log.failure)}`
    }
    if (log.logEndOffset !== this.#end) return `the log ends at ${log.logEndOffset}, not at ${this.#end}`
    const last = this.#entries.at(-1)
    if (last !== undefined && log.lastTerm !== last.term) return `the newest term is ${log.lastTerm}, not ${last.term}`
    for (const { base, end, term } of this.#entries) {
      // Raft asks for the term just before the first batch too.
      for (const at of [base, end - 1]) {
        if (at >= log.firstOffset - 1 && log.termAt(at as Offset) !== term) {
          return `offset ${at} has term ${log.termAt(at as Offset)}, not ${term}`
        }
      }
      const known = log.epochEndOffset(term as Term)
      const termEnd = this.#entries.findLast(entry => entry.term === term)!.end
      if (termEnd > log.firstOffset && (known?.term !== term || known.endOffset !== termEnd)) {
        return `term ${term} ends at ${known?.endOffset}, not at ${termEnd}`
      }
    }
    const batches = this.#batches()
    const wanted = this.#entries.filter(({ base }) => base >= log.firstOffset).map(({ base, term, fill }) =>
      `${base}:${term}${fill}`
    ).join(' ')
    return batches === wanted ? undefined : `the files hold ${batches}, not ${wanted}`
  }

  /** What the files hold. */
  #batches (): string {
    const found: string[] = []
    for (const { base, writtenSize } of this.#host.log.segments) {
      if (writtenSize === 0) continue
      const bytes = this.#disk.peek(segmentPath(directory, base, 'log'))
      for (let at = 0; at < writtenSize; at += batchBytesOf(bytes, at)) {
        if (validateStoredBatch(bytes, at, writtenSize) !== 0) {
          return `${found.join(' ')} and no sound batch at ${at} of segment ${base}`
        }
        const term = leaderEpochOf(bytes, at)
        for (const { base, fill } of this.#entriesOf(bytes, at)) found.push(`${base}:${term}${fill}`)
      }
    }
    return found.join(' ')
  }

  /** Returns the entries that a stored batch stands for. A gap stands only for those that may be removed. */
  #entriesOf (bytes: Uint8Array, at: number): ReadonlyArray<Pick<Entry, 'base' | 'fill'>> {
    const [base, end] = [baseOffsetOf(bytes, at), nextOffsetOf(bytes, at)]
    if (!isGap(bytes, at)) return [{ base, fill: fillOf(bytes, at) }]
    const { logStartOffset, highWatermark } = this.#host.log
    const snapshots = [...this.#disk.sizes.keys()].flatMap(path => offsetOfName(basename(path), 'snapshot') ?? [])
    const mayGo = (entry: Entry): boolean =>
      entry.isMarker === true
        ? snapshots.every(offset => entry.base < offset)
        : entry.end <= logStartOffset || this.#isSuperseded(entry, highWatermark)
    return this.#entries.filter(entry => entry.base >= base && entry.end <= end)
      .map(entry => mayGo(entry) ? entry : { ...entry, fill: ' (removed)' })
  }

  #isSuperseded ({ base, key }: Entry, end: number): boolean {
    return key !== undefined && this.#entries.some(later => later.key === key && later.base > base && later.end <= end)
  }

  // ---- what happens to it

  async #step (): Promise<void> {
    const { log } = this.#host
    const kind = this.#draws.below(14)
    if (kind < 4) await this.#append()
    else if (kind < 7) await this.#truncate()
    else if (kind === 7) this.#commit()
    else if (kind === 8) await this.#checkpoint()
    else if (kind === 9) {
      if (log.highWatermark === log.logStartOffset) return
      this.#did(`delete ${log.highWatermark}`)
      log.deleteBefore(log.highWatermark, this.#host)
      await this.#host.waitFor('start-moved')
    } else if (kind === 10) await this.#roll()
    else if (kind === 11) await this.#sync()
    else await this.#restart()
  }

  #did (deed: string): void {
    this.deeds.push(deed)
  }

  /** A new leader may bring entries of older terms than those that were cut. */
  async #append (): Promise<void> {
    const draws = this.#draws
    const term = Math.max(this.#host.log.lastTerm, 1) + (draws.once(2.5) ? 1 + draws.below(3) : 0)
    for (let count = 1 + draws.below(3); count > 0; count--) {
      const records = 1 + draws.below(3)
      const fill = String.fromCharCode(97 + this.#written++ % 26)
      const value = fill.repeat(10 + draws.below(60))
      const key = this.#compacts ? draws.pick(['a', 'b', 'c']) : undefined
      const batch = buildBatch({ records: Array(records).fill({ key, value }), timestamp: 1000 })
      const base = this.#host.append(batch, term)
      this.#entries.push({ base, end: base + records, term, fill, key })
    }
    if (this.#compacts && draws.once(3)) {
      const batch = markerBatch({ producerId: 1, epoch: 0, number: 1, isCommit: true, coordinatorTerm: 1 }, 1000)
      const base = this.#host.append(batch, term)
      this.#entries.push({ base, end: base + 1, term, fill: fillOf(batch, 0), key: undefined, isMarker: true })
    }
    this.#did(`append to ${this.#end} in term ${term}`)
    this.#host.log.flush(this.#host)
    // What is on its way when the process ends may be there afterwards.
    if (draws.once(20)) return await this.#restart()
    if (draws.once(10)) this.#failSync()
    await this.#rest()
    this.#disk.fault = undefined
  }

  /** The next sync of a segment fails. */
  #failSync (): void {
    this.#did('the next sync fails')
    this.#disk.fault = (operation, path) => {
      if (operation !== 'sync' || !path.endsWith('.log')) return undefined
      this.#disk.fault = undefined
      return 'EIO'
    }
  }

  /** Lets the log do what it has to, until it takes appends again and everything is as durable as it promises. */
  async #rest (): Promise<void> {
    const host = this.#host
    const { log } = host
    const kept = log.durableEndOffset
    await host.rest()
    // Only maintenance notices that the sync of a closed segment has failed.
    if (this.#config.flush === 'os') log.maintain(0, host)
    await host.rest()
    if (log.rejection === 'sync-failed') {
      // After several failures in a row, the log pauses for up to ten seconds.
      log.maintain(this.#nowMs, host)
      log.maintain(this.#nowMs += 10_000, host)
      await host.rest()
    }
    if (log.rejection === 'broken') return await this.#restart(this.#draws.pick(['close', 'close', 'kill', 'crash']))
    if (log.logEndOffset < kept) throw new Error(`the log is cut to ${log.logEndOffset}, and ${kept} was durable`)
    this.#cutTo(host.log.logEndOffset)
    if (this.#config.flush === 'always') this.#synced = host.log.durableEndOffset
  }

  async #truncate (): Promise<void> {
    const { log } = this.#host
    const places = [log.firstOffset, ...this.#entries.map(({ end }) => end)].filter(at =>
      at >= log.highWatermark && at >= log.firstOffset && at < this.#end
    )
    if (places.length === 0) return
    const end = this.#draws.pick(places)
    this.#did(`cut ${end}`)
    log.truncate(end as Offset, this.#host)
    await this.#host.waitFor('truncated')
    this.#cutTo(end)
  }

  #commit (): void {
    const { log } = this.#host
    const ends = this.#entries.map(({ end }) => end).filter(end => end > log.highWatermark && end <= this.#synced)
    if (ends.length === 0) return
    log.advanceHighWatermark(ends[this.#draws.below(Math.min(2, ends.length))]! as Offset)
    this.#did(`commit ${log.highWatermark}`)
  }

  async #checkpoint (): Promise<void> {
    const { log } = this.#host
    const offset = log.highWatermark
    this.#did('checkpoint')
    log.checkpoint(this.#host, this.#draws.once(2) ? undefined : { offset, bytes: this.#statesBelow(offset) })
    if (!this.#draws.once(4)) await this.#jobsDone()
  }

  async #roll (): Promise<void> {
    const { log } = this.#host
    this.#did('roll')
    log.configure({ ...log.config, segmentMs: 0 })
    log.applyRetention(1e12, this.#host, 0)
    log.configure({ ...log.config, segmentMs: 1e15 })
    await this.#jobsDone()
  }

  /** The sync that comes by time. */
  async #sync (): Promise<void> {
    const { log } = this.#host
    if (this.#config.flush !== 'interval') return
    const end = log.durableEndOffset
    this.#did(`sync ${end}`)
    const fails = this.#draws.once(3)
    if (fails) this.#failSync()
    log.maintain(this.#nowMs += 1000, this.#host)
    await this.#jobsDone()
    await this.#rest()
    if (!fails) this.#synced = end
    this.#disk.fault = undefined
  }

  /** The disk of a walk takes no time: what was begun is over when the event loop has come round. */
  async #jobsDone (): Promise<void> {
    this.#host.drain()
    await new Promise(resolve => setImmediate(resolve))
    this.#host.drain()
  }

  /** Runs a round over all that is written. Most rounds are interrupted. */
  async #compact (): Promise<void> {
    const host = this.#host
    const { log } = host
    await this.#jobsDone()
    log.advanceHighWatermark(log.durableEndOffset)
    const cleanTo = log.highWatermark
    const round = { cleanTo, limit: cleanTo, purgeBelow: cleanTo, filed: [], producers: new Map(), expires: false }
    if (!log.compaction.start({ ...round, freeBytesMin: 0 }, host)) return
    this.#did(`compact to ${cleanTo}`)
    const isHalted = this.#haltInSwap(this.#draws.below(3 * swapOperations))
    while (log.compaction.isRunning && !isHalted()) await this.#jobsDone()
    this.#disk.fault = undefined
    if (isHalted()) {
      // The round began with a sync.
      this.#synced = cleanTo
      return await this.#restart(this.#draws.pick(['crash', 'crash', 'kill']), true)
    }
    const { outcome, cleaned: { cleanEnd } } = log.compaction
    if (outcome?.state !== 'done') throw new Error(`the round ends with ${inspect(outcome)}`)
    const left = log.segments.filter(({ base }) => base < cleanEnd)
      .flatMap(({ base, size }) => splitBatches(this.#disk.peek(segmentPath(directory, base, 'log')).subarray(0, size)))
      .find(({ base, bytes }) =>
        !isGap(bytes, 0) && this.#isSuperseded(this.#entries.find(entry => entry.base === base)!, cleanEnd)
      )
    if (left !== undefined) {
      throw new Error(`the log is clean up to ${cleanEnd}, and keeps the old batch at ${left.base}`)
    }
  }

  /** Stops the disk after so many syncs and changes of names, counted from the sync of the first copy. */
  #haltInSwap (operations: number): () => boolean {
    const disk = this.#disk
    let count = 0
    disk.fault = (operation, path) => {
      const counts = count > 0 ? ['sync', 'rename', 'remove', 'sync-folder'].includes(operation) : operation === 'sync'
      if (!counts || (count === 0 && !path.endsWith('.log.new')) || count++ < operations) return undefined
      this.#did(`halt before ${operation} ${basename(path)}`)
      disk.dead = true
      return 'EIO'
    }
    return () => disk.dead
  }

  /** @param isInSwap  whether a power loss may keep any of the unsynced changes of names, not only the first ones */
  async #restart (how = this.#draws.pick(['kill', 'crash', 'close']), isInSwap = false): Promise<void> {
    const { log } = this.#host
    const kept = how === 'crash' ? this.#synced : log.durableEndOffset
    this.#did(how)
    this.#disk.fault = undefined
    if (how === 'close') {
      await log.close(this.#draws.once(3) || log.unflushedBytes > 0 ? undefined : this.#statesBelow(Infinity))
    } else this.#disk = how === 'kill' ? this.#disk.kill() : this.#disk.crash(isInSwap)
    if (how === 'crash') this.#boot++
    await this.#open()
    const end = this.#host.log.logEndOffset
    if (end < kept) throw new Error(`the log ends at ${end}, and ${kept} was durable`)
    this.#cutTo(end)
    this.#synced = end
    const wanted = this.#entries.filter(({ base }) => base >= this.#host.log.firstOffset).map(({ base, fill }) =>
      `${base}${fill}`
    ).join(' ')
    const derived = [...this.#derived].filter(([base]) => base >= this.#host.log.firstOffset).sort(([a], [b]) => a - b)
      .map(([base, fill]) => `${base}${fill}`).join(' ')
    if (derived !== wanted) throw new Error(`the owner derives ${derived}, and the log holds ${wanted}`)
  }

  // ---- the owner

  #statesBelow (end: number): Uint8Array {
    return Buffer.from(
      JSON.stringify(this.#entries.filter(entry => entry.end <= end).map(({ base, fill }) => [base, fill]))
    )
  }

  async #open (): Promise<void> {
    this.#derived = new Map()
    const replay: LogReplay = {
      snapshot: bytes => {
        this.#derived = new Map(JSON.parse(Buffer.from(bytes).toString()) as Array<[number, string]>)
      },
      batch: bytes => {
        if (!isGap(bytes, 0)) this.#derived.set(baseOffsetOf(bytes, 0), fillOf(bytes, 0))
        else {
          const [from, to] = [baseOffsetOf(bytes, 0), nextOffsetOf(bytes, 0)]
          for (const { base, fill } of this.#entries) if (base >= from && base < to) this.#derived.set(base, fill)
        }
      }
    }
    this.#host = await LogHost.open({
      directory,
      disk: this.#disk,
      config: this.#config,
      pool: new BlockPool(65536, 4096),
      bootId: `boot ${this.#boot}`,
      replay
    })
  }
}

/** @returns what is wrong, and the last deeds before it; undefined: nothing */
export async function runLogModel (seed: number): Promise<string | undefined> {
  const model = new LogModel(seed)
  const problem = await model.run().catch((error: unknown) => String((error as Error).stack ?? error))
  return problem === undefined ? undefined : `${problem}\n    after ${model.deeds.slice(-12).join('; ')}`
}
