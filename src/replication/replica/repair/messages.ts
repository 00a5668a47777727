/**
 * The requests of a replica whose files are damaged. A late or repeated reply with batches
 * is safe, because it describes the log of the moment at which they were located, and the requester checks their
 * checksums, offsets and terms. For a late consent, see replacement-consent.ts.
 */
import type { Message } from '../../../base/effect.ts'
import { integerOf, isBoolean, isBytes, isCount } from '../../../base/encoding/guards.ts'
import type { Offset } from '../../../base/ids.ts'
import type { ReplyTo } from '../../../runtime/actor.ts'
import { stepBytes } from '../../../storage/log/repair/sound-batches.ts'
import { type Declared, reply, request } from '../declared.ts'

const batchesRead = reply('batches-read', {
  /** Committed, intact batches from the offset on. It is empty if the replica has none. */
  batches: isBytes,
  /** Whether the replica knows of damage anywhere in its own log. */
  isDamaged: isBoolean,
  /** Whether the offset lies before all of the replica's files, because they were deleted or lost. */
  isGone: isBoolean,
  logStart: isCount,
  /** The log is compacted below `cleanEnd`, may be so below `cleanTo`, and may lack tombstones below `purgeTo`. */
  cleanEnd: isCount,
  cleanTo: isCount,
  purgeTo: isCount
})

export const repairRequests = {
  'read-batches': request(batchesRead, {
    offset: integerOf<Offset>(0),
    /** The first batch is returned even if it is larger. */
    bytesMax: integerOf(1, stepBytes),
    /** The requester, or 0 if it has no damage and only asks whether the receiver has. */
    stuckMember: isCount
  }),
  /** A follower asks its leader whether it may give up its log. */
  'ask-to-replace': request(reply('replacement-decided', { isAllowed: isBoolean }), {
    member: integerOf(1),
    term: isCount
  })
}

export type ReadBatches = Declared<typeof repairRequests, 'read-batches'>
export type BatchesRead = ReplyTo<ReadBatches>
export type AskToReplace = Declared<typeof repairRequests, 'ask-to-replace'>
export type ReplacementDecided = ReplyTo<AskToReplace>

/** A read or a search by time on the same broker has failed at this offset. */
export interface DamageSeen extends Message {
  readonly kind: 'damage-seen'
  readonly offset: number
}
