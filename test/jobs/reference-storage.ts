/** A minimal reference storage, against which random calls on the real storages are compared. */
import type { JobState, JobStorage, Outcome } from '../../src/jobs/storage/storage.ts'
import fc from '../support/properties.ts'
import { claim, newJob } from './kit.ts'

interface ModelJob {
  readonly id: number
  readonly topic: string
  priority: number
  state: JobState
  due: number
  attempts: number
  crashes: number
  token: string | undefined
}

/**
 * Delays and TTRs are whole steps, and time goes on by a little more than whole steps. So every deadline is clearly
 * over or clearly not, although a server's own clock goes on while a test runs.
 */
const stepMs = 10_000
const ttrMs = 2 * stepMs
const topics = ['a', 'b', 'c'] as const
const anyTopic = fc.constantFrom(...topics)
const anyPriority = fc.integer({ min: 0, max: 2 })
const anyDelay = fc.constantFrom(0, 0, stepMs, 3 * stepMs)
/** Its reservation's token, an earlier one, or none. */
const anyHolder = fc.constantFrom('right', 'right', 'right', 'old', 'nobody')
const anyOutcome: fc.Arbitrary<Outcome> = fc.oneof(
  fc.record({ to: fc.constant('deleted' as const) }),
  fc.record({ to: fc.constant('buried' as const), priority: fc.option(anyPriority, { nil: undefined }) }),
  fc.record({
    to: fc.constant('ready' as const),
    delayMs: anyDelay,
    postpone: fc.boolean(),
    priority: fc.option(anyPriority, { nil: undefined })
  })
)

export type Command = typeof anyCommand extends fc.Arbitrary<infer T> ? T : never
export const anyCommand = fc.oneof(
  fc.record({ kind: fc.constant('put' as const), topic: anyTopic, priority: anyPriority, delayMs: anyDelay }),
  fc.record({
    kind: fc.constant('claim' as const),
    from: fc.subarray([...topics], { minLength: 1 }),
    count: fc.integer({ min: 1, max: 3 })
  }),
  fc.record({ kind: fc.constant('finish' as const), job: fc.nat(20), holder: anyHolder, outcome: anyOutcome }),
  fc.record({ kind: fc.constant('extend' as const), job: fc.nat(20), holder: anyHolder }),
  fc.record({ kind: fc.constant('advance' as const), steps: fc.integer({ min: 1, max: 3 }) })
)

export class Model {
  readonly #jobs: ModelJob[] = []
  #lastId = 0
  #now = 0
  #claims = 0

  /** Runs it on both. @returns what each of them answered */
  async run (
    command: Command,
    storage: JobStorage,
    advance: (ms: number) => Promise<void>
  ): Promise<[model: unknown, storage: unknown]> {
    // Sweeps first, so that both know what is due.
    await claim(storage, topics, 0)
    switch (command.kind) {
      case 'put': {
        const { topic, priority, delayMs } = command
        this.#jobs.push({
          id: ++this.#lastId,
          topic,
          priority,
          state: delayMs > 0 ? 'delayed' : 'ready',
          due: this.#now + delayMs,
          attempts: 0,
          crashes: 0,
          token: undefined
        })
        return [[this.#lastId], await storage.put([newJob(topic, { priority, delayMs, ttrMs })])]
      }
      case 'claim': {
        const token = `token-${++this.#claims}`
        const taken = this.#jobs.filter(job => job.state === 'ready' && command.from.some(topic => topic === job.topic))
          .sort((a, b) => a.priority - b.priority || a.id - b.id).slice(0, command.count)
        for (const job of taken) {
          Object.assign(job, { state: 'reserved', due: this.#now + ttrMs, attempts: job.attempts + 1, token })
        }
        const claimed = await storage.claim(command.from, command.count, token)
        return [
          taken.map(({ id, priority, attempts }) => [id, priority, attempts]),
          claimed.map(({ id, priority, attempts }) => [id, priority, attempts])
        ]
      }
      case 'finish': {
        const [job, token] = this.#pick(command)
        // Nobody makes a job ready that is ready.
        if (job === undefined || (job.state === 'ready' && token === undefined && command.outcome.to === 'ready')) {
          return [undefined, undefined]
        }
        const isDone = job.token === token
        const response = await storage.finish({ id: job.id, topic: job.topic }, token, command.outcome)
        if (isDone) this.#finish(job, command.outcome)
        return [isDone, response]
      }
      case 'extend': {
        const [job, token = 'none'] = this.#pick(command)
        if (job === undefined) return [undefined, undefined]
        if (job.token === token) job.due = this.#now + ttrMs
        return [job.token === token, await storage.extend({ id: job.id, topic: job.topic }, token)]
      }
      case 'advance': {
        const ms = command.steps * stepMs + 1
        this.#now += ms
        for (const job of this.#jobs) {
          if (job.state === 'reserved' && job.due <= this.#now) job.crashes++
          if ((job.state === 'delayed' || job.state === 'reserved') && job.due <= this.#now) {
            Object.assign(job, { state: 'ready', token: undefined })
          }
        }
        return [undefined, await advance(ms)]
      }
    }
  }

  /** Each job as it is now. */
  async jobs (storage: JobStorage): Promise<[model: unknown, storage: unknown]> {
    await claim(storage, topics, 0)
    const found = []
    for (let id = 1; id <= this.#lastId; id++) {
      const job = await storage.find(id)
      if (job !== undefined) found.push([id, job.topic, job.state, job.priority, job.attempts, job.crashes])
    }
    return [
      this.#jobs.map((
        { id, topic, state, priority, attempts, crashes }
      ) => [id, topic, state, priority, attempts, crashes]),
      found
    ]
  }

  #pick (
    { job: index, holder }: { readonly job: number, readonly holder: string }
  ): [ModelJob | undefined, string | undefined] {
    const job = this.#jobs[index % Math.max(1, this.#jobs.length)]
    return [job, holder === 'right' ? job?.token : holder === 'old' ? 'token-0' : undefined]
  }

  #finish (job: ModelJob, outcome: Outcome): void {
    if (outcome.to === 'deleted') {
      this.#jobs.splice(this.#jobs.indexOf(job), 1)
      return
    }
    if (job.state === 'buried') job.attempts = job.crashes = 0
    if (job.state === 'reserved' && outcome.to === 'ready' && outcome.postpone === true) job.attempts--
    const delayMs = outcome.to === 'ready' ? outcome.delayMs : 0
    Object.assign(job, {
      state: delayMs > 0 ? 'delayed' : outcome.to,
      due: this.#now + delayMs,
      token: undefined,
      priority: outcome.priority ?? job.priority
    })
  }
}
