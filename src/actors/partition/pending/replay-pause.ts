/**
 * Keeps a replica alive whose log holds a larger backlog than its memory, as when the backlog grew during its absence.
 * At the brink it pauses the replay of a growing store. It still copies the log and votes, but lets others lead.
 *
 * Waiting alone would not help, because the replay must pass the backlog's peak even after a drain. So a *scout* reads
 * the rest of the log meanwhile, and removes the slots that end there.
 *
 * ```
 *  replay --grows at the brink--> scout reads ahead --memory is free, or a quarter of the slots has ended--> replay
 * ```
 *
 * Retention by size does not count the segments that the replay has yet to apply, because they may hold only pending
 * messages. The broker counts as full until its replay has caught up.
 */
import type { PendingStore } from '../../../storage/pending/store.ts'
import type { Replica } from '../../../replication/replica/replica.ts'
import type { Outbox } from '../../../runtime/actor.ts'
import type { MemoryBudget } from '../../../runtime/memory-budget.ts'

export const pauseLimits = {
  checkMs: 1000,
  /** At the brink, a store may still grow by this many slots and by this share, as the work of a drain needs. */
  spareSlots: 1000,
  spareShare: 1 / 32,
  /** With less than this share of the brink left, it gets only the spare slots, and cannot regain an earlier size. */
  tightShare: 3 / 4,
  /** A leader that finds no successor in this many checks replays anyway, since only a leader can drain a backlog. */
  offersMax: 4,
  /** Its offers are forgotten after this many checks as a follower. */
  followerChecks: 10
}

type PausedReplica = Pick<Replica, 'self' | 'role' | 'isAlone' | 'inSync' | 'transfer'>
type Memory = Pick<MemoryBudget, 'leftBytes' | 'brinkBytes'>

export class ReplayPause {
  /** Whether the replay has paused, and has not reached the end of the log since. */
  isBehind = false
  readonly #replica: PausedReplica
  readonly #memory: Memory
  readonly #onBehind: (isBehind: boolean) => void
  /** `slots` and `end` are the size of the store and the end of the log when the pause began. */
  #pause: { readonly scout: PendingStore, readonly slots: number, readonly end: number } | undefined
  /** The size of the store when it last had memory to grow. */
  #calmSlots: number | undefined
  /** Its smallest size since then, or since the latest pause. */
  #leastSlots = 0
  #offers = 0
  #followerChecks = 0

  constructor (replica: PausedReplica, memory: Memory, onBehind = (_isBehind: boolean): void => {}) {
    this.#replica = replica
    this.#memory = memory
    this.#onBehind = onBehind
  }

  /** During a pause, it gets the log's batches in place of the store. */
  get scout (): PendingStore | undefined {
    return this.#pause?.scout
  }

  /** Whether others should be elected first. A declined offer may end the term, and its leader must then go on. */
  get avoidsLeadership (): boolean {
    return this.isBehind && this.#offers === 0
  }

  /** Call it before each step of a replay towards `end`. Returns whether a pause has begun. */
  maybeBegin (store: PendingStore, end: number): boolean {
    if (this.#pause !== undefined) return false
    const slots = store.slots.count
    const { leftBytes, brinkBytes } = this.#memory
    if (this.#calmSlots === undefined || leftBytes >= brinkBytes) this.#calmSlots = this.#leastSlots = slots
    this.#leastSlots = Math.min(this.#leastSlots, slots)
    // Other partitions may have taken the memory that this store has freed.
    const isTight = leftBytes < brinkBytes * pauseLimits.tightShare
    const slotsMax = (isTight ? this.#leastSlots : this.#calmSlots * (1 + pauseLimits.spareShare)) +
      pauseLimits.spareSlots
    if (slots <= slotsMax || this.#isIndispensable) return false
    this.#pause = { scout: store.scout(), slots, end }
    this.#setBehind(true)
    return true
  }

  /** Call it every `checkMs` of a pause. Returns whether the pause has ended. */
  maybeEnd (out: Outbox): boolean {
    const { scout, slots, end } = this.#pause!
    const { leftBytes, brinkBytes } = this.#memory
    const hasRoom = leftBytes >= brinkBytes * 5 / 4 || scout.slots.count <= slots * 3 / 4
    if (!this.#isIndispensable && !(hasRoom && scout.end >= end)) {
      this.#offerLeadership(out)
      return false
    }
    this.#calmSlots = Math.max(this.#calmSlots!, scout.slots.count)
    this.#leastSlots = scout.slots.count
    this.#pause = undefined
    return true
  }

  caughtUp (): void {
    this.#offers = 0
    this.#setBehind(false)
  }

  /** Forgets the pause and the store's size, because the store was replaced or its leader is ready. */
  reset (): void {
    this.#pause = this.#calmSlots = undefined
    this.caughtUp()
  }

  get #isIndispensable (): boolean {
    return this.#replica.isAlone || (this.#replica.role === 'leader' && this.#offers >= pauseLimits.offersMax)
  }

  #offerLeadership (out: Outbox): void {
    const replica = this.#replica
    if (replica.role !== 'leader') {
      if (++this.#followerChecks >= pauseLimits.followerChecks) this.#offers = 0
      return
    }
    this.#followerChecks = 0
    const others = replica.inSync().filter(member => member !== replica.self)
    if (others.length > 0) replica.transfer(others[this.#offers % others.length]!, out)
    this.#offers++
  }

  #setBehind (isBehind: boolean): void {
    if (isBehind !== this.isBehind) this.#onBehind(isBehind)
    this.isBehind = isBehind
  }
}
