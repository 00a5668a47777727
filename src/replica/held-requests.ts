/**
 * Holds requests while a leader is about to be chosen: before the first election of a single voter, and during a
 * leadership transfer. A client that was rejected then would not find another leader yet.
 */
import type { Request } from '../runtime/actor.ts'

/** The longest time for which requests are held during a leadership transfer. A successful election takes far less. */
const handOverMsMax = 1000
/**
 * The longest time for which a group's only voter holds requests before its first election, counted from the first
 * request. It is long because the voter must save its vote to disk, and no other replica could serve the requests.
 */
const firstMsMax = 10_000

export class HeldRequests {
  /**
   * The held requests in arrival order. There is no limit here, because flow control bounds what each sender has in
   * flight.
   */
  #requests: Request[] = []
  /**
   * The time until which requests are held; undefined if they are not. Infinity if the replica has held requests since
   * its start and none has arrived yet.
   */
  #until: number | undefined

  /** @param holds  whether to hold requests from the start, because no other replica can lead */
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

  /** Whether the deadline has passed. */
  isOver (now: number): boolean {
    return this.#until !== undefined && now > this.#until
  }

  add (request: Request, now: number): void {
    if (this.#until === Infinity) this.#until = now + firstMsMax
    this.#requests.push(copied(request))
  }

  /** Stops holding, and returns the held requests for handling. */
  release (): readonly Request[] {
    this.#until = undefined
    return this.#requests.splice(0)
  }
}

/**
 * Returns a deep copy of a message, because its bytes are valid only while it is being received. This is the only extra
 * copy that a held request costs.
 */
function copied<Value> (value: Value): Value {
  if (typeof value !== 'object' || value === null) return value
  if (value instanceof Uint8Array) return new Uint8Array(value) as Value
  if (Array.isArray(value)) return value.map(copied) as Value
  return Object.fromEntries(Object.entries(value).map(([name, field]) => [name, copied(field)])) as Value
}
