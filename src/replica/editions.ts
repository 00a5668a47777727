/**
 * Makes a replica copy the purged part of a compacted log from one *edition* of it. Pieces of two logs may not fit
 * together below `purgeTo`:
 *
 * ```
 *  offset        10        20
 *  old leader    K=v  ...  K=null      has not compacted yet; the new replica copies offset 10 from here
 *  new leader    gap  ...  gap         has purged the tombstone; the new replica would keep K for ever
 * ```
 * All logs that are clean up to `purgeTo` share the edition `purgeTo`, because none of them holds a batch that needs a
 * purged tombstone or marker. A leader that is behind has the edition −term, which no other log shares.
 *
 * A follower saves the edition before it takes its first batch. If the edition changes before its copy has reached
 * `purgeTo`, it discards its log. An intact member never does, because `purgeTo` rises only over what all members hold.
 */
import type { Offset, Term } from '../base/domain/ids.ts'
import type { EffectSink } from '../base/effect.ts'
import { type Cleaned, neverCleaned } from '../log/cleaned-file.ts'
import type { Log } from '../log/log.ts'
import type { Edition } from '../raft/messages.ts'

/** A follower's decision on the leader's batches. After `wait` it drops them, and the leader sends them again. */
export type Verdict = 'append' | 'wait' | 'discard-log'

/** Whether the log holds no superseded record below `offset`. Retention may have removed that part altogether. */
export const isCleanUpTo = (log: Log, offset: number): boolean =>
  Math.max(log.compaction.cleaned.cleanEnd, log.firstOffset) >= offset

export class Editions {
  readonly #log: Log
  readonly #state: { readonly purgeTo: number }
  /** The record before the last save. If the log still has it, that save has failed, but may have reached the disk. */
  #replaced: Cleaned | undefined

  /** @param state  has the `purgeTo` of the log's newest compaction entry, committed or not */
  constructor (log: Log, state: { readonly purgeTo: number }) {
    this.#log = log
    this.#state = state
  }

  /** Returns the edition in which a leader sends batches from `offset` on; undefined if they need none. */
  at (offset: Offset, term: Term): Edition | undefined {
    const { purgeTo } = this.#state
    if (offset >= purgeTo) return undefined
    return { purgeTo: purgeTo as Offset, id: isCleanUpTo(this.#log, purgeTo) ? purgeTo : -term }
  }

  /** Whether batches that were read for the edition `planned` may still be sent. */
  isCurrent (planned: Edition | undefined, offset: Offset, term: Term): boolean {
    const current = this.at(offset, term)
    return planned?.id === current?.id && planned?.purgeTo === current?.purgeTo
  }

  /** Decides on batches of this edition that would extend a follower's log. */
  judge (edition: Edition | undefined, out: EffectSink): Verdict {
    const { firstOffset, logEndOffset, compaction } = this.#log
    if (logEndOffset === firstOffset) return this.#adopt(edition?.id, out) ? 'append' : 'wait'
    const saved = compaction.cleaned.edition
    const isCopying = logEndOffset < (edition?.purgeTo ?? 0) || logEndOffset < (saved ?? 0)
    return isCopying && edition?.id !== saved ? 'discard-log' : 'append'
  }

  /** Saves the edition of an empty log. Returns whether it is durable. */
  #adopt (id: number | undefined, out: EffectSink): boolean {
    const { compaction } = this.#log
    if (compaction.isSaving) return false
    const { cleaned } = compaction
    if (cleaned.edition === id && cleaned !== this.#replaced) return true
    // A copy of a clean log is clean too.
    const cleanEnd = Math.max(0, id ?? 0) as Offset
    if (compaction.save({ ...neverCleaned, edition: id, cleanEnd }, out)) this.#replaced = cleaned
    return false
  }
}
