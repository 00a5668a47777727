/** The columns that are empty for most pending messages. They are outside the heap, and take no memory while unused. */
import { assert } from '../../base/assert.ts'
import { PagedNumbers } from '../../base/collections/paged-numbers.ts'
import { IdempotencyKeys } from './idempotency-keys.ts'

export interface Rare {
  idempotencyKey: string
  priority: number
  attempts: number
  token: number
}

/** Messages that await their producer's commit have their own index, out of reach of cancel, release and replace. */
export const KeyIndex = { delayed: 0, half: 1 } as const
export type KeyIndex = typeof KeyIndex[keyof typeof KeyIndex]

/** A key that is in neither index gets a scope of its own, so that many equal ones form no long chain. */
const unlisted = (row: number): number => 2 + row
/** Every partition may have keys, so its index begins smaller than that of the job queue. */
const tableBits = 4

export class MessageColumns {
  readonly keys = new IdempotencyKeys(tableBits)
  readonly priorities = new PagedNumbers()
  readonly #attempts = new PagedNumbers()
  readonly #tokens = new PagedNumbers()

  get (row: number): Rare {
    return {
      idempotencyKey: this.keys.of(row),
      priority: this.priorities.get(row),
      attempts: this.#attempts.get(row),
      token: this.#tokens.get(row)
    }
  }

  /**
   * If two messages share a key, the one that entered the index last wins, because replaying the log on top of a
   * snapshot can bring them in any order.
   * @param index  where the given key is to be found, if anywhere
   */
  change (row: number, { idempotencyKey: key = '', priority, attempts, token }: Partial<Rare>, index?: KeyIndex): void {
    if (priority !== undefined) this.priorities.set(row, priority)
    if (attempts !== undefined) this.#attempts.set(row, attempts)
    if (token !== undefined) this.#tokens.set(row, token)
    if (key === '') return
    const owner = index === undefined ? -1 : this.keys.find(index, key)
    if (owner === row) return
    if (owner !== -1) this.change(owner, { idempotencyKey: key })
    this.keys.remove(row)
    this.keys.add(row, index ?? unlisted(row), key)
  }

  remove (row: number): void {
    this.keys.remove(row)
    this.priorities.set(row, 0)
    this.#attempts.set(row, 0)
    this.#tokens.set(row, 0)
  }

  /** @param rows  the rows in use */
  checkInvariants (rows: readonly number[]): void {
    assert(rows.filter(row => this.keys.of(row) !== '').length === this.keys.count, 'a free row has no key')
  }
}
