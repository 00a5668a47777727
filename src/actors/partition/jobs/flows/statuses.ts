/** Serves the statuses of jobs and of their children. Only results that are not cached are read from disk. */
import { Operation } from '../../../../protocol/domain/acl.ts'
import { ErrorCode } from '../../../../protocol/domain/error-code.ts'
import { RowState } from '../../../../storage/pending/rows.ts'
import type { Outbox } from '../../../../runtime/actor.ts'
import { jobBytes } from '../queue/job-bodies.ts'
import type { JobParts } from '../job-parts.ts'
import { findJob, isResultDropped, outcomeOf } from '../job-rows.ts'
import type {
  ChildrenListed,
  FindStatuses,
  JobState,
  JobStatus,
  JobStatuses,
  ListChildren,
  WaitJobs
} from '../messages.ts'
import type { Results } from './results.ts'
import { UnreadableResults } from './unreadable-results.ts'

/** A response is full once it has reached this size. */
const pageBytesMax = 1 << 20
/** The approximate size of one job status in a response, excluding its tube name, result, progress and error. */
const statusBytes = 32

type Status = { -readonly [Name in keyof JobStatus]: JobStatus[Name] }
type StatusRequest = FindStatuses | ListChildren | WaitJobs

export const unknownJob = (id: number): JobStatus => ({ id, state: 'unknown', tube: '' })

export class StatusPage {
  readonly jobs: JobStatus[] = []
  /** The statuses whose results must be read from the log. */
  readonly unread: Status[] = []
  #bytes = 0

  get isFull (): boolean {
    return this.#bytes >= pageBytesMax
  }

  add (status: JobStatus, resultBytes = 0): void {
    const { tube, result, progress, lastError } = status
    this.jobs.push(status)
    if (resultBytes > 0 && result === undefined) this.unread.push(status)
    this.#bytes += statusBytes + tube.length + resultBytes + (progress?.length ?? 0) + (lastError?.length ?? 0)
  }
}

type Parts = JobParts<'replica' | 'access' | 'tables' | 'time' | 'responses' | 'bodies' | 'histories' | 'progress'>
export interface StatusesOptions extends Parts, JobParts<'busy'> {
  readonly results: Results
}

export class Statuses {
  readonly handlers = { 'find-statuses': this.handle.bind(this), 'list-children': this.handle.bind(this) }
  readonly #unreadable: UnreadableResults
  readonly #options: StatusesOptions

  constructor (options: StatusesOptions) {
    this.#options = options
    this.#unreadable = new UnreadableResults(options)
  }

  handle (request: FindStatuses | ListChildren, out: Outbox): void {
    if (request.kind === 'find-statuses') this.whenCurrent(request.ids, out, () => this.#list(request, out))
    else this.#options.responses.confirm(out, () => this.#listChildren(request, out))
  }

  /**
   * Calls `read` once the state of these jobs reflects every acknowledged change. A locked job is replaced only when it
   * is unlocked, which may be after its successor's put was acknowledged. Later puts are not awaited, since a steady
   * stream of them would starve the request.
   */
  whenCurrent (ids: readonly number[], out: Outbox, read: () => void): void {
    this.#options.responses.confirm(out, () => {
      const { busy, tables: { rows, debounces } } = this.#options
      const locked = debounces.count === 0 ? [] : ids.filter(id => {
        const row = this.rowOf(id)
        return row !== -1 && busy.has(row) && rows.state(row) === RowState.job && debounces.hasSuccessor(row)
      })
      if (locked.length === 0) read()
      else busy.wait(this.rowOf(locked[0]!), () => this.whenCurrent(locked, out, read))
    })
  }

  /** Looks up a job by id. Returns -1 if the job does not exist or has expired, or if the client may not read it. */
  find (request: StatusRequest, id: number): number {
    const row = this.rowOf(id)
    return row === -1 || !this.mayRead(request, this.#options.tables.rows.jobs!.tube(row)) ? -1 : row
  }

  /** Returns the job's index in the store, or -1 if the job does not exist or is only waiting to be removed. */
  rowOf (id: number): number {
    const { tables, results } = this.#options
    const row = findJob(tables.rows, id)
    return row === -1 || results.isExpired(row) || (tables.debounces.isReplaced(row) && !results.keeps(row)) ? -1 : row
  }

  mayRead (request: StatusRequest, tube: string): boolean {
    return this.#options.access.allows(
      request,
      request.kind === 'list-children' ? 'jobChildren' : 'jobWait',
      Operation.Read,
      tube
    )
  }

  stateOf (row: number): JobState {
    const { tables, time } = this.#options
    const state = tables.rows.state(row)
    if (state === RowState.done) return 'done'
    if (state === RowState.reserved) return 'reserved'
    const held = tables.flows.heldAs(row) ?? tables.debounces.heldAs(row)
    if (held === 'replaced') return 'done'
    return held ??
      (state === RowState.buried ? 'buried' : tables.rows.due(row) > time.dateMs ? 'delayed' : 'ready')
  }

  /** Returns the job's last error from the store or, if it could not be stored, from the leader's memory. */
  lastErrorOf (row: number): string | undefined {
    const rows = this.#options.tables.rows
    const stored = rows.optional.text(row, 'lastError')
    return stored === '' ? this.#options.histories.find(rows.id(row))?.lastError : stored
  }

  /** Adds a job's status to the response page. The caller must have checked that the client may read the job. */
  describe (request: StatusRequest, row: number, page: StatusPage): void {
    const { tables, progress, results, access } = this.#options
    const rows = tables.rows
    const jobs = rows.jobs!
    const state = this.stateOf(row)
    const status: Status = { id: rows.id(row), state, tube: jobs.tube(row) }
    const source = state === 'failed' ? tables.flows.buriedBelow(row) : row
    const lastError = this.lastErrorOf(source)
    if (lastError !== undefined && (source === row || access.shows(request, Operation.Read, jobs.tube(source)))) {
      status.lastError = lastError
    }
    if (state === 'reserved') status.progress = progress.of(row)
    if (state !== 'done') return page.add(status)
    if (request.kind === 'wait-jobs' && !results.keeps(row)) status.isGone = true
    if (this.#options.tables.debounces.isReplaced(row)) return page.add({ ...status, outcome: 'cancelled' })
    const resultBytes = results.sizeOf(row)
    status.outcome = outcomeOf(rows, row)
    if (resultBytes > 0) status.result = results.cached(row)
    else if (isResultDropped(rows, row)) status.resultDropped = true
    page.add(status, resultBytes)
  }

  /** Sends a page of job statuses to the client, after reading any uncached results from the log. */
  send (request: FindStatuses | WaitJobs, { jobs, unread }: StatusPage, hasMore: boolean, out: Outbox): void {
    const { correlation } = request
    this.#send(request, { kind: 'job-statuses', correlation, errorCode: ErrorCode.NONE, jobs, hasMore }, unread, out)
  }

  #list (request: FindStatuses, out: Outbox): void {
    const page = new StatusPage()
    for (const id of request.ids) {
      if (page.isFull) break
      this.#add(request, id, page)
    }
    this.send(request, page, page.jobs.length < request.ids.length, out)
  }

  #listChildren (request: ListChildren, out: Outbox): void {
    const { parents, after, limit, correlation } = request
    const { tables, results } = this.#options
    const rows = tables.rows
    const page = new StatusPage()
    const counts: number[] = []
    let hasMore = false
    for (let index = 0; index < parents.length && !hasMore; index++) {
      const row = this.find(request, parents[index]!)
      const children = row === -1 ? [] : tables.flows.children(row).filter(child => !results.isExpired(child))
      const ids = children.map(child => rows.id(child)).filter(id => index > 0 || id > after).sort((a, b) => a - b)
      let count = 0
      while (count < ids.length && page.jobs.length < limit && !page.isFull) this.#add(request, ids[count++]!, page)
      counts.push(count)
      hasMore = count < ids.length
    }
    const { jobs, unread } = page
    this.#send(
      request,
      { kind: 'children-listed', correlation, errorCode: ErrorCode.NONE, jobs, counts, hasMore },
      unread,
      out
    )
  }

  #add (request: StatusRequest, id: number, page: StatusPage): void {
    const row = this.find(request, id)
    if (row === -1) page.add(unknownJob(id))
    else this.describe(request, row, page)
  }

  #send (request: StatusRequest, reply: JobStatuses | ChildrenListed, unread: readonly Status[], out: Outbox): void {
    const { tables, bodies, responses } = this.#options
    if (unread.length === 0) return responses.send(request, reply, out)
    const { rows } = tables
    const found = unread.map(({ id }) => rows.find(id))
    const segments = found.map(row => rows.segment(row))
    bodies.read(found, tables.store, out, read => {
      const again: Status[] = []
      for (const [index, status] of unread.entries()) {
        status.result = jobBytes(read[index])
        if (status.result !== undefined) continue
        // The read failed. Check whether the job was meanwhile removed, or moved to another segment file.
        const row = rows.find(status.id)
        if (row === -1) status.resultDropped = true
        else if (rows.segment(row) !== segments[index]) again.push(status)
        else {
          responses.reject(request, ErrorCode.KAFKA_STORAGE_ERROR, out)
          // The result is unreadable on this disk. Report the damage, because every request for this result will fail
          // until another replica becomes the leader.
          return this.#unreadable.report(status.id, rows.segment(row), out)
        }
      }
      this.#send(request, reply, again, out)
    })
  }
}
