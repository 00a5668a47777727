/** A log on a disk that can fail, and a client that reads it through file ranges wherever the reader offers them. */
import { seededRandom } from '../../../../src/base/prng.ts'
import type { DiskFile } from '../../../../src/storage/disk/disk.ts'
import type { LogConfig } from '../../../../src/storage/log/log.ts'
import type { Lent } from '../../../../src/storage/log/reading/seen-spans.ts'
import { SegmentRange } from '../../../../src/storage/log/reading/segment-ranges.ts'
import { SegmentReader } from '../../../../src/storage/log/reading/segment-reader.ts'
import { BlockPool } from '../../../../src/storage/log/writing/block-pool.ts'
import { isHidden } from '../../../../src/protocol/record/record-batch.ts'
import { FaultyDisk } from '../../disk/faulty-disk.ts'
import { directory, keyed, stored } from '../compaction-kit.ts'
import { hiddenBatchOf, LogHost, type OpenInput, splitBatches } from '../kit.ts'

const fetchBytes = 100_000
const value = new Uint8Array(4000)
const keyless = keyed([{ value }])

export const hidden = hiddenBatchOf(1, 10)
/** Compaction keeps these batches. They are so small that a range needs a span. */
export const messages = (count: number): Uint8Array[] => Array<Uint8Array>(count).fill(keyless)
/** Compaction turns all but the last of these into gaps. */
export const update = keyed([{ key: 'k', value }])

export class Machine {
  disk = new FaultyDisk({ random: seededRandom(1) })
  host!: LogHost
  config: Partial<LogConfig> = { segmentBytesMax: 500_000, indexIntervalBytes: 8000 }
  nowMs = 0
  #boots = 0
  #descriptors: DiskFile[] = []
  #sent = new Uint8Array(0)

  static async with (batches: readonly Uint8Array[]): Promise<Machine> {
    const machine = new Machine()
    await machine.open()
    await machine.write(batches)
    return machine
  }

  get input (): OpenInput {
    const clock = { wallMs: () => 0, monotonicMs: () => this.nowMs }
    return { directory, disk: this.disk, config: this.config, bootId: String(this.#boots), clock }
  }

  get spans (): number[] {
    return this.host.log.spans.current().longest()
  }

  async open (): Promise<void> {
    const pool = new BlockPool(1 << 16)
    this.host = await LogHost.open({ ...this.input, pool })
  }

  async restart (how: 'stop' | 'kill' | 'power'): Promise<void> {
    if (how === 'stop') await this.host.log.close()
    if (how === 'power') this.#boots++
    this.disk = how === 'power' ? this.disk.crash() : this.disk.kill()
    await this.open()
  }

  async write (batches: readonly Uint8Array[], commits = true): Promise<void> {
    const { host } = this
    for (const batch of batches) host.append(batch)
    host.log.flush(host)
    await host.rest()
    if (commits) host.log.advanceHighWatermark(host.log.logEndOffset)
  }

  async checkpoint (): Promise<void> {
    this.host.log.checkpoint(this.host)
    await this.host.rest()
  }

  /**
   * Reads the committed log as a client, and compares that with what a follower gets.
   * @param report  receives what the fetches would tell the partition
   * @returns the offsets of the batches that were wrongly sent or left out, and the share that was not copied
   */
  async read (report = this.host.log.noteSeen.bind(this.host.log)): Promise<{ wrong: number[], lentShare: number }> {
    const { log } = this.host
    const reader = this.openReader()
    const received = new Set<number>()
    let lentCount = 0
    for (let offset: number = log.logStartOffset;;) {
      const fetched = await this.fetch(reader, offset)
      if (fetched === undefined) break
      const { lease, bytes } = fetched
      const isLent = lease instanceof SegmentRange
      const batches = splitBatches(bytes)
      if (lease.seen !== undefined) report(lease.seen)
      if (isLent) lentCount += batches.length
      for (const { base } of batches) received.add(base)
      offset = (isLent ? undefined : lease.passed?.end) ?? batches.at(-1)!.next
    }
    await reader.close()
    const visible = (await stored(this.host, this.disk))
      .filter(({ base, bytes }) => base >= log.logStartOffset && base < log.highWatermark && !isHidden(bytes, 0))
    const wrong = [...received.symmetricDifference(new Set(visible.map(({ base }) => base)))]
    return { wrong, lentShare: lentCount / Math.max(1, received.size) }
  }

  /** Returns undefined at the end of the log. */
  async fetch (reader: SegmentReader, offset: number): Promise<{ lease: Lent, bytes: Uint8Array } | undefined> {
    const { log } = this.host
    const plan = log.read(log.skipHidden(offset), fetchBytes, log.highWatermark)
    if (plan === undefined) return undefined
    const lease = await new Promise<Lent>((resolve, reject) => {
      reader.readOrLend(directory, { ...plan, memory: undefined }, fetchBytes, true, (error, lease) => {
        if (lease === undefined) reject(error ?? new Error(`nothing at offset ${offset}`))
        else resolve(lease)
      })
    })
    if (lease instanceof SegmentRange) lease.sendTo(0, 0, lease.length)
    const bytes = lease instanceof SegmentRange ? this.#sent : lease.bytes.slice()
    lease.release()
    return { lease, bytes }
  }

  openReader (): SegmentReader {
    const { disk } = this
    this.#descriptors = []
    disk.open = async (path, mode) => {
      const file = await FaultyDisk.prototype.open.call(disk, path, mode)
      return mode === 'read' ? Object.assign(file, { fd: this.#descriptors.push(file) - 1 }) : file
    }
    const peek = (fd: number, position: number, count: number): Uint8Array<ArrayBuffer> | undefined => {
      const bytes = new Uint8Array(count)
      return this.#descriptors[fd]!.readNow(bytes, position) === count ? bytes : undefined
    }
    const send = (fd: number, _socket: number, position: number, count: number): number => {
      this.#sent = peek(fd, position, count)!
      return count
    }
    return new SegmentReader({ disk, pageCache: { peek, send, sendAhead: () => 0 } })
  }
}
