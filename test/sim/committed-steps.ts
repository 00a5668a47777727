/** Follows the committed entries of all partitions once, for the invariants that judge whole steps. */
import type { Entry, GroupView } from './group-view.ts'
import { PlainSlots, type Step } from './pending-view.ts'

/** Times are of the world. */
export interface TimedStep extends Step {
  readonly appendedMs: number
  /** When its leader was elected. */
  readonly electedMs: number
}

interface Followed {
  readonly slots: PlainSlots
  /** By term, and then by offset. */
  readonly terms: Map<number, { readonly electedMs: number, readonly appendedMs: Map<number, number> }>
}

export class CommittedSteps {
  readonly #nowMs: () => number
  readonly #stepped: (group: GroupView, step: TimedStep) => void
  readonly #groups = new Map<GroupView, Followed>()

  constructor (nowMs: () => number, stepped: (group: GroupView, step: TimedStep) => void) {
    this.#nowMs = nowMs
    this.#stepped = stepped
  }

  /** Call it for each batch that any replica appends. The leader is the first to do so. */
  appended (group: GroupView, { term, base }: Entry): void {
    this.elected(group, term)
    const { appendedMs } = this.#of(group).terms.get(term)!
    if (!appendedMs.has(base)) appendedMs.set(base, this.#nowMs())
  }

  /** Call it when a replica takes the lead. An only voter appends nothing at that moment. */
  elected (group: GroupView, term: number): void {
    const { terms } = this.#of(group)
    if (!terms.has(term)) terms.set(term, { electedMs: this.#nowMs(), appendedMs: new Map() })
  }

  /** Reports the steps that were committed since the last call, and returns the slots after them. */
  follow (group: GroupView): Step['slots'] {
    const { slots } = this.#of(group)
    slots.follow(group)
    return slots.slots
  }

  #of (group: GroupView): Followed {
    const known = this.#groups.get(group)
    if (known !== undefined) return known
    const followed: Followed = { slots: new PlainSlots(), terms: new Map() }
    followed.slots.onStep = ({ entry, data, entries, slots }) => {
      const { electedMs, appendedMs } = followed.terms.get(entry.term)!
      this.#stepped(group, { entry, data, entries, slots, appendedMs: appendedMs.get(entry.base)!, electedMs })
    }
    this.#groups.set(group, followed)
    return followed
  }
}
