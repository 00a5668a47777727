/**
 * Puts jobs: those of a turn leave as one batch. While a tube has a job with an own id, in whatever state, no second one with this id is put.
 *
 * So a `put` with an own id can be asked again. Whether there is such a job is said only when no entry about it is under way, and when this
 * replica leads for certain: the job may have ended under another leader.
 */
import { ErrorCode } from '../../base/domain/error-code.ts'
import type { Offset } from '../../base/domain/ids.ts'
import { RowState } from '../../pending/rows.ts'
import type { Outbox } from '../../runtime/actor.ts'
import { putBytesMax } from './job-entries.ts'
import type { JobParts } from './job-parts.ts'
import type { NewJob, PauseTube, PutJobs } from './messages.ts'

/** What stands in the log as due of a job that is ready at once: no clock that jumps makes it wait. */
export const atOnce = 0
/** About what the entry of a job takes besides its body, tube and own id. */
const entryBytes = 64
const nothing: readonly never[] = []
const noBody = new Uint8Array(0)

/** Names a job by its own id, which is unique in its tube. */
const scopedKey = (tube: string, idempotencyKey: string): string => `${tube.length} ${tube}${idempotencyKey}`

/** What was put. */
export interface Put {
  readonly request: PutJobs | PauseTube
  readonly ids: readonly number[]
  /** Indexes of the jobs that were there before. */
  readonly known: readonly number[]
}
interface PutInFlight extends Put {
  readonly newJobs: number
  readonly newTubes: number
  readonly bytes: number
  /** Exclusive: it is committed once the store is there. */
  end: number
  /** Own ids of new jobs, see {@link scopedKey}. */
  readonly keys: readonly string[]
}

export interface NewJobsOptions extends JobParts {
  /** Knows on every replica the highest number that a job was ever given. */
  readonly state: { highestJob: number, pendingFrom: Offset | undefined }
  readonly limits: () => { readonly pendingRowsMax: number }
  readonly respond: (put: Put, out: Outbox) => void
  readonly reject: (request: PutJobs, errorCode: number, out: Outbox) => void
}

export class NewJobs {
  readonly #options: NewJobsOptions
  #ofTurn: PutInFlight[] = []
  #inFlight: PutInFlight[] = []
  /** New jobs that the store has not taken in. */
  #count = 0
  /** At most so many tubes begin with these jobs. */
  #tubes = 0
  /** The size of all puts that are not committed, including those that wait for another one. */
  #bytes = 0
  /** By own ids of new jobs under way: requests that put the same one. */
  readonly #waiting = new Map<string, Array<() => void>>()

  constructor (options: NewJobsOptions) {
    this.#options = options
  }

  /** New jobs wait for the end of the turn. */
  get isDue (): boolean {
    return this.#ofTurn.length > 0
  }

  /**
   * @param hasSpace  the disk has room for new jobs
   * @param jobs     the request's own, or copies of them
   */
  put (request: PutJobs, hasSpace: boolean, dateMs: number, out: Outbox, jobs = request.jobs): void {
    const { replica, store, entries, bodies, confirm, state, respond, reject } = this.#options
    const { rows } = store()
    const bytes = jobs.reduce((sum, { body }) => sum + body.length, 0)
    if (bytes > putBytesMax) return reject(request, ErrorCode.MESSAGE_TOO_LARGE, out)
    const newTubes = this.#newTubesOf(jobs)
    const problem = !hasSpace
      ? ErrorCode.KAFKA_STORAGE_ERROR
      : !replica.canAppend
      ? ErrorCode.NOT_LEADER_OR_FOLLOWER
      : this.#limitError(jobs, newTubes)
    // Jobs that are there need no room.
    if (
      problem !== ErrorCode.NONE &&
      !jobs.every(({ tube, ownId }) => ownId !== '' && rows.jobs!.findByKey(tube, ownId) !== -1)
    ) return reject(request, problem, out)
    const allBytes = jobs.reduce((sum, { tube, ownId }) => sum + entryBytes + tube.length + ownId.length, bytes)
    const waiting = this.#waitingFor(jobs)
    if (waiting !== undefined) {
      // Their bodies are borrowed for this turn alone.
      const own = jobs.map(job => ({ ...job, body: job.body.slice() }))
      this.#bytes += allBytes
      return waiting(() => {
        this.#bytes -= allBytes
        this.put(request, hasSpace, dateMs, out, own)
      })
    }
    if (entries.isFull(bytes)) this.flush(dateMs, out)
    const ids: number[] = []
    let known: number[] | undefined
    let own: Map<string, number> | undefined
    for (const [index, { tube, priority, delayMs, ttrMs, ownId, body }] of jobs.entries()) {
      if (ownId !== '') {
        const row = rows.jobs!.findByKey(tube, ownId)
        const key = scopedKey(tube, ownId)
        const found = row === -1 ? own?.get(key) : rows.id(row)
        if (found !== undefined) {
          ;(known ??= []).push(index)
          ids.push(found)
          continue
        }
        ;(own ??= new Map()).set(key, state.highestJob + 1)
        this.#waiting.set(key, [])
      }
      const id = ++state.highestJob
      entries.put(
        id,
        {
          due: delayMs > 0 ? dateMs + delayMs : atOnce,
          state: RowState.job,
          priority,
          attempts: 0,
          token: 0,
          idempotencyKey: ownId,
          ttrMs,
          tube
        },
        body,
        dateMs
      )
      bodies.keep(id, body)
      ids.push(id)
    }
    const newJobs = ids.length - (known?.length ?? 0)
    const keys = own === undefined ? nothing : [...own.keys()]
    const put = { request, ids, known: known ?? nothing, newJobs, newTubes, bytes: allBytes, keys, end: 0 }
    if (newJobs === 0) return confirm(out, () => respond(put, out))
    this.#add(put, 1)
    this.#ofTurn.push(put)
    out.turnEnd()
  }

  /** Returns an upper bound: a new tube counts again if a job of another one stands between its jobs. */
  #newTubesOf (jobs: readonly NewJob[]): number {
    const table = this.#options.store().rows.jobs!
    let count = 0
    for (let i = 0; i < jobs.length; i++) {
      const { tube } = jobs[i]!
      if ((i === 0 || tube !== jobs[i - 1]!.tube) && !table.hasTube(tube)) count++
    }
    return count
  }

  #limitError (jobs: readonly NewJob[], newTubes: number): number {
    const { store, limits, jobLimits: { tubesMax, idempotencyKeysBytesMax, putsBytesMax } } = this.#options
    const { rows } = store()
    const { tubeCount, idempotencyKeysBytes } = rows.jobs!
    const isFull = rows.count + this.#count + jobs.length > limits().pendingRowsMax ||
      (newTubes > 0 && tubeCount + this.#tubes + newTubes > tubesMax) ||
      (idempotencyKeysBytes >= idempotencyKeysBytesMax && jobs.some(({ ownId }) => ownId !== ''))
    if (isFull) return ErrorCode.POLICY_VIOLATION
    return this.#bytes >= putsBytesMax ? ErrorCode.THROTTLING_QUOTA_EXCEEDED : ErrorCode.NONE
  }

  #add ({ newJobs, newTubes, bytes }: PutInFlight, times: 1 | -1): void {
    this.#count += times * newJobs
    this.#tubes += times * newTubes
    this.#bytes += times * bytes
  }

  /** Puts the row of a tube's pause. */
  putPause (id: number, request: PauseTube, dateMs: number): void {
    const { tube, pauseMs } = request
    this.#options.entries.put(
      id,
      {
        due: dateMs + pauseMs,
        state: RowState.pause,
        priority: 0,
        attempts: 0,
        token: 0,
        idempotencyKey: '',
        ttrMs: 0,
        tube
      },
      noBody,
      dateMs
    )
    const counts = { newJobs: 0, newTubes: 0, bytes: 0 }
    this.#ofTurn.push({ request, ids: nothing, known: nothing, ...counts, keys: nothing, end: 0 })
  }

  /** Returns how to wait if an entry about one of the jobs with these own ids is under way. */
  #waitingFor (jobs: readonly NewJob[]): ((again: () => void) => void) | undefined {
    const { busy, store } = this.#options
    // The last ones first: when they are free, those before them are, too.
    for (let i = jobs.length - 1; i >= 0; i--) {
      const { tube, ownId } = jobs[i]!
      if (ownId === '') continue
      const waiting = this.#waiting.get(scopedKey(tube, ownId))
      if (waiting !== undefined) {
        return again => {
          waiting.push(again)
        }
      }
      const row = store().rows.jobs!.findByKey(tube, ownId)
      if (busy.has(row)) return again => busy.wait(row, again)
    }
    return undefined
  }

  /** The turn is over, or its batch is full. */
  flush (dateMs: number, out: Outbox): void {
    if (this.#ofTurn.length === 0) return
    const { replica, entries, state } = this.#options
    state.pendingFrom ??= replica.log.logEndOffset
    const end = entries.flushPuts(state.highestJob, dateMs, out)
    for (const put of this.#ofTurn) {
      put.end = end
      this.#inFlight.push(put)
    }
    this.#ofTurn = []
  }

  /** @param end  exclusive: the store has taken this in */
  advance (end: number, out: Outbox): void {
    while (this.#inFlight.length > 0 && this.#inFlight[0]!.end <= end) {
      const put = this.#inFlight.shift()!
      this.#add(put, -1)
      this.#options.respond(put, out)
      const waiting = put.keys.flatMap(key => this.#waiting.get(key)!)
      for (const key of put.keys) this.#waiting.delete(key)
      for (const again of waiting) again()
    }
  }

  stop (): void {
    this.#ofTurn = []
    this.#inFlight = []
    this.#waiting.clear()
    this.#count = this.#tubes = this.#bytes = 0
  }
}
