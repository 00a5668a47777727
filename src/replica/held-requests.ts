/**
 * Holds requests while a leader is about to be chosen: before the first election of a single voter, and during a
 * leadership transfer. A client that was rejected then would not find another leader yet.
 */
import type { Request } from '../runtime/actor.ts'

/** The longest hold during a transfer. It is many times the duration of a successful election. */
const handOverMsMax = 1000
/**
 * The longest hold for a single voter, counted from the first request. The voter must first save its vote, and no other
 * replica could lead.
 */
const firstMsMax = 10_000

export class HeldRequests {
  /** The held requests in arrival order. The senders' credit bounds how many can arrive in so short a time. */
  #requests: Request[] = []
  /** The deadline of the hold. Infinity if the hold began at the start and no request has arrived yet. */
  #until: number | undefined

  /** @param holds  whether to hold requests from the start, because no other replica can lead */
  constructor (holds: boolean) {
    if (holds) this.#until = Infinity
  }

  /** Whether requests must be held now. */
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
 * Returns a deep copy of a message, because its bytes are borrowed. This is the only extra copy that a held request
 * costs.
 */
function copied<Value> (value: Value): Value {
  if (typeof value !== 'object' || value === null) return value
  if (value instanceof Uint8Array) return new Uint8Array(value) as Value
  if (Array.isArray(value)) return value.map(copied) as Value
  return Object.fromEntries(Object.entries(value).map(([name, field]) => [name, copied(field)])) as Value
}
