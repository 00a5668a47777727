/** All kinds of messages that a broker may send to the partitions of another broker. */
import { remoteGroupKinds } from '../../actors/coordinator/groups/share/remote-kinds.ts'
import { remoteJobKinds } from '../../actors/partition/jobs/remote-kinds.ts'
import { remoteOffsetKinds } from '../../actors/coordinator/groups/remote-kinds.ts'
import { remotePartitionKinds } from '../../actors/partition/remote-kinds.ts'
import { remoteShareKinds } from '../../actors/partition/share/remote-kinds.ts'
import { remoteTransactionKinds } from '../../actors/coordinator/transactions/remote-kinds.ts'
import type { RemoteKinds } from '../../replication/replica/link-messages.ts'
import { remoteRepairKinds } from '../../replication/replica/repair/messages.ts'

export const remoteKinds: RemoteKinds = new Map([
  ...remoteGroupKinds,
  ...remoteJobKinds,
  ...remoteOffsetKinds,
  ...remotePartitionKinds,
  ...remoteRepairKinds,
  ...remoteShareKinds,
  ...remoteTransactionKinds
])
