/**
 * Decides whether a coordinator may grow while one of its replicas is short of memory. Its state differs widely in
 * size, so it is weighed by its bytes. Routine growth of existing groups and transactions has an allowance of its own,
 * which a flood of new or large ones cannot spend.
 */
import { type Admission, type QuotaGrowth, unlimitedMemory } from '../common/state-memory.ts'

/** The bytes that count as one entry of an allowance. They take several times as much on the heap. */
export const entryBytes = 256
/** What an ordinary member, or one step of an ordinary group or transaction, adds at most. */
export const routineBytes = 2048

export class MemoryGate {
  readonly #kind: 'groups' | 'transactions'
  readonly #memory: Admission

  constructor (kind: 'groups' | 'transactions', memory = unlimitedMemory) {
    this.#kind = kind
    this.#memory = memory
  }

  /** Returns why the coordinator cannot grow, or undefined if it can. */
  refusal (
    heldBytes: number,
    addedBytes: number,
    isRoutine: boolean,
    name: string,
    quota?: QuotaGrowth
  ): string | undefined {
    if (addedBytes <= 0 || (quota === undefined && this.#memory.shortage() === undefined)) return undefined
    const growth = { table: this, held: heldBytes / entryBytes, added: addedBytes / entryBytes, drains: isRoutine }
    return this.#memory.refusal(this.#kind, { ...growth, name, quota })?.text
  }
}
