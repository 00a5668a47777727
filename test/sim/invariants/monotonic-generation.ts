/**
 * A generation of a group is given out once: all who are in it have the same leader, and are those whom the leader was
 * told of.
 */
import type { Joined } from '../group-observations.ts'
import type { Invariant, Violate } from '../invariant.ts'

interface Generation {
  readonly leader: string
  readonly observed: Set<string>
  /** As the leader was told; undefined: it was not yet. */
  members: readonly string[] | undefined
}

export class MonotonicGeneration implements Invariant {
  readonly #violate: Violate
  /** By group and number. */
  readonly #generations = new Map<string, Generation>()

  constructor (violate: Violate) {
    this.#violate = violate
  }

  joined ({ group, generation: number, memberId, leader, members }: Joined): void {
    const key = `${group}/${number}`
    let generation = this.#generations.get(key)
    if (generation === undefined) {
      this.#generations.set(key, generation = { leader, observed: new Set(), members: undefined })
    }
    const where = `group ${group}, generation ${number}`
    if (generation.leader !== leader) {
      return this.#violate('MonotonicGeneration', `${where}: ${leader} leads it, and so does ${generation.leader}`)
    }
    generation.observed.add(memberId)
    if (members.length > 0) {
      if (generation.members !== undefined && String(generation.members) !== String(members)) {
        return this.#violate(
          'MonotonicGeneration',
          `${where}: given out to ${String(members)}, and to ${String(generation.members)}`
        )
      }
      generation.members = members
    }
    const stranger = generation.members === undefined
      ? undefined
      : [...generation.observed].find(observed => !generation.members!.includes(observed))
    if (stranger !== undefined) {
      this.#violate(
        'MonotonicGeneration',
        `${where}: ${stranger} was let in, and the leader knows only ${String(generation.members)}`
      )
    }
  }
}
