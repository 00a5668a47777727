/**
 * A job that is done stays as it has ended until it expires or results exceed their budget, and each waiter is told
 * just that: its outcome, and the result of the worker that ended it. It may lose its value, but never an idempotency
 * key that a client has chosen.
 *
 * Relocation changes no column of any slot.
 */
import { SlotState } from '../../../src/storage/pending/slots.ts'
import { ControlType } from '../../../src/protocol/record/control-types.ts'
import type { TimedStep } from '../committed-steps.ts'
import { isNeeded, outcomeOf } from '../flow-view.ts'
import type { GroupView } from '../group-view.ts'
import type { Invariant, Promises, Violate } from '../invariant.ts'
import { type Counted, dateOf, difference, type PlainSlot } from '../pending-view.ts'
import { type JobStatusSeen, resultOf } from '../workflow-observations.ts'

interface Ended {
  readonly atMs: number
  /** Undefined if the job was not kept. */
  readonly slot: PlainSlot | undefined
  /** The token of the reservation that it had then, or 0 if it had none or was cancelled. */
  readonly token: number
  /** All slots of its queue, as they are now. */
  readonly slots: TimedStep['slots']
}

export class ResultStands implements Invariant {
  readonly #violate: Violate
  readonly #promises: Promises
  readonly #ended = new Map<number, Ended>()

  constructor (violate: Violate, promises: Promises) {
    this.#violate = violate
    this.#promises = promises
  }

  stepped (group: GroupView, { entry, entries, slots }: TimedStep): void {
    for (const one of entries) {
      // A debounced job that arrives after a newer one is stored as cancelled.
      if (one.slot === undefined && one.after?.state === SlotState.done) {
        this.#ended.set(one.id, { atMs: this.#promises.nowMs(), slots, slot: one.after, token: 0 })
      }
      if (one.slot === undefined) continue
      const dateMs = (): number => Math.max(dateOf(entry), this.#promises.putBackFromMs(group.leaders.get(entry.term)!))
      const problem = one.type === ControlType.relocated
        ? problemOfRelocation(one)
        : this.#problemOf(one, slots, dateMs)
      if (problem !== undefined) this.#violate('ResultStands', `${group.name}: the entry at ${entry.base} ${problem}`)
    }
  }

  jobStatusSeen (seen: JobStatusSeen): void {
    const problem = this.#problemOfStatus(seen)
    if (problem !== undefined) this.#violate('ResultStands', `job ${seen.id} is said to be ${seen.state}${problem}`)
  }

  #problemOf (
    { id, slot, after, token: endedBy }: Counted,
    slots: TimedStep['slots'],
    dateMs: () => number
  ): string | undefined {
    const { state, tube, token, due, optional, ownId, bodyBytes } = slot!
    const atMs = this.#promises.nowMs()
    if (state === SlotState.done) {
      if (after !== undefined) {
        const { beganMs, otherBeganMs, hasValue } = optional
        this.#ended.set(id, { ...this.#ended.get(id)!, slot: after })
        const losesValue = hasValue === 1 && after.optional.hasValue === undefined
        const columns = { ...after.optional, beganMs, otherBeganMs, ...losesValue && { hasValue } }
        return difference(id, { ...after, due, optional: columns, ...losesValue && { bodyBytes } }, slot)
      }
      const others = [...slots.values()].filter(other => other.state === SlotState.done).length
      // A result that was dated by a clock far ahead expires by the time that has really passed.
      const hadItsTime = atMs - (this.#ended.get(id)?.atMs ?? atMs) > Number(optional.keepMs ?? 0)
      const isEvicted = others >= this.#promises.resultsMax && (ownId === '' || optional.isRun === 1)
      const isEarly = due > dateMs() && !hadItsTime && !isEvicted
      return isEarly ? `removes the result of job ${id} ${due - dateMs()} ms early` : undefined
    }
    if (tube === '' || (after !== undefined && after.state !== SlotState.done)) return undefined
    const isReserved = state === SlotState.reserved
    this.#ended.set(id, { atMs, slots, slot: after, token: isReserved && endedBy !== 0 ? token : 0 })
    return isReserved && after === undefined && optional.keepMs !== undefined ? `does not keep job ${id}` : undefined
  }

  #problemOfStatus ({ id, state, result, sentMs }: JobStatusSeen): string | undefined {
    const ended = this.#ended.get(id)
    if (state === 'unfinished') return ended !== undefined && ended.atMs < sentMs ? ', and had ended before' : undefined
    if (ended === undefined) return ', and has not ended'
    if (state === 'unknown') {
      const isKept = ended.slots.has(id) &&
        (ended.slot!.due > this.#promises.latestDateMs() || isNeeded(ended.slots, id))
      return isKept ? ', and is still kept' : undefined
    }
    if (ended.slot === undefined) {
      return (state === 'completed') === (ended.token !== 0) ? undefined : ', which is wrong'
    }
    if (state !== outcomeOf(ended.slot)) return `, and is ${outcomeOf(ended.slot)}`
    const right = state === 'completed' ? resultOf(id, ended.token) : ''
    const isRight = result === undefined ? this.#promises.hasDiskFilled() || !ended.slots.has(id) : result === right
    return isRight ? undefined : ` with ${JSON.stringify(result)}, where "${right}" is right`
  }
}

/** The same entry sets a schedule again. A moved body may be packed differently. */
function problemOfRelocation ({ id, slot, after }: Counted): string | undefined {
  if (slot!.state === SlotState.schedule) return undefined
  const unpacked = (one: PlainSlot): PlainSlot => ({ ...one, bodyBytes: 0, optional: { ...one.optional, pack: 0 } })
  return difference(id, unpacked(after!), unpacked(slot!))
}
