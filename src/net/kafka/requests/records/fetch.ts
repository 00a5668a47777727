/**
 * Fetch: asks the session's due partitions where their bytes are (the plan), waits until there are enough, reads them
 * on this thread, and responds. See docs/internals/network.md.
 *
 * ```
 *  plan ----> enough, or nothing to wait for ----> read ----> respond
 *    ^  \                                           ^
 *    |   not enough                                 | time is up
 *    |    v                                         |
 *    +-- subscribe: each partition replies again when it has more for clients
 * ```
 * A read may find only batches that the client must not see, such as aborted ones. The fetch then reads on from there,
 * even after its wait is over, because a client advances its offset only by the batches that it receives. If that takes
 * too long, the client's next fetch resumes where this one stopped.
 *
 * While records are downloaded from the archive, a fetch that would be empty also waits beyond its own limit, because
 * some clients take an empty response for the end. Java's fetches and incremental ones do not, since their clients omit
 * busy partitions, which would wait too.
 *
 * A fetch that has nothing but storage errors waits like an empty one, because some clients repeat it without a pause.
 */
import { noActor, noNode, type TopicImage } from '../../../../actors/controller/messages.ts'
import type { DamageSeen, Fetch, Fetched, SpansSeen } from '../../../../actors/partition/messages.ts'
import { ErrorCode } from '../../../../protocol/domain/error-code.ts'
import { isUint8Array } from '../../../../base/host/realms.ts'
import { metrics } from '../../../../runtime/metrics/metrics.ts'
import { topicMetrics } from '../../../../runtime/metrics/topic-metrics.ts'
import type { NodeId } from '../../../../base/ids.ts'
import type { RequestOf, ResponseOf } from '../../../../protocol/api.ts'
import type { fetch } from '../../../../protocol/apis/fetch.ts'
import type { Reply, TimerId, Undeliverable } from '../../../../runtime/actor.ts'
import { noPartition, openPartition, seemsEmpty } from '../../../gateway/metadata-cache.ts'
import type { Exchange, Polled, Session, Work } from '../../session.ts'
import type { FetchPart, FetchTopic } from '../../fetch-part.ts'
import {
  entryBytes,
  type FetchMode,
  FetchSession,
  type SessionFetch,
  sessionPartitionsMax
} from '../../fetch-session.ts'
import { onListener } from '../../listener-addresses.ts'
import type { Handler, RequestContext } from '../../request-context.ts'
import { type TimeWaiter, unsubscribedMsMax } from '../../../gateway/gateway.ts'
import type { Requester } from '../../../gateway/requests-in-flight.ts'
import { ownBytes } from '../../../responses/response-account.ts'
import { ordinaryBytesMax } from '../../../responses/response-memory.ts'
import type { FetchReader } from '../../fetch-reader.ts'
import { LeaderHints } from './leader-hints.ts'
import { isRuledOut, leaderInstead, preferredReplica } from './read-replica.ts'

type Request = RequestOf<typeof fetch>
type Response = ResponseOf<typeof fetch>
type PartitionResponse = Response['topics'][number]['partitions'][number]
type Lease = NonNullable<FetchPart['lease']>

/** The longest time for which a fetch may wait. */
const fetchWaitMsMax = 300_000
/** The maximum response size, whatever the client requests. It limits the read memory that one response holds. */
const responseBytesMax = 8 * 1024 * 1024
/** The same while the thread's memory for responses is more than half used. */
const scarceBytesMax = 256 * 1024
/** The delay before a partition that is moving to another thread, or replacing a file, is asked again. */
const retryMs = 5
/** The timeout for asking a partition where its records are stored. The reply normally comes immediately. */
const planDeadlineMs = 30_000
/** How long a fetch may keep skipping batches that clients must not see. The next fetch resumes where it stopped. */
const skipMsMax = 5000
/** A shorter `skipMsMax` for a fetch that already has records from another partition, so as not to delay them. */
const skipBesideRecordsMsMax = 50
/** How long a fetch that has nothing else waits for the archive. Some clients take an empty response for the end. */
const downloadWaitMsMax = 5000

/** With this replica id, tools such as kafka-replica-verification read from a follower as a consumer would. */
const debuggingReplicaId = -2

const noBytes = new Uint8Array(0)
const none: readonly never[] = []

const keyOf = ({ name, topicId }: FetchTopic): string => name || topicId
const isDownloading = (part: FetchPart): boolean => part.isDownloading
const hasResult = (part: FetchPart): boolean => part.plan !== null || part.isUrgent
const isUnreadable = ({ errorCode }: FetchPart): boolean =>
  errorCode === ErrorCode.KAFKA_STORAGE_ERROR || errorCode === ErrorCode.CORRUPT_MESSAGE
/** An archived partition offers nothing for later, because only being asked keeps its downloads going. */
const offeredBytes = ({ plan, askedBytesMax }: FetchPart): number =>
  plan === null || plan.isCold === true ? 0 : Math.min(plan.memory?.length ?? plan.bytes, askedBytesMax)

export const handleFetch: Handler<'fetch'> = (exchange, request, context) => {
  const { session } = exchange
  const { sessionId, sessionEpoch } = request
  const incremental = sessionEpoch !== -1 && sessionEpoch !== 0
  const { account } = session
  if (!incremental && !account.memory.isAmple) {
    const count = request.topics.reduce((sum, { partitions }) => sum + partitions.length, 0)
    if (count * entryBytes > ordinaryBytesMax && !session.admitsResponse(account.memory.large, 'poll')) return false
  }
  if (!session.beginFetch(incremental)) return false
  if (incremental) {
    const errorCode = session.fetchSession?.id !== sessionId
      ? ErrorCode.FETCH_SESSION_ID_NOT_FOUND
      : session.fetchSession.epoch !== sessionEpoch
      ? ErrorCode.INVALID_FETCH_SESSION_EPOCH
      : ErrorCode.NONE
    if (errorCode !== ErrorCode.NONE) {
      session.fetchEnded()
      exchange.respond({ errorCode, sessionId: 0, topics: [] } satisfies Response)
      return true
    }
  } else if (sessionEpoch === 0 || sessionId !== 0) session.endFetchSession()
  const fetchSession = incremental ? session.fetchSession! : new FetchSession(context.metadata)
  fetchSession.update(request)
  if (sessionEpoch === 0 && fetchSession.size <= sessionPartitionsMax && account.keep('fetch', fetchSession.bytes)) {
    fetchSession.id = context.nextFetchSessionId()
    session.fetchSession = fetchSession
  }
  // A session that has outgrown the memory ends with this fetch, and the client goes on without one.
  if (incremental && !account.keep('fetch', fetchSession.bytes)) session.endFetchSession()
  new FetchRequest(exchange, request, context, fetchSession, incremental).plan()
  return true
}

function modeOf (
  { isolationLevel, rackId, replicaId, replicaState }: Request,
  { options, metadata }: RequestContext
): FetchMode {
  const rack = options.enableFollowerRead === true ? rackId : ''
  const asksFollower = rack !== '' || (replicaState?.replicaId ?? replicaId) === debuggingReplicaId
  // A follower whose disk or link has failed would look to the client like a partition without new messages.
  const replicaOk = asksFollower && !metadata.isInDoubt && !metadata.broker(metadata.cluster.self)?.unfit
  return { committedOnly: isolationLevel === 1, rack, replicaOk }
}

const batchBytesMax = ({ config }: TopicImage, { options }: RequestContext): number =>
  Number(config['max.message.bytes'] ?? options.brokerSettings.get('message.max.bytes')?.value) || 2 ** 20

class FetchRequest implements Requester, SessionFetch, TimeWaiter, Work {
  readonly #exchange: Exchange
  readonly #context: RequestContext
  readonly #session: FetchSession
  readonly #incremental: boolean
  readonly #mode: FetchMode
  #bytesMin: number
  readonly #bytesMax: number
  #waitMs: number
  /** The session's due partitions. Until the read begins, the session adds those whose subscriptions end. */
  #parts: FetchPart[]
  /** The memory and files that the response refers to. */
  readonly #leases: Lease[] = []
  /** The number of pending partition replies or file reads, plus 1 until all are started, so it cannot hit 0 early. */
  #open = 1
  /** In the phase `gather`, the wait is over, and the fetch takes what else arrives in this event loop turn. */
  #phase: 'plan' | 'subscribe' | 'gather' | 'read' = 'plan'
  #timer: TimerId | undefined
  #willResubscribe = false
  #isInterrupted = false
  #hasWaitedAgain = false
  /** Whether a partition has a result that must be reported at once. */
  #isUrgent = false
  /** The bytes that are available in all partitions. It is a running total, so that each reply is cheap. */
  #plannedBytes = 0
  /** The number of bytes copied so far from the partitions' in-memory records. */
  #copiedBytes = 0
  /** The bytes of the response's size limit that are not assigned to a partition yet. */
  #bytesLeft = 0
  /** The index of the partition at which the reads begin. The response keeps the order of `#parts`. */
  #start = 0
  /** The first partition with data. It gets at least one batch, however large. */
  #first: FetchPart | undefined
  #hasRecords = false
  /** The time at which this fetch began to skip batches or retry reads, which it may do only for a limited time. */
  #skippingSince: number | undefined
  /** The memory of the reads from files. For those in flight, it is the most that they can take. */
  #readBytes = 0
  /** Whether the fetch may take more than the connection's own few bytes. It asks only once memory is scarce. */
  #hasTurn: boolean | undefined
  #cancelWait: (() => void) | undefined

  constructor (
    exchange: Exchange,
    request: Request,
    context: RequestContext,
    session: FetchSession,
    incremental: boolean
  ) {
    this.#exchange = exchange
    exchange.work = this
    this.#context = context
    this.#session = session
    this.#incremental = incremental
    this.#bytesMin = request.minBytes
    this.#bytesMax = Math.min(Math.max(0, request.maxBytes), responseBytesMax)
    this.#waitMs = Math.min(Math.max(0, request.maxWaitMs), fetchWaitMsMax)
    this.#mode = modeOf(request, context)
    this.#parts = session.due
  }

  plan (): void {
    this.#session.begin(this, this.#mode)
    this.#session.postpone(this.#bytesMax, this.#context.gateway.now)
    this.#hold()
    this.#planFrom(0)
  }

  #planFrom (first: number): void {
    this.#open = 1
    const mayWait = this.#waitMs > 0 && this.#bytesMin > 0
    for (let i = first, count = this.#parts.length; i < count; i++) {
      const part = this.#parts[i]!
      if (!this.#locate(part)) this.#count(part)
      else if (!(mayWait && this.#isAtEnd(part) && this.#subscribe(part))) this.#ask(i)
    }
    this.#planned()
  }

  /** Finds the partition's actor. Returns false if there is none to ask, and sets the result instead. */
  #locate (part: FetchPart): boolean {
    const { image, name } = part.topic
    const partition = openPartition(image, part.index)
    const { session } = this.#exchange
    part.actor = partition?.actor ?? noActor
    if (part.actor !== noActor && session.thread?.isHere(part.actor) !== false) return true
    const isInternal = partition === undefined && seemsEmpty(image, part.index)
    if (isInternal) this.#context.noteInternalFetch(session, image!.name)
    // An internal topic looks empty to clients whose subscription pattern may match it by accident, because an error
    // would stop them. The Java client does get the error, since its patterns skip internal topics by default.
    const isEmpty = isInternal && !session.isJava
    if (isEmpty) part.errorCode = part.offset === 0 ? ErrorCode.NONE : ErrorCode.OFFSET_OUT_OF_RANGE
    else part.errorCode = partition === undefined ? noPartition(image, name === '') : ErrorCode.NOT_LEADER_OR_FOLLOWER
    part.highWatermark = part.lastStableOffset = part.logStartOffset = isEmpty ? 0 : -1
    part.mustAsk = !isEmpty
    return false
  }

  /** Returns the exclusive end of the offsets that the client may read from this partition. */
  #readableEnd ({ highWatermark, lastStableOffset }: FetchPart): number {
    return this.#mode.committedOnly ? lastStableOffset : highWatermark
  }

  /** Whether the client has read all that the partition is known to have, so that a subscription can replace asking. */
  #isAtEnd (part: FetchPart): boolean {
    return !part.mustAsk && part.offset >= this.#readableEnd(part) && part.offset <= part.highWatermark
  }

  #requestFor (part: FetchPart, beyond: number): Fetch {
    const { isLasting } = this.#session
    part.askedBytesMax = Math.min(Math.max(0, part.bytesMax), this.#bytesMax)
    return {
      kind: 'fetch',
      // The gateway fills these in. Adding them later would cost another allocation.
      replyTo: noActor,
      correlation: 0,
      offset: part.offset,
      bytesMax: part.askedBytesMax,
      beyond,
      knownStart: isLasting ? part.logStartOffset : -1,
      knownEnd: isLasting ? part.highWatermark : -1,
      leaderEpoch: part.leaderEpoch,
      lastFetchedEpoch: part.lastFetchedEpoch,
      replicaOk: this.#mode.replicaOk,
      committedOnly: this.#mode.committedOnly,
      passed: part.passed
    }
  }

  /** Asks a partition for an immediate reply, which may arrive before this returns. */
  #ask (i: number): void {
    const part = this.#parts[i]!
    this.#open++
    this.#context.gateway.request(this, i, part.actor, this.#requestFor(part, -1), 0, planDeadlineMs)
  }

  handleResponse (i: number, reply: Reply): void {
    this.#take(this.#parts[i]!, reply)
    if (this.#phase === 'read') this.#readOn(i)
    else this.#planned()
  }

  /** Makes sure that the session learns of the partition's next change. Returns false if there is no room for that. */
  #subscribe (part: FetchPart): boolean {
    return part.subscription !== undefined || part.actor === noActor ||
      this.#context.gateway.sharedSubscriptions.join(part, part.actor, this.#requestFor(part, this.#readableEnd(part)))
  }

  woken (part: FetchPart, reply: Reply): boolean {
    if (this.#phase === 'read') return false
    const reason = reply.kind === 'fetched' ? undefined : (reply as Undeliverable).reason
    if (reason === 'moved' || reason === 'expired') {
      // After a move, the next fetch may have to send the client to another thread's address.
      part.mustAsk ||= reason === 'moved'
      this.#resubscribeSoon()
      return true
    }
    const { highWatermark, lastStableOffset, logStartOffset } = part
    this.#take(part, reply)
    if (this.#phase !== 'subscribe') return true
    // A partition that replies without a change has too many waiting fetches. Asking it again would be a busy loop.
    const isRefused = highWatermark === part.highWatermark && lastStableOffset === part.lastStableOffset &&
      logStartOffset === part.logStartOffset
    if (this.#enough()) this.#gather()
    else if (isRefused || !this.#subscribe(part)) this.#shortenWait()
    return true
  }

  #take (part: FetchPart, reply: Reply): void {
    this.#dropCopy(part)
    if (reply.kind === 'fetched') {
      const { errorCode, highWatermark, lastStableOffset, logStartOffset, diverging, plan, lacksCopy, isDownloading } =
        reply as Fetched
      part.errorCode = errorCode
      part.highWatermark = highWatermark
      part.lastStableOffset = lastStableOffset
      part.logStartOffset = logStartOffset
      part.mustAsk = false
      part.lacksCopy = lacksCopy === true
      part.isDownloading = isDownloading === true
      part.diverging = diverging ?? null
      part.readReplica = errorCode === ErrorCode.NONE && this.#mode.rack !== '' ? this.#readReplica(part) : noNode
      part.plan = part.isUrgent ? null : plan
      part.offeredBytes = offeredBytes(part)
      part.offeredAt = this.#context.gateway.now
      if (part.plan?.memory !== undefined) this.#copy(part, part.plan, part.plan.memory)
    } else {
      // The partition is unreachable. Report "not leader", the only error on which consumers reliably refresh and
      // retry.
      part.errorCode = ErrorCode.NOT_LEADER_OR_FOLLOWER
    }
    this.#count(part)
    this.#hold()
  }

  #hold (): void {
    const bytes = this.#copiedBytes + this.#readBytes + (this.#session.isLasting ? 0 : this.#session.bytes)
    // Idle consumers must not use up the memory for responses.
    this.#exchange.hold(bytes > ownBytes ? bytes : 0)
  }

  #readReplica ({ topic, index }: FetchPart): NodeId {
    const { metadata } = this.#context
    const image = metadata.find(topic.name, topic.topicId)
    const partition = image?.partitions[index]
    const nodeId = partition === undefined ? noNode : preferredReplica(partition, this.#mode.rack, index, metadata)
    const { session, startedAt } = this.#exchange
    if (onListener(metadata.broker(nodeId), session.listener) === undefined) return noNode
    return session.redirectedFetches.sends(`${image!.id}/${index}`, startedAt) ? nodeId : noNode
  }

  /** Redirects a client that this follower has refused to the leader. */
  #sendBack (part: FetchPart): void {
    const { metadata } = this.#context
    const { session, version } = this.#exchange
    const partition = metadata.find(part.topic.name, part.topic.topicId)?.partitions[part.index]
    if (partition === undefined) return
    const leader = leaderInstead(partition, part.leaderEpoch, metadata)
    if (onListener(metadata.broker(leader), session.listener) === undefined) return
    part.readReplica = leader
    // KafkaJS, which names no software, reads no redirect beside an error. It keeps to a redirect even if that broker
    // dies, so it must not be sent to a leader that is being replaced.
    if (version === 11 && !session.takesHints && isRuledOut(partition, metadata)) part.errorCode = ErrorCode.NONE
  }

  /**
   * Copies the records that a partition returned from its own memory, because they are valid only during this call.
   * Records that do not fit into the response are not copied; they can still be read from the log file.
   */
  #copy (part: FetchPart, plan: NonNullable<FetchPart['plan']>, memory: Uint8Array): void {
    // The first batch may exceed the limit, but not a run of batches that was cut to an earlier fetch's higher limit.
    const mayExceed = this.#copiedBytes === 0 && part.askedBytesMax <= this.#bytesMax
    const total = this.#copiedBytes + memory.length
    if ((mayExceed || total <= this.#bytesMax) && (total <= ownBytes || this.#context.gateway.responses.isAmple)) {
      part.lease = this.#context.reader.copy(memory)
    }
    if (part.lease === undefined) part.plan = { ...plan, memory: undefined }
    else this.#copiedBytes += memory.length
  }

  #dropCopy (part: FetchPart): void {
    this.#copiedBytes -= part.lease?.bytes.length ?? 0
    part.lease?.release()
    part.lease = undefined
  }

  #planned (): void {
    if (--this.#open > 0) return
    const recalled = this.#enough() ? 0 : this.#session.recall()
    if (recalled > 0) return this.#planFrom(this.#parts.length - recalled)
    if (this.#exchange.session.connection.closed || (this.#enough() && !this.#incremental)) return this.#read()
    if (this.#enough() || this.#waitMs === 0 || this.#session.size === 0) return this.#gather()
    this.#subscribeFor(this.#waitMs)
  }

  #subscribeFor (ms: number): void {
    this.#phase = 'subscribe'
    this.#timer = this.#context.gateway.onTimer(ms, this)
    this.#subscribeAll()
  }

  #subscribeAll (): void {
    // A reply can arrive synchronously and end the wait, so recheck the phase.
    for (let i = 0; i < this.#parts.length && this.#phase === 'subscribe'; i++) {
      const part = this.#parts[i]!
      if (!isUnreadable(part) && !this.#subscribe(part)) this.#shortenWait()
    }
  }

  #resubscribeSoon (): void {
    if (this.#willResubscribe) return
    this.#willResubscribe = true
    this.#context.gateway.onTimer(retryMs, {
      timeUp: () => {
        this.#willResubscribe = false
        this.#subscribeAll()
      }
    })
  }

  #shortenWait (): void {
    const { gateway } = this.#context
    if (this.#exchange.startedAt + this.#waitMs <= gateway.now + unsubscribedMsMax) return
    this.#waitMs = unsubscribedMsMax
    gateway.cancelTimer(this.#timer!)
    this.#timer = gateway.onTimer(unsubscribedMsMax, this)
  }

  #gather (): void {
    this.#phase = 'gather'
    this.#context.gateway.respondAtTurnEnd(this)
  }

  /** Ends the wait. A cancelled timer may still fire, so late calls are ignored. */
  timeUp (): void {
    if (this.#phase === 'subscribe' || this.#phase === 'gather') this.#read()
    else if (this.#cancelWait !== undefined) this.#endWaitForTurn(false)
  }

  abandoned (): void {
    this.#isInterrupted = true
    this.timeUp()
  }

  polled (): Polled {
    return { topics: this.#session.topics() }
  }

  interrupt (): void {
    this.#isInterrupted = true
    this.#waitMs = 0
    this.timeUp()
  }

  /**
   * KafkaJS, which takes no hints, forgets a broker that closes the connection during a fetch. If that was its only
   * one, the consumer restarts as a new member, and waits for the old one's session to end. After an empty response it
   * would fetch again at once, whereas this error makes it ask for metadata, which it retries.
   */
  stopWaiting (): void {
    if (this.#phase !== 'subscribe' || this.#exchange.session.takesHints) return
    for (const part of this.#parts) if (part.plan === null) part.errorCode = ErrorCode.NOT_LEADER_OR_FOLLOWER
    this.interrupt()
  }

  #enough (): boolean {
    return this.#isUrgent || this.#plannedBytes >= this.#bytesMin
  }

  /** Updates the totals that decide when to respond, after the result for one partition has changed. */
  #count (part: FetchPart): void {
    const { plan, bytesMax } = part
    const bytes = plan === null ? 0 : Math.max(0, plan.continues ? this.#bytesMin : Math.min(plan.bytes, bytesMax))
    this.#isUrgent ||= part.isUrgent
    this.#plannedBytes += bytes - part.plannedBytes
    part.plannedBytes = bytes
  }

  #read (): void {
    // Set the phase first, because ending a subscription can cause other replies to be handled synchronously.
    this.#phase = 'read'
    if (this.#timer !== undefined) this.#context.gateway.cancelTimer(this.#timer)
    this.#parts = this.#session.takeDue()
    for (const part of this.#parts) if (!this.#session.isLasting || !this.#isAtEnd(part)) part.unsubscribe()
    // The count of outstanding reads starts at 1, so that it cannot reach 0 before all reads have started.
    this.#open = 1
    if (this.#exchange.session.connection.closed) {
      for (const part of this.#parts) this.#dropCopy(part)
      return this.#end()
    }
    this.#bytesLeft = this.#bytesMax
    const { starvedPartition: starved } = this.#exchange.session
    if (starved !== undefined) {
      const isStarved = ({ topic, index }: FetchPart): boolean =>
        index === starved.index && keyOf(topic) === starved.topic
      this.#start = Math.max(0, this.#parts.findIndex(isStarved))
    }
    for (let i = 0; i < this.#parts.length; i++) this.#readPart((this.#start + i) % this.#parts.length)
    this.#settle()
  }

  #readPart (i: number): void {
    const part = this.#parts[i]!
    const { plan } = part
    if (plan === null || part.errorCode !== ErrorCode.NONE) return
    const isFiller = plan.fillerTerm !== undefined
    const isScarce = part.lease === undefined && !this.#context.gateway.responses.isAmple
    if (isScarce) {
      const { account } = this.#exchange.session
      this.#hasTurn ??= account.admits(account.memory.large)
      this.#bytesLeft = Math.min(this.#bytesLeft, this.#hasTurn ? scarceBytesMax : ownBytes)
    }
    const isFirst = isFiller || ((this.#first ??= part) === part && this.#hasTurn !== false)
    const bytes = Math.max(0, Math.min(plan.bytes, part.bytesMax, this.#bytesLeft))
    if (part.lease !== undefined) {
      if (!isFirst && part.lease.bytes.length > bytes) return this.#dropCopy(part)
      this.#bytesLeft -= part.lease.bytes.length
      this.#hasRecords = true
      return
    }
    if (!isFirst && bytes === 0) return
    plan.deferred?.flush()
    if (plan.deferred?.hasFailed === true) {
      part.errorCode = ErrorCode.NOT_LEADER_OR_FOLLOWER
      return
    }
    this.#open++
    // A read takes a buffer however little it asks for, and a first batch can have any size that its topic allows.
    const assignedBytes = isScarce ? Math.max(bytes, Math.min(plan.bytes, ownBytes)) : bytes
    const batchBytes = isFirst && plan.bytes > bytes ? batchBytesMax(part.topic.image!, this.#context) : 0
    const expectedBytes = Math.min(plan.bytes, Math.max(bytes + ownBytes, batchBytes))
    this.#bytesLeft -= assignedBytes
    this.#readBytes += expectedBytes
    this.#hold()
    const reader: FetchReader = this.#context.reader
    const method = this.#exchange.session.connection.sendsFiles ? 'readOrLend' : 'read'
    const directory = part.directory ??= this.#context.options.partitionDirectory(part.topic.image!.id, part.index)
    reader[method](directory, plan, bytes, isFirst, (error, lease, position = 0) => {
      this.#readBytes += (isUint8Array(lease?.bytes) ? lease.bytes.length : 0) - expectedBytes
      this.#hold()
      // The log file was replaced or removed, so ask the partition again where to read. An empty response would make
      // some clients think that they have reached the end of the log.
      if (position < 0) return this.#planAgain(i, assignedBytes, retryMs)
      if (lease?.passed !== undefined) return this.#skip(i, lease, assignedBytes)
      const seen = lease?.seen
      if (seen !== undefined) this.#context.gateway.tell<SpansSeen>(part.actor, { kind: 'spans-seen', seen })
      part.lease = lease
      if (lease !== undefined) this.#hasRecords = true
      if (error !== undefined) this.#failRead(part, plan.offset, error.damagedEnd)
      this.#settle()
    })
  }

  /**
   * Clients retry KAFKA_STORAGE_ERROR in silence, and so outlast a repair. They pass CORRUPT_MESSAGE on to their
   * program, which is right only if no repair can be expected.
   */
  #failRead (part: FetchPart, offset: number, damagedEnd: number | undefined): void {
    const isLasting = damagedEnd !== undefined && part.lacksCopy
    part.errorCode = isLasting ? ErrorCode.CORRUPT_MESSAGE : ErrorCode.KAFKA_STORAGE_ERROR
    if (isLasting) part.damagedEnd = damagedEnd
    if (damagedEnd !== undefined) this.#context.gateway.tell<DamageSeen>(part.actor, { kind: 'damage-seen', offset })
  }

  /**
   * Asks the partition where to read next, after a read found only batches that the client must not see. The partition
   * remembers the progress for later fetches.
   */
  #skip (i: number, lease: Lease, assignedBytes: number): void {
    const part = this.#parts[i]!
    part.passed = lease.passed
    if (lease.bytes.length > 0) part.marker = lease
    // Continue after a 0 ms timer. Each step may be synchronous, so skipping many batches would block the thread.
    this.#planAgain(i, assignedBytes, 0)
  }

  #planAgain (i: number, assignedBytes: number, delayMs: number): void {
    this.#context.gateway.onTimer(delayMs, {
      timeUp: () => {
        this.#bytesLeft += assignedBytes
        this.#ask(i)
        this.#settle()
      }
    })
  }

  #readOn (i: number): void {
    const msMax = this.#hasRecords ? skipBesideRecordsMsMax : skipMsMax
    const { now } = this.#context.gateway
    const isOver = now - (this.#skippingSince ??= now) >= msMax || this.#exchange.session.connection.closed
    if (isOver) this.#dropCopy(this.#parts[i]!)
    else this.#readPart(i)
    this.#settle()
  }

  /** Subscribes again if the response would be empty only because of a download. Any record ends that wait. */
  #waitForDownload (): boolean {
    const { session, startedAt } = this.#exchange
    // Clients with sessions expect empty responses. They omit partitions for a moment, which would then wait too.
    if (this.#incremental || session.isJava) return false
    if (this.#hasRecords || this.#isInterrupted || !this.#parts.some(isDownloading)) return false
    const leftMs = Math.floor(startedAt + downloadWaitMsMax - this.#context.gateway.now)
    if (leftMs <= 0 || this.#parts.some(hasResult)) return false
    this.#waitMs = downloadWaitMsMax
    this.#waitAgain(leftMs)
    return true
  }

  /** Waits for the other partitions if the response would have only storage errors, unless a wait has led to those. */
  #waitAfterErrors (): boolean {
    if (this.#hasRecords || this.#isInterrupted || this.#hasWaitedAgain) return false
    const parts = this.#parts
    if (!parts.some(isUnreadable) || parts.some(part => hasResult(part) && !isUnreadable(part))) return false
    const leftMs = Math.floor(this.#exchange.startedAt + this.#waitMs - this.#context.gateway.now)
    if (leftMs <= 0) return false
    for (const part of parts) {
      part.plan = null
      this.#count(part)
    }
    this.#isUrgent = false
    this.#waitAgain(leftMs)
    return true
  }

  #waitAgain (ms: number): void {
    this.#hasWaitedAgain = true
    for (const part of this.#parts) this.#session.markDue(part)
    this.#parts = this.#session.due
    this.#first = undefined
    this.#start = 0
    this.#bytesMin = 1
    this.#subscribeFor(ms)
  }

  /** Waits for memory if the response would be empty only because its first batch is too large. */
  #waitForTurn (): boolean {
    if (this.#hasTurn !== false || this.#hasRecords || this.#isUrgent || this.#isInterrupted) return false
    const { session, startedAt } = this.#exchange
    const { gateway } = this.#context
    const waitMs = Math.max(this.#waitMs, this.#incremental || session.isJava ? unsubscribedMsMax : downloadWaitMsMax)
    this.#timer = gateway.onTimer(Math.max(0, Math.ceil(startedAt + waitMs - gateway.now)), this)
    this.#cancelWait = session.account.wait(gateway.responses.large, () => this.#endWaitForTurn(true))
    return true
  }

  #endWaitForTurn (hasTurn: boolean): void {
    this.#cancelWait!()
    this.#cancelWait = undefined
    this.#context.gateway.cancelTimer(this.#timer!)
    this.#hasTurn = true
    this.#open = 1
    const first = this.#first
    if (hasTurn && first?.plan != null) {
      first.plan = { ...first.plan, memory: undefined }
      this.#bytesLeft = this.#bytesMax
      this.#readPart(this.#parts.indexOf(first))
    }
    this.#settle()
  }

  /**
   * Returns the next partition in the order of the reads that has records, but got none while memory was scarce. A
   * large batch is read only as the first, so small ones that always come before it would otherwise starve it.
   */
  #findStarved (): Session['starvedPartition'] {
    if (this.#hasTurn === undefined) return undefined
    const parts = this.#parts
    const first = this.#first === undefined ? 0 : parts.indexOf(this.#first)
    for (let i = 1; i <= parts.length; i++) {
      const { plan, lease, errorCode, topic, index } = parts[(first + i) % parts.length]!
      if (plan !== null && lease === undefined && errorCode === ErrorCode.NONE) return { topic: keyOf(topic), index }
    }
    return undefined
  }

  #settle (): void {
    if (--this.#open > 0 || this.#waitForTurn() || this.#waitForDownload() || this.#waitAfterErrors()) return
    this.#exchange.session.starvedPartition = this.#findStarved()
    const topics: Array<{ name: string, topicId: string, partitions: PartitionResponse[] }> = []
    let hints: LeaderHints | undefined
    for (const part of this.#parts) {
      if (part.errorCode === ErrorCode.NOT_LEADER_OR_FOLLOWER && this.#mode.rack !== '') this.#sendBack(part)
      const { name, topicId } = part.topic
      const { errorCode, highWatermark, lastStableOffset, logStartOffset, diverging, readReplica } = part
      const lease = part.lease ?? part.marker
      const records = errorCode === ErrorCode.NONE && lease !== undefined ? lease.bytes : noBytes
      if (errorCode !== ErrorCode.NONE) this.#context.countError(errorCode)
      if (records.length > 0) {
        this.#context.metrics.add(
          part.plan?.memory === undefined ? metrics.fetchedFileBytes : metrics.fetchedMemoryBytes,
          records.length
        )
        this.#context.options.topicMetrics?.of(part.topic.image!.id).add(topicMetrics.fetchedBytes, records.length)
      }
      if (
        this.#incremental && records.length === 0 && !part.isUrgent &&
        highWatermark === part.sentHighWatermark && logStartOffset === part.sentLogStartOffset
      ) continue
      part.sentHighWatermark = errorCode === ErrorCode.NONE ? highWatermark : -1
      part.sentLogStartOffset = logStartOffset
      if (records.length > 0) this.#session.rotate(part)
      let topic = topics.at(-1)
      if (topic === undefined || topic.name !== name || topic.topicId !== topicId) {
        topics.push(topic = { name, topicId, partitions: [] })
      }
      let currentLeader: PartitionResponse['currentLeader'] = null
      if (errorCode !== ErrorCode.NONE && this.#exchange.session.takesHints) {
        hints ??= new LeaderHints(this.#context, this.#exchange.session.listener)
        currentLeader = hints.of(
          errorCode,
          this.#context.metadata.find(name, topicId)?.partitions[part.index]
        )
      }
      topic.partitions.push({
        index: part.index,
        errorCode,
        highWatermark,
        lastStableOffset,
        logStartOffset,
        divergingEpoch: diverging,
        currentLeader,
        // The broker filters out aborted records itself, because some clients drop the wrong ones if given this list.
        abortedTransactions: this.#mode.committedOnly ? none : null,
        preferredReadReplica: readReplica,
        damagedEnd: part.damagedEnd,
        // This may be a file range. The cast is safe: the encoder writes only its length and passes it on unread.
        records: records as Uint8Array
      })
    }
    this.#end()
    this.#context.countLatency(metrics.fetchSeconds, this.#exchange)
    this.#exchange.respond(
      { sessionId: this.#session.id, topics, nodeEndpoints: hints?.endpoints ?? none } satisfies Response
    )
  }

  /** Returns the partitions to the session, each subscribed or due, and without a plan or bytes. */
  #end (): void {
    const session = this.#session
    for (const part of this.#parts) {
      if (part.lease !== undefined) this.#leases.push(part.lease)
      part.clearResult()
      if (session.isLasting && !(this.#isAtEnd(part) && this.#subscribe(part))) session.markDue(part)
    }
    session.end()
  }

  /** Called when the response has been sent or never will be. */
  release (): void {
    for (const lease of this.#leases) lease.release()
    this.#exchange.session.fetchEnded()
  }
}
