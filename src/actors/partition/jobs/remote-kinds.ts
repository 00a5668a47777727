/** Tells the links between brokers how to validate each job message, and which response a request expects. */
import { shapeOf } from '../../../base/encoding/guards.ts'
import type { RemoteKind, RemoteKinds } from '../../../replication/replica/link-messages.ts'
import { jobNotices, jobReplies, jobRequests } from './messages.ts'

const kinds = new Map<string, RemoteKind>()
for (const [kind, { fields, reply }] of Object.entries(jobRequests)) {
  kinds.set(kind, { isValid: shapeOf(fields), replyKind: reply, isOrdered: true })
}
for (const [kind, fields] of Object.entries(jobNotices)) kinds.set(kind, { isValid: shapeOf(fields), isOrdered: true })
for (const [kind, { fields }] of Object.entries(jobReplies)) kinds.set(kind, { isValid: shapeOf(fields) })

export const remoteJobKinds: RemoteKinds = kinds
