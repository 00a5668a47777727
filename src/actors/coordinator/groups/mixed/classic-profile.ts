/** Reads what the coordinator needs to know of a classic member from the member's JoinGroup. */
import type { ClassicProfile, MemberProfile } from '../assigned/entries.ts'
import type { SavedMember } from '../group-entry.ts'
import { parseSubscription, type TopicEntry } from '../subscription.ts'

/** No topic has a longer name. */
const nameLengthMax = 249

/** Returns undefined if the metadata of that protocol is not a subscription. */
export function classicProfile (
  member: Omit<SavedMember, 'assignment'>,
  protocolName: string,
  caller: MemberProfile['caller']
): MemberProfile | undefined {
  const { memberId, instanceId, clientId, clientHost, sessionTimeoutMs, rebalanceTimeoutMs, protocols } = member
  const subscription = parseSubscription(new Map(protocols).get(protocolName)!)
  if (subscription === null) return undefined
  return {
    memberId,
    instanceId,
    rackId: null,
    clientId,
    clientHost,
    caller,
    rebalanceTimeoutMs,
    topics: [...subscription.topics].filter(({ length }) => length <= nameLengthMax).sort(),
    pattern: '',
    assignor: null,
    classic: { sessionTimeoutMs, protocols }
  }
}

/** Returns the partitions that the member kept reading while it joined. An eager member has none. */
export function ownedPartitionsOf ({ protocols }: ClassicProfile): TopicEntry[] {
  return protocols.flatMap(([, metadata]) => parseSubscription(metadata)?.owned ?? [])
}

/** Returns the first of the member's protocols that all the others support. */
export function commonProtocol ({ protocols }: ClassicProfile, others: readonly ClassicProfile[]): string | undefined {
  const common = others.reduce(
    (names, other) => names.intersection(new Map(other.protocols)),
    new Set(protocols.map(([name]) => name))
  )
  return protocols.find(([name]) => common.has(name))?.[0]
}
