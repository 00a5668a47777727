/** The part of the group and transaction coordinators in backups. Each contributes a snapshot of its table. */
import { cutLimits } from '../../../protocol/domain/cut-steps.ts'
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import type { LogEntries, StateMachine } from '../../../replication/replica/log-entries.ts'
import type { Replica } from '../../../replication/replica/replica.ts'
import type { Outbox } from '../../../runtime/actor.ts'
import { Cuts, type Hold, reply } from './cuts.ts'
import type { BackupCheck, BackupMessage, BackupStep } from './messages.ts'

type Entries = Pick<LogEntries<unknown, StateMachine<unknown>>, 'uncommittedCount' | 'ifCommitted'>

export class CoordinatorCuts extends Cuts {
  protected readonly entries: Entries

  constructor (replica: Replica, entries: Entries) {
    super(replica)
    this.entries = entries
  }

  mark (hold: Hold): boolean {
    const { replica } = this
    // Such a leader has proposed nothing, but an earlier one may have acknowledged the entries that wait here.
    const presumed = replica.uncommittableEnd === undefined ? undefined : this.entries.ifCommitted()
    hold.bounds = this.appliedBounds(presumed?.appliedEnd)
    hold.snapshot = presumed === undefined
      ? replica.snapshot()
      : replica.state.snapshot(presumed.appliedEnd, undefined, presumed.snapshot())
    return true
  }
}

export interface CoordinatorDependencies {
  readonly host: { deferWrites(defers: boolean, out: Outbox): void }
  readonly entries: Entries
}

/**
 * A transaction coordinator's table must not change while the partitions mark their ends, so its writes are paused from
 * `mark` to `resume`. The coordinator acts only on committed entries, and sees the pause as a slow disk.
 */
export class TransactionCuts extends CoordinatorCuts {
  readonly #dependencies: CoordinatorDependencies
  /** Overlapping cuts share one pause and its time limit. */
  #pause: { readonly sinceMs: number, readonly cutIds: Set<number> } | undefined
  /** After a pause, the next one must wait equally long, so that the requests which queued up can finish. */
  #nextPauseAtMs = -Infinity

  constructor (replica: Replica, dependencies: CoordinatorDependencies) {
    super(replica, dependencies.entries)
    this.#dependencies = dependencies
  }

  override receive (message: BackupMessage, out: Outbox, now: number): void {
    super.receive(message, out, now)
    const pause = this.#pause
    if (pause !== undefined && (pause.cutIds.size === 0 || now >= pause.sinceMs + cutLimits.pauseMsMax)) {
      this.#nextPauseAtMs = now + Math.min(now - pause.sinceMs, cutLimits.pauseMsMax)
      this.#pause = undefined
    }
    this.#dependencies.host.deferWrites(this.isPaused(), out)
  }

  isPaused (): boolean {
    return this.#pause !== undefined
  }

  override mark (hold: Hold): boolean {
    const isSettled = this.entries.uncommittedCount === 0 || this.replica.uncommittableEnd !== undefined
    return (isSettled || !this.isPaused()) && super.mark(hold)
  }

  /** Whether the snapshot has all that the table has. If so, it does not matter whether the pause has ended early. */
  isUnchanged ({ bounds }: Hold): boolean {
    return bounds !== undefined && this.replica.state.appliedEnd! <= bounds.end
  }

  protected override step (request: BackupStep, out: Outbox, now: number): void {
    const { cutId, step } = request
    const hold = this.holds.get(cutId)
    if (hold !== undefined && step === 'resume') {
      this.#pause?.cutIds.delete(cutId)
      return reply(request, this.isUnchanged(hold) ? ErrorCode.NONE : ErrorCode.INVALID_TXN_STATE, out)
    }
    if (hold !== undefined && step === 'mark' && hold.term === undefined && this.leads) {
      if (now < this.#nextPauseAtMs) return reply(request, ErrorCode.CONCURRENT_TRANSACTIONS, out)
      if (this.#pause === undefined) {
        this.#pause = { sinceMs: now, cutIds: new Set() }
        out.timer<BackupCheck>(cutLimits.pauseMsMax, { kind: 'backup-check', cause: 'pause-due' })
      }
      this.#pause.cutIds.add(cutId)
    }
    super.step(request, out, now)
  }

  protected override release (cutId: number, out: Outbox): void {
    this.#pause?.cutIds.delete(cutId)
    super.release(cutId, out)
  }
}
