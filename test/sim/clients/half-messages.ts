/**
 * Prepares half messages in one partition of a topic, and decides them: soon, late, again and against each other, by
 * their ids and by the names of their transactions; and when the broker asks.
 */
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import type { PendingStatus } from '../../../src/protocol/domain/pending-status.ts'
import { halfCheck } from '../../../src/protocol/apis/half-check.ts'
import { halfCommit } from '../../../src/protocol/apis/half-commit.ts'
import { halfPrepare } from '../../../src/protocol/apis/half-prepare.ts'
import { halfRollback } from '../../../src/protocol/apis/half-rollback.ts'
import { buildBatch } from '../../../src/protocol/record/records.ts'
import type { HalfMessage } from '../delayed-observations.ts'
import type { Invariant } from '../invariant.ts'
import type { DelayedMessages } from './delayed-messages.ts'
import { beginningMs } from './delayed-producer.ts'
import type { Ledger } from './ledger.ts'
import type { SimClient } from './sim-client.ts'

export interface HalfMessagesOptions {
  readonly client: SimClient
  /** Waits for checks, which hold up all else on its connection. */
  readonly poller: SimClient
  readonly ledger: Ledger
  readonly messages: DelayedMessages
  readonly partition: number
  /** Between two requests, about. */
  readonly pauseMs: number
  readonly tell: (what: (invariant: Invariant) => void) => void
}

const timeoutMs = 3000
const pollMs = 1000
const preparedMax = 3
/** Most decisions are about what is new. */
const newest = 20
const valueBytesMax = 300

/** What its message begins with. */
export const textOfHalf = (number: number): string => `half-${number}`

export class HalfMessages {
  readonly #options: HalfMessagesOptions
  readonly #client: SimClient
  readonly all: HalfMessage[] = []
  #stopped = false
  #open = 0

  constructor (options: HalfMessagesOptions) {
    this.#options = options
    this.#client = options.client
  }

  start (): void {
    this.#client.refresh(() => this.#next())
    this.#options.poller.refresh(() => this.#poll())
  }

  stop (): void {
    this.#stopped = true
  }

  get isIdle (): boolean {
    return this.#open === 0
  }

  #next (): void {
    const client = this.#client
    if (this.#stopped) return
    if (this.all.length === 0 || client.random.next() < 0.4) this.#prepare()
    else {
      const known = this.all.slice(-newest)
      this.#decide(client, Array.from({ length: 1 + client.below(3) }, () => known[client.below(known.length)]!))
    }
    client.later(this.#options.pauseMs * 2 * client.random.next(), () => this.#next())
  }

  #prepare (): void {
    const client = this.#client
    const { partition, messages, ledger } = this.#options
    const place = messages.placeOf(partition)
    const leader = client.leaderOf(partition)
    if (leader === undefined) return client.refresh(() => {})
    const made = Array.from({ length: 1 + client.below(preparedMax) }, (_, i): HalfMessage => ({
      number: this.all.length + i,
      place,
      offset: -1
    }))
    this.all.push(...made)
    const records = made.map(({ number }) => ({
      value: `${textOfHalf(number)} ${'x'.repeat(client.below(valueBytesMax))}`,
      headers: [
        { key: 'ringmq-transaction', value: `sim/${number}` },
        { key: 'ringmq-check-after-ms', value: String(client.below(5000)) }
      ]
    }))
    const batch = buildBatch({ records, timestamp: Math.floor(beginningMs + client.world.nowMs) })
    this.#open++
    client.call(leader, halfPrepare, 0, {
      timeoutMs,
      topics: [{ name: client.topic, partitions: [{ index: partition, records: batch }] }]
    }, response => {
      this.#open--
      const reply = response?.topics[0]?.partitions[0]
      client.world.note(
        'prepared',
        leader.number,
        () =>
          `${client.name}: ${
            made.map(({ number }) => number).join(' ')
          } at ${reply?.baseOffset} of ${client.topic}/${partition}: ${reply?.errorCode ?? 'no answer'}`
      )
      ledger.count(reply === undefined ? 'unknown' : reply.errorCode === ErrorCode.NONE ? 'ok' : 'failed')
      if (reply?.errorCode !== ErrorCode.NONE) return client.refresh(() => {})
      for (const [i, half] of made.entries()) half.offset = reply.baseOffset + i
    })
  }

  #decide (client: SimClient, halves: readonly HalfMessage[]): void {
    const { partition, ledger, messages, tell } = this.#options
    const leader = client.leaderOf(partition)
    if (leader === undefined) return client.refresh(() => {})
    const api = client.random.next() < 0.6 ? halfCommit : halfRollback
    const names = halves.map(({ number, offset }) =>
      offset === -1 || client.random.next() < 0.3 ? { ownId: `sim/${number}` } : { offset }
    )
    this.#open++
    client.call(leader, api, 0, {
      topics: [{ name: client.topic, partitions: [{ index: partition, messages: names }] }]
    }, response => {
      this.#open--
      const reply = response?.topics[0]?.partitions[0]
      ledger.count(reply === undefined ? 'unknown' : reply.errorCode === ErrorCode.NONE ? 'ok' : 'failed')
      if (reply?.errorCode !== ErrorCode.NONE) return client.refresh(() => {})
      for (const [i, { errorCode, state, deliveredOffset }] of reply.messages.entries()) {
        const half = halves[i]!
        client.world.note(
          'decided',
          leader.number,
          () =>
            `${client.name}: ${api.name} of ${half.number} at ${half.offset} of ${client.topic}/${partition}: state ${state}, offset ${deliveredOffset}, error ${errorCode}`
        )
        if (errorCode === ErrorCode.NONE) {
          tell(invariant =>
            invariant.halfDecided?.({
              half,
              state: state as PendingStatus,
              deliveredOffset,
              mayBeForgotten: messages.mayForget(partition) || !('offset' in names[i]!)
            })
          )
        }
      }
    })
  }

  /** Answers checks as it likes: the first decision stands all the same. */
  #poll (): void {
    const { poller, partition } = this.#options
    if (this.#stopped) return
    const again = (): void => {
      poller.later(this.#options.pauseMs, () => this.#poll())
    }
    const leader = poller.leaderOf(partition)
    if (leader === undefined) return poller.refresh(again)
    this.#open++
    poller.call(leader, halfCheck, 0, {
      groupId: 'sim',
      maxWaitMs: pollMs,
      topics: [{ name: poller.topic, partitions: [{ index: partition }] }]
    }, response => {
      this.#open--
      const reply = response?.topics[0]?.partitions[0]
      if (reply?.errorCode !== ErrorCode.NONE) return poller.refresh(again)
      const checked = reply.messages.map(({ ownId }) => this.all[Number(ownId!.slice('sim/'.length))]!)
      if (checked.length > 0 && poller.random.next() < 0.7) this.#decide(poller, checked)
      again()
    })
  }
}
