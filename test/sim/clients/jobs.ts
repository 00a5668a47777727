/**
 * The job queue of one cluster: clients that put jobs, workers that reserve them and do all that can be done with them,
 * or fall silent, and somebody who kicks and pauses tubes. In the end a last worker takes what is left.
 */
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { jobsTopic } from '../../../src/protocol/domain/internal-topics.ts'
import { jobFinish, jobPut, jobTubes } from '../../../src/protocol/apis/jobs.ts'
import type { JobHeld } from '../job-observations.ts'
import type { JobsShape } from '../swarm.ts'
import { JobCalls, type JobCallsOptions } from './job-calls.ts'
import type { SimClient } from './sim-client.ts'

export interface JobsOptions extends JobCallsOptions {
  readonly shape: JobsShape
  readonly client: (role: string, topic: string) => SimClient
}

const tubes = ['a', 'b']
const ownIds = ['', '', '', 'x', 'y']
const putMax = 3
const reserveMax = 3
const waitMs = 1000
const bytesMax = 300

export class Jobs {
  readonly #options: JobsOptions
  readonly #calls: JobCalls
  readonly #putters: readonly SimClient[]
  readonly #workers: readonly SimClient[]
  readonly #keepers: readonly SimClient[]
  readonly #last: SimClient
  #stopped = false
  #number = 0
  /** Since all faults are over. */
  #taken = 0
  areDone = false

  constructor (options: JobsOptions) {
    const { shape, client } = options
    this.#options = options
    this.#calls = new JobCalls(options)
    this.#putters = Array.from({ length: shape.putters }, (_, i) => client(`putter-${i}`, jobsTopic.name))
    this.#workers = Array.from({ length: shape.workers }, (_, i) => client(`worker-${i}`, jobsTopic.name))
    this.#keepers = ['keeper-0', 'keeper-1'].map(role => client(role, jobsTopic.name))
    this.#last = client('last-worker', jobsTopic.name)
  }

  start (): void {
    for (const client of this.#putters) this.#put(client)
    for (const client of this.#workers) this.#work(client)
    this.#keep()
  }

  probe (): void {
    this.#taken = 0
    for (const client of this.#putters) client.closeIdle()
  }

  get takesWrites (): boolean {
    return this.#taken > 0
  }

  stop (): void {
    this.#stopped = true
  }

  get isIdle (): boolean {
    return this.#calls.isIdle
  }

  // ---- at work

  #put (client: SimClient): void {
    if (this.#stopped) return
    const again = (): void => {
      client.later(this.#options.shape.pauseMs * 2 * client.random.next(), () => this.#put(client))
    }
    const jobs = Array.from({ length: 1 + client.below(putMax) }, () => ({
      tube: tubes[client.below(tubes.length)]!,
      priority: client.below(4),
      delayMs: client.random.next() < 0.7 ? 0 : client.below(4000),
      ttrMs: 1000 + client.below(this.#options.shape.ttrMsMax - 1000),
      ownId: ownIds[client.below(ownIds.length)]!,
      body: Buffer.from(`${this.#number++} ${'x'.repeat(client.below(bytesMax))}`)
    }))
    const requestedMs = client.world.nowMs
    this.#calls.call(client, jobPut, 0, { jobs }, response => {
      if (response?.errorCode === ErrorCode.NONE) {
        const { ids, known } = response
        const { name: place, tell } = this.#options
        this.#taken++
        client.world.note('jobs', 0, () => `${client.name}: put ${ids.join(' ')}; known: ${known.join(' ')}`)
        tell(invariant => invariant.jobsStored?.({ place, ids: ids.filter((_, index) => !known.includes(index)) }))
        for (const [index, { tube, ownId }] of jobs.entries()) {
          if (ownId === '') continue
          const stored = {
            place,
            ownId: `${tube} ${ownId}`,
            id: ids[index]!,
            isKnown: known.includes(index),
            requestedMs,
            atMs: client.world.nowMs
          }
          tell(invariant => invariant.ownJobStored?.(stored))
        }
      }
      again()
    })
  }

  #work (client: SimClient, token = this.#calls.nextToken()): void {
    if (this.#stopped) return
    const again = (): void => {
      client.later(this.#options.shape.pauseMs * client.random.next(), () => this.#work(client))
    }
    this.#calls.reserve(client, { tubes, token, limit: 1 + client.below(reserveMax), maxWaitMs: waitMs }, held => {
      // Whoever was not answered may ask again, and gets the same jobs.
      if (held === undefined) {
        return client.refresh(() => client.random.next() < 0.7 ? this.#work(client, token) : this.#work(client))
      }
      this.#run(client, held)
      again()
    })
  }

  #run (client: SimClient, held: readonly JobHeld[]): void {
    for (const job of held) client.later(3000 * client.random.next() ** 2, () => this.#decide(client, job))
  }

  #decide (client: SimClient, held: JobHeld): void {
    const kind = client.below(10)
    if (kind < 5) this.#delete(client, held)
    else if (kind < 7) {
      this.#finish(client, held, {
        to: 'ready',
        delayMs: client.below(2) * client.below(2000),
        priority: client.below(5) - 1
      })
    } else if (kind === 7) this.#finish(client, held, { to: 'buried' })
    else if (kind === 8) {
      const requestedMs = client.world.nowMs
      this.#finish(client, held, { to: 'extended' }, isDone => {
        if (isDone !== true) return
        held.untilMs = Math.max(held.untilMs, requestedMs + held.ttrMs)
        client.later(500, () => this.#delete(client, held))
      })
    } // else it says nothing more
  }

  #delete (client: SimClient, held: JobHeld, done: () => void = () => {}): void {
    const requestedMs = client.world.nowMs
    this.#finish(client, held, { to: 'deleted' }, isDone => {
      this.#options.tell(invariant =>
        invariant.jobDeleted?.({
          place: held.place,
          id: held.id,
          token: held.token,
          isDone,
          requestedMs,
          atMs: client.world.nowMs
        })
      )
      done()
    })
  }

  /** Two clients kick what is buried, and now and then pause a tube at the same moment. */
  #keep (): void {
    if (this.#stopped) return
    const first = this.#keepers[0]!
    const tube = tubes[first.below(tubes.length)]!
    const pauses = first.random.next() < 0.25
    let open = this.#keepers.length
    const done = (): void => {
      if (--open === 0) first.later(4 * this.#options.shape.pauseMs, () => this.#keep())
    }
    for (const client of this.#keepers) {
      if (pauses) this.#pause(client, tube, done)
      else this.#calls.call(client, jobTubes, 0, { tube, kick: 1 + client.below(5) }, done)
    }
  }

  #pause (client: SimClient, tube: string, done: () => void): void {
    const pauseMs = client.random.next() < 0.2 ? 0 : 100 * (1 + client.below(20))
    const requestedMs = client.world.nowMs
    this.#calls.call(client, jobTubes, 0, { tube, pauseMs }, response => {
      const isPaused = response?.errorCode === ErrorCode.NONE && pauseMs > 0
      if (isPaused) this.#options.tell(invariant => invariant.tubePaused?.({ tube, pauseMs, requestedMs }))
      done()
    })
  }

  // ---- when all is over

  /** Takes and deletes whatever there is. */
  finish (): void {
    const client = this.#last
    const next = (): void => {
      client.later(50, () => this.finish())
    }
    const kick = (left: readonly string[], then: () => void): void => {
      if (left.length === 0) return then()
      this.#calls.call(
        client,
        jobTubes,
        0,
        { tube: left[0]!, pauseMs: 0 },
        () => this.#calls.call(client, jobTubes, 0, { tube: left[0]!, kick: 1000 }, () => kick(left.slice(1), then))
      )
    }
    kick(
      tubes,
      () => this.#calls.reserve(client, { tubes, token: this.#calls.nextToken(), limit: 100, maxWaitMs: 100 }, held => {
        if (held === undefined) return client.refresh(next)
        let open = held.length
        if (open === 0) return this.#check(next)
        for (const job of held) {
          this.#delete(client, job, () => {
            if (--open === 0) next()
          })
        }
      })
    )
  }

  #check (next: () => void): void {
    this.#calls.call(this.#last, jobTubes, 0, {}, response => {
      const isEmpty = response?.errorCode === ErrorCode.NONE &&
        response.tubes.every(({ name, ready, delayed, reserved, buried }) =>
          !tubes.includes(name) || ready + delayed + reserved + buried === 0
        )
      if (!isEmpty) return next()
      this.areDone = true
      this.#options.tell(invariant => invariant.jobsEnded?.({ place: this.#options.name }))
    })
  }

  // ---- how it asks

  #finish (
    client: SimClient,
    held: JobHeld,
    what: {
      readonly to: 'deleted' | 'ready' | 'buried' | 'extended'
      readonly delayMs?: number
      readonly priority?: number
    },
    done: (isDone: boolean | undefined) => void = () => {}
  ): void {
    const { id, token } = held
    // From now on another one may have it.
    if (what.to !== 'extended') held.untilMs = Math.min(held.untilMs, client.world.nowMs)
    // Every second outcome asks for the worker's next job.
    const next = this.#stopped || what.to === 'extended' || id % 2 === 0
      ? []
      : [{ tube: tubes[token % 2]!, limit: 1, token: this.#calls.nextToken(), afterId: id, mustFollow: id % 3 === 0 }]
    const received = next.map(claim => this.#calls.claiming(client, claim.token))
    this.#calls.call(client, jobFinish, 0, { jobs: [{ id, token, ...what }], next }, response => {
      for (const [index, take] of received.entries()) this.#run(client, take(response?.next[index]) ?? [])
      const job = response?.jobs[0]
      const isDone = job?.errorCode === ErrorCode.NONE ? job.isDone : undefined
      client.world.note('jobs', 0, () => `${client.name}: ${id} with token ${token} to ${what.to}: ${isDone}`)
      done(isDone)
    })
  }
}
