/** All APIs that have codecs, ordered by key, with the job APIs last. The broker offers those it has routes for. */
import { ownApiKey } from './domain/versions.ts'
import type { AnyApi } from './api.ts'
import * as jobApis from './apis/jobs.ts'
import { addOffsetsToTxn } from './apis/add-offsets-to-txn.ts'
import { addPartitionsToTxn } from './apis/add-partitions-to-txn.ts'
import { admitBroker } from './apis/admit-broker.ts'
import { alterClientQuotas } from './apis/alter-client-quotas.ts'
import { alterConfigs } from './apis/alter-configs.ts'
import { alterPartitionReassignments } from './apis/alter-partition-reassignments.ts'
import { alterReplicaLogDirs } from './apis/alter-replica-log-dirs.ts'
import { alterShareGroupOffsets } from './apis/alter-share-group-offsets.ts'
import { alterSilence } from './apis/alter-silence.ts'
import { alterUserScramCredentials } from './apis/alter-user-scram-credentials.ts'
import { apiVersions } from './apis/api-versions.ts'
import { backupRead } from './apis/backup-read.ts'
import { backupStep } from './apis/backup-step.ts'
import { closeConnection } from './apis/close-connection.ts'
import { clusterStatus } from './apis/cluster-status.ts'
import { consumerGroupDescribe } from './apis/consumer-group-describe.ts'
import { consumerGroupHeartbeat } from './apis/consumer-group-heartbeat.ts'
import { createAcls } from './apis/create-acls.ts'
import { createPartitions } from './apis/create-partitions.ts'
import { createTopics } from './apis/create-topics.ts'
import { delayedCancel } from './apis/delayed-cancel.ts'
import { delayedList } from './apis/delayed-list.ts'
import { delayedProduce } from './apis/delayed-produce.ts'
import { delayedQuery } from './apis/delayed-query.ts'
import { delayedRelease } from './apis/delayed-release.ts'
import { delayedReschedule } from './apis/delayed-reschedule.ts'
import { deleteAcls } from './apis/delete-acls.ts'
import { deleteGroups } from './apis/delete-groups.ts'
import { deleteRecords } from './apis/delete-records.ts'
import { deleteShareGroupOffsets } from './apis/delete-share-group-offsets.ts'
import { deleteTopics } from './apis/delete-topics.ts'
import { describeAcls } from './apis/describe-acls.ts'
import { describeAlerts } from './apis/describe-alerts.ts'
import { describeBroker } from './apis/describe-broker.ts'
import { describeClientQuotas } from './apis/describe-client-quotas.ts'
import { describeCluster } from './apis/describe-cluster.ts'
import { describeConfigs } from './apis/describe-configs.ts'
import { describeGroups } from './apis/describe-groups.ts'
import { describeHistory } from './apis/describe-history.ts'
import { describeLogDirs } from './apis/describe-log-dirs.ts'
import { describeProducers } from './apis/describe-producers.ts'
import { describeQuorum } from './apis/describe-quorum.ts'
import { describeShareGroupOffsets } from './apis/describe-share-group-offsets.ts'
import { describeShareKeys } from './apis/describe-share-keys.ts'
import { describeTopicPartitions } from './apis/describe-topic-partitions.ts'
import { describeTransactions } from './apis/describe-transactions.ts'
import { describeUserScramCredentials } from './apis/describe-user-scram-credentials.ts'
import { drainBroker } from './apis/drain-broker.ts'
import { electLeaders } from './apis/elect-leaders.ts'
import { endTxn } from './apis/end-txn.ts'
import { explainAccess } from './apis/explain-access.ts'
import { fetch } from './apis/fetch.ts'
import { findCoordinator } from './apis/find-coordinator.ts'
import { halfCheck } from './apis/half-check.ts'
import { halfCommit } from './apis/half-commit.ts'
import { halfPrepare } from './apis/half-prepare.ts'
import { halfRollback } from './apis/half-rollback.ts'
import { halfState } from './apis/half-state.ts'
import { heartbeat } from './apis/heartbeat.ts'
import { incrementalAlterConfigs } from './apis/incremental-alter-configs.ts'
import { initProducerId } from './apis/init-producer-id.ts'
import { joinGroup } from './apis/join-group.ts'
import { leaveGroup } from './apis/leave-group.ts'
import { listAudit } from './apis/list-audit.ts'
import { listConfigResources } from './apis/list-config-resources.ts'
import { listConnections } from './apis/list-connections.ts'
import { listGroups } from './apis/list-groups.ts'
import { listOffsets } from './apis/list-offsets.ts'
import { listPartitionReassignments } from './apis/list-partition-reassignments.ts'
import { listTransactions } from './apis/list-transactions.ts'
import { metadata } from './apis/metadata.ts'
import { noteBackup } from './apis/note-backup.ts'
import { offsetCommit } from './apis/offset-commit.ts'
import { offsetDelete } from './apis/offset-delete.ts'
import { offsetFetch } from './apis/offset-fetch.ts'
import { offsetForLeaderEpoch } from './apis/offset-for-leader-epoch.ts'
import { orderedProduce } from './apis/ordered-produce.ts'
import { orderedRelease } from './apis/ordered-release.ts'
import { orderedSlots } from './apis/ordered-slots.ts'
import { ownAcls } from './apis/own-acls.ts'
import { produce } from './apis/produce.ts'
import { rebalance } from './apis/rebalance.ts'
import { saslAuthenticate } from './apis/sasl-authenticate.ts'
import { saslHandshake } from './apis/sasl-handshake.ts'
import { scheduleControl } from './apis/schedule-control.ts'
import { scheduleDelete } from './apis/schedule-delete.ts'
import { scheduleList } from './apis/schedule-list.ts'
import { scheduleSet } from './apis/schedule-set.ts'
import { securityStatus } from './apis/security-status.ts'
import { shareAcknowledge } from './apis/share-acknowledge.ts'
import { shareFetch } from './apis/share-fetch.ts'
import { shareGroupDescribe } from './apis/share-group-describe.ts'
import { shareGroupHeartbeat } from './apis/share-group-heartbeat.ts'
import { skipShareRecord } from './apis/skip-share-record.ts'
import { syncGroup } from './apis/sync-group.ts'
import { testWebhooks } from './apis/test-webhooks.ts'
import { txnOffsetCommit } from './apis/txn-offset-commit.ts'
import { unregisterBroker } from './apis/unregister-broker.ts'
import { updateFeatures } from './apis/update-features.ts'
import { whoAmI } from './apis/who-am-i.ts'
import { writeTxnMarkers } from './apis/write-txn-markers.ts'

export const apis = {
  produce,
  fetch,
  listOffsets,
  metadata,
  offsetCommit,
  offsetFetch,
  findCoordinator,
  joinGroup,
  heartbeat,
  leaveGroup,
  syncGroup,
  describeGroups,
  listGroups,
  saslHandshake,
  apiVersions,
  createTopics,
  deleteTopics,
  deleteRecords,
  initProducerId,
  offsetForLeaderEpoch,
  addPartitionsToTxn,
  addOffsetsToTxn,
  endTxn,
  writeTxnMarkers,
  txnOffsetCommit,
  describeAcls,
  createAcls,
  deleteAcls,
  describeConfigs,
  alterConfigs,
  alterReplicaLogDirs,
  describeLogDirs,
  saslAuthenticate,
  createPartitions,
  deleteGroups,
  electLeaders,
  incrementalAlterConfigs,
  alterPartitionReassignments,
  listPartitionReassignments,
  offsetDelete,
  describeClientQuotas,
  alterClientQuotas,
  describeUserScramCredentials,
  alterUserScramCredentials,
  describeQuorum,
  updateFeatures,
  describeCluster,
  describeProducers,
  unregisterBroker,
  describeTransactions,
  listTransactions,
  consumerGroupHeartbeat,
  consumerGroupDescribe,
  listConfigResources,
  describeTopicPartitions,
  shareGroupHeartbeat,
  shareGroupDescribe,
  shareFetch,
  shareAcknowledge,
  describeShareGroupOffsets,
  alterShareGroupOffsets,
  deleteShareGroupOffsets,
  halfPrepare,
  halfCommit,
  halfRollback,
  halfCheck,
  orderedProduce,
  orderedSlots,
  backupRead,
  backupStep,
  delayedProduce,
  delayedQuery,
  delayedCancel,
  delayedReschedule,
  delayedList,
  skipShareRecord,
  halfState,
  scheduleSet,
  scheduleDelete,
  scheduleList,
  delayedRelease,
  scheduleControl,
  noteBackup,
  orderedRelease,
  admitBroker,
  describeHistory,
  describeAlerts,
  alterSilence,
  testWebhooks,
  listConnections,
  closeConnection,
  listAudit,
  ownAcls,
  describeBroker,
  whoAmI,
  clusterStatus,
  drainBroker,
  securityStatus,
  explainAccess,
  describeShareKeys,
  rebalance,
  ...jobApis
} as const

export type Apis = typeof apis
export type ApiName = keyof Apis

const byKey = new Map<number, AnyApi>(Object.values(apis).map(api => [api.key, api]))

export function apiOf (key: number): AnyApi | undefined {
  return byKey.get(key)
}

/**
 * Lists these APIs and their version ranges for an ApiVersions response, sorted by key. RingMQ's own APIs are left out,
 * because kafka-python fails on an unknown key.
 */
export function advertise (
  names: Iterable<ApiName>
): Array<{ apiKey: number, minVersion: number, maxVersion: number }> {
  return [...new Set(names)]
    .map(name => ({
      apiKey: apis[name].key,
      minVersion: apis[name].advertisedFrom,
      maxVersion: apis[name].versions[1]
    }))
    .filter(({ apiKey }) => apiKey < ownApiKey)
    .sort((a, b) => a.apiKey - b.apiKey)
}
