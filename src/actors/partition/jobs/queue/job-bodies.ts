/**
 * Provides the bodies of jobs. The newest ones come from memory, because most jobs are claimed soon after they are put.
 * All others are read from the log's files. Every body stays intact unless its receiver releases it.
 */
import type { Message } from '../../../../base/effect.ts'
import { bodyHeadBytes } from '../../../../storage/pending/body.ts'
import type { PendingStore } from '../../../../storage/pending/store.ts'
import type { Outbox } from '../../../../runtime/actor.ts'
import { BufferPool } from '../../buffer-pool.ts'
import type { PendingReplica } from '../../pending/io.ts'
import type { QueueTime } from '../../pending/queue-time.ts'
import type { PendingReads } from '../../pending/reads.ts'
import { readBodies, type SlotBodies } from '../../pending/slot-bodies.ts'
import { NewestBodies } from './newest-bodies.ts'

const newestBytesMax = 16 << 20
const pieceBytes = 256 * 1024

/** Receives the stored bodies in request order, with headers (see pending/body.ts), or undefined if unreadable. */
type Read = (bodies: ReadonlyArray<Uint8Array | undefined>) => void
interface Reading extends SlotBodies {
  readonly done: Read
}

/** Returns the job's payload: the stored body without its header. */
export const jobBytes = (body: Uint8Array | undefined): Uint8Array | undefined => body?.subarray(bodyHeadBytes)

/** Reports that job bodies were read from the log. The message never leaves its actor, so it may hold functions. */
export interface JobBodiesRead extends Message {
  readonly kind: 'job-bodies-read'
  readonly reading: Reading
}

export class JobBodies {
  readonly #replica: PendingReplica
  readonly #reads: PendingReads
  readonly #time: QueueTime
  readonly #isMemoryShort: () => boolean
  readonly #pool = new BufferPool()
  readonly #newest: NewestBodies
  readonly #readings = new Set<Reading>()

  constructor (replica: PendingReplica, reads: PendingReads, time: QueueTime, isMemoryShort = () => false) {
    this.#newest = new NewestBodies(newestBytesMax, pieceBytes, isMemoryShort, this.#pool)
    this.#time = time
    this.#isMemoryShort = isMemoryShort
    this.#replica = replica
    this.#reads = reads
  }

  /** Caches a copy of a new job's body, so the caller may reuse the memory of `body`. */
  keep (id: number, body: Uint8Array, createdMs: number): void {
    this.#preparePool()
    this.#newest.add(id, body, createdMs)
  }

  /** Returns the cached body, or undefined if it must be read from the log. */
  kept (id: number): Uint8Array | undefined {
    return this.#newest.get(id)
  }

  /** Returns when a job was put whose body is cached. */
  putMsOf (id: number): number {
    return this.#newest.createdMsOf(id)
  }

  forget (id: number): void {
    this.#preparePool()
    this.#newest.remove(id)
  }

  /** Allows the memory of a body from {@link kept} or {@link read} to be reused after this turn. Call it only once. */
  release (body: Uint8Array): void {
    this.#preparePool()
    this.#pool.give(body)
  }

  #preparePool (): void {
    this.#pool.beginTurn(this.#time.now)
    if (this.#isMemoryShort()) this.shrink()
  }

  /** Drops the buffers that are kept for reuse. */
  shrink (): void {
    this.#pool.clear()
  }

  /** Reads the jobs' bodies from the log and calls `done` once, unless this replica loses leadership first. */
  read (slots: readonly number[], store: PendingStore, out: Outbox, done: Read): void {
    const reading: Reading = { slots, bodies: [], done }
    this.#readings.add(reading)
    const finished: JobBodiesRead = { kind: 'job-bodies-read', reading }
    this.#preparePool()
    out.effect(readBodies(reading, store, this.#replica, this.#reads, finished, this.#pool))
  }

  received ({ reading }: JobBodiesRead): void {
    if (!this.#readings.delete(reading)) return
    reading.done(reading.bodies)
  }

  /** Discards the cache and the reads in flight after the loss of leadership. */
  stop (): void {
    this.#readings.clear()
    this.#newest.clear()
    this.shrink()
  }

  checkInvariants (): void {
    this.#newest.checkInvariants()
    this.#pool.checkInvariants()
  }
}
