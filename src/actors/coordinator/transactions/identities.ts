/**
 * Decides which identity (producer id and epoch) owns a transactional id, and which one follows. All epoch rules are in
 * this file.
 *
 * | step | markers | next identity | previous identity |
 * |---|---|---|---|
 * | a new instance initializes | | epoch + 1 | none: all earlier ones are fenced |
 * | the present identity initializes | | epoch + 1 | the present one |
 * | the previous identity initializes, unaware of the present one | | unchanged | unchanged |
 * | a transaction ends, and its producer keeps its epoch | epoch | unchanged | unchanged |
 * | … with an epoch bump, by timeout, or as its producer initializes | epoch + 1 | epoch + 1 | the present one |
 * | … as a new instance initializes | epoch + 1 | epoch + 1, given to no client | none |
 *
 * The epoch is a 16-bit version number of the producer id. A commit or abort record (marker) may need the producer's
 * epoch plus one, so clients never get the highest. A producer that runs out of epochs needs a new producer id.
 */
import type { EndCause, Identity } from './transaction-entry.ts'

/** The highest epoch that a client can get. The next value is reserved for its transaction's commit or abort record. */
export const epochMax = 2 ** 15 - 2

/**
 * The producer id and epoch that owned the transactional id before the present ones. `by` tells what superseded them:
 * the end of a transaction, or the producer's own InitProducerId request.
 */
export interface Previous extends Identity {
  readonly by: EndCause | 'producer'
  /** Whether the last transaction under this producer id and epoch was committed. */
  readonly isCommit: boolean
}

/** The present and previous owner of a transactional id. */
export interface Owners {
  /**
   * The producer id and epoch of the present owner. Null if the epoch counter has reached its maximum, in which case
   * the next requester gets a new producer id.
   */
  readonly identity: Identity | null
  readonly previous: Previous | null
}

/**
 * The sender of a request: a `new` instance that has no producer id yet, or the holder of the `present` or the
 * `previous` producer id and epoch.
 */
export type Requester = 'new' | 'present' | 'previous'
/**
 * How a request's producer id and epoch relate to a transactional id. `older` means that another producer has taken
 * over. `unknown` means that they never owned the transactional id, or did so too long ago.
 */
export type Ownership = Requester | 'older' | 'unknown'

export const isSame = (one: Identity | null, other: Identity | null): boolean =>
  one !== null && other !== null && one.producerId === other.producerId && one.epoch === other.epoch

/** Copies only the producer id and epoch, so that no other fields end up in the log. */
const bare = (identity: Identity | null): Identity | null =>
  identity === null ? null : { producerId: identity.producerId, epoch: identity.epoch }

export function ownershipOf (requested: Identity, { identity, previous }: Owners): Ownership {
  // No producer has id 0: @platformatic/kafka sends 0 and 0 where it means none.
  if (requested.producerId <= 0) return 'new'
  if (isSame(requested, identity)) return 'present'
  if (isSame(requested, previous)) return 'previous'
  return requested.producerId === identity?.producerId || requested.producerId === previous?.producerId
    ? 'older'
    : 'unknown'
}

/** Who owns a transactional id next, and who did before. Computed when a producer initializes or a transaction ends. */
export interface Succession {
  /** The producer id and epoch to use from now on, or null if a new producer id must be allocated. */
  readonly next: Identity | null
  readonly previous: Identity | null
}

function after ({ producerId, epoch }: Identity, epochMax: number): Identity | null {
  return epoch < epochMax ? { producerId, epoch: epoch + 1 } : null
}

/** Returns a transactional id's new and previous identity (producer id and epoch) after a producer initializes. */
export function initialize (requester: Requester, { identity, previous }: Owners, epochMax: number): Succession {
  if (requester === 'previous') return { next: identity, previous: bare(previous) }
  return {
    next: identity === null ? null : after(identity, epochMax),
    previous: requester === 'present' ? identity : null
  }
}

/**
 * Decides who owns the transactional id after a transaction ends, and which epoch its commit or abort records get.
 *
 * @param identity  the owner of the transaction
 * @param nextEpoch  `same` if the producer keeps its epoch, `raised` if it gets a higher one, or `never` if another
 *   instance has replaced the producer
 */
export function end (
  nextEpoch: 'same' | 'raised' | 'never',
  identity: Identity,
  previous: Identity | null,
  epochMax: number
): Succession & { readonly markerEpoch: number } {
  if (nextEpoch === 'same') return { markerEpoch: identity.epoch, next: identity, previous: bare(previous) }
  return {
    markerEpoch: identity.epoch + 1,
    next: after(identity, epochMax),
    previous: nextEpoch === 'raised' ? identity : null
  }
}
