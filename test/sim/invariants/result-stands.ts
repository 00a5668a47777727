/**
 * A job that is done stays as it has ended until it expires or results exceed their budget, and each waiter is told
 * just that: its outcome, and the result of the worker that ended it.
 *
 * Relocation changes no column of any row.
 */
import { RowState } from '../../../src/storage/pending/rows.ts'
import { ControlType } from '../../../src/protocol/record/control-types.ts'
import type { TimedStep } from '../committed-steps.ts'
import { isNeeded, outcomeOf } from '../flow-view.ts'
import type { GroupView } from '../group-view.ts'
import type { Invariant, Promises, Violate } from '../invariant.ts'
import { type Counted, dateOf, difference, type PlainRow } from '../pending-view.ts'
import { type JobStatusSeen, resultOf } from '../workflow-observations.ts'

interface Ended {
  readonly atMs: number
  /** Undefined if the job was not kept. */
  readonly row: PlainRow | undefined
  /** The token of the reservation that it had then, or 0 if it had none or was cancelled. */
  readonly token: number
  /** All rows of its queue, as they are now. */
  readonly rows: TimedStep['rows']
}

export class ResultStands implements Invariant {
  readonly #violate: Violate
  readonly #promises: Promises
  readonly #ended = new Map<number, Ended>()

  constructor (violate: Violate, promises: Promises) {
    this.#violate = violate
    this.#promises = promises
  }

  stepped (group: GroupView, { entry, entries, rows }: TimedStep): void {
    for (const one of entries) {
      // A debounced job that arrives after a newer one is stored as cancelled.
      if (one.row === undefined && one.after?.state === RowState.done) {
        this.#ended.set(one.id, { atMs: this.#promises.nowMs(), rows, row: one.after, token: 0 })
      }
      if (one.row === undefined) continue
      const dateMs = (): number => Math.max(dateOf(entry), this.#promises.putBackFromMs(group.leaders.get(entry.term)!))
      const problem = one.type === ControlType.relocated ? problemOfRelocation(one) : this.#problemOf(one, rows, dateMs)
      if (problem !== undefined) this.#violate('ResultStands', `${group.name}: the entry at ${entry.base} ${problem}`)
    }
  }

  jobStatusSeen (seen: JobStatusSeen): void {
    const problem = this.#problemOfStatus(seen)
    if (problem !== undefined) this.#violate('ResultStands', `job ${seen.id} is said to be ${seen.state}${problem}`)
  }

  #problemOf (
    { id, row, after, token: endedBy }: Counted,
    rows: TimedStep['rows'],
    dateMs: () => number
  ): string | undefined {
    const { state, tube, token, due, optional } = row!
    const atMs = this.#promises.nowMs()
    if (state === RowState.done) {
      if (after !== undefined) {
        const { beganMs, otherBeganMs } = optional
        this.#ended.set(id, { ...this.#ended.get(id)!, row: after })
        return difference(id, { ...after, due, optional: { ...after.optional, beganMs, otherBeganMs } }, row)
      }
      const others = [...rows.values()].filter(other => other.state === RowState.done).length
      // A result that was dated by a clock far ahead expires by the time that has really passed.
      const hadItsTime = atMs - (this.#ended.get(id)?.atMs ?? atMs) > Number(optional.keepMs ?? 0)
      const isEarly = due > dateMs() && !hadItsTime && others < this.#promises.resultsMax
      return isEarly ? `removes the result of job ${id} ${due - dateMs()} ms early` : undefined
    }
    if (tube === '' || (after !== undefined && after.state !== RowState.done)) return undefined
    const isReserved = state === RowState.reserved
    this.#ended.set(id, { atMs, rows, row: after, token: isReserved && endedBy !== 0 ? token : 0 })
    return isReserved && after === undefined && optional.keepMs !== undefined ? `does not keep job ${id}` : undefined
  }

  #problemOfStatus ({ id, state, result, sentMs }: JobStatusSeen): string | undefined {
    const ended = this.#ended.get(id)
    if (state === 'unfinished') return ended !== undefined && ended.atMs < sentMs ? ', and had ended before' : undefined
    if (ended === undefined) return ', and has not ended'
    if (state === 'unknown') {
      const isKept = ended.rows.has(id) && (ended.row!.due > this.#promises.latestDateMs() || isNeeded(ended.rows, id))
      return isKept ? ', and is still kept' : undefined
    }
    if (ended.row === undefined) return (state === 'completed') === (ended.token !== 0) ? undefined : ', which is wrong'
    if (state !== outcomeOf(ended.row)) return `, and is ${outcomeOf(ended.row)}`
    const right = state === 'completed' ? resultOf(id, ended.token) : ''
    const isRight = result === undefined ? this.#promises.hasDiskFilled() || !ended.rows.has(id) : result === right
    return isRight ? undefined : ` with ${JSON.stringify(result)}, where "${right}" is right`
  }
}

/** The same entry sets a schedule again. A moved body may be packed differently. */
function problemOfRelocation ({ id, row, after }: Counted): string | undefined {
  if (row!.state === RowState.schedule) return undefined
  const unpacked = (one: PlainRow): PlainRow => ({ ...one, bodyBytes: 0, optional: { ...one.optional, pack: 0 } })
  return difference(id, unpacked(after!), unpacked(row!))
}
