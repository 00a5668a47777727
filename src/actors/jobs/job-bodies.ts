/** The bodies of jobs: the newest ones from memory, as most jobs are claimed soon after they are put, and all others from the log's files. */
import type { Message } from '../../base/effect.ts'
import { bodyHeadBytes } from '../../pending/body.ts'
import type { PendingStore } from '../../pending/store.ts'
import type { Outbox } from '../../runtime/actor.ts'
import type { PendingReplica } from '../pending/ports.ts'
import type { PendingReads } from '../pending/reads.ts'
import { readBodies, type RowBodies } from '../pending/row-bodies.ts'
import { NewestBodies } from './newest-bodies.ts'

const newestBytesMax = 16 << 20
const pieceBytes = 256 * 1024

/** Told in the order of the rows: with their heads, see pending/body.ts; undefined: it cannot be read now. */
type Read = (bodies: ReadonlyArray<Uint8Array | undefined>) => void
interface Reading extends RowBodies {
  readonly done: Read
}

/** Returns what a job was put with. */
export const jobBytes = (body: Uint8Array | undefined): Uint8Array | undefined => body?.subarray(bodyHeadBytes)

/** Never leaves its actor, so it may hold functions. */
export interface JobBodiesRead extends Message {
  readonly kind: 'job-bodies-read'
  readonly reading: Reading
}

export class JobBodies {
  readonly #replica: PendingReplica
  readonly #reads: PendingReads
  readonly #newest = new NewestBodies(newestBytesMax, pieceBytes)
  readonly #readings = new Set<Reading>()

  constructor (replica: PendingReplica, reads: PendingReads) {
    this.#replica = replica
    this.#reads = reads
  }

  /** A job is new. Borrowed. */
  keep (id: number, body: Uint8Array): void {
    this.#newest.add(id, body)
  }

  /** Undefined: it has to be read. */
  kept (id: number): Uint8Array | undefined {
    return this.#newest.get(id)
  }

  forget (id: number): void {
    this.#newest.remove(id)
  }

  /** Calls `done` once, unless the lead is lost before. */
  read (rows: readonly number[], store: PendingStore, out: Outbox, done: Read): void {
    const reading: Reading = { rows, bodies: [], done }
    this.#readings.add(reading)
    const finished: JobBodiesRead = { kind: 'job-bodies-read', reading }
    out.effect(readBodies(reading, store, this.#replica, this.#reads, finished))
  }

  received ({ reading }: JobBodiesRead): void {
    if (!this.#readings.delete(reading)) return
    reading.done(reading.bodies)
  }

  /** The lead is lost: what is under way is of no use any more. */
  stop (): void {
    this.#readings.clear()
    this.#newest.clear()
  }
}
