/**
 * Trees of rows, outside the JavaScript heap. The children of a row form a ring, so a child joins at either end and
 * leaves in constant time. A row that is in no tree takes no memory.
 */
import { PagedNumbers } from '../../../base/collections/paged-numbers.ts'

/** For each row, the number of another row, or -1. */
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

  /** Returns -1 for a root. */
  parent (row: number): number {
    return this.#parents.get(row)
  }
  /** Returns -1 for a leaf. */
  firstChild (row: number): number {
    return this.#firsts.get(row)
  }

  children (row: number): number[] {
    const children: number[] = []
    const first = this.#firsts.get(row)
    for (let child = first; child !== -1;) {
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

  /** Takes a row from its parent, if it has one. The row keeps its children. */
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

  /** Gives a row another number, which is in no tree. It keeps its place among its siblings. */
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
}
