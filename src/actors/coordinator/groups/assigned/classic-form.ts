/**
 * Describes a consumer group or share group as DescribeGroups does a classic one. Tools that know only that API would
 * otherwise conclude that nothing reads the group's topics.
 */
import { ErrorCode } from '../../../../protocol/domain/error-code.ts'
import type { DescribedGroup } from '../messages.ts'
import type { GroupMembers } from './messages.ts'
import { merged, type NamedPartitions } from './partitions.ts'

export function classicForm ({ groupId, type, state, assignor, members }: GroupMembers): DescribedGroup {
  return {
    groupId,
    errorCode: ErrorCode.NONE,
    state: state === 'Assigning' ? 'PreparingRebalance' : state === 'Reconciling' ? 'CompletingRebalance' : state,
    protocolType: type,
    protocolName: state === 'Empty' ? '' : assignor,
    members: members.map(({ memberId, instanceId, clientId, clientHost, topics, assigned, revoking, target }) => {
      const held = [...assigned, ...revoking]
      const names = new Set([...topics, ...[...held, ...target].map(({ name }) => name)])
      const metadata = versionZero(Array.from(names, text))
      return { memberId, instanceId, clientId, clientHost, metadata, assignment: assignmentBytes(held) }
    })
  }
}

export function assignmentBytes (topics: readonly NamedPartitions[]): Buffer {
  return versionZero(
    merged(topics).map(({ name, partitions }) => Buffer.concat([text(name), list(partitions.map(int32))]))
  )
}

/** Encodes a subscription or assignment of the consumer protocol: version 0, the topics, and no user data. */
function versionZero (topics: readonly Buffer[]): Buffer {
  return Buffer.concat([Buffer.alloc(2), list(topics), int32(-1)])
}

function list (items: readonly Buffer[]): Buffer {
  return Buffer.concat([int32(items.length), ...items])
}

function text (value: string): Buffer {
  return Buffer.concat([int32(Buffer.byteLength(value)).subarray(2), Buffer.from(value)])
}

function int32 (value: number): Buffer {
  const bytes = Buffer.alloc(4)
  bytes.writeInt32BE(value)
  return bytes
}
