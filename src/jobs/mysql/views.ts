/** Reads jobs in MySQL without reserving them. */
import { searchBounds } from '../../protocol/domain/job-search.ts'
import { tickOfRunKey } from '../../protocol/domain/schedules/timing.ts'
import { idsOf, type Row, type Session, type Value } from './connection.ts'
import type { MySQLDatabase } from './database.ts'
import { inClaimOrder, nextReady } from './places.ts'
import { stackOf } from './stacks.ts'
import type { MySQLStatuses } from './statuses.ts'
import { type MySQLTables, now } from './tables.ts'
import { matching } from '../storage/search-step.ts'
import type { JobSearch, SearchPage } from '../storage/storage-control.ts'
import {
  type FinishedJob,
  type JobState,
  type JobInfo,
  seenState,
  type StoredJob,
  type StoredRecord
} from '../storage/storage.ts'

/** How many job bodies a search measures per query. Kept small, because LENGTH makes MySQL read each body. */
const measuredJobsMax = 50
/** A search sorts up to this many jobs by id. Among more, it reads the table in that order, and skips the others. */
const sortedJobsMax = 5000

export class MySQLViews {
  readonly #database: MySQLDatabase
  readonly #tables: MySQLTables
  readonly #statuses: MySQLStatuses

  constructor (database: MySQLDatabase, tables: MySQLTables, statuses: MySQLStatuses) {
    this.#database = database
    this.#tables = tables
    this.#statuses = statuses
  }

  /** Reads the results last, because a job may move there meanwhile. */
  async byIds (ids: readonly number[]): Promise<StoredRecord[]> {
    const jobs = ids.length === 0 ? [] : await this.#see('WHERE id IN (?)', [ids])
    const missing = [...new Set(ids).difference(new Set(jobs.map(({ id }) => id)))]
    if (missing.length === 0) return jobs
    const sql = `SELECT * FROM ${this.#tables.results} FORCE INDEX (PRIMARY)
      WHERE id IN (?) AND (expires_ms IS NULL OR expires_ms > ${now})`
    return [...jobs, ...(await this.#database.rows(sql, [missing])).map(finishedJob)].sort(byId)
  }

  async first (topic: string, state: JobState, count: number): Promise<JobInfo[]> {
    if (state === 'ready') {
      const [query, values] = nextReady(this.#tables.jobs, [Buffer.from(topic)], count)
      return await this.#see(`JOIN (SELECT id FROM (${query}) AS heads) AS chosen USING (id)`, values, inClaimOrder)
    }
    const inState = `FORCE INDEX (in_order) WHERE topic = ? AND state = ${quoted(state)}`
    const values = [Buffer.from(topic), count]
    if (state !== 'buried') return await this.#see(`${inState} ORDER BY sort_key, id LIMIT ?`, values)
    // Query the jobs that never expire (`sort_key` 0) separately. The index already has them in id order, so MySQL
    // needs to sort only the jobs that do expire.
    const heads = ['= 0', '> 0'].map(key =>
      `(SELECT id FROM ${this.#tables.jobs} ${inState} AND sort_key ${key} ORDER BY id LIMIT ?)`
    )
    // The jobs are sorted here rather than in SQL, because MySQL would need sort memory for their bodies.
    const choice = `JOIN (${heads.join(' UNION ALL ')} ORDER BY id LIMIT ?) AS chosen USING (id)`
    return (await this.#see(choice, [...values, ...values, count])).sort(byId)
  }

  /** Returns one page of a search. The cursor is a job id, which stays the same when the job changes its state. */
  async search (topic: string, search: JobSearch): Promise<SearchPage> {
    const [{ jobs, results }, { state, withFinished = false }] = [this.#tables, search]
    const [name, cursor] = [Buffer.from(topic), Number(search.cursor ?? 0)]
    const scan = async (table: string, condition: string, index = 'PRIMARY'): Promise<Row[]> =>
      await this.#database.rows(
        `SELECT id, ${condition} AS is_wanted FROM ${table} FORCE INDEX (${index})
        WHERE id > ? ${index === 'PRIMARY' ? '' : `AND ${condition}`} ORDER BY id LIMIT ${searchBounds.stepJobsMax}`,
        index === 'PRIMARY' ? [name, cursor] : [name, cursor, name]
      )
    const scans: Row[][] = []
    if (state !== 'done' && state !== 'cancelled') {
      const condition = `topic = ?${state ? ` AND state = ${quoted(state === 'failed' ? 'blocked' : state)}` : ''}`
      const beyond = `SELECT id FROM ${jobs} FORCE INDEX (in_order) WHERE ${condition} LIMIT 1 OFFSET ${sortedJobsMax}`
      const areFew = (await this.#database.rows(beyond, [name])).length === 0
      scans.push(await scan(jobs, condition, areFew ? 'in_order' : 'PRIMARY'))
    }
    if (withFinished && ['done', 'failed', 'cancelled', undefined].includes(state)) {
      scans.push(await scan(results, `topic = ?${state ? ` AND outcome = ${quoted(state)}` : ''}`))
    }
    const scannedId = Math.min(...scans.map(rows => idsOf(rows)[searchBounds.stepJobsMax - 1] ?? Infinity))
    const wanted = new Set(idsOf(scans.flat().filter(row => Number(row['is_wanted']) === 1)))
    const ids = [...wanted].filter(id => id <= scannedId).sort((a, b) => a - b)
    const lastId = await this.#lastWithinStep(ids) ?? scannedId
    const found = await this.byIds(ids.filter(id => id <= lastId))
    return { jobs: found.filter(matching(search)), ...lastId < Infinity && { cursor: String(lastId) } }
  }

  /** Adds `parent` to the rows of children, and `run_key`, the idempotency key of the root of a scheduled flow. */
  async withRelatives (session: Pick<Session, 'rows'>, rows: readonly Row[]): Promise<readonly Row[]> {
    if (!rows.some(isChild)) return rows
    const places = await session.rows(
      `SELECT flow.id, parent_id AS parent, IF(is_run, unique_id, NULL) AS run_key FROM ${this.#tables.flows} AS flow
      LEFT JOIN ${this.#tables.jobs} AS root ON root.id = root_id WHERE flow.id IN (?)`,
      [idsOf(rows.filter(isChild))]
    )
    const byJob = new Map(places.map(place => [place['id'], place]))
    return rows.map(row => ({ ...row, ...byJob.get(row['id']) }))
  }

  /** Returns the id at which these jobs reach the byte limit for one page of a search, if they do. */
  async #lastWithinStep (ids: readonly number[]): Promise<number | undefined> {
    const sql = `SELECT id, LENGTH(body) AS bytes FROM ${this.#tables.jobs} WHERE id IN (?)
      UNION ALL SELECT id, bytes FROM ${this.#tables.results} WHERE id IN (?) ORDER BY id`
    let bytes = 0
    for (let start = 0; start < ids.length; start += measuredJobsMax) {
      const measured = ids.slice(start, start + measuredJobsMax)
      for (const row of await this.#database.rows(sql, [measured, measured])) {
        bytes += Number(row['bytes'])
        if (bytes >= searchBounds.stepBytesMax) return Number(row['id'])
      }
    }
    return undefined
  }

  async #see (choice: string, values: readonly Value[], order?: (a: Row, b: Row) => number): Promise<JobInfo[]> {
    const { jobs, flows } = this.#tables
    const read = async (parent: string): Promise<Row[]> =>
      await this.#database.rows(`SELECT *, ${now} AS now_ms, ${parent} AS parent FROM ${jobs} AS job ${choice}`, values)
    const rows = await read('NULL')
    // Child jobs also need their parent's id from the table of flows. Their flow may have ended since the first query,
    // so read the jobs again together with those ids.
    const found = rows.some(isChild) ? await read(`(SELECT parent_id FROM ${flows} WHERE id = job.id)`) : rows
    if (order !== undefined) found.sort(order)
    const statuses = await this.#statuses.ofAll(idsOf(found.filter(({ state }) => state === 'blocked')))
    const failed = new Set(statuses.filter(({ state }) => state === 'failed').map(({ id }) => id))
    return (await this.withRelatives(this.#database, found)).map(row => seenJob(row, failed.has(Number(row['id']))))
  }
}

/** A program may pass a user's text to the storage, and a request may have several statements. */
const quoted = (state: string): string => `'${state.replace(/\W/g, '')}'`

const isChild = ({ kind }: Row): boolean => kind === 'child' || kind === 'orphan'

const byId = (a: StoredRecord, b: StoredRecord): number => a.id - b.id

export const bodyOf = ({ body, body_rest: rest }: Row): Buffer =>
  rest === null ? body as Buffer : Buffer.concat([body as Buffer, rest as Buffer])

export function storedJob (row: Row): StoredJob {
  const runKey = row[Number(row['is_run']) === 1 ? 'unique_id' : 'run_key']
  return {
    id: Number(row['id']),
    topic: String(row['topic']),
    body: bodyOf(row),
    priority: Number(row['priority']),
    ttrMs: Number(row['ttr_ms']),
    attempts: Number(row['attempts']),
    crashes: Math.min(Number(row['crashes']), Number(row['attempts'])),
    ...Number(row['postponements']) > 0 && { postponements: Number(row['postponements']) },
    ...(isChild(row) || Number(row['keep_ms']) > 0) && { keepsResult: true },
    ...Buffer.isBuffer(runKey) && { schedule: tickOfRunKey(String(runKey)) },
    ...Buffer.isBuffer(row['trace']) && { trace: String(row['trace']) },
    ...Buffer.isBuffer(row['unique_id']) && { idempotencyKey: String(row['unique_id']) },
    ...Buffer.isBuffer(row['last_error']) && { lastError: String(row['last_error']) },
    ...Number(row['parent']) > 0 && { parent: Number(row['parent']) }
  }
}

function seenJob (row: Row, isFailed: boolean): JobInfo {
  const [state, timeMs] = [row['state'] as JobState | 'blocked', Number(row['sort_key'])]
  const remainingMs = state === 'delayed' || state === 'reserved' ? Math.max(0, timeMs - Number(row['now_ms'])) : 0
  const stack = stackOf(row)
  return {
    ...storedJob(row),
    ...seenState(state),
    remainingMs,
    ...isFailed && { isFailed },
    ...state === 'delayed' && { dueMs: timeMs },
    ...remainingMs > 0 && Buffer.isBuffer(row['progress']) && row['progress'].length > 0 &&
      { progress: row['progress'] },
    ...stack !== undefined && { stack }
  }
}

const finishedJob = (row: Row): FinishedJob => ({
  id: Number(row['id']),
  topic: String(row['topic']),
  state: row['outcome'] as FinishedJob['state'],
  ...Buffer.isBuffer(row['result']) && { result: row['result'] },
  ...Number(row['is_dropped']) === 1 && { isResultDropped: true },
  ...Buffer.isBuffer(row['unique_id']) && { idempotencyKey: String(row['unique_id']) },
  ...Buffer.isBuffer(row['last_error']) && { lastError: String(row['last_error']) }
})
