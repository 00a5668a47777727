/** All kinds of messages that a broker may send to the partitions of another broker. */
import { remoteOffsetRequests } from '../../actors/coordinator/groups/messages.ts'
import { remoteSettingsRequests, remoteShareStateRequests } from '../../actors/coordinator/groups/share/messages.ts'
import { remoteTransactionRequests } from '../../actors/coordinator/transactions/messages.ts'
import { jobNotices, jobRequests } from '../../actors/partition/jobs/messages.ts'
import { remotePartitionRequests } from '../../actors/partition/messages.ts'
import { remoteShareRequests } from '../../actors/partition/share/messages.ts'
import { remoteKindsOf } from '../../replication/replica/declared.ts'
import { repairRequests } from '../../replication/replica/repair/messages.ts'

export const remoteKinds = remoteKindsOf({
  ...jobNotices,
  ...jobRequests,
  ...remoteOffsetRequests,
  ...remotePartitionRequests,
  ...remoteSettingsRequests,
  ...remoteShareRequests,
  ...remoteShareStateRequests,
  ...remoteTransactionRequests,
  ...repairRequests
})
