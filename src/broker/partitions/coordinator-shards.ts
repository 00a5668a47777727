/** Creates the actors that run the group and transaction coordinators, one per partition of their internal topics. */
import type { TopicCatalog } from '../../actors/coordinator/groups/assigned/topic-index.ts'
import { partitionBytesMax } from '../../actors/coordinator/groups/group-config.ts'
import { GroupCoordinator } from '../../actors/coordinator/groups/group-coordinator.ts'
import type { GroupEntry } from '../../actors/coordinator/groups/group-entry.ts'
import { GroupTable } from '../../actors/coordinator/groups/group-table.ts'
import { isGroupMessage } from '../../actors/coordinator/groups/messages.ts'
import { CoordinatorShard, type CoordinatorShardOptions } from '../../actors/coordinator/coordinator-shard.ts'
import { countFinished } from '../../actors/partition/share/saved-state.ts'
import { isTransactionMessage } from '../../actors/coordinator/transactions/messages.ts'
import {
  TransactionCoordinator,
  type TransactionCounts
} from '../../actors/coordinator/transactions/transaction-coordinator.ts'
import type { TransactionEntry } from '../../actors/coordinator/transactions/transaction-entry.ts'
import { TransactionTable } from '../../actors/coordinator/transactions/transaction-table.ts'
import type { GuardedClock } from '../../clock/guarded-clock.ts'
import type { BrokerConfig } from '../../config/config.ts'
import type { ActorId } from '../../base/ids.ts'
import { groupsTopic, transactionsTopic } from '../../domain/internal-topics.ts'
import type { RandomSource } from '../../base/prng.ts'
import { LogEntries } from '../../replica/log-entries.ts'
import { groupConfig } from './partition-config.ts'

/** The state that is derived from the log of a coordinator's partition. */
export type CoordinatedEntries = LogEntries<GroupEntry, GroupTable> | LogEntries<TransactionEntry, TransactionTable>
export type Shard =
  CoordinatorShard<GroupEntry, GroupTable, GroupCoordinator> |
  CoordinatorShard<TransactionEntry, TransactionTable, TransactionCoordinator>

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

export interface ShardParts {
  readonly config: BrokerConfig
  readonly random: RandomSource
  readonly clock: GuardedClock
  readonly network: ActorId
  readonly catalog: TopicCatalog
}

export function openShard (
  entries: CoordinatedEntries,
  options: Omit<CoordinatorShardOptions<never, never, never>, 'entries' | 'coordinate' | 'takes' | 'needsNoLog'>,
  { config, random, clock, network, catalog }: ShardParts
): Shard {
  const { controller, partition, replica, topicId } = options
  const dates = { wallMs: () => clock.wallMs(), dueMs: clock.dueMs, expiryMs: clock.expiryMs }
  if (isOfGroups(entries)) {
    return new CoordinatorShard({
      ...options,
      entries,
      coordinate: (host, inheritedAtMs) => new GroupCoordinator({
        controller,
        random,
        ...dates,
        inheritedAtMs,
        config: { ...groupConfig(config), bytesMax: partitionBytesMax },
        place: { topicId, partition, network },
        catalog,
        countFinished,
        canDecide: () => host.canDecide,
        table: host.machine,
        decisions: host
      }),
      takes: isGroupMessage,
      // An ordinary heartbeat only keeps its member alive and writes nothing to the log.
      needsNoLog: ({ kind }) => kind === 'heartbeat' || kind === 'member-heartbeat'
    })
  }
  return new CoordinatorShard({
    ...options,
    entries,
    coordinate: (host, inheritedAtMs) => new TransactionCoordinator({
      controller,
      network,
      term: replica.term,
      config: { timeoutMsMax: config.transactionTimeoutMsMax },
      ...dates,
      inheritedAtMs,
      table: host.machine,
      decisions: host
    }),
    takes: isTransactionMessage,
    pausesForCuts: true,
    needsNoLog: () => false
  })
}

function isOfGroups (entries: CoordinatedEntries): entries is LogEntries<GroupEntry, GroupTable> {
  return entries.machine instanceof GroupTable
}

const noTransactions: TransactionCounts = { open: 0, oldestAt: Infinity, committed: 0, aborted: 0 }

/** Returns the counts of the shard's transactions. Each ended transaction is reported by only one call. */
export function takeTransactionCounts ({ coordinator }: Shard): TransactionCounts {
  return coordinator instanceof TransactionCoordinator ? coordinator.takeCounts() : noTransactions
}

export function membersOf ({ coordinator }: Shard): number {
  return coordinator instanceof GroupCoordinator ? coordinator.memberCount : 0
}
