/** A topic of delayed messages, with the client of its users, and what must hold at the end. */
import { setTimeout as pause } from 'node:timers/promises'
import { type DelayedProducer, RingMQ } from '../../../../src/index.ts'
import { until } from '../../../support/until.ts'
import type { DelayedHistory, Message, Read } from './history.ts'
import { Reader } from './reader.ts'

/** At a time. */
const requestedMax = 10_000

export class Topic implements AsyncDisposable {
  readonly name: string
  readonly partitions: number
  readonly delayed: DelayedProducer
  readonly #addresses: readonly string[]
  readonly #client: RingMQ

  constructor (name: string, partitions: number, addresses: readonly string[]) {
    this.name = name
    this.partitions = partitions
    this.#addresses = addresses
    this.#client = new RingMQ({ brokers: addresses })
    this.delayed = this.#client.delayedProducer()
  }

  /** The same topic with another client. */
  another (): Topic {
    return new Topic(this.name, this.partitions, this.#addresses)
  }

  /** A reader that goes on from the start of the topic. */
  follow (): Reader {
    return Reader.follow(this.#addresses, this.name, this.partitions)
  }

  /** Resolves when no message waits any more. @throws after two minutes */
  async nothingWaits (): Promise<void> {
    await until(async () => {
      const { done } = await this.delayed.list({ topic: this.name }).next()
      if (done !== true) await pause(100)
      return done === true
    }, 'all messages are delivered')
  }

  /**
   * Asks for the end of every message, reads everything, and compares.
   * @param follower  has to have got the same
   * @returns what was read. @throws with what is wrong
   */
  async check (history: DelayedHistory, follower?: Reader): Promise<readonly Read[]> {
    await this.#ask(history, history.messages.filter(({ id }) => id !== undefined))
    const reads = await Reader.readAll(this.#addresses, this.name)
    const problems = history.problems(reads)
    if (follower !== undefined && problems.length === 0) {
      await until(
        () => follower.isAt(reads.length),
        `the reader that went on all the time has ${reads.length} messages, too`
      )
      problems.push(
        ...history.problems(follower.reads).map(problem => `the reader that went on all the time: ${problem}`)
      )
    }
    if (problems.length > 0) {
      throw new Error(`of ${history.messages.length} messages, ${reads.length} read:\n${problems.join('\n')}`)
    }
    return reads
  }

  async [Symbol.asyncDispose] (): Promise<void> {
    await this.#client.close()
  }

  async #ask (history: DelayedHistory, messages: readonly Message[]): Promise<void> {
    for (let at = 0; at < messages.length; at += requestedMax) {
      await Promise.all(
        messages.slice(at, at + requestedMax).map(async message => {
          const { state, deliveredOffset } = await this.delayed.query(message.id!)
          history.told(message, state, deliveredOffset)
        })
      )
    }
  }
}
