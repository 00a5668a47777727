/** Encodes subscriptions and assignments as classic consumers do, with the parts that the SDK omits. */
import {
  type AssignedTopic,
  assignmentBytes,
  subscriptionBytes
} from '../../../../../src/client/consumer/assignment.ts'

/** Returns a subscription of version 1, in which a cooperative member names the partitions that it keeps reading. */
export function subscription (topics: readonly string[], owned: readonly AssignedTopic[], userData = ''): Uint8Array {
  const bytes = Buffer.concat([
    withUserData(subscriptionBytes(topics), userData),
    assignmentBytes(owned).subarray(2, -4)
  ])
  bytes.writeInt16BE(1)
  return bytes
}

export function withUserData (versionZero: Uint8Array, userData: string): Uint8Array {
  const bytes = Buffer.concat([versionZero, Buffer.from(userData)])
  bytes.writeInt32BE(Buffer.byteLength(userData), versionZero.length - 4)
  return bytes
}
