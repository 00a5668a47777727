/** What clients of consumer groups were told, as the invariants hear of it. */

/**
 * One offset that a client commits; no two commits of a run have the same. It is told when it is sent, and changes with
 * its answer.
 */
export interface Commit {
  readonly group: string
  readonly partition: number
  readonly offset: number
  /** -1: of a client that is no member. */
  readonly generation: number
  readonly sentMs: number
  /** From then on it counts; Infinity: nobody knows whether it ever does. */
  countsFromMs: number
  /** The coordinator said that it never counts. */
  rejected: boolean
}

export interface FetchedOffset {
  readonly group: string
  readonly partition: number
  /** -1: nothing is committed. */
  readonly offset: number
  readonly sentMs: number
  readonly respondedMs: number
}

/** A member was let into a generation. */
export interface Joined {
  readonly group: string
  readonly generation: number
  readonly memberId: string
  readonly leader: string
  /** Told to the leader alone; empty for all others. */
  readonly members: readonly string[]
  readonly respondedMs: number
}

export interface Assigned {
  readonly group: string
  readonly generation: number
  readonly memberId: string
  readonly partitions: readonly number[]
}
