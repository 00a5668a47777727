/**
 * Sets a few schedules of messages or of jobs, as deployments do: mostly with the timing that they have, sometimes with
 * another one. Now and then it deletes, pauses or triggers one.
 */
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { jobsTopic } from '../../../src/protocol/domain/internal-topics.ts'
import type { Timing } from '../../../src/protocol/domain/schedules/timing.ts'
import { scheduleControl } from '../../../src/protocol/apis/schedule-control.ts'
import { scheduleDelete } from '../../../src/protocol/apis/schedule-delete.ts'
import { scheduleSet } from '../../../src/protocol/apis/schedule-set.ts'
import type { Invariant } from '../invariant.ts'
import { disputedZone } from '../zone-tables.ts'
import type { JobCalls } from './job-calls.ts'
import type { SimClient } from './sim-client.ts'

export interface SchedulerOptions {
  /** Its topic is that of the messages, or the job queue. */
  readonly client: SimClient
  readonly calls: JobCalls
  readonly pauseMs: number
  readonly tell: (what: (invariant: Invariant) => void) => void
}

const schedulesCount = 2

export class Scheduler {
  readonly #options: SchedulerOptions
  readonly #isOfJobs: boolean
  readonly #timings: Timing[]
  #turn = 0
  #calls = 0
  #isStopped = false

  constructor (options: SchedulerOptions) {
    this.#options = options
    this.#isOfJobs = options.client.topic === jobsTopic.name
    this.#timings = Array.from({ length: schedulesCount }, (_, index) => this.#drawTiming(index))
  }

  start (): void {
    if (this.#isStopped) return
    const { client, calls, pauseMs } = this.#options
    const isFirst = this.#turn < schedulesCount
    const index = this.#turn++ % schedulesCount
    const where = { topic: this.#isOfJobs ? '' : client.topic, name: `${client.name} ${index}` }
    const next = (): void => {
      client.later(this.#turn < schedulesCount ? 0 : 8 * pauseMs * client.random.next(), () => this.start())
    }
    const draw = isFirst ? 1 : client.random.next()
    if (draw < 0.1) return calls.call(client, scheduleDelete, 0, where, next)
    if (draw < 0.25) {
      return this.#control(where, draw < 0.2 ? ['trigger', 'show'] : ['pause', 'trigger', 'resume'], next)
    }
    if (!isFirst && client.random.next() < 0.3) this.#timings[index] = this.#drawTiming(index)
    this.#set(where, this.#timings[index]!, next)
  }

  stop (): void {
    this.#isStopped = true
  }

  #control (where: { topic: string, name: string }, [action, ...later]: readonly string[], done: () => void): void {
    const { client, calls, pauseMs } = this.#options
    if (action === undefined) return done()
    const retry = { sender: client.name, sequence: ++this.#calls, ageMs: 0, timeoutMs: 0 }
    calls.call(client, scheduleControl, 0, { ...where, action, retry }, () => {
      client.later(pauseMs, () => this.#control(where, later, done))
    })
  }

  #set (where: { topic: string, name: string }, timing: Timing, done: () => void): void {
    const { client, calls, tell } = this.#options
    const sentMs = client.world.nowMs
    const job = this.#isOfJobs
      ? { tube: 'open', ttrMs: 1000, keepMs: client.pick(0, 500), jobKey: client.pick('', 'bo') }
      : {}
    calls.call(client, scheduleSet, 0, { ...where, ...job, timing, value: Buffer.from(where.name) }, response => {
      if (response?.errorCode === ErrorCode.NONE) {
        tell(invariant => invariant.scheduleSet?.({ name: where.name, timing, sentMs }))
      }
      done()
    })
  }

  /** The first schedule has an interval, and the second a cron expression, mostly one of local hours. */
  #drawTiming (index: number): Timing {
    const { client } = this.#options
    const ticks = index === 0
      ? { cron: '', timeZone: '', everyMs: client.pick(1000, 1000, 1300), offsetMs: client.pick(0, 250) }
      : {
        cron: `*/${client.pick(1, 1, 2)} * ${client.pick('0-23', '0-23', '*')} * * *`,
        timeZone: disputedZone,
        everyMs: 0,
        offsetMs: 0
      }
    return {
      ...ticks,
      windowMs: client.pick(1000, 1000, 2000, 10_000),
      missed: client.pick('once', 'skip'),
      overlap: this.#isOfJobs ? client.pick('allow', 'skip', 'wait') : 'allow'
    }
  }
}
