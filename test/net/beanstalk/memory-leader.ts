/** A simple in-memory job queue leader that follows src/actors/partition/jobs/messages.ts, for tests of the beanstalkd server. */
import type {
  ClaimedJob,
  ClaimJobs,
  JobMessage,
  JobRequest,
  JobState,
  NewJob,
  SeenJob,
  TubeCounts
} from '../../../src/actors/partition/jobs/messages.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import type { RequestBody, Reply } from '../../../src/runtime/actor.ts'

type Requested = RequestBody<JobRequest>
type Response = Omit<Reply, 'correlation'> & Readonly<Record<string, unknown>>

interface Job extends NewJob {
  priority: number
  delayMs: number
  readonly id: number
  readonly createdMs: number
  state: JobState
  /** When it is ready again. */
  endsMs: number
  token: number
  /** Since when it is buried, as a number that grows. */
  buried: number
  attempts: number
  timeouts: number
  releases: number
  buries: number
  kicks: number
}

interface Tube {
  put: number
  deleted: number
  timeouts: number
  pauses: number
  pauseMs: number
  pausedUntilMs: number
}
interface Claim {
  readonly request: RequestBody<ClaimJobs>
  readonly endsMs: number
  readonly respond: (reply: Response) => void
}

const firstOf = (jobs: Job[], by: (job: Job) => number): Job | undefined =>
  jobs.sort((a, b) => by(a) - by(b) || a.id - b.id)[0]

export class MemoryLeader {
  readonly #now: () => number
  readonly #jobs = new Map<number, Job>()
  readonly #tubes = new Map<string, Tube>()
  readonly #gateways = new Map<number, ReadonlyMap<string, readonly [using: number, watching: number]>>()
  #claims: Claim[] = []
  #lastId = 0
  #burials = 0
  /** When something is due. */
  nextMs = Infinity
  /** Answered to every request, where it is not NONE. */
  errorCode: number = ErrorCode.NONE

  constructor (now: () => number) {
    this.#now = now
  }

  get reserved (): number {
    return this.#inState('reserved').length
  }
  get waiting (): number {
    return this.#claims.length
  }

  ask (request: Requested, respond: (reply: Response) => void): void {
    if (this.errorCode !== ErrorCode.NONE) respond({ kind: 'refused', errorCode: this.errorCode })
    else {
      this.settle()
      this.#handle(request, respond)
    }
    this.settle()
  }

  tell (message: Exclude<JobMessage, JobRequest>): void {
    switch (message.kind) {
      case 'end-claim':
        this.#endClaims([message.token])
        break
      case 'use-tubes':
        this.#gateways.set(
          message.from,
          new Map(message.tubes.map(([name, using, watching]) => [name, [using, watching]]))
        )
    }
    this.settle()
  }

  #handle (request: Requested, respond: (reply: Response) => void): void {
    switch (request.kind) {
      case 'put-jobs': {
        const ids = request.jobs.map(job => this.#put(job))
        respond({ kind: 'jobs-put', errorCode: 0, ids, known: [] })
        break
      }
      case 'claim-jobs':
        this.#claims.push({ request, endsMs: this.#now() + request.waitMs, respond })
        break
      case 'claim-job': {
        const job = this.#jobs.get(request.id)
        respond(claimed(job === undefined || job.state === 'reserved' ? [] : [this.#reserve(job, request.token)]))
        break
      }
      case 'finish-job':
        respond({
          kind: 'job-done',
          errorCode: 0,
          isDone: this.#finish(request.id, request.token, request.to, request.delayMs, request.priority),
          isRepeated: false
        })
        break
      case 'extend-job': {
        const job = this.#jobs.get(request.id)
        const isDone = job?.state === 'reserved' && job.token === request.token
        if (isDone) job.endsMs = this.#now() + job.ttrMs
        respond({ kind: 'job-done', errorCode: 0, isDone, isRepeated: false })
        break
      }
      case 'abandon-jobs':
        this.#endClaims(request.tokens)
        for (const job of this.#inState('reserved')) if (request.tokens.includes(job.token)) this.#makeReady(job)
        respond({ kind: 'job-done', errorCode: 0, isDone: true, isRepeated: false })
        break
      case 'kick-jobs': {
        const state = this.#inState('buried', request.tube).length > 0 ? 'buried' : 'delayed'
        const jobs = this.#inState(state, request.tube).sort((a, b) =>
          state === 'buried' ? a.buried - b.buried : a.endsMs - b.endsMs
        ).slice(0, request.limit)
        for (const job of jobs) this.#kick(job)
        respond({ kind: 'jobs-kicked', errorCode: 0, count: jobs.length })
        break
      }
      case 'find-job': {
        const { id, state, tube } = request
        const by = (job: Job): number => state === 'ready' ? job.priority : state === 'buried' ? job.buried : job.endsMs
        const job = id > 0 ? this.#jobs.get(id) : firstOf(this.#inState(state, tube), by)
        respond({ kind: 'job-found', errorCode: 0, jobs: job === undefined ? [] : [this.#seen(job)] })
        break
      }
      case 'pause-tube': {
        const exists = this.#names().includes(request.tube)
        if (exists) {
          const tube = this.#tube(request.tube)
          tube.pauses++
          tube.pauseMs = request.pauseMs
          tube.pausedUntilMs = this.#now() + request.pauseMs
        }
        respond({ kind: 'job-done', errorCode: 0, isDone: exists, isRepeated: false })
        break
      }
      case 'list-tubes':
        respond({
          kind: 'tubes-listed',
          errorCode: 0,
          omitted: 0,
          tubes: this.#names().filter(name => request.tube === '' || name === request.tube).map(name =>
            this.#counts(name)
          )
        })
    }
  }

  #endClaims (tokens: readonly number[]): void {
    for (const { request, respond } of this.#claims) if (tokens.includes(request.token)) respond(claimed([]))
    this.#claims = this.#claims.filter(({ request }) => !tokens.includes(request.token))
  }

  #put (job: NewJob): number {
    const id = ++this.#lastId
    const now = this.#now()
    this.#jobs.set(id, {
      ...job,
      id,
      body: job.body.slice(),
      createdMs: now,
      state: job.delayMs > 0 ? 'delayed' : 'ready',
      endsMs: now + job.delayMs,
      token: 0,
      buried: 0,
      attempts: 0,
      timeouts: 0,
      releases: 0,
      buries: 0,
      kicks: 0
    })
    this.#tube(job.tube).put++
    return id
  }

  #reserve (job: Job, token: number): ClaimedJob {
    job.state = 'reserved'
    job.token = token
    job.endsMs = this.#now() + job.ttrMs
    job.attempts++
    return job
  }

  #finish (id: number, token: number, to: 'deleted' | 'ready' | 'buried', delayMs: number, priority: number): boolean {
    const job = this.#jobs.get(id)
    if (job === undefined || (token > 0 ? job.state !== 'reserved' || job.token !== token : job.state === 'reserved')) {
      return false
    }
    if (token === 0 && to === 'ready') {
      if (job.state === 'ready') return false
      this.#kick(job)
      return true
    }
    if (to === 'deleted') {
      this.#jobs.delete(id)
      this.#tube(job.tube).deleted++
      return true
    }
    job.token = 0
    if (priority !== -1) job.priority = priority
    if (to === 'buried') {
      job.state = 'buried'
      job.buried = ++this.#burials
      job.buries++
    } else {
      job.releases++
      job.delayMs = delayMs
      job.state = delayMs > 0 ? 'delayed' : 'ready'
      job.endsMs = this.#now() + delayMs
    }
    return true
  }

  #kick (job: Job): void {
    job.kicks++
    this.#makeReady(job)
  }

  #makeReady (job: Job): void {
    job.state = 'ready'
    job.token = 0
  }

  /** Does what is due, and gives jobs to those who wait. */
  settle (): void {
    const now = this.#now()
    for (const job of this.#jobs.values()) {
      if ((job.state !== 'delayed' && job.state !== 'reserved') || job.endsMs > now) continue
      if (job.state === 'reserved') {
        job.timeouts++
        this.#tube(job.tube).timeouts++
      }
      this.#makeReady(job)
    }
    for (const tube of this.#tubes.values()) if (tube.pausedUntilMs <= now) tube.pauseMs = 0
    for (
      let job;
      (job = firstOf(
        this.#inState('ready').filter(({ tube }) =>
          this.#tube(tube).pauseMs === 0 && this.#claimOf(tube) !== undefined
        ),
        ({ priority }) => priority
      )) !== undefined;
    ) {
      const claim = this.#claimOf(job.tube)!
      this.#claims.splice(this.#claims.indexOf(claim), 1)
      claim.respond(claimed([this.#reserve(job, claim.request.token)]))
    }
    const over = this.#claims.filter(({ endsMs }) => endsMs <= now)
    this.#claims = this.#claims.filter(({ endsMs }) => endsMs > now)
    for (const { respond } of over) respond(claimed([]))
    this.nextMs = Math.min(
      ...Array.from(
        this.#jobs.values(),
        ({ state, endsMs }) => state === 'delayed' || state === 'reserved' ? endsMs : Infinity
      ),
      ...Array.from(this.#tubes.values(), ({ pauseMs, pausedUntilMs }) => pauseMs > 0 ? pausedUntilMs : Infinity),
      ...this.#claims.map(({ endsMs }) => endsMs)
    )
  }

  #claimOf (tube: string): Claim | undefined {
    return this.#claims.find(({ request }) => request.tubes.includes(tube))
  }

  #inState (state: JobState, tube?: string): Job[] {
    return [...this.#jobs.values()].filter(job => job.state === state && (tube === undefined || job.tube === tube))
  }

  #tube (name: string): Tube {
    let tube = this.#tubes.get(name)
    if (tube === undefined) {
      this.#tubes.set(name, tube = { put: 0, deleted: 0, timeouts: 0, pauses: 0, pauseMs: 0, pausedUntilMs: 0 })
    }
    return tube
  }

  /** Of the tubes that have jobs or somebody who refers to them; the others are forgotten. */
  #names (): string[] {
    const names = new Set([...this.#jobs.values()].map(({ tube }) => tube))
    for (const gateway of this.#gateways.values()) for (const name of gateway.keys()) names.add(name)
    for (const name of this.#tubes.keys()) if (!names.has(name)) this.#tubes.delete(name)
    return [...names].sort()
  }

  #seen (job: Job): SeenJob {
    const isTimed = job.state === 'delayed' || job.state === 'reserved'
    return { ...job, reserves: job.attempts, remainingMs: isTimed ? Math.max(0, job.endsMs - this.#now()) : 0 }
  }

  #counts (name: string): TubeCounts {
    const tube = this.#tube(name)
    const count = (state: JobState): number => this.#inState(state, name).length
    const sum = (index: 0 | 1): number =>
      [...this.#gateways.values()].reduce((total, gateway) => total + (gateway.get(name)?.[index] ?? 0), 0)
    return {
      name,
      urgent: this.#inState('ready', name).filter(({ priority }) => priority < 1024).length,
      ready: count('ready'),
      delayed: count('delayed'),
      reserved: count('reserved'),
      buried: count('buried'),
      oldestReadyMs: 0,
      waiting: this.#claims.filter(({ request }) => request.tubes.includes(name)).length,
      using: sum(0),
      watching: sum(1),
      put: tube.put,
      deleted: tube.deleted,
      timeouts: tube.timeouts,
      pauses: tube.pauses,
      pauseMs: tube.pauseMs,
      pauseLeftMs: tube.pauseMs === 0 ? 0 : tube.pausedUntilMs - this.#now()
    }
  }
}

const claimed = (jobs: readonly ClaimedJob[]): Response => ({ kind: 'jobs-claimed', errorCode: 0, jobs })
