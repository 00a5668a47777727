/** Tells the invariants the offsets and batches in every response, whichever client gets it. */
import { offsetQuery } from '../../src/actors/partition/messages.ts'
import { ErrorCode } from '../../src/protocol/domain/error-code.ts'
import type { AnyApi, RequestToWrite, ResponseToRead } from '../../src/protocol/api.ts'
import { deleteRecords } from '../../src/protocol/apis/delete-records.ts'
import { fetch } from '../../src/protocol/apis/fetch.ts'
import { listOffsets } from '../../src/protocol/apis/list-offsets.ts'
import { offsetForLeaderEpoch } from '../../src/protocol/apis/offset-for-leader-epoch.ts'
import { produce } from '../../src/protocol/apis/produce.ts'
import type { SessionPosition } from './clients/session-consumer.ts'
import type { SimClient } from './clients/sim-client.ts'
import { entriesIn } from './entries.ts'
import type { GroupView } from './group-view.ts'
import type { Listeners } from './invariant.ts'
import type { Asked } from './offset-observations.ts'
import type { World } from './world.ts'

interface ByPartition {
  readonly topics: ReadonlyArray<{ readonly partitions: ReadonlyArray<{ readonly index: number }> }>
}
type PartOf<Message extends ByPartition> = Message['topics'][number]['partitions'][number]
type WatchedApi =
  typeof fetch |
  typeof listOffsets |
  typeof offsetForLeaderEpoch |
  typeof deleteRecords |
  typeof produce

/** One partition's share of a request and its response. */
interface Exchange<Api extends WatchedApi> {
  readonly group: GroupView
  readonly asked: Asked
  readonly tookMs: number
  readonly request: RequestToWrite<Api>
  readonly response: ResponseToRead<Api>
  readonly sent: PartOf<Extract<RequestToWrite<Api>, ByPartition>>
  readonly reply: PartOf<Extract<ResponseToRead<Api>, ByPartition>>
}

/** A fetch may give up skipping after 5 s by its broker's clock, which may be fast. */
const skipMsMin = 4500

export class ResponseWatch {
  readonly #world: World
  readonly #observed: Listeners
  readonly #groupIn: (folder: string) => GroupView | undefined
  readonly #readers = new Map<AnyApi, (exchange: any) => void>([
    [fetch, exchange => this.#fetched(exchange)],
    [listOffsets, exchange => this.#listed(exchange)],
    [offsetForLeaderEpoch, exchange => this.#epochEnded(exchange)],
    [deleteRecords, exchange => this.#deleted(exchange)],
    [produce, exchange => this.#produced(exchange)]
  ])

  constructor (
    world: World,
    observed: Listeners,
    groupIn: (folder: string) => GroupView | undefined
  ) {
    this.#world = world
    this.#observed = observed
    this.#groupIn = groupIn
  }

  /** Notes the state of the replicas that a request is for. @returns the function that takes its response */
  sent (client: SimClient, broker: number, api: AnyApi, request: unknown): (response: unknown) => void {
    const read = this.#readers.get(api)
    if (read === undefined) return () => {}
    const sentMs = this.#world.nowMs
    const { wanted } = request as { readonly wanted?: readonly SessionPosition[] }
    const parts = (wanted ?? partsOf(request)).flatMap(sent => {
      const group = this.#groupIn(`${client.topicId}-${sent.index}`)
      const who = `${client.name} at broker ${broker}, ${client.topic}/${sent.index}`
      return group === undefined ? [] : [{ group, sent, asked: askedOf(group, broker, who) }]
    })
    return response => {
      const tookMs = this.#world.nowMs - sentMs
      for (const { group, sent, asked } of parts) {
        const reply = partsOf(response).find(({ index }) => index === sent.index)
        const exchange = { group, asked: asked(), tookMs, request, response, sent, reply }
        if (wanted !== undefined) this.#fetchedInSession(broker, exchange as Exchange<typeof fetch>)
        else if (reply !== undefined) read(exchange)
      }
    }
  }

  #fetchedInSession (broker: number, exchange: Exchange<typeof fetch>): void {
    const { group, asked, request, response, sent, reply } = exchange
    if (response.errorCode !== ErrorCode.NONE) return
    const { told } = sent as SessionPosition
    const seen = {
      ...asked,
      broker,
      atMs: this.#world.nowMs,
      position: sent.fetchOffset,
      committedOnly: request.isolationLevel === 1,
      needsLeader: request.rackId === '',
      isOmitted: reply === undefined,
      isEmpty: response.topics.length === 0,
      toldStart: told?.logStartOffset ?? -1,
      toldEnd: told?.highWatermark ?? -1
    }
    for (const invariant of this.#observed.sessionSeen) invariant.sessionSeen(group, seen)
    // A partition that returns to the session may repeat its last offsets, while its watch is still on its way.
    const isRepeated = request.sessionEpoch !== 0 && reply?.errorCode === ErrorCode.NONE && !reply.records?.length &&
      reply.highWatermark === seen.toldEnd && reply.logStartOffset === seen.toldStart
    if (reply !== undefined && !isRepeated) this.#fetched(exchange)
  }

  #fetched ({ group, asked, tookMs, request, response, sent, reply }: Exchange<typeof fetch>): void {
    const observed = this.#observed
    const { fetchOffset: position, lastFetchedEpoch: epoch = -1 } = sent
    const { errorCode, highWatermark, lastStableOffset, logStartOffset, divergingEpoch } = reply
    if (errorCode === ErrorCode.OFFSET_OUT_OF_RANGE) {
      for (const invariant of observed.outOfRange) invariant.outOfRange(group, asked, position)
    }
    if (errorCode !== ErrorCode.NONE) return
    this.#startTold(group, asked, logStartOffset)
    for (const invariant of observed.endTold) {
      invariant.endTold(group, { ...asked, position, offset: highWatermark, isStable: false })
      invariant.endTold(group, { ...asked, position, offset: lastStableOffset, isStable: true })
    }
    if (divergingEpoch !== null) {
      const told = { ...asked, epoch, position, endOffset: divergingEpoch.endOffset }
      for (const invariant of observed.epochEndTold) invariant.epochEndTold(group, told)
      return
    }
    const batches = reply.records === null ? [] : entriesIn(reply.records, reply.records.length, false)
    if (typeof batches === 'number') return this.#world.violate('BatchesWereWritten', `${asked.who}: a damaged batch`)
    const committedOnly = request.isolationLevel === 1
    const seemsAtEnd = tookMs < skipMsMin &&
      response.topics[0]!.partitions.every(({ records, errorCode }) => errorCode === ErrorCode.NONE && !records?.length)
    const end = committedOnly ? lastStableOffset : highWatermark
    const seen = { ...asked, position, committedOnly, batches, end, seemsAtEnd }
    for (const invariant of observed.fetchSeen) invariant.fetchSeen(group, seen)
  }

  #listed ({ group, asked, request, sent, reply: { errorCode, offset } }: Exchange<typeof listOffsets>): void {
    if (errorCode !== ErrorCode.NONE) return
    if (sent.timestamp === offsetQuery.earliest) this.#startTold(group, asked, offset)
    if (sent.timestamp >= 0) {
      const found = { ...asked, offset, timestamp: sent.timestamp, committedOnly: request.isolationLevel === 1 }
      for (const invariant of this.#observed.timeFound) invariant.timeFound(group, found)
    }
    if (sent.timestamp !== offsetQuery.latest) return
    const told = { ...asked, offset, isStable: request.isolationLevel === 1 }
    for (const invariant of this.#observed.endTold) invariant.endTold(group, told)
  }

  #epochEnded ({ group, asked, sent, reply: { errorCode, endOffset } }: Exchange<typeof offsetForLeaderEpoch>): void {
    if (errorCode !== ErrorCode.NONE) return
    const told = { ...asked, epoch: sent.leaderEpoch, endOffset }
    for (const invariant of this.#observed.epochEndTold) invariant.epochEndTold(group, told)
  }

  #deleted ({ group, asked, sent, reply }: Exchange<typeof deleteRecords>): void {
    if (reply.errorCode !== ErrorCode.NONE) return
    this.#startTold(group, asked, reply.lowWatermark)
    const told = { ...asked, offset: reply.lowWatermark }
    for (const invariant of this.#observed.recordsDeleted) invariant.recordsDeleted(group, told, sent.offset)
  }

  #produced ({ group, asked, reply }: Exchange<typeof produce>): void {
    if (reply.errorCode === ErrorCode.NONE) this.#startTold(group, asked, reply.logStartOffset)
  }

  #startTold (group: GroupView, asked: Asked, offset: number): void {
    for (const invariant of this.#observed.startTold) invariant.startTold(group, { ...asked, offset })
  }
}

/** Each client of the simulator uses one topic. */
const partsOf = (message: unknown): ReadonlyArray<PartOf<ByPartition>> =>
  (message as ByPartition).topics[0]?.partitions ?? []

/** Returns a function that describes the replica once the response has come. */
function askedOf (group: GroupView, broker: number, who: string): () => Asked {
  const { replicas, committed } = group
  const replica = replicas.get(broker)
  const { role, term = 0, highWatermark = 0, durableEnd = 0, setbacks } = replica ?? {}
  const isEstablished = role === 'leader' && committed.some(entry => entry.term === term && entry.end <= highWatermark)
  return () => {
    const isSteady = replicas.get(broker) === replica && replica?.setbacks === setbacks
    const settledEnd = isSteady ? Math.min(highWatermark, durableEnd) : 0
    return { who, term, isEstablished, settledEnd }
  }
}
