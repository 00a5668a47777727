/** Validates a heartbeat, and merges its fields into the member that it describes. */
import { isDeepStrictEqual } from 'node:util'
import { ErrorCode } from '../../../../protocol/domain/error-code.ts'
import { consumerAssignors } from './assignors.ts'
import { MemberEpoch, type RosterMember } from './entries.ts'
import type { MemberHeartbeat, Rejection } from './messages.ts'

/** The longest string that older versions of DescribeGroups and ListGroups can return. */
const textBytesMax = 0x7fff

export const rejection = (errorCode: number, errorMessage: string): Rejection => ({ errorCode, errorMessage })
export const unknownMember = rejection(ErrorCode.UNKNOWN_MEMBER_ID, 'the group has no such member')
export const fencedInstance = rejection(ErrorCode.FENCED_INSTANCE_ID, 'another member has this instance id')

/** Returns why a heartbeat is invalid in any group, or undefined if it is valid. */
export function checkFields (request: MemberHeartbeat): Rejection | undefined {
  const problem = fieldProblem(request) ?? (request.epoch === MemberEpoch.Join ? joinProblem(request) : undefined)
  if (problem !== undefined) return rejection(ErrorCode.INVALID_REQUEST, problem)
  if (request.assignor === null || consumerAssignors.some(name => name === request.assignor)) return undefined
  return rejection(ErrorCode.UNSUPPORTED_ASSIGNOR, `the assignor must be ${consumerAssignors.join(' or ')}`)
}

function fieldProblem (
  { type, groupId, memberId, instanceId, rackId, epoch, topics }: MemberHeartbeat
): string | undefined {
  for (
    const [name, value] of Object.entries({ group: groupId, member: memberId, instance: instanceId, rack: rackId })
  ) {
    if (value?.trim() === '') return `the ${name} id is empty`
    if (Buffer.byteLength(value ?? '') > textBytesMax) return `the ${name} id is too long`
  }
  if (topics?.some(name => Buffer.byteLength(name) > textBytesMax)) return 'a topic name is too long'
  return epoch < (type === 'share' ? MemberEpoch.Leave : MemberEpoch.Away) ? 'the member epoch is invalid' : undefined
}

function joinProblem ({ type, rebalanceTimeoutMs, topics, pattern, owned }: MemberHeartbeat): string | undefined {
  if (type === 'share') return topics === null || topics.length === 0 ? 'a joining member must name topics' : undefined
  if (rebalanceTimeoutMs === null) return 'a joining member must send its rebalance timeout'
  if (owned?.length !== 0) return 'a joining member must send an empty list of partitions'
  return topics === null && pattern === null ? 'a joining member must name topics or a pattern' : undefined
}

/** Whether a static member's successor may join. A classic member does not announce that it stops. */
export function isReplaceable ({ epoch, classic }: RosterMember): boolean {
  return epoch === MemberEpoch.Away || classic !== undefined
}

/** @param present  the member so far, or the static member that it succeeds */
export function updatedMember (present: RosterMember | undefined, request: MemberHeartbeat): RosterMember {
  const { memberId, clientId, clientHost, caller } = request
  // A join states the whole subscription. Java's consumer omits the pattern then if it no longer has one.
  const old = request.epoch === MemberEpoch.Join ? undefined : present
  const isNew = present === undefined || isReplaceable(present)
  const topics = request.topics === null ? old?.topics ?? [] : [...new Set(request.topics)].sort()
  const pattern = request.pattern ?? old?.pattern ?? ''
  // A static member may restart with another subscription, and librdkafka reads whatever it is assigned.
  const keepsAll = !isNew || (pattern === present?.pattern && isDeepStrictEqual(topics, present.topics))
  const assigned = present?.assigned ?? []
  const kept = keepsAll ? undefined : new Set(topics)
  return {
    memberId,
    instanceId: present?.instanceId ?? request.instanceId,
    rackId: request.rackId ?? old?.rackId ?? null,
    clientId,
    clientHost,
    caller,
    rebalanceTimeoutMs: request.rebalanceTimeoutMs ?? old?.rebalanceTimeoutMs ?? 0,
    topics,
    pattern,
    assignor: request.assignor ?? old?.assignor ?? null,
    epoch: isNew ? MemberEpoch.Join : present.epoch,
    previousEpoch: present?.previousEpoch ?? MemberEpoch.Join,
    assigned: kept === undefined ? assigned : assigned.filter(({ name }) => kept.has(name)),
    revoking: isNew ? [] : present.revoking
  }
}
