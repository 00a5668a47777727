/**
 * Queues requests while a leader is about to be chosen: during a leadership transfer, or until a group's only voter has
 * elected itself. Rejecting them would not help, because clients could not find another leader yet.
 */
import { isUint8Array } from '../../base/host/realms.ts'
import type { Request } from '../../runtime/actor.ts'

/** How long requests may be held back during a leadership transfer. A successful election is much quicker. */
const handOverMsMax = 1000
/**
 * A Raft group's only voter queues requests until it has elected itself, for at most this long after the first request.
 * The limit is generous because the vote must be saved to disk, and no other replica could serve the requests.
 */
const firstMsMax = 10_000

export class HeldRequests {
  /** The waiting requests, oldest first. No limit is needed, because flow control caps each sender's requests. */
  #requests: Request[] = []
  /**
   * The deadline until which requests are queued to wait for a leader, or undefined if they are not being queued.
   * Before a sole voter's first election it is Infinity, until the first request starts the countdown.
   */
  #until: number | undefined

  /** @param holds  whether to queue requests until the first election, because no other replica can become leader */
  constructor (holds: boolean) {
    if (holds) this.#until = Infinity
  }

  /** Whether new requests must be queued, because a leader is about to be chosen. */
  get holds (): boolean {
    return this.#until !== undefined
  }

  get count (): number {
    return this.#requests.length
  }

  /** Starts holding requests. A repeated call does not extend the deadline. */
  begin (now: number): void {
    this.#until ??= now + handOverMsMax
  }

  isOver (now: number): boolean {
    return this.#until !== undefined && now > this.#until
  }

  add (request: Request, now: number): void {
    if (this.#until === Infinity) this.#until = now + firstMsMax
    this.#requests.push(copied(request))
  }

  /** Stops queueing requests, and returns the queued ones for the caller to handle. */
  release (): readonly Request[] {
    this.#until = undefined
    return this.#requests.splice(0)
  }
}

/**
 * Returns a deep copy of a message, because its bytes are valid only while it is being received. This is the only extra
 * copy that a held request costs.
 */
export function copied<Value> (value: Value): Value {
  if (typeof value !== 'object' || value === null) return value
  if (isUint8Array(value)) return new Uint8Array(value) as Value
  if (Array.isArray(value)) return value.map(copied) as Value
  return Object.fromEntries(Object.entries(value).map(([name, field]) => [name, copied(field)])) as Value
}
