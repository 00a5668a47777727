/**
 * Manages the journals of one thread: decides when sharing a sync pays, creates a journal then, replaces one that has
 * failed, and deletes those that are no longer needed. A thread whose logs do not sync concurrently never has one.
 */
import { join } from 'node:path'
import type { RandomSource } from '../../base/prng.ts'
import { markJournalUse } from '../../disk/data-directory.ts'
import type { Disk } from '../../disk/disk.ts'
import type { LogDamage } from '../recovery/recovery.ts'
import { filesMax, journalIdOf, type JournalOwner, listJournals, ownerOf } from './journal-format.ts'
import { type FindGroups, JournalIndexes } from './journal-indexes.ts'
import { removeJournal, unnamedJournals } from './journal-removal.ts'
import { JournalReplay } from './journal-replay.ts'
import { Journal } from './journal.ts'

/** Simulations lower these, so that little traffic reaches every case. A tick is a second. */
export const journalPace = {
  fileBytes: 8 << 20,
  /** Syncs are shared when this many logs have one in flight. Fewer are faster side by side than one after another. */
  logsMin: 3,
  /** A ticket costs two syncs of the log's folder, so a log takes one only after this many groups that could share. */
  groupsBeforeTicket: 8,
  idleTicks: 5,
  /** A journal ends after this time without a group, so that one busy moment does not take its space for ever. */
  unusedTicks: 60,
  retryTicks: 30
}
/** Sharing continues for this many lone groups, because the first group after each record is a lone one. */
const loneGroupsMax = 8
const sweepTicksMax = 300
/** A thread creates no journal while this many of its earlier ones cannot be deleted. */
const endedMax = 4

export interface ThreadJournalsOptions extends JournalOwner {
  readonly disk: Disk
  readonly dataDir: string
  readonly threads: number
  readonly random: RandomSource
  /** Whether the cluster's feature level allows journals. Replay does not depend on it. */
  readonly isAllowed: () => boolean
  /** Has the thread that opened the data folder call {@link markJournalUse}. Undefined on that thread. */
  readonly markUse?: (() => Promise<void>) | undefined
  /** Asks the indexes that all threads share. By default this thread scans the journals itself. */
  readonly findGroups?: FindGroups | undefined
  /** Reports each durable record with its number of groups. */
  readonly onRecord: (groups: number) => void
  readonly onFailure: (error: unknown) => void
}

export class ThreadJournals {
  readonly #options: ThreadJournalsOptions
  readonly #folder: string
  readonly #indexes: JournalIndexes
  readonly #replay: JournalReplay
  /** It is replaced only after it has ended and all its tickets are gone. */
  #journal: Journal | undefined
  #syncsInFlight = 0
  #loneGroups = loneGroupsMax
  #ticks = 0
  #createAtTick = 0
  /** The next search for journals to delete. The first one finds those of a crashed process or a dead thread. */
  #sweepAtTick = 0
  #sweepTicks = 1
  /** The creation or deletion in progress. */
  #work: Promise<void> | undefined

  constructor (options: ThreadJournalsOptions) {
    this.#options = options
    this.#folder = join(options.dataDir, 'meta')
    this.#indexes = new JournalIndexes(options.disk, this.#folder)
    this.#replay = new JournalReplay(options.disk, this.#folder, options.findGroups ?? this.#indexes.find)
  }

  /** See {@link JournalReplay.replay}. */
  async replay (directory: string): Promise<LogDamage | undefined> {
    return await this.#replay.replay(directory)
  }

  /**
   * Counts a group that must be synced, until {@link groupEnded}.
   * @returns whether enough logs are syncing to share a sync
   */
  groupBegan (): boolean {
    if (++this.#syncsInFlight >= journalPace.logsMin) this.#loneGroups = 0
    else if (this.#loneGroups < loneGroupsMax) this.#loneGroups++
    return this.#loneGroups < loneGroupsMax
  }

  groupEnded (): void {
    this.#syncsInFlight--
  }

  /** Returns the journal that issues tickets. If there is none, it may start to create one for later calls. */
  request (): Journal | undefined {
    if (this.#journal !== undefined) return this.#journal.isOpen ? this.#journal : undefined
    if (this.#work === undefined && this.#ticks >= this.#createAtTick && this.#options.isAllowed()) {
      this.#createAtTick = this.#ticks + journalPace.retryTicks
      this.#start(this.#create())
    }
    return undefined
  }

  /** Runs the periodic work. Call it once a second. */
  tick (): void {
    if (++this.#ticks % journalPace.idleTicks === 0) {
      if (this.#journal?.isOpen === true) this.#journal.syncIdle()
      this.#indexes.forgetUnused()
    }
    if (this.#journal?.isOpen === true && ++this.#journal.unusedTicks > journalPace.unusedTicks) this.#journal.end()
    if (this.#work !== undefined) return
    if (this.#journal?.hasEnded === true && !this.#journal.hasTickets) this.#start(this.#retire(this.#journal))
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

  #start (work: Promise<void>): void {
    this.#work = work.catch(this.#options.onFailure).finally(() => {
      this.#work = undefined
    })
  }

  async #create (): Promise<void> {
    const { disk, threads, thread, run, random, onRecord, onFailure } = this.#options
    const { fileBytes } = journalPace
    const folder = this.#folder
    // The journals of all threads together take at most half of the free space.
    if (await disk.freeBytes(folder) < 2 * threads * filesMax * fileBytes) return
    const owners = [...(await listJournals(disk, folder)).keys()].map(ownerOf)
    if (owners.filter(owner => owner.run === run && owner.thread === thread).length >= endedMax) return
    await (this.#options.markUse?.() ?? markJournalUse(disk, folder))
    const id = journalIdOf(this.#options, random.uint32())
    this.#journal = new Journal({ disk, folder, id, fileBytes, onRecord, onFailure })
  }

  async #retire (journal: Journal): Promise<void> {
    await journal.close()
    this.#journal = undefined
    this.#createAtTick = Math.max(this.#createAtTick, this.#ticks + journalPace.retryTicks)
    this.#sweepAtTick = 0
    this.#sweepTicks = 1
    if (!journal.hasOrphans && !journal.hasTickets) await removeJournal(this.#options.disk, this.#folder, journal.id)
  }

  /** Deletes the ended journals of this thread, and on thread 0 those of earlier runs, if no ticket names them. */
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
