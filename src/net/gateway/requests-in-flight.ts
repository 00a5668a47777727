/**
 * The requests that the gateway has sent to actors and that have no response yet.
 *
 * They are kept in flat arrays indexed by slot, so that a request costs no object of its own. The gateway therefore
 * chooses its own correlation ids, unlike actors that send requests through their outbox. An id encodes the slot, how
 * often the slot has been used, and the gateway's incarnation (its restart count). A response can thus be dropped if it
 * comes late, comes twice, or was meant for the gateway before a restart:
 *
 * ```
 *  bit 30          19 18         16 15         0
 *  | use (12 bits)   | incarnation | slot       |      a small integer, for V8 too
 * ```
 */
import type { ActorId } from '../../base/ids.ts'
import type { Reply } from '../../runtime/actor.ts'
import { Mailbox } from '../../runtime/mailbox.ts'

/** Gets the response to a request, or 'undeliverable' when there will be none. */
export interface Requester {
  /** @param part  the number that the requester gave this request */
  handleResponse(part: number, reply: Reply): void
}

const slotBits = 16
const slotsMax = 1 << slotBits
const incarnationBits = 3
const incarnationMask = (1 << incarnationBits) - 1
const useShift = slotBits + incarnationBits
const useMask = (1 << 31 - useShift) - 1
/**
 * A slot is reused only when more than this many are free. Each slot has 4,096 correlation ids, so at least a quarter
 * of a million requests pass before an id repeats.
 */
const restingSlots = 64

export class RequestsInFlight {
  readonly #requesters: Array<Requester | undefined> = []
  readonly #parts: number[] = []
  readonly #targets: ActorId[] = []
  readonly #bytes: number[] = []
  /** Per slot, its reuse count packed with the gateway's restart count. A reply whose id does not match is stale. */
  readonly #uses = new Uint16Array(slotsMax)
  readonly #free = new Mailbox<number>(slotsMax, restingSlots * 2)
  readonly #incarnation: number
  readonly #settled: (target: ActorId, bytes: number) => void

  /**
   * @param incarnation the gateway's restart count; its low three bits reveal responses meant for an earlier instance
   * @param settled called when a request has ended, so that its bytes no longer count against the target's limit
   */
  constructor (incarnation: number, settled: (target: ActorId, bytes: number) => void) {
    this.#incarnation = incarnation & incarnationMask
    this.#settled = settled
  }

  /** How many more requests can be added now. */
  get capacity (): number {
    return slotsMax - this.#requesters.length + this.#free.count
  }

  /**
   * Adds a request and returns its correlation id, which is never 0.
   * @param bytes how much the request counts against the target actor's limit on bytes in flight
   */
  add (requester: Requester, part: number, target: ActorId, bytes: number): number {
    const rested = this.#free.count > restingSlots || this.#requesters.length === slotsMax
    const slot = rested ? this.#free.shift()! : this.#requesters.push(undefined) - 1
    this.#requesters[slot] = requester
    this.#parts[slot] = part
    this.#targets[slot] = target
    this.#bytes[slot] = bytes
    // The slot's use counter skips 0 when it wraps around, so that no correlation id is 0.
    const use = ((this.#uses[slot]! >>> incarnationBits) + 1 & useMask) || 1
    this.#uses[slot] = use << incarnationBits | this.#incarnation
    return this.#uses[slot]! << slotBits | slot
  }

  /** Hands a response to its requester, or drops it if the request is no longer in flight. */
  respond (reply: Reply): void {
    const slot = reply.correlation & (slotsMax - 1)
    if (this.#uses[slot] !== reply.correlation >>> slotBits) return
    const requester = this.#requesters[slot]
    if (requester === undefined) return
    const part = this.#parts[slot]!
    this.#close(slot)
    requester.handleResponse(part, reply)
  }

  /** Stops tracking a request, so that its response is dropped if it still arrives. */
  forget (correlation: number): void {
    const slot = correlation & (slotsMax - 1)
    if (this.#uses[slot] === correlation >>> slotBits && this.#requesters[slot] !== undefined) this.#close(slot)
  }

  #close (slot: number): void {
    this.#requesters[slot] = undefined
    this.#free.push(slot)
    this.#settled(this.#targets[slot]!, this.#bytes[slot]!)
  }
}
