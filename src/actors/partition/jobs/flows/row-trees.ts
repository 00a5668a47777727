/**
 * Parent-child links between jobs, kept outside the JavaScript heap. A `row` is a job's index in the store. Siblings
 * form a circular list, so adding one at either end or removing one takes constant time. Unlinked jobs take no memory.
 */
import { assert } from '../../../../base/assert.ts'
import { PagedNumbers } from '../../../../base/collections/paged-numbers.ts'

/** Maps each job to one related job, such as its parent or next sibling, or to -1 for none. */
class Links {
  readonly #numbers = new PagedNumbers()

  get (row: number): number {
    return this.#numbers.get(row) - 1
  }
  set (row: number, other: number): void {
    this.#numbers.set(row, other + 1)
  }
}

export class RowTrees {
  readonly #parents = new Links()
  readonly #firsts = new Links()
  readonly #nexts = new Links()
  readonly #previous = new Links()

  /** Returns the row of the job's parent, or -1 if it has none. */
  parent (row: number): number {
    return this.#parents.get(row)
  }
  /** Returns the row of the job's first child, or -1 if it has no children. */
  firstChild (row: number): number {
    return this.#firsts.get(row)
  }

  /** Returns the job's first `countMax` children. */
  children (row: number, countMax = Infinity): number[] {
    const children: number[] = []
    const first = this.#firsts.get(row)
    for (let child = first; child !== -1 && children.length < countMax;) {
      children.push(child)
      child = this.#nexts.get(child)
      if (child === first) break
    }
    return children
  }

  /** Makes a row that has no parent the first or the last child of `parent`. */
  attach (row: number, parent: number, isFirst = false): void {
    const first = this.#firsts.get(parent)
    this.#parents.set(row, parent)
    this.#join(first === -1 ? row : this.#previous.get(first), row)
    this.#join(row, first === -1 ? row : first)
    if (isFirst || first === -1) this.#firsts.set(parent, row)
  }

  /** Detaches a job from its parent, if it has one. The job keeps its children. */
  detach (row: number): void {
    const parent = this.#parents.get(row)
    if (parent === -1) return
    const next = this.#nexts.get(row)
    if (this.#firsts.get(parent) === row) this.#firsts.set(parent, next === row ? -1 : next)
    this.#join(this.#previous.get(row), next)
    this.#parents.set(row, -1)
    this.#nexts.set(row, -1)
    this.#previous.set(row, -1)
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

  /** @param end  all rows are below it */
  checkInvariants (end: number): void {
    let unlisted = 0
    for (let row = 0; row < end; row++) {
      if (this.parent(row) !== -1) unlisted++
      for (const child of this.children(row, end)) {
        assert(this.parent(child) === row, 'a job lists only its own children')
        assert(this.#previous.get(this.#nexts.get(child)) === child, 'siblings form a ring')
        unlisted--
      }
    }
    assert(unlisted === 0, 'every child is listed by its parent')
  }
}
