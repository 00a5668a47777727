/**
 * Manages the schedules of a partition or of the job queue, on the leader. Each schedule is kept in the replicated
 * store with the time of its next run (tick), so followers need nothing else. This object exists only while the replica
 * leads and has schedules or requests for them.
 *
 * ```
 *  ScheduleRequests --+                         +--> MessageRuns: [ change, joined ] [ messages ]
 *                     +-- ScheduleTable, Runs --+
 *  timer --> Ticks ---+                         +--> JobRuns:     [ put, change ]
 * ```
 */
import { assert } from '../../../../base/assert.ts'
import type { Message } from '../../../../base/effect.ts'
import type { Offset } from '../../../../base/ids.ts'
import { skewMsMax } from '../../../../protocol/domain/schedules/timetable.ts'
import { systemZones, type ZoneTable } from '../../../../base/timing/zones.ts'
import { EntryWriter } from '../../../../storage/pending/entries.ts'
import { SlotState } from '../../../../storage/pending/slots.ts'
import type { Outbox, TimerId } from '../../../../runtime/actor.ts'
import type { ScheduleRequest } from '../../messages.ts'
import { MessageRuns, type MessageRunsOptions } from './message-runs.ts'
import type { ScheduleDependencies } from './dependencies.ts'
import { Receipts } from './receipts.ts'
import type { Runs } from './runs.ts'
import { ScheduleRequests } from './schedule-requests.ts'
import { ScheduleTable } from './schedule-table.ts'
import { type ScheduleBodiesRead, Ticks } from './ticks.ts'
import { schedulesMax } from '../../../../protocol/domain/schedules/timing.ts'
import type { QueueTime } from '../queue-time.ts'

/** The timer fires at least this often, even if nothing is due, because the wall clock may be changed meanwhile. */
const sleepMsMax = 5000
const clockCheckMs = 60_000

interface SchedulesTime extends Message {
  readonly kind: 'schedules-time'
}
export type ScheduleEvent = SchedulesTime | ScheduleBodiesRead

export interface SchedulesOptions extends Omit<ScheduleDependencies, 'zones' | 'runs' | 'entries' | 'whenApplied'> {
  readonly zones?: ZoneTable | undefined
  /** Writes each run's job or message. The job queue passes a writer. Topics pass options for `MessageRuns`. */
  readonly runs: Runs | MessageRunsOptions
}

export interface ScheduleStatus {
  readonly count: number
  readonly countMax: number
  /** The number of schedules in each tube. Those of a topic have the tube ''. */
  readonly countByTube: ReadonlyMap<string, number>
  /** The number of schedules that are due but cannot run, because their owner lacks the permission. */
  readonly suspended: number
  /** The time of the earliest scheduled run that is not being written already, or Infinity if there is none. */
  readonly nextTickMs: number
  /** Like `nextTickMs`, but leaves out the runs that are due by this date, and wait for something other than time. */
  readonly nextTickAfter: (dateMs: number) => number
  /** Yields a sentence for each schedule that has no owner or is suspended. */
  readonly ownerWarnings: (topic: string) => Iterable<string>
}

export class Schedules {
  readonly #dependencies: ScheduleDependencies
  readonly #table: ScheduleTable
  readonly #receipts: Receipts
  readonly #requests: ScheduleRequests
  readonly #ticks: Ticks
  readonly #inFlight: Array<{ readonly end: Offset, readonly applied: (out: Outbox) => void }> = []
  /** The monotonic time of the next check of the clock; undefined until the table is loaded. */
  #checkAt: number | undefined
  #lastDateMs = 0
  #hadJump = false
  #timer: { readonly id: TimerId, readonly at: number } | undefined

  constructor (options: SchedulesOptions) {
    const { runs, zones = systemZones } = options
    const holdsJobs = 'start' in runs
    const dependencies = this.#dependencies = {
      ...options,
      zones,
      runs: holdsJobs ? runs : new MessageRuns(runs),
      entries: new EntryWriter(holdsJobs),
      whenApplied: (end, applied) => this.#inFlight.push({ end, applied })
    }
    this.#table = new ScheduleTable(dependencies)
    this.#receipts = new Receipts(dependencies)
    this.#requests = new ScheduleRequests(dependencies, this.#table, this.#receipts)
    this.#ticks = new Ticks(dependencies, this.#table)
  }

  get isIdle (): boolean {
    return this.#requests.count + this.#inFlight.length === 0
  }
  get isUnused (): boolean {
    return this.#table.count + this.#requests.count + this.#receipts.count + this.#inFlight.length === 0
  }
  /** Whether schedules are due, and wait only for the next event loop turn or for memory. */
  get isBehind (): boolean {
    return this.#ticks.isBehind
  }
  get status (): ScheduleStatus {
    return {
      count: this.#table.count,
      countMax: schedulesMax,
      countByTube: this.#table.countByTube,
      suspended: this.#table.owners.suspendedCount,
      nextTickMs: this.#table.first?.rank ?? Infinity,
      nextTickAfter: dateMs => this.#nextTickAfter(dateMs),
      ownerWarnings: topic => this.#ownerWarnings(topic)
    }
  }

  /** Queues a client's request, even if the leader's store is not up to date yet. Returns false if rejected. */
  request (request: ScheduleRequest, out: Outbox): boolean {
    return this.#requests.add(request, out)
  }

  /** Handles an event. The caller then calls {@link advance}. */
  received (event: ScheduleEvent, { wallMs, dueMs }: QueueTime, out: Outbox): void {
    if (event.kind === 'schedules-time') this.#timer = undefined
    else if (!this.#requests.bodyRead(event.round, wallMs, out)) this.#ticks.bodiesRead(event, dueMs, out)
  }

  /** Serves waiting requests and runs due schedules. The store must have applied all log entries of earlier leaders. */
  advance ({ wallMs, dueMs, now, jump }: QueueTime, out: Outbox, mayRun = true): void {
    if (this.#checkAt === undefined) this.#receipts.load(this.#table.load())
    const { end } = this.#dependencies.store()
    while (this.#inFlight.length > 0 && this.#inFlight[0]!.end <= end) this.#inFlight.shift()!.applied(out)
    this.#table.followLead()
    const endsJump = this.#hadJump && jump === undefined
    this.#hadJump = jump !== undefined
    if (now >= (this.#checkAt ?? now) || endsJump || wallMs < this.#lastDateMs - skewMsMax) {
      this.#checkAt = now + clockCheckMs
      this.#table.checkClock(wallMs)
      this.#receipts.expire(dueMs, wallMs, out)
      this.#dependencies.entries.shrink()
    }
    this.#lastDateMs = wallMs
    // A due schedule takes turns between running and serving clients' requests, so that neither starves the other.
    this.#requests.advance(wallMs, out, true)
    const waitMs = mayRun ? this.#ticks.advance(dueMs, out) : Infinity
    const hasRequests = this.#requests.advance(wallMs, out, false)
    this.#dependencies.runs.countReceipts?.(this.#receipts.count)
    if (!this.isUnused) this.#wake(hasRequests ? 0 : Math.min(waitMs, sleepMsMax), now, out)
  }

  stop (out: Outbox): void {
    this.#requests.stop(out)
    this.#dependencies.runs.countReceipts?.(0)
    this.close()
    if (this.#timer !== undefined) out.cancel(this.#timer.id)
  }

  /** Releases the bytes that scheduled runs have reserved in the thread's limit on writes in flight. */
  close (): void {
    this.#ticks.stop()
  }

  checkInvariants (): void {
    this.#table.checkInvariants()
    this.#requests.checkInvariants()
    this.#ticks.checkInvariants()
    if (this.#checkAt === undefined || this.#inFlight.length > 0) return
    const stored = this.#dependencies.store().slots.countIn(SlotState.schedule)
    assert(this.#table.count + this.#receipts.count === stored, 'the leader knows every stored schedule and receipt')
  }

  #nextTickAfter (dateMs: number): number {
    const table = this.#table
    const timed = table.sorted.filter(one => !one.isHeld && table.progressionOf(one).position.dueMs > dateMs)
    return timed.reduce((firstMs, { rank }) => Math.min(firstMs, rank), Infinity)
  }

  *#ownerWarnings (topic: string): Generator<string> {
    for (const schedule of this.#table.sorted) {
      const { name, tube, ownership, timetable } = schedule
      if (timetable === undefined) continue // it is not committed yet
      const subject = `the schedule ${name} of ${tube === '' ? `topic ${topic}` : `tube ${tube}`}`
      const suspension = this.#table.owners.suspensionOf(schedule)
      if (suspension !== undefined) yield `${subject} is suspended, because ${suspension}`
      if (ownership === undefined) yield `${subject} has no owner, so no ACL or quota limits it; set it again to own it`
    }
  }

  #wake (waitMs: number, now: number, out: Outbox): void {
    // Keep the timer unless the new one is at least 1 ms earlier. Smaller differences come from rounding the date.
    if (this.#timer !== undefined && this.#timer.at - (now + waitMs) < 1) return
    if (this.#timer !== undefined) out.cancel(this.#timer.id)
    this.#timer = { id: out.timer<SchedulesTime>(waitMs, { kind: 'schedules-time' }), at: now + waitMs }
  }
}
