/**
 * Finds the partitions of a topic in which a message with some name waits. A search takes one request to each broker,
 * and the searches of one event loop turn share their requests.
 */
import { systemClock } from '../../base/clock.ts'
import { delayedQuery } from '../../protocol/apis/delayed-query.ts'
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import { PendingStatus } from '../../protocol/domain/pending-status.ts'
import { leadingBroker } from '../../protocol/domain/thread-node.ts'
import { requestExtension } from '../cluster/extension-apis.ts'
import type { KnownTopic, TopicRouter } from '../cluster/topic-router.ts'
import { beforeDeadline, hasTimeToRetry, isRetriable, retryDelayMs } from '../deadlines.ts'
import { topicError } from '../errors/broker-error.ts'
import { Accumulators, SerialAccumulator } from '../producer/accumulator.ts'
import { RingMQError } from '../errors/error.ts'
import { sleep } from '../timers.ts'

export interface Searched {
  /** The topic's metadata, which the search has renewed if partitions were added. */
  readonly topic: KnownTopic
  /** The partitions that have a message with the name, in ascending order. */
  readonly found: readonly number[]
  /** The offset in the id of the message in each of those partitions. */
  readonly offsets: ReadonlyMap<number, number>
  /** The other partitions in which an open transaction has used the name. Its commit may add a message there. */
  readonly undecided: readonly number[]
  /** The partitions that have not replied in time. `failure` says why. */
  readonly unsearched: readonly number[]
  readonly failure: unknown
}

interface Search {
  readonly names: string[]
  readonly deadlineMs: number
}
interface Results extends Pick<Searched, 'topic' | 'unsearched' | 'failure'> {
  /** Where each name is used. The offset is -1 if a transaction is undecided. */
  readonly places: ReadonlyArray<ReadonlyArray<readonly [partition: number, offset: number]>>
}

/** Bounds the responses to one search, which have an entry for each name in each partition. */
const entriesMax = 20_000
const namesMax = 1000
/** A brief search takes no longer than this, including its time in the queue, and asks each partition twice at most. */
const briefMs = 3000

export class NameSearch {
  readonly #router: TopicRouter
  readonly #isBrief: boolean
  readonly #accumulators = new Accumulators<Search, Results>()

  /** @param isBrief  whether to give up on unreachable partitions soon, instead of at the client's timeout */
  constructor (router: TopicRouter, isBrief: boolean) {
    this.#router = router
    this.#isBrief = isBrief
  }

  async find (topic: KnownTopic, name: string): Promise<Searched> {
    const { timeoutMs } = this.#router.cluster
    const waitMs = this.#isBrief ? Math.min(briefMs, timeoutMs) : timeoutMs
    const accumulator = this.#accumulators.get(topic.id, 0) ?? this.#accumulators.add(
      topic.id,
      0,
      new SerialAccumulator<Search, Results>(
        () => ({ names: [], deadlineMs: systemClock.monotonicMs() + waitMs }),
        async search => await this.#run(this.#router.get(topic.name) ?? topic, search),
        waitMs
      )
    )
    const count = accumulator.filling.batch.names.length
    const isFull = count >= Math.min(namesMax, entriesMax / topic.partitions.length)
    const { batch, response } = isFull ? accumulator.next() : accumulator.filling
    const index = batch.names.push(name) - 1
    const { places, ...results } = await response
    const offsets = new Map(places[index]!.filter(([, offset]) => offset >= 0))
    const undecided = places[index]!.map(([partition]) => partition).filter(partition => !offsets.has(partition))
    return { ...results, found: [...offsets.keys()].sort((a, b) => a - b), offsets, undecided }
  }

  /** Like {@link find}, but throws unless it has found the name or asked every partition. */
  async findOrFail (topic: KnownTopic, name: string): Promise<Searched> {
    const searched = await this.find(topic, name)
    if (searched.found.length === 0 && searched.unsearched.length > 0) throw searched.failure
    return searched
  }

  async #run (topic: KnownTopic, { names, deadlineMs }: Search): Promise<Results> {
    const { cluster } = this.#router
    const places = names.map((): Array<[partition: number, offset: number]> => [])
    const done = new Set<number>()
    let failure: unknown = new RingMQError('TIMEOUT', `not all partitions of ${topic.name} have replied`, {
      canRetry: true
    })
    let hasGrown = false
    const ask = async (node: number, indexes: readonly number[]): Promise<void> => {
      const messages = names.map(ownId => ({ ownId }))
      const partitions = indexes.map(index => ({ index, messages }))
      const topics = [{ topicId: topic.id.replaceAll('-', ''), partitions }]
      const response = await requestExtension(await cluster.to(node), delayedQuery, { topics })
      for (const { index, errorCode, errorMessage, messages } of response.topics[0]!.partitions) {
        if (index >= topic.partitions.length) hasGrown = errorCode !== ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
        else if (errorCode !== ErrorCode.NONE) {
          failure = topicError(
            topic.name,
            errorCode,
            errorMessage,
            this.#isBrief ? 'Read or Write' : 'Write',
            cluster.username
          )
        } else {
          done.add(index)
          for (const [at, { state, offset, awaitsTransaction }] of messages.entries()) {
            if (state !== PendingStatus.unknown || awaitsTransaction) places[at]!.push([index, offset])
          }
        }
      }
    }
    const left = (): KnownTopic['partitions'] => topic.partitions.filter(({ index }) => !done.has(index))
    const inTime = async (step: Promise<unknown>): Promise<unknown> =>
      await beforeDeadline(step, deadlineMs, failure).catch(error => (failure = error))
    for (let attempt = 1; hasTimeToRetry(deadlineMs) && isRetriable(failure); attempt++) {
      hasGrown = false
      const byBroker = Array.from(Map.groupBy(left().filter(({ leader }) => leader >= 0), leadingBroker).values())
      await Promise.all(byBroker.map(async (led, at) => {
        // Asking for the next partition too shows whether the metadata is outdated, and saves a request for it.
        const next = at === 0 ? [topic.partitions.length] : []
        await inTime(ask(led[0]!.leader, [...led.map(({ index }) => index), ...next]))
      }))
      const isOver = left().length === 0 || places.every(used => used.some(([, offset]) => offset >= 0))
      if ((isOver && !hasGrown) || !isRetriable(failure) || (this.#isBrief && attempt === 2)) break
      if (attempt > 1) await sleep(retryDelayMs(attempt, deadlineMs))
      cluster.distrustLeaders(topic.name)
      await inTime(
        this.#router.find(topic.name, false).then(current => {
          if (current.id !== topic.id) done.clear()
          topic = current
        })
      )
    }
    return { topic, places: places.map(used => [...used]), unsearched: left().map(({ index }) => index), failure }
  }
}
