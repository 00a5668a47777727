/**
 * Cancels a job in any state, with the parents and children to which the cancellation spreads. Each job is locked once
 * it has no uncommitted change, and then all are cancelled together.
 *
 * A completion that has locked its job first stands.
 */
import { assert } from '../../../../base/assert.ts'
import { Operation } from '../../../../protocol/domain/acl.ts'
import { ErrorCode } from '../../../../protocol/domain/error-code.ts'
import { withDeniedTube } from '../../../../protocol/domain/refusal-texts.ts'
import { SlotState } from '../../../../storage/pending/slots.ts'
import type { Outbox } from '../../../../runtime/actor.ts'
import { DueSlots } from '../queue/due-slots.ts'
import type { JobChanges } from '../queue/job-changes.ts'
import type { JobDependencies } from '../job-dependencies.ts'
import type { CancelJob, JobCancelled } from '../messages.ts'
import type { Receipts } from '../queue/receipts.ts'
import type { Statuses } from './statuses.ts'
import type { DueMs } from '../../../../base/timing/dates.ts'

const expiriesPerTurn = 4096
/** How long to wait before trying again to expire a buried job, if another change to it or its flow is pending. */
const busyMs = 100

type Dependencies = JobDependencies<
  'replica' | 'busy' | 'access' | 'tables' | 'time' | 'responses' | 'entries' | 'expiryMs'
>
export interface FlowCancelsOptions extends Dependencies {
  readonly changes: JobChanges
  readonly receipts: Receipts
  readonly statuses: Statuses
}

export class FlowCancels {
  readonly handlers = { 'cancel-job': this.handle.bind(this) }
  /** The buried jobs that are cancelled automatically once their `keepFailedMs` has passed, by expiry time. */
  expiring = new DueSlots()
  readonly #options: FlowCancelsOptions
  /** For each job being cancelled, by id: the job where the cancellation started (its index in the store). */
  readonly #origins = new Map<number, number>()

  constructor (options: FlowCancelsOptions) {
    this.#options = options
  }

  /** The time until {@link processDue} has work to do. */
  get waitMs (): number {
    return this.expiring.count === 0 ? Infinity : this.expiring.nextDue - this.#options.expiryMs(this.#options.time.now)
  }

  handle (request: CancelJob, out: Outbox): void {
    const { replica, busy, access, tables, statuses, receipts, responses } = this.#options
    const { id } = request
    const respond = (found: JobCancelled['found'], tube: string): void =>
      responses.succeed(request, { found, tube }, out)
    const slot = statuses.slotOf(id)
    const tube = slot === -1 ? '' : tables.slots.jobs!.tube(slot)
    if (slot === -1 || !access.allows(request, 'jobCancel', Operation.Delete, tube)) {
      if (slot === -1 || !access.shows(request, Operation.Describe, tube)) {
        return responses.confirm(out, () => respond('unknown', ''))
      }
      const text = withDeniedTube(`cancelling job ${id} needs Delete on`, tube)
      return responses.reject(request, ErrorCode.TOPIC_AUTHORIZATION_FAILED, out, text)
    }
    if (tables.slots.state(slot) === SlotState.done || tables.debounces.isReplaced(slot)) {
      return respond('finished', tube)
    }
    const reach = this.#reachOf(slot)
    if (typeof reach === 'number') return busy.wait(reach, () => this.handle(request, out))
    if (request.from !== undefined && request.from !== statuses.stateOf(slot)) {
      return responses.changed(request, `the state of job ${id} has`, out)
    }
    if (!replica.canAppend) return responses.fail(request, out)
    this.#cancel(reach, out, () => receipts.write(request, { found: 'cancelled', tube }))
    busy.wait(slot, () => respond('cancelled', tube))
  }

  /** Updates when a changed job expires: `keepFailedMs` after it was buried (stored in `due`), or else never. */
  placed (slot: number): void {
    const endMs = this.#endMsOf(slot)
    if (endMs === Infinity) this.expiring.delete(slot)
    else this.expiring.set(slot, endMs)
  }

  /**
   * Cancels a job if it, or a job of its flow, has been buried for too long, even while deletions wait after a jump of
   * the date. Returns the busy job that the caller must then wait for, or undefined if nothing has expired.
   */
  cancelIfOver (slot: number, out: Outbox): number | undefined {
    const buried = this.findOver(slot, this.#options.time.dateMs)
    if (buried === undefined) return undefined
    const reach = this.#reachOf(buried)
    if (typeof reach === 'number') return reach
    this.#cancel(reach, out)
    return buried
  }

  /** Returns the job, or a job of its flow, that has been buried for too long by the given date. */
  findOver (slot: number, dateMs: DueMs): number | undefined {
    if (this.expiring.nextDue > dateMs) return undefined
    return this.#options.tables.flows.reachOf(slot).find(job => this.#endMsOf(job) <= dateMs)
  }

  /** Cancels the jobs that have been buried for too long. */
  processDue (out: Outbox): void {
    for (let left = expiriesPerTurn; left > 0 && this.waitMs <= 0; left--) {
      const slot = this.expiring.first
      this.expiring.set(slot, this.#options.expiryMs(this.#options.time.now) + busyMs)
      const reach = this.#reachOf(slot)
      if (typeof reach === 'number') continue
      this.#cancel(reach, out)
      left -= reach.length
    }
  }

  stop (): void {
    this.expiring = new DueSlots()
    this.#origins.clear()
  }

  #endMsOf (slot: number): number {
    const { slots } = this.#options.tables
    const keepFailedMs = slots.state(slot) === SlotState.buried ? slots.optional.number(slot, 'keepFailedMs') : 0
    return keepFailedMs === 0 ? Infinity : slots.due(slot) + keepFailedMs
  }

  /**
   * Returns an array of all jobs that cancelling this job affects, starting with the job itself. If a change in
   * progress is in the way, returns just the job being changed, not an array. The caller must then wait for that job.
   */
  #reachOf (slot: number): number[] | number {
    const { busy, tables } = this.#options
    if (busy.has(slot)) return slot
    const predecessor = tables.debounces.predecessorOf(slot)
    if (busy.has(predecessor)) return predecessor
    const reach = tables.flows.reachOf(slot)
    // Wait for any overlapping cancellation. If two of them each locked a part of the flow, they would deadlock.
    const shared = reach.find(other => this.#origins.has(tables.slots.id(other)))
    return shared === undefined ? reach : this.#origins.get(tables.slots.id(shared))!
  }

  #cancel (reach: readonly number[], out: Outbox, writeReceipt?: () => void): void {
    const { replica, busy, tables, entries, changes, time } = this.#options
    const ids = reach.map(slot => tables.slots.id(slot))
    const held: number[] = []
    let left = ids.length
    const hold = (id: number): void => {
      const slot = tables.slots.find(id)
      if (slot !== -1 && tables.slots.state(slot) !== SlotState.done) {
        if (busy.has(slot)) return busy.wait(slot, () => hold(id))
        busy.add(slot)
        tables.tubes.pick(slot)
        held.push(slot)
      }
      if (--left > 0) return
      for (const id of ids) this.#origins.delete(id)
      entries.together(() => {
        writeReceipt?.()
        for (const slot of held) changes.cancel(slot)
      })
      if (entries.isOverdue && replica.canAppend) entries.flush(time.dateMs, out)
      out.turnEnd()
    }
    for (const id of ids) this.#origins.set(id, reach[0]!)
    ids.forEach(hold)
  }

  checkInvariants (): void {
    const { busy, tables: { slots } } = this.#options
    const expires = (slot: number): boolean =>
      slots.state(slot) === SlotState.buried && slots.optional.number(slot, 'keepFailedMs') > 0
    this.expiring.checkInvariants(expires)
    for (let slot = 0; slot < slots.end; slot++) {
      assert(this.expiring.has(slot) === expires(slot), 'exactly the buried jobs with keepFailedMs expire')
    }
    for (const origin of this.#origins.values()) assert(busy.has(origin), 'a cancellation has locked its first job')
  }
}
