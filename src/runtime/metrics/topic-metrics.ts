/**
 * Metrics by topic. As in metrics.ts, each thread writes its own words of shared memory, and the metrics page adds them
 * up.
 *
 * ```
 *  thread 0 | slot: topic id (4 words), values | slot: topic id, values | … | unused values of topics without a slot |
 *  thread 1 | …
 * ```
 * Each thread assigns its slots by itself. Topics beyond `metrics.topics` have no slot and count only in the totals of
 * metrics.ts.
 */
import type { TopicId } from '../../base/ids.ts'
import type { MetricKind } from './metrics.ts'

interface TopicMetric {
  readonly kind: MetricKind
  /** The Prometheus name without the prefix `ringmq_`. */
  readonly name: string
  readonly help: string
  readonly word: number
}

const idWords = 4
const declared: TopicMetric[] = []
function declare (kind: MetricKind, name: string, help: string): TopicMetric {
  const metric = { kind, name, help, word: idWords + declared.length }
  declared.push(metric)
  return metric
}

export const topicMetrics = {
  appendedRecords: declare(
    'counter',
    'topic_appended_records_total',
    'Records appended by leaders on this broker, by topic'
  ),
  appendedBytes: declare(
    'counter',
    'topic_appended_bytes_total',
    'Bytes of record batches appended by leaders on this broker, by topic'
  ),
  fetchedBytes: declare('counter', 'topic_fetched_bytes_total', 'Bytes of record batches fetched by clients, by topic'),
  logBytes: declare('gauge', 'topic_log_bytes', 'Size of the logs on this broker, by topic'),
  pendingMessages: declare(
    'gauge',
    'topic_pending_messages',
    'Delayed and half messages waiting in partitions that this broker leads, by topic'
  ),
  archiveBytes: declare(
    'gauge',
    'topic_archive_bytes',
    'Size of the archived history of the partitions that this broker leads, by topic'
  ),
  archiveBacklogBytes: declare(
    'gauge',
    'topic_archive_backlog_bytes',
    'Size of the closed segments that wait for their upload, by topic'
  ),
  arrivedRecords: declare(
    'counter',
    'topic_arrived_records_total',
    'Records added for consumers by leaders on this broker, by topic; delayed ones count at their delivery'
  )
}
export const topicMetricList: readonly TopicMetric[] = declared
const slotWords = idWords + declared.length

export function createTopicMetrics (threads: number, topicsMax: number): SharedArrayBuffer {
  return new SharedArrayBuffer(threads * (topicsMax + 1) * slotWords * Float64Array.BYTES_PER_ELEMENT)
}

/** The values of one topic on one thread. */
export class TopicCounts {
  readonly #words: Float64Array
  /** The index in the shared array at which this topic's id and values begin. */
  at: number

  constructor (words: Float64Array, at: number) {
    this.#words = words
    this.at = at
  }

  add (metric: TopicMetric, count: number): void {
    this.#words[this.at + metric.word]! += count
  }

  set (metric: TopicMetric, value: number): void {
    this.#words[this.at + metric.word] = value
  }
}

/** One thread's part of the per-topic metrics in shared memory. Only that thread may use it. */
export class TopicMetrics {
  readonly #words: Float64Array
  readonly #topics = new Map<TopicId, TopicCounts>()
  readonly #free: number[] = []
  /** The index of a dummy slot, which takes the updates of topics that have no slot of their own. It is never read. */
  readonly #rest: number

  constructor (shared: SharedArrayBuffer, thread: number, threads: number) {
    const bytes = shared.byteLength / threads
    this.#words = new Float64Array(shared, thread * bytes, bytes / Float64Array.BYTES_PER_ELEMENT)
    this.#rest = this.#words.length - slotWords
    for (let at = this.#rest - slotWords; at >= 0; at -= slotWords) {
      // Slots may be in use already: a thread that replaces a dead one continues that thread's counts.
      const topicId = idAt(this.#words, at)
      if (topicId === undefined) this.#free.push(at)
      else this.#topics.set(topicId, new TopicCounts(this.#words, at))
    }
  }

  of (topicId: TopicId): TopicCounts {
    let counts = this.#topics.get(topicId)
    if (counts === undefined) {
      const at = this.#free.pop()
      counts = new TopicCounts(this.#words, at ?? this.#rest)
      if (at !== undefined) {
        for (let i = 0; i < idWords; i++) this.#words[at + i] = parseInt(topicId.slice(i * 8, i * 8 + 8), 16)
      }
      this.#topics.set(topicId, counts)
    }
    return counts
  }

  /** Frees the slot of a deleted topic. Later updates for the topic are discarded. */
  forget (topicId: TopicId): void {
    const counts = this.#topics.get(topicId)
    if (counts === undefined) return
    this.#topics.delete(topicId)
    const { at } = counts
    if (at === this.#rest) return
    counts.at = this.#rest
    this.#words.fill(0, at, at + slotWords)
    this.#free.push(at)
  }
}

/** Returns the sums over all threads by topic, each in the order of {@link topicMetricList}. */
export function sumTopicMetrics (shared: SharedArrayBuffer, threads: number): Map<TopicId, number[]> {
  const sums = new Map<TopicId, number[]>()
  for (let thread = 0; thread < threads; thread++) addTopicMetrics(sums, shared, thread, threads)
  return sums
}

/** Adds the metrics of one thread to `sums`, which holds the totals by topic. */
export function addTopicMetrics (
  sums: Map<TopicId, number[]>,
  shared: SharedArrayBuffer,
  thread: number,
  threads: number
): void {
  const words = new Float64Array(shared)
  const threadWords = words.length / threads
  for (let at = thread * threadWords; at < (thread + 1) * threadWords - slotWords; at += slotWords) {
    const topicId = idAt(words, at)
    if (topicId === undefined) continue
    const before = sums.get(topicId)
    sums.set(topicId, declared.map(({ word }, index) => words[at + word]! + (before?.[index] ?? 0)))
  }
}

const idBytes = Buffer.alloc(4 * idWords)

function idAt (words: Float64Array, at: number): TopicId | undefined {
  if (words[at] === 0 && words[at + 1] === 0 && words[at + 2] === 0 && words[at + 3] === 0) return undefined
  for (let i = 0; i < idWords; i++) idBytes.writeUInt32BE(words[at + i]!, 4 * i)
  return idBytes.toString('hex') as TopicId
}
