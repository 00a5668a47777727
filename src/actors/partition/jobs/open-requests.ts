/** The requests that have no response yet. */
import { NumberMap } from '../../../base/collections/number-map.ts'
import type { Request } from '../../../runtime/actor.ts'

export class OpenRequests<R extends Request> {
  readonly #requests = new NumberMap<R>()

  get size (): number {
    return this.#requests.size
  }
  get all (): R[] {
    return this.#requests.values()
  }

  has (request: R): boolean {
    return this.#requests.get(keyOf(request)) !== undefined
  }

  add (request: R): void {
    this.#requests.set(keyOf(request), request)
  }

  /** Removes a request that is about to get its response. Returns false if it already got one. */
  delete (request: R): boolean {
    return this.#requests.delete(keyOf(request))
  }

  /** Removes and returns all requests. The caller must respond to them. */
  takeAll (): R[] {
    const requests = this.all
    this.#requests.clear()
    return requests
  }
}

const keyOf = ({ replyTo, correlation }: Request): number => replyTo * 2 ** 32 + correlation
