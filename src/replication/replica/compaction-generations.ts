/**
 * Keeps a follower from mixing differently compacted versions (*generations*) of a log. Below the offset `purgeTo`,
 * replicas may have removed (*purged*) the tombstones that delete keys, so copying from two leaders can miss a
 * deletion:
 *
 * ```
 *  offset        10        20
 *  old leader    K=v  ...  K=null      has not compacted yet; the new replica copies offset 10 from here
 *  new leader    gap  ...  gap         has purged the tombstone; the new replica would keep K for ever
 * ```
 * All logs that are compacted up to `purgeTo` share the generation `purgeTo`, because none of them holds a batch that
 * needs a purged tombstone or transaction marker. A leader that has not compacted that far uses its negated term as the
 * generation, which no other log shares.
 *
 * A follower saves the generation before it appends its first batch. If the generation changes before its copy has
 * reached `purgeTo`, it discards its log. This never happens to an intact member, because `purgeTo` advances only over
 * offsets that all members hold.
 */
import type { Offset, Term } from '../../base/ids.ts'
import type { EffectSink } from '../../base/effect.ts'
import { type Cleaned, neverCleaned } from '../../storage/log/compaction/cleaned-file.ts'
import type { Log } from '../../storage/log/log.ts'
import type { CompactionGeneration } from '../raft/messages.ts'

/** What a follower does with batches from the leader. `wait` means to drop them, and the leader will resend them. */
export type Verdict = 'append' | 'wait' | 'discard-log'

/** Returns the offset below which the whole log has been compacted, or has been deleted by retention. */
export const cleanEndOf = (log: Log): number => Math.max(log.compaction.cleaned.cleanEnd, log.firstOffset)
export const isCleanUpTo = (log: Log, offset: number): boolean => cleanEndOf(log) >= offset

export class CompactionGenerations {
  readonly #log: Log
  readonly #state: { readonly purgeTo: number }
  /**
   * The log's compaction state from before the last save of the generation (the version of the leader's log being
   * copied). If the log still has this object, that save failed. It is then unknown which generation is on disk, so the
   * next one must be saved even if it seems unchanged.
   */
  #replaced: Cleaned | undefined

  /**
   * @param state provides the offset `purgeTo`. Before that offset, compaction may remove the records that delete keys
   *   (tombstones). The value comes from the newest log entry that orders a compaction, committed or not.
   */
  constructor (log: Log, state: { readonly purgeTo: number }) {
    this.#log = log
    this.#state = state
  }

  /**
   * On the leader, returns the version of the compacted log to send along with the batches from `offset` on. Returns
   * undefined at or above `purgeTo`, because no tombstones have been removed there.
   */
  at (offset: Offset, term: Term): CompactionGeneration | undefined {
    const { purgeTo } = this.#state
    if (offset >= purgeTo) return undefined
    return { purgeTo: purgeTo as Offset, id: isCleanUpTo(this.#log, purgeTo) ? purgeTo : -term }
  }

  /**
   * Whether the compacted log still has the version `planned` that it had when a read began. If not, the batches that
   * were read must not be sent.
   */
  isCurrent (planned: CompactionGeneration | undefined, offset: Offset, term: Term): boolean {
    const current = this.at(offset, term)
    return planned?.id === current?.id && planned?.purgeTo === current?.purgeTo
  }

  /**
   * Decides whether a follower appends batches from this version of the leader's compacted log. An empty log first
   * saves the version, and a log that is partly copied from another version must be discarded.
   */
  judge (generation: CompactionGeneration | undefined, out: EffectSink): Verdict {
    const { firstOffset, logEndOffset, compaction } = this.#log
    if (logEndOffset === firstOffset) return this.#adopt(generation?.id, out) ? 'append' : 'wait'
    const saved = compaction.cleaned.edition
    const isCopying = logEndOffset < (generation?.purgeTo ?? 0) || logEndOffset < (saved ?? 0)
    return isCopying && generation?.id !== saved ? 'discard-log' : 'append'
  }

  /** Records on disk which version of the leader's log this empty log is about to copy. Returns true once saved. */
  #adopt (id: number | undefined, out: EffectSink): boolean {
    const { compaction } = this.#log
    if (compaction.isSaving) return false
    const { cleaned } = compaction
    if (cleaned.edition === id && cleaned !== this.#replaced) return true
    // A positive `id` says how far the leader's log is compacted, so this copy will be compacted just as far.
    const cleanEnd = Math.max(0, id ?? 0) as Offset
    if (compaction.save({ ...neverCleaned, edition: id, cleanEnd }, out)) this.#replaced = cleaned
    return false
  }
}
