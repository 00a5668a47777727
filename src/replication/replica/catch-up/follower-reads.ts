/** Reads the batches that a follower lacks from the leader's files. */
import type { Effect, Message } from '../../../base/effect.ts'
import type { MemberId, Offset, Term } from '../../../base/ids.ts'
import type { CompactionGeneration } from '../../raft/messages.ts'
import type { Raft } from '../../raft/raft.ts'
import type { ReplicaDamage } from '../damage.ts'
import type { CompactionGenerations } from '../compaction-generations.ts'
import { soundEnd, trimmedTo } from '../entries.ts'
import type { ReplicaOptions } from '../options.ts'
import { lags, quotaFor } from './throttle.ts'

export interface EntriesLoaded extends Message {
  readonly kind: 'entries-loaded'
  readonly to: MemberId
  readonly offset: Offset
  /** The log's compaction version when the read was planned. If the version has changed, the batches are not sent. */
  readonly generation: CompactionGeneration | undefined
  /** The batches read from disk for the follower. Undefined if no read was made, and empty if it found none. */
  readonly batches: Uint8Array | undefined
}

export class FollowerReads {
  readonly #options: ReplicaOptions
  readonly #generations: CompactionGenerations
  readonly #damage: ReplicaDamage

  constructor (options: ReplicaOptions, generations: CompactionGenerations, damage: ReplicaDamage) {
    this.#options = options
    this.#generations = generations
    this.#damage = damage
  }

  load (raft: Raft, to: MemberId, offset: Offset, endOffset: Offset, bytesMax: number): Effect {
    const { log, readEntries } = this.#options
    const isThrottled = lags(raft, to)
    const plan = log.readStored(offset, bytesMax, Math.min(endOffset, log.durableEndOffset) as Offset)
    // A message holds batches of one term, so reading on into the next one would be in vain.
    const after = log.readStored(endOffset, 0, log.durableEndOffset)
    const forReplica = { endPosition: after?.segmentBase === plan?.segmentBase ? after?.position : undefined }
    const generation = this.#generations.at(offset, raft.term)
    // Charge the replication quota before the read, and refund it afterwards. This stops all partitions from seeing the
    // same unused quota and starting their reads at once.
    const quota = quotaFor(raft, to, this.#options)
    const reserved = Math.min(plan?.bytes ?? 0, bytesMax)
    quota?.charge(reserved)
    return {
      run: post => {
        const done = (batches: Uint8Array | undefined): void => {
          quota?.charge(-reserved)
          post({ kind: 'entries-loaded', to, offset, generation, batches } as EntriesLoaded)
        }
        if (plan === undefined) done(undefined)
        else readEntries({ ...plan, memory: undefined, forReplica }, bytesMax, isThrottled, done)
      }
    }
  }

  loaded (raft: Raft, { to, offset, generation, batches: read }: EntriesLoaded): void {
    if (read === undefined || !this.#generations.isCurrent(generation, offset, raft.term)) {
      return raft.loaded(to, offset, offset, undefined)
    }
    const batches = trimmedTo(read, offset)
    const end = soundEnd(batches, offset, this.#options.log.termAt(offset) ?? 0 as Term) ?? offset
    // A read without any valid batch means damage, unless the batches were deleted meanwhile, which Raft handles.
    const isSent = end > offset || offset < this.#options.log.firstOffset
    raft.loaded(to, offset, end, isSent ? [batches] : undefined)
    if (!isSent) this.#damage.read(offset, raft)
  }
}
