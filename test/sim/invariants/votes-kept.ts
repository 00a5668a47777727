/**
 * A term and a vote that were called saved are found by the broker's next start, and by a replica that has moved to
 * another thread, unless something newer is. Those of a deleted topic may be dropped, because its id is never used
 * again.
 */
import type { HardState } from '../../../src/storage/disk/hard-state-store.ts'
import { noMember } from '../../../src/replication/raft/configuration.ts'
import type { Invariant, Violate } from '../invariant.ts'

export class VotesKept implements Invariant {
  readonly #violate: Violate
  /** By broker and group. */
  readonly #saved = new Map<string, HardState>()

  constructor (violate: Violate) {
    this.#violate = violate
  }

  voteSaved (broker: number, group: string, state: HardState): void {
    this.#saved.set(`${broker} ${group}`, state)
  }

  voteDropped (broker: number, group: string): void {
    this.#saved.delete(`${broker} ${group}`)
  }

  votesFound (broker: number, found: (group: string) => HardState | undefined): void {
    for (const key of this.#saved.keys()) {
      const [owner, group] = key.split(' ') as [string, string]
      if (Number(owner) === broker) this.#check(broker, group, found(group))
    }
  }

  resumed (broker: number, group: string, state: HardState): void {
    if (this.#saved.has(`${broker} ${group}`)) this.#check(broker, group, state)
  }

  #check (broker: number, group: string, state: HardState | undefined): void {
    const { term, vote } = this.#saved.get(`${broker} ${group}`)!
    // A vote of the same term may have come to the disk, and the broker ended before it was called saved.
    if (
      state !== undefined && (state.term > term || (state.term === term && (vote === noMember || state.vote === vote)))
    ) return
    const found = state === undefined ? 'nothing' : `one for ${state.vote} in term ${state.term}`
    this.#violate(
      'VotesKept',
      `${group}: broker ${broker} saved a vote for ${vote} in term ${term}, and finds ${found}`
    )
  }
}
