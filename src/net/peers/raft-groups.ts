/**
 * Maps Raft groups to their actors. A group is found by its key, or by its bytes in a frame without making a string.
 */
import type { ActorId, RaftGroupKey } from '../../base/ids.ts'
import { groupKeyBytes, writeGroupKey } from '../../replication/raft/wire.ts'

interface Group {
  readonly bytes: Uint8Array
  readonly hash: number
  actor: ActorId
  /** The next group with the same hash. */
  next: Group | undefined
}

export class RaftGroups {
  readonly #byKey = new Map<RaftGroupKey, Group>()
  readonly #byHash = new Map<number, Group>()

  get size (): number {
    return this.#byKey.size
  }

  set (key: RaftGroupKey, actor: ActorId): void {
    const known = this.#byKey.get(key)
    if (known !== undefined) {
      known.actor = actor
      return
    }
    const bytes = bytesOf(key)
    const hash = hashAt(bytes, 0)
    const group = { bytes, hash, actor, next: this.#byHash.get(hash) }
    this.#byKey.set(key, group)
    this.#byHash.set(hash, group)
  }

  delete (key: RaftGroupKey): void {
    const group = this.#byKey.get(key)
    if (group === undefined) return
    this.#byKey.delete(key)
    const first = this.#byHash.get(group.hash)!
    if (first === group) {
      if (group.next === undefined) this.#byHash.delete(group.hash)
      else this.#byHash.set(group.hash, group.next)
      return
    }
    let before = first
    while (before.next !== group) before = before.next!
    before.next = group.next
  }

  /** Finds a Raft group's actor by the encoded key at `start`. Returns undefined if this broker lacks the group. */
  actorAt (bytes: Uint8Array, start: number): ActorId | undefined {
    let group = this.#byHash.get(hashAt(bytes, start))
    while (group !== undefined && !isAt(group.bytes, bytes, start)) group = group.next
    return group?.actor
  }

  /** Returns a Raft group's key as encoded in frames. It is cached for known groups, and allocated for others. */
  bytesOf (key: RaftGroupKey): Uint8Array {
    return this.#byKey.get(key)?.bytes ?? bytesOf(key)
  }

  *actors (): Generator<ActorId> {
    for (const { actor } of this.#byKey.values()) yield actor
  }
}

function bytesOf (key: RaftGroupKey): Uint8Array {
  const bytes = new Uint8Array(groupKeyBytes)
  writeGroupKey(key, bytes, new DataView(bytes.buffer), 0)
  return bytes
}

/**
 * Returns a 30-bit hash, which is a small integer for V8. Topic ids are random, so four bytes of the id and the
 * partition are enough.
 */
function hashAt (bytes: Uint8Array, at: number): number {
  const id = bytes[at]! | bytes[at + 3]! << 8 | bytes[at + 10]! << 16 | bytes[at + 15]! << 24
  const partition = bytes[at + 16]! | bytes[at + 17]! << 8 | bytes[at + 18]! << 16 | bytes[at + 19]! << 24
  return (id ^ Math.imul(partition, 0x9e3779b1)) & 0x3fffffff
}

function isAt (key: Uint8Array, bytes: Uint8Array, at: number): boolean {
  for (let i = 0; i < groupKeyBytes; i++) if (key[i] !== bytes[at + i]) return false
  return true
}
