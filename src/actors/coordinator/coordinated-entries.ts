/** Chooses the state machine of a coordinator's partition, for a running broker and for a salvage. */
import { groupsTopic, transactionsTopic } from '../../protocol/domain/internal-topics.ts'
import { LogEntries } from '../../replication/replica/log-entries.ts'
import type { GroupEntry } from './groups/group-entry.ts'
import { GroupTable } from './groups/group-table.ts'
import type { TransactionEntry } from './transactions/transaction-entry.ts'
import { TransactionTable } from './transactions/transaction-table.ts'

/** The state that is derived from the log of a coordinator's partition. */
export type CoordinatedEntries = LogEntries<GroupEntry, GroupTable> | LogEntries<TransactionEntry, TransactionTable>

/**
 * @param holds the kind of data in an internal topic, such as groups or transactions; see `heldBy`
 * @returns the empty state into which a coordinator's log is replayed, or undefined for an ordinary partition
 */
export function coordinatedEntries (holds: string | undefined): CoordinatedEntries | undefined {
  switch (holds) {
    case groupsTopic.holds:
      return new LogEntries<GroupEntry, GroupTable>(new GroupTable())
    case transactionsTopic.holds:
      return new LogEntries<TransactionEntry, TransactionTable>(new TransactionTable())
    default:
      return undefined
  }
}
