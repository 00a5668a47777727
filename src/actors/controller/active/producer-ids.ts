/**
 * Allocates producer ids from blocks. A block is made durable before its first id is used, so most allocations need no
 * disk write. A new active controller skips whatever is left of the blocks that its predecessors reserved.
 */
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import type { Outbox } from '../../../runtime/actor.ts'
import type { Respond } from '../replies.ts'
import type { MetadataState } from '../metadata/state.ts'

const blockSize = 1000
/** The maximum number of requests that may wait while a new block of producer ids is being reserved. */
const waitersMax = 10_000

/** Durably reserves the ids below `end`, and tells `done` whether that succeeded. */
export type ReserveIds = (end: number, done: (reserved: boolean, out: Outbox) => void, out: Outbox) => void

export class ProducerIds {
  readonly #reserve: ReserveIds
  readonly #state: MetadataState
  #next = 0
  #end = 0
  #waiting: Respond[] = []

  constructor (state: MetadataState, reserve: ReserveIds) {
    this.#state = state
    this.#reserve = reserve
  }

  /** @param count  the size of a block that a broker wants for itself, or undefined for a single id */
  allocate (count: number | undefined, respond: Respond, out: Outbox): void {
    if (count !== undefined) return this.#giveBlock(count, respond, out)
    if (this.#waiting.length >= waitersMax) {
      reject(respond, out)
      return
    }
    this.#waiting.push(respond)
    // If earlier requests are waiting, a new block of ids is already being reserved, and this one waits for it too.
    if (this.#waiting.length === 1) this.#give(out)
  }

  #giveBlock (count: number, respond: Respond, out: Outbox): void {
    const producerId = this.#state.producerIdEnd
    this.#reserve(producerId + count, (reserved, out) => {
      if (reserved) respond({ kind: 'producer-id-allocated', errorCode: ErrorCode.NONE, producerId }, out)
      else reject(respond, out)
    }, out)
  }

  #give (out: Outbox): void {
    // Partitions tell by a producer's id whether it is old enough to have written to a deleted topic. So after a topic
    // deletion, skip the ids that were reserved before it, or new producers would be mistaken for old ones.
    if (this.#next < this.#state.producerIdEndAtDeletion) this.#next = this.#end
    const count = Math.min(this.#waiting.length, this.#end - this.#next)
    for (const respond of this.#waiting.splice(0, count)) {
      respond({ kind: 'producer-id-allocated', errorCode: ErrorCode.NONE, producerId: this.#next++ }, out)
    }
    if (this.#waiting.length === 0) return
    const start = this.#state.producerIdEnd
    const end = start + blockSize
    this.#reserve(end, (reserved, out) => {
      if (reserved) {
        this.#next = start
        this.#end = end
        this.#give(out)
      } else {
        for (const respond of this.#waiting.splice(0)) reject(respond, out)
      }
    }, out)
  }
}

function reject (respond: Respond, out: Outbox): void {
  respond({ kind: 'producer-id-allocated', errorCode: ErrorCode.COORDINATOR_NOT_AVAILABLE, producerId: -1 }, out)
}
