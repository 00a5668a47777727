/** Reads the statuses of jobs in MySQL. A blocked job counts as failed while a job below it is buried. */
import { idsOf, type Row, type Session } from './connection.ts'
import type { MySQLDatabase } from './database.ts'
import { type MySQLTables, now } from './tables.ts'
import type { StatusState, StoredChild, StoredStatus } from '../storage/storage-features.ts'
import type { JobCounts, JobState } from '../storage/storage.ts'
import { TurnBatch } from '../queue/turn-batch.ts'

type Statuses = Map<number, StoredChild>

export class MySQLStatuses {
  readonly #database: MySQLDatabase
  readonly #tables: MySQLTables
  readonly #batch = new TurnBatch(async (ids: number[]) => await this.ofAll(ids))

  constructor (database: MySQLDatabase, tables: MySQLTables) {
    this.#database = database
    this.#tables = tables
  }

  /** Returns a job's status. Thousands of callers may poll, so calls in the same event loop turn share queries. */
  async of (id: number, wanted: string | undefined): Promise<StoredStatus> {
    const { id: _, topic, ...status } = await this.#batch.add(id)
    return topic === (wanted ?? topic) ? status : { state: 'unknown' }
  }

  async ofAll (ids: readonly number[], reader: Pick<Session, 'rows'> = this.#database): Promise<StoredChild[]> {
    const found = await this.#read(reader, ids)
    return ids.map(id => found.get(id) ?? { id, topic: '', state: 'unknown' })
  }

  async children (id: number): Promise<StoredChild[]> {
    const { flows } = this.#tables
    return await this.#database.snapshot(async session => {
      const ids = idsOf(
        await session.rows(
          `SELECT child.id FROM ${flows} AS parent JOIN ${flows} AS child ON child.parent_id = parent.id
        WHERE parent.id = ? AND parent.state <> 'finished' ORDER BY child.id`,
          [id]
        )
      )
      // If a child job was deleted from the database by hand, list it as `unknown` so that its parent notices the loss.
      return await this.ofAll(ids, session)
    })
  }

  async counts (topic: string | undefined): Promise<Map<string, JobCounts>> {
    const { jobs } = this.#tables
    const [where, values] = topic === undefined ? ['', []] : ['WHERE topic = ?', [Buffer.from(topic)]]
    const byState = `SELECT topic, state, COUNT(*) AS jobs FROM ${jobs} ${where} GROUP BY topic, state`
    let rows = await this.#database.rows(byState, values)
    // A blocked job counts as failed if one of its descendants is buried. Count those too, and recount the states in
    // the same statement, so that all numbers are from the same moment.
    if (rows.some(isBlocked)) {
      rows = await this.#database.rows(
        `${this.#withFailed('')} ${byState} UNION ALL
        SELECT topic, NULL, COUNT(DISTINCT id) FROM failed JOIN ${jobs} USING (id) ${where} GROUP BY topic`,
        [...values, ...values]
      )
    }
    const counts = new Map<string, Record<JobState, number> & { blocked?: number, failed?: number }>()
    for (const { topic, state, jobs } of rows) {
      const name = String(topic)
      if (!counts.has(name)) counts.set(name, { delayed: 0, ready: 0, reserved: 0, buried: 0 })
      counts.get(name)![state as JobState | 'blocked' | null ?? 'failed'] = Number(jobs)
    }
    return counts
  }

  /** Reads the jobs table first. A job that finishes meanwhile moves atomically to the results, and is found there. */
  async #read (reader: Pick<Session, 'rows'>, ids: readonly number[]): Promise<Statuses> {
    const found: Statuses = new Map()
    if (ids.length === 0) return found
    for (const row of await this.#unfinished(reader, ids)) {
      const status = Number(row['cause']) > 0
        ? statusOf({ ...row, last_error: row['cause_error'] }, 'failed')
        : statusOf(row, row['state'] === 'buried' ? 'buried' : 'pending')
      found.set(status.id, status)
    }
    const missing = ids.filter(id => !found.has(id))
    if (missing.length === 0) return found
    const results = await reader.rows(
      `SELECT id, topic, outcome, result, is_dropped, last_error FROM ${this.#tables.results} FORCE INDEX (PRIMARY)
      WHERE id IN (?) AND (expires_ms IS NULL OR expires_ms > ${now})`,
      [missing]
    )
    for (const row of results) found.set(Number(row['id']), statusOf(row, row['outcome'] as StatusState))
    return found
  }

  /**
   * Reads the unfinished jobs. For those that wait for child jobs, a second query finds the first buried descendant. It
   * also rereads their own state, which may have changed since the first query.
   */
  async #unfinished (reader: Pick<Session, 'rows'>, ids: readonly number[]): Promise<Row[]> {
    const { jobs, flows } = this.#tables
    const progress = `IF(state = 'reserved' AND sort_key > ${now}, progress, NULL) AS progress`
    const columns = `id, topic, state, last_error, ${progress}`
    const rows = await reader.rows(`SELECT ${columns} FROM ${jobs} WHERE id IN (?)`, [ids])
    const blocked = idsOf(rows.filter(isBlocked))
    if (blocked.length === 0) return rows
    return rows.filter(row => !isBlocked(row)).concat(
      await reader.rows(
        `${this.#withFailed(`AND root_id IN (SELECT root_id FROM ${flows} WHERE id IN (?))`)}
      SELECT ${columns}, cause, (SELECT last_error FROM ${jobs} AS buried WHERE buried.id = cause) AS cause_error
      FROM ${jobs} LEFT JOIN (SELECT id, MIN(cause) AS cause FROM failed GROUP BY id) AS firsts USING (id)
      WHERE id IN (?)`,
        [blocked, blocked]
      )
    )
  }

  /** Returns a WITH clause for the table `failed`: each ancestor of a buried job, with that job as its `cause`. */
  #withFailed (condition: string): string {
    const { flows } = this.#tables
    return `WITH RECURSIVE failed (id, cause) AS (
      SELECT parent_id, id FROM ${flows} WHERE state = 'buried' ${condition}
      UNION ALL SELECT parent_id, cause FROM failed JOIN ${flows} USING (id)
    )`
  }
}

const isBlocked = ({ state }: Row): boolean => state === 'blocked'

function statusOf (row: Row, state: StatusState): StoredChild {
  const { result, progress, last_error: error } = row
  return {
    id: Number(row['id']),
    topic: String(row['topic']),
    state,
    ...Buffer.isBuffer(result) && { result },
    ...Number(row['is_dropped']) === 1 && { isResultDropped: true },
    ...Buffer.isBuffer(error) && { error: String(error) },
    ...Buffer.isBuffer(progress) && progress.length > 0 && { progress }
  }
}
