/**
 * What aborted transactions left in a log that is rolled, cut, deleted from, killed, without power, or closed, while it
 * goes from memory into files beside closed segments, which may be lost or damaged: readers of committed messages must
 * get what a plain list of the log says.
 */
import { fileAborted, filingLimits } from '../../../src/actors/partition/transactions/aborted-filing.ts'
import { PartitionState } from '../../../src/actors/partition/partition-state.ts'
import type { Offset } from '../../../src/base/ids.ts'
import { seededRandom } from '../../../src/base/prng.ts'
import { BlockPool } from '../../../src/storage/log/writing/block-pool.ts'
import type { FlushMode, LogReplay } from '../../../src/storage/log/log.ts'
import { SegmentReader } from '../../../src/storage/log/reading/segment-reader.ts'
import { stamp } from '../../../src/protocol/record/record-batch.ts'
import { buildBatch } from '../../../src/protocol/record/records.ts'
import { isMarker, markerBatch, markerOf } from '../../../src/protocol/record/transaction-marker.ts'
import { FaultyDisk } from '../../storage/disk/faulty-disk.ts'
import { batchOf, LogHost, readPlan, splitBatches } from '../../storage/log/kit.ts'
import { Draws } from './draws.ts'

interface Entry {
  readonly base: number
  /** Exclusive. */
  readonly end: number
  /** -1: it belongs to no transaction. */
  readonly producerId: number
  readonly marker: 'commit' | 'abort' | undefined
}

const directory = '/data/topics/t-0'
const steps = 80
const producers = 4

class AbortedFilesModel {
  readonly #draws: Draws
  readonly #config
  #disk: FaultyDisk
  #reader!: SegmentReader
  #host!: LogHost
  #state = new PartitionState()
  #boot = 1
  #nowMs = 0
  #entries: Entry[] = []
  #number = 0
  /** Waits until it is committed. */
  #snapshot: { readonly offset: Offset, readonly bytes: Uint8Array } | undefined
  readonly deeds: string[] = []

  constructor (seed: number) {
    const draws = this.#draws = new Draws(seed)
    this.#disk = new FaultyDisk({ random: seededRandom(seed + 1e6) })
    this.#config = {
      segmentBytesMax: draws.pick([300, 700, 3000]),
      indexIntervalBytes: draws.pick([64, 300]),
      flush: draws.pick<FlushMode>(['always', 'interval', 'os']),
      flushIntervalMs: 1
    }
  }

  async run (): Promise<string | undefined> {
    await this.#open()
    for (let i = 0; i < steps; i++) {
      await this.#step()
      if (this.#state.isOutdated) await this.#restart('outdated')
      const problem = await this.#problem()
      if (problem !== undefined) return problem
    }
    return undefined
  }

  // ---- what readers should get

  /** Exclusive: committed, and durable. */
  get #settled (): number {
    const { log } = this.#host
    return Math.min(log.highWatermark, log.durableEndOffset)
  }

  async #problem (): Promise<string | undefined> {
    const { log } = this.#host
    const { transactions } = this.#state
    const settledEnd = transactions?.settledEnd ?? 0
    const isFor = new Map<Entry, boolean>()
    const open = new Map<number, Entry[]>()
    let unsettled = Infinity
    for (const entry of this.#entries) {
      const { producerId, marker, base } = entry
      isFor.set(entry, producerId < 0 || marker === 'commit')
      if (producerId < 0) continue
      const mine = [...open.get(producerId) ?? [], entry]
      open.set(producerId, mine)
      if (marker === undefined) continue
      for (const one of mine) isFor.set(one, marker === 'commit')
      if (base >= settledEnd && (marker === 'abort' || mine.length > 1)) unsettled = Math.min(unsettled, mine[0]!.base)
      open.delete(producerId)
    }
    const lastStableOffset = Math.min(this.#settled, unsettled, ...[...open.values()].map(([first]) => first!.base))
    const found = transactions?.lastStableOffset(this.#settled) ?? this.#settled
    if (found !== lastStableOffset) return `the stable end is ${lastStableOffset}, and counts as ${found}`
    if (lastStableOffset <= log.logStartOffset) return undefined
    const from = log.logStartOffset + this.#draws.below(lastStableOffset - log.logStartOffset)
    const wanted = this.#entries.filter(entry =>
      isFor.get(entry) === true && entry.end > from && entry.end <= lastStableOffset
    )
    const seen = await this.#read(from, lastStableOffset)
    const bases = wanted.map(({ base }) => base).join(' ')
    return seen === bases ? undefined : `from ${from} to ${lastStableOffset} readers get ${seen}, not ${bases}`
  }

  async #read (from: number, end: number): Promise<string> {
    const { log } = this.#host
    const seen: number[] = []
    const [rangesMax, bytesMax] = [1 + this.#draws.below(4), this.#draws.pick([1, 400, 1 << 20])]
    for (let offset = from; offset < end;) {
      const known = this.#state.transactions?.abortedIn(offset, end, rangesMax) ?? { ranges: [], end }
      const plan = log.read(offset as Offset, bytesMax, known.end as Offset, known.ranges)!
      const batches = splitBatches(plan.memory?.slice() ?? await readPlan(this.#reader, directory, plan, bytesMax))
      const next = batches.at(-1)?.next ?? 0
      if (next <= offset) return `${seen.join(' ')} and no way on from ${offset}`
      // A read that passes only aborted batches returns a marker that is not in the log, where numbers begin at 1.
      for (const { base, bytes } of batches) if (!isMarker(bytes, 0) || markerOf(bytes).number > 0) seen.push(base)
      offset = next
    }
    return seen.join(' ')
  }

  // ---- what happens to the log

  async #step (): Promise<void> {
    const kind = this.#draws.below(21)
    if (kind < 6) await this.#append()
    else if (kind < 9) this.#commit()
    else if (kind < 13) await this.#file()
    else if (kind < 14) await this.#truncate()
    else if (kind < 15) await this.#delete()
    else if (kind < 16) await this.#damage()
    else if (kind < 18) await this.#save()
    else if (kind < 19) await this.#sync()
    else await this.#restart(this.#draws.pick(['kill', 'crash', 'close']))
  }

  async #append (): Promise<void> {
    const draws = this.#draws
    for (let count = 1 + draws.below(4); count > 0; count--) {
      const producerId = draws.once(6) ? -1 : draws.below(producers)
      const marker = producerId < 0 || draws.once(2) ? undefined : draws.pick(['abort', 'abort', 'commit'] as const)
      const batch = producerId < 0
        ? batchOf(1, 20)
        : marker === undefined
        ? buildBatch({
          attributes: 0x10,
          producerId,
          producerEpoch: 0,
          baseSequence: 0,
          records: Array.from({ length: 1 + draws.below(3) }, () => ({ value: 'x'.repeat(draws.below(60)) }))
        })
        : markerBatch({
          producerId,
          epoch: 0,
          number: ++this.#number,
          isCommit: marker === 'commit',
          coordinatorTerm: 1
        }, 1000)
      const base = this.#host.append(batch)
      stamp(batch, 0, base, 1)
      this.#state.apply(batch)
      this.#entries.push({ base, end: this.#host.log.logEndOffset, producerId, marker })
      this.deeds.push(`${base} ${marker ?? 'batch'} of ${producerId}`)
    }
    this.#host.log.flush(this.#host)
    await this.#host.settle(() => this.#host.log.durableEndOffset === this.#host.log.logEndOffset)
    this.#state.transactions?.settle(this.#settled)
  }

  #commit (): void {
    const { log } = this.#host
    const ends = this.#entries.map(({ end }) => end).filter(end => end > log.highWatermark)
    if (ends.length === 0) return
    log.advanceHighWatermark(this.#draws.once(2) ? ends.at(-1) as Offset : this.#draws.pick(ends) as Offset)
    this.#state.transactions?.settle(this.#settled)
    this.deeds.push(`commit ${log.highWatermark}`)
  }

  /** What the partition does each second. The disk may be full, or slower than what comes next. */
  async #file (): Promise<void> {
    const { transactions } = this.#state
    if (transactions === undefined) return
    const isFull = this.#draws.once(6)
    if (isFull) {
      this.#disk.fault = (operation, path) => operation === 'write' && path.includes('.aborted') ? 'ENOSPC' : undefined
    }
    fileAborted(transactions, this.#host.log, this.#host)
    this.deeds.push(`file up to ${transactions.filedEnd}${isFull ? ', on a full disk' : ''}`)
    if (!isFull && this.#draws.once(3)) return this.#host.drain()
    await this.#jobsDone()
    this.#disk.fault = undefined
  }

  async #jobsDone (): Promise<void> {
    await this.#host.settle(() => !this.#host.log.isWorking)
  }

  /** What was committed may be lost, too, if the broker does not know that it was. */
  async #truncate (): Promise<void> {
    const { log } = this.#host
    const places = this.#entries.map(({ base }) => base).filter(base =>
      base >= log.highWatermark && base >= log.logStartOffset
    )
    if (places.length === 0) return
    const end = this.#draws.pick(places) as Offset
    this.deeds.push(`cut ${end}`)
    log.truncate(end, this.#host)
    await this.#host.waitFor('truncated')
    this.#state.truncate(end)
    this.#cutTo(end)
  }

  #cutTo (end: number): void {
    this.#entries = this.#entries.filter(entry => entry.end <= end)
    this.#snapshot = undefined
  }

  async #delete (): Promise<void> {
    const { log } = this.#host
    const ends = this.#entries.map(({ end }) => end).filter(end =>
      end > log.logStartOffset && end <= log.snapshotOffset
    )
    if (ends.length === 0) return
    const end = this.#draws.pick(ends) as Offset
    this.deeds.push(`delete before ${end}`)
    log.deleteBefore(end, this.#host)
    await this.#host.waitFor('start-moved')
    this.#state.transactions?.forgetBefore(log.logStartOffset)
  }

  /** A file is gone, or its end is; and nobody has it in memory. */
  async #damage (): Promise<void> {
    const names = (await this.#disk.list(directory)).filter(name => name.endsWith('.aborted'))
    if (names.length === 0) return
    const path = `${directory}/${this.#draws.pick(names)}`
    this.deeds.push(`damage ${path}`)
    if (this.#draws.once(2)) await this.#disk.remove(path)
    else {
      const file = await this.#disk.open(path, 'write')
      await file.truncate(this.#draws.below(60))
      await file.close()
    }
    this.#reader = new SegmentReader({ disk: this.#disk })
  }

  async #save (): Promise<void> {
    const { log } = this.#host
    this.#snapshot ??= { offset: log.logEndOffset, bytes: this.#state.snapshot() }
    if (this.#snapshot.offset > this.#settled) return
    this.deeds.push(`save the state of ${this.#snapshot.offset}`)
    log.checkpoint(this.#host, this.#snapshot)
    this.#snapshot = undefined
    await this.#jobsDone()
    if (!this.#draws.once(3)) return
    // A power loss may keep the snapshot without the high watermark, so that a truncation reaches settled markers.
    await this.#restart('crash')
    await this.#truncate()
  }

  /** The sync that comes by time. One that fails may take back what readers were shown. */
  async #sync (): Promise<void> {
    const { log } = this.#host
    if (this.#config.flush !== 'interval') return
    if (this.#draws.once(2)) {
      this.#disk.fault = (operation, path) => operation === 'sync' && path.endsWith('.log') ? 'EIO' : undefined
    }
    log.maintain(this.#nowMs += 1000, this.#host)
    await this.#jobsDone()
    this.#disk.fault = undefined
    this.deeds.push(`synced, up to ${log.logEndOffset}`)
    if (log.rejection !== 'broken') return
    this.#disk.dropFailedPages()
    await this.#restart('kill')
  }

  /** @param how  outdated: the partition begins anew, as its log has lost the end of transactions */
  async #restart (how: 'kill' | 'crash' | 'close' | 'outdated'): Promise<void> {
    const { log } = this.#host
    this.deeds.push(how)
    if (how === 'close' || how === 'outdated') {
      await log.close(how === 'close' && this.#draws.once(2) ? this.#state.snapshot() : undefined)
    } else {
      this.#disk = this.#disk[how]()
      if (how === 'crash') this.#boot++
    }
    await this.#open(how === 'close' || how === 'outdated')
    this.#cutTo(this.#host.log.logEndOffset)
    this.#state.transactions?.settle(this.#settled)
  }

  async #open (sameProcess = false): Promise<void> {
    const state = this.#state = new PartitionState()
    const replay: LogReplay = {
      snapshot: bytes => state.restore(bytes),
      gap: () => state.missed(),
      batch: bytes => state.apply(bytes)
    }
    this.#host = await LogHost.open({
      directory,
      disk: this.#disk,
      config: this.#config,
      pool: new BlockPool(65536, 4096),
      bootId: `boot ${this.#boot}`,
      replay
    })
    if (!sameProcess) this.#reader = new SegmentReader({ disk: this.#disk })
  }
}

/** @returns what is wrong, and the last deeds before it; undefined: nothing */
export async function runAbortedFilesModel (seed: number): Promise<string | undefined> {
  const { rangesMax } = filingLimits
  filingLimits.rangesMax = 5
  const model = new AbortedFilesModel(seed)
  const problem = await model.run().catch((error: unknown) => String((error as Error).stack ?? error))
  filingLimits.rangesMax = rangesMax
  return problem === undefined ? undefined : `${problem}\n    after ${model.deeds.slice(-40).join('; ')}`
}
