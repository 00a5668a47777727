/** A network actor in front of three partitions that hand out as many records as a test gives them. */
import type { Test } from 'tap'
import { emptyShareReplies, type ShareRequest } from '../../../../src/actors/partition/share/messages.ts'
import type { ActorId } from '../../../../src/base/ids.ts'
import type { RequestToWrite, ResponseToRead } from '../../../../src/protocol/api.ts'
import { shareFetch } from '../../../../src/protocol/apis/share-fetch.ts'
import type { RawClient } from '../../../support/raw-client.ts'
import { type AnyMessage, brokerImage, clusterImage, NetworkKit, partitionId, topicId } from '../../network-kit.ts'

type Fetch = RequestToWrite<typeof shareFetch>
type Response = ResponseToRead<typeof shareFetch>

export const member = { groupId: 'workers', memberId: 'first' }
export const entriesOf = ({ topics }: Response) => topics.flatMap(({ partitions }) => partitions)

/** Returns the number of acquired records by partition. */
export const countsOf = (response: Response): Record<number, number> =>
  Object.fromEntries(
    entriesOf(response).flatMap(({ index, acquiredRecords }) => acquiredRecords.map(one => [index, one.lastOffset + 1]))
  )

/** Each batch is a first offset, a last offset and acknowledge types. */
export function acknowledging (index: number, ...batches: number[][]): Fetch['topics'] {
  const acknowledgementBatches = batches.map(batch => (
    { firstOffset: batch[0]!, lastOffset: batch[1]!, acknowledgeTypes: batch.slice(2) }
  ))
  return [{ topicId, partitions: [{ index, acknowledgementBatches }] }]
}

export class ShareKit {
  network!: NetworkKit
  client!: RawClient
  available = [0, 0, 0]
  recordBytes = 10
  /** The partitions whose records are suspects, whose locks have expired in three groups. */
  suspected: number[] = []
  /** While this is set, it collects the replies that would wait for a save. */
  unsaved: Array<() => void> | undefined
  readonly subscriptions = new Map<number, AnyMessage>()
  /** The partitions that were told of a new session. */
  readonly opened: number[] = []
  readonly #received: AnyMessage[] = []
  #epoch = 0

  static async open (t: Test, options: Parameters<typeof NetworkKit.open>[1] = {}): Promise<ShareKit> {
    const kit = new ShareKit()
    kit.network = await NetworkKit.open(t, {
      partitions: 3,
      cluster: clusterImage([brokerImage(1), brokerImage(2)]),
      react: (message, out) => kit.#react({ ...message, index: out.self - partitionId }),
      ...options
    })
    kit.client = await kit.network.connect(t)
    return kit
  }

  /** The first fetch opens a session with all partitions. By default, a fetch waits longer than any test. */
  async fetch (fields: Partial<Fetch> = {}): Promise<Response> {
    const topics = this.#epoch === 0 ? [{ topicId, partitions: [0, 1, 2].map(index => ({ index })) }] : []
    const request = { ...member, shareSessionEpoch: this.#epoch++, maxWaitMs: 300_000, maxRecords: 10, topics }
    return await this.client.call(shareFetch, 2, { ...request, ...fields })
  }

  received (kind: ShareRequest['kind']): AnyMessage[] {
    return this.#received.filter(message => message.kind === kind)
  }

  wake (index: number, fields: { count?: number, errorCode?: number }): void {
    const subscription = this.subscriptions.get(index)!
    this.subscriptions.delete(index)
    this.#reply(subscription, fields)
  }

  save (): void {
    const replies = this.unsaved!
    this.unsaved = undefined
    for (const reply of replies) reply()
  }

  #react (message: AnyMessage): void {
    if (message.opens === true) {
      this.opened.push(message.index)
      return
    }
    this.#received.push(message)
    const { kind, index, recordsMax, bytesMax } = message
    const available = this.available[index]!
    if (kind === 'share-unwatch') this.subscriptions.delete(index)
    else if (kind === 'share-acknowledge') this.#replyWhenSaved(message, {})
    else if (kind === 'share-watch') {
      this.subscriptions.set(index, message)
      if (available > 0) this.wake(index, { count: available })
    } else if (available === 0) this.#reply(message, {})
    else {
      const count = Math.min(available, recordsMax, Math.max(1, Math.floor(bytesMax / this.recordBytes)))
      this.available[index] = available - count
      this.#replyWhenSaved(message, {
        ranges: [0, count - 1, 3],
        lapses: [2],
        ...this.suspected.includes(index) && { ranges: [0, count - 1, 6], lapses: [5], suspectsMax: count },
        records: new Uint8Array(count * this.recordBytes)
      })
    }
  }

  #replyWhenSaved (request: AnyMessage, fields: object): void {
    const reply = (): void => this.#reply(request, { lockMs: 7000, ...fields })
    if (this.unsaved === undefined) reply()
    else this.unsaved.push(reply)
  }

  #reply ({ kind, replyTo, correlation }: AnyMessage, fields: object): void {
    const reply = { ...emptyShareReplies[kind as ShareRequest['kind']], correlation, errorCode: 0, ...fields }
    this.network.system.tell(replyTo as ActorId, reply)
  }
}
