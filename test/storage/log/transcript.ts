/**
 * Records what a log does to its disk at each step of a story, and what it says afterwards. The order of writes and
 * syncs is what a power loss meets, and their number and size are what a log costs. Each write has the CRC of its bytes.
 *
 * ```
 * > append 1 × 100
 *   write+sync 0.log 170@0 #3f2a
 *   = durable; offsets 0 0 0 1 1 1; segments 0:170
 * ```
 * The offsets are the first, the log start, the high watermark, and the synced, written and appended ends.
 */
import { basename } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { crc32 } from 'node:zlib'
import { seededRandom } from '../../../src/base/prng.ts'
import type { Disk, DiskFile } from '../../../src/storage/disk/disk.ts'
import type { LogConfig } from '../../../src/storage/log/log.ts'
import { FaultyDisk } from '../disk/faulty-disk.ts'
import { batchOf, LogHost, type OpenInput } from './kit.ts'

export const directory = '/d/topics/t-0'
const columnsMax = 118

type Ending = 'close' | 'kill' | 'power loss'

const nameOf = (path: string): string => basename(path).replace(/^0+(?=\d)/, '').replace(/^(journal)-.*(.)$/, '$1-$2')

function describeWrite (parts: readonly Uint8Array[], position: number): string {
  const bytes = Buffer.concat(parts)
  return `${bytes.length}@${position} #${(crc32(bytes) >>> 16).toString(16)}`
}

/** Makes each of an object's methods in `notes` report its call first. */
function watch<Target extends object> (
  target: Target,
  notes: {
    [Name in keyof Target]?: Target[Name] extends (...input: infer In) => unknown ? (...input: In) => void : never
  }
): void {
  for (const [name, note] of Object.entries(notes) as Array<[string, (...input: unknown[]) => void]>) {
    const method = Reflect.get(target, name) as (...input: unknown[]) => unknown
    Reflect.set(target, name, (...input: unknown[]) => {
      note(...input)
      return method.apply(target, input)
    })
  }
}

export class Transcript {
  nowMs = 0
  /** How long each write or read on the log's own thread takes. */
  blockingMs = 0
  readonly clock = { monotonicMs: () => this.nowMs, wallMs: () => 1_000_000 + this.nowMs }
  disk = this.#watched(new FaultyDisk({ random: seededRandom(1), wallMs: this.clock.wallMs }))
  host!: LogHost
  readonly #lines: string[] = []
  #notes: string[] = []
  #input: Partial<OpenInput> = {}
  #boot = 1
  #said = ''

  get text (): string {
    return `${this.#lines.join('\n')}\n`
  }

  note (text: string): void {
    this.#notes.push(text)
  }

  /** Does something to the log, and lets the disk finish. A result other than undefined is recorded. */
  async step (title: string, act: (host: LogHost) => unknown): Promise<void> {
    const result = await act(this.host)
    // A closed log gets no more messages.
    while (this.host.log.rejection !== 'closed') {
      this.host.drain()
      await setImmediate()
      if (!this.host.hasMessages) break
    }
    this.#lines.push(`> ${title}${result === undefined ? '' : `: ${JSON.stringify(result)}`}`)
    for (const [index, note] of this.#notes.splice(0).entries()) {
      if (index === 0 || this.#lines.at(-1)!.length + note.length > columnsMax) this.#lines.push(`  ${note}`)
      else this.#lines.push(`${this.#lines.pop()}, ${note}`)
    }
    const events = this.host.events.splice(0).filter(event => event !== 'none')
    const state = this.#describeLog()
    if (events.length > 0 || state !== this.#said) this.#lines.push(`  = ${[...events, state].join('; ')}`)
    this.#said = state
  }

  /** Runs steps that only prepare the next ones, and records just the log's state after them. */
  async quietly (title: string, steps: () => Promise<unknown>): Promise<void> {
    const { length } = this.#lines
    await steps()
    this.#lines.length = length
    this.#notes = []
    this.#said = ''
    await this.step(title, () => {})
  }

  /** Later calls keep the earlier options. */
  async open (config: Partial<LogConfig> = {}, input: Partial<OpenInput> = {}): Promise<void> {
    this.#input = { ...this.#input, ...input, config: { ...this.#input.config, ...config } }
    await this.step('open', async () => {
      const { disk, clock } = this
      try {
        this.host = await LogHost.open({ directory, disk, clock, bootId: `boot ${this.#boot}`, ...this.#input })
      } catch (error) {
        return (error as Error).message
      }
      return { scanned: this.host.scannedBytes, cut: this.host.cutBytes }
    })
  }

  async reopen (how: Ending): Promise<void> {
    await this.end(how)
    await this.open()
  }

  async end (how: Ending): Promise<void> {
    await this.step(how, async ({ log }) => {
      if (how === 'close') return await log.close(Uint8Array.of(7))
      this.disk = this.#watched(how === 'kill' ? this.disk.kill() : this.disk.crash())
      if (how === 'power loss') this.#boot++
    })
  }

  /** Appends and flushes batches of one record. */
  async append (count: number, valueBytes: number, term = 1): Promise<void> {
    await this.step(`append ${count} × ${valueBytes}`, host => {
      for (let i = 0; i < count; i++) host.append(batchOf(1, valueBytes, this.clock.wallMs() + i), term)
      host.log.flush(host)
    })
  }

  async commit (): Promise<void> {
    await this.step('commit', ({ log }) => log.advanceHighWatermark(log.durableEndOffset))
  }

  async maintainAt (...times: number[]): Promise<void> {
    for (const nowMs of times) {
      this.nowMs = nowMs
      await this.step(`maintain at ${nowMs}`, host => host.log.maintain(nowMs, host))
    }
  }

  #describeLog (): string {
    const { log } = this.host
    const { firstOffset, logStartOffset, highWatermark, syncedEndOffset, durableEndOffset, logEndOffset } = log
    return [
      `offsets ${
        [firstOffset, logStartOffset, highWatermark, syncedEndOffset, durableEndOffset, logEndOffset].join(' ')
      }`,
      `segments ${log.segments.map(({ base, size }) => `${base}:${size}`).join(' ')}`,
      log.unsyncedBytes !== 0 && `${log.unsyncedBytes} unsynced`,
      log.rejection,
      log.needsMaintenance && 'needs maintenance',
      log.needsCheckpoint && 'needs a checkpoint',
      log.lacksSnapshotSpace && 'no space for a snapshot'
    ].filter(Boolean).join('; ')
  }

  #watched (disk: FaultyDisk): FaultyDisk {
    const open = disk.open.bind(disk)
    disk.open = async (path, mode) => this.#watchedFile(await open(path, mode))
    watch<Disk>(disk, {
      rename: (_, to) => this.note(`rename to ${nameOf(to)}`),
      remove: path => disk.sizes.has(path) && this.note(`remove ${nameOf(path)}`),
      syncFolder: () => this.note('sync folder')
    })
    return disk
  }

  #watchedFile (file: DiskFile): DiskFile {
    const name = nameOf(file.path)
    const block = (text: string): void => {
      this.nowMs += this.blockingMs
      this.note(text)
    }
    watch(file, {
      write: (parts, at, sync) => this.note(`write${sync ? '+sync' : ''} ${name} ${describeWrite(parts, at)}`),
      writeNow: (parts, at) => block(`write now ${name} ${describeWrite(parts, at)}`),
      read: (into, at) => this.note(`read ${name} ${into.length}@${at}`),
      readNow: (into, at) => block(`read now ${name} ${into.length}@${at}`),
      sync: () => this.note(`sync ${name}`),
      truncate: size => this.note(`truncate ${name} to ${size}`)
    })
    return file
  }
}
