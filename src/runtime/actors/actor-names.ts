/** Assigns actor ids. A name keeps its id, so that a restarted or moved actor keeps its address. */
import type { ActorId } from '../../base/ids.ts'

export class ActorNames {
  readonly #ids = new Map<string, ActorId>()
  readonly #max: number
  /** The names of removed actors, oldest first. Their ids are reused only when no fresh id is left. */
  readonly #retired = new Set<string>()
  #next: number

  /** @param first  the first id to assign; lower ids belong to the threads' network actors */
  constructor ({ first, max }: { first: number, max: number }) {
    this.#next = first
    this.#max = max
  }

  find (name: string): ActorId | undefined {
    return this.#ids.get(name)
  }

  /** @throws when all ids are in use */
  idOf (name: string): ActorId {
    const known = this.#ids.get(name)
    if (known !== undefined) {
      this.#retired.delete(name)
      return known
    }
    const id = this.#next < this.#max ? this.#next++ as ActorId : this.#takeRetired()
    this.#ids.set(name, id)
    return id
  }

  retire (name: string): void {
    if (this.#ids.has(name)) this.#retired.add(name)
  }

  #takeRetired (): ActorId {
    const oldest = this.#retired.values().next().value
    if (oldest === undefined) throw new Error(`no actor id is left: ${this.#max} are in use`)
    const id = this.#ids.get(oldest)!
    this.#retired.delete(oldest)
    this.#ids.delete(oldest)
    return id
  }
}
