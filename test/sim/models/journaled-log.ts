/** One log of the journal walk with its owner, which reopens it after any failure, and the list of its batches. */
import type { Offset, Term } from '../../../src/base/ids.ts'
import type { Effect, EffectSink, Message } from '../../../src/base/effect.ts'
import { removeLogFolder } from '../../../src/storage/disk/folder-removal.ts'
import { BlockPool } from '../../../src/storage/log/writing/block-pool.ts'
import type { LogFiles } from '../../../src/storage/log/log-files.ts'
import { defaultLogConfig, Log, type LogMessage } from '../../../src/storage/log/log.ts'
import { segmentPath } from '../../../src/storage/log/segments/segment.ts'
import { validateStoredBatch } from '../../../src/protocol/record/record-batch.ts'
import { buildBatch } from '../../../src/protocol/record/records.ts'
import { dataDir, type JournalMachine, type Thread } from './journal-machine.ts'

/** The bytes from here on are the same before and after the log stamps a batch. */
const unstampedAt = 16

export const filesOf = (log: Log): LogFiles => (log as unknown as { files: LogFiles }).files

export class JournaledLog implements EffectSink {
  thread!: Thread
  /** Undefined while it is closed, opening or closing. */
  log: Log | undefined
  isClosed = true
  readonly #machine: JournalMachine
  readonly #segmentBytesMax: number
  readonly #violate: (problem: string) => void
  readonly #partition: number
  #topic = 0
  #isDeleted = false
  /** The batch at each offset, which has one record. The log may lack the newest. */
  #batches: Uint8Array[] = []
  #appended = 0
  /** The exclusive end of the batches that no fault may take. */
  #promised = 0
  /** Whether the log has left the mode `always` since it was opened, and whether it ever has. */
  #isRelaxed = false
  #wasRelaxed = false
  #queue: Array<() => void> = []
  #post: (message: Message) => void = () => {}

  constructor (
    machine: JournalMachine,
    partition: number,
    segmentBytesMax: number,
    violate: (problem: string) => void
  ) {
    this.#machine = machine
    this.#partition = partition
    this.#segmentBytesMax = segmentBytesMax
    this.#violate = problem => violate(`log ${partition} ${problem}`)
  }

  get #directory (): string {
    return `${dataDir}/topics/${this.#topic}-${this.#partition}`
  }

  /** Starts to open the log on `thread`. It is closed again if the disk fails. */
  open (thread: Thread): void {
    this.thread = thread
    this.isClosed = false
    this.#machine.on(thread, async () => {
      await this.#open(thread).catch((error: unknown) => {
        if ((error as { code?: string }).code?.match(/^(EIO|ENOSPC)$/) == null) this.#violate(`throws ${String(error)}`)
        if (!thread.isDead) this.isClosed = true
      })
    })
  }

  async #open (thread: Thread): Promise<void> {
    const { disk, clock, boot } = this.#machine
    if (this.#isDeleted) {
      await removeLogFolder(disk, this.#directory)
      if (thread.isDead) return
      this.#topic++
      this.#batches = []
      this.#promised = 0
      this.#isDeleted = false
    }
    const opened = await Log.open({
      directory: this.#directory,
      disk,
      clock,
      pool: new BlockPool(16_384, 2048),
      config: { ...defaultLogConfig, segmentBytesMax: this.#segmentBytesMax, indexIntervalBytes: 300 },
      bootId: `boot ${boot}`,
      journals: thread.journals
    })
    if (thread.isDead) return
    if (opened.state === 'damaged') return this.#violate(`is damaged: ${opened.damage.reason}`)
    if (opened.relaxed && !this.#wasRelaxed) this.#violate('suspects lost writes, though every write was durable')
    const log = this.log = opened.log
    this.#isRelaxed = false
    this.#post = message => {
      if (this.log === log && !thread.isDead) this.#enqueue(() => this.#handle(log, message))
    }
    this.#compare(log)
    this.#promised = this.#batches.length = log.logEndOffset
  }

  #compare (log: Log): void {
    if (log.logEndOffset < this.#promised) this.#violate(`ends at ${log.logEndOffset}, below ${this.#promised}`)
    let offset: number = log.firstOffset
    for (const { base, size } of log.segments) {
      const file = this.#machine.disk.peek(segmentPath(this.#directory, base, 'log')).subarray(0, size)
      for (let at = 0; at < size; offset++) {
        if (validateStoredBatch(file, at, size) !== 0) return this.#violate(`has no valid batch at offset ${offset}`)
        const wanted = this.#batches[offset]
        const stored = file.subarray(at + unstampedAt, at + (wanted?.length ?? 0))
        if (wanted === undefined || Buffer.compare(stored, wanted.subarray(unstampedAt)) !== 0) {
          return this.#violate(`has a batch at offset ${offset} that was removed`)
        }
        at += wanted.length
      }
    }
  }

  /** Forgets the log of a thread that has died. */
  abandon (): void {
    this.log = undefined
    this.isClosed = true
  }

  close (): void {
    const { log, thread } = this
    this.log = undefined
    log!.close().catch(() => {}).then(() => {
      if (!thread.isDead) this.isClosed = true
    })
  }

  // ---- the actor

  /** Runs `work` as the owner's `receive`, if the log accepts appends. */
  receive (work: (log: Log) => void): void {
    const { log } = this
    if (log !== undefined && log.rejection === undefined) this.#enqueue(() => work(log))
  }

  effect (effect: Effect): void {
    this.#queue.push(() => effect.run(this.#post))
  }

  #enqueue (work: () => void): void {
    if (this.#queue.push(work) > 1) return
    for (const next of this.#queue) if (this.log !== undefined) next()
    this.#queue = []
  }

  #handle (log: Log, message: Message): void {
    const event = log.handle(message as LogMessage, this)
    if (event === 'broken') return this.close()
    if (event === 'truncated') this.#batches.length = log.logEndOffset
    if (log.logEndOffset < this.#promised) this.#violate(`is cut to ${log.logEndOffset}, below ${this.#promised}`)
    const { segmentBase, segmentSize } = filesOf(log).synced
    if (this.#machine.disk.unsyncedFrom(segmentPath(this.#directory, segmentBase, 'log')) < segmentSize) {
      this.#violate(`calls ${segmentSize} bytes of segment ${segmentBase} synced, which are not`)
    }
    // The owner acknowledges whatever is durable, after any event.
    if (!this.#isRelaxed && log.rejection === undefined) this.#promised = log.durableEndOffset
  }

  // ---- what the owner does

  maintain (): void {
    const { log } = this
    if (log !== undefined) this.#enqueue(() => log.maintain(0, this))
  }

  append (log: Log, valueBytes: number): void {
    const batch = buildBatch({ records: [{ value: String(this.#appended++).padEnd(valueBytes, '.') }], timestamp: 1 })
    this.#batches.length = log.logEndOffset
    this.#batches[log.append(batch, 1 as Term, 0, 1)] = batch
    log.flush(this)
  }

  truncate (log: Log, batches: number): void {
    const offset = Math.max(log.highWatermark, log.logEndOffset - batches) as Offset
    this.#promised = Math.min(this.#promised, offset)
    log.truncate(offset, this)
  }

  reset (log: Log): void {
    log.restart({ offset: log.logEndOffset + 1 as Offset, previousTerm: 1 as Term, states: new Uint8Array(1) }, this)
  }

  /** Commits all but the newest batches, and with `deletes` removes them. */
  commit (log: Log, deletes: boolean): void {
    log.advanceHighWatermark(Math.max(0, this.#promised - 3) as Offset)
    if (deletes) log.deleteBefore(log.highWatermark, this)
  }

  relax (log: Log): void {
    this.#isRelaxed = this.#wasRelaxed = true
    log.configure({ ...log.config, flush: 'os' })
    log.maintain(0, this)
  }

  delete (): void {
    this.#isDeleted = true
    this.close()
  }
}
