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
const unlisted = (slot: number): number => 2 + slot
/** Every partition may have keys, so its index begins smaller than that of the job queue. */
const tableBits = 4

export class MessageColumns {
  readonly keys = new IdempotencyKeys(tableBits)
  readonly priorities = new PagedNumbers()
  readonly #attempts = new PagedNumbers()
  readonly #tokens = new PagedNumbers()

  get (slot: number): Rare {
    return {
      idempotencyKey: this.keys.of(slot),
      priority: this.priorities.get(slot),
      attempts: this.#attempts.get(slot),
      token: this.#tokens.get(slot)
    }
  }

  /**
   * If two messages share a key, the one that entered the index last wins, because replaying the log on top of a
   * snapshot can bring them in any order.
   * @param index  where the given key is to be found, if anywhere
   */
  change (
    slot: number,
    { idempotencyKey: key = '', priority, attempts, token }: Partial<Rare>,
    index?: KeyIndex
  ): void {
    if (priority !== undefined) this.priorities.set(slot, priority)
    if (attempts !== undefined) this.#attempts.set(slot, attempts)
    if (token !== undefined) this.#tokens.set(slot, token)
    if (key === '') return
    const owner = index === undefined ? -1 : this.keys.find(index, key)
    if (owner === slot) return
    if (owner !== -1) this.change(owner, { idempotencyKey: key })
    this.keys.remove(slot)
    this.keys.add(slot, index ?? unlisted(slot), key)
  }

  remove (slot: number): void {
    this.keys.remove(slot)
    this.priorities.set(slot, 0)
    this.#attempts.set(slot, 0)
    this.#tokens.set(slot, 0)
  }

  /** @param slots  the slots in use */
  checkInvariants (slots: readonly number[]): void {
    assert(slots.filter(slot => this.keys.of(slot) !== '').length === this.keys.count, 'a free row has no key')
  }
}
