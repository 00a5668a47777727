/**
 * The requests that a partition's leader serves for share groups. A ShareFetch becomes up to three of them:
 *
 * ```
 *  share-acknowledge --> share-acknowledged    once the acknowledgements are saved
 *  share-watch       --> share-ready           once there are records; it locks nothing
 *  share-acquire     --> share-acquired        once the locks are saved; it does not wait for new records
 * ```
 * Requests that arrive in one event loop turn share a save, so a sender should not wait for the reply to its
 * acknowledgements before it acquires. A replica that does not lead replies NOT_LEADER_OR_FOLLOWER.
 */
import {
  type Guarded,
  integerOf,
  isAmount,
  isBoolean,
  isCount,
  isText,
  isTextOrNull,
  listOf,
  optional,
  shapeOf
} from '../../../base/encoding/guards.ts'
import type { ActorId } from '../../../base/ids.ts'
import type { SkipRefusal, SkipStep } from '../../../protocol/domain/share-skip.ts'
import { type Declared, emptyRepliesOf, fallibleReply, request } from '../../../replication/replica/declared.ts'
import type { Message, Reply, ReplyTo, Request } from '../../../runtime/actor.ts'

/** The leader replies to every request but {@link ShareWatch} within this time. franz-go gives up after 5 s. */
export const shareReplyMsMax = 4000

/** A lock lasts at most this many of its group's lock durations, unless it is renewed. */
export const lockDurationsMax = 32

/** Ascending, disjoint ranges of offsets. Each takes three numbers: first offset, last offset, and a value. */
export type OffsetRanges = readonly number[]

interface MemberRequest<R extends Reply> extends Request<R> {
  readonly groupId: string
  readonly memberId: string
}

/** Applies acknowledgements, as `Locks.acknowledge` describes. */
export interface ShareAcknowledge extends MemberRequest<ShareAcknowledged> {
  readonly kind: 'share-acknowledge'
  /** The value of a range is its {@link AcknowledgeType}. The sender has checked order and types. */
  readonly ranges: OffsetRanges
  /** Whether the member closes its session, which releases its other locks even if the acknowledgements fail. */
  readonly closes: boolean
  /** Whether the member has opened a session, with which Kafka's clients drop their unsent acknowledgements. */
  readonly opens?: boolean
  /** Pairs of an offset that is released or given back, and the milliseconds until its next delivery. */
  readonly waits?: readonly number[] | undefined
}

export interface ShareAcknowledged extends Reply {
  readonly kind: 'share-acknowledged'
  /** INVALID_RECORD_STATE if the member lacks a lock, and REQUEST_TIMED_OUT if the coordinator is away. */
  readonly errorCode: number
  /** The group's lock duration, or 0 if the leader does not know it. */
  readonly lockMs: number
}

/**
 * Waits until the member could acquire records. The single reply is {@link ShareReady}, and {@link ShareUnwatch}
 * cancels the request without one.
 */
export interface ShareWatch extends MemberRequest<ShareReady> {
  readonly kind: 'share-watch'
  /**
   * Whether the wait ends after 10 ms if other records wait for one that the member holds. A client with one
   * connection cannot acknowledge while its fetch waits.
   */
  readonly yields: boolean
  /** Whether only first attempts end the wait. */
  readonly skipsRetries?: boolean
}

export interface ShareReady extends Reply {
  readonly kind: 'share-ready'
  readonly errorCode: number
  /** About how many records the member could acquire. If 0, the fetch should respond instead of subscribing again. */
  readonly count: number
}

export interface ShareUnwatch extends Message {
  readonly kind: 'share-unwatch'
  readonly groupId: string
  /** These two identify the {@link ShareWatch}. */
  readonly replyTo: ActorId
  readonly correlation: number
}

/** Locks available records. The reply, {@link ShareAcquired}, may be empty even after a {@link ShareReady}. */
export interface ShareAcquire extends MemberRequest<ShareAcquired> {
  readonly kind: 'share-acquire'
  readonly recordsMax: number
  /** The first record is sent whatever its size. */
  readonly bytesMax: number
  /** How many responses of its session the member has yet to acknowledge. Undefined if it buffers no records. */
  readonly openResponses?: number | undefined
  /** How many of the records may be retries, and how many handlers the member has. Only the SDK states these. */
  readonly retriesMax?: number | undefined
  readonly handlers?: number | undefined
}

/**
 * Tells how long retention keeps the records of a reply at least: for `max(timestamp, writtenMs) - expiredMs`. Both are
 * dates of the leader's clock.
 */
export interface RecordsExpiry {
  /** The date up to which records have expired by now. */
  readonly expiredMs: number
  /** None of the records counts as older than this, whatever its timestamp. */
  readonly writtenMs: number
}

export interface ShareAcquired extends Reply {
  readonly kind: 'share-acquired'
  readonly errorCode: number
  readonly lockMs: number
  /** Exactly the offsets in `records`. The value of a range is its delivery count. */
  readonly ranges: OffsetRanges
  /** For each range, how many locks of its records ended unacknowledged, and do not count as their failures. */
  readonly lapses: readonly number[]
  /** For each range, how often its records have been postponed. It is undefined if none has. */
  readonly postponements?: readonly number[] | undefined
  /** If the records are suspects, the limit on their group. They may then exceed the limits of the SDK's request. */
  readonly suspectsMax?: number | undefined
  /** How many retries are left for the member. */
  readonly retryCount?: number | undefined
  /** How many unfinished offsets were deleted since the last such reply to any member. */
  readonly lostCount: number
  /** Where the leader cannot read its log. One member is told every few seconds. */
  readonly unreadableOffset?: number | undefined
  /** Undefined if the records do not expire by age. */
  readonly expiry?: RecordsExpiry | undefined
  /** Whole record batches. The bytes are borrowed, and valid only inside `receive`. */
  readonly records: Uint8Array
}

/** Says why records have failed, just before the {@link ShareAcknowledge} that releases them. It has no reply. */
export interface ShareFailed extends Message {
  readonly kind: 'share-failed'
  readonly groupId: string
  readonly memberId: string
  readonly failures: ReadonlyArray<{ readonly offset: number, readonly error: string }>
}

/** One step of an operator's skip, which has a member id of its own. */
export interface ShareSkip extends MemberRequest<ShareSkipped> {
  readonly kind: 'share-skip'
  readonly offset: number
  readonly step: SkipStep
  /** Confines `retry` to the key that has one of these hashes. Its offset may be -1 for any. */
  readonly keyHashes?: readonly number[] | undefined
}

export interface ShareSkipped extends Reply {
  readonly kind: 'share-skipped'
  readonly errorCode: number
  readonly refusal: SkipRefusal | null
  /** The offset of the key's head if that is another record, or -1. */
  readonly headOffset: number
  readonly deliveryCount: number
  /** Whether an earlier holder vanished, which may have written a dead letter. */
  readonly hasLapsed: boolean
  readonly lastError: string | null
  readonly retried?: number
}

/** A key, identified by its head: the oldest of its unfinished records. */
export type BlockedKey = Guarded<typeof isBlockedKey>
const isBlockedKey = shapeOf({
  offset: isCount,
  /** The number of scanned records that wait behind the head, parked ones included. */
  waitingCount: isCount,
  deliveryCount: isCount,
  /** The member that holds the head's lock, if it is locked. */
  memberId: isTextOrNull,
  /** How long ago the head first failed, or -1 if it has not failed. */
  failingMs: (value): value is number => value === -1 || isAmount(value),
  /** The time until the head's lock or back-off ends, or 0 if it is available. */
  remainingMs: isAmount,
  /** For how long descriptions have found the head locked. */
  runningMs: optional(isAmount),
  lastError: optional(isTextOrNull)
})

/** The most keys that a broker may ask of another. */
export const remoteKeysMax = 100

/** Why a leader holds back the records of all keys. */
export type WaitReason = 'window-full' | 'lock-limit' | 'inherited-lock' | 'unreadable' | 'coordinator' | 'memory'

const noKeys = { windowCount: 0, windowMax: 0, isWindowFull: false, lockCount: 0, waitReason: null, keys: [] }
const shareKeysDescribed = fallibleReply('share-keys-described', noKeys, {
  /** The number of unfinished records that the leader tracks, and the limit on it. */
  windowCount: isCount,
  windowMax: isCount,
  /** Whether failing or stuck keys fill the window, or it is starved. */
  isWindowFull: isBoolean,
  /** Whether members lack work because the window is full, while further records wait in the log. */
  isStarved: optional(isBoolean),
  /** Whether keys may be missing, because the slots of a saved state are not all scanned. */
  isLoading: optional(isBoolean),
  lockCount: isCount,
  /** The first record that waits only for a member, or -1. */
  availableOffset: optional(integerOf(-1)),
  /** The number of keys before the list was cut. */
  keyCount: optional(isCount),
  parkedKeyCount: optional(isCount),
  parkedCount: optional(isCount),
  /** A {@link WaitReason}, or null if the leader holds nothing back. */
  waitReason: isTextOrNull,
  /** Failing keys come first, then slow ones, and among equals those with the most waiting records. */
  keys: listOf(isBlockedKey, remoteKeysMax)
})

export const remoteShareRequests = {
  /** Lists the keys that hold up records. The reply is empty if no member fetches. */
  'share-describe-keys': request(shareKeysDescribed, {
    groupId: isText,
    keysMax: integerOf(0, remoteKeysMax),
    /** The monitor gets no error texts, and its request prepares the state for its next one. */
    isMonitor: optional(isBoolean)
  })
}

export type DescribeShareKeys = Declared<typeof remoteShareRequests>
export type ShareKeysDescribed = ReplyTo<DescribeShareKeys>

export type ShareRequest = ShareAcknowledge | ShareWatch | ShareAcquire | ShareSkip | DescribeShareKeys

/** The reply fields, besides the error code, for each kind of request that fails or finds nothing. */
export const emptyShareReplies = {
  'share-acknowledge': { kind: 'share-acknowledged', lockMs: 0 },
  'share-watch': { kind: 'share-ready', count: 0 },
  'share-acquire': {
    kind: 'share-acquired',
    lockMs: 0,
    ranges: [],
    lapses: [],
    lostCount: 0,
    records: new Uint8Array(0)
  },
  'share-skip': {
    kind: 'share-skipped',
    refusal: null,
    headOffset: -1,
    deliveryCount: 0,
    hasLapsed: false,
    lastError: null
  },
  ...emptyRepliesOf(remoteShareRequests)
} as const
