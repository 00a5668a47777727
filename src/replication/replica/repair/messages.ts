/**
 * The requests of a replica whose files are damaged. They need feature level 18. A late or repeated reply with batches
 * is safe, because it describes the log of the moment at which they were located, and the requester checks their
 * checksums, offsets and terms. For a late consent, see replacement-consent.ts.
 */
import type { Message } from '../../../base/effect.ts'
import { integerOf, isBoolean, isBytes } from '../../../base/encoding/guards.ts'
import type { Offset } from '../../../base/ids.ts'
import type { Reply, Request } from '../../../runtime/actor.ts'
import { stepBytes } from '../../../storage/log/repair/sound-batches.ts'
import type { RemoteKinds } from '../link-messages.ts'
import { remoteKind } from '../remote-kind.ts'

export interface ReadBatches extends Request {
  readonly kind: 'read-batches'
  readonly offset: Offset
  /** The first batch is returned even if it is larger. */
  readonly bytesMax: number
  /** The requester, if an earlier attempt of its repair has failed. Otherwise it is 0. */
  readonly stuckMember: number
}

export interface BatchesRead extends Reply {
  readonly kind: 'batches-read'
  /** Committed, intact batches from the offset on. It is empty if the replica has none. */
  readonly batches: Uint8Array
  /** Whether the replica knows of damage anywhere in its own log. */
  readonly isDamaged: boolean
  /** Whether the offset lies before all of the replica's files, because they were deleted or lost. */
  readonly isGone: boolean
  readonly logStart: number
  /** The log is compacted below `cleanEnd`, may be so below `cleanTo`, and may lack tombstones below `purgeTo`. */
  readonly cleanEnd: number
  readonly cleanTo: number
  readonly purgeTo: number
}

/** A follower asks its leader whether it may give up its log. */
export interface AskToReplace extends Request {
  readonly kind: 'ask-to-replace'
  readonly member: number
  readonly term: number
}

export interface ReplacementDecided extends Reply {
  readonly kind: 'replacement-decided'
  readonly isAllowed: boolean
}

/** A search by time on the same broker has failed at this offset. */
export interface DamageSeen extends Message {
  readonly kind: 'damage-seen'
  readonly offset: number
}

export const remoteRepairKinds: RemoteKinds = new Map([
  [
    'read-batches',
    remoteKind<ReadBatches>(
      { offset: integerOf(0), bytesMax: integerOf(1, stepBytes), stuckMember: integerOf(0) },
      'batches-read'
    )
  ],
  [
    'batches-read',
    remoteKind<BatchesRead>({
      batches: isBytes,
      isDamaged: isBoolean,
      isGone: isBoolean,
      logStart: integerOf(0),
      cleanEnd: integerOf(0),
      cleanTo: integerOf(0),
      purgeTo: integerOf(0)
    })
  ],
  ['ask-to-replace', remoteKind<AskToReplace>({ member: integerOf(1), term: integerOf(0) }, 'replacement-decided')],
  ['replacement-decided', remoteKind<ReplacementDecided>({ isAllowed: isBoolean })]
])
