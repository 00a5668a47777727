/**
 * Takes the conditions that this thread's partitions forward to the other partitions of their topic; see
 * partition/pending/forwards.ts. They are merged into rounds, so that a topic's cost does not grow with the square of
 * its partitions.
 */
import {
  forwardedMax,
  type ForwardConditions,
  type ConditionsTried,
  type NamePlace,
  Tried
} from '../../actors/partition/messages.ts'
import type { ActorId, TopicId } from '../../base/ids.ts'
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import type { Reply } from '../../runtime/actor.ts'
import { askLeader, type LeaderCaller } from './partition-leaders.ts'

/**
 * How long a round waits for a leader. It is short, because a failed broker delays the conditions of all partitions.
 */
const waitMs = 1500
const pauseMs = 2
/** The pause after a round that has settled nothing. */
const retryMs = 200
/** The most partitions that are asked at once. */
const inFlightMax = 50

interface Host extends LeaderCaller {
  tell(target: ActorId, reply: Reply): void
  onTimer(delayMs: number, waiter: { timeUp(): void }): unknown
}

export class ForwardedRounds {
  readonly #gateway: Host
  /** The requests for the next rounds of each topic that has a round running. Each partition has at most one. */
  readonly #waiting = new Map<TopicId, ForwardConditions[]>()

  constructor (gateway: Host) {
    this.#gateway = gateway
  }

  add (request: ForwardConditions): void {
    const { topicId } = request
    const waiting = this.#waiting.get(topicId)?.filter(({ replyTo }) => replyTo !== request.replyTo)
    this.#waiting.set(topicId, [...waiting ?? [], request])
    if (waiting === undefined) this.#run(topicId)
  }

  async #run (topicId: TopicId): Promise<void> {
    for (let waiting; (waiting = this.#waiting.get(topicId)!).length > 0;) {
      let count = 0
      const end = waiting.findIndex(({ signals }) => (count += signals.length) > forwardedMax)
      const requests = waiting.splice(0, end < 0 ? waiting.length : end)
      const { results, places } = await this.#round(topicId, requests.flatMap(({ signals }) => signals))
      const isStuck = results.every(result => result === Tried.unsettled || result === Tried.blocked)
      for (const { replyTo, correlation, signals: { length } } of requests) {
        const own = { results: results.splice(0, length), places: places.splice(0, length) }
        const reply: ConditionsTried = { kind: 'signals-tried', correlation, errorCode: ErrorCode.NONE, ...own }
        this.#gateway.tell(replyTo, reply)
      }
      await new Promise<void>(resolve => this.#gateway.onTimer(isStuck ? retryMs : pauseMs, { timeUp: resolve }))
    }
    this.#waiting.delete(topicId)
  }

  async #round (topicId: TopicId, all: ForwardConditions['signals']) {
    const { metadata } = this.#gateway
    const topic = metadata.byId(topicId)
    // A new leader's broker may not have heard of an added partition yet.
    const isKnown = (partition = 0): boolean => partition < (topic?.partitions.length ?? 0)
    const results = all.map(({ place }): number => isKnown(place?.partition) ? Tried.missed : Tried.unsettled)
    const places = all.map((): NamePlace | undefined => undefined)
    const ask = async (partition: number): Promise<void> => {
      const asked = [...all.entries()].filter(([, { from, place }]) =>
        place ? place.partition === partition : from !== partition
      )
      if (asked.length === 0) return
      const body = { kind: 'forwarded-signals', signals: asked.map(([, condition]) => condition) } as const
      const reply = await askLeader(this.#gateway, metadata.byId(topicId), partition, body, waitMs)
      for (const [at, [index, { place, keyHash }]] of asked.entries()) {
        const result = reply?.results[at] ?? Tried.unsettled
        results[index] = Math.max(results[index]!, result)
        if (result === Tried.found && (place ?? keyHash) === undefined) {
          places[index] = { partition, end: reply!.end ?? 0 }
        }
      }
    }
    const left = [...topic?.partitions.keys() ?? []]
    while (left.length > 0) await Promise.all(left.splice(0, inFlightMax).map(ask))
    return { results, places }
  }
}
