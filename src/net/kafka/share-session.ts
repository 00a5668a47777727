/**
 * The partitions that a member of a share group fetches on one connection, and what its earlier fetches have learned
 * about them. A share session holds no locks, and it is plain data so that it can move with its connection.
 */
import type { RequestOf } from '../../protocol/api.ts'
import type { shareFetch } from '../../protocol/apis/share-fetch.ts'

export const shareSessionPartitionsMax = 10_000
export const initialRecordBytes = 128 * 1024

export interface SessionPartition {
  readonly key: string
  readonly topicId: string
  readonly index: number
  /** An estimate of how many records the member could acquire. */
  expected: number
  /** The retries that the last acquisition has left, if the client limits them. The lowest ticket has the next turn. */
  retryCount: number
  retryTicket: number
  /** The monotonic time at which a fetch last asked or subscribed to the partition. */
  checkedAt: number
  /** The error in the last response, or undefined if no response has listed the partition. */
  sentErrorCode: number | undefined
}

/** The records of one partition in a response. */
export interface DeliveredRecords {
  readonly key: string
  readonly firstOffset: number
  readonly lastOffset: number
  /** How many of them the client has yet to acknowledge. */
  openCount: number
}

export interface ShareSession {
  readonly groupId: string
  readonly memberId: string
  /** The session epoch of the last request that was served. */
  epoch: number
  /** By {@link partitionKey}. The partition that has waited longest for its turn is first. */
  readonly partitions: Map<string, SessionPartition>
  /** The responses that may have unacknowledged records, oldest first. Those to the SDK are not tracked. */
  openResponses: Array<{ readonly sentAt: number, readonly parts: readonly DeliveredRecords[] }>
  /** The group's lock duration, as a partition last reported it. */
  lockMs: number
  /** An estimate of the size of a record. */
  recordBytes: number
  /** A limit on the response size, which falls when the thread's read memory is exhausted. */
  bytesMax: number
  /** The last ticket that a partition got for its retries. */
  retryTickets: number
  /** Whether the partitions with retries were asked before the others last time. */
  retriesLed: boolean
}

export const partitionKey = (topicId: string, index: number): string => `${topicId}/${index}`

export function openShareSession (groupId: string, memberId: string): ShareSession {
  // franz-go logs a warning for each response without a lock duration, so the session starts with the default.
  return {
    groupId,
    memberId,
    epoch: 0,
    partitions: new Map(),
    openResponses: [],
    lockMs: 30_000,
    recordBytes: initialRecordBytes,
    bytesMax: Infinity,
    retryTickets: 0,
    retriesLed: false
  }
}

/** Returns the connection's share session if it belongs to the member that sent the request. */
export function shareSessionOf (
  { shareSession }: { readonly shareSession: ShareSession | undefined },
  { groupId, memberId }: { readonly groupId: string | null, readonly memberId: string | null }
): ShareSession | undefined {
  return shareSession?.groupId === groupId && shareSession.memberId === memberId ? shareSession : undefined
}

/** Adds and removes partitions. One that is in both lists is only acknowledged, so it is removed. */
export function updateShareSession (
  session: ShareSession,
  { topics, forgottenTopics }: RequestOf<typeof shareFetch>,
  now: number
): void {
  for (const { topicId, partitions } of topics) {
    for (const { index } of partitions) {
      const key = partitionKey(topicId, index)
      if (session.partitions.has(key)) continue
      session.partitions.set(key, {
        key,
        topicId,
        index,
        expected: 0,
        retryCount: 0,
        retryTicket: 0,
        checkedAt: now,
        sentErrorCode: undefined
      })
    }
  }
  for (const { topicId, partitions } of forgottenTopics) {
    for (const index of partitions) session.partitions.delete(partitionKey(topicId, index))
  }
}

/** Lets all other partitions of the session have their turn before this one. */
export function rotate ({ partitions }: ShareSession, partition: SessionPartition): void {
  if (partitions.delete(partition.key)) partitions.set(partition.key, partition)
}
