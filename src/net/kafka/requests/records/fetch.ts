/**
 * Fetch: asks each partition where its bytes are (the plan), waits until there are enough, reads them on this thread,
 * and responds.
 *
 * ```
 *  plan ----> enough, or nothing to wait for ----> read ----> respond
 *    ^  \                                           ^
 *    |   not enough                                 | time is up
 *    |    v                                         |
 *    +-- watch: each partition replies again when it has more for clients
 * ```
 * A read may find only batches that the client must not see, such as aborted ones. The fetch then reads on from there,
 * even after its wait is over, because a client advances its offset only by the batches that it receives.
 */
import { noActor, noNode } from '../../../../actors/controller/messages.ts'
import type { Fetch, Fetched, Unwatch } from '../../../../actors/partition/messages.ts'
import { ErrorCode } from '../../../../domain/error-code.ts'
import { metrics } from '../../../../base/metrics/metrics.ts'
import { topicMetrics } from '../../../../base/metrics/topic-metrics.ts'
import type { ActorId, NodeId, TopicId } from '../../../../base/ids.ts'
import type { RequestOf, ResponseOf } from '../../../../protocol/api.ts'
import type { fetch } from '../../../../protocol/apis/fetch.ts'
import type { Reply, TimerId, Undeliverable } from '../../../../runtime/actor.ts'
import { noPartition, openPartition, seemsEmpty } from '../../../gateway/metadata-cache.ts'
import type { FileRange } from '../../../file-socket.ts'
import type { Exchange, Polled, Work } from '../../session.ts'
import {
  FetchSession,
  fetchTargets,
  sessionlessTargets,
  sessionPartitionsMax,
  type FetchTarget
} from '../../fetch-session.ts'
import { onListener } from '../../listener-addresses.ts'
import type { RequestContext } from '../../request-context.ts'
import { type TimeWaiter, unwatchedMsMax } from '../../../gateway/gateway.ts'
import { fetchWaitMsMax, type Watcher } from '../../../gateway/shared-watches.ts'
import type { Requester } from '../../../gateway/requests-in-flight.ts'
import type { FetchReader, ReadLease } from '../../fetch-reader.ts'
import { LeaderHints } from './leader-hints.ts'
import { preferredReplica } from './read-replica.ts'

type Request = RequestOf<typeof fetch>
type Response = ResponseOf<typeof fetch>
type PartitionResponse = Response['topics'][number]['partitions'][number]

/** The maximum response size, whatever the client requests. It limits the read memory that one response holds. */
const responseBytesMax = 8 * 1024 * 1024
/** The delay before a partition that is moving to another thread, or replacing a file, is asked again. */
const retryMs = 5
/** The timeout for asking a partition where its records are stored. The reply normally comes immediately. */
const planDeadlineMs = 30_000
/** How long a fetch may keep skipping batches that clients must not see. The next fetch resumes where it stopped. */
const skipMsMax = 5000
/** A shorter `skipMsMax` for a fetch that already has records from another partition, so as not to delay them. */
const skipBesideRecordsMsMax = 50

interface Part {
  readonly target: FetchTarget
  /** The partition's actor, or {@link noActor} if the partition is unknown, not on this broker, or internal. */
  readonly actor: ActorId
  readonly topicId: TopicId | undefined
  errorCode: number
  highWatermark: number
  lastStableOffset: number
  logStartOffset: number
  plan: Fetched['plan']
  diverging: NonNullable<Fetched['diverging']> | null
  /** The replica that the client should read from instead, or {@link noNode} to stay here. */
  readReplica: NodeId
  /** What this partition currently adds to the request's totals `#updatedParts` and (below) `#plannedBytes`. */
  hasUpdate: boolean
  plannedBytes: number
  lease: ReadLease<Uint8Array | FileRange> | undefined
  /** Whether a request to the partition is in flight. */
  waiting: boolean
  /** The correlation id of the request in flight to the partition, which is needed to cancel it. */
  correlation: number
  /** Set instead if other fetches share that request. */
  watcher: Watcher | undefined
  /** The partition holds back its reply until it has records for this client beyond this offset. */
  beyond: number
  /** How far this fetch has skipped over batches that the client must not see. The next read starts there. */
  passed: Fetch['passed']
  /** A transaction abort record that is sent if no records follow skipped batches, to move the client past them. */
  marker: Part['lease']
}

const noBytes = new Uint8Array(0)
const none: readonly never[] = []

export function handleFetch (exchange: Exchange, request: Request, context: RequestContext): boolean {
  const { session } = exchange
  const { sessionId, sessionEpoch } = request
  if (!session.beginFetch()) return false
  let fetchSession: FetchSession | undefined
  let incremental = false
  if (sessionEpoch === -1) {
    if (sessionId !== 0) session.fetchSession = undefined
  } else if (sessionEpoch === 0) {
    const targets = fetchTargets(request.topics)
    session.fetchSession = targets.size <= sessionPartitionsMax
      ? new FetchSession(context.nextFetchSessionId(), targets)
      : undefined
    fetchSession = session.fetchSession
  } else {
    fetchSession = session.fetchSession
    const errorCode = fetchSession === undefined || fetchSession.id !== sessionId
      ? ErrorCode.FETCH_SESSION_ID_NOT_FOUND
      : fetchSession.epoch !== sessionEpoch
      ? ErrorCode.INVALID_FETCH_SESSION_EPOCH
      : ErrorCode.NONE
    if (errorCode !== ErrorCode.NONE) {
      session.fetchEnded()
      exchange.respond({ errorCode, sessionId: 0, topics: [] } satisfies Response)
      return true
    }
    fetchSession!.update(request)
    incremental = true
  }
  const targets = fetchSession?.targets() ?? sessionlessTargets(request.topics)
  new FetchRequest(exchange, request, context, targets, fetchSession, incremental).plan()
  return true
}

class FetchRequest implements Requester, TimeWaiter, Work {
  readonly #exchange: Exchange
  readonly #context: RequestContext
  readonly #session: FetchSession | undefined
  readonly #incremental: boolean
  readonly #bytesMin: number
  readonly #bytesMax: number
  #waitMs: number
  /** Whether the isolation level is read_committed, which excludes aborted and open transactions. */
  readonly #committedOnly: boolean
  /** The client's rack; '' if follower reads are disabled or the request names no rack. */
  readonly #rack: string
  readonly #parts: Part[]
  /** The number of pending partition replies or file reads, plus 1 until all are started, so it cannot hit 0 early. */
  #open = 1
  #phase: 'plan' | 'watch' | 'read' = 'plan'
  #timer: TimerId | undefined
  /**
   * The indexes in `#parts` of the partitions that moved to another thread while this fetch waited for their records.
   */
  #moved: number[] = []
  /**
   * Running totals, so that the check after each reply is cheap. `#updatedParts` counts the partitions with something
   * to report at once: an error, a diverged log or a redirect. `#plannedBytes` sums the bytes available in the rest.
   */
  #updatedParts = 0
  #plannedBytes = 0
  /** The number of bytes copied so far from the partitions' in-memory records. */
  #copiedBytes = 0
  /** The bytes of the response's size limit that are not assigned to a partition yet. */
  #bytesLeft = 0
  /** The first partition with data. It gets at least one batch, however large. */
  #first: Part | undefined
  #hasRecords = false
  /** The time at which this fetch began to skip batches or retry reads, which it may do only for a limited time. */
  #skippingSince: number | undefined

  constructor (
    exchange: Exchange,
    request: Request,
    context: RequestContext,
    targets: readonly FetchTarget[],
    session: FetchSession | undefined,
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
    this.#committedOnly = request.isolationLevel === 1
    this.#rack = context.options.enableFollowerRead === true ? request.rackId : ''
    this.#parts = targets.map(target => this.#part(target))
    for (const part of this.#parts) this.#count(part)
  }

  #part (target: FetchTarget): Part {
    const image = this.#context.metadata.find(target.topic, target.topicId)
    const partition = openPartition(image, target.index)
    const { session } = this.#exchange
    const isInternal = partition === undefined && seemsEmpty(image, target.index)
    if (isInternal) this.#context.noteInternalFetch(session, image!.name)
    // An internal topic looks empty to clients whose subscription pattern may match it by accident, because an error
    // would stop them. The Java client does get the error, since its patterns skip internal topics by default.
    const isEmpty = isInternal && !session.isJava
    let errorCode: ErrorCode = ErrorCode.NONE
    if (isEmpty) errorCode = target.offset === 0 ? ErrorCode.NONE : ErrorCode.OFFSET_OUT_OF_RANGE
    else if (partition === undefined) errorCode = noPartition(image, target.topic === '')
    else if (partition.actor === noActor || session.thread?.isHere(partition.actor) === false) {
      errorCode = ErrorCode.NOT_LEADER_OR_FOLLOWER
    }
    return {
      target,
      actor: partition?.actor ?? noActor,
      topicId: image?.id,
      errorCode,
      highWatermark: isEmpty ? 0 : -1,
      lastStableOffset: isEmpty ? 0 : -1,
      logStartOffset: isEmpty ? 0 : -1,
      plan: null,
      diverging: null,
      readReplica: noNode,
      hasUpdate: false,
      plannedBytes: 0,
      lease: undefined,
      waiting: false,
      correlation: 0,
      watcher: undefined,
      beyond: -1,
      passed: undefined,
      marker: undefined
    }
  }

  plan (): void {
    for (let i = 0; i < this.#parts.length; i++) {
      if (this.#parts[i]!.errorCode === ErrorCode.NONE) this.#ask(i, -1, planDeadlineMs)
    }
    this.#planned()
  }

  #ask (i: number, beyond: number, deadlineMs: number, isShared = false): void {
    const part = this.#parts[i]!
    if (part.actor === noActor) return
    this.#open++
    part.waiting = true
    part.beyond = beyond
    const bytesMax = Math.min(Math.max(0, part.target.bytesMax), this.#bytesMax)
    const { offset, leaderEpoch, lastFetchedEpoch } = part.target
    // A follower whose disk or link has failed would look to the client like a partition without new messages.
    const { gateway, metadata } = this.#context
    const replicaOk = this.#rack !== '' && !metadata.isInDoubt && !metadata.broker(metadata.cluster.self)?.unfit
    const request = {
      kind: 'fetch',
      offset,
      bytesMax,
      leaderEpoch,
      beyond,
      replicaOk,
      lastFetchedEpoch,
      committedOnly: this.#committedOnly,
      passed: part.passed
    } as const
    // `handleResponse` may run before this call returns, so the state that it needs is set above.
    if (!isShared) part.correlation = gateway.request(this, i, part.actor, request, 0, deadlineMs)
    else part.watcher = gateway.sharedWatches.join(this, i, part.actor, request) ?? part.watcher
  }

  handleResponse (i: number, reply: Reply): void {
    const part = this.#parts[i]!
    part.waiting = false
    part.watcher = undefined
    if (reply.kind === 'fetched') {
      const { errorCode, highWatermark, lastStableOffset, logStartOffset, diverging } = reply as Fetched
      part.errorCode = errorCode
      part.highWatermark = highWatermark
      part.lastStableOffset = lastStableOffset
      part.logStartOffset = logStartOffset
      part.diverging = diverging ?? null
      part.readReplica = errorCode === ErrorCode.NONE && this.#rack !== '' ? this.#readReplica(part.target) : noNode
      const plan = part.readReplica === noNode && part.diverging === null ? (reply as Fetched).plan : null
      this.#dropCopy(part)
      part.plan = plan
      if (plan?.memory !== undefined) this.#copy(part, plan, plan.memory)
    } else if ((reply as Undeliverable).reason === 'moved' && this.#phase === 'watch') {
      // The partition is moving to another thread. Shortly, the fetch asks it again there to report new records.
      this.#open--
      if (this.#moved.push(i) === 1) this.#context.gateway.onTimer(retryMs, { timeUp: () => this.#watchMoved() })
      return
    } else {
      this.#dropCopy(part)
      // The partition is unreachable. Report "not leader", the only error on which consumers reliably refresh and
      // retry.
      part.errorCode = ErrorCode.NOT_LEADER_OR_FOLLOWER
    }
    this.#count(part)
    if (this.#phase === 'watch') {
      this.#open--
      this.#watched(i)
    } else if (this.#phase === 'read') {
      this.#readOn(i)
    } else {
      this.#planned()
    }
  }

  #readReplica ({ topic, topicId, index }: FetchTarget): NodeId {
    const { metadata } = this.#context
    const image = metadata.find(topic, topicId)
    const partition = image?.partitions[index]
    const nodeId = partition === undefined ? noNode : preferredReplica(partition, this.#rack, index, metadata)
    const { session, startedAt } = this.#exchange
    if (onListener(metadata.broker(nodeId), session.listener) === undefined) return noNode
    return session.redirectedFetches.sends(`${image!.id}/${index}`, startedAt) ? nodeId : noNode
  }

  /**
   * Copies the records that a partition returned from its own memory, because they are valid only during this call.
   * Records that do not fit into the response are not copied; they can still be read from the log file.
   */
  #copy (part: Part, plan: NonNullable<Part['plan']>, memory: Uint8Array): void {
    if (this.#copiedBytes === 0 || this.#copiedBytes + memory.length <= this.#bytesMax) {
      part.lease = this.#context.reader.copy(memory)
    }
    if (part.lease === undefined) part.plan = { ...plan, memory: undefined }
    else this.#copiedBytes += memory.length
  }

  #dropCopy (part: Part): void {
    this.#copiedBytes -= part.lease?.bytes.length ?? 0
    part.lease?.release()
    part.lease = undefined
  }

  #planned (): void {
    if (--this.#open > 0) return
    if (this.#enough() || this.#waitMs === 0 || this.#parts.length === 0 || this.#exchange.session.connection.closed) {
      this.#read()
      return
    }
    this.#phase = 'watch'
    this.#timer = this.#context.gateway.onTimer(this.#waitMs, this)
    // Ask each partition to report new data. A reply can arrive synchronously and end the wait, so recheck the phase.
    for (let i = 0; i < this.#parts.length && this.#phase === 'watch'; i++) this.#watch(i)
  }

  #watch (i: number): void {
    const { gateway } = this.#context
    const isShared = gateway.pollBudget <= 0
    if (!isShared || !gateway.sharedWatches.isFull) {
      this.#ask(i, this.#readableEnd(this.#parts[i]!), this.#waitMs + planDeadlineMs, isShared)
    } else if (this.#waitMs > unwatchedMsMax) {
      this.#waitMs = unwatchedMsMax
      gateway.cancelTimer(this.#timer!)
      this.#timer = gateway.onTimer(this.#waitMs, this)
    }
  }

  /** Returns the exclusive end of the offsets that the client may read from this partition. */
  #readableEnd ({ highWatermark, lastStableOffset }: Part): number {
    return this.#committedOnly ? lastStableOffset : highWatermark
  }

  #watchMoved (): void {
    const moved = this.#moved
    this.#moved = []
    for (let n = 0; n < moved.length && this.#phase === 'watch'; n++) this.#watch(moved[n]!)
  }

  #watched (i: number): void {
    if (this.#enough()) {
      this.#stopWatching()
      this.#read()
    } else if (this.#readableEnd(this.#parts[i]!) > this.#parts[i]!.beyond) {
      this.#watch(i)
    }
    // If the partition replied without new data, it had too many waiting fetches to accept this one. Do not ask again,
    // because it would keep replying at once, in a busy loop until the timeout.
  }

  /** Ends the wait after the timeout or a disconnect. A cancelled timer may still fire, so late calls are ignored. */
  timeUp (): void {
    if (this.#phase !== 'watch') return
    this.#stopWatching()
    this.#read()
  }

  abandoned (): void {
    this.timeUp()
  }

  polled (): Polled {
    return { topics: this.#parts.map(({ target }) => ({ name: target.topic, topicId: target.topicId })) }
  }

  interrupt (): void {
    this.#waitMs = 0
    this.timeUp()
  }

  #stopWatching (): void {
    // Set the phase first, because forgetting a request can cause other replies to be handled synchronously.
    this.#phase = 'read'
    if (this.#timer !== undefined) this.#context.gateway.cancelTimer(this.#timer)
    for (const part of this.#parts) {
      if (!part.waiting) continue
      part.waiting = false
      if (part.watcher !== undefined) {
        this.#context.gateway.sharedWatches.leave(part.watcher)
        continue
      }
      this.#context.gateway.forget(part.correlation)
      this.#context.gateway.tell<Unwatch>(part.actor, {
        kind: 'unwatch',
        replyTo: this.#context.gateway.self,
        correlation: part.correlation
      })
    }
    this.#open = 0
  }

  /** Whether to respond now: `minBytes` are available, or a partition has an error, a diverged log or a redirect. */
  #enough (): boolean {
    return this.#updatedParts > 0 || this.#plannedBytes >= this.#bytesMin
  }

  /** Updates the totals that decide when to respond, after the result for one partition has changed. */
  #count (part: Part): void {
    const { errorCode, plan, diverging, readReplica, target } = part
    const hasUpdate = errorCode !== ErrorCode.NONE || readReplica !== noNode || diverging !== null
    let bytes = 0
    if (!hasUpdate && plan !== null) {
      bytes = Math.max(0, plan.continues ? this.#bytesMin : Math.min(plan.bytes, target.bytesMax))
    }
    this.#updatedParts += Number(hasUpdate) - Number(part.hasUpdate)
    this.#plannedBytes += bytes - part.plannedBytes
    part.hasUpdate = hasUpdate
    part.plannedBytes = bytes
  }

  #read (): void {
    this.#phase = 'read'
    // The count of outstanding reads starts at 1, so that it cannot reach 0 before all reads have started.
    this.#open = 1
    if (this.#exchange.session.connection.closed) {
      for (const part of this.#parts) this.#dropCopy(part)
      return
    }
    this.#bytesLeft = this.#bytesMax
    for (let i = 0; i < this.#parts.length; i++) this.#readPart(i)
    this.#settle()
  }

  #readPart (i: number): void {
    const part = this.#parts[i]!
    const { plan } = part
    if (plan === null || part.errorCode !== ErrorCode.NONE) return
    const isFiller = plan.fillerTerm !== undefined
    const isFirst = isFiller || (this.#first ??= part) === part
    const bytes = Math.max(0, Math.min(plan.bytes, part.target.bytesMax, this.#bytesLeft))
    if (part.lease !== undefined) {
      if (!isFirst && part.lease.bytes.length > bytes) return this.#dropCopy(part)
      this.#bytesLeft -= part.lease.bytes.length
      this.#hasRecords = true
      return
    }
    if (!isFirst && bytes === 0) return
    this.#open++
    this.#bytesLeft -= bytes
    const reader: FetchReader = this.#context.reader
    const method = this.#exchange.session.connection.sendsFiles ? 'readOrLend' : 'read'
    const directory = this.#context.options.partitionDirectory(part.topicId!, part.target.index)
    reader[method](directory, plan, bytes, isFirst, (error, lease, position = 0) => {
      // The log file was replaced or removed, so ask the partition again where to read. An empty response would make
      // some clients think that they have reached the end of the log.
      if (position < 0) return this.#planAgain(i, bytes, retryMs)
      if (lease?.passed !== undefined) return this.#skip(i, lease, bytes)
      part.lease = lease
      if (lease !== undefined) this.#hasRecords = true
      if (error !== undefined) part.errorCode = ErrorCode.KAFKA_STORAGE_ERROR
      this.#settle()
    })
  }

  /**
   * Asks the partition where to read next, after a read found only batches that the client must not see. The partition
   * remembers the progress for later fetches.
   */
  #skip (i: number, lease: NonNullable<Part['lease']>, assignedBytes: number): void {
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
        this.#ask(i, -1, planDeadlineMs)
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

  #settle (): void {
    if (--this.#open > 0) return
    const topics: Array<{ name: string, topicId: string, partitions: PartitionResponse[] }> = []
    let hints: LeaderHints | undefined
    for (const part of this.#parts) {
      const { target, errorCode, highWatermark, lastStableOffset, logStartOffset, diverging, readReplica } = part
      const lease = part.lease ?? part.marker
      const records = errorCode === ErrorCode.NONE && lease !== undefined ? lease.bytes : noBytes
      if (errorCode !== ErrorCode.NONE) this.#context.countError(errorCode)
      if (records.length > 0) {
        this.#context.metrics.add(
          part.plan?.memory === undefined ? metrics.fetchedFileBytes : metrics.fetchedMemoryBytes,
          records.length
        )
        this.#context.options.topicMetrics?.of(part.topicId!).add(topicMetrics.fetchedBytes, records.length)
      }
      if (
        this.#incremental && records.length === 0 && errorCode === ErrorCode.NONE && readReplica === noNode &&
        diverging === null &&
        highWatermark === target.sentHighWatermark && logStartOffset === target.sentLogStartOffset
      ) continue
      target.sentHighWatermark = errorCode === ErrorCode.NONE ? highWatermark : -1
      target.sentLogStartOffset = logStartOffset
      if (records.length > 0) this.#session?.rotate(target)
      let topic = topics[topics.length - 1]
      if (topic === undefined || topic.name !== target.topic || topic.topicId !== target.topicId) {
        topics.push(topic = { name: target.topic, topicId: target.topicId, partitions: [] })
      }
      let currentLeader: PartitionResponse['currentLeader'] = null
      if (errorCode !== ErrorCode.NONE && this.#exchange.session.takesHints) {
        hints ??= new LeaderHints(this.#context, this.#exchange.session.listener)
        currentLeader = hints.of(
          errorCode,
          this.#context.metadata.find(target.topic, target.topicId)?.partitions[target.index]
        )
      }
      topic.partitions.push({
        index: target.index,
        errorCode,
        highWatermark,
        lastStableOffset,
        logStartOffset,
        divergingEpoch: diverging,
        currentLeader,
        // The broker filters out aborted records itself, because some clients drop the wrong ones if given this list.
        abortedTransactions: this.#committedOnly ? none : null,
        preferredReadReplica: readReplica,
        // This may be a file range. The cast is safe: the encoder writes only its length and passes it on unread.
        records: records as Uint8Array
      })
    }
    this.#context.countLatency(metrics.fetchSeconds, this.#exchange)
    this.#exchange.respond(
      { sessionId: this.#session?.id ?? 0, topics, nodeEndpoints: hints?.endpoints ?? none } satisfies Response
    )
  }

  /** Called when the response has been sent or never will be. */
  release (): void {
    for (const part of this.#parts) part.lease?.release()
    this.#exchange.session.fetchEnded()
  }
}
