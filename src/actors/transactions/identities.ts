/**
 * Who may write under a transactional id, and who after that. All that is known of epochs is here.
 *
 * | step | markers | next identity | previous one |
 * |---|---|---|---|
 * | a new instance asks for an identity | | epoch + 1 | none: all earlier ones are fenced |
 * | who has the present one asks | | epoch + 1 | the present one |
 * | who has the previous one asks: it has not heard of the present one | | unchanged | unchanged |
 * | a transaction ends, and its producer keeps its epoch | epoch | unchanged | unchanged |
 * | … and its producer goes on with a new one; it was open for too long; its producer asks for an identity | epoch + 1 | epoch + 1 | the present one |
 * | … as a new instance asks for an identity | epoch + 1 | epoch + 1, which nobody gets | none |
 *
 * The markers of a transaction may need one epoch more than clients get. Where there is none left for clients, a new producer id is needed.
 */
import type { EndCause, Identity } from './transaction-entry.ts'

/** The highest one that a client gets. */
export const epochMax = 2 ** 15 - 2

/** What made it the previous one: an end of a transaction, or a request for an identity. */
export interface Previous extends Identity {
  readonly by: EndCause | 'producer'
  /** The transaction that ended with it was committed. */
  readonly isCommit: boolean
}

/** Whom a transactional id belongs to. */
export interface Owners {
  /** Null: it needs a new producer id, which the next who asks gets. */
  readonly identity: Identity | null
  readonly previous: Previous | null
}

/** Who may ask for an identity. `nobody`: a new instance, which has none. */
export type Requester = 'new' | 'present' | 'previous'
/** `older`: another one took over. `unknown`: the transactional id never belonged to it, or that is long ago. */
export type Ownership = Requester | 'older' | 'unknown'

export const isSame = (one: Identity | null, other: Identity | null): boolean =>
  one !== null && other !== null && one.producerId === other.producerId && one.epoch === other.epoch

/** Without what else is known of it: as entries have it. */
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

/** What counts from some step on. */
export interface Succession {
  /** Null: a new producer id is needed. */
  readonly next: Identity | null
  readonly previous: Identity | null
}

function after ({ producerId, epoch }: Identity, epochMax: number): Identity | null {
  return epoch < epochMax ? { producerId, epoch: epoch + 1 } : null
}

/** Somebody gets an identity. */
export function initialize (requester: Requester, { identity, previous }: Owners, epochMax: number): Succession {
  if (requester === 'previous') return { next: identity, previous: bare(previous) }
  return {
    next: identity === null ? null : after(identity, epochMax),
    previous: requester === 'present' ? identity : null
  }
}

/**
 * A transaction ends.
 *
 * @param identity  which the transaction belongs to
 * @param goesOn    its producer: `same`: with the same epoch; `raised`: with the next one; `never`: another one has come
 */
export function end (
  goesOn: 'same' | 'raised' | 'never',
  identity: Identity,
  previous: Identity | null,
  epochMax: number
): Succession & { readonly markerEpoch: number } {
  if (goesOn === 'same') return { markerEpoch: identity.epoch, next: identity, previous: bare(previous) }
  return {
    markerEpoch: identity.epoch + 1,
    next: after(identity, epochMax),
    previous: goesOn === 'raised' ? identity : null
  }
}
