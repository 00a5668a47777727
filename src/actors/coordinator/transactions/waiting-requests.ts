/**
 * Queues the requests of producers that cannot be served yet, and rejects those that wait too long. A request waits
 * behind an operation on its transactional id, or is held until markers have been written or a producer id arrives.
 */
import { assert } from '../../../base/assert.ts'
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import type { BusyKeys } from '../../../replication/replica/busy-keys.ts'
import type { Outbox } from '../../../runtime/actor.ts'
import { Deadline, type Deadlines } from '../../../runtime/deadlines.ts'
import type { ProducerRequest } from './connection-fence.ts'
import { redirect, reject } from './replies.ts'
import type { TransactionEntry } from './transaction-entry.ts'

export interface HeldRequest<Request extends ProducerRequest = ProducerRequest> {
  readonly request: Request
  /** The time until which the request may wait. */
  readonly dueMs: number
  /** The timeout that rejects the request if it waits too long. It is set when the request is queued. */
  deadline?: Deadline<Outbox>
}

export class WaitingRequests {
  readonly #busy: BusyKeys<TransactionEntry, HeldRequest>
  readonly #deadlines: Deadlines<Outbox>
  /**
   * The requests that block their transactional id while they wait for a new producer id, or for the partitions to
   * record a commit or abort, by that id.
   */
  readonly #held = new Map<string, HeldRequest>()

  constructor (busy: BusyKeys<TransactionEntry, HeldRequest>, deadlines: Deadlines<Outbox>) {
    this.#busy = busy
    this.#deadlines = deadlines
  }

  /** @param errorCode  the error with which the request is rejected if it waits too long */
  wait (held: HeldRequest, errorCode: number, out: Outbox, isFirst = false): void {
    const { request, dueMs } = held
    if (this.#busy.isFull) return reject(request, ErrorCode.COORDINATOR_NOT_AVAILABLE, out)
    held.deadline = new Deadline<Outbox>(request.transactionalId, out => this.#giveUp(held, errorCode, out))
    this.#deadlines.set(held.deadline, dueMs)
    this.#busy.wait(request.transactionalId, held, isFirst)
  }

  /** Makes this request and all others for its transactional id wait for {@link release}. It then runs first. */
  hold (held: HeldRequest, errorCode: number, out: Outbox, now: number): void {
    const { transactionalId: id } = held.request
    if (this.#busy.isFull) return reject(held.request, ErrorCode.COORDINATOR_NOT_AVAILABLE, out)
    this.#busy.pause(id, now)
    this.#held.set(id, held)
    this.wait(held, errorCode, out, true)
  }

  release (id: string): void {
    if (this.#held.delete(id)) this.#busy.resume(id)
  }

  /** Rejects the request that is held for this transactional id, if there is one. */
  rejectHeld (id: string, errorCode: number, out: Outbox): void {
    const held = this.#held.get(id)
    if (held !== undefined) this.#giveUp(held, errorCode, out)
  }

  /** Removes and returns the id's oldest request, unless it must keep waiting. See {@link BusyKeys.take}. */
  take (id: string, canOverlap: (held: HeldRequest) => boolean): HeldRequest | undefined {
    const held = this.#busy.take(id, canOverlap)
    if (held !== undefined) this.#deadlines.clear(held.deadline!)
    return held
  }

  deposed (out: Outbox): void {
    for (const { request } of this.#busy.waiting()) redirect(request, out)
  }

  isHolding (id: string): boolean {
    return this.#held.has(id)
  }

  /** @param willRelease  whether an event is outstanding that releases the id */
  checkInvariants (willRelease: (id: string) => boolean): void {
    const waiting = new Set(this.#busy.waiting())
    for (const { request, dueMs, deadline } of waiting) {
      assert(this.#busy.isBusy(request.transactionalId), 'a request waits only while its id is busy')
      assert(deadline?.dueMs === dueMs, 'a waiting request has a deadline')
    }
    for (const [id, held] of this.#held) {
      assert(waiting.has(held) && willRelease(id), 'a held request waits for markers or for a producer id')
    }
  }

  #giveUp (held: HeldRequest, errorCode: number, out: Outbox): void {
    const { transactionalId: id } = held.request
    this.#deadlines.clear(held.deadline!)
    this.#busy.forget(id, held)
    reject(held.request, errorCode, out)
    if (this.#held.get(id) === held) this.release(id)
  }
}
