/** Requests that have no answer yet. */
import { NumberMap } from '../../base/collections/number-map.ts'
import type { Request } from '../../runtime/actor.ts'

export class OpenRequests<R extends Request> {
  readonly #requests = new NumberMap<R>()

  get size (): number {
    return this.#requests.size
  }
  get all (): R[] {
    return this.#requests.values()
  }

  add (request: R): void {
    this.#requests.set(keyOf(request), request)
  }

  /** It is being answered. @returns false: it was before */
  delete (request: R): boolean {
    return this.#requests.delete(keyOf(request))
  }

  /** Returns all of them: they are being answered. */
  takeAll (): R[] {
    const requests = this.all
    this.#requests.clear()
    return requests
  }
}

const keyOf = ({ replyTo, correlation }: Request): number => replyTo * 2 ** 32 + correlation
