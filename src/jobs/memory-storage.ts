/** Stores jobs in the memory of one process. */
import { type Clock, systemClock } from '../base/clock.ts'
import type { Size } from '../client/arguments.ts'
import { RingMQError } from '../client/errors/error.ts'
import { checkedBytes, checkOptions } from './arguments.ts'
import { Heap, isBefore } from '../base/collections/heap.ts'
import {
  isPostponed,
  type JobCounts,
  type JobKey,
  type JobState,
  type JobStorage,
  type NewJob,
  type Outcome,
  type SeenJob,
  type StoredJob,
  sweepJobsMax
} from './storage.ts'

/** Options of `new MemoryStorage()`. */
export interface MemoryStorageOptions {
  /**
   * The memory limit for bodies and per-job overhead; 256 MiB by default. Further jobs are rejected with `QUEUE_FULL`.
   */
  readonly bytesMax?: Size | undefined
  /** A clock for tests that control time; the system clock by default. */
  readonly clock?: Clock | undefined
}

/** A stored job. It is in exactly one heap of its topic, the one for its state. */
interface Row {
  readonly id: number
  readonly topic: Topic
  readonly body: Buffer
  readonly ttrMs: number
  readonly uniqueId: string | undefined
  priority: number
  attempts: number
  crashes: number
  /** The token of the reservation, or undefined in every other state. */
  token: string | undefined
  state: JobState
  /**
   * The heap's sort key: the priority of a ready job, the deadline of a delayed or reserved job, 0 for a buried job.
   */
  rank: number
  place: number
}

interface Topic {
  readonly name: string
  readonly heaps: Readonly<Record<JobState, Heap<Row>>>
  readonly byUniqueId: Map<string, Row>
}

const defaultBytesMax = 256 * 1024 ** 2
/** The memory of a job without its body, measured and rounded up. */
const rowBytes = 300
const uniqueIdBytes = 100

/**
 * Stores jobs in the memory of this process. It is the fastest storage, but its jobs are lost when the process exits.
 */
export class MemoryStorage implements JobStorage {
  readonly isShared = false
  readonly #rows = new Map<number, Row>()
  readonly #topics = new Map<string, Topic>()
  readonly #bytesMax: number
  readonly #clock: Clock
  #bytes = 0
  #lastId = 0

  /** @throws RingMQError  INVALID_ARGUMENT */
  constructor (options: MemoryStorageOptions = {}) {
    checkOptions(options, ['bytesMax', 'clock'])
    const { bytesMax = defaultBytesMax, clock = systemClock } = options
    this.#bytesMax = checkedBytes(bytesMax)
    this.#clock = clock
  }

  async open (): Promise<void> {}
  async close (): Promise<void> {}

  async put (jobs: readonly NewJob[]): Promise<number[]> {
    const bytes = jobs.reduce((sum, job) => sum + bytesOf(job), 0)
    if (this.#bytes + bytes > this.#bytesMax) {
      throw new RingMQError('QUEUE_FULL', `the jobs in memory have reached their limit of ${this.#bytesMax} bytes`, {
        canRetry: true
      })
    }
    return jobs.map(({ topic: name, body, priority, delayMs, ttrMs, uniqueId }) => {
      const topic = this.#topic(name)
      const known = uniqueId === undefined ? undefined : topic.byUniqueId.get(uniqueId)
      if (known !== undefined) return known.id
      const row: Row = {
        id: ++this.#lastId,
        topic,
        body: Buffer.from(body),
        ttrMs,
        uniqueId,
        priority,
        attempts: 0,
        crashes: 0,
        token: undefined,
        state: 'ready',
        rank: 0,
        place: 0
      }
      this.#rows.set(row.id, row)
      this.#bytes += bytesOf(row)
      if (uniqueId !== undefined) topic.byUniqueId.set(uniqueId, row)
      this.#enter(row, delayMs > 0 ? 'delayed' : 'ready', delayMs)
      return row.id
    })
  }

  async claim (topics: readonly string[], count: number, token: string): Promise<StoredJob[]> {
    const claimed: StoredJob[] = []
    while (claimed.length < count) {
      let best: Row | undefined
      for (const name of topics) {
        const first = this.#topics.get(name)?.heaps.ready.first
        if (first !== undefined && (best === undefined || isBefore(first, best))) best = first
      }
      if (best === undefined) break
      best.attempts++
      this.#move(best, 'reserved', best.ttrMs, token)
      claimed.push(stored(best))
    }
    return claimed
  }

  async finish ({ id }: JobKey, token: string | undefined, outcome: Outcome): Promise<boolean> {
    const row = this.#rows.get(id)
    if (row === undefined || !this.#isHeldBy(row, token)) return false
    if (outcome.to === 'deleted') {
      this.#leave(row)
      this.#rows.delete(id)
      this.#bytes -= bytesOf(row)
      if (row.uniqueId !== undefined) row.topic.byUniqueId.delete(row.uniqueId)
      if (Object.values(row.topic.heaps).every(heap => heap.count === 0)) this.#topics.delete(row.topic.name)
      return true
    }
    const delayMs = outcome.to === 'ready' ? outcome.delayMs : 0
    if (row.state === 'buried') row.attempts = row.crashes = 0
    if (isPostponed(token, outcome)) row.attempts--
    this.#leave(row)
    row.priority = outcome.priority ?? row.priority
    this.#enter(row, delayMs > 0 ? 'delayed' : outcome.to, delayMs)
    return true
  }

  async extend ({ id }: JobKey, token: string): Promise<boolean> {
    const row = this.#rows.get(id)
    if (row === undefined || !this.#isHeldBy(row, token)) return false
    this.#move(row, 'reserved', row.ttrMs, token)
    return true
  }

  async sweep (topics: readonly string[]): Promise<number> {
    const now = this.#clock.monotonicMs()
    const heaps = topics.flatMap(name => {
      const topic = this.#topics.get(name)
      return topic === undefined ? [] : [topic.heaps.delayed, topic.heaps.reserved]
    })
    let left = sweepJobsMax
    for (const heap of heaps) {
      for (let { first } = heap; first !== undefined && first.rank <= now && left > 0; { first } = heap, left--) {
        if (first.state === 'reserved') first.crashes++
        this.#move(first, 'ready')
      }
    }
    return Math.max(0, heaps.reduce((next, { first }) => Math.min(next, first?.rank ?? Infinity), Infinity) - now)
  }

  async find (id: number): Promise<SeenJob | undefined> {
    const row = this.#rows.get(id)
    return row === undefined ? undefined : this.#seen(row)
  }

  async first (name: string, state: JobState, count: number): Promise<SeenJob[]> {
    return this.#topics.get(name)?.heaps[state].inOrder().take(count).map(row => this.#seen(row)).toArray() ?? []
  }

  async counts (name?: string): Promise<Map<string, JobCounts>> {
    const topics = name === undefined
      ? [...this.#topics.values()]
      : [this.#topics.get(name)].filter(topic => topic !== undefined)
    return new Map(
      topics.map((
        { name, heaps: { delayed, ready, reserved, buried } }
      ) => [name, { delayed: delayed.count, ready: ready.count, reserved: reserved.count, buried: buried.count }])
    )
  }

  #topic (name: string): Topic {
    let topic = this.#topics.get(name)
    if (topic === undefined) {
      this.#topics.set(
        name,
        topic = {
          name,
          heaps: { delayed: new Heap(), ready: new Heap(), reserved: new Heap(), buried: new Heap() },
          byUniqueId: new Map()
        }
      )
    }
    return topic
  }

  #isHeldBy (row: Row, token: string | undefined): boolean {
    return row.token === token && (token === undefined || row.rank > this.#clock.monotonicMs())
  }

  #move (row: Row, state: JobState, waitMs = 0, token?: string): void {
    this.#leave(row)
    this.#enter(row, state, waitMs, token)
  }

  #leave (row: Row): void {
    row.topic.heaps[row.state].remove(row)
  }

  /** The only place that changes a job's state. */
  #enter (row: Row, state: JobState, waitMs: number, token?: string): void {
    row.state = state
    row.token = token
    row.rank = state === 'ready' ? row.priority : state === 'buried' ? 0 : this.#clock.monotonicMs() + waitMs
    row.topic.heaps[state].add(row)
  }

  #seen (row: Row): SeenJob {
    const isTimed = row.state === 'delayed' || row.state === 'reserved'
    return {
      ...stored(row),
      state: row.state,
      remainingMs: isTimed ? Math.max(0, row.rank - this.#clock.monotonicMs()) : 0
    }
  }
}

const bytesOf = ({ body, uniqueId }: Pick<NewJob, 'body' | 'uniqueId'>): number =>
  rowBytes + body.length + (uniqueId === undefined ? 0 : uniqueIdBytes + uniqueId.length)

const stored = ({ id, topic, body, priority, ttrMs, attempts, crashes }: Row): StoredJob => ({
  id,
  topic: topic.name,
  body: Buffer.from(body),
  priority,
  ttrMs,
  attempts,
  crashes
})
