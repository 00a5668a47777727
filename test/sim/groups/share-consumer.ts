/** One member of a share group. It speaks the protocol and informs the judges; its user decides what it sends. */
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import type { RequestToWrite, ResponseToRead } from '../../../src/protocol/api.ts'
import { shareAcknowledge } from '../../../src/protocol/apis/share-acknowledge.ts'
import { shareFetch } from '../../../src/protocol/apis/share-fetch.ts'
import { shareGroupHeartbeat } from '../../../src/protocol/apis/share-group-heartbeat.ts'
import { AcknowledgeType, ShareSessionEpoch } from '../../../src/protocol/group-fields.ts'
import type { Server } from '../client-network.ts'
import { type Caller, outputTopic } from '../clients/caller.ts'
import { recordsOf } from '../compaction-view.ts'
import { entriesIn } from '../entries.ts'
import type { Acknowledgement, Delivery, ShareJudge } from './share-judge.ts'
import { heartbeatMs, reliableShare, type Stage } from './stage.ts'

export const shareGroup = 'workers'
const maxWaitMs = 300
const typeNames = new Map(Object.entries(AcknowledgeType).map(([name, type]) => [type, name]))

type Fetched = ResponseToRead<typeof shareFetch>['topics'][number]['partitions'][number]

export class ShareConsumer {
  readonly fetcher: Caller
  /** Has connections of its own, so that acknowledgements need not wait for a fetch. */
  readonly acknowledger: Caller
  assigned: readonly number[] = []
  options = { maxRecords: 1, maxBytes: 1 << 20, acknowledgesElsewhere: true }
  isAlive = true
  readonly #stage: Stage
  readonly #judges: readonly ShareJudge[]
  readonly #heartbeats: Caller
  readonly #ids: { readonly groupId: string, readonly memberId: string }
  readonly #sessions = new Map<Server, { readonly epoch: number, readonly partitions: readonly number[] }>()
  readonly #deliveries: Delivery[] = []
  readonly #openings = { sent: 0, answered: 0 }

  constructor (stage: Stage, judges: readonly ShareJudge[]) {
    this.#stage = stage
    this.#judges = judges
    this.fetcher = stage.connect('worker')
    this.acknowledger = stage.connect('acknowledger')
    this.#heartbeats = stage.connect('heartbeats', shareGroup)
    this.#ids = { groupId: shareGroup, memberId: this.fetcher.client.name }
    stage.world.spawn(() => this.#stayInGroup())
  }

  /** Is equal at two times only if no request can have opened a session between them. */
  get #sessionMark (): number {
    const { sent, answered } = this.#openings
    return sent === answered ? sent : NaN
  }

  async fetch (server: Server, partitions = [0], sent: readonly Acknowledgement[] = []): Promise<Delivery[]> {
    const { topicId, world: { nowMs: sentMs } } = this.#stage
    const { epoch, partitions: known = [] } = this.#sessions.get(server) ?? { epoch: ShareSessionEpoch.open }
    // The request that opens a session cannot acknowledge.
    const acknowledgements = sent.filter(({ delivery }) => epoch > 0 && partitions.includes(delivery.partition))
    const answers = acknowledgements.map(one => this.#judges[one.delivery.partition]!.acknowledges(one))
    for (const index of partitions) this.#judges[index]!.doubtfulFetches++
    const sessionMark = this.#sessionMark
    if (epoch === ShareSessionEpoch.open) this.#openings.sent++
    const arrived = await this.fetcher.send(server, shareFetch, 2, {
      ...this.#ids,
      ...this.options,
      shareSessionEpoch: epoch,
      maxWaitMs,
      topics: this.#topicsOf(acknowledgements, partitions.filter(index => !known.includes(index))),
      forgottenTopics: [{ topicId, partitions: known.filter(index => !partitions.includes(index)) }]
    })
    if (epoch === ShareSessionEpoch.open && arrived !== undefined) this.#openings.answered++
    const response = this.#stage.mayLose(arrived)
    const replies = response?.topics[0]?.partitions ?? []
    this.#trace('fetched', server, acknowledgements, response?.errorCode, replies)
    if (!this.isAlive) return []
    if (response?.errorCode === ErrorCode.NONE) this.#sessions.set(server, { epoch: epoch + 1, partitions })
    else this.#sessions.delete(server)
    for (const [at, { delivery }] of acknowledgements.entries()) {
      const reply = replies.find(({ index }) => index === delivery.partition)
      if (reply !== undefined) answers[at]!(reply.acknowledgeErrorCode === ErrorCode.NONE, true)
    }
    const deliveries = replies.flatMap(reply => this.#receive(reply, sentMs, sessionMark))
    if (!this.#sessions.has(server) || replies.some(({ errorCode }) => errorCode !== 0)) await this.fetcher.refresh()
    else for (const index of partitions) this.#judges[index]!.doubtfulFetches--
    return deliveries
  }

  /** Returns the error code, or undefined if there was no response. */
  async acknowledge (server: Server, delivery: Delivery, type: AcknowledgeType): Promise<number | undefined> {
    const answered = this.#judges[delivery.partition]!.acknowledges({ delivery, type })
    const response = this.#stage.mayLose(
      await this.acknowledger.send(server, shareAcknowledge, 2, {
        ...this.#ids,
        shareSessionEpoch: 1,
        isRenewAck: type === AcknowledgeType.renew,
        topics: this.#topicsOf([{ delivery, type }])
      })
    )
    const errorCode = response && (response.errorCode || response.topics[0]!.partitions[0]!.errorCode)
    this.#trace('acknowledged', server, [{ delivery, type }], errorCode)
    if (errorCode !== undefined) answered(errorCode === ErrorCode.NONE, false)
    return errorCode
  }

  /** Ends the consumer and its work, without a word to any broker. */
  die (): void {
    this.isAlive = false
    for (const delivery of this.#deliveries) delivery.heldUntilMs = 0
  }

  async close (): Promise<void> {
    this.die()
    const request = { ...this.#ids, shareSessionEpoch: ShareSessionEpoch.close, topics: [] }
    await Promise.all([...this.#sessions.keys()].map(server => this.fetcher.send(server, shareAcknowledge, 2, request)))
    await this.#heartbeats.send('group', shareGroupHeartbeat, 1, { ...this.#ids, memberEpoch: -1 })
  }

  async #stayInGroup (): Promise<void> {
    for (let memberEpoch = 0, isKnown = false; this.isAlive; await this.#stage.sleep(isKnown ? heartbeatMs : 100)) {
      const subscribedTopicNames: string[] | null = isKnown ? null : [outputTopic]
      const request: RequestToWrite<typeof shareGroupHeartbeat> = { ...this.#ids, memberEpoch, subscribedTopicNames }
      const response = this.#stage.mayLose(await this.#heartbeats.send('group', shareGroupHeartbeat, 1, request))
      const errorCode = response?.errorCode
      isKnown = errorCode === ErrorCode.NONE
      if (errorCode === ErrorCode.UNKNOWN_MEMBER_ID || errorCode === ErrorCode.FENCED_MEMBER_EPOCH) memberEpoch = 0
      if (isKnown) memberEpoch = response!.memberEpoch
      this.assigned = response?.assignment?.topicPartitions.flatMap(({ partitions }) => partitions) ?? this.assigned
      this.#stage.world.tell('share-heartbeat', 0, () => `${request.memberId}: ${errorCode} [${String(this.assigned)}]`)
    }
  }

  #receive (
    { index: partition, records: bytes, acquiredRecords }: Fetched,
    sentMs: number,
    sessionMark: number
  ): Delivery[] {
    const member = this.#ids.memberId
    const entries = entriesIn(bytes, bytes.length, true)
    const records = typeof entries === 'number' ? [] : entries.flatMap(recordsOf)
    const acquired = acquiredRecords.flatMap(({ firstOffset, lastOffset, deliveryCount }) =>
      Array.from({ length: lastOffset - firstOffset + 1 }, (_, at) => ({ offset: firstOffset + at, deliveryCount }))
    )
    const [named, found] = [acquired, records].map(all => String(all.map(({ offset }) => offset)))
    // Java's consumer acknowledges an offset without a record as a gap.
    if (named !== found) this.#stage.world.violate('NothingSkipped', `${member} acquired ${named}, but got ${found}`)
    const heldUntilMs = sentMs + reliableShare * this.#stage.load.share!.lockMs
    const deliveries = records.map((record, at) => ({
      ...record,
      ...acquired[at]!,
      member,
      partition,
      sentMs,
      sessionMarks: [sessionMark, this.#sessionMark] as const,
      heldUntilMs
    }))
    for (const delivery of deliveries) this.#judges[partition]!.delivered(delivery)
    this.#deliveries.push(...deliveries)
    return deliveries
  }

  #topicsOf (acknowledgements: readonly Acknowledgement[], added: readonly number[] = []) {
    const byPartition = Map.groupBy(acknowledgements, ({ delivery }) => delivery.partition)
    const partitions = Array.from(new Set([...added, ...byPartition.keys()]), index => ({
      index,
      acknowledgementBatches: (byPartition.get(index) ?? []).map(({ delivery: { offset }, type }) => (
        { firstOffset: offset, lastOffset: offset, acknowledgeTypes: [type] }
      ))
    }))
    return partitions.length === 0 ? [] : [{ topicId: this.#stage.topicId, partitions }]
  }

  #trace (
    name: string,
    { number }: Server,
    sent: readonly Acknowledgement[],
    code?: number,
    got: readonly Fetched[] = []
  ) {
    this.#stage.world.note(name, number, () =>
      [
        this.#ids.memberId,
        ...sent.map(({ delivery, type }) => `${typeNames.get(type)} ${delivery.partition}/${delivery.offset}`),
        `-> ${code ?? 'no response'}`,
        ...got.map(({ index, errorCode, acknowledgeErrorCode, acquiredRecords }) =>
          `${index}: ${errorCode} ${acknowledgeErrorCode} ${JSON.stringify(acquiredRecords.map(Object.values))}`
        )
      ].join(' '))
  }
}
