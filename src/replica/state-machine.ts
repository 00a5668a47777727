/**
 * Runs a state machine over the log of a Raft group. The leader decides; replaying what is committed is all that ever changes the state, on
 * every replica alike. So whoever leads next knows everything, and answers at once.
 *
 * ```
 *                 turn end                       committed
 *   decide ─ ─ ─ ─ ─ ─ ─ ─ ▶ [ one batch in the log ] ───────▶ machine.apply ──▶ decided(true)
 *                                      └── it leads no more ───────────────────▶ decided(false)
 * ```
 * Whoever waits when the lead is lost is told so before anything else is committed: the entry may be there or not, and at its offset may
 * stand another leader's.
 */
import { assert } from '../base/assert.ts'
import type { Message } from '../base/effect.ts'
import type { Offset, Term } from '../base/domain/ids.ts'
import { encodeInPlace } from '../base/encoding/msgpack.ts'
import type { LogEvent } from '../log/log.ts'
import { isOnlyVoter } from '../raft/configuration.ts'
import { logStartBatch } from '../record/control-record.ts'
import { ValueBatch } from '../record/value-batch.ts'
import type { Outbox } from '../runtime/actor.ts'
import type { Decided, LogEntries, StateMachine } from './log-entries.ts'
import { LogTrimming, type TrimmingOptions } from './log-trimming.ts'
import { ReadIndexQueue } from './read-index-queue.ts'
import type { Replica, ReplicaMessage, ReplicaOwner } from './replica.ts'

export type { Decided, StateMachine } from './log-entries.ts'
export type { CompactionLimits } from './log-trimming.ts'

/** What whoever decides sees of the host. */
export interface Decisions<Entry> {
  /** Entries of one decision are committed together, or none of them. Without any it is told when all earlier ones are: at once, if they are. */
  decide(entries: readonly Entry[], decided: Decided, out: Outbox): void
  /** Calls back when all that was committed before this question is in the machine; false: this is not the leader, or was not certain of it. */
  read(current: Decided, out: Outbox): void
}

export interface StateMachineOptions<Entry, Machine extends StateMachine<Entry>> extends TrimmingOptions {
  readonly entries: LogEntries<Entry, Machine>
  /** Whether it leads also while its disk is full: what it knows can be read. Its owner asks {@link StateMachineHost.canDecide} before every decision. */
  readonly leadsWithFullDisk?: () => boolean
  /** It leads, and all that earlier leaders committed is in the machine. */
  readonly led: (out: Outbox, now: number) => void
  /** It leads no more. Everybody who waited for a decision has been told. */
  readonly deposed: (out: Outbox) => void
}

interface MachineMaintenance extends Message {
  readonly kind: 'machine-maintenance'
}
const maintenance: MachineMaintenance = { kind: 'machine-maintenance' }
const maintenanceMs = 1000
/** Decisions and reads that may wait. */
const waitingMax = 50_000
/** What one turn decides goes into one batch, up to this size. */
const batchBytesMax = 1 << 20

export class StateMachineHost<Entry, Machine extends StateMachine<Entry>> implements Decisions<Entry>, ReplicaOwner {
  readonly #options: StateMachineOptions<Entry, Machine>
  readonly #replica: Replica
  readonly #entries: LogEntries<Entry, Machine>
  readonly #trimming: LogTrimming
  /** The term that it decides in; 0: it does not. */
  #term = 0 as Term
  /** What this turn decided, not in the log yet: a record for each entry. */
  readonly #batch = new ValueBatch()
  #gathered: Entry[] = []
  #gatheredFor: Decided[] = []
  readonly #reads: ReadIndexQueue<Decided>
  /** Decisions whose outcome has not been reported. */
  #waiting = 0
  #maintenanceSet = false
  /** Set while a message is handled. */
  #out!: Outbox

  constructor (options: StateMachineOptions<Entry, Machine>) {
    this.#options = options
    this.#replica = options.replica
    this.#entries = options.entries
    this.#reads = new ReadIndexQueue(options.replica, waitingMax)
    this.#trimming = new LogTrimming(options, out => this.#appendEmpty(out))
    this.#replica.own(this)
  }

  /** As it is committed. */
  get machine (): Machine {
    return this.#entries.machine
  }

  /** It leads and knows everything. Ask before {@link read}, and before a decision without entries. */
  get canRead (): boolean {
    return this.#term !== 0 && !this.#reads.isFull(this.#waiting)
  }

  /** Also its log takes entries. Ask before {@link decide}. */
  get canDecide (): boolean {
    return this.canRead && this.#replica.canAppend
  }

  /** All that was decided is committed. */
  get isSettled (): boolean {
    return this.#entries.uncommittedCount === 0 && this.#gathered.length === 0
  }

  started (out: Outbox): void {
    this.#out = out
    this.#replica.start(out)
    if (this.#trimming.hasWork) this.#keepUp(out)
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
    // Whoever decides may be in the middle of something: that it may not append any more, it learns at the end of the turn.
    if (this.#batch.bytes >= batchBytesMax && this.#replica.canAppend) this.#write(out)
    else out.turnEnd()
  }

  read (current: Decided, out: Outbox): void {
    assert(this.#term !== 0, 'only the leader knows the present state')
    const round = this.#reads.add(current, out)
    // Whoever has nobody to ask hears no answer that could end the wait.
    if (round <= this.#replica.confirmedRound) out.turnEnd()
  }

  /** Takes every message of the replica, and its own. @returns what happened to the log, 'none' otherwise */
  receive (message: Message, out: Outbox, now: number): LogEvent {
    this.#out = out
    let event: LogEvent = 'none'
    if (message.kind === 'machine-maintenance') this.#maintenance(out, now)
    else {
      if (message.kind === 'turn-end' && this.#gathered.length > 0) this.#write(out)
      event = this.#replica.receive(message as ReplicaMessage, out)
      if (event === 'ready') this.#checkApplied()
      // A log that refuses looks for room only then.
      if (this.#replica.log.needsMaintenance) this.#keepUp(out)
    }
    this.follow(out, now)
    return event
  }

  /** After anything that may have moved the high watermark or the role. */
  follow (out: Outbox, now: number): void {
    const { role, term } = this.#replica
    if (this.#term !== 0 && (role !== 'leader' || term !== this.#term)) this.#resign(out)
    for (const decided of this.#entries.commit(this.#replica.highWatermark)) this.#tell(decided, true, out)
    while (this.#reads.hasReady()) this.#reads.take()(true, out)
    if (
      this.#term === 0 && role === 'leader' && this.#replica.established && this.#entries.uncommittedCount === 0 &&
      this.#mayLead
    ) {
      this.#term = term
      if (this.#trimming.hasWork) this.#keepUp(out)
      this.#options.led(out, now)
    }
  }

  /** Unless each write is synced, a log may have lost what was applied. The only voter gets it from nobody: its actor restarts, and recovers from the files. */
  #checkApplied (): void {
    const { log, configuration, self } = this.#replica
    if (log.logEndOffset < this.#entries.appliedEnd && isOnlyVoter(configuration, self)) {
      throw new Error('the only replica has lost entries that were applied')
    }
  }

  async close (): Promise<void> {
    await this.#replica.close(false)
  }

  // ---- what the replica tells

  /** As follower: the entries are there by now. */
  appended (batch: Uint8Array): void {
    this.#trimming.appended(batch.length)
    this.#keepUp(this.#out)
  }

  truncated (end: Offset): void {
    if (this.#term !== 0) this.#resign(this.#out)
    this.#entries.truncate(end)
    this.#trimming.truncated()
  }

  // ---- one step further

  get #mayLead (): boolean {
    const { canAppend, log } = this.#replica
    return canAppend || (log.rejection === 'full' && this.#options.leadsWithFullDisk?.() === true)
  }

  /** Puts what was decided in this turn into the log, as one batch. */
  #write (out: Outbox): void {
    // The log refuses since it was asked, or the lead is being handed over.
    if (!this.#replica.canAppend) return this.#resign(out)
    const batch = this.#batch.finish()
    const entries = this.#gathered
    const endOffset = this.#replica.append(batch, out)
    this.#trimming.appended(batch.length)
    this.#entries.add({ endOffset, entries: () => entries, decided: this.#gatheredFor })
    this.#gathered = []
    this.#gatheredFor = []
    this.#keepUp(out)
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

  #keepUp (out: Outbox): void {
    if (this.#maintenanceSet) return
    this.#maintenanceSet = true
    out.timer(maintenanceMs, maintenance)
  }

  #maintenance (out: Outbox, now: number): void {
    const { log } = this.#replica
    this.#maintenanceSet = false
    log.maintain(now, out)
    if (this.#trimming.trim(out, now) || log.needsMaintenance) this.#keepUp(out)
  }

  /** Appends a batch without entries. Replicas of every version apply it, and do not apply Raft's own before it. */
  #appendEmpty (out: Outbox): void {
    if (this.#term === 0 || !this.#replica.canAppend) return
    const endOffset = this.#replica.append(logStartBatch(this.#replica.log.logStartOffset), out)
    this.#entries.add({ endOffset, entries: () => [], decided: [] })
  }
}
