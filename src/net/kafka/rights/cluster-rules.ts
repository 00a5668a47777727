/** The access rules for the APIs that describe and change brokers, replica placement, users, ACLs and quotas. */
import { clusterResource, Operation } from '../../../protocol/domain/acl.ts'
import { noCut } from '../../../protocol/domain/cut-steps.ts'
import { withClusterOperations } from './authorized-operations.ts'
import { audited, type Change, changeOf } from './changes.ts'
import { cluster, depending, needs, topic } from './needs.ts'
import { deniedTopics } from './partition-entries.ts'
import { amended, chain, type Request, type Rules, whole } from './rule.ts'

const { Alter, Describe, DescribeConfigs, AlterConfigs, ClusterAction } = Operation

const describes = needs(Describe, cluster)
const alters = needs(Alter, cluster)
const altersSecurity = needs(Alter, cluster, 'allowsStrictly')
/** A backup contains the password verifiers, so its right is enforced in the mode `migrate` too. */
const backsUp = needs(ClusterAction, cluster, 'allowsStrictly')

const clusterChange = (detail: string): Change[] => [changeOf(cluster, clusterResource, detail)]

type ClusterApi =
  'describeCluster' |
  'describeQuorum' |
  'describeLogDirs' |
  'alterReplicaLogDirs' |
  'describeBroker' |
  'clusterStatus' |
  'listConnections' |
  'closeConnection' |
  'listAudit' |
  'ownAcls' |
  `backup${'Read' | 'Step'}` |
  'admitBroker' |
  'drainBroker' |
  'rebalance' |
  'unregisterBroker' |
  'updateFeatures' |
  `${'alter' | 'list'}PartitionReassignments` |
  'electLeaders' |
  `${'describe' | 'create' | 'delete'}Acls` |
  `${'describe' | 'alter'}${'UserScramCredentials' | 'ClientQuotas'}`

export const clusterRules: Rules<ClusterApi> = {
  describeCluster: amended(withClusterOperations),
  describeQuorum: whole(describes, denial => ({ ...denial, topics: [] })),
  // A check of the archive may download all of it. Its repairs change no message, so there is nothing to audit.
  describeLogDirs: whole<'describeLogDirs'>(depending(({ checkStep }) => checkStep ? alters : describes), denial => ({
    ...denial,
    results: []
  })),
  // RingMQ's handler of this API never changes anything, so there is nothing to audit.
  alterReplicaLogDirs: whole(
    alters,
    (denial, { dirs }) => deniedTopics(denial, { topics: dirs.flatMap(dir => dir.topics) })
  ),
  describeBroker: whole<'describeBroker'>(
    depending(({ withSettings }) => withSettings ? needs(DescribeConfigs, cluster) : describes),
    denial => denial
  ),
  clusterStatus: whole(describes, denial => ({ ...denial, clusterId: '' })),
  listConnections: whole(describes, denial => denial),
  listAudit: whole(altersSecurity, denial => denial),
  ownAcls: next => next,
  backupRead: whole(backsUp, denial => denial),
  backupStep: chain(
    whole(backsUp, denial => denial),
    audited(({ cutId, step, partitions }) => {
      if (step === 'hold') return clusterChange(`cut ${cutId}: hold ${partitions.length} partitions`)
      return step === 'describe' && cutId !== noCut ? clusterChange(`cut ${cutId}: hold the metadata`) : []
    })
  ),
  admitBroker: chain(
    whole(alters, denial => denial),
    audited(({ brokerId, name }) => clusterChange(`admit broker ${name ?? brokerId}`))
  ),
  drainBroker: chain(
    whole(alters, denial => denial),
    audited(({ brokerId, drain }) => clusterChange(`${drain ? 'drain' : 'stop draining'} broker ${brokerId}`))
  ),
  rebalance: chain(
    whole<'rebalance'>(
      depending(request => rebalanceChanges(request).length > 0 ? alters : describes),
      denial => denial
    ),
    audited(request => rebalanceChanges(request).flatMap(detail => clusterChange(detail)))
  ),
  unregisterBroker: chain(
    whole(alters, denial => denial),
    audited(({ brokerId }) => clusterChange(`remove broker ${brokerId}`))
  ),
  updateFeatures: chain(
    whole(alters, denial => denial),
    audited(
      ({ features }) =>
        features.map(({ name, maxVersionLevel }) => ({ ...clusterChange(`${name}=${maxVersionLevel}`)[0]!, name })),
      ({ results = [] }) => results
    )
  ),
  listPartitionReassignments: whole(describes, (denial, { topics }) => ({
    ...denial,
    topics: (topics ?? []).map(({ name, partitionIndexes }) => ({
      name,
      partitions: partitionIndexes.map(index => ({ index, replicas: [], addingReplicas: [], removingReplicas: [] }))
    }))
  })),
  alterPartitionReassignments: chain(
    whole(alters, (denial, request) => ({ ...denial, ...deniedTopics(denial, request) })),
    audited(
      ({ topics }) =>
        topics.map(({ name, partitions }) =>
          changeOf(
            topic,
            name,
            partitions.map(({ index, replicas }) => `${index} to ${replicas ?? 'cancel'}`).join('; ')
          )
        ),
      ({ topics }) => topics
    )
  ),
  electLeaders: chain(
    whole(alters, (denial, request) => ({ ...denial, ...deniedTopics(denial, request) })),
    audited(
      ({ topics, electionType }) => {
        const detail = electionType === 0 ? 'preferred leaders' : 'unclean election'
        return topics?.map(({ name }) => changeOf(topic, name, detail)) ?? clusterChange(detail)
      },
      ({ topics }) => topics
    )
  ),

  // The handlers of the following APIs write their changes to the audit log themselves.
  closeConnection: whole(altersSecurity, denial => denial),
  describeAcls: whole(describes, denial => denial),
  createAcls: whole(altersSecurity, (denial, { creations }) => ({ results: creations.map(() => denial) })),
  deleteAcls: whole(altersSecurity, (denial, { filters }) => ({ results: filters.map(() => denial) })),
  describeUserScramCredentials: whole(describes, (denial, { users }) => ({
    ...denial,
    results: users?.map(({ name }) => ({ user: name, ...denial }))
  })),
  alterUserScramCredentials: whole(altersSecurity, (denial, { deletions, upsertions }) => ({
    results: Array.from(new Set([...deletions, ...upsertions].map(({ name }) => name)), user => ({ user, ...denial }))
  })),
  describeClientQuotas: whole(needs(DescribeConfigs, cluster), denial => denial),
  alterClientQuotas: whole(needs(AlterConfigs, cluster, 'allowsStrictly'), (denial, { entries }) => ({
    entries: entries.map(({ entity }) => ({ entity, ...denial }))
  }))
}

function rebalanceChanges ({ moves, bytesPerSecond, limitsVoters, cancels }: Request<'rebalance'>): string[] {
  if (cancels) return ['cancel the rebalance']
  return [
    ...moves.length > 0 ? [`plan ${moves.length} moves`] : [],
    ...bytesPerSecond > 0 ? [`throttle moves to ${bytesPerSecond} bytes per second`] : [],
    ...bytesPerSecond === 0 ? ['remove the throttle of moves'] : [],
    ...limitsVoters ? ['limit the voters to controller_voters'] : []
  ]
}
