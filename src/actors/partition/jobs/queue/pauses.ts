/** Pauses tubes. A pause is stored and replicated like a job, and each request is answered once its change commits. */
import { ErrorCode } from '../../../../protocol/domain/error-code.ts'
import { SlotState } from '../../../../storage/pending/slots.ts'
import type { Outbox } from '../../../../runtime/actor.ts'
import type { JobDependencies } from '../job-dependencies.ts'
import type { PauseTube } from '../messages.ts'
import type { NewJobs } from './new-jobs.ts'
import type { Receipts } from './receipts.ts'
import type { Tube } from './tube.ts'
import { type Due, fixedDeadline } from '../../../../storage/pending/deadlines.ts'

/** The first id for a pause. Pauses share the store with jobs, so their ids start above every possible job id. */
const firstId = 2 ** 52
/** The due time of a pause without end. */
export const never = fixedDeadline(2 ** 52)

type Dependencies = JobDependencies<'replica' | 'busy' | 'jobLimits' | 'tables' | 'time' | 'responses' | 'entries'>
export interface PausesOptions extends Dependencies {
  readonly newJobs: NewJobs
  readonly receipts: Receipts
}

export class Pauses {
  readonly handlers = { 'pause-tube': this.handle.bind(this) }
  readonly #options: PausesOptions
  /** For each tube whose new pause is not committed yet, the later pause requests that wait for that commit. */
  readonly #waiting = new Map<string, PauseTube[]>()
  #nextId = firstId

  constructor (options: PausesOptions) {
    this.#options = options
  }

  handle (request: PauseTube, out: Outbox): void {
    const { replica, busy, tables, entries, receipts, responses, time } = this.#options
    const { pauseMs, isEndless = false, tube: name } = request
    const waiting = this.#waiting.get(name)
    if (waiting !== undefined) {
      waiting.push(request)
      return
    }
    const slot = tables.tubes.find(name)?.pause ?? (isEndless ? -1 : undefined)
    if (slot === undefined) return responses.done(request, false, out)
    if (busy.has(slot)) return busy.wait(slot, () => this.handle(request, out))
    const endMs = slot === -1 ? 0 : tables.slots.due(slot)
    const pause = endMs === never ? 'endless' : endMs > time.dateMs ? 'timed' : 'none'
    if (pause !== (request.ifPause ?? pause)) return responses.changed(request, "the tube's pause has", out)
    if (!replica.canAppend) return responses.fail(request, out)
    const committed = (): void => this.#respond(request, out)
    // The tube is not paused, so there is nothing to write. Confirm leadership before replying, because a newer leader
    // may have paused the tube.
    if (slot === -1 && pauseMs <= 0) return responses.confirm(out, committed)
    const end = isEndless ? { due: never } : time.after(pauseMs)
    if (slot === -1) this.#create(request, end, out)
    else if (pauseMs > 0) receipts.cover(request, () => entries.change(slot, end, committed))
    else receipts.cover(request, () => entries.end(slot, 0, committed))
    out.turnEnd()
  }

  /** Records the id of an existing pause, so that it is not assigned again. */
  seen (id: number): void {
    this.#nextId = Math.max(this.#nextId, id + 1)
  }

  /**
   * Responds to a request whose new pause is committed, and handles the requests that waited for it. Call it only after
   * the store has finished applying the pause. Otherwise a change that one of those requests writes would be reported
   * as committed along with the pause.
   */
  stored (request: PauseTube, out: Outbox): void {
    const waiting = this.#waiting.get(request.tube)!
    this.#waiting.delete(request.tube)
    this.#respond(request, out)
    for (const next of waiting) this.handle(next, out)
  }

  /** Ends the tube's pause if its time is over. */
  endIfDue (tube: Tube): void {
    const { busy, tables, entries, time } = this.#options
    const { pause } = tube
    if (pause === -1 || tables.slots.due(pause) > time.dateMs) return
    if (busy.has(pause)) busy.wait(pause, () => tables.tubes.time(tube))
    else entries.end(pause, 0, () => {})
  }

  stop (): void {
    this.#waiting.clear()
  }

  #create (request: PauseTube, end: Due, out: Outbox): void {
    const { tables, newJobs, responses, time, jobLimits: { pausedTubesMax } } = this.#options
    if (end.due === never && tables.slots.countIn(SlotState.pause) + this.#waiting.size >= pausedTubesMax) {
      const text = `at most ${pausedTubesMax} tubes may be paused: resume those that are no longer used`
      return responses.reject(request, ErrorCode.POLICY_VIOLATION, out, text)
    }
    const setting = { state: SlotState.pause, ...end }
    if (newJobs.putSetting(this.#nextId++, request, setting, time.dateMs, out)) this.#waiting.set(request.tube, [])
  }

  #respond (request: PauseTube, out: Outbox): void {
    const tube = this.#options.tables.tubes.find(request.tube)
    if (tube !== undefined) {
      tube.totals.pauses++
      if (tube.pause !== -1) tube.pauseMs = request.pauseMs
    }
    this.#options.responses.done(request, true, out)
  }
}
