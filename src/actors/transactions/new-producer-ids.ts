/** Producer ids that nobody had before, from the controller. One is at hand whenever that can be reached: a transaction that ends may need it at once. */
import { ErrorCode } from '../../base/domain/error-code.ts'
import type { ActorId } from '../../base/domain/ids.ts'
import type { Outbox, Reply } from '../../runtime/actor.ts'
import type { AllocateProducerId, ProducerIdAllocated } from '../controller/messages.ts'

const replyTimeoutMs = 5000

export class NewProducerIds {
  readonly #controller: ActorId
  readonly #ids: number[] = []
  /** Questions under way. */
  readonly #inFlight = new Set<number>()
  /** Transactional ids that wait for one, in order. */
  readonly #waiting = new Set<string>()

  constructor (controller: ActorId) {
    this.#controller = controller
  }

  /** @returns undefined: there is none yet, and {@link onReply} will name this transactional id */
  take (transactionalId: string, out: Outbox): number | undefined {
    const producerId = this.#ids.pop()
    if (producerId === undefined) this.#waiting.add(transactionalId)
    this.fill(out)
    return producerId
  }

  /** Asks for those that are wanted, and for one more. */
  fill (out: Outbox): void {
    while (this.#ids.length + this.#inFlight.size <= this.#waiting.size) {
      this.#inFlight.add(
        out.ask<AllocateProducerId>(this.#controller, { kind: 'allocate-producer-id' }, replyTimeoutMs)
      )
    }
  }

  /** @returns who goes on now, with an id or without; undefined: it was no answer to one of its questions */
  onReply (reply: Reply, out: Outbox): { readonly isThere: boolean, readonly waited: readonly string[] } | undefined {
    if (!this.#inFlight.delete(reply.correlation)) return undefined
    const { errorCode, producerId } = reply.kind === 'producer-id-allocated'
      ? reply as ProducerIdAllocated
      : { errorCode: -1, producerId: -1 }
    const isThere = errorCode === ErrorCode.NONE
    // Some clients take 0 for none.
    if (isThere && producerId > 0) this.#ids.push(producerId)
    const waited = [...this.#waiting.values().take(isThere ? this.#ids.length : Infinity)]
    for (const id of waited) this.#waiting.delete(id)
    if (isThere) this.fill(out)
    return { isThere, waited }
  }
}
