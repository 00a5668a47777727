/** Creates the actors that run the group and transaction coordinators, one per partition of their internal topics. */
import type { TopicCatalog } from '../../actors/coordinator/groups/assigned/topic-index.ts'
import { groupConfig, partitionBytesMax } from '../../actors/coordinator/groups/group-config.ts'
import { GroupCoordinator } from '../../actors/coordinator/groups/group-coordinator.ts'
import type { GroupEntry } from '../../actors/coordinator/groups/group-entry.ts'
import { GroupTable } from '../../actors/coordinator/groups/group-table.ts'
import { isGroupMessage } from '../../actors/coordinator/groups/messages.ts'
import type { CoordinatedEntries } from '../../actors/coordinator/coordinated-entries.ts'
import { CoordinatorShard, type CoordinatorShardOptions } from '../../actors/coordinator/coordinator-shard.ts'
import { countFinished } from '../../actors/partition/share/saved-state.ts'
import { isTransactionMessage } from '../../actors/coordinator/transactions/messages.ts'
import {
  TransactionCoordinator,
  type TransactionCounts
} from '../../actors/coordinator/transactions/transaction-coordinator.ts'
import type { TransactionEntry } from '../../actors/coordinator/transactions/transaction-entry.ts'
import type { TransactionTable } from '../../actors/coordinator/transactions/transaction-table.ts'
import type { GuardedClock } from '../clock/guarded-clock.ts'
import type { BrokerConfig } from '../../config/config.ts'
import type { ActorId } from '../../base/ids.ts'
import type { RandomSource } from '../../base/prng.ts'
import type { LogEntries } from '../../replication/replica/log-entries.ts'
import type { Admission } from '../../actors/common/state-memory.ts'
import { SnapshotTurn } from '../../replication/replica/pacing/snapshot-turn.ts'
import type { MemoryBudget } from '../../runtime/memory-budget.ts'
import type { ThreadCounters } from '../../runtime/metrics/metrics.ts'
import type { Logger } from '../../base/logging/logger.ts'
import type { Gateway } from '../../net/gateway/gateway.ts'
import { ExpiryLog } from './expiry-log.ts'

// The partition factory loads this file on demand, and must not load the coordinators before.
export { coordinatedEntries } from '../../actors/coordinator/coordinated-entries.ts'

export type Shard =
  CoordinatorShard<GroupEntry, GroupTable, GroupCoordinator> |
  CoordinatorShard<TransactionEntry, TransactionTable, TransactionCoordinator>

export interface ShardDependencies {
  readonly config: BrokerConfig
  readonly random: RandomSource
  readonly clock: GuardedClock
  readonly network: ActorId
  readonly catalog: TopicCatalog
  readonly stateMemory: Admission
  readonly memory: MemoryBudget
  readonly logger: Logger
  readonly metrics: ThreadCounters
  readonly gateway: () => Gateway | undefined
}

export function openShard (
  entries: CoordinatedEntries,
  options: Omit<CoordinatorShardOptions<never, never, never>, 'entries' | 'coordinate' | 'takes' | 'needsNoLog'>,
  { config, random, clock, network, catalog, stateMemory, memory, logger, metrics, gateway }: ShardDependencies
): Shard {
  const { controller, partition, replica, topicId } = options
  const dates = { wallMs: () => clock.wallMs(), dueMs: clock.dueMs, expiryMs: clock.expiryMs }
  if (isOfGroups(entries)) {
    return new CoordinatorShard({
      ...options,
      entries,
      snapshotTurn: new SnapshotTurn(memory, () => entries.machine.usage.bytes + entries.machine.shares.bytes),
      coordinate: (host, inheritedAtMs) => new GroupCoordinator({
        controller,
        random,
        ...dates,
        inheritedAtMs,
        config: { ...groupConfig(config), bytesMax: partitionBytesMax },
        place: { topicId, partition, network },
        catalog,
        countFinished,
        expiryReports: new ExpiryLog(logger, metrics, gateway),
        stateMemory,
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
    snapshotTurn: new SnapshotTurn(memory, () => entries.machine.bytes),
    coordinate: (host, inheritedAtMs) => new TransactionCoordinator({
      controller,
      network,
      term: replica.term,
      stateMemory,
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

/** Adds the shard's estimated size to the gauge of memory, until the returned function is called. */
export function reportMemory (shard: Shard, memory: MemoryBudget): () => void {
  const { table } = shard
  if (!(table instanceof GroupTable)) return memory.report('transactions', () => table.bytes)
  return memory.report('groups', () => {
    const { usage } = shard.coordinator instanceof GroupCoordinator ? shard.coordinator : table
    return usage.bytes + table.shares.bytes
  })
}

const noTransactions: TransactionCounts = { open: 0, oldestAt: Infinity, committed: 0, aborted: 0 }

/** Returns the counts of the shard's transactions. Each ended transaction is reported by only one call. */
export function takeTransactionCounts ({ coordinator }: Shard): TransactionCounts {
  return coordinator instanceof TransactionCoordinator ? coordinator.takeCounts() : noTransactions
}

export function membersOf ({ coordinator }: Shard): number {
  return coordinator instanceof GroupCoordinator ? coordinator.memberCount : 0
}
