/**
 * Tracks whether a replica may have lost log entries that it had acknowledged (log loss). A marker file stays on disk
 * until the replica recovers, or a restart would hide the loss. If removing the file fails, the removal is retried.
 */
import { assert } from '../../base/assert.ts'
import type { Effect, Message } from '../../base/effect.ts'
import type { Offset } from '../../base/ids.ts'
import type { LogLossOver, LogDiverged, Verdict } from './log-loss-markers.ts'
import type { Outbox } from '../../runtime/actor.ts'
import { Reopening } from '../../runtime/actors/cell.ts'

interface RetryRemoval extends Message {
  readonly kind: 'note-again'
}
const retryRemoval: RetryRemoval = { kind: 'note-again' }
const removalRetryMs = 1000

export type LogLossMessage = LogLossOver | RetryRemoval | LogDiverged

export interface LogLossEffects {
  readonly over: Effect
  condemn(verdict: Verdict): Effect
}

export class ReplicaLogLoss {
  readonly #markers: LogLossEffects | undefined
  /** Whether the replica may have lost log entries that it had acknowledged, and has not recovered yet. */
  lasts: boolean
  /** Whether a marker file on disk warns that log entries may be lost. Stays true until the file is removed. */
  isMarked: boolean
  /** Why the log is being closed for good; undefined if it is not. */
  #discardReason: string | undefined

  /** @param markers  writes and removes the files that record data loss; undefined if none are kept */
  constructor (markers: LogLossEffects | undefined, lasts: boolean, isMarked: boolean) {
    this.#markers = markers
    this.lasts = lasts
    this.isMarked = isMarked
  }

  /** Called once the replica has recovered and may vote again. Removes the marker file that warns of data loss. */
  end (out: Outbox): void {
    this.lasts = false
    if (this.isMarked) out.effect(this.#markers!.over)
  }

  /**
   * Called when the leader's log differs at `offset` from what this replica knows to be committed. That can happen if
   * not every write is synced to disk, and a majority of replicas lose the same writes. Nothing is truncated: the next
   * opening sets the log aside, or leaves the decision to an operator.
   * @throws if this replica keeps no marker files, because only such a file can tell the next opening
   */
  diverge (offset: Offset, out: Outbox): void {
    if (this.#markers === undefined) {
      throw new Error(`committed entries are never truncated, but the leader conflicts at offset ${offset}`)
    }
    this.#condemn(
      'diverged',
      `the log diverges from the leader's at offset ${offset}, which was committed here: ` +
        'other replicas have lost that entry',
      out
    )
  }

  /**
   * Writes a marker file that makes the replica restart with an empty log. The replica is then barred from voting
   * (log loss), so it cannot help to elect a candidate that lacks committed entries.
   */
  discard (reason: string, out: Outbox): void {
    this.#condemn('discarded', `${reason}, so this log is discarded`, out)
  }

  #condemn (verdict: Verdict, reason: string, out: Outbox): void {
    assert(this.#markers !== undefined, 'a log is discarded through a note')
    if (this.#discardReason === undefined) out.effect(this.#markers.condemn(verdict))
    this.#discardReason = reason
  }

  /** @throws once the log's verdict is on disk, so that the actor restarts */
  handle (message: LogLossMessage, out: Outbox): void {
    switch (message.kind) {
      case 'amnesia-over':
        if (message.isMarked) this.isMarked = false
        else out.timer(removalRetryMs, retryRemoval)
        break
      case 'note-again':
        out.effect(this.#markers!.over)
        break
      case 'log-diverged':
        if (!message.isMarked) {
          this.#discardReason = undefined
          break
        }
        throw new Reopening(this.#discardReason)
    }
  }
}
