/**
 * The static members that were replaced while one of the two processes used the classic protocol. If such a member
 * still runs, it must get FENCED_INSTANCE_ID. After UNKNOWN_MEMBER_ID it would join again, and the two would replace
 * each other forever.
 *
 * Only the current coordinator remembers them, so at a new one the old process can join again while its successor
 * waits.
 */
import { assert } from '../../../base/assert.ts'
import { objectBytes, textBytes } from './member.ts'

/** Beyond this size, the oldest members are forgotten. */
const bytesMax = 1024 * 1024

export class ReplacedMembers {
  readonly #keys = new Set<string>()
  #bytes = 0

  has ({ groupId, memberId }: { readonly groupId: string, readonly memberId: string }): boolean {
    return this.#keys.size > 0 && this.#keys.has(keyOf(groupId, memberId))
  }

  add (groupId: string, memberId: string): void {
    const key = keyOf(groupId, memberId)
    this.#forget(key)
    this.#keys.add(key)
    this.#bytes += objectBytes + textBytes(key)
    while (this.#bytes > bytesMax) this.#forget(this.#keys.values().next().value!)
  }

  delete (groupId: string, memberId: string): void {
    this.#forget(keyOf(groupId, memberId))
  }

  checkInvariants (): void {
    const bytes = this.#keys.values().reduce((sum, key) => sum + objectBytes + textBytes(key), 0)
    assert(bytes === this.#bytes && bytes <= bytesMax, 'the replaced members are counted and bounded')
  }

  #forget (key: string): void {
    if (this.#keys.delete(key)) this.#bytes -= objectBytes + textBytes(key)
  }
}

function keyOf (groupId: string, memberId: string): string {
  return `${groupId.length} ${groupId}${memberId}`
}
