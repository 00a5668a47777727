/**
 * Each tick of a schedule runs once, in the step that moves the schedule past it, or is dropped by a policy and
 * counted. Setting a schedule again moves it only if its ticks change. A schedule goes back only if a wrong clock has
 * put it hours ahead. The ticks of an outage wait for each other, and a paused schedule runs only when it is triggered.
 *
 * The ticks are computed here by arithmetic, because the clients' cron expressions only step through seconds.
 */
import { catchesUpAfterPause, type Timing, timingOfRule } from '../../../src/protocol/domain/schedules/timing.ts'
import { SlotState } from '../../../src/storage/pending/slots.ts'
import { ControlType } from '../../../src/protocol/record/control-types.ts'
import type { TimedStep } from '../committed-steps.ts'
import type { GroupView } from '../group-view.ts'
import type { Invariant, Promises, Violate } from '../invariant.ts'
import { messagesOf } from '../message-view.ts'
import { type Counted, dateOf, type PlainSlot } from '../pending-view.ts'
import type { ScheduleSet } from '../workflow-observations.ts'

const aheadMsMax = 3 * 3_600_000
const outageMsMin = 3000
const countedTicksMax = 1000
/** Without faults, a leader appends a step within this time of deciding on it. */
const slackMs = 1500

interface Run {
  readonly name: string
  readonly tickMs: number
  /** The id of its job, or -1 for a message. */
  readonly job: number
}

interface History {
  /** The ticks that have run, and whether the schedule has been deleted or put back since. */
  readonly ran: Map<number, { mayRepeat: boolean }>
  /** Its timings, each with the world's time at which it was replaced. */
  readonly timings: Array<{ readonly timing: Timing, untilMs: number }>
  lastJob?: LastJob | undefined
}

interface LastJob {
  isActive: boolean
  /** When it last stopped being ready, delayed or reserved. */
  inactiveMs: number
}

/** One schedule in one step. */
interface Move {
  readonly slot: PlainSlot
  readonly after: PlainSlot
  readonly runs: readonly Run[]
  readonly step: TimedStep
  /** The latest date that the leader may have decided by. */
  readonly dateMs: number
}

export class OneRunPerTick implements Invariant {
  readonly #violate: Violate
  readonly #promises: Promises
  /** By name, which is unique in a run. */
  readonly #histories = new Map<string, History>()
  readonly #jobs = new Map<number, LastJob>()

  constructor (violate: Violate, promises: Promises) {
    this.#violate = violate
    this.#promises = promises
  }

  scheduleSet ({ name, timing, sentMs }: ScheduleSet): void {
    const isSame = (other: Timing): boolean =>
      Object.entries(timing).every(([key, value]) => other[key as 'cron'] === value)
    if (this.#historyOf(name).timings.some(one => one.untilMs >= sentMs && isSame(one.timing))) return
    this.#violate('OneRunPerTick', `a timing of schedule ${name} is acknowledged and not committed`)
  }

  stepped (group: GroupView, step: TimedStep): void {
    let runs = runsOf(step)
    for (const one of step.entries) {
      if ((one.slot ?? one.after)?.tube !== '') this.#followJob(one)
      if ((one.slot ?? one.after)?.optional.rule === undefined) continue
      const name = (one.slot ?? one.after)!.optional.name!
      const own = runs.filter(run => run.name === name)
      runs = runs.filter(run => run.name !== name)
      const dateMs = Math.max(dateOf(step.entry), this.#promises.putBackFromMs(group.leaders.get(step.entry.term)!))
      const problem = this.#problemOf(this.#historyOf(name), one, { runs: own, step, dateMs })
      if (problem !== undefined) this.#fail(group, step, `schedule ${name} ${problem}`)
    }
    for (const { name, tickMs } of runs) this.#fail(group, step, `schedule ${name} runs ${tickMs} without moving on`)
  }

  #fail (group: GroupView, { entry }: TimedStep, what: string): void {
    this.#violate('OneRunPerTick', `${group.name}: at offset ${entry.base}, ${what}`)
  }

  #historyOf (name: string): History {
    if (!this.#histories.has(name)) this.#histories.set(name, { ran: new Map(), timings: [] })
    return this.#histories.get(name)!
  }

  #followJob ({ id, after }: Counted): void {
    const job = this.#jobs.get(id)
    if (job === undefined) return
    const isActive = after?.state === SlotState.job || after?.state === SlotState.reserved
    if (job.isActive && !isActive) job.inactiveMs = this.#promises.nowMs()
    job.isActive = isActive
  }

  #problemOf (
    history: History,
    { type, slot, after }: Counted,
    rest: Omit<Move, 'slot' | 'after'>
  ): string | undefined {
    if (slot?.optional.rule !== after?.optional.rule) {
      if (slot !== undefined) history.timings.at(-1)!.untilMs = this.#promises.nowMs()
      if (after !== undefined) history.timings.push({ timing: timingOf(after), untilMs: Infinity })
    }
    if (after === undefined) {
      history.lastJob = undefined
      return allowRepeats(history)
    }
    if (type !== ControlType.change) return problemOfSetting(slot, after, rest)
    const move = { ...rest, slot: slot!, after }
    if (slot!.optional.isPaused !== after.optional.isPaused) return problemOfPause(history, move)
    if (after.due === slot!.due) return this.#problemOfStandstill(history, move)
    if (slot!.optional.isPaused === 1) return 'ticks during its pause'
    if (isCorrection(move)) return undefined
    if (after.due > slot!.due) return this.#problemOfTicks(history, move)
    return wasAhead(slot!, after) && move.runs.length === 0
      ? allowRepeats(history)
      : `goes from ${slot!.due} to ${after.due}`
  }

  /** Only a trigger runs without moving on, at a time that is no tick. */
  #problemOfStandstill (history: History, { slot, after, runs: [run, second] }: Move): string | undefined {
    if (slot.optional.droppedTicks !== after.optional.droppedTicks) return 'drops a tick without moving on'
    if (run === undefined) return undefined
    if (second !== undefined || isTick(timingOf(slot), run.tickMs)) return `runs ${run.tickMs} without moving on`
    history.ran.set(run.tickMs, { mayRepeat: true })
    if (run.job !== -1) this.#jobs.set(run.job, history.lastJob = { isActive: true, inactiveMs: Infinity })
    return undefined
  }

  #problemOfTicks (history: History, move: Move): string | undefined {
    const { slot, after, runs, dateMs } = move
    const timing = timingOf(slot)
    const ticks = ticksBetween(slot, after)
    if (ticks === undefined) return `goes from ${localOf(slot)} to ${localOf(after)}, which is no later tick`
    if (ticks.at(-1)! > dateMs) return `passes ${ticks.at(-1)} at ${dateMs} already`
    const dropped = (after.optional.droppedTicks ?? 0) - (slot.optional.droppedTicks ?? 0)
    if (ticks.length < countedTicksMax && dropped !== ticks.length - runs.length) {
      return `passes ${ticks.length} ticks, runs ${runs.length} and counts ${dropped} as dropped`
    }
    const keepsMerged = after.due <= (after.optional.backlogMs ?? 0) - timing.windowMs
    const owesMerged = timing.missed === 'once' && runs.length === 0 && !keepsMerged
    const isOwed = (tickMs: number): boolean =>
      dateMs - tickMs < timing.windowMs || (owesMerged && tickMs === ticks.at(-1))
    const { backlogMs = 0, freshMs = 0 } = timing.overlap === 'skip' ? slot.optional : {}
    const mayOverlap = (tickMs: number): boolean =>
      slot.due <= backlogMs ? tickMs > backlogMs && tickMs < freshMs : this.#mayOverlap(history, move)
    const lost = ticks.find(tickMs => isOwed(tickMs) && !runs.some(run => run.tickMs === tickMs) && !mayOverlap(tickMs))
    if (lost !== undefined && !history.ran.has(lost)) return `drops ${lost}`
    for (const run of runs) {
      const problem = ticks.includes(run.tickMs) ? this.#run(history, run, move) : 'which it does not pass'
      if (problem !== undefined) return `runs ${run.tickMs}, ${problem}`
    }
    return undefined
  }

  /** Whether the leader may have found the last run unfinished, without an outage before. */
  #mayOverlap ({ lastJob }: History, { slot, step }: Move): boolean {
    if (timingOf(slot).overlap !== 'skip' || lastJob === undefined) return false
    const isLate = dateOf(step.entry) - slot.due > periodOf(timingOf(slot)) + outageMsMin + slackMs
    if (isLate && this.#promises.soundFromMs() + slackMs < step.appendedMs) return false
    return lastJob.isActive || step.appendedMs < Math.max(lastJob.inactiveMs, this.#promises.soundFromMs()) + slackMs
  }

  #run (history: History, { tickMs, job }: Run, { slot, after, step }: Move): string | undefined {
    const { windowMs, missed, overlap } = timingOf(slot)
    if (history.ran.get(tickMs)?.mayRepeat === false) return 'which has run before'
    history.ran.set(tickMs, { mayRepeat: false })
    const { backlogMs = 0 } = slot.optional
    const judgedMs = slot.due <= backlogMs ? Math.min(backlogMs, dateOf(step.entry)) : dateOf(step.entry)
    const isLongMissed = judgedMs - (missed === 'skip' ? tickMs : after.due) > windowMs + slackMs
    if (isLongMissed && this.#promises.soundFromMs() < step.appendedMs) return `against the policy ${missed}`
    if (job === -1) return undefined
    const overlaps = overlap !== 'allow' && history.lastJob?.inactiveMs === Infinity
    this.#jobs.set(job, history.lastJob = { isActive: true, inactiveMs: Infinity })
    return overlaps ? 'while its last run is unfinished' : undefined
  }
}

function allowRepeats ({ ran }: History): undefined {
  for (const run of ran.values()) run.mayRepeat = true
  return undefined
}

function problemOfPause (history: History, { slot, after, runs }: Move): string | undefined {
  const dropped = (after.optional.droppedTicks ?? 0) - (slot.optional.droppedTicks ?? 0)
  if (runs.length > 0) return 'runs when it is paused or resumed'
  if (slot.optional.isPaused === 1 && dropped > 0) return 'counts the ticks of its pause as dropped'
  if (after.due >= slot.due) return undefined
  return wasAhead(slot, after) ? allowRepeats(history) : `goes from ${slot.due} to ${after.due}`
}

/** Whether a schedule that was set or resumed during a clock jump starts anew, from a date that has come. */
const isCorrection = ({ slot, after, runs, dateMs }: Move): boolean =>
  slot.optional.beganMs !== undefined && runs.length === 0 &&
  slot.optional.droppedTicks === after.optional.droppedTicks &&
  isTick(timingOf(after), after.due) && after.due <= tickAfter(timingOf(after), dateMs)

const wasAhead = (slot: PlainSlot, after: PlainSlot): boolean =>
  slot.optional.sinceMs! > after.due - periodOf(timingOf(after)) + aheadMsMax

function runsOf ({ data, entries }: TimedStep): Run[] {
  const messages = (data === undefined || data.producerId >= 0 ? [] : messagesOf(data))
    .filter(({ headers }) => headers.has('ringmq-schedule'))
    .map(({ headers }) => ({
      name: headers.get('ringmq-schedule')!,
      tickMs: Number(headers.get('ringmq-tick')),
      job: -1
    }))
  const jobs = entries
    .filter(({ type, slot, ownId }) => type === ControlType.put && slot === undefined && ownId.includes('@'))
    .map(({ id, ownId }) => ({ name: ownId.split('@')[0]!, tickMs: Number(ownId.split('@')[1]), job: id }))
  return [...messages, ...jobs]
}

function problemOfSetting (
  slot: PlainSlot | undefined,
  after: PlainSlot,
  { dateMs, step }: Pick<Move, 'dateMs' | 'step'>
): string | undefined {
  const entryMs = dateOf(step.entry)
  const timing = timingOf(after)
  const ticksOf = ({ cron, timeZone, everyMs, offsetMs }: Timing): string => [cron, timeZone, everyMs, offsetMs].join()
  if (slot !== undefined && slot.optional.isPaused !== after.optional.isPaused) {
    return 'is set again, and loses its pause'
  }
  if (slot !== undefined && ticksOf(timingOf(slot)) === ticksOf(timing)) {
    return localOf(slot) === localOf(after)
      ? undefined
      : `is set again, and moves from ${localOf(slot)} to ${localOf(after)}`
  }
  const keepsTicks = slot !== undefined && (slot.optional.isPaused !== 1 || catchesUpAfterPause(timingOf(slot)))
  // A leader with a later clock may have left `sinceMs`, so the tick must be overdue by the entry's date too.
  if (keepsTicks && slot.due <= Math.min(after.optional.sinceMs!, entryMs)) {
    const isKept = after.due >= slot.due && after.due <= dateMs &&
      (after.due === slot.due || isTick(timingOf(slot), after.due))
    return isKept ? undefined : `is set at ${dateMs}, and loses its overdue tick ${slot.due}`
  }
  const sinceMs = slot?.optional.sinceMs ?? 0
  const isRight = isTick(timing, after.due) && after.due > sinceMs &&
    after.due <= tickAfter(timing, Math.max(dateMs, sinceMs))
  return isRight ? undefined : `is set at ${dateMs}, after ${sinceMs}, and starts with ${after.due}`
}

/** Returns the ticks that a schedule passes, or undefined if it does not arrive at a later one. */
function ticksBetween (slot: PlainSlot, after: PlainSlot): number[] | undefined {
  const timing = timingOf(slot)
  // A leader whose zone is behind the stored one has the same local time later.
  const isLocal = timing.cron !== '' && timing.cron.split(' ')[2] !== '*'
  const lagMs = isLocal ? Math.max(0, (slot.optional.utcOffsetMs ?? 0) - (after.optional.utcOffsetMs ?? 0)) : 0
  const ticks = [slot.due]
  let tickMs = tickAfter(timing, Math.max(slot.due + lagMs, slot.optional.sinceMs ?? 0))
  for (; tickMs < after.due; tickMs += periodOf(timing)) ticks.push(tickMs)
  return tickMs === after.due ? ticks : undefined
}

const timingOf = ({ optional }: PlainSlot): Timing => timingOfRule(optional.rule!)
const localOf = ({ due, optional }: PlainSlot): string => `${due} at UTC offset ${optional.utcOffsetMs ?? 0}`
const periodOf = ({ cron, everyMs }: Timing): number => cron === '' ? everyMs : 1000 * Number(/\d+/.exec(cron)![0])
const isTick = (timing: Timing, ms: number): boolean => (ms - timing.offsetMs) % periodOf(timing) === 0
const tickAfter = (timing: Timing, ms: number): number =>
  ms + periodOf(timing) - (ms - timing.offsetMs) % periodOf(timing)
