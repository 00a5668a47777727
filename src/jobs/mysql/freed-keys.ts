/** Tracks which idempotency keys the outcomes in flight may free, so that other puts need not wait for them. */
import { BoundedMap } from '../../base/collections/bounded.ts'
import { reservedKeysMax } from '../storage/bounds.ts'
import type { NewJob } from '../storage/storage.ts'
import type { Row } from './connection.ts'

export class FreedKeys {
  readonly reserved: Map<number, string> = new BoundedMap(reservedKeysMax)
  /** The number of outcomes in flight by key. Those under `undefined` may free any key. */
  readonly #outcomes = new Map<string | undefined, number>()

  /** Notes the key of a claimed job, unless its end can end others too, as in a flow or with a debounce id. */
  note ({ id, kind, debounce_key: debounceKey, unique_id: key }: Row): void {
    if ((kind ?? 'kept') === 'kept' && !debounceKey) this.reserved.set(Number(id), String(key ?? ''))
  }

  async during<T> (id: number, outcome: Promise<T>): Promise<T> {
    const key = this.reserved.get(id)
    this.#outcomes.set(key, (this.#outcomes.get(key) ?? 0) + 1)
    try {
      return await outcome
    } finally {
      const left = this.#outcomes.get(key)! - 1
      if (left === 0) this.#outcomes.delete(key)
      else this.#outcomes.set(key, left)
      this.reserved.delete(id)
    }
  }

  /** Whether an outcome in flight may change the result of this put. */
  affects ({ uniqueId, debounceId }: NewJob): boolean {
    return debounceId !== undefined ||
      (uniqueId !== undefined && (this.#outcomes.has(undefined) || this.#outcomes.has(uniqueId.toWellFormed())))
  }
}
