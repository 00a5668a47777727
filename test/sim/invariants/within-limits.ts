/**
 * A tube whose limits precede its jobs and never change has at most `concurrency` reserved jobs, and
 * `keyConcurrency` of one key. In any interval it hands out at most its burst plus what its rate allows, and a new
 * leader begins without the burst. The same holds for each key and `keyRate`. A pick whose attempt was refunded may
 * have had its rate refunded too.
 *
 * The moment of a pick is not in the log. It lies between the claim, or the election, and the append.
 */
import type { OptionalColumns } from '../../../src/storage/pending/optional-columns.ts'
import { SlotState } from '../../../src/storage/pending/slots.ts'
import type { TimedStep } from '../committed-steps.ts'
import type { GroupView } from '../group-view.ts'
import type { Invariant, Violate } from '../invariant.ts'
import { difference, type PlainSlot } from '../pending-view.ts'

/** Clocks may be a tenth too fast. */
const clockRateMax = 1.101

interface Limited {
  readonly slot: PlainSlot
  readonly term: number
  isChanged: boolean
  /** The key of each reserved job. */
  readonly reserved: Map<number, string | undefined>
  readonly picks: Array<
    { readonly id: number, readonly key: string | undefined, readonly earliestMs: number, readonly term: number }
  >
}

export class WithinLimits implements Invariant {
  readonly #violate: Violate
  readonly #tubes = new Map<string, Limited>()
  /** By token, when it was first sent. */
  readonly #claimedMs = new Map<number, number>()

  constructor (violate: Violate) {
    this.#violate = violate
  }

  claimSent (token: number, nowMs: number): void {
    if (!this.#claimedMs.has(token)) this.#claimedMs.set(token, nowMs)
  }

  stepped (_group: GroupView, step: TimedStep): void {
    for (const { id, slot, after } of step.entries) {
      const { tube: name, state } = after ?? slot ?? { tube: '' }
      const tube = this.#tubes.get(name)
      if (state === SlotState.limits && tube === undefined) {
        const isChanged = step.slots.values().some(other => other.tube === name && other !== after)
        this.#tubes.set(name, { slot: after!, term: step.entry.term, isChanged, reserved: new Map(), picks: [] })
      } else if (state === SlotState.limits) tube!.isChanged ||= difference(id, after, tube!.slot) !== undefined
      else if (after?.state !== SlotState.reserved) {
        if (tube?.reserved.delete(id) === true && after !== undefined && after.attempts < slot!.attempts) {
          tube.picks.splice(tube.picks.findLastIndex(pick => pick.id === id), 1)
        }
      } else if (tube?.isChanged === false && !tube.reserved.has(id)) {
        const problem = problemOfSlots(tube, id, after.optional) ?? this.#problemOfRates(tube, id, after, step)
        if (problem !== undefined) this.#violate('WithinLimits', `with job ${id}, tube ${name} ${problem}`)
      }
    }
  }

  #problemOfRates (
    tube: Limited,
    id: number,
    { token, optional: { key } }: PlainSlot,
    step: TimedStep
  ): string | undefined {
    const { rate = 0, perMs = 1, burst = rate, keyRate = 0, keyPerMs = 1, keyBurst = 1 } = tube.slot.optional
    const earliestMs = Math.max(this.#claimedMs.get(token) ?? 0, step.electedMs)
    tube.picks.push({ id, key, earliestMs, term: step.entry.term })
    const ofKey = tube.picks.filter(pick => pick.key === key)
    const problemOfKey = problemOfRate(tube, ofKey, { perMs: keyRate / keyPerMs, burst: keyBurst }, step)
    if (problemOfKey !== undefined) return `${problemOfKey} for key ${key}`
    return problemOfRate(tube, tube.picks, { perMs: rate / perMs, burst }, step)
  }
}

function problemOfRate (
  tube: Limited,
  picks: Limited['picks'],
  allowed: { readonly perMs: number, readonly burst: number },
  { entry: { term }, electedMs, appendedMs }: TimedStep
): string | undefined {
  if (allowed.perMs === 0) return undefined
  const allowedSince = (sinceMs: number): number => allowed.perMs * (appendedMs - sinceMs) * clockRateMax
  const inTerm = picks.filter(pick => pick.term === term).length
  if (term !== tube.term && inTerm > allowedSince(electedMs)) {
    return `hands out ${inTerm} jobs within ${Math.round(appendedMs - electedMs)} ms of an election`
  }
  const times = picks.map(({ earliestMs }) => earliestMs).sort((a, b) => b - a)
  const index = times.findIndex((sinceMs, index) => index + 1 > allowed.burst + allowedSince(sinceMs))
  return index === -1 ? undefined : `hands out ${index + 1} jobs within ${Math.round(appendedMs - times[index]!)} ms`
}

function problemOfSlots ({ slot, reserved }: Limited, id: number, { key }: OptionalColumns): string | undefined {
  const { concurrency = Infinity, keyConcurrency = Infinity } = slot.optional
  reserved.set(id, key)
  if (reserved.size > concurrency) return `has ${reserved.size} reserved jobs`
  const ofKey = [...reserved.values()].filter(other => other === key).length
  return ofKey > keyConcurrency ? `has ${ofKey} reserved jobs of key ${key}` : undefined
}
