/**
 * No partition belongs to two members in one generation of a group, and who has an older generation commits nothing
 * once a newer one was told.
 */
import type { Assigned, Commit, Joined } from '../group-observations.ts'
import type { Invariant, Violate } from '../invariant.ts'

export class OneOwnerPerGeneration implements Invariant {
  readonly #violate: Violate
  /** By group, generation and partition. */
  readonly #owners = new Map<string, string>()
  /** By group, in their order: generations, and when somebody was told of each first. */
  readonly #observed = new Map<string, Joined[]>()

  constructor (violate: Violate) {
    this.#violate = violate
  }

  assigned ({ group, generation, memberId, partitions }: Assigned): void {
    for (const partition of partitions) {
      const key = `${group}/${generation}/${partition}`
      const owner = this.#owners.get(key) ?? memberId
      this.#owners.set(key, owner)
      if (owner !== memberId) {
        this.#violate(
          'OneOwnerPerGeneration',
          `group ${group}, generation ${generation}: partition ${partition} belongs to ${owner} and to ${memberId}`
        )
      }
    }
  }

  joined (joined: Joined): void {
    const observed = this.#observed.get(joined.group)
    if (observed === undefined) this.#observed.set(joined.group, [joined])
    else if (observed.at(-1)!.generation < joined.generation) observed.push(joined)
  }

  committed ({ group, partition, generation, sentMs }: Commit): void {
    const newer = generation === -1
      ? undefined
      : this.#observed.get(group)?.find(joined => joined.generation > generation && joined.respondedMs < sentMs)
    if (newer !== undefined) {
      this.#violate(
        'OneOwnerPerGeneration',
        `group ${group}, partition ${partition}: a commit of generation ${generation} was taken, though ${newer.generation} had begun`
      )
    }
  }
}
