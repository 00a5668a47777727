/**
 * The shared-memory table of which thread runs each actor. It has one word per actor id, so a lookup is one atomic
 * load.
 *
 * ```
 *  bit 31            12 11    8 7       0
 *  | version (20 bits) | state | thread |
 * ```
 * The supervisor writes a word while no thread runs the actor (free, moving, dead, or after its thread has exited).
 * From `starting` until the actor ends, its own thread writes the word. Every write increments the version.
 */
import { assert } from '../../base/assert.ts'
import type { ActorId, ThreadIndex } from '../../base/ids.ts'

export const ActorState = {
  /** No actor has this id. */
  free: 0,
  /** The actor's factory is running for the first time. */
  starting: 1,
  running: 2,
  /** The actor is moving to another thread, and senders buffer their messages for it until it runs there. */
  moving: 3,
  /** The actor or its thread has crashed, and the actor will be restarted. */
  restarting: 4,
  /** The actor was stopped, or given up after too many crashes. */
  dead: 5
} as const
export type ActorState = typeof ActorState[keyof typeof ActorState]

/** What the placement table stores for an actor: its thread, its state and a version, packed into 32 bits. */
export type Place = number

export const actorsMax = 65_536
export const threadsMax = 256

const versionShift = 12

export function stateOf (place: Place): ActorState {
  return ((place >>> 8) & 0xf) as ActorState
}

export function threadOf (place: Place): ThreadIndex {
  return (place & 0xff) as ThreadIndex
}

export function versionOf (place: Place): number {
  return place >>> versionShift
}

/** Returns whether version `a` was written before `b`. Versions wrap around at 2^20. */
export function isOlderVersion (a: number, b: number): boolean {
  return ((a - b) << versionShift) < 0
}

export function createPlacement (slots = actorsMax): SharedArrayBuffer {
  return new SharedArrayBuffer(slots * 4)
}

export class Placement {
  readonly shared: SharedArrayBuffer
  readonly #words: Int32Array

  constructor (shared: SharedArrayBuffer = createPlacement()) {
    this.shared = shared
    this.#words = new Int32Array(shared)
  }

  /** Atomically reads an actor's thread, state and version. An id beyond the table gives `ActorState.free`. */
  lookup (id: ActorId): Place {
    return id < this.#words.length ? Atomics.load(this.#words, id) : ActorState.free
  }

  /** Sets the actor's thread and state, and increments its version. Returns all three, packed into one number. */
  set (id: ActorId, thread: ThreadIndex, state: ActorState): Place {
    assert(id >= 0 && id < this.#words.length, 'actor id out of range')
    assert(thread >= 0 && thread < threadsMax, 'thread index out of range')
    const version = versionOf(Atomics.load(this.#words, id)) + 1
    const place = (version << versionShift) | (state << 8) | thread
    Atomics.store(this.#words, id, place)
    return place
  }
}
