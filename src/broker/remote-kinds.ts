/** All that brokers ask each other's partitions. */
import { remoteJobKinds } from '../actors/jobs/remote-kinds.ts'
import { remoteTransactionKinds } from '../actors/transactions/remote-kinds.ts'
import type { RemoteKinds } from '../replica/link-messages.ts'

export const remoteKinds: RemoteKinds = new Map([...remoteJobKinds, ...remoteTransactionKinds])
