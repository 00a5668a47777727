/** One partition of a fetch session: what the client wants of it, and what the broker has found. */
import { noActor, noNode, type TopicImage } from '../../actors/controller/messages.ts'
import type { Fetch, Fetched } from '../../actors/partition/messages.ts'
import type { ActorId, NodeId } from '../../base/ids.ts'
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import type { Reply } from '../../runtime/actor.ts'
import type { FileRange } from '../file-socket.ts'
import type { Subscription, Subscriber } from '../gateway/shared-subscriptions.ts'
import type { ReadLease } from './fetch-reader.ts'

/** A topic of a session, with the name or id that the client used. */
export interface FetchTopic {
  readonly name: string
  readonly topicId: string
  /** The topic's metadata when the session's latest fetch began. */
  image: TopicImage | undefined
  readonly parts: Map<number, FetchPart>
}

interface Owner {
  woken(part: FetchPart, reply: Reply): void
}

export class FetchPart implements Subscriber {
  readonly #session: Owner
  readonly topic: FetchTopic
  readonly index: number

  // ---- from the client's requests

  offset = 0
  bytesMax = 0
  leaderEpoch = -1
  /** The leader epoch of the last record that the client has; -1 if the client does not send it. */
  lastFetchedEpoch = -1

  // ---- kept between fetches

  /** The partition's place in the serving order, lowest first. */
  rank = 0
  isDue = false
  subscription: Subscription | undefined
  subscriberIndex = 0
  /** The partition's actor, or {@link noActor} if the partition is unknown, not on this broker, or internal. */
  actor: ActorId = noActor
  /** The folder of the partition's log, once a read has needed it. */
  directory: string | undefined
  /** The size limit in the latest request to the partition, which an earlier fetch may have sent. */
  askedBytesMax = 0
  /** Whether the offsets below are missing or known to be outdated, so that the next fetch must ask for them. */
  mustAsk = true
  highWatermark = -1
  lastStableOffset = -1
  logStartOffset = -1
  /**
   * The offsets last sent to the client; -1 before the first response. An incremental response omits a partition that
   * has no records and the same offsets.
   */
  sentHighWatermark = -1
  sentLogStartOffset = -1
  /** The bytes that the partition last offered for the client's position, and when it did. */
  offeredBytes = 0
  offeredAt = 0

  // ---- the result of one fetch

  errorCode: number = ErrorCode.NONE
  plan: Fetched['plan'] = null
  lacksCopy = false
  /** With CORRUPT_MESSAGE, the offset after the damaged batch, if it is known. */
  damagedEnd = -1
  isDownloading = false
  diverging: NonNullable<Fetched['diverging']> | null = null
  /** The replica that the client should read from instead, or {@link noNode} to stay here. */
  readReplica: NodeId = noNode
  /** What the plan adds to the bytes that the fetch waits for. */
  plannedBytes = 0
  lease: ReadLease<Uint8Array | FileRange> | undefined
  /** How far the fetch has skipped over batches that the client must not see. The next read starts there. */
  passed: Fetch['passed']
  /** A transaction abort record that is sent if no records follow skipped batches, to move the client past them. */
  marker: FetchPart['lease']

  constructor (session: Owner, topic: FetchTopic, index: number) {
    this.#session = session
    this.topic = topic
    this.index = index
  }

  /** Whether the result must be reported at once: an error, a diverged log or a redirect. */
  get isUrgent (): boolean {
    return this.errorCode !== ErrorCode.NONE || this.readReplica !== noNode || this.diverging !== null
  }

  woken (reply: Reply): void {
    this.#session.woken(this, reply)
  }

  unsubscribe (): void {
    this.subscription?.leave(this)
  }

  /** Forgets the result of a fetch. The caller has taken over the lease. */
  clearResult (): void {
    this.mustAsk ||= this.isUrgent
    this.errorCode = ErrorCode.NONE
    this.plan = this.diverging = null
    this.isDownloading = false
    this.damagedEnd = -1
    this.readReplica = noNode
    this.plannedBytes = 0
    this.lease = this.passed = this.marker = undefined
  }
}
