/**
 * Manages the journals of one thread: decides when sharing a sync pays, creates a journal then, replaces one that has
 * failed, and deletes those that are no longer needed. A thread whose logs do not sync concurrently never has one.
 */
import { join } from 'node:path'
import { type Share, wholeShare } from '../../../base/fair-share.ts'
import type { RandomSource } from '../../../base/prng.ts'
import { markJournalUse } from '../../disk/data-directory.ts'
import type { Disk } from '../../disk/disk.ts'
import type { LogDamage } from '../recovery/recovery.ts'
import { filesMax, journalIdOf, type JournalOwner, listJournals, ownerOf } from './journal-format.ts'
import { type FindGroups, JournalIndexes } from './journal-indexes.ts'
import { removeJournal, unnamedJournals } from './journal-removal.ts'
import { JournalReplay } from './journal-replay.ts'
import { Journal } from './journal.ts'

/** The journal's thresholds. A tick is a second. Simulations lower them to reach every case with little traffic. */
export const journalTuning = {
  /** The sizes of a file, of a record and of a group. A burst may exceed them by the thread's `burstFactor`. */
  fileBytes: 8 << 20,
  recordBytes: 1 << 20,
  /** By default, Kafka's Java client has up to five batches of 16 KiB in flight for a partition. */
  groupBytes: 80 << 10,
  burstRecordsMax: 256,
  /** A group up to this size shares its write to the segment with others; see {@link DeferredWrite}. */
  deferredGroupBytes: 16 << 10,
  /** Larger groups share one only if their space can be reserved, this much at a time. */
  reservedBytes: 1 << 20,
  /** A journaled group is written twice, so one above `groupBytes` gains only if this many logs sync at a time. */
  crowdLogsMin: 16,
  /** The journal is used once this many logs sync at the same time. With fewer, separate syncs are faster. */
  logsMin: 3,
  /** Joining the journal costs two folder syncs, so a log joins only after this many writes that would have gained. */
  groupsBeforeMarker: 8,
  /**
   * A log's first write past the journal must sync all its earlier ones. So it stays through this many of its own
   * writes in a row that gain nothing, and a short lull on a thread with many logs costs no sync.
   */
  groupsBeforeLeaving: 8,
  idleTicks: 5,
  /** A journal is closed after this many seconds without a write, so that it does not take disk space for ever. */
  unusedTicks: 60,
  /** The pause after a journal has failed, or could not be created. */
  retryTicks: 30
}
/**
 * Sharing no longer pays after this many consecutive writes with too few other logs syncing. A single such write proves
 * nothing, because the first write after each shared sync is always alone.
 */
const loneGroupsMax = 8
const groupFactorMax = 4
/** A thread counts as crowded for this many ticks after `crowdLogsMin` logs have synced at a time. */
const crowdTicks = 2
/** The journals share this factor for the growth of their files, because one scan reads them all after a crash. */
const fileFactorsMax = 16
const sweepTicksMax = 300
/** A thread creates no journal while this many of its earlier ones cannot be deleted. */
const endedMax = 4

export interface ThreadJournalsOptions extends JournalOwner {
  readonly disk: Disk
  readonly dataDir: string
  readonly threads: number
  /** This thread's part of the growth of all journals' files. */
  readonly share?: Share
  /** How many times its usual memory and disk space the journal may take in a burst. */
  readonly burstFactor: number
  readonly random: RandomSource
  /** Whether overwriting a file in this folder may need new space. By default it does not. */
  readonly copiesOnWrite?: ((folder: string) => Promise<boolean>) | undefined
  /** Marks the data folder as using journals, via the thread that opened the folder. Undefined on that thread. */
  readonly markUse?: (() => Promise<void>) | undefined
  /** Finds a log's writes in a journal, through an index shared by all threads. If unset, this thread scans it. */
  readonly findGroups?: FindGroups | undefined
  /** Called when a journal record is durable, with the number of log writes that it holds. */
  readonly onRecord: (groups: number) => void
  readonly onFailure: (error: unknown) => void
}

export class ThreadJournals {
  readonly #options: ThreadJournalsOptions
  readonly #share: Share
  readonly #folder: string
  readonly #indexes: JournalIndexes
  readonly #replay: JournalReplay
  /** The thread's current journal. It is replaced only after it has ended and all logs have stopped using it. */
  #journal: Journal | undefined
  #syncsInFlight = 0
  #loneGroups = loneGroupsMax
  #ticks = 0
  #crowdedUntilTick = 0
  /** The factor by which files may grow. Larger groups would only fill files that cannot. */
  #growth: number
  #copiesOnWrite = false
  #createAtTick = 0
  /** When to look for unneeded journals again. The first search finds any that a crashed process or thread left. */
  #sweepAtTick = 0
  #sweepTicks = 1
  /** The creation or deletion of a journal that is in progress, if any. */
  #work: Promise<void> | undefined

  constructor (options: ThreadJournalsOptions) {
    this.#options = options
    this.#share = options.share ?? wholeShare
    this.#growth = options.burstFactor
    this.#folder = join(options.dataDir, 'meta')
    this.#indexes = new JournalIndexes(options.disk, this.#folder)
    this.#replay = new JournalReplay(options.disk, this.#folder, options.findGroups ?? this.#indexes.find)
  }

  /** Restores the writes of the log in `directory` from its journal; see {@link JournalReplay.replay}. */
  async replay (directory: string, listed?: readonly string[]): Promise<LogDamage | undefined> {
    return await this.#replay.replay(directory, listed)
  }

  /**
   * Records that a log has begun a write that needs an fsync. Call {@link groupEnded} when it is done.
   * @returns whether enough logs sync concurrently for the journal to be worthwhile
   */
  groupBegan (): boolean {
    if (++this.#syncsInFlight >= journalTuning.logsMin) this.#loneGroups = 0
    else if (this.#loneGroups < loneGroupsMax) this.#loneGroups++
    if (this.#syncsInFlight >= journalTuning.crowdLogsMin) this.#crowdedUntilTick = this.#ticks + crowdTicks
    return this.#loneGroups < loneGroupsMax
  }

  /** The size of the largest group that is worth writing twice. */
  get groupBytesMax (): number {
    const factor = this.#ticks < this.#crowdedUntilTick ? Math.min(this.#growth, groupFactorMax) : 1
    return factor * journalTuning.groupBytes
  }

  /** The size of the largest group that may be deferred. None may where zeros do not reserve its space. */
  get deferredBytesMax (): number {
    return this.#copiesOnWrite ? 0 : journalTuning.deferredGroupBytes
  }

  groupEnded (): void {
    this.#syncsInFlight--
  }

  /** Returns the journal if it is ready for use. If there is none, this may start to create one for later calls. */
  request (): Journal | undefined {
    if (this.#journal !== undefined) return this.#journal.isOpen ? this.#journal : undefined
    if (this.#work === undefined && this.#ticks >= this.#createAtTick) {
      this.#delayCreation()
      this.#start(this.#create())
    }
    return undefined
  }

  /** Runs the periodic work. Call it once a second. */
  tick (): void {
    if (++this.#ticks % journalTuning.idleTicks === 0) {
      if (this.#journal?.isOpen === true) this.#journal.maintain()
      this.#indexes.forgetUnused()
    }
    if (this.#journal?.isOpen === true && ++this.#journal.unusedTicks > journalTuning.unusedTicks) this.#journal.end()
    if (this.#work !== undefined) return
    if (this.#journal === undefined) this.#share(fileFactorsMax, 0)
    if (this.#journal?.hasEnded === true && !this.#journal.hasMarkers) this.#start(this.#retire(this.#journal))
    else if (this.#ticks >= this.#sweepAtTick) this.#start(this.#sweep())
  }

  /** Deletes the journals that no log needs. Call it after the thread's logs have closed. */
  async close (): Promise<void> {
    this.#createAtTick = Infinity
    await this.#work
    if (this.#journal !== undefined) this.#start(this.#retire(this.#journal))
    await this.#work
    if (this.#sweepAtTick !== Infinity) this.#start(this.#sweep())
    await this.#work
  }

  #delayCreation (): void {
    this.#createAtTick = Math.max(this.#createAtTick, this.#ticks + journalTuning.retryTicks)
  }

  #start (work: Promise<void>): void {
    this.#work = work.catch(this.#options.onFailure).finally(() => {
      this.#work = undefined
    })
  }

  /** The journals of all threads together take at most half of the free space. */
  readonly #fileBytesMax = async (): Promise<number> => {
    const { disk, threads, burstFactor } = this.#options
    const { fileBytes } = journalTuning
    const bySpace = await disk.freeBytes(this.#folder) / (2 * threads * filesMax * fileBytes)
    const factor = Math.floor(Math.min(burstFactor, Math.max(1, this.#share(fileFactorsMax, burstFactor)), bySpace))
    this.#growth = Math.max(1, factor)
    return fileBytes * factor
  }

  async #create (): Promise<void> {
    const { disk, thread, run, random, onRecord, copiesOnWrite } = this.#options
    const { fileBytes, recordBytes, burstRecordsMax } = journalTuning
    const folder = this.#folder
    if (await this.#fileBytesMax() < fileBytes) return
    if (copiesOnWrite !== undefined) this.#copiesOnWrite = await copiesOnWrite(folder)
    const owners = [...(await listJournals(disk, folder)).keys()].map(ownerOf)
    if (owners.filter(owner => owner.run === run && owner.thread === thread).length >= endedMax) return
    await (this.#options.markUse?.() ?? markJournalUse(disk, folder))
    const id = journalIdOf(this.#options, random.uint32())
    const recordBytesMax = Math.min(this.#growth * recordBytes, fileBytes)
    const limits = { fileBytes, fileBytesMax: this.#fileBytesMax, recordBytesMax, burstRecordsMax }
    const onFailure = (error: unknown): void => {
      this.#delayCreation()
      this.#options.onFailure(error)
    }
    this.#journal = new Journal({ disk, folder, id, ...limits, onRecord, onFailure })
  }

  async #retire (journal: Journal): Promise<void> {
    await journal.close()
    this.#journal = undefined
    this.#sweepAtTick = 0
    this.#sweepTicks = 1
    if (!journal.hasOrphans && !journal.hasMarkers) await removeJournal(this.#options.disk, this.#folder, journal.id)
  }

  /** Deletes this thread's old journals that no log refers to. Thread 0 also handles those of earlier processes. */
  async #sweep (): Promise<void> {
    const { disk, dataDir, run, thread } = this.#options
    this.#sweepAtTick = this.#ticks + this.#sweepTicks
    this.#sweepTicks = Math.min(2 * this.#sweepTicks, sweepTicksMax)
    const ended = [...(await listJournals(disk, this.#folder)).keys()].filter(id => {
      const owner = ownerOf(id)
      return id !== this.#journal?.id && thread === (owner.run === run ? owner.thread : 0)
    })
    const unnamed = ended.length === 0 ? [] : await unnamedJournals(disk, join(dataDir, 'topics'), ended)
    for (const id of unnamed) await removeJournal(disk, this.#folder, id)
    if (unnamed.length === ended.length) this.#sweepAtTick = Infinity
  }
}
