/**
 * What a replica's log has lost, or may have, and what is noted of that on disk: the next start would not know it by itself. Notes that
 * the disk does not take are written again, as long as they are true.
 */
import type { Effect, Message } from '../base/effect.ts'
import type { Offset } from '../base/domain/ids.ts'
import type { AmnesiaBegun, AmnesiaOver, LogDiverged } from './amnesia-notes.ts'
import type { Outbox } from '../runtime/actor.ts'

interface NoteAgain extends Message {
  readonly kind: 'note-again'
}
const noteAgain: NoteAgain = { kind: 'note-again' }
const noteRetryMs = 1000

export type AmnesiaMessage = AmnesiaBegun | AmnesiaOver | NoteAgain | LogDiverged

export interface AmnesiaEffects {
  readonly begun: Effect
  readonly over: Effect
  readonly diverged: Effect
}

export class ReplicaAmnesia {
  readonly #notes: AmnesiaEffects | undefined
  /** It has lost, or may have, what it once acknowledged, and does not hold it again yet. */
  lasts: boolean
  /** A note on disk says so, or did a moment ago. */
  noted: boolean
  #divergedAt: Offset | undefined

  /** @param notes  undefined: nothing is noted anywhere */
  constructor (notes: AmnesiaEffects | undefined, lasts: boolean, noted: boolean) {
    this.#notes = notes
    this.lasts = lasts
    this.noted = noted
  }

  begin (out: Outbox): void {
    this.lasts = true
    this.noted = this.#notes !== undefined
    if (this.#notes !== undefined) out.effect(this.#notes.begun)
  }

  /** It holds again what the others do. */
  end (out: Outbox): void {
    this.lasts = false
    if (this.noted) out.effect(this.#notes!.over)
  }

  /**
   * From `offset` on the leader has something else than what was committed here. Where not every write is synced, a majority may have
   * lost that at once. What goes on is theirs: this log is given up, and comes again from them.
   * @throws when there are no notes by which the next start would know
   */
  diverge (offset: Offset, out: Outbox): void {
    if (this.#notes === undefined) {
      throw new Error(`what is committed is never cut: the leader has something else at offset ${offset}`)
    }
    if (this.#divergedAt === undefined) out.effect(this.#notes.diverged)
    this.#divergedAt = offset
  }

  /** @throws when the log is to be given up: the actor is restarted, and begins anew */
  handle (message: AmnesiaMessage, out: Outbox): void {
    switch (message.kind) {
      case 'amnesia-begun':
        if (!message.noted && this.lasts) out.timer(noteRetryMs, noteAgain)
        break
      case 'amnesia-over':
        // It may have forgotten again meanwhile.
        if (this.lasts) break
        if (message.noted) this.noted = false
        else out.timer(noteRetryMs, noteAgain)
        break
      case 'note-again':
        out.effect(this.lasts ? this.#notes!.begun : this.#notes!.over)
        break
      case 'log-diverged':
        if (!message.noted) {
          this.#divergedAt = undefined
          break
        }
        throw new Error(
          `the leader has something else at offset ${this.#divergedAt}, which was committed here: others have lost it, and this log is given up`
        )
    }
  }
}
