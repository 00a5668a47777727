/** Implements {@link Decisions} without a log. Changes apply at once, and are lost when the process ends. */
import type { Outbox } from '../../runtime/actor.ts'
import type { Decided, StateMachine } from './log-entries.ts'
import type { Decisions } from './state-machine.ts'

export class MemoryDecisions<Entry> implements Decisions<Entry> {
  readonly #machine: StateMachine<Entry>

  constructor (machine: StateMachine<Entry>) {
    this.#machine = machine
  }

  decide (entries: readonly Entry[], decided: Decided, out: Outbox): void {
    for (const entry of entries) this.#machine.apply(entry)
    decided(true, out)
  }

  read (current: Decided, out: Outbox): void {
    current(true, out)
  }
}
