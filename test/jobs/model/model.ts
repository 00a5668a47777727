/**
 * The job queue as its contract describes it (`src/jobs/storage/`), without any of its code. It is a list of jobs
 * that is searched for every question. No job ever leaves it: whether one is blocked, failed or gone is derived.
 *
 * Each method takes one atomic step, and returns what the caller must see. Where the contract leaves a choice, such as
 * the id of a new job, the method follows what the caller has `seen`, or calls `choose`, whose options are all tried.
 */

/** A job to put. Its name is its body, and is unique except among the runs of a schedule. */
export interface Plan {
  readonly name: string
  readonly topic: string
  readonly priority: number
  readonly delay: Delay
  readonly isKept: boolean
  /** Whether its TTR is {@link briefTtrMs}. Any other outlasts the program. */
  readonly isBrief?: boolean
  readonly key?: string
  readonly idempotencyKey?: string
  readonly debounceId?: string
  readonly policy?: 'fail' | 'run'
  readonly children: readonly Plan[]
}

export const briefTtrMs = 60
/** Storages round their clocks. */
const roundingMs = 2
const expiredText = 'the time to run (TTR) expired'

export interface Limits {
  readonly concurrency?: number
  readonly keyConcurrency?: number
  readonly attemptsMax?: number
  /** The starts in a day, and so in the whole program. */
  readonly rate?: number
}

/** A short delay may end at any moment, and a long one outlasts the program. */
export type Delay = 'none' | 'short' | 'long'

export type Outcome =
  { readonly to: 'done', readonly result?: string } |
  { readonly to: 'buried', readonly error: string } |
  { readonly to: 'waiting', readonly delay: Delay, readonly isPostponed: boolean }

export interface Job {
  readonly plan: Plan
  /** The name, made unique. Unlike the index, it does not depend on the order of unrelated puts. */
  readonly label: string
  /** Positions in the model's list. A root has the parent -1. */
  readonly index: number
  readonly parent: number
  /** 0 until a call has shown the id. */
  id: number
  state: 'waiting' | 'reserved' | 'buried' | 'done' | 'failed' | 'cancelled'
  delay: Delay
  attempts: number
  crashes: number
  /** A reserved job loses its token at its deadline, "even before a sweep has run". */
  token: string | undefined
  /** The earliest time at which the reservation may expire. */
  deadlineMs: number
  /** Whether the reservation has used the rate. */
  isCharged: boolean
  debounceId: string | undefined
  error: string | undefined
  result: string | undefined
  /** Undefined until a call has shown whether the result was stored. */
  isResultDropped: boolean | undefined
  /** Whether the job's cancellation also ends the reservations that it reaches. */
  interrupts: boolean
  isForgotten?: boolean
}

export interface Schedule {
  readonly name: string
  readonly plan: Plan
  readonly skipsOverlap: boolean
  /** The one tick that falls into the program. It is unsure if it may lie before the schedule's start, or in a pause. */
  tick: 'sure' | 'unsure' | 'over'
  isPaused: boolean
  lastRun: number
}

export interface Status {
  readonly state: string
  readonly result?: string | undefined
  readonly isResultDropped?: boolean | undefined
  readonly error?: string | undefined
}

export interface Named {
  readonly id: number
  readonly name: string
}

/** The freedoms that the contract gives, and that only some storages or programs need. */
export interface Freedoms {
  /** "A storage may cancel in several steps." */
  readonly cancelsInSteps?: boolean
  /** "If that frees too little, the job finishes with `isResultDropped`." */
  readonly dropsResults?: boolean
}

export type Choose = <T>(options: readonly T[]) => T | undefined

const isOpen = (job: Job | undefined): boolean =>
  job?.state === 'waiting' || job?.state === 'reserved' || job?.state === 'buried'

export class Model {
  jobs: Job[] = []
  schedules: Schedule[] = []
  paused: readonly string[] = []
  /** When the call that takes the current step began. */
  calledMs = 0
  #limits: Readonly<Record<string, Limits>> = {}
  /** How much of each topic's rate is used. */
  #starts: Readonly<Record<string, number>> = {}
  readonly choose: Choose
  readonly #freedoms: Freedoms
  /** What the calls that take two steps have found in their first. */
  #findings: Readonly<Record<number, unknown>> = {}

  constructor (freedoms: Freedoms, choose: Choose = options => options[0]) {
    this.#freedoms = freedoms
    this.choose = choose
  }

  copy (choose: Choose): Model {
    const copy = new Model(this.#freedoms, choose)
    copy.jobs = this.jobs.map(job => ({ ...job }))
    copy.schedules = this.schedules.map(schedule => ({ ...schedule }))
    copy.paused = this.paused
    copy.#limits = this.#limits
    copy.#starts = this.#starts
    copy.#findings = this.#findings
    return copy
  }

  /** The whole state, which is the same text for equal models. */
  toString (): string {
    const jobs = this.jobs.map(job =>
      `${job.label} #${job.id} ${job.state} delay=${job.delay} attempts=${job.attempts} crashes=${job.crashes}` +
      (job.token === undefined ? '' : ` until=${job.deadlineMs} charged=${job.isCharged}`) +
      ` ${job.token ?? ''} ${job.debounceId ?? ''} ${job.error ?? ''} ${job.result ?? ''}` +
      ` ${job.isResultDropped ?? ''}${job.interrupts ? ' interrupts' : ''}${job.isForgotten ? ' forgotten' : ''}`
    )
    const schedules = this.schedules.map(({ name, plan, tick, isPaused, lastRun }) =>
      `schedule ${name} ${plan.name} tick=${tick} paused=${isPaused} last=${this.jobs[lastRun]?.label}`
    )
    const rest = { paused: this.paused, limits: this.#limits, starts: this.#starts, findings: this.#findings }
    return [...jobs.sort(), ...schedules.sort(), JSON.stringify(rest)].join('\n')
  }

  remember (call: number, finding: unknown): void {
    this.#findings = { ...this.#findings, [call]: finding }
  }

  recall (call: number): unknown {
    const { [call]: finding, ...others } = this.#findings
    this.#findings = others
    return finding
  }

  // Changes

  /** @param mayBeNewer  whether another put may have come between this one and its retry, which must not replace it */
  add (plan: Plan, seenId = 0, mayBeNewer = (_: Plan) => false): { id: number, isNew: boolean } {
    const { debounceId, ...undebounced } = plan
    const isRival = (other: Plan): boolean => other.topic === plan.topic && other.debounceId === debounceId
    if (
      debounceId !== undefined && this.jobs.some(job => isRival(job.plan) && mayBeNewer(job.plan)) &&
      this.choose([false, true])!
    ) {
      return { id: this.idOf(Object.assign(this.insert(undebounced), { state: 'cancelled' }), seenId), isNew: true }
    }
    const holder = this.holderOf(plan.topic, plan.idempotencyKey)
    return { id: this.idOf(holder ?? this.insert(plan), seenId), isNew: holder === undefined }
  }

  insert (plan: Plan, parent = -1): Job {
    const job: Job = {
      plan,
      label: plan.name + "'".repeat(this.jobs.filter(other => other.plan === plan).length),
      index: this.jobs.length,
      parent,
      id: 0,
      state: 'waiting',
      delay: plan.delay,
      attempts: 0,
      crashes: 0,
      token: undefined,
      deadlineMs: 0,
      isCharged: false,
      debounceId: plan.debounceId,
      error: undefined,
      result: undefined,
      isResultDropped: undefined,
      interrupts: false
    }
    const replaced = this.#rival(job, 'waiting') ?? this.#rival(job, 'buried')
    if (replaced !== undefined) replaced.state = 'cancelled'
    this.jobs.push(job)
    for (const child of plan.children) this.insert(child, job.index)
    return job
  }

  claim (
    topic: string,
    count: number,
    token: string,
    seen: readonly Named[] | undefined,
    mayPassOver: boolean
  ): object[] {
    const claimed: object[] = []
    while (claimed.length < count && !this.paused.includes(topic)) {
      const wanted = seen?.[claimed.length]
      const mayEnd = claimed.length > 0 || mayPassOver
      if (mayEnd && (seen === undefined ? this.choose([true, false])! : wanted === undefined)) break
      const ready = this.listed(topic, 'ready').filter(job => this.#isAdmitted(job))
      if (wanted !== undefined) this.#identify(ready, wanted)
      const first = ready.filter(job => mayPassOver || !ready.some(other => this.#goesBefore(other, job)))
      const job = first.find(({ id }) => id === wanted?.id) ?? this.choose(first)
      if (job === undefined) break
      job.state = 'reserved'
      job.token = token
      this.touch(job)
      job.isCharged = this.#limits[topic]?.rate !== undefined
      if (job.isCharged) this.#countStarts(topic, 1)
      claimed.push({ id: job.id, name: job.plan.name, attempts: ++job.attempts, crashes: job.crashes })
    }
    return claimed
  }

  held (token: string, id?: number): Job | undefined {
    return this.jobs.find(job => job.state === 'reserved' && job.token === token && job.id === (id ?? job.id))
  }

  touch (job: Job | undefined): 'ok' | 'NOT_RESERVED' {
    if (job === undefined) return 'NOT_RESERVED'
    job.deadlineMs = job.plan.isBrief === true ? this.calledMs + briefTtrMs - roundingMs : Infinity
    return 'ok'
  }

  /** Ends the reservation of a job that no worker has started. */
  giveBack (job: Job | undefined, delay: Delay = 'none'): 'ok' | 'NOT_RESERVED' {
    if (job?.isCharged === true) this.#countStarts(job.plan.topic, -1)
    return this.finish(job, { to: 'waiting', delay, isPostponed: true })
  }

  finish (job: Job | undefined, outcome: Outcome): 'ok' | 'NOT_RESERVED' {
    if (job === undefined) return 'NOT_RESERVED'
    job.token = undefined
    job.state = outcome.to
    if (outcome.to === 'done') {
      job.result = outcome.result
    } else if (outcome.to === 'buried') {
      job.error = outcome.error
      if (this.#rival(job, 'waiting') !== undefined) job.state = 'cancelled'
      if (job.plan.policy === 'run' && isOpen(this.jobs[job.parent])) job.state = 'failed'
    } else {
      job.delay = outcome.delay
      if (outcome.isPostponed) job.attempts--
      if (this.#rival(job, 'waiting') !== undefined) job.state = 'cancelled'
    }
    this.#spread()
    return 'ok'
  }

  cancel (job: Job | undefined, interrupts: boolean): boolean | 'NOT_FOUND' {
    if (job === undefined) return 'NOT_FOUND'
    if (!isOpen(job)) return false
    Object.assign(job, { state: 'cancelled', token: undefined, interrupts })
    this.#spread()
    return true
  }

  /** Removes a finished job, unless its flow needs it. */
  forget (job: Job): 'ok' | 'NOT_FOUND' {
    if (isOpen(this.jobs[job.parent]) || this.#children(job).some(isOpen)) return 'NOT_FOUND'
    job.isForgotten = true
    return 'ok'
  }

  /** Whether a put is refused for its key. All bodies differ, but a finished job may have lost its own. */
  refuses ({ topic, idempotencyKey }: Plan): boolean {
    const holder = this.holderOf(topic, idempotencyKey)
    return holder !== undefined && (isOpen(holder) || this.choose([true, false])!)
  }

  makeReady (id: number): 'ok' | 'NOT_FOUND' {
    const job = this.find(id)
    if (job === undefined || !['ready', 'delayed', 'buried'].includes(this.stateOf(job))) return 'NOT_FOUND'
    if (job.state === 'buried') job.attempts = job.crashes = 0
    job.state = 'waiting'
    job.delay = 'none'
    return 'ok'
  }

  setPaused (topic: string, isPaused: boolean): 'ok' {
    this.paused = [...this.paused.filter(other => other !== topic), ...isPaused ? [topic] : []].sort()
    return 'ok'
  }

  setLimits (topic: string, limits: Limits): 'ok' {
    this.#limits = { ...this.#limits, [topic]: limits }
    if (limits.rate === undefined) this.#countStarts(topic, -Infinity)
    return 'ok'
  }

  #countStarts (topic: string, change: number): void {
    this.#starts = { ...this.#starts, [topic]: Math.max(0, (this.#starts[topic] ?? 0) + change) }
  }

  setSchedule (schedule: Omit<Schedule, 'isPaused' | 'lastRun'>): 'ok' {
    const [before] = this.schedulesNamed(schedule.name, schedule.plan.topic)
    if (before === undefined) this.schedules.push({ ...schedule, isPaused: false, lastRun: -1 })
    else Object.assign(before, { ...schedule, tick: before.tick })
    return 'ok'
  }

  run (schedule: Schedule): Job {
    const job = this.insert(schedule.plan)
    schedule.lastRun = job.index
    return job
  }

  /** Takes one of the steps that need no call, if there is any. */
  advance (nowMs: number, tickMs: number): void {
    const overdue = this.jobs.filter(job => job.state === 'reserved' && job.deadlineMs <= nowMs)
    const delays = this.jobs.filter(job => job.delay === 'short' && this.stateOf(job) === 'delayed')
    const ticks = this.schedules.filter(({ tick, isPaused }) => nowMs >= tickMs && tick !== 'over' && !isPaused)
    this.choose([
      ...this.#doomed().map(job => () => this.#doom(job)),
      ...delays.map(job => () => Object.assign(job, { delay: 'none' })),
      ...overdue.map(job => () => job.token === undefined ? this.#sweep(job) : (job.token = undefined)),
      ...ticks.map(schedule => () => this.#tick(schedule))
    ])?.()
  }

  #sweep (job: Job): void {
    const isExhausted = job.attempts >= (this.#limits[job.plan.topic]?.attemptsMax ?? Infinity)
    const error = job.error = expiredText
    job.crashes++
    this.finish(job, isExhausted ? { to: 'buried', error } : { to: 'waiting', delay: 'none', isPostponed: false })
  }

  #tick (schedule: Schedule): void {
    const last = this.jobs[schedule.lastRun]
    schedule.tick = 'over'
    if (!schedule.skipsOverlap || last === undefined || !this.#canRun(last)) this.run(schedule)
  }

  /** Below a cancelled child, a storage may have lost sight of the jobs that still run. */
  #canRun (job: Job): boolean {
    if (this.status(job).state === 'pending') return true
    if (job.state === 'buried') return false
    return this.#children(job).some(child => this.#canRun(child) && (isOpen(child) || this.choose([true, false])!))
  }

  #spread (): void {
    if (this.#freedoms.cancelsInSteps === true) return
    for (let [job] = this.#doomed(); job !== undefined; [job] = this.#doomed()) this.#doom(job)
  }

  #doom (job: Job): void {
    const interrupts = this.#causes(job).some(cause => cause.interrupts)
    Object.assign(job, { state: 'cancelled', token: undefined, interrupts })
  }

  // Questions

  find (id: number): Job | undefined {
    return this.jobs.find(job => job.id === id && this.#exists(job))
  }

  labelled (label: unknown): Job | undefined {
    return this.jobs.find(job => job.label === label && this.#exists(job))
  }

  holderOf (topic: string, idempotencyKey: string | undefined): Job | undefined {
    return idempotencyKey === undefined
      ? undefined
      : this.jobs.find(job =>
        job.plan.topic === topic && job.plan.idempotencyKey === idempotencyKey && job.state !== 'cancelled' &&
        this.#exists(job)
      )
  }

  schedulesNamed (name: string, topic: string | undefined): Schedule[] {
    return this.schedules.filter(other => other.name === name && other.plan.topic === (topic ?? other.plan.topic))
  }

  /** A job may have any id that no other job has had, and keeps it. */
  idOf (job: Job, seenId = 0): number {
    if (job.id === 0 && this.jobs.every(({ id }) => id !== seenId)) job.id = seenId
    return job.id
  }

  stateOf (job: Job | undefined): 'gone' | 'reserved' | 'blocked' | 'buried' | 'ready' | 'delayed' {
    if (job === undefined || !isOpen(job)) return 'gone'
    if (job.state === 'reserved' || job.state === 'buried') return job.state
    const waits = this.#children(job).some(isOpen) || this.#rival(job, 'reserved') !== undefined
    if (waits || this.#causes(job).length > 0) return 'blocked'
    return job.delay === 'none' ? 'ready' : 'delayed'
  }

  status (job: Job | undefined, seen?: Status): Status {
    if (job === undefined) return { state: 'unknown' }
    const { state, error, result } = job
    if (state === 'cancelled') return { state }
    if (state === 'done') {
      if (this.#freedoms.dropsResults === true && seen !== undefined) {
        job.isResultDropped ??= seen.isResultDropped === true
      }
      return job.isResultDropped === true ? { state, isResultDropped: true } : { state, result }
    }
    if (this.#hidesBurial(job)) return { state: 'pending', error }
    if (state === 'buried' || state === 'failed') return { state, error }
    if (!this.#isFailed(job)) return { state: 'pending', error }
    // An ancestor shows the error of a buried job only "if the storage can tell".
    return { state: 'failed', error: this.#buriedBelow(job).find(buried => buried.error === seen?.error)?.error }
  }

  children (id: number, seen: ReadonlyArray<Status & { id: number }> = []): Array<Status & { id: number }> {
    const job = this.find(id)
    return (isOpen(job) ? this.#children(job!) : []).map((child, index) => ({
      id: this.idOf(child, seen[index]?.id),
      ...this.status(child, seen[index])
    }))
  }

  peek (job: Job | undefined): object | 'none' {
    if (job === undefined || !isOpen(job)) return 'none'
    return {
      id: job.id,
      name: job.plan.name,
      state: this.#hidesBurial(job) ? 'blocked' : this.stateOf(job),
      attempts: job.attempts,
      error: job.error
    }
  }

  /** Returns jobs as a list shows them, by id. */
  list (jobs: readonly Job[], seen: readonly Named[] = [], isRequired = (_: Job) => true): unknown[] {
    for (const job of seen) this.#identify(jobs, job)
    const shown = jobs.filter(job => isRequired(job) || seen.some(({ id }) => id === job.id))
    return shown.sort((a, b) => a.id - b.id).map(job => this.peek(job))
  }

  stats (topic: string): Record<string, number> {
    const counts = countedStates.map(state => [state, this.listed(topic, state).length] as const)
    return Object.fromEntries(counts.filter(([, count]) => count > 0))
  }

  listed (topic: string, state?: string): Job[] {
    return this.jobs.filter(job =>
      job.plan.topic === topic && isOpen(job) &&
      (state === undefined || (state === 'failed' ? this.#isFailed(job) : this.stateOf(job) === state))
    )
  }

  #isAdmitted (job: Job): boolean {
    const { topic } = job.plan
    const { concurrency = Infinity, keyConcurrency = Infinity, rate = Infinity } = this.#limits[topic] ?? {}
    return (this.#starts[topic] ?? 0) < rate && this.#reserved(topic).length < concurrency &&
      this.#reservedOfKey(job) < keyConcurrency
  }

  /** Keys with equally many reservations may go in any order, because a new key has no defined turn. */
  #goesBefore (a: Job, b: Job): boolean {
    if (a.plan.priority !== b.plan.priority) return a.plan.priority < b.plan.priority
    if (a.plan.key !== b.plan.key) return this.#reservedOfKey(a) < this.#reservedOfKey(b)
    // A debounced job may have the place of an older one.
    return a.id !== 0 && a.id < b.id && b.debounceId === undefined
  }

  #reserved (topic: string): Job[] {
    return this.jobs.filter(job => job.state === 'reserved' && job.plan.topic === topic)
  }

  #reservedOfKey ({ plan: { topic, key } }: Job): number {
    return this.#reserved(topic).filter(job => job.plan.key === key).length
  }

  #identify (jobs: readonly Job[], { id, name }: Named): void {
    if (jobs.some(job => job.id === id)) return
    const job = this.choose(jobs.filter(job => job.id === 0 && job.plan.name === name))
    if (job !== undefined) this.idOf(job, id)
  }

  #exists (job: Job): boolean {
    if (job.isForgotten === true) return false
    return isOpen(job) || job.plan.isKept || isOpen(this.jobs[job.parent]) || this.#children(job).some(isOpen)
  }

  #children (job: Job): Job[] {
    return job.plan.children.length === 0 ? [] : this.jobs.filter(({ parent }) => parent === job.index)
  }

  #isFailed (job: Job): boolean {
    return this.#buriedBelow(job).length > 0 && this.#causes(job).length === 0
  }

  #buriedBelow (job: Job): Job[] {
    return this.#children(job).filter(isOpen).flatMap(child =>
      child.state === 'buried' ? child : this.#buriedBelow(child)
    )
  }

  /** Another job with the same debounce id. */
  #rival (job: Job, state: Job['state']): Job | undefined {
    return job.debounceId === undefined
      ? undefined
      : this.jobs.find(other =>
        other !== job && other.state === state && other.debounceId === job.debounceId &&
        other.plan.topic === job.plan.topic
      )
  }

  /** The cancelled relatives from which a cancellation spreads to this job. */
  #causes (job: Job): Job[] {
    const parents = job.parent === -1 ? [] : [this.jobs[job.parent]!]
    return [...parents, ...job.plan.policy === 'fail' ? this.#children(job) : []]
      .filter(({ state, interrupts }) => state === 'cancelled' && (interrupts || job.state !== 'reserved'))
  }

  /** Between the steps of a cancellation, a buried job may show as blocked, like the others that it will reach. */
  #hidesBurial (job: Job | undefined): boolean {
    return job?.state === 'buried' && this.#causes(job).length > 0 && this.choose([true, false])!
  }

  #doomed (): Job[] {
    return this.jobs.filter(job => isOpen(job) && this.#causes(job).length > 0)
  }
}

export const countedStates = ['delayed', 'ready', 'reserved', 'buried', 'blocked', 'failed'] as const
