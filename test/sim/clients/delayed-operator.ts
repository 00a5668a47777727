/**
 * Asks for the state of delayed messages, cancels them and gives them other times, by their ids and by their
 * idempotency keys; and lists them.
 */
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { PendingStatus } from '../../../src/protocol/domain/pending-status.ts'
import { delayedCancel } from '../../../src/protocol/apis/delayed-cancel.ts'
import { delayedList } from '../../../src/protocol/apis/delayed-list.ts'
import { delayedQuery } from '../../../src/protocol/apis/delayed-query.ts'
import { delayedReschedule } from '../../../src/protocol/apis/delayed-reschedule.ts'
import type { ResponseToRead } from '../../../src/protocol/api.ts'
import type { DelayedMessage } from '../delayed-observations.ts'
import type { Invariant } from '../invariant.ts'
import type { DelayedMessages } from './delayed-messages.ts'
import { beginningMs } from './delayed-producer.ts'
import type { Ledger } from './ledger.ts'
import type { SimClient } from './sim-client.ts'

export interface DelayedOperatorOptions {
  readonly client: SimClient
  readonly ledger: Ledger
  readonly messages: DelayedMessages
  readonly partitions: number
  /** Between two requests, about. */
  readonly pauseMs: number
  readonly tell: (what: (invariant: Invariant) => void) => void
}

type Said = ResponseToRead<typeof delayedCancel>['topics'][number]['partitions'][number]

const requestedMax = 3
/** Clients ask about what is new, mostly. */
const newest = 30

export class DelayedOperator {
  readonly #options: DelayedOperatorOptions
  readonly #client: SimClient
  #stopped = false
  isIdle = true

  constructor (options: DelayedOperatorOptions) {
    this.#options = options
    this.#client = options.client
  }

  start (): void {
    this.#client.refresh(() => this.#later())
  }

  stop (): void {
    this.#stopped = true
  }

  #later (): void {
    const client = this.#client
    this.isIdle = true
    if (!this.#stopped) client.later(this.#options.pauseMs * 2 * client.random.next(), () => this.#next())
  }

  #next (): void {
    const client = this.#client
    const { messages, partitions } = this.#options
    const partition = client.below(partitions)
    const known = messages.storedIn(partition).slice(-newest)
    const leader = client.leaderOf(partition)
    if (this.#stopped) return
    if (known.length === 0 || leader === undefined) return client.refresh(() => this.#later())
    this.isIdle = false
    const requested = Array.from({ length: 1 + client.below(requestedMax) }, () => known[client.below(known.length)]!)
    const names = requested.map(({ offset, ownId }) =>
      ownId !== '' && client.random.next() < 0.5 ? { ownId } : { offset }
    )
    const sentMs = client.world.nowMs
    const kind = client.below(10)
    const done = (
      response: { readonly topics: ReadonlyArray<{ readonly partitions: readonly Said[] }> } | undefined
    ): void => {
      this.#onResponse(partition, requested, response?.topics[0]?.partitions[0], sentMs, kind === 4 || kind === 5)
    }
    const topics = <T>(
      entries: readonly T[]
    ): [{ name: string, partitions: [{ index: number, messages: readonly T[] }] }] => [{
      name: client.topic,
      partitions: [{ index: partition, messages: entries }]
    }]
    if (kind < 4) client.call(leader, delayedQuery, 0, { topics: topics(names) }, done)
    else if (kind < 6) client.call(leader, delayedCancel, 0, { topics: topics(names) }, done)
    else if (kind < 9) {
      const dueMs = Math.floor(beginningMs + client.world.nowMs) + client.below(8000) - 500
      client.call(leader, delayedReschedule, 0, { topics: topics(names.map(name => ({ ...name, dueMs }))) }, done)
    } else {
      client.call(leader, delayedList, 0, {
        limit: 1 + client.below(100),
        topics: [{ name: client.topic, partitions: [{ index: partition }] }]
      }, done)
    }
  }

  #onResponse (
    partition: number,
    requested: readonly DelayedMessage[],
    response: Said | undefined,
    sentMs: number,
    cancels: boolean
  ): void {
    const client = this.#client
    const { ledger, messages, tell } = this.#options
    ledger.count(response === undefined ? 'unknown' : response.errorCode === ErrorCode.NONE ? 'ok' : 'failed')
    if (response?.errorCode !== ErrorCode.NONE) {
      if (cancels) { for (const message of requested) this.#mayBeCancelled(partition, message) }
      return client.refresh(() => this.#later())
    }
    for (const { errorCode, offset, state } of response.messages) {
      const message = messages.at(partition, offset)
      client.world.note(
        'state',
        0,
        () =>
          `${client.name}: ${
            message?.number ?? '?'
          } at ${offset} of ${client.topic}/${partition} is ${state}, error ${errorCode}`
      )
      if (message === undefined) {
        if (cancels && (state === PendingStatus.cancelled || errorCode !== ErrorCode.NONE)) {
          this.#tookOwnId(partition, requested)
        }
        continue
      }
      if (errorCode !== ErrorCode.NONE) {
        if (cancels) this.#mayBeCancelled(partition, message)
        continue
      }
      // By an idempotency key that belongs to nobody: it was free, which says nothing of whom it belonged to.
      if (state === PendingStatus.unknown && !requested.some(one => one === message)) continue
      tell(invariant =>
        invariant.delayedResponse?.({
          message,
          state: state as PendingStatus,
          sentMs,
          respondedMs: client.world.nowMs,
          mayBeForgotten: messages.mayForget(partition)
        })
      )
    }
    this.#later()
  }

  /**
   * What was cancelled is a message whose producer was not told its offset yet, and which has the idempotency key of
   * one that was asked for.
   */
  #tookOwnId (partition: number, requested: readonly DelayedMessage[]): void {
    const { messages, tell } = this.#options
    const place = messages.placeOf(partition)
    for (const message of messages.all) {
      const isNamed = message.ownId !== '' && requested.some(({ ownId }) => ownId === message.ownId)
      if (isNamed && message.place === place && message.offset === -1) {
        tell(invariant => invariant.delayedCancels?.(message))
      }
    }
  }

  /** It was named by its idempotency key, perhaps, which may be another one's by now. */
  #mayBeCancelled (partition: number, requested: DelayedMessage): void {
    const { messages, tell } = this.#options
    const place = messages.placeOf(partition)
    for (const message of messages.all) {
      if (
        message === requested ||
        (requested.ownId !== '' && message.place === place && message.ownId === requested.ownId)
      ) {
        tell(invariant => invariant.delayedCancels?.(message))
      }
    }
  }
}
