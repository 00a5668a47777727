/**
 * Tracks the jobs that share a debounce id, of which only the newest should run. An unreserved job is *replaced* once
 * there is a newer one: clients see it as cancelled, and the leader cancels it. The newest job is blocked while an
 * older one is reserved, or has an uncommitted log entry that may reserve it.
 *
 * The newest job takes the place of a waiting one among the ready jobs, or a stream of puts would keep it at the back.
 * A start uses that place up. The column `place` only tells a new leader about it.
 */
import { assert } from '../../../../base/assert.ts'
import { Heap, type HeapItem } from '../../../../base/collections/heap.ts'
import { type PendingSlots, SlotState } from '../../../../storage/pending/slots.ts'
import type { BusySlots } from '../../pending/busy-slots.ts'
import { scopedKey } from '../queue/job-numbers.ts'

export interface Group {
  readonly key: string
  /** The ids of the jobs with this debounce id that no newer job has replaced, ascending. Rarely more than two. */
  readonly ids: number[]
  holdEnd: HoldEnd | undefined
  /** The id by which the newest job is ordered, or 0 while it is reserved or buried. */
  place: number
}

/** When an inherited hold ends, if that is before its job is due. `rank` is when the leader has to look at it next. */
interface HoldEnd extends HeapItem {
  readonly group: Group
  readonly atMs: number
}

export class Debounces {
  /** The ids of jobs replaced by a newer one with the same debounce id, which the leader has yet to cancel. */
  readonly toCancel = new Set<number>()
  readonly holdEnds = new Heap<HoldEnd>()
  readonly #slots: PendingSlots
  readonly #changed: (slot: number) => void
  readonly #byKey = new Map<string, Group>()
  readonly #byJob = new Map<number, Group>()
  readonly #replaced = new Set<number>()

  /** @param changed Called for a job that may have been replaced, blocked or unblocked by another job. */
  constructor (slots: PendingSlots, changed: (slot: number) => void) {
    this.#slots = slots
    this.#changed = changed
  }

  /** The number of debounce ids that have jobs. */
  get count (): number {
    return this.#byKey.size
  }

  find (tube: string, debounceId: string): Group | undefined {
    return this.#byKey.get(scopedKey(tube, debounceId))
  }

  /** Whether a new job with this debounce id would replace one, which it does unless that is running. */
  hasWaiting (tube: string, debounceId: string): boolean {
    const newest = this.find(tube, debounceId)?.ids.at(-1)
    return newest !== undefined && this.#slots.state(this.#slots.find(newest)) !== SlotState.reserved
  }

  /** @param atMs  Infinity if the group's hold, if any, lasts as long as the delay of its job */
  setHoldEnd (group: Group, atMs: number, rank = atMs): void {
    if (group.holdEnd !== undefined) this.holdEnds.remove(group.holdEnd)
    group.holdEnd = atMs === Infinity ? undefined : { group, atMs, rank, id: 0, place: 0 }
    if (group.holdEnd !== undefined) this.holdEnds.add(group.holdEnd)
  }

  isReplaced (slot: number): boolean {
    return this.#replaced.size > 0 && this.#replaced.has(this.#slots.id(slot))
  }

  /** Returns the id by which a ready job is ordered in place of its own, or 0. */
  placeOf (slot: number): number {
    return this.#groupOf(slot)?.place ?? 0
  }

  hasSuccessor (slot: number): boolean {
    return (this.#groupOf(slot)?.ids.at(-1) ?? 0) > this.#slots.id(slot)
  }

  /** Returns the older job that this one must wait for because they share a debounce id, or -1 if there is none. */
  predecessorOf (slot: number): number {
    const oldest = this.#groupOf(slot)?.ids[0]
    return oldest === undefined || oldest === this.#slots.id(slot) ? -1 : this.#slots.find(oldest)
  }

  heldAs (slot: number): 'replaced' | 'blocked' | undefined {
    return this.isReplaced(slot) ? 'replaced' : this.predecessorOf(slot) === -1 ? undefined : 'blocked'
  }

  /**
   * Tracks a new or changed job, which a newer one may replace. Call it before the job is queued. Jobs need not be
   * passed in the order of their ids.
   */
  update (slot: number): void {
    const slots = this.#slots
    const id = slots.id(slot)
    const debounceId = slots.optional.text(slot, 'debounceId')
    if (debounceId === '' || slots.state(slot) === SlotState.done) return this.end(id)
    if (this.#replaced.has(id)) return
    if (!this.#byJob.has(id)) this.#join(slot, scopedKey(slots.jobs!.tube(slot), debounceId))
    const group = this.#byJob.get(id)!
    const hasSuccessor = this.hasSuccessor(slot)
    if (slots.state(slot) === SlotState.job) group.place ||= id
    else group.place = hasSuccessor ? group.ids.at(-1)! : 0
    if (slots.state(slot) === SlotState.reserved || !hasSuccessor) return
    this.end(id)
    this.#replaced.add(id)
    this.toCancel.add(id)
  }

  /** Stops tracking a job that was removed or is no longer debounced, which may unblock a newer job. */
  end (id: number): void {
    if (this.#byJob.size + this.#replaced.size === 0) return
    this.#replaced.delete(id)
    const group = this.#byJob.get(id)
    if (group === undefined) return
    this.#byJob.delete(id)
    group.ids.splice(group.ids.indexOf(id), 1)
    if (group.ids.length > 0) return this.#changed(this.#slots.find(group.ids.at(-1)!))
    this.#byKey.delete(group.key)
    this.setHoldEnd(group, Infinity)
  }

  #groupOf (slot: number): Group | undefined {
    return this.#byJob.size === 0 ? undefined : this.#byJob.get(this.#slots.id(slot))
  }

  #join (slot: number, key: string): void {
    const [id, place] = [this.#slots.id(slot), this.#slots.optional.number(slot, 'place')]
    const group = this.#byKey.get(key) ?? { key, ids: [], holdEnd: undefined, place }
    const newest = group.ids.at(-1)
    this.#byKey.set(key, group)
    this.#byJob.set(id, group)
    group.ids.splice(group.ids.findLastIndex(other => other < id) + 1, 0, id)
    if (newest !== undefined) this.#changed(this.#slots.find(newest))
  }

  checkInvariants (busy: Pick<BusySlots, 'has'>): void {
    const slots = this.#slots
    for (const group of this.#byKey.values()) {
      const { key, ids } = group
      assert(ids.length > 0, 'a debounce id is known only while it has jobs')
      for (const [i, id] of ids.entries()) {
        const slot = slots.find(id)
        assert(slot !== -1 && this.#byJob.get(id) === group, 'a group lists its own jobs')
        assert(
          key === scopedKey(slots.jobs!.tube(slot), slots.optional.text(slot, 'debounceId')),
          'a group has one key'
        )
        if (i === ids.length - 1) continue
        assert(id < ids[i + 1]!, 'the jobs of a group ascend')
        assert(
          slots.state(slot) === SlotState.reserved || busy.has(slot),
          'an older job stays only if it may be running'
        )
      }
    }
    for (const id of this.#replaced) {
      const slot = slots.find(id)
      assert(
        (slots.state(slot) === SlotState.job || slots.state(slot) === SlotState.buried) && !this.#byJob.has(id),
        'a replaced job is not reserved and in no group'
      )
      assert(this.toCancel.has(id) || busy.has(slot), 'a replaced job will be cancelled')
    }
    let debounced = 0
    for (let slot = 0; slot < slots.end; slot++) {
      if (slots.optional.text(slot, 'debounceId') !== '' && slots.state(slot) !== SlotState.done) debounced++
    }
    assert(debounced === this.#byJob.size + this.#replaced.size, 'exactly the jobs with a debounce id are tracked')
  }
}
