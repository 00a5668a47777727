/**
 * Watches the disk of the data folder. Each thread publishes the age of its oldest operation as a metric, and the
 * controller's thread combines them. That thread also writes a small synced probe, so that an idle disk is tested too.
 *
 * An operation's age begins when it leaves the broker's own queue, so a backlog of quick operations is no stall. The
 * removal of a whole folder does not count. Blocking calls are marked in shared memory, where other threads see them. A
 * disk counts as *quick* only after a synced write to `meta/disk-probe` and some time without a slow operation, or an
 * idle disk would look better than an equally slow busy one.
 */
import { join } from 'node:path'
import type { DiskHealth } from '../../actors/controller/fitness/messages.ts'
import type { Logger } from '../../base/logging/logger.ts'
import { type ThreadCounters, metrics } from '../../runtime/metrics/metrics.ts'
import type { Disk } from '../../storage/disk/disk.ts'
import { diskStalledSeconds } from '../../protocol/domain/unfitness.ts'

const probeEveryChecks = 10
/** A measurement counts for this many checks, so that the gap between two slow operations hides neither of them. */
const recentChecks = 3
/** A disk is not called quick until this many checks after its last slow operation. */
const calmChecks = 10
/** Only leaders notice that space is short, so the last need is watched for this many checks after they have left. */
const needChecks = 15 * 60
/** The free space is measured this often, because an idle broker has no write that would fail. */
const measureEveryChecks = 3
/** With less free space than a log preallocates at a time, a new replica would hardly get beyond its first write. */
const fullBelowBytes = 2 ** 20
const probeBytes = new Uint8Array(1)

export interface DiskWatchdogOptions {
  readonly disk: Disk
  readonly dataDir: string
  /** The metrics of this thread, and those of all threads. */
  readonly counters: ThreadCounters
  readonly allCounters: readonly ThreadCounters[]
  readonly logger: Pick<Logger, 'error' | 'info'>
}

export class DiskWatchdog implements DiskHealth {
  readonly #options: DiskWatchdogOptions
  /** For each thread, the number of its latest blocking operation, and the check that first saw that number. */
  readonly #blocking: Array<{ number: number, since: number }>
  /** The age of the broker's oldest operation at each of the latest checks, newest first. */
  #ages: number[] = []
  #checks = 0
  #watchesBroker = false
  #isStalled = false
  #probing: Promise<void> | undefined
  #probedAt = -Infinity
  #isMeasuring = false
  #lacksSpace = false
  #space = { freeBytes: 0, measuredAt: 0 }
  #lastNeed = { bytes: 0, seenAt: 0 }

  constructor (options: DiskWatchdogOptions) {
    const { disk: { operations }, counters, allCounters } = this.#options = options
    this.#blocking = allCounters.map(() => ({ number: 0, since: 0 }))
    if (operations === undefined) return
    operations.onBlocking = isBlocked => {
      if (isBlocked) counters.add(metrics.diskBlockingOperations)
      counters.set(metrics.diskBlockedThreads, Number(isBlocked))
    }
  }

  /** Makes this thread the one that probes the disk and logs its stalls. */
  watchBroker (): DiskHealth {
    this.#watchesBroker = true
    return this
  }

  /** The age of the oldest operation of any thread, at their last checks. */
  get waitSeconds (): number {
    return Math.max(...this.#options.allCounters.map(counters => counters.at(metrics.diskWaitSeconds)))
  }

  get slowestMs (): number {
    return 1000 * Math.max(0, ...this.#ages.slice(0, recentChecks))
  }

  get isQuick (): boolean {
    return this.#checks - this.#probedAt < recentChecks && this.#ages.every(age => age === 0)
  }

  get neededBytes (): number {
    const { bytes, seenAt } = this.#lastNeed
    // With barely enough space, the partitions would return only to leave again.
    return seenAt === this.#checks || this.#space.freeBytes < 2 * bytes ? bytes : 0
  }

  get freeBytes (): number {
    return this.#checks - this.#space.measuredAt < recentChecks ? this.#space.freeBytes : 0
  }

  get isFull (): boolean {
    return this.#lacksSpace || this.#options.allCounters.some(counters => counters.at(metrics.refusingPartitions) > 0)
  }

  measureSpace (): void {
    if (this.#isMeasuring) return
    this.#isMeasuring = true
    this.#options.disk.freeBytes(this.#options.dataDir).catch(() => undefined).then(freeBytes => {
      this.#isMeasuring = false
      this.#lacksSpace = freeBytes !== undefined && freeBytes < fullBelowBytes
      this.#options.counters.set(metrics.diskFull, Number(this.#lacksSpace))
      this.#space = { freeBytes: freeBytes ?? 0, measuredAt: this.#checks }
    })
  }

  /** Call it once a second. */
  check (): void {
    const { disk: { operations }, dataDir: path, counters, logger } = this.#options
    if (operations === undefined) return
    this.#checks++
    counters.set(metrics.diskWaitSeconds, Math.max(operations.check(), this.#checkBlockedThreads()))
    if (!this.#watchesBroker) return
    const seconds = this.waitSeconds
    this.#ages = [seconds, ...this.#ages.slice(0, calmChecks - 1)]
    const isStalled = seconds >= diskStalledSeconds
    if (isStalled && !this.#isStalled) logger.error({ path, seconds }, 'the disk is stalled: an operation does not end')
    if (!isStalled && this.#isStalled) logger.info({ path }, 'the disk responds again')
    this.#isStalled = isStalled
    if (this.#checks % probeEveryChecks === 0) this.probe()
    this.#checkSpace()
  }

  probe (): void {
    // The disk logs its own failures.
    this.#probing ??= this.#writeProbe().catch(() => {}).finally(() => {
      this.#probing = undefined
    })
  }

  async close (): Promise<void> {
    await this.#probing
  }

  #checkSpace (): void {
    const bytes = Math.max(...this.#options.allCounters.map(counters => counters.at(metrics.diskNeededBytes)))
    if (bytes > 0 || this.#checks - this.#lastNeed.seenAt > needChecks) this.#lastNeed = { bytes, seenAt: this.#checks }
    const isShort = this.#lacksSpace || this.#lastNeed.bytes > 0
    if (isShort || this.#checks % measureEveryChecks === 1) this.measureSpace()
  }

  async #writeProbe (): Promise<void> {
    const { disk, dataDir } = this.#options
    const beganAt = this.#checks
    const file = await disk.open(join(dataDir, 'meta', 'disk-probe'), 'write')
    const error = await new Promise<Error | undefined>(resolve => file.write([probeBytes], 0, true, resolve))
    if (error === undefined) this.#probedAt = beganAt
    await file.close()
  }

  /** Returns for how many checks another thread has been blocked in the same operation. */
  #checkBlockedThreads (): number {
    let longest = 0
    for (const [index, counters] of this.#options.allCounters.entries()) {
      if (counters.at(metrics.diskBlockedThreads) === 0) continue
      const number = counters.at(metrics.diskBlockingOperations)
      if (number !== this.#blocking[index]!.number) this.#blocking[index] = { number, since: this.#checks }
      longest = Math.max(longest, this.#checks - this.#blocking[index]!.since)
    }
    return longest
  }
}
