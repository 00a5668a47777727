/**
 * Tracks the jobs that share a debounce id, of which only the newest should run. An unreserved job is *replaced* once
 * there is a newer one: clients see it as cancelled, and the leader cancels it. The newest job is blocked while an
 * older one is reserved, or has an uncommitted log entry that may reserve it.
 */
import { assert } from '../../../../base/assert.ts'
import { type Rows, RowState } from '../../../../storage/pending/rows.ts'
import type { BusyRows } from '../../pending/busy-rows.ts'
import { scopedKey } from '../queue/job-numbers.ts'

interface Group {
  readonly key: string
  /** The ids of the jobs with this debounce id that no newer job has replaced, ascending. Rarely more than two. */
  readonly ids: number[]
}

export class Debounces {
  /** The ids of jobs replaced by a newer one with the same debounce id, which the leader has yet to cancel. */
  readonly toCancel = new Set<number>()
  readonly #rows: Rows
  readonly #changed: (row: number) => void
  readonly #byKey = new Map<string, Group>()
  readonly #byJob = new Map<number, Group>()
  readonly #replaced = new Set<number>()

  /** @param changed Called for a job that may have been replaced, blocked or unblocked by another job. */
  constructor (rows: Rows, changed: (row: number) => void) {
    this.#rows = rows
    this.#changed = changed
  }

  /** The number of debounce ids that have jobs. */
  get count (): number {
    return this.#byKey.size
  }

  has (tube: string, debounceId: string): boolean {
    return this.#byKey.has(scopedKey(tube, debounceId))
  }

  isReplaced (row: number): boolean {
    return this.#replaced.size > 0 && this.#replaced.has(this.#rows.id(row))
  }

  hasSuccessor (row: number): boolean {
    return (this.#groupOf(row)?.ids.at(-1) ?? 0) > this.#rows.id(row)
  }

  /** Returns the older job that this one must wait for because they share a debounce id, or -1 if there is none. */
  predecessorOf (row: number): number {
    const oldest = this.#groupOf(row)?.ids[0]
    return oldest === undefined || oldest === this.#rows.id(row) ? -1 : this.#rows.find(oldest)
  }

  heldAs (row: number): 'replaced' | 'blocked' | undefined {
    return this.isReplaced(row) ? 'replaced' : this.predecessorOf(row) === -1 ? undefined : 'blocked'
  }

  /**
   * Tracks a new or changed job, which a newer one may replace. Call it before the job is queued. Jobs need not be
   * passed in the order of their ids.
   */
  update (row: number): void {
    const rows = this.#rows
    const id = rows.id(row)
    const debounceId = rows.optional.text(row, 'debounceId')
    // The job is not debounced, or no longer is: burying or finishing a job removes its debounce id.
    if (debounceId === '') return this.end(id)
    if (this.#replaced.has(id)) return
    if (!this.#byJob.has(id)) this.#join(id, scopedKey(rows.jobs!.tube(row), debounceId))
    if (rows.state(row) !== RowState.job || !this.hasSuccessor(row)) return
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
    if (group.ids.length === 0) this.#byKey.delete(group.key)
    else this.#changed(this.#rows.find(group.ids.at(-1)!))
  }

  #groupOf (row: number): Group | undefined {
    return this.#byJob.size === 0 ? undefined : this.#byJob.get(this.#rows.id(row))
  }

  #join (id: number, key: string): void {
    const group = this.#byKey.get(key) ?? { key, ids: [] }
    const newest = group.ids.at(-1)
    this.#byKey.set(key, group)
    this.#byJob.set(id, group)
    group.ids.splice(group.ids.findLastIndex(other => other < id) + 1, 0, id)
    if (newest !== undefined) this.#changed(this.#rows.find(newest))
  }

  checkInvariants (busy: Pick<BusyRows, 'has'>): void {
    const rows = this.#rows
    for (const group of this.#byKey.values()) {
      const { key, ids } = group
      assert(ids.length > 0, 'a debounce id is known only while it has jobs')
      for (const [i, id] of ids.entries()) {
        const row = rows.find(id)
        assert(row !== -1 && this.#byJob.get(id) === group, 'a group lists its own jobs')
        assert(key === scopedKey(rows.jobs!.tube(row), rows.optional.text(row, 'debounceId')), 'a group has one key')
        if (i === ids.length - 1) continue
        assert(id < ids[i + 1]!, 'the jobs of a group ascend')
        assert(rows.state(row) === RowState.reserved || busy.has(row), 'an older job stays only if it may be running')
      }
    }
    for (const id of this.#replaced) {
      const row = rows.find(id)
      assert(rows.state(row) === RowState.job && !this.#byJob.has(id), 'a replaced job is not reserved and in no group')
      assert(this.toCancel.has(id) || busy.has(row), 'a replaced job will be cancelled')
    }
    let debounced = 0
    for (let row = 0; row < rows.end; row++) if (rows.optional.text(row, 'debounceId') !== '') debounced++
    assert(debounced === this.#byJob.size + this.#replaced.size, 'exactly the jobs with a debounce id are tracked')
  }
}
