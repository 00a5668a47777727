/**
 * The rows that a partition keeps until they are due: its messages (`PendingMessages`) or its jobs (`PendingJobs`).
 * This class is the partition's interface to both, and has what they share: replay, leadership, and disk space.
 *
 * ```
 *  every replica   log -> LogReplay -> PendingStore -> set, ended
 *  the leader      elected -> established, log replayed -> begin -> progress ... -> deposed or log truncated -> stop
 * ```
 * A leader writes to its rows only when it is established and has replayed the log as of its election. So it never
 * repeats what an earlier leader has done.
 */
import type { Message } from '../../base/effect.ts'
import type { Offset } from '../../base/domain/ids.ts'
import type { PendingStatus } from '../../base/domain/pending-status.ts'
import type { RowMover } from '../../pending/rows.ts'
import type { PendingStore, RowsWatcher } from '../../pending/store.ts'
import type { Outbox } from '../../runtime/actor.ts'
import { BusyRows } from './busy-rows.ts'
import { Relocation, type RelocationMessage, type RelocationOptions } from './relocation.ts'
import type { Taken } from './intake.ts'
import { KeptFiles } from './kept-files.ts'
import { type ReplayMessage, LogReplay } from './log-replay.ts'
import type { PendingReplica } from './ports.ts'
import { DiskSpace, type DiskSpaceMessage } from './disk-space.ts'

export interface PendingOptions extends RelocationOptions {
  /** Knows on every replica where the first row was put into the log. */
  readonly state: { pendingFrom: Offset | undefined, bodiesFrom: number }
  /** The date at the monotonic moment `now`, in milliseconds. */
  readonly wallMs: (now: number) => number
}

export abstract class Pending implements RowsWatcher {
  readonly #options: PendingOptions
  protected readonly replica: PendingReplica
  protected readonly busy = new BusyRows()
  protected readonly space: DiskSpace
  protected readonly relocation: Relocation
  readonly #keptFiles: KeptFiles
  /** Undefined: nothing was ever put into this log. */
  protected replay: LogReplay | undefined
  /** The term in which this replica leads; 0: it does not, or was deposed. */
  protected term = 0
  /** Where the log ended when that began. */
  #ledFrom = 0
  /** The leader is established and has replayed the log up to there: it may write to its rows. */
  protected isReady = false
  /** The store begins anew: what was known of its rows is void. */
  #isCut = false
  /** The table of rows has more to move before it is small again. */
  #isCompacting = false
  /** For the callbacks of the store. */
  protected out!: Outbox

  constructor (options: PendingOptions) {
    const { replica, share, reads, state } = this.#options = options
    this.replica = replica
    this.space = new DiskSpace(replica, share)
    this.relocation = new Relocation(options, this.busy, this.space)
    this.#keptFiles = new KeptFiles(replica.log, reads, state)
  }

  // ---- what messages and jobs do differently

  /** No request waits for its response. */
  abstract get isIdle (): boolean
  /** Appends a client's batch if it has delayed messages. Returns undefined if it has none. */
  abstract take (records: Uint8Array, prepares: boolean, now: number, out: Outbox): Taken | undefined
  /** All requests of the turn are here: what they come to is written as one batch. */
  abstract endTurn (out: Outbox, now: number): void
  abstract set (row: number): void
  abstract ended (row: number, id: number, outcome: PendingStatus): void
  /** The leader has become ready. */
  protected abstract begin (out: Outbox): void
  /** Does what has become possible. Called after each event, on every replica. */
  protected abstract progress (out: Outbox, now: number): void
  /** Calls {@link moveRows}, and updates whatever refers to rows by their numbers. */
  protected abstract compact (out: Outbox): void

  // ---- what they share

  get store (): PendingStore | undefined {
    return this.replay?.store
  }

  /** Of messages that are pending, behind the log's start. */
  get hiddenBytes (): number {
    const rows = this.store?.rows
    return rows === undefined ? 0 : rows.bytes - rows.bytesBefore(this.replica.log.readableSegments[0]!.base)
  }

  /** Rows have entries in flight, or are about to. */
  get isDelivering (): boolean {
    return this.relocation.isRunning || this.busy.count > 0
  }
  /** See {@link KeptFiles.needsSync}. */
  get needsSync (): boolean {
    return this.#keptFiles.needsSync
  }
  /** Retention must not wait for its next check: the disk is nearly full. */
  get needsPromptRetention (): boolean {
    return this.space.isShort
  }
  /** {@link releaseFiles} has something to do. */
  get needsMaintenance (): boolean {
    const { store } = this
    return store !== undefined && (this.#keptFiles.isOutdated(store) || this.space.isShort || this.#isCompacting)
  }

  /** The disk has too little room for more messages: what is pending needs it. */
  get isShortOfSpace (): boolean {
    return this.space.isShort
  }
  /** What became due meanwhile would be late by as long as a move takes. */
  get mustStay (): boolean {
    return this.store !== undefined && this.store.rows.count > 0
  }

  /** Handles a request or an event. Returns false if the message is for another component. */
  receive (message: Message, out: Outbox, now: number): boolean {
    const event = message as ReplayMessage | RelocationMessage | DiskSpaceMessage
    this.out = out
    switch (event.kind) {
      case 'pending-relocation-read':
      case 'pending-relocation-step':
        if (this.isReady) this.relocation.received(event, this.store!, this.dateMs(now), out)
        break
      case 'pending-space-check':
      case 'pending-space-read':
        this.space.received(event, this.store!, now, out)
        break
      case 'pending-log-read':
      case 'pending-read-again':
      case 'pending-rows-read':
      case 'pending-rows-step':
        this.replay?.received(event, out)
        break
      default:
        event satisfies never
        return false
    }
    this.resume(out, now)
    return true
  }

  /** Call it after anything that may have moved the high watermark, the role or the term. */
  advance (out: Outbox, now: number): void {
    const { replayFrom } = this
    this.out = out
    if (this.replay === undefined && replayFrom !== undefined) {
      const { reads, holdsJobs = false } = this.#options
      this.replay = new LogReplay(this.replica, reads, replayFrom, holdsJobs, out)
      this.replay.store.watcher = this
    }
    if (this.#isCut) this.stop(out)
    const { role, term, log } = this.replica
    if (role === 'leader' && term !== this.term) {
      this.term = term
      this.#ledFrom = log.logEndOffset
    }
    this.resume(out, now)
  }

  /** Lets go of files that no pending message needs, and empties those that few do. Call it now and then. */
  releaseFiles (out: Outbox): void {
    const { store } = this
    if (store === undefined) return
    this.#keptFiles.release(store)
    if (this.#isCompacting) this.compact(out)
    if (this.isReady) this.relocation.check(store, out)
  }

  /** Gives back the memory of an earlier burst. Call it now and then. */
  shrink (out: Outbox): void {
    if (this.replay === undefined) return
    this.relocation.shrink()
    this.compact(out)
  }

  /** Call it now and then while the partition is written to. */
  checkSpace (out: Outbox, now: number): void {
    if (this.store !== undefined) this.space.check(this.store, now, out)
  }

  /** This replica leads no more, or in another term: who waits is told before anything else is said. */
  deposed (out: Outbox): void {
    this.term = 0
    this.stop(out)
  }

  /** The log was cut, or begins anew. */
  truncated (end: Offset): void {
    const { state } = this.#options
    if (this.replay?.truncated(end, state.pendingFrom ?? end) !== true) return
    this.#isCut = true
    state.bodiesFrom = 0
  }

  async close (): Promise<void> {
    // Its share of the thread's memory goes back.
    this.relocation.stop()
    await this.replay?.close()
  }

  /** The offset at which the replay begins; undefined while there is nothing to replay. */
  protected get replayFrom (): Offset | undefined {
    return this.#options.state.pendingFrom
  }

  protected resume (out: Outbox, now: number): void {
    this.replay?.advance(out)
    const isEstablished = this.term !== 0 && this.replica.established
    if (!this.isReady && isEstablished && this.replay?.hasReached(this.#ledFrom) === true) {
      this.isReady = true
      this.begin(out)
    }
    this.progress(out, now)
  }

  /** The leader was deposed, or the store begins anew: nothing that is in flight counts any more. */
  protected stop (_out: Outbox): void {
    this.isReady = this.#isCut = false
    this.#keptFiles.stop()
    this.relocation.stop()
    this.busy.clear()
  }

  /** Gives some rows that are not busy lower numbers, if the table is nearly empty. Returns whether any has moved. */
  protected moveRows ({ canMove, moved }: RowMover, out: Outbox): boolean {
    this.#isCompacting = this.replay!.compact({ canMove: row => !this.busy.has(row) && canMove(row), moved }, out) > 0
    return this.#isCompacting
  }

  /** In whole milliseconds, as it stands in batches. */
  protected dateMs (now: number): number {
    return Math.floor(this.#options.wallMs(now))
  }
}
