/** OneOwner: no two members of a consumer group may read a partition at once, whichever protocol they speak. */
import type { Stage } from './stage.ts'

export const consumerGroup = 'readers'

export interface Owner {
  readonly name: string
  /** The partitions that it reads, including those that it is giving up. */
  readonly owned: Pick<ReadonlySet<number>, 'has' | 'keys'>
  /** From this time on, the coordinator may have removed it. */
  readonly leaseEndMs: number
}

export class Owners {
  readonly #stage: Stage
  readonly #all = new Set<Owner>()

  constructor (stage: Stage) {
    this.#stage = stage
  }

  /** Call it when a member has gained partitions or extended its lease. */
  check (owner: Owner): void {
    const { world } = this.#stage
    for (const other of this.#all.add(owner)) {
      if (other === owner || Math.min(owner.leaseEndMs, other.leaseEndMs) <= world.nowMs) continue
      const both = owner.owned.keys().find(partition => other.owned.has(partition))
      if (both !== undefined) world.violate('OneOwner', `${owner.name} and ${other.name} own partition ${both}`)
    }
  }
}
