/**
 * Runs a state machine on the log of a Raft group. The leader proposes entries (a *decision*), and the state changes
 * only by applying committed entries, in the same way on every replica. The next leader therefore already has the whole
 * state and can serve requests at once.
 *
 * ```
 *                 turn end                       committed
 *   decide ─ ─ ─ ─ ─ ─ ─ ─ ▶ [ one batch in the log ] ───────▶ machine.apply ──▶ decided(true)
 *                                      └── leadership is lost ─────────────────▶ decided(false)
 * ```
 * When leadership is lost, all waiting decisions fail before any further entry is applied. Their entries may or may not
 * survive, and another leader's entries may take their offsets.
 */
import { assert } from '../../base/assert.ts'
import type { Message } from '../../base/effect.ts'
import type { Offset, Term } from '../../base/ids.ts'
import { encodeInPlace } from '../../base/encoding/msgpack.ts'
import type { LogEvent } from '../../storage/log/log.ts'
import { logStartBatch } from '../../protocol/record/control-record.ts'
import { ValueBatch } from '../../protocol/record/value-batch.ts'
import type { Outbox } from '../../runtime/actor.ts'
import type { Decided, LogEntries, StateMachine } from './log-entries.ts'
import { LogTrimming, type TrimmingOptions } from './log-trimming.ts'
import { ReadIndexQueue } from './read-index-queue.ts'
import type { Replica, ReplicaMessage, ReplicaOwner } from './replica.ts'

export type { Decided, StateMachine } from './log-entries.ts'
export type { CompactionLimits } from './log-trimming.ts'

/** Lets a component propose changes to a replicated state machine, and read the machine's state. */
export interface Decisions<Entry> {
  /**
   * Proposes log entries, to be committed all together or not at all. An empty list just waits: `decided` is called
   * once all earlier proposals are committed, possibly before this call returns.
   */
  decide(entries: readonly Entry[], decided: Decided, out: Outbox): void
  /**
   * Calls back when the machine includes everything that was committed before this call. The callback receives false if
   * leadership was lost or could not be confirmed.
   */
  read(current: Decided, out: Outbox): void
}

export interface StateMachineOptions<Entry, Machine extends StateMachine<Entry>> extends TrimmingOptions {
  readonly entries: LogEntries<Entry, Machine>
  /**
   * Whether this replica may lead while its disk is full, in order to serve reads. If so, callers must check
   * {@link StateMachineHost.canDecide} each time before they propose entries.
   */
  readonly leadsWithFullDisk?: boolean
  /** Called once this replica is the leader and has applied everything that earlier leaders committed. */
  readonly led: (out: Outbox, now: number) => void
  /** Called when the host has stopped leading, after it has failed all proposals that were waiting to commit. */
  readonly deposed: (out: Outbox) => void
}

interface MachineMaintenance extends Message {
  readonly kind: 'machine-maintenance'
}
const maintenance: MachineMaintenance = { kind: 'machine-maintenance' }
const maintenanceMs = 1000
/** The limit on the total number of uncommitted proposals and waiting reads. */
const waitingMax = 50_000
/** Proposals from one event loop turn are written to the log as one batch. At this size, a batch is written early. */
const batchBytesMax = 1 << 20

export class StateMachineHost<Entry, Machine extends StateMachine<Entry>> implements Decisions<Entry>, ReplicaOwner {
  readonly #options: StateMachineOptions<Entry, Machine>
  readonly #replica: Replica
  readonly #entries: LogEntries<Entry, Machine>
  readonly #trimming: LogTrimming
  /** The term in which this host leads and accepts proposals; 0 if it does not. */
  #term = 0 as Term
  /** Collects the log entries proposed in this event loop turn until they are written. Each becomes one record. */
  readonly #batch = new ValueBatch()
  #gathered: Entry[] = []
  #gatheredFor: Decided[] = []
  readonly #reads: ReadIndexQueue<Decided>
  /** The number of calls of {@link decide} whose outcome has not been reported. */
  #waiting = 0
  #maintenanceSet = false
  #defersWrites = false
  /** The outbox of the message that is being handled. */
  #out!: Outbox

  constructor (options: StateMachineOptions<Entry, Machine>) {
    this.#options = options
    this.#replica = options.replica
    this.#entries = options.entries
    this.#reads = new ReadIndexQueue(options.replica, waitingMax)
    this.#trimming = new LogTrimming(options, out => this.#appendEmpty(out))
    this.#replica.own(this)
  }

  /** The machine, which holds only committed state. */
  get machine (): Machine {
    return this.#entries.machine
  }

  /**
   * Whether this replica is the leader, has applied all earlier commits, and has room for another waiting request.
   * Check this before calling {@link read}, or before calling {@link decide} with an empty list.
   */
  get canRead (): boolean {
    return this.#term !== 0 && !this.#reads.isFull(this.#waiting)
  }

  /** Whether {@link canRead} holds and the log also accepts appends. Check it before {@link decide}. */
  get canDecide (): boolean {
    return this.canRead && this.#replica.canAppend
  }

  /** Whether all proposed entries are committed and applied. */
  get isSettled (): boolean {
    return this.#entries.uncommittedCount === 0 && this.#gathered.length === 0
  }

  started (out: Outbox): void {
    this.#out = out
    this.#replica.start(out)
    if (this.#trimming.hasWork) this.#scheduleMaintenance(out)
  }

  decide (entries: readonly Entry[], decided: Decided, out: Outbox): void {
    assert(this.#term !== 0, 'only the leader decides')
    this.#waiting++
    if (entries.length === 0 && this.#gathered.length === 0) {
      if (!this.#entries.join(decided)) this.#tell(decided, true, out)
      return
    }
    for (const entry of entries) {
      this.#batch.add(encodeInPlace(entry))
      this.#gathered.push(entry)
    }
    this.#gatheredFor.push(decided)
    // A failed append runs the callbacks at once, which could re-enter the caller in the middle of its work. So append
    // a full batch now only if that is sure to succeed, and otherwise wait for the end of the event loop turn.
    if (this.#batch.bytes >= batchBytesMax && this.#replica.canAppend) this.#write(out)
    else out.turnEnd()
  }

  read (current: Decided, out: Outbox): void {
    assert(this.#term !== 0, 'only the leader knows the present state')
    const round = this.#reads.add(current, out)
    // A read normally completes when followers confirm the leader. A group's only voter needs no confirmation, so
    // complete the read at the end of this event loop turn instead.
    if (round <= this.#replica.confirmedRound) out.turnEnd()
  }

  /** Starts or stops keeping proposals in memory instead of writing them. A full batch is written regardless. */
  deferWrites (defers: boolean, out: Outbox): void {
    this.#defersWrites = defers
    if (!defers && this.#gathered.length > 0) out.turnEnd()
  }

  /**
   * Handles the replica's messages and the host's own.
   * @returns the resulting log event, or 'none'
   */
  receive (message: Message, out: Outbox, now: number): LogEvent {
    this.#out = out
    let event: LogEvent = 'none'
    if (message.kind === 'machine-maintenance') this.#maintenance(out, now)
    else {
      if (message.kind === 'turn-end' && this.#gathered.length > 0 && !this.#defersWrites) this.#write(out)
      event = this.#replica.receive(message as ReplicaMessage, out)
      // A log that rejects appends on a full disk needs maintenance to notice when space is free again.
      if (this.#replica.log.needsMaintenance) this.#scheduleMaintenance(out)
    }
    this.follow(out, now)
    return event
  }

  /**
   * Applies new commits and follows role changes. Call it after anything that may have changed the high watermark or
   * the role.
   */
  follow (out: Outbox, now: number): void {
    const { role, term } = this.#replica
    if (this.#term !== 0 && (role !== 'leader' || term !== this.#term)) this.#resign(out)
    for (const decided of this.#entries.commit(this.#replica.highWatermark, out)) this.#tell(decided, true, out)
    while (this.#reads.hasReady()) this.#reads.take()(true, out)
    if (
      this.#term === 0 && role === 'leader' && this.#replica.established && this.#entries.uncommittedCount === 0 &&
      this.#mayLead
    ) {
      this.#term = term
      if (this.#trimming.hasWork) this.#scheduleMaintenance(out)
      this.#options.led(out, now)
    }
  }

  /** Checks the replica too, but not the machine. */
  checkInvariants (): void {
    const waiting = this.#entries.decidedCount + this.#gatheredFor.length
    assert(this.#waiting === waiting, 'the count of waiting proposals matches their callbacks')
    assert(this.#term !== 0 || waiting + this.#gathered.length === 0, 'only a leader has proposals')
    assert((this.#gathered.length === 0) === (this.#gatheredFor.length === 0), 'unwritten entries have a callback')
    this.#entries.checkInvariants()
    this.#replica.checkInvariants()
  }

  async close (): Promise<void> {
    this.#options.snapshotTurn?.close()
    await this.#replica.close(false)
  }

  // ---- callbacks from the replica

  /** Called on a follower, after the batch has been queued in `#entries`. */
  appended (batch: Uint8Array): void {
    this.#trimming.appended(batch.length)
    this.#scheduleMaintenance(this.#out)
  }

  truncated (end: Offset): void {
    if (this.#term !== 0) this.#resign(this.#out)
    this.#entries.truncate(end)
    this.#trimming.truncated()
  }

  // ---- internals

  get #mayLead (): boolean {
    const { canAppend, log } = this.#replica
    return canAppend || (log.rejection === 'full' && this.#options.leadsWithFullDisk === true)
  }

  /** Writes this event loop turn's proposals to the log in one batch. */
  #write (out: Outbox): void {
    // Check again: while the proposals waited, the log may have begun to reject writes, or a leadership transfer may
    // have started.
    if (!this.#replica.canAppend) return this.#resign(out)
    const batch = this.#batch.finish()
    const entries = this.#gathered
    const endOffset = this.#replica.append(batch, out)
    this.#trimming.appended(batch.length)
    this.#entries.add({ endOffset, entries: () => entries, decided: this.#gatheredFor })
    this.#gathered = []
    this.#gatheredFor = []
    this.#scheduleMaintenance(out)
  }

  #resign (out: Outbox): void {
    this.#term = 0 as Term
    const waiting = [...this.#entries.takeDecided(), ...this.#gatheredFor]
    const reads = this.#reads.clear()
    this.#batch.clear()
    this.#gathered = []
    this.#gatheredFor = []
    for (const decided of waiting) this.#tell(decided, false, out)
    for (const current of reads) current(false, out)
    this.#options.deposed(out)
  }

  #tell (decided: Decided, committed: boolean, out: Outbox): void {
    this.#waiting--
    decided(committed, out)
  }

  #scheduleMaintenance (out: Outbox): void {
    if (this.#maintenanceSet) return
    this.#maintenanceSet = true
    out.timer(maintenanceMs, maintenance)
  }

  #maintenance (out: Outbox, now: number): void {
    const { log } = this.#replica
    this.#maintenanceSet = false
    log.maintain(now, out)
    if (this.#trimming.trim(out, now) || log.needsMaintenance) this.#scheduleMaintenance(out)
  }

  /**
   * Appends an empty batch in a format that every RingMQ version applies. Raft's own batches are never applied, so if
   * the log ends with them, this brings the applied offset up to the log's end.
   */
  #appendEmpty (out: Outbox): void {
    if (this.#term === 0 || !this.#replica.canAppend || this.#defersWrites) return
    const endOffset = this.#replica.append(logStartBatch(this.#replica.log.logStartOffset), out)
    this.#entries.add({ endOffset, entries: () => [], decided: [] })
  }
}
