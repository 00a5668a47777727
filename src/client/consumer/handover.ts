/** Takes and gives up the partitions of one generation, and tells the program through `onAssigned` and `onRevoked`. */
import { untilAborted } from '../timers.ts'
import { type AssignedPartition, topicsWith } from './assignment.ts'
import type { Assignment } from './reading.ts'
import type { ConsumerLoopOptions } from './consumer-options.ts'
import { partitionName } from './finished-offsets.ts'
import { Changes } from './membership/changes.ts'

export class Handover {
  readonly assignment: Assignment
  /** Announces additions to {@link readable}. */
  readonly gains = new Changes()
  readonly #options: ConsumerLoopOptions
  readonly #expired: AbortSignal
  /** The partitions for which `onAssigned` has succeeded, and `onRevoked` has not been called since. */
  readonly #announced = new Map<string, AssignedPartition>()
  #hasAnnounced = false

  constructor (assignment: Assignment, options: ConsumerLoopOptions, expired: AbortSignal) {
    this.assignment = assignment
    this.#options = options
    this.#expired = expired
  }

  get readable (): AssignedPartition[] {
    return [...this.#announced.values()].filter(one => this.assignment.generation.keeps(one))
  }

  /** Takes the partitions that are still offered. The program hears of a first assignment even if it is empty. */
  async take (offered: readonly AssignedPartition[]): Promise<void> {
    const { generation } = this.assignment
    const gained = offered.filter(one => generation.isInTarget(one))
    const { control, onAssigned } = this.#options
    if (gained.length === 0 && this.#hasAnnounced) return
    control.assignments.add(this.assignment)
    control.recreated.learn(generation.topicIds)
    generation.take(gained)
    try {
      await onAssigned(topicsWith(gained))
    } catch (error) {
      generation.drop(gained)
      throw error
    }
    this.#hasAnnounced = true
    for (const one of gained) this.#announced.set(partitionName(one), one)
    this.gains.announce()
  }

  /** Carries out the program's seeks in these partitions, which must have no running handlers. */
  async seek (partitions: readonly AssignedPartition[]): Promise<void> {
    const { control } = this.#options
    const seeks = control.seeksIn(partitions)
    await this.assignment.offsets.seek(seeks)
    this.assignment.waiting.forget(seeks)
    control.forget(seeks)
  }

  /** Frees partitions whose handlers have finished and whose offsets are committed. */
  async giveUp (partitions: readonly AssignedPartition[]): Promise<void> {
    await this.seek(partitions)
    await this.#revoke(partitions)
    this.assignment.offsets.forget(partitions)
    this.assignment.waiting.forget(partitions)
    this.assignment.generation.drop(partitions)
  }

  /** Revokes the remaining partitions, before the member rejoins or leaves. */
  async end (): Promise<void> {
    if (this.#hasAnnounced) await this.#revoke([...this.#announced.values()])
    this.#options.control.assignments.delete(this.assignment)
  }

  /** Calls `onRevoked`. If that listener fails, the error is reported and the member gives up the partitions anyway. */
  async #revoke (partitions: readonly AssignedPartition[]): Promise<void> {
    const { onRevoked, onError, control } = this.#options
    for (const one of partitions) this.#announced.delete(partitionName(one))
    await untilAborted(onRevoked(topicsWith(partitions)).catch(onError), this.#expired)
    // Drop outstanding seeks. Another member may advance these partitions, and a stale seek must not undo that progress
    // if they are assigned here again.
    control.forget(control.seeksIn(partitions))
  }
}
