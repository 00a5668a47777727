/** Describes transactions to operators, and to participants that do not know how a transaction ended. */
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import type {
  DescribedTransaction,
  ListTransactions,
  OutcomeKnown,
  TransactionsListed,
  TransactionState
} from './messages.ts'
import type { Identity } from './transaction-entry.ts'
import { isSame } from './identities.ts'
import type { TransactionMetadata } from './transaction-table.ts'

type MetadataById = ReadonlyMap<string, TransactionMetadata>
/** Returns whether a partition of the id's newest transaction still lacks its commit or abort record. */
type LacksMarkers = (id: string) => boolean

function stateOf ({ id, phase, isCommit }: TransactionMetadata, lacksMarkers: LacksMarkers): TransactionState {
  if (phase === 'none') return 'Empty'
  if (phase === 'open') return 'Ongoing'
  if (lacksMarkers(id)) return isCommit ? 'PrepareCommit' : 'PrepareAbort'
  return isCommit ? 'CompleteCommit' : 'CompleteAbort'
}

export function describe (
  transactionalId: string,
  byId: MetadataById,
  lacksMarkers: LacksMarkers
): DescribedTransaction {
  const metadata = byId.get(transactionalId)
  const { producerId, epoch } = metadata?.identity ?? metadata?.previous ?? { producerId: -1, epoch: -1 }
  const isInFlight = metadata?.phase === 'open' || lacksMarkers(transactionalId)
  return {
    transactionalId,
    errorCode: metadata === undefined ? ErrorCode.TRANSACTIONAL_ID_NOT_FOUND : ErrorCode.NONE,
    producerId,
    epoch,
    state: metadata === undefined ? 'Empty' : stateOf(metadata, lacksMarkers),
    timeoutMs: metadata?.timeoutMs ?? 0,
    startedAt: isInFlight ? metadata!.startedAt : -1,
    topics: isInFlight ? metadata!.participants.list() : []
  }
}

/** @param wallMs  the current wall-clock time */
export function list (
  { states, openForMs }: ListTransactions,
  byId: MetadataById,
  lacksMarkers: LacksMarkers,
  wallMs: number
): TransactionsListed['transactions'] {
  return [...byId.values()]
    .map(metadata => ({
      metadata,
      transactionalId: metadata.id,
      producerId: (metadata.identity ?? metadata.previous)?.producerId ?? -1,
      state: stateOf(metadata, lacksMarkers)
    }))
    .filter(({ state }) => states.length === 0 || states.includes(state))
    .filter(({ metadata: { id, phase, startedAt } }) =>
      openForMs < 0 || ((phase === 'open' || lacksMarkers(id)) && wallMs - startedAt > openForMs)
    )
    .map(({ transactionalId, producerId, state }) => ({ transactionalId, producerId, state }))
}

/**
 * Returns the outcome of the transaction that `writer` wrote in. Only the newest transaction of each transactional id
 * is kept, so earlier ones are `unknown`.
 */
export function outcomeOf (
  writer: Identity,
  byId: MetadataById
): Pick<OutcomeKnown, 'outcome' | 'number' | 'markerEpoch'> {
  const metadata = byId.values().find(metadata => isSame(metadata.writer, writer))
  if (metadata === undefined) return { outcome: 'unknown', number: 0, markerEpoch: -1 }
  const { number, phase, isCommit, markerEpoch } = metadata
  return phase === 'open'
    ? { outcome: 'open', number, markerEpoch: -1 }
    : { outcome: isCommit ? 'committed' : 'aborted', number, markerEpoch }
}
