/**
 * Parent-child links between jobs, kept outside the JavaScript heap. A `slot` is a job's index in the store. Siblings
 * form a circular list, so adding one at either end or removing one takes constant time. Unlinked jobs take no memory.
 */
import { assert } from '../../../../base/assert.ts'
import { PagedNumbers } from '../../../../base/collections/paged-numbers.ts'

/** Maps each job to one related job, such as its parent or next sibling, or to -1 for none. */
class Links {
  readonly #numbers = new PagedNumbers()

  get (slot: number): number {
    return this.#numbers.get(slot) - 1
  }
  set (slot: number, other: number): void {
    this.#numbers.set(slot, other + 1)
  }
}

export class SlotTrees {
  readonly #parents = new Links()
  readonly #firsts = new Links()
  readonly #nexts = new Links()
  readonly #previous = new Links()

  /** Returns the slot of the job's parent, or -1 if it has none. */
  parent (slot: number): number {
    return this.#parents.get(slot)
  }
  /** Returns the slot of the job's first child, or -1 if it has no children. */
  firstChild (slot: number): number {
    return this.#firsts.get(slot)
  }

  /** Returns the job's first `countMax` children. */
  children (slot: number, countMax = Infinity): number[] {
    const children: number[] = []
    const first = this.#firsts.get(slot)
    for (let child = first; child !== -1 && children.length < countMax;) {
      children.push(child)
      child = this.#nexts.get(child)
      if (child === first) break
    }
    return children
  }

  /** Makes a slot that has no parent the first or the last child of `parent`. */
  attach (slot: number, parent: number, isFirst = false): void {
    const first = this.#firsts.get(parent)
    this.#parents.set(slot, parent)
    this.#join(first === -1 ? slot : this.#previous.get(first), slot)
    this.#join(slot, first === -1 ? slot : first)
    if (isFirst || first === -1) this.#firsts.set(parent, slot)
  }

  /** Detaches a job from its parent, if it has one. The job keeps its children. */
  detach (slot: number): void {
    const parent = this.#parents.get(slot)
    if (parent === -1) return
    const next = this.#nexts.get(slot)
    if (this.#firsts.get(parent) === slot) this.#firsts.set(parent, next === slot ? -1 : next)
    this.#join(this.#previous.get(slot), next)
    this.#parents.set(slot, -1)
    this.#nexts.set(slot, -1)
    this.#previous.set(slot, -1)
  }

  /** Moves a job's links to a new index, which must have no links yet. The job keeps its place among its siblings. */
  move (from: number, to: number): void {
    for (const child of this.children(from)) this.#parents.set(child, to)
    this.#firsts.set(to, this.#firsts.get(from))
    this.#firsts.set(from, -1)
    const parent = this.#parents.get(from)
    if (parent === -1) return
    this.#parents.set(to, parent)
    this.#join(to, this.#nexts.get(from))
    this.#join(from, to)
    this.detach(from)
  }

  #join (before: number, after: number): void {
    this.#nexts.set(before, after)
    this.#previous.set(after, before)
  }

  /** @param end  all slots are below it */
  checkInvariants (end: number): void {
    let unlisted = 0
    for (let slot = 0; slot < end; slot++) {
      if (this.parent(slot) !== -1) unlisted++
      for (const child of this.children(slot, end)) {
        assert(this.parent(child) === slot, 'a job lists only its own children')
        assert(this.#previous.get(this.#nexts.get(child)) === child, 'siblings form a ring')
        unlisted--
      }
    }
    assert(unlisted === 0, 'every child is listed by its parent')
  }
}
