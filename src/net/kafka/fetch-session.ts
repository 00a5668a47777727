/**
 * An incremental fetch session. It remembers which partitions a client fetches, so that requests and responses list
 * only what has changed. There is one session per connection, so a client that reconnects starts a new one.
 *
 * Source: KIP-227.
 */
import type { RequestOf } from '../../protocol/api.ts'
import type { fetch } from '../../protocol/apis/fetch.ts'

type Request = RequestOf<typeof fetch>

export const sessionPartitionsMax = 100_000
const epochMax = 2 ** 31 - 1

/** A partition that a client fetches, with the topic name or id that the client used. */
export interface FetchTarget {
  readonly topic: string
  readonly topicId: string
  readonly index: number
  offset: number
  bytesMax: number
  leaderEpoch: number
  /** The leader epoch of the last record that the client has; -1 if the client does not send it. */
  lastFetchedEpoch: number
  /**
   * The offsets last sent to the client; -1 before the first response. An incremental response omits a partition that
   * has no records and the same offsets.
   */
  sentHighWatermark: number
  sentLogStartOffset: number
}

/** Returns each partition once, in order of first occurrence. If a partition is repeated, its last values count. */
export const fetchTargets = (topics: Request['topics']): Map<string, FetchTarget> => byKey(listTargets(topics))

/** Lists a sessionless fetch's partitions without duplicates. A lone partition skips the costly duplicate check. */
export function sessionlessTargets (topics: Request['topics']): FetchTarget[] {
  const targets = listTargets(topics)
  return targets.length < 2 ? targets : [...byKey(targets).values()]
}

function byKey (targets: readonly FetchTarget[]): Map<string, FetchTarget> {
  const keyed = new Map<string, FetchTarget>()
  for (const target of targets) keyed.set(keyOf(target.topic, target.topicId, target.index), target)
  return keyed
}

function listTargets (topics: Request['topics']): FetchTarget[] {
  const targets: FetchTarget[] = []
  for (const { name, topicId, partitions } of topics) {
    for (const { index, fetchOffset, partitionMaxBytes, currentLeaderEpoch, lastFetchedEpoch } of partitions) {
      targets.push({
        topic: name,
        topicId,
        index,
        offset: fetchOffset,
        bytesMax: partitionMaxBytes,
        leaderEpoch: currentLeaderEpoch,
        lastFetchedEpoch,
        sentHighWatermark: -1,
        sentLogStartOffset: -1
      })
    }
  }
  return targets
}

export interface SavedFetchSession {
  readonly id: number
  readonly epoch: number
  readonly targets: Map<string, FetchTarget>
}

export class FetchSession {
  readonly id: number
  /** The epoch that the client's next request must have. */
  epoch = 1
  /** The partitions in serving order. A partition that has just returned data moves to the end. */
  readonly #targets: Map<string, FetchTarget>

  /** @param targets  owned by the session from now on */
  constructor (id: number, targets: Map<string, FetchTarget>) {
    this.id = id
    this.#targets = targets
  }

  static restore ({ id, epoch, targets }: SavedFetchSession): FetchSession {
    const session = new FetchSession(id, targets)
    session.epoch = epoch
    return session
  }

  /** Returns the session as plain data, for another thread. */
  save (): SavedFetchSession {
    return { id: this.id, epoch: this.epoch, targets: this.#targets }
  }

  /** Applies an incremental request. */
  update ({ topics, forgottenTopics }: Request): void {
    for (const [key, target] of fetchTargets(topics)) {
      const known = this.#targets.get(key)
      if (known === undefined) {
        if (this.#targets.size < sessionPartitionsMax) this.#targets.set(key, target)
      } else {
        known.offset = target.offset
        known.bytesMax = target.bytesMax
        known.leaderEpoch = target.leaderEpoch
        known.lastFetchedEpoch = target.lastFetchedEpoch
      }
    }
    for (const { name, topicId, partitions } of forgottenTopics) {
      for (const index of partitions) this.#targets.delete(keyOf(name, topicId, index))
    }
    this.epoch = this.epoch === epochMax ? 1 : this.epoch + 1
  }

  targets (): FetchTarget[] {
    return [...this.#targets.values()]
  }

  /** Moves a partition that returned data to the end, so that a busy partition does not starve the others. */
  rotate (target: FetchTarget): void {
    const key = keyOf(target.topic, target.topicId, target.index)
    if (this.#targets.size > 1 && this.#targets.delete(key)) this.#targets.set(key, target)
  }
}

function keyOf (topic: string, topicId: string, index: number): string {
  return `${topic === '' ? topicId : topic}/${index}`
}
