/** The rounds of the disk trial. Each strikes a running broker, ends it, starts it again and checks every record. */
import { statSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { until } from '../../support/until.ts'
import type { Loss, SegmentFile } from './ledger.ts'
import { LoopDisk } from './loop-disk.ts'
import { flushIntervalMs, Subject, type SubjectOptions } from './subject.ts'

/** The time that a busy machine gets for a sync that is due. It is far below the 30 s after which the kernel writes. */
const syncMsMax = 4000
const logMsMax = 15_000
const floodDiskBytes = 768 << 20
const floodValueBytesMax = 120_000
const floodWritesMax = 30

export const endings = ['power loss', 'kill', 'kill and remount', 'stop and remount'] as const

export interface Round {
  readonly trouble?: 'write errors' | 'full disk' | 'read-only disk'
  readonly ending: typeof endings[number]
  /** Whether the broker ends during the trouble. Otherwise it must first recover by itself. */
  readonly endsEarly?: boolean
}

interface RoundsOptions extends SubjectOptions {
  /** Decides whether the kernel evicts the pages that it has failed to write, as it does when memory is short. */
  readonly evicts?: () => boolean
}

export class Rounds implements AsyncDisposable {
  readonly #disk: LoopDisk
  readonly #subject: Subject
  readonly #options: RoundsOptions
  readonly #count: (what: string, count: number) => void
  #faults: string[] = []
  #isStarted = false
  /** Whether acknowledged records may be only in pages that the kernel has failed to write. */
  #mayEvict = false

  constructor (options: RoundsOptions, count: (what: string, count: number) => void) {
    this.#options = options
    this.#count = count
    this.#disk = new LoopDisk(options.floods === true ? floodDiskBytes : undefined)
    this.#subject = new Subject(this.#disk, options)
  }

  /** What the brokers have logged in all rounds. */
  get log (): string {
    return this.#subject.earlierLog + this.#subject.process.errors
  }

  /** @returns the faults that the round has found. After one, further rounds would prove nothing. */
  async run (round: Round): Promise<string[]> {
    if (!this.#isStarted) await this.#disk.format()
    const { acknowledgedCount } = this.#subject
    this.#faults = []
    await this.#run(round).catch((error: Error) => this.#faults.push(error.message))
    this.#count('records acknowledged', this.#subject.acknowledgedCount - acknowledgedCount)
    return [...new Set(this.#faults)]
  }

  async [Symbol.asyncDispose] (): Promise<void> {
    if (this.#isStarted) await this.#subject.process.kill()
    this.#disk[Symbol.dispose]()
  }

  async #run (round: Round): Promise<void> {
    const { trouble } = round
    const { mode } = this.#options
    const [disk, subject] = [this.#disk, this.#subject]
    if (!this.#isStarted) {
      this.#isStarted = true
      await subject.start()
    }
    await this.#writeSome()
    if (mode === 'always') await until(async () => await subject.write() && subject.usesJournal, 'a journal is in use')
    if (this.#options.floods === true) await this.#flood()
    this.#mayEvict = mode !== 'always' && trouble === 'write errors'
    if (trouble !== undefined) await this.#strike(trouble)
    if (trouble !== undefined && round.endsEarly !== true) await this.#recover()
    if (trouble !== undefined && disk.isReadOnly) {
      // No program can write before a remount, but the broker must still keep its promises.
      const ending = round.ending === 'stop and remount' ? round.ending : 'kill and remount'
      round = { trouble, ending, endsEarly: true }
      this.#count('read-only disks', 1)
    }
    const { ending, endsEarly = false } = round
    if (mode !== 'always' && ending === 'power loss' && !endsEarly) await this.#awaitSyncs()
    const failuresCount = subject.failures.length
    await this.#checkFailures()
    this.#count('failed writes and syncs', failuresCount)
    await this.#end(round)
    if (endsEarly) await disk.acceptWrites()
    const files = ending === 'kill' && !disk.isReadOnly ? undefined : await this.#remount()
    if (ending === 'power loss') this.#count(subject.usesJournal ? 'power losses with a journal' : 'power losses', 1)
    if (ending === 'power loss' && subject.usesGrownJournal) this.#count('power losses with a journal that grew', 1)
    if (mode !== 'always') this.#count('padded logs recovered', subject.paddedCount)
    disk.empty()
    await subject.start()
    await this.#compare(files)
  }

  /** Ends the trouble, and checks that the broker recovers if the file system does. */
  async #recover (): Promise<void> {
    const disk = this.#disk
    await disk.acceptWrites()
    disk.empty()
    await this.#writeSome()
    if (disk.isReadOnly) return
    await this.#compare()
    this.#count('recoveries without a restart', 1)
  }

  async #writeSome (): Promise<void> {
    await until(async () => await this.#subject.write() || this.#disk.isReadOnly, 'all partitions accept writes')
    await Promise.all(this.#subject.writeAhead(this.#options.below(25)))
  }

  /** Makes the journal grow. Sometimes small writes follow until it has been cut back. */
  async #flood (): Promise<void> {
    const subject = this.#subject
    for (let i = 0; i < floodWritesMax && !subject.usesGrownJournal; i++) await subject.write(floodValueBytesMax)
    if (!subject.usesGrownJournal || this.#options.below(5) > 0) return
    await until(async () => {
      for (let i = 0; i < 20; i++) await subject.write(1)
      return !subject.usesGrownJournal
    }, 'the journal is cut back')
    this.#count('journals cut back', 1)
  }

  /** Returns once the trouble has reached the broker, and leaves it in place. */
  async #strike (trouble: NonNullable<Round['trouble']>): Promise<void> {
    const { below } = this.#options
    const subject = this.#subject
    const before = subject.failures.length
    if (trouble === 'write errors') await this.#disk.rejectWrites(below(2) === 0)
    if (trouble === 'read-only disk') await this.#disk.turnReadOnly()
    await until(async () => {
      if (trouble === 'full disk') await this.#disk.fill()
      const isRejected = (await Promise.all(subject.writeAhead(4))).includes(false)
      if (below(3) === 0) this.#writeBack()
      return trouble === 'full disk' ? isRejected : subject.failures.length > before
    }, `the broker meets the ${trouble}`)
    for (const end = performance.now() + below(1500); performance.now() < end; await sleep(100)) await subject.write()
    if (trouble === 'write errors' && this.#options.evicts?.() === true) {
      for (const partition of subject.ledgers.keys()) {
        for (const { path } of subject.segments(partition).slice(-2)) this.#disk.evict(path)
      }
      this.#count('evictions', 1)
    }
    this.#count(trouble === 'full disk' ? 'full disks' : 'bursts', 1)
  }

  /** Lets the kernel write random parts of the newest segments, so that a power loss can leave holes. */
  #writeBack (): void {
    const { below } = this.#options
    for (const partition of this.#subject.ledgers.keys()) {
      for (const { path } of this.#subject.segments(partition).slice(-2)) {
        const size = statSync(path, { throwIfNoEntry: false })?.size ?? 0
        if (below(2) === 0) this.#disk.writeBack(path, below(size), below(2) * below(size))
      }
    }
  }

  /** `interval` promises what is older than its interval, and `os` promises the closed segments. */
  async #awaitSyncs (): Promise<void> {
    const subject = this.#subject
    const ends = subject.ledgers.map(({ end }, partition) =>
      this.#options.mode === 'interval' ? end : subject.segments(partition).at(-1)!.base
    )
    await sleep(flushIntervalMs + syncMsMax)
    await this.#writeSome()
    subject.ledgers.forEach((ledger, partition) => ledger.promise(ends[partition]))
  }

  async #end ({ ending, trouble, endsEarly }: Round): Promise<void> {
    const { below } = this.#options
    const subject = this.#subject
    if (ending === 'power loss' && below(3) > 0) {
      this.#writeBack()
      await sleep(10)
      await this.#disk.commit()
    }
    const { floods = false } = this.#options
    const writes = floods ? subject.writeAhead(3, floodValueBytesMax) : subject.writeAhead(6)
    await Promise.race([Promise.all(writes), sleep(below(floods ? 100 : 10))])
    const exit = subject.process.signal(ending === 'stop and remount' ? 'SIGTERM' : 'SIGKILL')
    if (ending === 'power loss') this.#disk.cutPower()
    const [{ code }] = await Promise.all([exit, ...writes])
    if (code === 0) subject.ledgers.forEach(ledger => ledger.promise())
    if (ending !== 'stop and remount') return
    if (code !== 0 && endsEarly !== true) {
      this.#faults.push(`a stop after the ${trouble} had passed exited with ${code}`)
    }
    await this.#checkFailures()
  }

  async #remount (): Promise<SegmentFile[][]> {
    await this.#disk.remount()
    // A volume can also lose its cache while the machine keeps running.
    if (this.#options.below(4) > 0) this.#subject.changeBootId()
    return this.#subject.ledgers.map((_, partition) => this.#subject.readSegments(partition))
  }

  async #checkFailures (): Promise<void> {
    const subject = this.#subject
    const { failures } = subject
    if (await isLogged(() => subject.unreported(failures).length === 0)) return
    const missing = subject.unreported(failures)
    this.#faults.push(`${missing.length} failed writes or syncs were not logged as errors, such as of ${missing[0]}`)
  }

  async #compare (files?: readonly SegmentFile[][]): Promise<void> {
    const subject = this.#subject
    await Promise.all(subject.ledgers.map(async (ledger, partition) => {
      const { faults, lostCount, shown, evictedFrom } = ledger.compare(
        await subject.read(partition),
        files?.[partition],
        this.#mayEvict
      )
      if (evictedFrom !== undefined) {
        this.#count('losses by eviction', 1)
        const holds = ({ fromOffset, endOffset }: Loss): boolean => fromOffset <= evictedFrom && evictedFrom < endOffset
        if (!await isLogged(() => subject.reportedLosses(partition).some(holds))) {
          faults.push(`the loss from offset ${evictedFrom} on was not logged`)
        }
      }
      this.#count('records lost', lostCount)
      if (shown !== undefined) {
        this.#count('losses that the files showed', 1)
        const isReported = await isLogged(() =>
          subject.reportedLosses(partition).some(({ fromOffset, endOffset }) =>
            fromOffset >= ledger.end && fromOffset <= shown.fromOffset && endOffset >= shown.endOffset
          )
        )
        if (!isReported) faults.push(`the loss of offsets ${shown.fromOffset} to ${shown.endOffset - 1} was not logged`)
      }
      this.#faults.push(...faults.map(fault => `partition ${partition}: ${fault}`))
    }))
  }
}

/** The broker writes its log a moment after the event. */
async function isLogged (holds: () => boolean): Promise<boolean> {
  for (const end = performance.now() + logMsMax; !holds(); await sleep(100)) {
    if (performance.now() > end) return false
  }
  return true
}
