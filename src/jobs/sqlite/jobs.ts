/**
 * The statements that every job in a SQLite file needs. They run inside a transaction.
 *
 * `rank` orders the jobs within a state. It is the priority of a ready job, 0 for a buried job, and otherwise the end
 * of the delay, of the reservation, or of the time for which the result is kept. So one index serves claims, peeks and
 * kicks. A ready job with a fairness key has the state `keyed`, so that the index keeps it apart from the others.
 * Bodies are in a separate table, because each change of a job would otherwise rewrite its body.
 */
import { bufferOf } from '../../base/buffers.ts'
import type { Clock } from '../../base/clock.ts'
import { jobBounds } from '../../protocol/domain/job-bounds.ts'
import { searchBounds } from '../../protocol/domain/job-search.ts'
import { stacksBytesMax } from '../storage/bounds.ts'
import { isFinished, type Move, type NodeState, withOptions } from '../storage/flow-rules.ts'
import { searchStep } from '../storage/search-step.ts'
import { limit, type SQLiteFile } from './file.ts'
import {
  type JobCounts,
  type JobState,
  type NewJob,
  type JobInfo,
  postponementsOf,
  seenState,
  type StoredJob,
  sweepJobsMax
} from '../storage/storage.ts'
import type { JobSearch, SearchPage } from '../storage/storage-control.ts'

export type RowState = NodeState | 'keyed'

/** A row of the jobs table. */
interface Row {
  readonly id: number
  readonly topic: string
  readonly priority: number
  readonly attempts: number
  readonly crashes: number
  readonly postponements: number | null
  readonly ttr_ms: number
  readonly trace: string | null
  readonly key: string | null
  readonly keep_ms: number | null
  readonly parent: number | null
  readonly is_run: number | null
  readonly unique_id: string | null
}

interface SeenRow extends Row {
  readonly state: RowState
  readonly rank: number
  readonly last_error: string | null
  readonly stack: string | null
  readonly was_debounced: number | null
}

/** A ready job near the front of its queue. `rank` is its priority. */
export interface Head {
  readonly id: number
  rank: number
}

const hasDeadline = "state IN ('delayed', 'reserved')"
const isUnfinished = "state IN ('delayed', 'ready', 'keyed', 'reserved', 'buried', 'blocked')"
/** The most jobs that a search scans for one page of results. Jobs of other topics count too. */
const passedJobsMax = 20_000
const overdue = `SELECT id FROM {jobs} WHERE ${hasDeadline} AND rank <= ? ORDER BY rank ${limit}`
const reserving = `
  UPDATE {jobs} SET state = 'reserved', rank = ? + ttr_ms, wait_ms = ttr_ms, attempts = attempts + 1, token = ?,
    progress = NULL, crashes = min(crashes, attempts) -- old files have kicked jobs that kept their crashes
  WHERE id = ? RETURNING id, topic, priority, attempts, crashes, postponements, ttr_ms, trace,
    key, keep_ms, parent, is_run, unique_id`
const burying = `
  UPDATE {jobs} SET was_debounced = was_debounced OR debounce_id IS NOT NULL, debounce_id = NULL,
    wait_ms = coalesce(? + keep_failed_ms, 0)
  WHERE id = ?`

const stateOf = (state: RowState): NodeState => state === 'keyed' ? 'ready' : state

export class SQLiteJobs {
  /** The time of the current call. */
  nowMs = 0
  readonly #file: SQLiteFile
  readonly #clock: Clock
  /** The most stack traces to store. Counting is cheap, so their byte limit is enforced as a worst-case count. */
  readonly #stacksMax: number

  constructor (file: SQLiteFile, clock: Clock, bytesMax: number) {
    this.#stacksMax = Math.floor(stacksBytesMax(bytesMax) / jobBounds.stackBytesMax)
    this.#file = file
    this.#clock = clock
  }

  readClock (): void {
    this.nowMs = this.#clock.wallMs()
  }

  /** If the clock was set back, caps each deadline at one full delay or time to run from now. */
  correctDeadlines (): void {
    const now = this.nowMs
    const file = this.#file
    if (now < file.latestMs) {
      for (const rows of [hasDeadline, 'is_expiring = 1']) {
        file.updateIfAny('{jobs}', 'rank = ? + wait_ms', `${rows} AND rank > ? + wait_ms`, now)
      }
      file.updateIfAny('ringmq_limits', 'at_ms = ?', 'at_ms > ?', now)
      file.updateIfAny('ringmq_key_usages', 'at_ms = ?', 'at_ms > ?', now)
    }
    file.latestMs = now
  }

  insert ({ topic, body, priority, delayMs, ttrMs, uniqueId, trace }: NewJob): number {
    const place = delayMs > 0 ? ['delayed', this.nowMs + delayMs] as const : ['ready', priority] as const
    const { lastInsertRowid: id } = this.#file.statement(
      `INSERT INTO {jobs} (topic, state, rank, priority, ttr_ms, wait_ms, unique_id, trace)
       VALUES (?, ?, ?, ?, ?, ?, ?, ?)`
    ).run(topic, ...place, priority, ttrMs, delayMs, uniqueId ?? null, trace ?? null)
    this.setBody(Number(id), body)
    return Number(id)
  }

  body (id: number): Buffer {
    return bufferOf(this.#file.get<{ body: Uint8Array }>('SELECT body FROM {bodies} WHERE id = ?', id)!.body)
  }

  setBody (id: number, body: Buffer): void {
    this.#file.run('REPLACE INTO {bodies} (id, body) VALUES (?, ?)', id, body)
  }

  /** Reserves jobs from topics that have neither fairness keys nor limits. */
  claim (topics: readonly string[], count: number, token: string): StoredJob[] {
    const first = topics.flatMap(topic => this.heads(topic, count))
    if (topics.length > 1) first.sort((a, b) => a.rank - b.rank || a.id - b.id)
    return first.slice(0, count).map(({ id }) => this.reserve(id, token))
  }

  /** Returns the next ready jobs that have no fairness key. */
  heads (topic: string, count: number): Head[] {
    const sql = `SELECT id, rank FROM {jobs} WHERE topic = ? AND state = 'ready' ORDER BY rank, id ${limit}`
    return this.#file.all(sql, topic, count)
  }

  reserve (id: number, token: string): StoredJob {
    const row = this.#file.get<Row>(reserving, this.nowMs, token, id)!
    return row.trace === null ? this.#stored(row) : { ...this.#stored(row), trace: row.trace }
  }

  /** Deletes a reserved job in one step if its end concerns nothing else. @returns false if it has changed nothing */
  completePlain (id: number, token: string): boolean {
    const sql = `
      DELETE FROM {jobs} WHERE id = ? AND state = 'reserved' AND token = ? AND rank > ?
        AND coalesce(keep_ms, policy, debounce_id) IS NULL`
    const isDone = this.#file.run(sql, id, token, this.nowMs) === 1
    if (isDone) this.#file.run('DELETE FROM {bodies} WHERE id = ?', id)
    return isDone
  }

  remove (id: number): void {
    this.#file.run('DELETE FROM {jobs} WHERE id = ?', id)
    this.#file.run('DELETE FROM {bodies} WHERE id = ?', id)
  }

  /** Buries or releases a job. */
  move (id: number, outcome: Move, refunds: boolean): void {
    const delayMs = outcome.to === 'ready' ? outcome.delayMs : 0
    const { priority = null, error = null } = outcome
    const [state, rank, ...ranks] = outcome.to === 'buried'
      ? ['buried', '0']
      : delayMs > 0
      ? ['delayed', '?', this.nowMs + delayMs]
      : ['ready', 'coalesce(?, priority)', priority]
    const sql = `
      UPDATE {jobs} SET state = '${state}', rank = ${rank}, priority = coalesce(?, priority), wait_ms = ?,
        token = NULL, attempts = CASE state WHEN 'buried' THEN 0 ELSE attempts - ? END,
        crashes = CASE state WHEN 'buried' THEN 0 ELSE crashes END,
        postponements = CASE state WHEN 'buried' THEN NULL ELSE coalesce(?, postponements) END,
        last_error = coalesce(?, last_error), progress = NULL
      WHERE id = ?`
    const counts = [Number(refunds), postponementsOf(outcome)]
    this.#file.run(sql, ...ranks, priority, delayMs, ...counts, error, id)
    if (error !== null) this.#setStack(id, outcome.stack ?? null)
    if (outcome.to === 'buried') this.#file.run(burying, this.nowMs, id)
  }

  #setStack (id: number, stack: string | null): void {
    const sql = 'SELECT count(*) AS others FROM {jobs} WHERE stack IS NOT NULL AND id <> ?'
    const fits = stack !== null && this.#file.get<{ others: number }>(sql, id)!.others < this.#stacksMax
    this.#file.run('UPDATE {jobs} SET stack = ? WHERE id = ?', fits ? stack : null, id)
  }

  extend (id: number, token: string, progress: Buffer | undefined): boolean {
    const sql = `
      UPDATE {jobs} SET rank = ? + ttr_ms, progress = coalesce(?, progress)
      WHERE id = ? AND state = 'reserved' AND token = ? AND rank > ?`
    return this.#file.run(sql, this.nowMs, progress ?? null, id, token, this.nowMs) === 1
  }

  /**
   * Makes jobs ready whose delay has ended. The caller must handle reserved jobs and those with a fairness key.
   *
   * @returns their number
   */
  sweep (): number {
    if (this.nextDeadlineMs() > 0) return 0
    const sql = `
      UPDATE {jobs} SET state = 'ready', rank = priority WHERE id IN (${overdue}) AND state = 'delayed' AND key IS NULL`
    return this.#file.run(sql, this.nowMs, sweepJobsMax)
  }

  overdue (count: number): number[] {
    return this.#file.all<Head>(overdue, this.nowMs, count).map(({ id }) => id)
  }

  countCrash (id: number): void {
    this.#file.run('UPDATE {jobs} SET crashes = crashes + 1 WHERE id = ?', id)
  }

  nextDeadlineMs (): number {
    const sql = `SELECT min(rank) AS next FROM {jobs} WHERE ${hasDeadline}`
    const { next } = this.#file.get<{ next: number | null }>(sql)!
    return next === null ? Infinity : Math.max(0, next - this.nowMs)
  }

  find (id: number): JobInfo | undefined {
    const row = this.#file.get<SeenRow>('SELECT * FROM {jobs} WHERE id = ?', id)
    return row === undefined || isFinished(stateOf(row.state)) ? undefined : this.#seen(row)
  }

  first (topic: string, state: JobState, count: number): JobInfo[] {
    const sql = `SELECT * FROM {jobs} WHERE topic = ? AND state = ? ORDER BY rank, id ${limit}`
    const states = state === 'ready' ? [state, 'keyed'] : [state]
    const rows = states.flatMap(state => this.#file.all<SeenRow>(sql, topic, state, count))
    return rows.sort((a, b) => a.rank - b.rank || a.id - b.id).slice(0, count).map(row => this.#seen(row))
  }

  failed (topic: string, count: number): JobInfo[] {
    const sql = `SELECT * FROM {jobs} WHERE topic = ? AND state = 'blocked' AND buried_descendants > 0 ${limit}`
    return this.#file.all<SeenRow>(sql, topic, count).map(row => this.#seen(row))
  }

  /** Returns one page of a search. Scans in id order, because any other order could miss a job that changes state. */
  search (topic: string, search: JobSearch): SearchPage {
    const afterId = Number(search.cursor ?? 0)
    const last = this.#file.get<Head>(
      `SELECT id FROM {jobs} WHERE id > ? ORDER BY id LIMIT 1 OFFSET ${passedJobsMax}`,
      afterId
    )
    const sql = `
      SELECT * FROM {jobs} NOT INDEXED WHERE id > ? AND id <= ? AND topic = ? AND ${isUnfinished} ORDER BY id ${limit}`
    const rows = this.#file.all<SeenRow>(sql, afterId, last?.id ?? Infinity, topic, searchBounds.stepJobsMax)
    return { ...last && { cursor: String(last.id) }, ...searchStep(rows.values().map(row => this.#seen(row)), search) }
  }

  counts (topic: string | undefined): Map<string, JobCounts> {
    const [where, ...values] = topic === undefined ? ['TRUE'] : ['topic = ?', topic]
    const count = (rows: string, name = 'state'): Array<{ topic: string, name: RowState, count: number }> =>
      this.#file.all(
        `SELECT topic, ${name} AS name, count(*) AS count FROM {jobs} WHERE ${where} AND ${rows} GROUP BY topic, state`,
        ...values
      )
    const groups = count(isUnfinished)
    if (groups.some(({ name }) => name === 'blocked')) {
      groups.push(...count("state = 'blocked' AND buried_descendants > 0", "'failed'"))
    }
    const counts = new Map<string, Record<JobState, number> & Partial<Record<NodeState, number>>>()
    for (const { topic, name, count } of groups) {
      const ofTopic = counts.get(topic) ?? { delayed: 0, ready: 0, reserved: 0, buried: 0 }
      ofTopic[stateOf(name)] = (ofTopic[stateOf(name)] ?? 0) + count
      counts.set(topic, ofTopic)
    }
    return counts
  }

  #stored (row: Row): StoredJob {
    const { id, topic, priority, ttr_ms: ttrMs, attempts, crashes, key, keep_ms: keepMs, parent } = row
    const job = { id, topic, body: this.body(id), priority, ttrMs, attempts, crashes: Math.min(crashes, attempts) }
    if (row.postponements !== null) Object.assign(job, { postponements: row.postponements })
    const runKey = this.#runKeyOf(row)
    if ((key ?? keepMs ?? parent ?? runKey) === undefined) return job
    return withOptions(job, { key: key ?? '', keepMs: keepMs ?? 0, parent: parent ?? 0 }, runKey)
  }

  /** Returns the idempotency key of the job or of its flow's root, if a schedule has put it. */
  #runKeyOf (row: Pick<Row, 'parent' | 'is_run' | 'unique_id'> | undefined): string | undefined {
    if (row?.parent == null) return row?.is_run === 1 ? row.unique_id ?? undefined : undefined
    return this.#runKeyOf(this.#file.get('SELECT parent, is_run, unique_id FROM {jobs} WHERE id = ?', row.parent))
  }

  #seen (row: SeenRow): JobInfo {
    const { last_error: lastError, stack, parent } = row
    const isTimed = row.state === 'delayed' || row.state === 'reserved'
    return {
      ...this.#stored(row),
      ...seenState(stateOf(row.state) as JobState | 'blocked'),
      remainingMs: isTimed ? Math.max(0, row.rank - this.nowMs) : 0,
      ...lastError !== null && { lastError },
      ...stack !== null && { stack },
      ...row.state === 'buried' && row.was_debounced === 1 && { wasDebounced: true },
      ...parent !== null && { parent }
    }
  }
}
