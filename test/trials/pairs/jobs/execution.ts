/** Carries out a program of jobs with the library's public calls, and tells the model what happens. */
import type { JobContext, JobQueue, Task } from '../../../../src/jobs/index.ts'
import type { Host } from '../host.ts'
import { shown } from '../program.ts'
import { type JobModel, ModelJob } from './model.ts'
import { type JobLimits, type JobPlan, type JobProgram, type JobStep, periodMs } from './program.ts'

const topic = 'mail'
const waitsMs = { throw: 700, postpone: 1500, hold: 2500, 'slow-hold': 1000, 'long-hold': 9000 }
const slowMs = 800
const lookMs = 50
const tasksMax = 2

export class JobExecution {
  readonly #host: Host
  readonly #program: JobProgram
  readonly #model: JobModel
  readonly #lines: string[]
  readonly #tasks: Array<{ readonly task: Task<number>, readonly concurrency: number }> = []
  /** The ids of the jobs that belong to no flow. */
  readonly #ids = new Map<ModelJob, number>()

  /** @param lines  receives what happens, for a person to read */
  constructor (host: Host, program: JobProgram, model: JobModel, lines: string[]) {
    this.#host = host
    this.#program = program
    this.#model = model
    this.#lines = lines
  }

  async run (): Promise<void> {
    const [host, model, { storage, steps }] = [this.#host, this.#model, this.#program]
    const { JobQueue, MemoryStorage, SQLiteStorage } = host.jobs
    host.steadyNetwork()
    await using client = host.connect()
    const queue = storage === undefined ? client.jobs() : await new JobQueue({
      storage: storage === 'memory' ? new MemoryStorage() : new SQLiteStorage({ path: ':memory:' })
    }).start()
    // The first put creates the broker's queue.
    await queue.put('other', '')
    let hasSteps = true
    const goesOn = (): boolean => model.findings.length === 0 && (hasSteps || model.hasWork)
    const watch = async (): Promise<void> => {
      for (; goesOn(); await host.sleep(lookMs)) {
        model.look(host.nowMs)
      }
    }
    const watched = watch()
    for (const step of [...steps, { do: 'resume' }, { do: 'start' }] as const) {
      this.#note(shown(step))
      await this.#take(step, queue)
    }
    hasSteps = false
    await watched
    await queue.close()
  }

  async #take (step: JobStep, queue: JobQueue): Promise<unknown> {
    const [host, model] = [this.#host, this.#model]
    switch (step.do) {
      case 'put': {
        const children = (step.children ?? []).map(plan => this.#add({ ...plan, key: plan.key ?? step.key }))
        const job = this.#add(step, children)
        if (children.length > 0) return await queue.putFlow({ ...toPut(job), children: children.map(toPut) })
        const [id] = await queue.putBatch([{ ...toPut(job), debounceId: String(job.number) }])
        return this.#ids.set(job, id!)
      }
      case 'sleep':
        return await host.sleep(step.ms)
      case 'start': {
        if (this.#tasks.length === tasksMax) return
        const { concurrency = 1 } = step
        const task = new host.jobs.Task<number>(queue, {
          topic,
          concurrency,
          retries: 5,
          backOff: () => waitsMs.throw,
          handler: async (number, context) => await this.#handle(model.jobs[number]!, context),
          onError: error => this.#note(`  ${error}`)
        })
        this.#tasks.push({ task, concurrency })
        model.slots += concurrency
        return task.start()
      }
      case 'stop':
        model.slots -= this.#tasks[0]?.concurrency ?? 0
        return await this.#tasks.shift()?.task.close()
      case 'pause':
      case 'resume':
        model.isPaused = step.do === 'pause'
        // A task makes its tube known, even before the first job.
        await new host.jobs.Task(queue, { topic }).close()
        return await queue[step.do](topic)
      case 'limit':
      case 'unlimit':
        return await this.#setLimits(step.do === 'limit', queue)
      default:
        return await this.#endHold(step.do, queue)
    }
  }

  /** The tube is paused meanwhile, so that it is certain under which limits each job has started. */
  async #setLimits (hasKeyRate: boolean, queue: JobQueue): Promise<void> {
    const { keyRate, keyBurst, ...others } = this.#program.limits ?? {}
    const limits: JobLimits = hasKeyRate && keyRate !== undefined ? this.#program.limits! : others
    await queue.pause(topic, { force: true })
    await this.#host.sleep(lookMs)
    this.#model.setLimits(limits)
    await queue.setLimits(topic, { ...limits, keyPer: limits.keyRate && periodMs, per: limits.rate && periodMs })
    if (!this.#model.isPaused) await queue.resume(topic)
    for (const job of this.#model.jobs) job.excusedMs = this.#host.nowMs
  }

  async #endHold (how: 'kick' | 'cancel' | 'debounce', queue: JobQueue): Promise<unknown> {
    const { nowMs } = this.#host
    const job = this.#ids.keys().find(job => job.holdsAt(nowMs - lookMs) && job.holdsAt(nowMs + lookMs))
    if (job === undefined) return
    this.#note(`  ${how === 'debounce' ? 'passes on' : 'ends'} the hold of job ${job.number}`)
    const { dueMs, holdsFromMs } = job
    job.dueMs = nowMs
    if (how !== 'kick') job.state = 'done'
    if (how !== 'debounce') return await queue[how](this.#ids.get(job)!)
    const { reactions, delay, ...plan } = job.plan
    const successor = Object.assign(this.#add(plan), { dueMs, holdsFromMs })
    return await queue.putBatch([{ ...toPut(successor), debounceId: String(job.number) }])
  }

  #add (plan: JobPlan, children: readonly ModelJob[] = []): ModelJob {
    const { jobs } = this.#model
    jobs.push(new ModelJob(jobs.length, plan, children, this.#host.nowMs))
    return jobs.at(-1)!
  }

  async #handle (job: ModelJob, { job: { attempts }, postpone }: JobContext): Promise<void> {
    const host = this.#host
    const reaction = job.plan.reactions?.[job.calls]
    job.calls++
    this.#note(`  job ${job.number} of ${job.plan.key} starts: ${reaction ?? 'succeeds'}`)
    this.#model.started(job, attempts, host.nowMs)
    if (reaction === 'slow' || reaction === 'slow-hold') await host.sleep(slowMs)
    job.state = reaction === 'permanent' ? 'failed' : 'done'
    if (reaction === 'permanent') throw new host.jobs.PermanentError('the address is wrong')
    if (reaction === undefined || reaction === 'slow') return
    job.state = 'waiting'
    job.dueMs = host.nowMs + waitsMs[reaction]
    if (reaction === 'throw') {
      job.failures++
      throw new Error('the server is down')
    }
    await postpone(waitsMs[reaction], { holdKey: reaction !== 'postpone' })
    // A hold begins when it is stored.
    if (reaction !== 'postpone') job.holdsFromMs = host.nowMs
  }

  #note (text: string): void {
    this.#lines.push(`${this.#host.nowMs.toFixed(1)} ${text}`)
  }
}

const toPut = ({ number, plan: { key, delay, priority } }: ModelJob) => (
  { topic, body: String(number), key, delay, priority }
)
