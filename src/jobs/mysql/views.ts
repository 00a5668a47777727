/** Reads jobs in MySQL without reserving them. */
import { searchBounds } from '../../protocol/domain/job-search.ts'
import { tickOfRunKey } from '../../protocol/domain/schedules/timing.ts'
import { idsOf, type Row, type Session, type Value } from './connection.ts'
import type { MySQLDatabase } from './database.ts'
import { stackOf } from './stacks.ts'
import { type MySQLTables, now } from './tables.ts'
import { matching } from '../storage/search-step.ts'
import type { JobSearch, SearchPage } from '../storage/storage-control.ts'
import { type JobState, type JobInfo, seenState, type StoredJob } from '../storage/storage.ts'

/** How many job bodies a search measures per query. Kept small, because LENGTH makes MySQL read each body. */
const measuredJobsMax = 50

export class MySQLViews {
  readonly #database: MySQLDatabase
  readonly #tables: MySQLTables

  constructor (database: MySQLDatabase, tables: MySQLTables) {
    this.#database = database
    this.#tables = tables
  }

  async byIds (ids: readonly number[]): Promise<JobInfo[]> {
    return ids.length === 0 ? [] : await this.#see('WHERE id IN (?)', [ids])
  }

  /** Runs a query for ids and returns those jobs. Sorts in JavaScript to keep the bodies out of MySQL's sort memory. */
  async byQuery (query: string, values: readonly Value[]): Promise<JobInfo[]> {
    return (await this.#see(`JOIN (${query}) AS chosen USING (id)`, values)).sort((a, b) => a.id - b.id)
  }

  async first (topic: string, state: JobState, count: number): Promise<JobInfo[]> {
    const inState = `FORCE INDEX (in_order) WHERE topic = ? AND state = ${quoted(state)}`
    const values = [Buffer.from(topic), count]
    if (state !== 'buried') return await this.#see(`${inState} ORDER BY sort_key, id LIMIT ?`, values)
    // Query the jobs that never expire (`sort_key` 0) separately. The index already has them in id order, so MySQL
    // needs to sort only the jobs that do expire.
    const heads = ['= 0', '> 0'].map(key =>
      `(SELECT id FROM ${this.#tables.jobs} ${inState} AND sort_key ${key} ORDER BY id LIMIT ?)`
    )
    return await this.byQuery(`${heads.join(' UNION ALL ')} ORDER BY id LIMIT ?`, [...values, ...values, count])
  }

  /** Returns one page of a search. The cursor is a job id, which stays the same when the job changes its state. */
  async search (topic: string, search: JobSearch): Promise<SearchPage> {
    const { state, cursor = 0 } = search
    const inState = state === undefined
      ? ''
      : `AND state IN (${quoted(state)}${state === 'delayed' ? ", 'blocked'" : ''})`
    const candidates = idsOf(
      await this.#database.rows(
        `SELECT id FROM ${this.#tables.jobs} WHERE topic = ? ${inState} AND id > ? ORDER BY id LIMIT ?`,
        [Buffer.from(topic), Number(cursor), searchBounds.stepJobsMax]
      )
    )
    const ids = await this.#withinStep(candidates)
    const hasMore = ids.length < candidates.length || ids.length === searchBounds.stepJobsMax
    return { jobs: (await this.byIds(ids)).filter(matching(search)), ...hasMore && { cursor: String(ids.at(-1)) } }
  }

  /** Adds `run_key`, the idempotency key of the root, to the rows of the children of scheduled flows. */
  async withRunKeys (session: Pick<Session, 'rows'>, rows: readonly Row[]): Promise<readonly Row[]> {
    if (!rows.some(isChild)) return rows
    const roots = await session.rows(
      `SELECT flow.id, unique_id FROM ${this.#tables.flows} AS flow
      STRAIGHT_JOIN ${this.#tables.jobs} AS root ON root.id = root_id WHERE flow.id IN (?) AND is_run`,
      [idsOf(rows.filter(isChild))]
    )
    const keys = new Map(roots.map(row => [row['id'], row['unique_id']]))
    return rows.map(row => ({ ...row, run_key: keys.get(row['id']) ?? null }))
  }

  /** Cuts the list of ids where the jobs' bodies reach the byte limit for one page of a search. */
  async #withinStep (ids: readonly number[]): Promise<readonly number[]> {
    let bytes = 0
    for (let start = 0; start < ids.length; start += measuredJobsMax) {
      const sql = `SELECT id, LENGTH(body) AS bytes FROM ${this.#tables.jobs} WHERE id IN (?) ORDER BY id`
      for (const row of await this.#database.rows(sql, [ids.slice(start, start + measuredJobsMax)])) {
        bytes += Number(row['bytes'])
        if (bytes >= searchBounds.stepBytesMax) return ids.filter(id => id <= Number(row['id']))
      }
    }
    return ids
  }

  async #see (choice: string, values: readonly Value[]): Promise<JobInfo[]> {
    const { jobs, flows } = this.#tables
    const read = async (parent: string): Promise<Row[]> =>
      await this.#database.rows(`SELECT *, ${now} AS now_ms, ${parent} AS parent FROM ${jobs} AS job ${choice}`, values)
    const rows = await read('NULL')
    // Child jobs also need their parent's id from the table of flows. Their flow may have ended since the first query,
    // so read the jobs again together with those ids.
    const found = rows.some(isChild) ? await read(`(SELECT parent_id FROM ${flows} WHERE id = job.id)`) : rows
    return (await this.withRunKeys(this.#database, found)).map(seenJob)
  }
}

/** A program may pass a user's text to the storage, and a request may have several statements. */
const quoted = (state: string): string => `'${state.replace(/\W/g, '')}'`

const isChild = ({ kind }: Row): boolean => kind === 'child' || kind === 'orphan'

export function storedJob (row: Row): StoredJob {
  const [body, rest] = [row['body'] as Buffer, row['body_rest'] as Buffer | null]
  const runKey = row[Number(row['is_run']) === 1 ? 'unique_id' : 'run_key']
  return {
    id: Number(row['id']),
    topic: String(row['topic']),
    body: rest === null ? body : Buffer.concat([body, rest]),
    priority: Number(row['priority']),
    ttrMs: Number(row['ttr_ms']),
    attempts: Number(row['attempts']),
    crashes: Math.min(Number(row['crashes']), Number(row['attempts'])),
    ...Number(row['postponements']) > 0 && { postponements: Number(row['postponements']) },
    ...(isChild(row) || Number(row['keep_ms']) > 0) && { keepsResult: true },
    ...Buffer.isBuffer(runKey) && { schedule: tickOfRunKey(String(runKey)) },
    ...Buffer.isBuffer(row['trace']) && { trace: String(row['trace']) }
  }
}

function seenJob (row: Row): JobInfo {
  const state = row['state'] as JobState | 'blocked'
  const waitsForTime = state === 'delayed' || state === 'reserved'
  const stack = stackOf(row)
  return {
    ...storedJob(row),
    ...seenState(state),
    remainingMs: waitsForTime ? Math.max(0, Number(row['sort_key']) - Number(row['now_ms'])) : 0,
    ...Buffer.isBuffer(row['last_error']) && { lastError: String(row['last_error']) },
    ...stack !== undefined && { stack },
    ...state === 'buried' && Buffer.isBuffer(row['debounce_key']) && { wasDebounced: true },
    ...row['parent'] !== null && { parent: Number(row['parent']) }
  }
}
