/**
 * Holds each run to the rights and the produce quota of its schedule's owner. Only the owner is stored. A suspension
 * follows from the leader's current ACLs and writes nothing, so the due tick stays due, as in an outage.
 *
 * - A new leader may not know the ACLs yet. Its ticks wait, and it reports no suspension.
 * - A right may be revoked while a body is read, so the rights are checked again just before the write.
 * - The owner's producers and other schedules may keep its quota in debt for ever. A tick therefore pays when it falls
 *   due, and waits only for the debt that was there before it.
 */
import { ErrorCode } from '../../../domain/error-code.ts'
import type { Owner } from '../../../domain/owner.ts'
import type { RunTemplate } from '../../partition/messages.ts'
import type { OwnerRights, ScheduleParts } from './parts.ts'
import { flowTubesOf, type Rejection } from './runs.ts'

export interface StoredOwner extends Owner {
  /** The first other tubes of a flow, so that a list can show a suspension without reading bodies. */
  readonly tubes: readonly string[]
}

/** A schedule's owner, and what this leader has learned since it was set. */
export interface Ownership {
  /** The column that `owner` was read from. */
  readonly text: string
  readonly owner: StoredOwner
  /** A tube that was denied when the flow was last read. */
  deniedTube?: string | undefined
  /** The tick that has been charged, the date at which it was, and the date from which it may run. */
  paid?: { readonly dueMs: number, readonly bytes: number, readonly atMs: number, readonly turnMs: number } | undefined
}

/** The part of a schedule that concerns its owner. */
interface Owned {
  readonly name: string
  readonly tube: string
  readonly ownership?: Ownership | undefined
}

const storedTubesMax = 8
/** A trigger accepts this much debt, which a producer that runs at its quota always has. */
const triggerDebtMsMax = 1000

export const ownerColumn = (owner: Owner, template: RunTemplate): string =>
  JSON.stringify({ ...owner, tubes: flowTubesOf(template).slice(0, storedTubesMax) } satisfies StoredOwner)

export const ownershipOf = (text: string): Ownership | undefined =>
  text === '' ? undefined : { text, owner: JSON.parse(text) }

/** Everything is allowed to a schedule without an owner, and if this broker's security is off. */
export class Owners {
  readonly #parts: ScheduleParts
  readonly #rights: OwnerRights | undefined
  /** The suspensions that hold up a due tick, as the logs have them. */
  readonly #reported = new Map<Owned, string>()

  constructor (parts: ScheduleParts) {
    this.#parts = parts
    this.#rights = parts.ownerRights
  }

  get suspendedCount (): number {
    return this.#reported.size
  }

  /** Forgets what has held up a schedule's tick. Call it when the schedule is set, paused or deleted. */
  forget (schedule: Owned): void {
    this.#reported.delete(schedule)
    if (schedule.ownership !== undefined) schedule.ownership.deniedTube = undefined
  }

  /** Returns why a schedule does not run. It names no other tube, because its readers need not know that. */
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
   * Whether the owner's rights allow a run now. Logs the beginning of a suspension.
   * @param payload  the schedule's payload, for the last check before the run is written
   */
  allows (schedule: Owned, row: number, payload?: Uint8Array): boolean {
    const [rights, { tube, ownership }] = [this.#rights, schedule]
    if (rights === undefined || ownership === undefined) return true
    const { owner } = ownership
    if (!rights.canDecide(owner)) return false
    if (payload !== undefined && owner.tubes.length === storedTubesMax) {
      const tubes = flowTubesOf(this.#parts.runs.templateOf(row, payload))
      ownership.deniedTube = tubes.find(one => !rights.mayWrite(owner, one))
    }
    const suspension = this.suspensionOf(schedule)
    const begins = suspension !== undefined && suspension !== this.#reported.get(schedule)
    if (suspension === undefined) this.forget(schedule)
    else this.#reported.set(schedule, suspension)
    if (begins || payload !== undefined) knownTubes(tube, ownership).forEach(one => rights.audit(owner, one))
    if (begins) {
      ownership.paid = undefined
      this.#parts.events.warn(schedule, `it is suspended, because ${suspension}`)
    }
    return suspension === undefined
  }

  /** Returns the date by which the due tick's lateness is judged. A tick is not missed by waiting for the quota. */
  judgedAt (schedule: Owned, row: number, dateMs: number): number {
    return Math.min(dateMs, this.#paymentOf(schedule, row)?.atMs ?? dateMs)
  }

  /** Charges the due tick unless it has paid already, and returns how long it must still wait. */
  payTick (schedule: Owned, row: number, dateMs: number): number {
    const [rights, { ownership }] = [this.#rights, schedule]
    if (rights === undefined || ownership === undefined) return 0
    const debtMs = Math.ceil(rights.charge(ownership.owner, 0))
    const paid = this.#paymentOf(schedule, row)
    // The debt ends sooner if the quota was raised.
    if (paid !== undefined) return Math.min(debtMs, paid.turnMs - dateMs)
    const bytes = this.#bytesOf(schedule, row)
    rights.charge(ownership.owner, bytes)
    ownership.paid = { dueMs: this.#parts.store().rows.due(row), bytes, atMs: dateMs, turnMs: dateMs + debtMs }
    return debtMs
  }

  /** Checks and charges a triggered run. Its sender pays too, or another's schedule would take it past its quota. */
  admitTrigger (schedule: Owned, row: number, payload: Uint8Array, sender?: Owner): Rejection | undefined {
    const [rights, owner] = [this.#rights, schedule.ownership?.owner]
    if (rights === undefined) return undefined
    if (!this.allows(schedule, row, payload)) {
      const suspension = this.suspensionOf(schedule)
      if (suspension === undefined) return [ErrorCode.NOT_LEADER_OR_FOLLOWER]
      return [ErrorCode.POLICY_VIOLATION, `the schedule is suspended, because ${suspension}; set it again to own it`]
    }
    const payers = (sender?.principal === owner?.principal ? [owner] : [owner, sender]).filter(one => one !== undefined)
    const debtor = payers.find(payer => rights.charge(payer, 0) > triggerDebtMsMax)
    if (debtor !== undefined) {
      return [ErrorCode.THROTTLING_QUOTA_EXCEEDED, `${debtor.principal} is over its producer_byte_rate`]
    }
    for (const payer of payers) rights.charge(payer, this.#bytesOf(schedule, row))
    return undefined
  }

  #paymentOf (schedule: Owned, row: number): Ownership['paid'] {
    const paid = schedule.ownership?.paid
    const isCurrent = paid?.dueMs === this.#parts.store().rows.due(row) && paid.bytes === this.#bytesOf(schedule, row)
    return isCurrent ? paid : undefined
  }

  /** Each run also carries the name of its schedule. */
  #bytesOf ({ name }: Owned, row: number): number {
    return this.#parts.store().rows.bodyBytes(row) + Buffer.byteLength(name)
  }
}

const knownTubes = (tube: string, { owner, deniedTube }: Ownership): string[] =>
  [tube, ...owner.tubes].concat(deniedTube ?? [])
