/**
 * The client's side of an incremental fetch session with one broker (KIP-227). The caller names all its partitions in
 * every fetch and gets a result for each, but only the changes cross the network.
 *
 * After any doubt about what the broker remembers, the next fetch is a full one, which starts a new session. Fetches
 * are also full while a broker refuses a session, or short reads share a connection.
 *
 * A partition that a response omits keeps its last reported end, but an empty response to a throttled client says
 * nothing about any partition. Sessions name topics by id, so a recreated topic causes an error even while it is idle.
 * RingMQ keeps one session for a connection, so each consumer, reader and table has its own connections.
 */
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import { fetch } from '../../protocol/apis/fetch.ts'
import { zeroUuid } from '../../protocol/schema.ts'
import { byTopic } from '../cluster/by-topic.ts'
import type { Connection } from '../cluster/connection.ts'
import type { TopicIds } from '../cluster/topic-ids.ts'
import {
  type FetchedPartition,
  fetchedPartition,
  fetchFields,
  type FetchLimits,
  fetchVersions,
  noRecords,
  type TopicPart
} from '../cluster/wire.ts'
import type { AssignedPartition } from '../consumer/assignment.ts'
import { partitionName } from '../consumer/finished-offsets.ts'
import { check } from '../errors/broker-error.ts'
import { noEpoch } from './fetched-epochs.ts'

/** A partition to fetch. The caller passes the same object for as long as it reads the partition. */
interface Wanted extends AssignedPartition {
  /** The offset to fetch from. It must be known by the time of the fetch. */
  readonly next: number | undefined
  /** The leader epoch of the batch before `next`. It changes only together with that. */
  readonly epoch?: number
}

interface Result<Source> {
  readonly source: Source
  readonly fetched: FetchedPartition
}

/** A partition that the broker remembers. */
interface Entry<Source> {
  readonly source: Source
  /** The offset that was last sent, or undefined if the next request must list the partition anyway. */
  offset: number | undefined
  /** What it means if the broker omits the partition: no records, and the end that it last reported. */
  unchanged: Result<Source> | undefined
  /** The numbers of the last fetch that wanted the partition, and of the last whose response listed it. */
  wantedIn: number
  reportedIn: number
}

const [closingEpoch, openingEpoch, epochMax] = [-1, 0, 2 ** 31 - 1]
const noSession = 0

/** The session that last used each connection. RingMQ keeps one for a connection, so each replaces the one before. */
const holders = new WeakMap<Connection, object>()

export class FetchSession<Source extends Wanted> {
  readonly #topicIds: TopicIds
  /** The topics' names by id. */
  readonly #names = new Map<string, string>()
  readonly #entries = new Map<Source, Entry<Source>>()
  readonly #byName = new Map<string, Entry<Source>>()
  #connection: Connection | undefined
  #id = noSession
  #epoch = openingEpoch
  /** The settings of the last request that apply to all partitions. A change starts a new session. */
  #terms = ''
  #fetchCount = 0

  /** @param topicIds  make the broker reject a fetch of a recreated topic. The map may grow, but no id may change. */
  constructor (topicIds: TopicIds) {
    this.#topicIds = topicIds
  }

  /**
   * Returns the results of the partitions. There are none if the broker has lost the session or throttles the client,
   * and the caller then simply fetches again. Only one fetch may be in flight.
   * @throws RingMQError  the request as a whole has failed
   */
  async fetch (connection: Connection, wanted: readonly Source[], limits: FetchLimits): Promise<Array<Result<Source>>> {
    const { changed, forgotten } = this.#update(wanted)
    const { partitionMaxBytes, rackId, isolation } = limits
    const version = this.#names.has(zeroUuid) ? fetchVersions.byName : fetchVersions.byId
    const terms = `${version} ${partitionMaxBytes} ${isolation} ${rackId}`
    const epoch = terms === this.#terms && holders.get(connection) === this ? this.#epoch : openingEpoch
    const isFull = epoch === openingEpoch
    holders.set(connection, this)
    this.#connection = connection
    this.#terms = terms
    // Until the response has been read, it is unknown what the broker remembers.
    this.#epoch = openingEpoch
    const { errorCode, sessionId, throttleTimeMs, topics } = await connection.request(fetch, version, {
      ...fetchFields(limits),
      sessionId: this.#id,
      sessionEpoch: epoch,
      topics: this.#byTopic(
        isFull ? wanted : changed,
        ({ partition, next, epoch: lastFetchedEpoch = noEpoch }) => ({
          index: partition,
          fetchOffset: next!,
          lastFetchedEpoch,
          partitionMaxBytes
        })
      ),
      forgottenTopics: isFull ? [] : this.#byTopic(forgotten, ({ partition }) => partition)
    })
    if (errorCode !== ErrorCode.NONE && !isFull) return []
    check(errorCode)
    const results = topics.flatMap(({ name, topicId, partitions }) => {
      const topic = version === fetchVersions.byId ? this.#names.get(topicId)! : name
      return partitions.flatMap(partition => this.#note(fetchedPartition(topic, partition, isolation)) ?? [])
    })
    this.#id = sessionId
    if (sessionId === noSession) return results
    this.#epoch = epoch % epochMax + 1
    // Kafka's empty response to a client that is over its quota says nothing about the partitions.
    if (throttleTimeMs > 0 && topics.length === 0) return results
    for (const { reportedIn, unchanged } of this.#entries.values()) {
      if (reportedIn !== this.#fetchCount && unchanged !== undefined) results.push(unchanged)
    }
    return results
  }

  /** Tells the broker to drop the session, without waiting. If that fails, the broker drops it by itself later. */
  close (): void {
    const connection = this.#connection
    if (connection === undefined || this.#id === noSession || holders.get(connection) !== this) return
    holders.delete(connection)
    const request = { maxWaitMs: 0, minBytes: 0, sessionId: this.#id, sessionEpoch: closingEpoch, topics: [] }
    connection.request(fetch, fetchVersions.byName, request).catch(() => {})
  }

  /** Makes the entries match `wanted`, and returns the differences. */
  #update (wanted: readonly Source[]): { changed: Source[], forgotten: Source[] } {
    const number = ++this.#fetchCount
    const changed: Source[] = []
    const forgotten: Source[] = []
    for (const source of wanted) {
      const entry = this.#entries.get(source) ?? this.#add(source)
      if (entry.offset !== source.next) changed.push(source)
      entry.offset = source.next
      entry.wantedIn = number
    }
    for (const { source, wantedIn } of this.#entries.values()) {
      if (this.#entries.size === wanted.length) break
      if (wantedIn === number) continue
      this.#entries.delete(source)
      this.#byName.delete(partitionName(source))
      forgotten.push(source)
    }
    return { changed, forgotten }
  }

  #add (source: Source): Entry<Source> {
    const entry = { source, offset: undefined, unchanged: undefined, wantedIn: 0, reportedIn: 0 }
    this.#entries.set(source, entry)
    this.#byName.set(partitionName(source), entry)
    this.#names.set(this.#topicIds.get(source.topic)!, source.topic)
    return entry
  }

  #note (fetched: FetchedPartition): Result<Source> | undefined {
    const entry = this.#byName.get(partitionName(fetched))
    if (entry === undefined) return undefined
    const { source } = entry
    const isServed = fetched.errorCode === ErrorCode.NONE && fetched.readReplica < 0
    entry.reportedIn = this.#fetchCount
    entry.unchanged = isServed ? { source, fetched: { ...fetched, records: noRecords } } : undefined
    if (!isServed) entry.offset = undefined
    return { source, fetched }
  }

  #byTopic<T> (sources: readonly Source[], toPartition: (source: Source) => T): Array<TopicPart<T>> {
    return byTopic(sources, toPartition).map(topic => ({ ...topic, topicId: this.#topicIds.get(topic.name)! }))
  }
}
