/**
 * Tracks in memory how the jobs of a flow (a tree of parent and child jobs) depend on each other. A job stores only its
 * parent's id and its `onChildFailure` policy, and the rest is derived. Counts of children are not stored, because a
 * replay of the log would count twice. Nor does the last child's log entry unblock the parent, because that fails when
 * two children finish together.
 *
 * | a job is | while |
 * |---|---|
 * | blocked | a child is unfinished, or the job is doomed |
 * | failed  | a descendant is buried, under the policy `fail` |
 * | doomed  | its parent is cancelled or, under the policy `fail`, a child is; the leader then cancels it too |
 * | needed  | its parent or a child is unfinished; it then keeps its row when it is done |
 */
import { assert } from '../../../../base/assert.ts'
import { NumberMap } from '../../../../base/collections/number-map.ts'
import { PagedNumbers } from '../../../../base/collections/paged-numbers.ts'
import { type Rows, RowState } from '../../../../storage/pending/rows.ts'
import { isJob, StoredOutcome, StoredPolicy } from '../job-rows.ts'
import { RowTrees } from './row-trees.ts'

/** How a job affects its parent job. `failing` also counts as unfinished. Jobs outside flows have `none`. */
const Effect = { none: 0, unfinished: 1, failing: 2, finished: 3, cancelling: 4 } as const

const isUnfinished = (effect: number): boolean => effect === Effect.unfinished || effect === Effect.failing

export class Flows {
  readonly #rows: Rows
  readonly #changed: (row: number) => void
  /** The parent-child links. Failing children come first, so that a buried descendant is found without a search. */
  readonly #trees = new RowTrees()
  readonly #effects = new PagedNumbers()
  /** Three counts per parent job: unfinished children, children that make it fail, and children that cancel it. */
  readonly #unfinished = new PagedNumbers()
  readonly #failing = new PagedNumbers()
  readonly #cancelling = new PagedNumbers()
  /** Child jobs whose parent has not been seen yet because it comes later in the batch, keyed by the parent's id. */
  readonly #early = new NumberMap<number[]>()

  /** @param changed Called for a job whose state may have changed because of its parent or a child. */
  constructor (rows: Rows, changed: (row: number) => void) {
    this.#rows = rows
    this.#changed = changed
  }

  /** Whether the job belongs to a flow, which is a tree of parent and child jobs. */
  has (row: number): boolean {
    return this.#effects.get(row) !== Effect.none
  }

  /** Returns `blocked` or `failed` if the job's parent or children keep it from running, and otherwise undefined. */
  heldAs (row: number): 'blocked' | 'failed' | undefined {
    if (!this.has(row)) return undefined
    if (this.isDoomed(row)) return 'blocked'
    if (this.#failing.get(row) > 0) return 'failed'
    return this.unfinishedChildren(row) > 0 ? 'blocked' : undefined
  }

  /**
   * Whether an unfinished job must be cancelled because a child or its parent was cancelled. A parent that is done must
   * have been cancelled, since nothing else ends a parent before its children.
   */
  isDoomed (row: number): boolean {
    return this.#cancelling.get(row) > 0 || this.#rows.state(this.#trees.parent(row)) === RowState.done
  }

  isNeeded (row: number): boolean {
    const parent = this.#trees.parent(row)
    return this.unfinishedChildren(row) > 0 || (parent !== -1 && this.#rows.state(parent) !== RowState.done)
  }

  /** Whether a failure ends this job instead of burying it, because `onChildFailure` lets its parent run anyway. */
  failsForGood (row: number): boolean {
    return this.#trees.parent(row) !== -1 && !this.isDoomed(row) &&
      this.#rows.optional.number(row, 'onChildFailure') === StoredPolicy.run
  }

  /** Whether the job or one of its descendants can still run without a kick. The job need not be in a flow. */
  canRun (row: number): boolean {
    const [unfinished, failing, state] = [this.#unfinished.get(row), this.#failing.get(row), this.#rows.state(row)]
    if (unfinished === 0) return state === RowState.job || state === RowState.reserved
    return unfinished > failing || this.#trees.children(row, failing).some(child => this.canRun(child))
  }

  unfinishedChildren (row: number): number {
    return this.#unfinished.get(row)
  }

  /** Returns the rows of the job's children, in no particular order. */
  children (row: number): number[] {
    return this.#trees.children(row)
  }

  /** Returns an unfinished job, followed by the unfinished jobs to which its cancellation spreads. */
  reachOf (row: number): number[] {
    const spreadsUp = this.#rows.optional.number(row, 'onChildFailure') === StoredPolicy.fail
    const reach = new Set([row])
    for (const reached of reach) {
      const parent = this.#trees.parent(reached)
      if (spreadsUp && parent !== -1 && isUnfinished(this.#effects.get(parent))) reach.add(parent)
      for (const child of this.children(reached)) if (isUnfinished(this.#effects.get(child))) reach.add(child)
    }
    return [...reach]
  }

  /** For a job that is reported as failed, finds the cause: a descendant that failed and was set aside (buried). */
  buriedBelow (row: number): number {
    let below = row
    while (this.#failing.get(below) > 0) below = this.#trees.firstChild(below)
    return below
  }

  /** Updates the flow for a new or changed job, before it is queued. Parents and children may come in any order. */
  update (row: number): void {
    const { optional } = this.#rows
    if (!optional.has(row) || optional.number(row, 'onChildFailure') === 0) return
    const before = this.#effects.get(row)
    if (before === Effect.none) this.#enter(row)
    const effect = this.#effectOf(row)
    if (effect === before) return
    this.#setEffect(row, effect)
    if (isUnfinished(before) && !isUnfinished(effect)) this.children(row).forEach(child => this.#changed(child))
  }

  /** Unlinks a removed job from its parent and children. Any remaining children have already finished. */
  end (row: number): void {
    const before = this.#effects.get(row)
    if (before === Effect.none) return
    this.#setEffect(row, Effect.none)
    this.#trees.detach(row)
    this.#cancelling.set(row, 0)
    for (const child of this.children(row)) {
      this.#trees.detach(child)
      if (isUnfinished(before)) this.#changed(child)
    }
  }

  /** Called when the store moves a job to another index. The job's links and child counts move with it. */
  move (from: number, to: number): void {
    if (!this.has(from)) return
    this.#trees.move(from, to)
    for (const column of [this.#effects, this.#unfinished, this.#failing, this.#cancelling]) {
      column.set(to, column.get(from))
      column.set(from, 0)
    }
  }

  #enter (row: number): void {
    const rows = this.#rows
    for (const child of this.#early.get(rows.id(row)) ?? []) {
      this.#trees.attach(child, row)
      this.#count(row, this.#effects.get(child), 1)
    }
    this.#early.delete(rows.id(row))
    const parentId = rows.optional.number(row, 'parent')
    if (parentId === 0) return
    const parent = rows.find(parentId)
    if (parent !== -1) return this.#trees.attach(row, parent)
    // The parent was not found. If this job is done, its parent may already have been removed. Otherwise the parent
    // comes later in the same batch, so remember the job until then.
    if (rows.state(row) === RowState.done) return
    const siblings = this.#early.get(parentId)
    if (siblings === undefined) this.#early.set(parentId, [row])
    else siblings.push(row)
  }

  #effectOf (row: number): number {
    const { optional } = this.#rows
    const state = this.#rows.state(row)
    const spreads = optional.number(row, 'onChildFailure') === StoredPolicy.fail
    if (state === RowState.done) {
      return spreads && optional.number(row, 'outcome') === StoredOutcome.cancelled
        ? Effect.cancelling
        : Effect.finished
    }
    return spreads && (state === RowState.buried || this.#failing.get(row) > 0) ? Effect.failing : Effect.unfinished
  }

  /** Sets whether a job blocks, fails or cancels its parent, and recurses upwards. Flows have a depth limit. */
  #setEffect (row: number, effect: number): void {
    const before = this.#effects.get(row)
    const parent = this.#trees.parent(row)
    this.#effects.set(row, effect)
    if (parent === -1) return
    if (before === Effect.failing || effect === Effect.failing) {
      this.#trees.detach(row)
      this.#trees.attach(row, parent, effect === Effect.failing)
    }
    const summary = this.#summaryOf(parent)
    this.#count(parent, before, -1)
    this.#count(parent, effect, 1)
    if (this.#summaryOf(parent) === summary) return
    this.update(parent)
    this.#changed(parent)
  }

  #count (parent: number, effect: number, change: number): void {
    if (isUnfinished(effect)) add(this.#unfinished, parent, change)
    if (effect === Effect.failing) add(this.#failing, parent, change)
    else if (effect === Effect.cancelling) add(this.#cancelling, parent, change)
  }

  /** Returns three bits that tell whether the job has any unfinished, any failing and any cancelling children. */
  #summaryOf (row: number): number {
    return Math.sign(this.#unfinished.get(row)) + 2 * Math.sign(this.#failing.get(row)) +
      4 * Math.sign(this.#cancelling.get(row))
  }

  checkInvariants (): void {
    const rows = this.#rows
    assert(this.#early.size === 0, 'an unfinished job does not outlast its parent')
    for (let row = 0; row < rows.end; row++) {
      const isInFlow = isJob(rows, row) && rows.optional.number(row, 'onChildFailure') !== 0
      const effect = isInFlow ? this.#effectOf(row) : Effect.none
      assert(this.#effects.get(row) === effect, 'the effect of a job follows from its state and its children')
      const parent = isInFlow ? rows.find(rows.optional.number(row, 'parent')) : -1
      assert(this.#trees.parent(row) === parent, 'a job is linked to its stored parent')
      const effects = this.children(row).map(child => this.#effects.get(child))
      const count = (wanted: number): number => effects.filter(other => other === wanted).length
      const failing = count(Effect.failing)
      assert(this.#unfinished.get(row) === count(Effect.unfinished) + failing, 'a job counts its unfinished children')
      assert(this.#failing.get(row) === failing, 'a job counts its failing children')
      assert(this.#cancelling.get(row) === count(Effect.cancelling), 'a job counts its cancelled children')
      assert(effects.lastIndexOf(Effect.failing) === failing - 1, 'the failing children come first')
    }
    this.#trees.checkInvariants(rows.end)
  }
}

const add = (counts: PagedNumbers, row: number, change: number): void => counts.set(row, counts.get(row) + change)
