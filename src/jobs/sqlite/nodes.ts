/** The jobs of a SQLite file as nodes of flows, with their results and fairness keys. A result replaces the body. */
import { bufferOf } from '../../base/buffers.ts'
import {
  admitResult,
  cancel,
  childCounts,
  type Counter,
  type Ending,
  finishedJobBytes,
  type JobNode,
  type JobNodes,
  type Move,
  predecessorsOf,
  settle
} from '../storage/flow-rules.ts'
import { limit, type SQLiteFile } from './file.ts'
import type { Head, SQLiteJobs } from './jobs.ts'
import type { SQLiteLimits } from './limits.ts'
import { holdsKey, isUnstarted, type JobKey, type NewJob, type Outcome, sweepJobsMax } from '../storage/storage.ts'
import type { ChildFailurePolicy, NewFlowJob, StoredStatus } from '../storage/storage-features.ts'

export interface SQLiteNode extends JobNode {
  readonly rank: number
  readonly waitMs: number
  readonly attempts: number
  readonly token: string | null
  readonly isResultDropped: number
}

/** The fields that link a job to its parent and children when a flow (a tree of jobs) is put. */
interface Relatives {
  readonly id: number
  readonly parent: number | null
  readonly policy: ChildFailurePolicy
  readonly children: number
}

const selection = `
  SELECT id, topic, iif(state = 'keyed', 'ready', state) AS state, rank, wait_ms AS waitMs, attempts, token,
    coalesce(last_error, '') AS lastError, coalesce(debounce_id, '') AS debounceId, coalesce(turn, id) AS turn,
    coalesce(key, '') AS key, coalesce(keep_ms, 0) AS keepMs, coalesce(parent, 0) AS parent,
    coalesce(policy, '') AS policy, coalesce(unfinished_children, 0) AS unfinishedChildren,
    coalesce(buried_descendants, 0) AS buriedDescendants, coalesce(is_result_dropped, 0) AS isResultDropped
  FROM {jobs} WHERE id = ? AND (is_expiring IS NULL OR rank > ?)`
const counterColumns = { unfinishedChildren: 'unfinished_children', buriedDescendants: 'buried_descendants' }

export class SQLiteNodes implements JobNodes<SQLiteNode> {
  readonly bytesMax: number
  readonly #file: SQLiteFile
  readonly #jobs: SQLiteJobs
  readonly #limits: SQLiteLimits

  constructor (file: SQLiteFile, jobs: SQLiteJobs, limits: SQLiteLimits, bytesMax: number) {
    this.#file = file
    this.#jobs = jobs
    this.#limits = limits
    this.bytesMax = bytesMax
  }

  /** Returns the id of the existing job with the same topic and idempotency key (`uniqueId`), if there is one. */
  findUnique ({ topic, uniqueId }: Pick<NewJob, 'topic' | 'uniqueId'>): number | undefined {
    if (uniqueId === undefined) return undefined
    const id = this.#file.get<Head>('SELECT id FROM {jobs} WHERE topic = ? AND unique_id = ?', topic, uniqueId)?.id
    if (id === undefined || this.node(id) !== undefined) return id
    this.#removeFinished(id)
    return undefined
  }

  insert (job: NewJob, relatives?: Relatives): number {
    if ((job.key ?? job.keepMs ?? job.keepFailedMs ?? job.debounceId ?? relatives) === undefined) {
      return this.#jobs.insert(job)
    }
    const { topic, priority, delayMs, ttrMs, uniqueId = null, key = null, keepMs = null } = job
    const { isBlocked: hasPredecessor, holdMs, turn = null, replaced } = predecessorsOf(this, job)
    const { id = null, parent = null, policy = null, children = 0 } = relatives ?? {}
    const isBlocked = hasPredecessor || children > 0
    const control = [job.debounceId ?? null, job.keepFailedMs ?? null, job.trace ?? null, turn]
    const state = isBlocked ? 'blocked' : delayMs > 0 ? 'delayed' : key === null ? 'ready' : 'keyed'
    const rank = isBlocked || delayMs > 0 ? this.#jobs.nowMs + delayMs : priority
    const { lastInsertRowid } = this.#file.statement(`
      INSERT INTO {jobs} (id, topic, state, rank, priority, ttr_ms, wait_ms, unique_id, key, keep_ms, parent, policy,
        unfinished_children, buried_descendants, debounce_id, keep_failed_ms, trace, turn)
      VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, 0, ?, ?, ?, ?)
    `).run(
      id,
      topic,
      state,
      rank,
      priority,
      ttrMs,
      delayMs,
      uniqueId,
      key,
      keepMs,
      parent,
      policy,
      children,
      ...control
    )
    this.#jobs.setBody(Number(lastInsertRowid), job.body)
    if (holdMs > 0) this.hold(Number(lastInsertRowid), holdMs)
    else if (state === 'keyed') this.#limits.updateLane(topic, key!)
    for (const earlier of replaced) cancel(this, earlier)
    return Number(lastInsertRowid)
  }

  /** Inserts a tree of jobs, and returns the id of its root, which is the last job of the list. */
  insertFlow (jobs: readonly NewFlowJob[], policy: ChildFailurePolicy): number {
    const lastId = this.#file.get<Head>("SELECT seq AS id FROM sqlite_sequence WHERE name = '{jobs}'")?.id ?? 0
    const counts = childCounts(jobs)
    for (const [index, job] of jobs.entries()) {
      const parent = job.parent === undefined ? null : lastId + 1 + job.parent
      this.insert(job, { id: lastId + 1 + index, parent, policy, children: counts[index]! })
    }
    return lastId + jobs.length
  }

  /** Deletes, buries or releases a job. A reserved job needs its unexpired token, and any other job no token. */
  settle (id: number, token: string | undefined, outcome: Outcome, onCancelled: () => void): boolean {
    const isCompletion = token !== undefined && outcome.to === 'deleted' && outcome.from === undefined
    if (isCompletion && this.#jobs.completePlain(id, token)) return true
    const job = this.node(id)
    if (job === undefined || (outcome.from ?? job.state) !== job.state) return false
    const isHeld = job.state === 'reserved' ? job.token === token && job.rank > this.#jobs.nowMs : token === undefined
    if (isHeld && isUnstarted(token, outcome)) this.#limits.refund(job.topic, job.key, token)
    return isHeld && settle(this, job, outcome, onCancelled)
  }

  /** @returns whether more results may have expired than one call removes */
  removeExpired (): boolean {
    const expired = this.#expired(sweepJobsMax)
    for (const { id } of expired) this.#removeFinished(id)
    return expired.length === sweepJobsMax
  }

  /** Removes a finished job that no flow needs. */
  forget ({ id, topic }: JobKey): boolean {
    const sql = 'SELECT 1 FROM {jobs} WHERE id = ? AND topic = ? AND is_expiring = 1 AND rank > ?'
    if (this.#file.get(sql, id, topic, this.#jobs.nowMs) === undefined) return false
    this.#removeFinished(id)
    return true
  }

  node (id: number): SQLiteNode | undefined {
    return this.#file.get(selection, id, this.#jobs.nowMs)
  }

  childIds ({ id }: SQLiteNode): number[] {
    return this.#file.all<Head>('SELECT id FROM {jobs} WHERE parent = ? ORDER BY id', id).map(({ id }) => id)
  }

  body ({ id }: SQLiteNode): Buffer {
    return this.#jobs.body(id)
  }

  debounced ({ topic, debounceId }: Pick<JobNode, 'topic' | 'debounceId'>): SQLiteNode[] {
    const sql = `
      SELECT id FROM {jobs} INDEXED BY ringmq_jobs_debounced
      WHERE state IN ('delayed', 'ready', 'keyed', 'reserved', 'blocked', 'buried') AND topic = ? AND debounce_id = ?`
    return this.#file.all<Head>(sql, topic, debounceId).map(({ id }) => this.node(id)!)
  }

  content ({ id, state, rank, isResultDropped }: SQLiteNode): Partial<StoredStatus> {
    if (state === 'reserved') {
      const { progress } = this.#file.get<{ progress: Uint8Array | null }>(
        'SELECT progress FROM {jobs} WHERE id = ?',
        id
      )!
      return !progress?.length || rank <= this.#jobs.nowMs ? {} : { progress: bufferOf(progress) }
    }
    const result = this.#jobs.body(id)
    return isResultDropped === 1 ? { isResultDropped: true } : result.length === 0 ? {} : { result }
  }

  move (job: SQLiteNode, outcome: Move): void {
    this.#jobs.move(job.id, outcome, job.state === 'reserved' && outcome.to === 'ready' && outcome.postpone === true)
    if (outcome.to === 'ready' && outcome.delayMs > 0) {
      const holds = job.state === 'reserved' && holdsKey(outcome)
      this.#file.run('UPDATE {jobs} SET holds_key = ?, hold_lead_ms = NULL WHERE id = ?', Number(holds), job.id)
    }
    if (job.key === '') return
    this.#file.run("UPDATE {jobs} SET state = 'keyed' WHERE id = ? AND state = 'ready'", job.id)
    this.#limits.updateLane(job.topic, job.key)
  }

  remove (job: SQLiteNode): void {
    this.#jobs.remove(job.id)
    this.#leaveLane(job)
  }

  finish (job: SQLiteNode, ending: Ending, outcome: Outcome): void {
    const { result, isDropped } = admitResult(this, outcome)
    const error = outcome.to === 'deleted' ? null : outcome.error ?? null
    const sql = `
      UPDATE {jobs} SET state = ?, rank = ?, wait_ms = ?, token = NULL, progress = NULL, is_result_dropped = ?,
        debounce_id = NULL, trace = NULL, stack = NULL,
        last_error = coalesce(?, last_error)${ending === 'cancelled' ? ', unique_id = NULL' : ''}
      WHERE id = ?`
    this.#file.run(
      sql,
      ending,
      this.#jobs.nowMs + job.keepMs,
      job.keepMs,
      isDropped ? 1 : result.length > 0 ? 0 : null,
      error,
      job.id
    )
    this.#jobs.setBody(job.id, result)
    if (result.length > 0) this.#countFinished(0, result.length)
    this.#leaveLane(job)
  }

  unpin ({ id }: SQLiteNode): void {
    const sql = 'UPDATE {jobs} SET is_expiring = 1, rank = min(rank, ? + wait_ms) WHERE id = ? AND is_expiring IS NULL'
    if (this.#file.run(sql, this.#jobs.nowMs, id) === 1) this.#countFinished(1, 0)
  }

  unblock (job: SQLiteNode): void {
    this.move(job, { to: 'ready', delayMs: Math.max(0, Math.min(job.waitMs, job.rank - this.#jobs.nowMs)) })
  }

  holdMs ({ id, state }: SQLiteNode): number {
    if (state !== 'delayed') return 0
    const sql = 'SELECT rank - coalesce(hold_lead_ms, 0) AS rank FROM {jobs} WHERE id = ? AND holds_key = 1'
    return (this.#file.get<Head>(sql, id)?.rank ?? 0) - this.#jobs.nowMs
  }

  hold (id: number, holdMs: number): void {
    const { topic, key, state, rank } = this.node(id)!
    const delayMs = Math.max(holdMs, state === 'delayed' ? rank - this.#jobs.nowMs : 0)
    const sql =
      "UPDATE {jobs} SET state = 'delayed', rank = ?, wait_ms = ?, holds_key = 1, hold_lead_ms = ? WHERE id = ?"
    this.#file.run(sql, this.#jobs.nowMs + delayMs, delayMs, delayMs - holdMs, id)
    if (key !== '') this.#limits.updateLane(topic, key)
  }

  /** Ends the inherited holds that are shorter than the delays of their jobs. @returns the time until the next ends */
  endHolds (): number {
    const sql = `
      SELECT id, rank - hold_lead_ms AS rank FROM {jobs} AS job INDEXED BY ringmq_jobs_by_hold_end
      WHERE hold_lead_ms > 0 AND state = 'delayed' ORDER BY job.rank - hold_lead_ms LIMIT 1`
    for (let left = sweepJobsMax; left > 0; left--) {
      const first = this.#file.get<Head>(sql)
      if (first === undefined || first.rank > this.#jobs.nowMs) return (first?.rank ?? Infinity) - this.#jobs.nowMs
      // A delayed job that is released for the rest of its delay no longer holds its key.
      this.unblock(this.node(first.id)!)
    }
    return 0
  }

  count (id: number, counter: Counter, change: number): void {
    const column = counterColumns[counter]
    this.#file.run(`UPDATE {jobs} SET ${column} = ${column} + ? WHERE id = ?`, change, id)
  }

  totals (): { readonly count: number, readonly bytes: number } {
    return this.#file.get('SELECT count, bytes FROM ringmq_finished')!
  }

  evict (helps: boolean): boolean {
    const oldest = (rows: string): Head | undefined =>
      this.#file.get(`SELECT id FROM {jobs} ${rows} ORDER BY rank - wait_ms LIMIT 1`)
    const [expired] = this.#expired(1)
    const withResult = expired === undefined && helps
      ? oldest('INDEXED BY ringmq_results_by_age WHERE is_expiring = 1 AND is_result_dropped = 0')
      : undefined
    const first = expired ?? withResult ?? oldest('WHERE is_expiring = 1')
    if (first === undefined) return false
    if (first === withResult) this.#dropResult(first.id)
    else this.#removeFinished(first.id)
    return true
  }

  #dropResult (id: number): void {
    const bytes = this.#resultBytes(id)
    this.#jobs.setBody(id, Buffer.alloc(0))
    this.#file.run('UPDATE {jobs} SET is_result_dropped = ? WHERE id = ?', bytes > 0 ? 1 : null, id)
    this.#countFinished(0, -bytes)
  }

  #resultBytes (id: number): number {
    return this.#file.get<{ bytes: number }>('SELECT length(body) AS bytes FROM {bodies} WHERE id = ?', id)!.bytes
  }

  #expired (count: number): Head[] {
    const sql = `SELECT id FROM {jobs} WHERE is_expiring = 1 AND rank <= ? ORDER BY rank ${limit}`
    return this.#file.all(sql, this.#jobs.nowMs, count)
  }

  #removeFinished (id: number): void {
    this.#countFinished(-1, -this.#resultBytes(id))
    this.#jobs.remove(id)
  }

  #countFinished (jobs: number, resultBytes: number): void {
    const sql = 'UPDATE ringmq_finished SET count = count + ?, bytes = bytes + ?'
    this.#file.run(sql, jobs, jobs * finishedJobBytes + resultBytes)
  }

  #leaveLane ({ state, topic, key }: SQLiteNode): void {
    // A delayed job may have held its key.
    if ((state === 'ready' || state === 'delayed') && key !== '') this.#limits.updateLane(topic, key)
  }
}
