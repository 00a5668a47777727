/**
 * A put with a retry token is stored once, and all its responses name that job. Among the jobs with one debounce id,
 * one runs at a time, none runs after a newer one, and only a newer one ends or displaces a job that has not run.
 */
import { SlotState } from '../../../src/storage/pending/slots.ts'
import type { TimedStep } from '../committed-steps.ts'
import { isUnfinished } from '../flow-view.ts'
import type { GroupView } from '../group-view.ts'
import type { Invariant, Violate } from '../invariant.ts'
import type { Counted } from '../pending-view.ts'
import type { PutAcknowledged } from '../workflow-observations.ts'

export class NewestPutRuns implements Invariant {
  readonly #violate: Violate
  /** The job of each put, by its sequence number. */
  readonly #jobs = new Map<number, number>()
  /** By debounce id, the highest sequence number that was stored, and that was reserved. */
  readonly #stored = new Map<string | undefined, number>()
  readonly #reserved = new Map<string, number>()

  constructor (violate: Violate) {
    this.#violate = violate
  }

  putAcknowledged ({ sequence, id, debounceId }: PutAcknowledged): void {
    if (!this.#jobs.has(sequence) && sequence < (this.#stored.get(debounceId) ?? 0)) this.#jobs.set(sequence, id)
    if (this.#jobs.get(sequence) !== id) this.#violate('NewestPutRuns', `put ${sequence} is not stored as job ${id}`)
  }

  stepped (_group: GroupView, step: TimedStep): void {
    for (const one of step.entries) {
      const trace = (one.slot ?? one.after)?.optional.trace
      const problem = trace === undefined ? undefined : this.#problemOf(one, Number(trace), step)
      if (problem !== undefined) this.#violate('NewestPutRuns', `job ${one.id} of put ${trace} ${problem}`)
    }
  }

  #problemOf ({ id, slot, after, token }: Counted, sequence: number, { slots }: TimedStep): string | undefined {
    if ((this.#jobs.get(sequence) ?? id) !== id) return 'is stored a second time'
    this.#jobs.set(sequence, id)
    const { debounceId } = (slot ?? after)!.optional
    if (debounceId === undefined) return undefined
    const isNewest = sequence >= (this.#stored.get(debounceId) ?? 0)
    if (isNewest) this.#stored.set(debounceId, sequence)
    if (slot === undefined) return isNewest ? undefined : 'is stored after a newer one'
    if (!isUnfinished(after)) return isNewest && token === 0 ? 'is cancelled without a successor' : undefined
    if (after!.state !== SlotState.reserved) return undefined
    if (sequence < (this.#reserved.get(debounceId) ?? 0)) return 'runs after a newer one'
    this.#reserved.set(debounceId, sequence)
    const hasRival = slots.entries().some(([other, { state, optional }]) =>
      other !== id && state === SlotState.reserved && optional.debounceId === debounceId
    )
    return hasRival ? 'runs beside another with its debounce id' : undefined
  }
}
