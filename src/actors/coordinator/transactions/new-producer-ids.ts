/**
 * Obtains unused producer ids from the controller, and keeps a spare one while the controller is reachable. A producer
 * whose epoch (its id's version number) has reached the maximum needs a new id as soon as its transaction ends.
 */
import { assert } from '../../../base/assert.ts'
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import type { ActorId } from '../../../base/ids.ts'
import type { Outbox, Reply } from '../../../runtime/actor.ts'
import type { AllocateProducerId, ProducerIdAllocated } from '../../controller/messages.ts'

const replyTimeoutMs = 5000

export class NewProducerIds {
  readonly #controller: ActorId
  readonly #ids: number[] = []
  /** The correlation ids of the requests to the controller that have no reply yet. */
  readonly #inFlight = new Set<number>()
  /** The transactional ids that wait for a producer id, oldest first. */
  readonly #waiting = new Set<string>()

  constructor (controller: ActorId) {
    this.#controller = controller
  }

  /**
   * Returns an unused producer id, or undefined if none is available yet. In that case a later call of {@link onReply}
   * returns this transactional id, so that the caller can try again.
   */
  take (transactionalId: string, out: Outbox): number | undefined {
    const producerId = this.#ids.pop()
    if (producerId === undefined) this.#waiting.add(transactionalId)
    this.fill(out)
    return producerId
  }

  /** Requests a producer id for each waiting transactional id, and one spare. */
  fill (out: Outbox): void {
    while (this.#ids.length + this.#inFlight.size <= this.#waiting.size) {
      this.#inFlight.add(
        out.ask<AllocateProducerId>(this.#controller, { kind: 'allocate-producer-id' }, replyTimeoutMs)
      )
    }
  }

  /**
   * @returns the transactional ids that stop waiting, and whether the allocation succeeded; undefined if the reply
   *   belongs to another request
   */
  onReply (
    reply: Reply,
    out: Outbox
  ): { readonly isAllocated: boolean, readonly waited: readonly string[] } | undefined {
    if (!this.#inFlight.delete(reply.correlation)) return undefined
    const { errorCode, producerId } = reply.kind === 'producer-id-allocated'
      ? reply as ProducerIdAllocated
      : { errorCode: -1, producerId: -1 }
    const isAllocated = errorCode === ErrorCode.NONE
    // Some clients treat producer id 0 as none.
    if (isAllocated && producerId > 0) this.#ids.push(producerId)
    const waited = [...this.#waiting.values().take(isAllocated ? this.#ids.length : Infinity)]
    for (const id of waited) this.#waiting.delete(id)
    if (isAllocated) this.fill(out)
    return { isAllocated, waited }
  }

  isAwaitedBy (transactionalId: string): boolean {
    return this.#waiting.has(transactionalId)
  }

  checkInvariants (): void {
    const { size } = this.#waiting
    assert(size === 0 || this.#ids.length + this.#inFlight.size > size, 'each waiting id is due to get a producer id')
  }
}
