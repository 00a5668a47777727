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
import { isBefore } from '../../base/collections/heap.ts'
import { jobBounds } from '../../protocol/domain/job-bounds.ts'
import { searchBounds } from '../../protocol/domain/job-search.ts'
import { stacksBytesMax } from '../storage/bounds.ts'
import type { Move, NodeState } from '../storage/flow-rules.ts'
import { passedJobsMax, searchedStates, storedRecord, withOptions } from '../storage/local-records.ts'
import { searchStep } from '../storage/search-step.ts'
import type { SQLValue } from './connection.ts'
import { limit, type SQLiteFile } from './file.ts'
import {
  type JobCounts,
  type JobState,
  type NewJob,
  type JobInfo,
  postponementsOf,
  type StoredJob,
  type StoredRecord,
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
  readonly debounce_id: string | null
  readonly last_error: string | null
}

interface SeenRow extends Row {
  readonly state: RowState
  readonly rank: number
  readonly stack: string | null
  readonly progress: Uint8Array | null
  readonly buried_descendants: number | null
  readonly is_result_dropped: number | null
}

export interface Head {
  readonly id: number
  rank: number
}

/** A ready job near the front of its queue. `rank` is its priority, and `subrank` its turn. */
export interface Ready extends Head {
  readonly subrank: number
}

const hasDeadline = "state IN ('delayed', 'reserved')"
const isUnfinished = "state IN ('delayed', 'ready', 'keyed', 'reserved', 'buried', 'blocked')"
const overdue = `SELECT id FROM {jobs} WHERE ${hasDeadline} AND rank <= ? ORDER BY rank ${limit}`
const reserving = `
  UPDATE {jobs} SET state = 'reserved', rank = ? + ttr_ms, wait_ms = ttr_ms, attempts = attempts + 1, token = ?,
    progress = NULL, crashes = min(crashes, attempts) -- old files have kicked jobs that kept their crashes
  WHERE id = ? RETURNING id, topic, priority, attempts, crashes, postponements, ttr_ms, trace,
    key, keep_ms, parent, is_run, unique_id, debounce_id, last_error`
const keylessHeads = `
  SELECT id, rank, id AS subrank FROM {jobs} WHERE topic = ? AND state = 'ready' ORDER BY rank, id ${limit}`
const keyedHeads = `
  SELECT id, rank, id AS subrank FROM {jobs} INDEXED BY ringmq_jobs_by_key
  WHERE topic = ? AND key = ? AND state = 'keyed' ORDER BY rank, id ${limit}`
/** The debounced jobs that have inherited a turn, which is earlier than their id. They have an index of their own. */
const withTurn = `
  SELECT id, rank, turn AS subrank FROM {jobs} INDEXED BY ringmq_jobs_by_turn
  WHERE turn IS NOT NULL AND state IN ('ready', 'keyed') AND topic = ?`
const headsByTurn = `${withTurn} AND key IS ? ORDER BY rank, turn ${limit}`
const burying = 'UPDATE {jobs} SET wait_ms = coalesce(? + keep_failed_ms, 0) WHERE id = ?'

const stateOf = (state: RowState): NodeState => state === 'keyed' ? 'ready' : state
const rowStatesOf = (state: NodeState): RowState[] => state === 'ready' ? [state, 'keyed'] : [state]

/** Returns the first of these jobs. If one is listed twice, the later entry counts. */
const firstOf = (jobs: readonly Ready[], count: number): Ready[] =>
  [...new Map(jobs.map(job => [job.id, job])).values()].sort((a, b) => isBefore(a, b) ? -1 : 1).slice(0, count)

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
    const first = topics.flatMap(topic => this.heads(topic, '', count))
    return (topics.length > 1 ? firstOf(first, count) : first).map(({ id }) => this.reserve(id, token))
  }

  /** Returns the next ready jobs of a fairness key, or those without one for the empty key. */
  heads (topic: string, key: string, count: number): Ready[] {
    const byId = key === ''
      ? this.#file.all<Ready>(keylessHeads, topic, count)
      : this.#file.all<Ready>(keyedHeads, topic, key, count)
    const byTurn = this.#file.all<Ready>(headsByTurn, topic, key || null, count)
    return byTurn.length === 0 ? byId : firstOf([...byId, ...byTurn], count)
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

  /** Returns whether the job has progress. */
  countCrash (id: number): boolean {
    const sql = 'UPDATE {jobs} SET crashes = crashes + 1 WHERE id = ? RETURNING progress IS NOT NULL AS hasProgress'
    return this.#file.get<{ hasProgress: number }>(sql, id)!.hasProgress === 1
  }

  nextDeadlineMs (): number {
    const sql = `SELECT min(rank) AS next FROM {jobs} WHERE ${hasDeadline}`
    const { next } = this.#file.get<{ next: number | null }>(sql)!
    return next === null ? Infinity : Math.max(0, next - this.nowMs)
  }

  find (id: number): StoredRecord | undefined {
    const sql = 'SELECT * FROM {jobs} WHERE id = ? AND (is_expiring IS NULL OR rank > ?)'
    const row = this.#file.get<SeenRow>(sql, id, this.nowMs)
    return row && this.#seen(row)
  }

  first (topic: string, state: JobState, count: number): JobInfo[] {
    const sql = `SELECT id, rank, id AS subrank FROM {jobs} WHERE topic = ? AND state = ? ORDER BY rank, id ${limit}`
    const rows = rowStatesOf(state).flatMap(state => this.#file.all<Ready>(sql, topic, state, count))
    if (state === 'ready') rows.push(...this.#file.all<Ready>(`${withTurn} ORDER BY rank, turn ${limit}`, topic, count))
    return firstOf(rows, count).map(({ id }) => this.find(id) as JobInfo)
  }

  /** Returns one page of a search. It goes by id, because any other order could miss a job that changes state. */
  search (topic: string, search: JobSearch): SearchPage {
    const { key, cursor = 0 } = search
    const afterId = Number(cursor)
    const states = searchedStates(search).flatMap(rowStatesOf)
    const inStates = `state IN ('${states.join("', '")}')`
    const ifFailed = search.state === 'failed' ? "AND (state = 'failed' OR buried_descendants > 0)" : ''
    const next = (rows: string, ...values: SQLValue[]): number[] =>
      this.#file.all<Head>(
        `SELECT id FROM {jobs} ${rows} ${ifFailed} AND id > ? ORDER BY id ${limit}`,
        ...values,
        afterId,
        searchBounds.stepJobsMax
      ).map(({ id }) => id)
    const page = (ids: number[], lastId = ids[searchBounds.stepJobsMax - 1]): SearchPage => {
      const jobs = ids.slice(0, searchBounds.stepJobsMax).values().map(id => this.find(id))
      return {
        ...lastId !== undefined && { cursor: String(lastId) },
        ...searchStep(jobs.filter(job => job !== undefined), search)
      }
    }
    if (key !== undefined) {
      const rows = 'INDEXED BY ringmq_jobs_of_key WHERE topic = ? AND key = ? AND state = ?'
      return page(states.flatMap(state => next(rows, topic, key, state)).sort((a, b) => a - b))
    }
    // An index by id would make every job dearer. So a few jobs are sorted, and many are picked out of the whole table.
    const indexed = `INDEXED BY {inOrder} WHERE topic = ? AND ${inStates}`
    const beyond = `LIMIT 1 OFFSET ${passedJobsMax}`
    if (this.#file.get(`SELECT 1 FROM {jobs} ${indexed} ${beyond}`, topic) === undefined) {
      return page(next(indexed, topic))
    }
    const lastId = this.#file.get<Head>(`SELECT id FROM {jobs} WHERE id > ? ORDER BY id ${beyond}`, afterId)?.id
    const ids = next(
      `NOT INDEXED WHERE topic = ? AND ${inStates} AND id <= ?`,
      topic,
      lastId ?? Number.MAX_SAFE_INTEGER
    )
    return page(ids, ids[searchBounds.stepJobsMax - 1] ?? lastId)
  }

  counts (topic: string | undefined, key: string | undefined): Map<string, JobCounts> {
    const [where, ...values] = topic === undefined
      ? ['WHERE TRUE']
      : key === undefined
      ? ['WHERE topic = ?', topic]
      : ['INDEXED BY ringmq_jobs_of_key WHERE topic = ? AND key = ?', topic, key]
    const count = (rows: string, name = 'state'): Array<{ topic: string, name: RowState, count: number }> =>
      this.#file.all(
        `SELECT topic, ${name} AS name, count(*) AS count FROM {jobs} ${where} AND ${rows} GROUP BY topic, state`,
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
    if (row.unique_id !== null) Object.assign(job, { idempotencyKey: row.unique_id })
    const runKey = this.#runKeyOf(row)
    if ((key ?? keepMs ?? parent ?? row.debounce_id ?? row.last_error ?? runKey) === undefined) return job
    const texts = { key: key ?? '', debounceId: row.debounce_id ?? '', lastError: row.last_error ?? '' }
    return withOptions(job, { ...texts, keepMs: keepMs ?? 0, parent: parent ?? 0 }, runKey)
  }

  /** Returns the idempotency key of the job or of its flow's root, if a schedule has put it. */
  #runKeyOf (row: Pick<Row, 'parent' | 'is_run' | 'unique_id'> | undefined): string | undefined {
    if (row?.parent == null) return row?.is_run === 1 ? row.unique_id ?? undefined : undefined
    return this.#runKeyOf(this.#file.get('SELECT parent, is_run, unique_id FROM {jobs} WHERE id = ?', row.parent))
  }

  #seen (row: SeenRow): StoredRecord {
    return storedRecord(this.#stored(row), {
      state: stateOf(row.state),
      keepMs: row.keep_ms ?? 0,
      buriedDescendants: row.buried_descendants ?? 0,
      stack: row.stack ?? '',
      progress: row.progress === null ? undefined : bufferOf(row.progress),
      isResultDropped: row.is_result_dropped === 1,
      leftMs: row.rank - this.nowMs
    }, this.nowMs)
  }
}
