/**
 * Makes a follower copy the old part of a compacted log from a single version (*edition*) of it. Below `purgeTo`,
 * replicas may have removed (*purged*) tombstones, so pieces of two logs may not fit together:
 *
 * ```
 *  offset        10        20
 *  old leader    K=v  ...  K=null      has not compacted yet; the new replica copies offset 10 from here
 *  new leader    gap  ...  gap         has purged the tombstone; the new replica would keep K for ever
 * ```
 * All logs that are compacted up to `purgeTo` share the edition `purgeTo`, because none of them holds a batch that
 * needs a purged tombstone or transaction marker. A leader that has not compacted that far uses its negated term as the
 * edition, which no other log shares.
 *
 * A follower saves the edition before it appends its first batch. If the edition changes before its copy has reached
 * `purgeTo`, it discards its log. This never happens to an intact member, because `purgeTo` advances only over offsets
 * that all members hold.
 */
import type { Offset, Term } from '../base/ids.ts'
import type { EffectSink } from '../base/effect.ts'
import { type Cleaned, neverCleaned } from '../log/compaction/cleaned-file.ts'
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
  /**
   * The log's compaction state before the last attempt to save which version of the leader's log it copies. If the log
   * still reports this object, the save failed. It may have reached the disk anyway, so even the old version must be
   * saved again.
   */
  #replaced: Cleaned | undefined

  /**
   * @param state  gives the offset below which the log's newest compaction entry, committed or not, allows tombstones
   *   to be removed
   */
  constructor (log: Log, state: { readonly purgeTo: number }) {
    this.#log = log
    this.#state = state
  }

  /**
   * Returns the version of the compacted log that a leader's batches from `offset` on belong to; undefined at or above
   * `purgeTo`, where no tombstones have been removed.
   */
  at (offset: Offset, term: Term): Edition | undefined {
    const { purgeTo } = this.#state
    if (offset >= purgeTo) return undefined
    return { purgeTo: purgeTo as Offset, id: isCleanUpTo(this.#log, purgeTo) ? purgeTo : -term }
  }

  /**
   * Whether the compacted log still has the version `planned` that it had when a read began. If not, the batches that
   * were read must not be sent.
   */
  isCurrent (planned: Edition | undefined, offset: Offset, term: Term): boolean {
    const current = this.at(offset, term)
    return planned?.id === current?.id && planned?.purgeTo === current?.purgeTo
  }

  /**
   * Decides whether a follower appends batches from this version of the leader's compacted log. An empty log first
   * saves the version, and a log that is partly copied from another version must be discarded.
   */
  judge (edition: Edition | undefined, out: EffectSink): Verdict {
    const { firstOffset, logEndOffset, compaction } = this.#log
    if (logEndOffset === firstOffset) return this.#adopt(edition?.id, out) ? 'append' : 'wait'
    const saved = compaction.cleaned.edition
    const isCopying = logEndOffset < (edition?.purgeTo ?? 0) || logEndOffset < (saved ?? 0)
    return isCopying && edition?.id !== saved ? 'discard-log' : 'append'
  }

  /**
   * Starts saving which version of the leader's log this empty log is about to copy. Returns true once it is durable.
   */
  #adopt (id: number | undefined, out: EffectSink): boolean {
    const { compaction } = this.#log
    if (compaction.isSaving) return false
    const { cleaned } = compaction
    if (cleaned.edition === id && cleaned !== this.#replaced) return true
    // A positive id means that the leader's log is compacted up to that offset, so the copy will be too.
    const cleanEnd = Math.max(0, id ?? 0) as Offset
    if (compaction.save({ ...neverCleaned, edition: id, cleanEnd }, out)) this.#replaced = cleaned
    return false
  }
}
