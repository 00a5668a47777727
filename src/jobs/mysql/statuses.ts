/** Reads the statuses of jobs in MySQL. A blocked job counts as failed while a job below it is buried. */
import type { Row } from './connection.ts'
import type { MySQLDatabase } from './database.ts'
import { type MySQLTables, now } from './tables.ts'
import type { StatusState, StoredChild, StoredStatus } from '../storage-features.ts'
import { TurnBatch } from '../turn-batch.ts'

/** A status, with the job's id and topic. */
type Statuses = Map<number, StoredChild>

export class MySQLStatuses {
  readonly #database: MySQLDatabase
  readonly #tables: MySQLTables
  readonly #batch = new TurnBatch(async (ids: number[]) => {
    const statuses = await this.#read(ids)
    return ids.map(id => statuses.get(id))
  })

  constructor (database: MySQLDatabase, tables: MySQLTables) {
    this.#database = database
    this.#tables = tables
  }

  /** The calls of one turn share their queries, because thousands of callers may poll. */
  async of (id: number): Promise<StoredStatus> {
    const found = await this.#batch.add(id)
    if (found === undefined) return { state: 'unknown' }
    const { id: _id, topic: _topic, ...status } = found
    return status
  }

  async children (id: number): Promise<StoredChild[]> {
    if (!await this.#tables.checkUpgraded()) return []
    const { flows } = this.#tables
    const rows = await this.#database.rows(
      `SELECT child.id FROM ${flows} AS parent JOIN ${flows} AS child ON child.parent_id = parent.id
      WHERE parent.id = ? AND parent.state <> 'finished'`,
      [id]
    )
    if (rows.length === 0) return []
    const children = await this.#read(rows.map(row => Number(row['id'])))
    // A child can be missing only if the parent has finished between the queries.
    return children.size < rows.length ? [] : [...children.values()].sort((a, b) => a.id - b.id)
  }

  /** Returns how many blocked jobs of each topic have a buried descendant. */
  async failedCounts (): Promise<Array<readonly [topic: string, count: number]>> {
    const rows = await this.#database.rows(`${this.#withFailed('')}
      SELECT topic, COUNT(DISTINCT id) AS jobs FROM failed JOIN ${this.#tables.jobs} USING (id) GROUP BY topic`)
    return rows.map(row => [String(row['topic']), Number(row['jobs'])])
  }

  /** A job moves to the results atomically and never back, so reading the jobs first misses none. */
  async #read (ids: readonly number[]): Promise<Statuses> {
    const tables = this.#tables
    const jobs = await this.#database.rows(
      `SELECT id, topic, state ${
        tables.has('kind')
          ? `, last_error, IF(state = 'reserved' AND sort_key > ${now}, progress, NULL) AS progress`
          : ''
      }
      FROM ${tables.jobs} WHERE id IN (?)`,
      [ids]
    )
    const causes = await this.#causesOf(jobs.filter(({ state }) => state === 'blocked').map(row => Number(row['id'])))
    const statuses = jobs.map(row => {
      const cause = causes.get(Number(row['id']))
      if (cause !== undefined) return statusOf({ ...row, last_error: cause['last_error'] }, 'failed')
      return statusOf(row, row['state'] === 'buried' ? 'buried' : 'pending')
    })
    const found: Statuses = new Map(statuses.map(status => [status.id, status]))
    const missing = ids.filter(id => !found.has(id))
    if (missing.length === 0 || !await tables.checkUpgraded()) return found
    const results = await this.#database.rows(
      `SELECT id, topic, outcome, result, is_dropped, last_error FROM ${tables.results} FORCE INDEX (PRIMARY)
      WHERE id IN (?) AND (expires_ms IS NULL OR expires_ms > ${now})`,
      [missing]
    )
    for (const row of results) found.set(Number(row['id']), statusOf(row, row['outcome'] as StatusState))
    return found
  }

  /** Returns the first buried descendant of each of these blocked jobs that has one. */
  async #causesOf (ids: readonly number[]): Promise<Map<number, Row>> {
    if (ids.length === 0) return new Map()
    const { jobs, flows } = this.#tables
    const rows = await this.#database.rows(
      `${this.#withFailed(`AND root_id IN (SELECT root_id FROM ${flows} WHERE id IN (?))`)}
      SELECT firsts.id, last_error
      FROM (SELECT id, MIN(cause) AS cause FROM failed WHERE id IN (?) GROUP BY id) AS firsts
      JOIN ${jobs} AS job ON job.id = firsts.cause`,
      [ids, ids]
    )
    return new Map(rows.map(row => [Number(row['id']), row]))
  }

  /** Begins a query that can read `failed`: each ancestor of a buried job, with that job as its `cause`. */
  #withFailed (condition: string): string {
    const { flows } = this.#tables
    return `WITH RECURSIVE failed (id, cause) AS (
      SELECT parent_id, id FROM ${flows} WHERE state = 'buried' ${condition}
      UNION ALL SELECT parent_id, cause FROM failed JOIN ${flows} USING (id)
    )`
  }
}

function statusOf (row: Row, state: StatusState): StoredChild {
  const { result, progress, last_error: error } = row
  return {
    id: Number(row['id']),
    topic: String(row['topic']),
    state,
    ...Buffer.isBuffer(result) && { result },
    ...Number(row['is_dropped']) === 1 && { isResultDropped: true },
    ...Buffer.isBuffer(error) && { error: String(error) },
    ...Buffer.isBuffer(progress) && { progress }
  }
}
