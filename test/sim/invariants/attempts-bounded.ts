/**
 * Each reservation spends one attempt. It is refunded only if the worker postpones the job or never got it. A job that
 * the leader takes back is buried exactly if it has had its tube's number of attempts.
 */
import { SlotState } from '../../../src/storage/pending/slots.ts'
import type { TimedStep } from '../committed-steps.ts'
import { outcomeOf } from '../flow-view.ts'
import type { GroupView } from '../group-view.ts'
import type { Invariant, Violate } from '../invariant.ts'
import type { JobHeld } from '../job-observations.ts'
import type { PlainSlot } from '../pending-view.ts'
import type { AttemptEnded, Verdict } from '../workflow-observations.ts'

export class AttemptsBounded implements Invariant {
  readonly #violate: Violate
  /** By tube. Clients set it before the first job, and do not change it. */
  readonly #attemptsMax = new Map<string, number | undefined>()
  /** By job and token. */
  readonly #verdicts = new Map<string, Verdict>()
  /** The jobs whose present reservation has reached its worker, with the token. */
  readonly #held = new Map<number, number>()

  constructor (violate: Violate) {
    this.#violate = violate
  }

  jobHeld ({ id, token }: JobHeld): void {
    this.#held.set(id, token)
  }

  attemptEnded ({ id, token, verdict }: AttemptEnded): void {
    this.#verdicts.set(`${id}/${token}`, verdict)
  }

  stepped (group: GroupView, { entry, entries }: TimedStep): void {
    for (const { id, slot, after } of entries) {
      if (after?.state === SlotState.limits) this.#attemptsMax.set(after.tube, after.optional.attemptsMax)
      if (slot === undefined || after === undefined || slot.tube === '') continue
      const problem = slot.state === SlotState.reserved
        ? this.#problemOfEnd(id, slot, after)
        : this.#problemOf(id, slot, after)
      if (problem === undefined) continue
      const attempts = `${slot.attempts} attempts become ${after.attempts}`
      this.#violate('AttemptsBounded', `${group.name}: at offset ${entry.base}, job ${id} ${problem}; ${attempts}`)
    }
  }

  #problemOf (id: number, slot: PlainSlot, after: PlainSlot): string | undefined {
    if (after.state === SlotState.done) return undefined
    const isReserved = after.state === SlotState.reserved
    if (isReserved) this.#held.delete(id)
    const isKicked = slot.state === SlotState.buried && after.state === SlotState.job
    const right = isKicked ? 0 : slot.attempts + Number(isReserved)
    return after.attempts === right ? undefined : `goes from state ${slot.state} to ${after.state}`
  }

  #problemOfEnd (id: number, slot: PlainSlot, after: PlainSlot): string | undefined {
    const isBuried = after.state === SlotState.buried || outcomeOf(after) === 'failed'
    if (after.state !== SlotState.job && !isBuried) return undefined
    const refund = after.state === SlotState.done ? 0 : slot.attempts - after.attempts
    // The slot keeps the token only if its worker has ended the reservation.
    if (after.token === slot.token) {
      const verdict = this.#verdicts.get(`${id}/${slot.token}`)
      const isRight = refund === Number(verdict === 'postpone') &&
        (verdict === undefined || isBuried === (verdict === 'bury'))
      return isRight ? undefined : `gets state ${after.state} for the verdict ${verdict}`
    }
    if (refund !== 0) {
      return refund === 1 && !isBuried && this.#held.get(id) !== slot.token ? undefined : 'is refunded without a reason'
    }
    const attemptsMax = this.#attemptsMax.get(slot.tube) ?? Infinity
    if (isBuried === slot.attempts >= attemptsMax) return undefined
    return `is taken back and ${isBuried ? 'buried' : 'not buried'}, with a limit of ${attemptsMax}`
  }
}
