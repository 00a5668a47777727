/**
 * Applies the ACLs and produce quota of a schedule's owner to each run. If the leader's current ACLs deny a run, the
 * schedule is suspended. A suspension is not stored, so the run simply stays due, as in an outage.
 *
 * - A new leader may not know the ACLs yet. Its runs wait, and it reports no suspension.
 * - A right may be revoked while a body is read, so the rights are checked again just before the write.
 * - The owner's producers and other schedules may keep it over its quota forever. A run is therefore charged when it
 *   falls due, and waits only as long as the owner was throttled at that moment.
 */
import { ErrorCode } from '../../../../protocol/domain/error-code.ts'
import type { Owner } from '../../../../protocol/domain/owner.ts'
import type { RunTemplate } from '../../messages.ts'
import type { OwnerRights, ScheduleDependencies } from './dependencies.ts'
import { flowTubesOf, type Rejection } from './runs.ts'

export interface StoredOwner extends Owner {
  /** The first few other tubes (queues) that the schedule puts jobs into. This copy saves ACL checks a disk read. */
  readonly tubes: readonly string[]
}

/** A schedule's owner, with this leader's in-memory results of checking the owner's ACLs and quota. */
export interface Ownership {
  /** The stored JSON text that `owner` was parsed from. */
  readonly text: string
  readonly owner: StoredOwner
  /** A tube that the owner may not write to, found when the schedule's full list of jobs was last read. */
  deniedTube?: string | undefined
  /** The run that the owner's quota has already paid for. It was charged at `atMs`, and may start at `turnMs`. */
  paid?: { readonly dueMs: number, readonly bytes: number, readonly atMs: number, readonly turnMs: number } | undefined
}

interface Owned {
  readonly name: string
  readonly tube: string
  readonly ownership?: Ownership | undefined
}

/** A missing right for a flow's further tubes is noticed only when a run is due. */
const storedTubesMax = 8
/**
 * A throttled user may still trigger a run by hand if the throttle delay is at most this long. The allowance is needed
 * because a user who sends at the full quota is always throttled a little.
 */
const triggerDebtMsMax = 1000

export const ownerColumn = (owner: Owner, template: RunTemplate): string =>
  JSON.stringify({ ...owner, tubes: flowTubesOf(template).slice(0, storedTubesMax) } satisfies StoredOwner)

export const ownershipOf = (text: string): Ownership | undefined =>
  text === '' ? undefined : { text, owner: JSON.parse(text) }

/** Checks the ACLs and quota of a schedule's owner. The checks always pass if there is no owner or security is off. */
export class Owners {
  readonly #dependencies: ScheduleDependencies
  readonly #rights: OwnerRights | undefined
  /** For each schedule that is due but suspended for lack of rights, the reason that was last logged. */
  readonly #reported = new Map<Owned, string>()

  constructor (dependencies: ScheduleDependencies) {
    this.#dependencies = dependencies
    this.#rights = dependencies.ownerRights
  }

  get suspendedCount (): number {
    return this.#reported.size
  }

  /** Forgets why a schedule was suspended. Call it when the schedule is set, paused or deleted. */
  forget (schedule: Owned): void {
    this.#reported.delete(schedule)
    if (schedule.ownership !== undefined) schedule.ownership.deniedTube = undefined
  }

  /** Returns why the owner may not run the schedule. Omits tube names, which the client may have no right to see. */
  suspensionOf ({ tube, ownership }: Owned): string | undefined {
    const rights = this.#rights
    if (ownership === undefined || rights?.canDecide(ownership.owner) !== true) return undefined
    const { owner } = ownership
    if (rights.isDeleted(owner)) return `its owner ${owner.principal} was deleted`
    const denied = knownTubes(tube, ownership).find(one => !rights.mayWrite(owner, one))
    if (denied === undefined) return undefined
    const place = tube === '' ? 'the topic' : denied === tube ? 'the tube' : 'a tube of its flow'
    return `its owner ${owner.principal} (from ${owner.host}) lacks Write on ${place}`
  }

  /**
   * Whether the schedule's owner has the rights to run it now. If not, it is suspended, which is logged once.
   * @param payload  the schedule's payload, for the last check before the run is written
   */
  allows (schedule: Owned, slot: number, payload?: Uint8Array): boolean {
    const [rights, { tube, ownership }] = [this.#rights, schedule]
    if (rights === undefined || ownership === undefined) return true
    const { owner } = ownership
    if (!rights.canDecide(owner)) return false
    if (payload !== undefined && owner.tubes.length === storedTubesMax) {
      const tubes = flowTubesOf(this.#dependencies.runs.templateOf(slot, payload))
      ownership.deniedTube = tubes.find(one => !rights.mayWrite(owner, one))
    }
    const suspension = this.suspensionOf(schedule)
    const begins = suspension !== undefined && suspension !== this.#reported.get(schedule)
    if (suspension === undefined) this.forget(schedule)
    else this.#reported.set(schedule, suspension)
    if (begins || payload !== undefined) knownTubes(tube, ownership).forEach(one => rights.audit(owner, one))
    if (begins) {
      ownership.paid = undefined
      this.#dependencies.events.warn(schedule, `it is suspended, because ${suspension}`)
    }
    return suspension === undefined
  }

  /** Returns the time to use as "now" when checking if a run is too late. It excludes any wait for the quota. */
  judgedAt (schedule: Owned, slot: number, dateMs: number): number {
    return Math.min(dateMs, this.#paymentOf(schedule, slot)?.atMs ?? dateMs)
  }

  /** Charges a schedule's due run once to its owner's produce quota. Returns how long the quota still delays it. */
  payTick (schedule: Owned, slot: number, dateMs: number): number {
    const [rights, { ownership }] = [this.#rights, schedule]
    if (rights === undefined || ownership === undefined) return 0
    const debtMs = Math.ceil(rights.charge(ownership.owner, 0))
    const paid = this.#paymentOf(schedule, slot)
    // The run was already charged. It waits out the delay computed then, or less if the quota was raised since.
    if (paid !== undefined) return Math.min(debtMs, paid.turnMs - dateMs)
    const bytes = this.#bytesOf(schedule, slot)
    rights.charge(ownership.owner, bytes)
    ownership.paid = { dueMs: this.#dependencies.store().slots.due(slot), bytes, atMs: dateMs, turnMs: dateMs + debtMs }
    return debtMs
  }

  /** Authorizes a manual run, and charges both owner and caller, so nobody evades a quota via others' schedules. */
  admitTrigger (schedule: Owned, slot: number, payload: Uint8Array, sender?: Owner): Rejection | undefined {
    const [rights, owner] = [this.#rights, schedule.ownership?.owner]
    if (rights === undefined) return undefined
    if (!this.allows(schedule, slot, payload)) {
      const suspension = this.suspensionOf(schedule)
      if (suspension === undefined) return [ErrorCode.NOT_LEADER_OR_FOLLOWER]
      return [ErrorCode.POLICY_VIOLATION, `the schedule is suspended, because ${suspension}; set it again to own it`]
    }
    const payers = (sender?.principal === owner?.principal ? [owner] : [owner, sender]).filter(one => one !== undefined)
    const debtor = payers.find(payer => rights.charge(payer, 0) > triggerDebtMsMax)
    if (debtor !== undefined) {
      return [ErrorCode.THROTTLING_QUOTA_EXCEEDED, `${debtor.principal} is over its producer_byte_rate`]
    }
    for (const payer of payers) rights.charge(payer, this.#bytesOf(schedule, slot))
    return undefined
  }

  #paymentOf (schedule: Owned, slot: number): Ownership['paid'] {
    const paid = schedule.ownership?.paid
    const isCurrent = paid?.dueMs === this.#dependencies.store().slots.due(slot) &&
      paid.bytes === this.#bytesOf(schedule, slot)
    return isCurrent ? paid : undefined
  }

  /** Returns the bytes that one run costs in quota: the body, plus the schedule's name, which each run carries. */
  #bytesOf ({ name }: Owned, slot: number): number {
    return this.#dependencies.store().slots.bodyBytes(slot) + Buffer.byteLength(name)
  }
}

const knownTubes = (tube: string, { owner, deniedTube }: Ownership): string[] =>
  [tube, ...owner.tubes].concat(deniedTube ?? [])
