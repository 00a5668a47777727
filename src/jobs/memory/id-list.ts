/** The ids of some jobs in ascending order, for lists that continue at a cursor. Removed ids are cleared in bulk. */
import { partitionPoint } from '../../base/collections/partition-point.ts'

export class IdList {
  /** The number of jobs. */
  size = 0
  #ids: number[] = []

  /** The id must be above all earlier ones. */
  add (id: number): void {
    this.size++
    this.#ids.push(id)
  }

  /** Records that one job has left. `members` has the ids of those that stay. */
  removeOne (members: { has(id: number): boolean }): void {
    if (--this.size > 0 && this.#ids.length > 4 * this.size + 64) this.#ids = this.#ids.filter(id => members.has(id))
  }

  /** Returns up to `count` ids above `afterId`. Some of their jobs may have left. */
  after (afterId: number, count: number): number[] {
    const start = partitionPoint(this.#ids.length, index => this.#ids[index]! <= afterId)
    return this.#ids.slice(start, start + count)
  }
}
