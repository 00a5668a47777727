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
import type { TransactionRow } from './transaction-table.ts'

type Rows = ReadonlyMap<string, TransactionRow>
/** Returns whether a partition of the id's newest transaction still lacks its commit or abort record. */
type LacksMarkers = (id: string) => boolean

function stateOf ({ id, phase, isCommit }: TransactionRow, lacksMarkers: LacksMarkers): TransactionState {
  if (phase === 'none') return 'Empty'
  if (phase === 'open') return 'Ongoing'
  if (lacksMarkers(id)) return isCommit ? 'PrepareCommit' : 'PrepareAbort'
  return isCommit ? 'CompleteCommit' : 'CompleteAbort'
}

export function describe (transactionalId: string, rows: Rows, lacksMarkers: LacksMarkers): DescribedTransaction {
  const row = rows.get(transactionalId)
  const { producerId, epoch } = row?.identity ?? row?.previous ?? { producerId: -1, epoch: -1 }
  const isInFlight = row?.phase === 'open' || lacksMarkers(transactionalId)
  return {
    transactionalId,
    errorCode: row === undefined ? ErrorCode.TRANSACTIONAL_ID_NOT_FOUND : ErrorCode.NONE,
    producerId,
    epoch,
    state: row === undefined ? 'Empty' : stateOf(row, lacksMarkers),
    timeoutMs: row?.timeoutMs ?? 0,
    startedAt: isInFlight ? row!.startedAt : -1,
    topics: isInFlight ? row!.participants.list() : []
  }
}

/** @param wallMs  the current wall-clock time */
export function list (
  { states, openForMs }: ListTransactions,
  rows: Rows,
  lacksMarkers: LacksMarkers,
  wallMs: number
): TransactionsListed['transactions'] {
  return [...rows.values()]
    .map(row => ({
      row,
      transactionalId: row.id,
      producerId: (row.identity ?? row.previous)?.producerId ?? -1,
      state: stateOf(row, lacksMarkers)
    }))
    .filter(({ state }) => states.length === 0 || states.includes(state))
    .filter(({ row: { id, phase, startedAt } }) =>
      openForMs < 0 || ((phase === 'open' || lacksMarkers(id)) && wallMs - startedAt > openForMs)
    )
    .map(({ transactionalId, producerId, state }) => ({ transactionalId, producerId, state }))
}

/**
 * Returns the outcome of the transaction that `writer` wrote in. Only the newest transaction of each transactional id
 * is kept, so earlier ones are `unknown`.
 */
export function outcomeOf (writer: Identity, rows: Rows): Pick<OutcomeKnown, 'outcome' | 'number' | 'markerEpoch'> {
  const row = rows.values().find(row => isSame(row.writer, writer))
  if (row === undefined) return { outcome: 'unknown', number: 0, markerEpoch: -1 }
  const { number, phase, isCommit, markerEpoch } = row
  return phase === 'open'
    ? { outcome: 'open', number, markerEpoch: -1 }
    : { outcome: isCommit ? 'committed' : 'aborted', number, markerEpoch }
}
