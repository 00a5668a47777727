/** What the groups of a coordinator take together, beside what they may. Each part counts what it keeps; the coordinator refuses what would go too far. */
import type { GroupConfig } from './group-config.ts'

export class Usage {
  groups = 0
  bytes = 0
  committedPartitions = 0
  /** Also those that only know their id. */
  members = 0

  change (by: Readonly<Usage>, sign: 1 | -1): void {
    this.groups += sign * by.groups
    this.bytes += sign * by.bytes
    this.committedPartitions += sign * by.committedPartitions
    this.members += sign * by.members
  }
}

export class Budget {
  readonly config: GroupConfig
  /** What groups with members or newcomers take beyond what is committed of them. */
  readonly live = new Usage()
  /** Decided and not committed: until then all of it counts as new. */
  readonly undecided = new Usage()
  readonly #saved: { readonly usage: Readonly<Usage> }

  /** @param saved  what is committed */
  constructor (config: GroupConfig, saved: { readonly usage: Readonly<Usage> }) {
    this.config = config
    this.#saved = saved
  }

  get groups (): number {
    return this.#saved.usage.groups + this.live.groups + this.undecided.groups
  }
  get bytes (): number {
    return this.#saved.usage.bytes + this.live.bytes + this.undecided.bytes
  }
  get committedPartitions (): number {
    return this.#saved.usage.committedPartitions + this.undecided.committedPartitions
  }

  /** What does not grow always fits: members of a full partition can still rebalance. */
  hasCapacityFor (bytes: number): boolean {
    return bytes <= 0 || this.bytes + bytes <= this.config.bytesMax
  }
}
