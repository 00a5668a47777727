/**
 * Sends a transaction's commit or abort record (its "marker") to each partition that took part (a "participant"), and
 * retries until all of them confirm that the record is committed in their logs.
 *
 * ```
 *   begin ──▶ queued by participant ── turn end ──▶ one request ──▶ done; after the last one the transaction has ended
 *                   ▲                                    │
 *                   └──── after a back-off, forever ─────┘ rejected, or no reply
 * ```
 * Participants whose last request failed share a small quota of requests, so that they cannot hold up the others.
 */
import { assert } from '../../../base/assert.ts'
import { backOffMs } from '../../../base/back-off.ts'
import { NumberMap } from '../../../base/collections/number-map.ts'
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import type { ActorId, TopicId } from '../../../base/ids.ts'
import type { AskLeader } from '../../../replication/replica/link-messages.ts'
import type { Outbox, Reply } from '../../../runtime/actor.ts'
import { Deadline, type Deadlines } from '../../../runtime/deadlines.ts'
import type { MarkersWritten, TransactionMarker, WriteMarkers } from './messages.ts'
import type { TransactionMetadata } from './transaction-table.ts'

export interface EndingLimits {
  readonly requestsMax: number
  readonly participantRequestsMax: number
  /** The maximum number of retries in flight, counted over all partitions whose last request failed. */
  readonly retriesMax: number
  /** The maximum number of commit or abort records (markers) that one request asks a partition to write. */
  readonly markersMax: number
}

export const endingLimits: EndingLimits = {
  requestsMax: 1000,
  participantRequestsMax: 100,
  retriesMax: 250,
  markersMax: 1000
}

const replyTimeoutMs = 10_000
/** The time added to `replyTimeoutMs` for the round trip to the partition's leader. */
const graceMs = 1000
const retryBackOff = { firstMs: 50, msMax: 1000 }

export interface EndingsOptions {
  /** The network actor of this thread, which routes requests to the partition leaders. */
  readonly network: ActorId
  readonly deadlines: Deadlines<Outbox>
  /** The term in which the coordinator leads. */
  readonly term: number
  /** Called when every partition in this transactional id's newest transaction has its commit or abort marker. */
  readonly ended: (id: string, now: number) => void
  readonly limits: EndingLimits
}

interface Participant {
  readonly topicId: TopicId
  readonly partition: number
  /** The commit or abort records still to be sent to this partition, by transactional id. */
  readonly markers: Map<string, TransactionMarker>
  requestCount: number
  /** The number of consecutive back-offs; 0 if the participant accepted the last request. */
  failures: number
  readonly pause: Deadline<Outbox>
}

interface MarkerRequest {
  readonly participant: Participant
  readonly markers: ReadonlyArray<readonly [id: string, marker: TransactionMarker]>
  readonly isRetry: boolean
}

export class Endings {
  readonly #options: EndingsOptions
  /** The partitions that still need a commit or abort record, by topic id and partition index. */
  readonly #participants = new Map<TopicId, NumberMap<Participant>>()
  /** For each transactional id, the number of partitions that still need its commit or abort record. */
  readonly #left = new Map<string, number>()
  /** The participants that are ready for a request, in round-robin order. */
  readonly #ready = new Set<Participant>()
  /** The participants that are ready for a retry after a failed request. */
  readonly #retried = new Set<Participant>()
  readonly #inFlight = new NumberMap<MarkerRequest>()
  #retries = 0

  constructor (options: EndingsOptions) {
    this.#options = options
  }

  /** Whether any partition has yet to confirm the commit or abort of this transactional id's newest transaction. */
  has (id: string): boolean {
    return this.#left.has(id)
  }

  /** Queues a commit or abort record for each partition involved. Raft must have committed the decision already. */
  begin ({ id, writer, markerEpoch: epoch, number, isCommit, participants }: TransactionMetadata, out: Outbox): void {
    const marker = { producerId: writer!.producerId, epoch, number, isCommit, coordinatorTerm: this.#options.term }
    this.#left.set(id, participants.count)
    for (const [topicId, partitions] of participants.list()) {
      for (const partition of partitions) {
        const participant = this.#participantOf(topicId, partition)
        participant.markers.set(id, marker)
        this.#offer(participant)
      }
    }
    out.turnEnd()
  }

  /**
   * Sends the queued commit and abort records to their partitions. Call it at the end of an event loop turn, so that
   * all records queued for one partition in that turn share a request.
   */
  send (out: Outbox): void {
    const { requestsMax, participantRequestsMax, retriesMax } = this.#options.limits
    for (const participant of this.#retried) {
      if (this.#inFlight.size >= requestsMax || this.#retries >= retriesMax) break
      this.#retried.delete(participant)
      this.#ask(participant, out)
    }
    for (const participant of this.#ready) {
      if (this.#inFlight.size >= requestsMax) break
      this.#ask(participant, out)
      this.#ready.delete(participant)
      // If the partition has more commit or abort markers to receive, it waits behind the other partitions.
      if (participant.markers.size > 0 && participant.requestCount < participantRequestsMax) {
        this.#ready.add(participant)
      }
    }
  }

  /** @returns whether the reply belongs to a `write-markers` request in flight */
  onReply (reply: Reply, out: Outbox, now: number): boolean {
    const request = this.#inFlight.get(reply.correlation)
    if (request === undefined) return false
    this.#inFlight.delete(reply.correlation)
    const { participant, markers, isRetry } = request
    participant.requestCount--
    if (isRetry) this.#retries--
    const rejected = markers.filter((_, index) => !isAccepted(reply, index))
    for (const [id, marker] of rejected) participant.markers.set(id, marker)
    if (rejected.length === 0) participant.failures = 0
    else if (participant.pause.dueMs === Infinity) {
      this.#ready.delete(participant)
      this.#options.deadlines.set(participant.pause, now + backOffMs(retryBackOff, ++participant.failures))
    }
    this.#offer(participant)
    for (const [id] of markers) if (!participant.markers.has(id)) this.#tookMarker(id, now)
    if (participant.markers.size === 0 && participant.requestCount === 0) this.#forget(participant)
    out.turnEnd()
    return true
  }

  checkInvariants (byId: ReadonlyMap<string, TransactionMetadata>): void {
    const { requestsMax, retriesMax } = this.#options.limits
    const requests = [...this.#inFlight.values()]
    const requestsOf = Map.groupBy(requests, ({ participant }) => participant)
    const markers = requests.flatMap(({ markers }) => markers)
    for (const ofTopic of this.#participants.values()) {
      assert(ofTopic.size > 0, 'a topic without participants is forgotten')
      for (const participant of ofTopic.values()) {
        assert(participant.requestCount === (requestsOf.get(participant)?.length ?? 0), 'requests are counted')
        this.#checkParticipantInvariants(participant)
        for (const entry of participant.markers) markers.push(entry)
      }
    }
    assert(this.#retries === requests.filter(({ isRetry }) => isRetry).length, 'retries are counted')
    assert(requests.length <= requestsMax && this.#retries <= retriesMax, 'the requests in flight are bounded')
    const markersOf = Map.groupBy(markers, ([id]) => id)
    assert(markersOf.size === this.#left.size, 'exactly the unfinished transactions have markers')
    for (const [id, own] of markersOf) {
      assert(own.length === this.#left.get(id), 'each missing marker is either queued or in flight')
      const metadata = byId.get(id)
      assert(metadata?.phase === 'ending', 'an id does not move on while markers are missing')
      assert(
        own.every(([, { number, isCommit }]) => number === metadata.number && isCommit === metadata.isCommit),
        'markers state the committed decision'
      )
    }
  }

  #checkParticipantInvariants (participant: Participant): void {
    const { markers, requestCount, failures, pause } = participant
    const { participantRequestsMax } = this.#options.limits
    const maySend = markers.size > 0 && pause.dueMs === Infinity
    assert(markers.size > 0 || requestCount > 0, 'a participant that needs nothing is forgotten')
    assert(requestCount <= participantRequestsMax, 'the requests to one participant are bounded')
    assert(
      this.#ready.has(participant) === (maySend && failures === 0 && requestCount < participantRequestsMax),
      'a healthy participant is ready whenever it may be asked'
    )
    assert(
      this.#retried.has(participant) === (maySend && failures > 0 && requestCount === 0),
      'a failed participant is retried after its pause, with one request at a time'
    )
  }

  #participantOf (topicId: TopicId, partition: number): Participant {
    let ofTopic = this.#participants.get(topicId)
    if (ofTopic === undefined) this.#participants.set(topicId, ofTopic = new NumberMap())
    const known = ofTopic.get(partition)
    if (known !== undefined) return known
    const participant: Participant = {
      topicId,
      partition,
      markers: new Map(),
      requestCount: 0,
      failures: 0,
      pause: new Deadline<Outbox>(topicId, out => {
        this.#offer(participant)
        out.turnEnd()
      })
    }
    ofTopic.set(partition, participant)
    return participant
  }

  /** Marks a partition as ready for the next request, unless it is backing off or has too many requests in flight. */
  #offer (participant: Participant): void {
    const { markers, pause, failures, requestCount } = participant
    if (markers.size === 0 || pause.dueMs !== Infinity) return
    if (failures === 0 && requestCount < this.#options.limits.participantRequestsMax) this.#ready.add(participant)
    else if (failures > 0 && requestCount === 0) this.#retried.add(participant)
  }

  #ask (participant: Participant, out: Outbox): void {
    const { topicId, partition, failures } = participant
    const markers: Array<[string, TransactionMarker]> = []
    for (const entry of participant.markers) if (markers.push(entry) === this.#options.limits.markersMax) break
    for (const [id] of markers) participant.markers.delete(id)
    const body: Omit<WriteMarkers, 'replyTo' | 'correlation'> = {
      kind: 'write-markers',
      markers: markers.map(([, marker]) => marker)
    }
    const correlation = out.ask<AskLeader>(this.#options.network, {
      kind: 'ask-leader',
      place: { topicId, partition },
      body,
      waitMs: replyTimeoutMs
    }, replyTimeoutMs + graceMs)
    participant.requestCount++
    const isRetry = failures > 0
    if (isRetry) this.#retries++
    this.#inFlight.set(correlation, { participant, markers, isRetry })
  }

  #tookMarker (id: string, now: number): void {
    const left = this.#left.get(id)! - 1
    this.#left.set(id, left)
    if (left > 0) return
    this.#left.delete(id)
    this.#options.ended(id, now)
  }

  #forget ({ topicId, partition, pause }: Participant): void {
    this.#options.deadlines.clear(pause)
    const ofTopic = this.#participants.get(topicId)!
    ofTopic.delete(partition)
    if (ofTopic.size === 0) this.#participants.delete(topicId)
  }
}

/** Returns whether a partition stored the commit or abort record at `index`, or was deleted and so needs none. */
function isAccepted (reply: Reply, index: number): boolean {
  return reply.kind === 'topic-unknown' ||
    (reply.kind === 'markers-written' && (reply as MarkersWritten).errorCodes[index] === ErrorCode.NONE)
}
