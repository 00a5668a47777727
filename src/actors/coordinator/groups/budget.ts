/**
 * Tracks the resources that a coordinator's groups use, against their limits. Each component counts what it stores, and
 * the coordinator rejects requests that would exceed a limit.
 */
import { isDeepStrictEqual } from 'node:util'
import { assert } from '../../../base/assert.ts'
import { appliesTo, stemOf, type StoredQuota } from '../../../protocol/domain/prefix-quota.ts'
import type { QuotaUse } from '../../common/quota-messages.ts'
import type { GroupConfig } from './group-config.ts'
import type { QuotaGrowth, Admission } from '../../common/state-memory.ts'
import { MemoryGate, routineBytes } from '../memory-gate.ts'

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

/** How many groups are too many for a limit, and which groups count towards it. */
export interface Excess {
  readonly amount: number
  readonly counts: (groupId: string) => boolean
}

/** With more of its bytes in use, a coordinator is full. The rest lets the request that finds it so succeed. */
const fullShare = 15 / 16
/** The share while a replica's broker is short of memory. All coordinators together could fill a small one. */
const shortShare = 1 / 16

interface SavedState {
  readonly usage: Readonly<Usage>
  readonly groups: ReadonlyMap<string, unknown>
  readonly shares: { readonly bytes: number }
}

export class Budget {
  readonly config: GroupConfig
  /** The resources that groups with current or joining members use in memory, on top of their committed state. */
  readonly live = new Usage()
  /**
   * The resources that uncommitted log entries will use once they commit. This can overestimate: if several log entries
   * add the same offset, it is counted each time.
   */
  readonly undecided = new Usage()
  readonly #saved: SavedState
  readonly #gate: MemoryGate
  readonly #memory: Admission | undefined

  /** @param saved The groups' committed state, whose usage also counts against the limits. */
  constructor (config: GroupConfig, saved: SavedState, memory?: Admission) {
    this.config = config
    this.#saved = saved
    this.#gate = new MemoryGate('groups', memory)
    this.#memory = memory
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
  get isMemoryShort (): boolean {
    return this.#memory?.isShortAnywhere?.() === true
  }

  /** Whether memory use may grow by `bytes`. Always true without growth, so groups can rebalance at the limit. */
  hasCapacityFor (bytes: number): boolean {
    return bytes <= 0 || this.bytes + bytes <= this.config.bytesMax
  }

  /**
   * Returns why a quota or the replicas' memory does not let a group grow by `bytes`, or undefined if it may.
   * @param routineMax  the growth that is routine if the group exists already
   */
  memoryRefusal (groupId: string, bytes: number, routineMax = routineBytes): string | undefined {
    if (bytes <= 0) return undefined
    const { groups, shares } = this.#saved
    const exists = groups.has(groupId)
    const quota: QuotaGrowth | undefined = exists
      ? undefined
      : { kind: 'groups', name: groupId, usedOf: quota => this.#countUnder(quota), added: 1 }
    return this.#gate.refusal(this.bytes + shares.bytes, bytes, bytes <= routineMax && exists, groupId, quota)
  }

  /** Returns the first limit on the number of groups that has no room for this new one. */
  excessFor (groupId: string): Excess | undefined {
    for (const quota of this.#memory?.quotas?.().matching(groupId) ?? []) {
      const amount = quota.limits.groups === undefined ? 0 : this.#countUnder(quota) + 1 - quota.limits.groups
      if (amount > 0) return { amount, counts: other => appliesTo(quota, other) }
    }
    const amount = this.groups + 1 - this.config.groupsMax
    return amount > 0 ? { amount, counts: () => true } : undefined
  }

  get excessBytes (): number {
    return this.bytes - (this.isMemoryShort ? shortShare : fullShare) * this.config.bytesMax
  }

  measureQuotas (): QuotaUse[] {
    const quotas = this.#memory?.quotas?.().quotas.filter(({ limits }) => limits.groups !== undefined) ?? []
    return quotas.map(quota => [quota.name, 'groups', this.#countUnder(quota)])
  }

  /** Groups whose first entry is not committed yet do not count, so a burst of them can exceed a quota. */
  #countUnder (quota: StoredQuota): number {
    const stem = stemOf(quota.name)
    if (stem === quota.name) return Number(this.#saved.groups.has(stem))
    return this.#saved.groups.keys().reduce((count, groupId) => count + Number(groupId.startsWith(stem)), 0)
  }

  /**
   * @param counted  the usage that the groups in memory have recomputed
   * @param isSettled  whether all proposed entries are committed
   */
  checkInvariants (counted: Usage, isSettled: boolean): void {
    assert(isDeepStrictEqual(this.live, counted), 'the usage in memory matches the groups')
    assert(
      Object.values(this.undecided).every(amount => isSettled ? amount === 0 : amount >= 0),
      'resources are reserved only for uncommitted entries'
    )
  }
}
