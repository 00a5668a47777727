/**
 * Tracks the resources that a coordinator's groups use, against their limits. Each component counts what it stores, and
 * the coordinator rejects requests that would exceed a limit.
 */
import type { GroupConfig } from './group-config.ts'

export class Usage {
  groups = 0
  bytes = 0
  committedPartitions = 0
  /**
   * The number of members, including those that were told their id (MEMBER_ID_REQUIRED) and have not joined with it
   * yet.
   */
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
  /** The resources that groups with current or joining members use in memory, on top of their committed state. */
  readonly live = new Usage()
  /**
   * The resources that proposed entries will add once they are committed. Each entry counts in full, even if several of
   * them add the same offset.
   */
  readonly undecided = new Usage()
  readonly #saved: { readonly usage: Readonly<Usage> }

  /** @param saved The groups' committed state, whose usage also counts against the limits. */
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

  /** Whether `bytes` more fit in the limit. Zero or fewer always fit, so groups can still rebalance at the limit. */
  hasCapacityFor (bytes: number): boolean {
    return bytes <= 0 || this.bytes + bytes <= this.config.bytesMax
  }
}
