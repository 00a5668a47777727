/** Sets the product's limits and intervals as a run's shape says. */
import { retentionPace } from '../../src/actors/partition/maintenance.ts'
import { groupsTopic, transactionsTopic } from '../../src/protocol/domain/internal-topics.ts'
import { featureRange } from '../../src/protocol/domain/versions.ts'
import { keptRuns } from '../../src/storage/log/hidden-runs.ts'
import { paddingPace } from '../../src/storage/log/writing/padding.ts'
import { livenessPace } from '../../src/net/peers/liveness.ts'
import { gatheringPace } from '../../src/replication/replica/pacing/broker-speed.ts'
import { trimmingLimits } from '../../src/replication/replica/log-trimming.ts'
import { paceArchive } from './archive/archive-pace.ts'
import { paceBackups } from './backups/backup-pace.ts'
import { paceCompaction } from './compaction-pace.ts'
import { paceGroups } from './groups/group-pace.ts'
import { pacePending } from './pending-pace.ts'
import type { SimBroker } from './sim-broker.ts'
import type { Shape } from './swarm.ts'
import { paceTransactions } from './transaction-pace.ts'
import { adjust, undoAll } from './undo.ts'
import type { World } from './world.ts'

export const retentionCheckMs = 3000

/** @returns a function that restores the product's values */
export function pace (world: World, brokers: readonly SimBroker[], shape: Shape): () => void {
  const runs = shape.sparse?.keptRuns ?? 2
  // Once false alarms have extended the links' timeout, the short faults of a run no longer depose any leader.
  const extendsTimeouts = (shape.endless ?? shape.burst) !== undefined ||
    (shape.faultCount > 0 && world.random('patience').next() < 0.5)
  return undoAll(
    adjust(featureRange, { max: shape.level }),
    adjust(livenessPace, { beatMs: shape.pingMs, ...!extendsTimeouts && { extendedMsMax: 0 } }),
    adjust(groupsTopic, { partitions: shape.internalPartitions }),
    adjust(transactionsTopic, { partitions: shape.internalPartitions }),
    adjust(trimmingLimits, { snapshotBytesMin: shape.snapshotBytesMin }),
    adjust(retentionPace, { checkMs: shape.isBrief === true ? 500 : retentionCheckMs, firstRetryPeriodMs: 0 }),
    adjust(keptRuns, { newest: runs, longest: runs }),
    adjust(gatheringPace, world.random('gathering-pace').next() < 0.5 ? { bytesMax: 1024, lateMs: 2, barMs: 500 } : {}),
    adjust(paddingPace, world.random('padding').next() < 0.5 ? { unitBytes: 512, unitMsMax: 5000 } : {}),
    paceArchive(shape.archive),
    paceBackups(shape.backups),
    paceGroups(world, brokers, shape.groupProtocols),
    pacePending(world, shape),
    paceTransactions(shape.transactions),
    paceCompaction(world, brokers, shape.groupProtocols?.isCompacted ? { mapKeysMax: Infinity } : shape.compaction)
  )
}
