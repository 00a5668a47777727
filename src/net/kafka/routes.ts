/** The handler of each API. ApiVersions derives its list from this table. */
import type { ApiName } from '../../protocol/apis.ts'
import type { Session } from './session.ts'
import type { lazyRoutes } from './lazy-routes.ts'
import type { Handler, RequestContext } from './request-context.ts'
import { handleAlterConfigs, handleIncrementalAlterConfigs } from './requests/admin/alter-configs.ts'
import {
  handleClusterStatus,
  handleDescribeCluster,
  handleDescribeQuorum,
  handleAdmitBroker,
  handleDrainBroker,
  handleRebalance,
  handleUnregisterBroker
} from './requests/admin/cluster.ts'
import { handleDescribeConfigs, handleListConfigResources } from './requests/admin/configs.ts'
import { handleDelayedList, pendingHandler } from './requests/pending/delayed.ts'
import { handleUpdateFeatures } from './requests/admin/features.ts'
import { handleFetch } from './requests/records/fetch.ts'
import { handleFindCoordinator } from './requests/groups/find-coordinator.ts'
import {
  handleDeleteGroups,
  handleDescribeGroups,
  handleHeartbeat,
  handleJoinGroup,
  handleLeaveGroup,
  handleListGroups,
  handleOffsetCommit,
  handleOffsetDelete,
  handleOffsetFetch,
  handleSyncGroup
} from './requests/groups/groups.ts'
import { handleDescribeMembers, handleMemberHeartbeat } from './requests/groups/members.ts'
import { handleHalfCheck } from './requests/pending/half-check.ts'
import { handleHalfState } from './requests/pending/halves.ts'
import { jobRoutes } from './requests/jobs/jobs.ts'
import { handleListTransactions } from './requests/transactions/list-transactions.ts'
import { handleDescribeBroker } from './requests/admin/describe-broker.ts'
import { handleAlterReplicaLogDirs, handleDescribeLogDirs } from './requests/admin/log-dirs.ts'
import { handleDescribeTopicPartitions, handleMetadata } from './requests/admin/metadata.ts'
import {
  handleDeleteRecords,
  handleDescribeProducers,
  handleListOffsets,
  handleOffsetForLeaderEpoch
} from './requests/records/offsets.ts'
import { handleOrderedRelease } from './requests/records/ordered-release.ts'
import { handleOrderedProduce, handleOrderedSlots } from './requests/records/ordered.ts'
import { handleDelayedProduce, handleHalfPrepare, handleProduce } from './requests/records/produce.ts'
import {
  handleAlterPartitionReassignments,
  handleElectLeaders,
  handleListPartitionReassignments
} from './requests/admin/reassignments.ts'
import {
  handleScheduleControl,
  handleScheduleDelete,
  handleScheduleList,
  handleScheduleSet
} from './requests/pending/schedules.ts'
import { handleShareAcknowledge } from './requests/share/share-acknowledge.ts'
import { handleShareFetch } from './requests/share/share-fetch.ts'
import { handleDescribeShareKeys } from './requests/share/share-keys.ts'
import { handleSkipShareRecord } from './requests/share/share-skip.ts'
import { handleCreatePartitions, handleCreateTopics, handleDeleteTopics } from './requests/admin/topics.ts'
import {
  handleAddOffsetsToTxn,
  handleAddPartitionsToTxn,
  handleDescribeTransactions,
  handleEndTxn,
  handleInitProducerId
} from './requests/transactions/transactions.ts'
import { handleTxnOffsetCommit } from './requests/transactions/txn-offset-commit.ts'
import { handleWriteTxnMarkers } from './requests/transactions/write-txn-markers.ts'

export type Routes = { readonly [Name in ApiName]?: Handler<Name> }

/** What the server needs to enforce rights. It is loaded only if security is not off. */
export interface Guard {
  /** The handlers, each wrapped in its authorization rule. */
  readonly routes: Routes
  /** Ends the fetch sessions and long polls that are no longer allowed. Called after the ACLs have changed. */
  reviewSessions(sessions: Iterable<Session>, context: RequestContext): void
}

let loaded: typeof lazyRoutes | undefined

/** Loads a handler on its first request, because many brokers never get one. */
function loadedLate<Name extends keyof typeof lazyRoutes> (name: Name): Handler<Name> {
  return (exchange, request, context) => {
    if (loaded !== undefined) return (loaded[name] as Handler<Name>)(exchange, request, context)
    const { connection } = exchange.session
    import('./lazy-routes.ts').then(({ lazyRoutes }) => {
      loaded = lazyRoutes
      connection.resume()
    }, (error: Error) => connection.destroy(`cannot load the handler of ${name}: ${error.message}`))
    return false
  }
}

/** ApiVersions is missing here: the server handles it itself, because it may come in an unsupported version. */
export const routes: Routes = {
  produce: handleProduce,
  fetch: handleFetch,
  shareFetch: handleShareFetch,
  shareAcknowledge: handleShareAcknowledge,
  describeShareKeys: handleDescribeShareKeys,
  skipShareRecord: handleSkipShareRecord,
  listOffsets: handleListOffsets,
  offsetForLeaderEpoch: handleOffsetForLeaderEpoch,
  deleteRecords: handleDeleteRecords,
  describeProducers: handleDescribeProducers,
  metadata: handleMetadata,
  describeTopicPartitions: handleDescribeTopicPartitions,
  describeCluster: handleDescribeCluster,
  describeQuorum: handleDescribeQuorum,
  alterReplicaLogDirs: handleAlterReplicaLogDirs,
  describeLogDirs: handleDescribeLogDirs,
  clusterStatus: handleClusterStatus,
  whoAmI: loadedLate('whoAmI'),
  ownAcls: loadedLate('ownAcls'),
  listConnections: loadedLate('listConnections'),
  closeConnection: loadedLate('closeConnection'),
  listAudit: loadedLate('listAudit'),
  explainAccess: loadedLate('explainAccess'),
  securityStatus: loadedLate('securityStatus'),
  describeHistory: loadedLate('describeHistory'),
  describeAlerts: loadedLate('describeAlerts'),
  alterSilence: loadedLate('alterSilence'),
  describePrefixQuotas: loadedLate('describePrefixQuotas'),
  alterPrefixQuota: loadedLate('alterPrefixQuota'),
  backupRead: loadedLate('backupRead'),
  backupStep: loadedLate('backupStep'),
  noteBackup: loadedLate('noteBackup'),
  testWebhooks: loadedLate('testWebhooks'),
  describeShareGroupOffsets: loadedLate('describeShareGroupOffsets'),
  alterShareGroupOffsets: loadedLate('alterShareGroupOffsets'),
  deleteShareGroupOffsets: loadedLate('deleteShareGroupOffsets'),
  describeBroker: handleDescribeBroker,
  rebalance: handleRebalance,
  admitBroker: handleAdmitBroker,
  drainBroker: handleDrainBroker,
  unregisterBroker: handleUnregisterBroker,
  updateFeatures: handleUpdateFeatures,
  describeConfigs: handleDescribeConfigs,
  alterConfigs: handleAlterConfigs,
  incrementalAlterConfigs: handleIncrementalAlterConfigs,
  listConfigResources: handleListConfigResources,
  describeAcls: loadedLate('describeAcls'),
  createAcls: loadedLate('createAcls'),
  deleteAcls: loadedLate('deleteAcls'),
  describeUserScramCredentials: loadedLate('describeUserScramCredentials'),
  alterUserScramCredentials: loadedLate('alterUserScramCredentials'),
  describeClientQuotas: loadedLate('describeClientQuotas'),
  alterClientQuotas: loadedLate('alterClientQuotas'),
  alterPartitionReassignments: handleAlterPartitionReassignments,
  listPartitionReassignments: handleListPartitionReassignments,
  electLeaders: handleElectLeaders,
  createTopics: handleCreateTopics,
  createPartitions: handleCreatePartitions,
  deleteTopics: handleDeleteTopics,
  initProducerId: handleInitProducerId,
  addPartitionsToTxn: handleAddPartitionsToTxn,
  addOffsetsToTxn: handleAddOffsetsToTxn,
  txnOffsetCommit: handleTxnOffsetCommit,
  endTxn: handleEndTxn,
  writeTxnMarkers: handleWriteTxnMarkers,
  describeTransactions: handleDescribeTransactions,
  listTransactions: handleListTransactions,
  findCoordinator: handleFindCoordinator,
  ...Object.fromEntries(Object.entries(jobRoutes).map(([name, { handle }]) => [name, handle])),
  scheduleSet: handleScheduleSet,
  scheduleDelete: handleScheduleDelete,
  scheduleList: handleScheduleList,
  scheduleControl: handleScheduleControl,
  joinGroup: handleJoinGroup,
  syncGroup: handleSyncGroup,
  heartbeat: handleHeartbeat,
  leaveGroup: handleLeaveGroup,
  consumerGroupHeartbeat: handleMemberHeartbeat,
  consumerGroupDescribe: handleDescribeMembers,
  shareGroupHeartbeat: handleMemberHeartbeat,
  shareGroupDescribe: handleDescribeMembers,
  offsetCommit: handleOffsetCommit,
  offsetFetch: handleOffsetFetch,
  offsetDelete: handleOffsetDelete,
  describeGroups: handleDescribeGroups,
  listGroups: handleListGroups,
  deleteGroups: handleDeleteGroups,
  halfPrepare: handleHalfPrepare,
  halfCommit: pendingHandler('commit'),
  halfRollback: pendingHandler('roll-back'),
  halfCheck: handleHalfCheck,
  halfState: handleHalfState,
  orderedProduce: handleOrderedProduce,
  orderedSlots: handleOrderedSlots,
  orderedRelease: handleOrderedRelease,
  delayedProduce: handleDelayedProduce,
  delayedQuery: pendingHandler('query'),
  delayedCancel: pendingHandler('cancel'),
  delayedReschedule: pendingHandler('reschedule'),
  delayedRelease: pendingHandler('release'),
  delayedList: handleDelayedList
}

export const routedApis: readonly ApiName[] = ['apiVersions', ...Object.keys(routes) as ApiName[]]
