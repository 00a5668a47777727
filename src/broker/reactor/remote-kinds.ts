/** All kinds of messages that a broker may send to the partitions of another broker. */
import { remoteOffsetKinds } from '../../actors/coordinator/groups/remote-kinds.ts'
import { remoteGroupKinds } from '../../actors/coordinator/groups/share/remote-kinds.ts'
import { remoteTransactionRequests } from '../../actors/coordinator/transactions/messages.ts'
import { jobNotices, jobRequests } from '../../actors/partition/jobs/messages.ts'
import { remotePartitionRequests } from '../../actors/partition/messages.ts'
import { remoteShareRequests } from '../../actors/partition/share/messages.ts'
import { remoteKindsOf } from '../../replication/replica/declared.ts'
import { repairRequests } from '../../replication/replica/repair/messages.ts'

const declared = remoteKindsOf({
  ...jobNotices,
  ...jobRequests,
  ...remotePartitionRequests,
  ...remoteShareRequests,
  ...remoteTransactionRequests,
  ...repairRequests
})
export const remoteKinds = new Map([...declared, ...remoteGroupKinds, ...remoteOffsetKinds])
