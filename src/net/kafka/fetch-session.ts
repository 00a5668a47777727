/**
 * A fetch session. It remembers which partitions a client fetches, and which of them are due for a visit, so that
 * requests, responses and the broker's work cover only what has changed; see docs/internals/network.md. There is one
 * session per connection, so a client that reconnects starts a new one.
 *
 * Source: KIP-227.
 *
 * A session serves one fetch at a time. All its partitions become due if the isolation level or the rack changes, or if
 * the connection moves to another thread. Subscriptions end with the session, its connection or one of its rights. A
 * reply can be lost in a full mailbox, so they also expire within ten minutes, and are then renewed.
 */
import { noActor } from '../../actors/controller/messages.ts'
import type { RequestOf } from '../../protocol/api.ts'
import type { fetch } from '../../protocol/apis/fetch.ts'
import type { Reply } from '../../runtime/actor.ts'
import { type MetadataCache, openPartition } from '../gateway/metadata-cache.ts'
import { FetchPart, type FetchTopic } from './fetch-part.ts'

type Request = Pick<RequestOf<typeof fetch>, 'topics' | 'forgottenTopics'>

/** A fetch of more partitions gets no session. */
export const sessionPartitionsMax = 100_000
/** The memory of a partition or a topic in a session, with its subscription and its entry in a response. */
export const entryBytes = 512
const epochMax = 2 ** 31 - 1
/** A fetch with no more due partitions than `dueMin` asks them all, and none goes unasked for longer than `msMax`. */
export const postponing = { dueMin: 16, msMax: 1000 }

/** The settings of a fetch on which the replies of all its partitions depend. */
export interface FetchMode {
  /** Whether the isolation level is read_committed, which excludes aborted and open transactions. */
  readonly committedOnly: boolean
  /** The client's rack; '' if follower reads are disabled or the request names no rack. */
  readonly rack: string
  readonly replicaOk: boolean
}

export interface SessionFetch {
  /** Takes the reply to a subscription. Returns false if it comes too late for this fetch. */
  woken(part: FetchPart, reply: Reply): boolean
}

export interface SavedFetchSession {
  readonly id: number
  readonly epoch: number
  /** In serving order. */
  readonly parts: ReadonlyArray<ReturnType<typeof savePart>>
}

export class FetchSession {
  /** 0 if the session serves a single fetch. */
  id = 0
  /** The epoch that the client's next request must have. */
  epoch = 0
  /** The number of partitions that the client fetches. */
  size = 0
  /** The partitions that a fetch must visit. All others have a subscription, or cannot change. */
  due: FetchPart[] = []
  /** The due partitions that the fetch in flight leaves to later ones. */
  #postponed: FetchPart[] = []
  readonly #metadata: MetadataCache
  readonly #topics = new Map<string, FetchTopic>()
  #revision: object
  #mode: FetchMode | undefined
  #fetch: SessionFetch | undefined
  #rankNext = 0
  #nameBytes = 0
  #isClosed = false

  constructor (metadata: MetadataCache) {
    this.#metadata = metadata
    this.#revision = metadata.revision
  }

  static restore ({ id, epoch, parts }: SavedFetchSession, metadata: MetadataCache): FetchSession {
    const session = new FetchSession(metadata)
    for (const { name, topicId, index, position } of parts) Object.assign(session.#add(name, topicId, index)!, position)
    session.id = id
    session.epoch = epoch
    return session
  }

  /** Returns the session as plain data, for another thread. */
  save (): SavedFetchSession {
    return { id: this.id, epoch: this.epoch, parts: this.#parts().sort(byRank).map(savePart) }
  }

  /** Whether further fetches may follow, so that subscriptions are worth keeping. */
  get isLasting (): boolean {
    return this.id !== 0 && !this.#isClosed
  }

  get bytes (): number {
    return (this.size + this.#topics.size) * entryBytes + this.#nameBytes
  }

  get isFetching (): boolean {
    return this.#fetch !== undefined
  }

  topics (): FetchTopic[] {
    return [...this.#topics.values()]
  }

  /** Applies a request. If it repeats a partition, the first occurrence gives the order, and the last the values. */
  update ({ topics, forgottenTopics }: Request): void {
    for (const { name, topicId, partitions } of topics) {
      for (const { index, fetchOffset, partitionMaxBytes, currentLeaderEpoch, lastFetchedEpoch } of partitions) {
        const part = this.#add(name, topicId, index)
        if (part === undefined) continue
        part.offset = fetchOffset
        part.offeredBytes = 0
        part.bytesMax = partitionMaxBytes
        part.leaderEpoch = currentLeaderEpoch
        part.lastFetchedEpoch = lastFetchedEpoch
      }
    }
    if (this.epoch > 0 && forgottenTopics.length > 0) this.#forget(forgottenTopics)
    this.epoch = this.epoch === epochMax ? 1 : this.epoch + 1
  }

  /** Makes `fetch` the one fetch in flight, until {@link end}. */
  begin (fetch: SessionFetch, mode: FetchMode): void {
    const { committedOnly, rack, replicaOk } = this.#mode ?? mode
    if (committedOnly !== mode.committedOnly || rack !== mode.rack || replicaOk !== mode.replicaOk) {
      for (const part of this.#parts()) this.#invalidate(part)
    }
    if (this.#revision !== this.#metadata.revision) this.#followMetadata(mode)
    this.#mode = mode
    this.#fetch = fetch
  }

  /**
   * Leaves out of this fetch the partitions with a backlog for which its response will have no room. Otherwise a client
   * that catches up on thousands would have them all asked for each few that it gets.
   */
  postpone (bytesMax: number, now: number): void {
    const { due } = this
    if (due.length <= postponing.dueMin || due.reduce((sum, part) => sum + part.offeredBytes, 0) <= bytesMax) return
    let bytes = 0
    let count = 0
    for (const part of due.sort(byRank)) {
      const isKnown = part.offeredBytes > 0 && !part.mustAsk && now - part.offeredAt < postponing.msMax
      if (isKnown && bytes > bytesMax) this.#postponed.push(part)
      else due[count++] = part
      bytes += part.offeredBytes
    }
    due.length = count
  }

  /** Appends the postponed partitions to {@link due} again, and returns their number. */
  recall (): number {
    const { length } = this.#postponed
    for (const part of this.#postponed) this.due.push(part)
    if (length > 0) this.#postponed = []
    return length
  }

  woken (part: FetchPart, reply: Reply): void {
    this.markDue(part)
    if (this.#fetch?.woken(part, reply) !== true) part.mustAsk = true
  }

  markDue (part: FetchPart): void {
    if (part.isDue) return
    part.isDue = true
    this.due.push(part)
  }

  /** Returns the due partitions in serving order. The caller must subscribe to each, or mark it as due again. */
  takeDue (): FetchPart[] {
    const { due } = this
    this.due = []
    for (const part of due) part.isDue = false
    return this.id === 0 || due.length < 2 ? due : due.sort(byRank)
  }

  /** Moves a partition that returned data to the end, so that a busy partition does not starve the others. */
  rotate (part: FetchPart): void {
    part.rank = this.#rankNext++
  }

  end (): void {
    this.#fetch = undefined
    this.recall()
    if (this.#isClosed) this.close()
  }

  /** Ends all subscriptions, as soon as no fetch waits for them. */
  close (): void {
    this.#isClosed = true
    if (this.#fetch !== undefined) return
    for (const part of this.#parts()) part.unsubscribe()
  }

  #parts (): FetchPart[] {
    return [...this.#topics.values()].flatMap(({ parts }) => [...parts.values()])
  }

  /** Finds or adds a partition, and makes it due. Returns undefined if the session is full. */
  #add (name: string, topicId: string, index: number): FetchPart | undefined {
    let topic = this.#topics.get(name || topicId)
    let part = topic?.parts.get(index)
    if (part === undefined) {
      if (this.id !== 0 && this.size >= sessionPartitionsMax) return undefined
      if (topic === undefined) {
        topic = { name, topicId, image: this.#metadata.find(name, topicId), parts: new Map() }
        this.#topics.set(name || topicId, topic)
        this.#nameBytes += (name || topicId).length
      }
      topic.parts.set(index, part = new FetchPart(this, topic, index))
      this.size++
      this.rotate(part)
    }
    part.unsubscribe()
    this.markDue(part)
    return part
  }

  #forget (topics: Request['forgottenTopics']): void {
    for (const { name, topicId, partitions } of topics) {
      const parts = this.#topics.get(name || topicId)?.parts
      if (parts === undefined) continue
      for (const index of partitions) {
        const part = parts.get(index)
        if (part === undefined) continue
        part.unsubscribe()
        part.isDue = false
        parts.delete(index)
        this.size--
      }
      if (parts.size === 0 && this.#topics.delete(name || topicId)) this.#nameBytes -= (name || topicId).length
    }
    this.due = this.due.filter(part => part.isDue)
  }

  #followMetadata ({ rack }: FetchMode): void {
    this.#revision = this.#metadata.revision
    for (const topic of this.#topics.values()) {
      const before = topic.image
      const image = topic.image = this.#metadata.find(topic.name, topic.topicId)
      if (image === before) continue
      for (const part of topic.parts.values()) {
        const partition = openPartition(image, part.index)
        const mayRedirect = rack !== '' && partition !== openPartition(before, part.index)
        const isReplaced = image?.id !== before?.id || (partition?.actor ?? noActor) !== part.actor
        if (isReplaced || mayRedirect) this.#invalidate(part)
      }
    }
  }

  #invalidate (part: FetchPart): void {
    part.unsubscribe()
    part.mustAsk = true
    part.directory = undefined
    this.markDue(part)
  }
}

const byRank = (a: FetchPart, b: FetchPart): number => a.rank - b.rank

function savePart (part: FetchPart): { name: string, topicId: string, index: number, position: Partial<FetchPart> } {
  const { topic, index, offset, bytesMax, leaderEpoch, lastFetchedEpoch, sentHighWatermark, sentLogStartOffset } = part
  const position = { offset, bytesMax, leaderEpoch, lastFetchedEpoch, sentHighWatermark, sentLogStartOffset }
  return { name: topic.name, topicId: topic.topicId, index, position }
}
