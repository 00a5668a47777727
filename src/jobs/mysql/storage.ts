/**
 * Stores jobs in MySQL or MariaDB, for programs on any machine.
 *
 * `sort_key` orders the jobs within a state. It is the priority of a ready job, the deadline of a delayed or reserved
 * job, the end of the delay of a blocked job, and 0 for a buried job, so one index serves claims, sweeps and peeks.
 * Claims depend on that index: a locking read that has to sort locks all ready jobs, and other workers then find none.
 */
import { tickOfRunKey } from '../../base/timing/timing.ts'
import type { Duration } from '../../client/arguments.ts'
import { invalidArgument } from '../../client/errors/error.ts'
import { checkedCount, checkedTimeout, checkOptions } from '../arguments.ts'
import { CallRounds } from '../call-rounds.ts'
import { parsedUrl } from '../connection-problems.ts'
import { heldBy, moveStatement } from './moves.ts'
import type { Row, Session, Value } from './connection.ts'
import { MySQLDatabase } from './database.ts'
import { MySQLFlows } from './flows.ts'
import { MySQLPuts } from './puts.ts'
import { MySQLResults } from './results.ts'
import { MySQLSchedules } from './schedules.ts'
import { MySQLStatuses } from './statuses.ts'
import { MySQLTables, now } from './tables.ts'
import type {
  ChildFailurePolicy,
  NewFlowJob,
  NewSchedule,
  SeenSchedule,
  StoredChild,
  StoredStatus
} from '../storage-features.ts'
import {
  expiredText,
  type JobCounts,
  type JobKey,
  type JobState,
  type JobStorage,
  type NewJob,
  type Outcome,
  type SeenJob,
  seenState,
  type StoredJob,
  sweepJobsMax
} from '../storage.ts'

/** Options of `new MySQLStorage()`. */
export interface MySQLStorageOptions {
  /** `mysql://USER[:PASSWORD]@HOST[:PORT]/DATABASE` */
  readonly url: string
  /** The prefix of all table names; `ringmq` by default. Programs with the same prefix share their jobs. */
  readonly prefix?: string | undefined
  /** The maximum number of open connections; 10 by default. */
  readonly connectionLimit?: number | undefined
  /** TLS settings in the format of mysql2's `ssl` option, such as `{ ca }`. */
  readonly ssl?: object | undefined
  /** How long a call waits for a response, and tries again, before it fails with `UNAVAILABLE`; `'10s'` by default. */
  readonly timeout?: Duration | undefined
}

const defaultConnections = 10
const isTimed = "state IN ('delayed', 'reserved')"
/** A claim on several topics is retried, because other workers may take the jobs between the lookup and the claim. */
const claimTriesMax = 5
/** A clock that is set back by less than this is not detected, so jobs may be late by up to this much. */
const clockStepMs = 10_000
const clampJobsMax = 10_000
const expiredHex = `X'${Buffer.from(expiredText).toString('hex')}'`
/** The maximum number of `put` calls that share a transaction. */
const putCallsMax = 10_000
/** The maximum number of `status` calls that share their queries. */
const statusCallsMax = 1000

/** The database's clock, the clock that it last recorded, and the first deadline of each kind, or Infinity. */
interface Times {
  readonly now: number
  readonly clock: number
  readonly next: number
  readonly nextTick: number
  readonly nextExpiry: number
}

/**
 * Stores jobs in MySQL 8 or MariaDB 10.6, or later, for programs on any machine. It needs the package `mysql2`. It has
 * results, flows and schedules, but no keys or limits.
 */
export class MySQLStorage implements JobStorage {
  readonly isShared = true
  readonly #database: MySQLDatabase
  readonly #tables: MySQLTables
  readonly #jobs: string
  readonly #about: string
  readonly #rounds: CallRounds<'put' | 'change' | 'read' | 'status' | 'alone'>
  readonly #puts: MySQLPuts
  readonly #results: MySQLResults
  readonly #flows: MySQLFlows
  readonly #statuses: MySQLStatuses
  readonly #schedules: MySQLSchedules

  /** @throws RingMQError  INVALID_ARGUMENT */
  constructor (options: MySQLStorageOptions) {
    checkOptions(options, ['url', 'prefix', 'connectionLimit', 'ssl', 'timeout'])
    const { url, prefix = 'ringmq', connectionLimit = defaultConnections, ssl } = options ?? {}
    if (typeof url !== 'string' || !/^mysql:\/\/[^/]+\/./.test(url) || parsedUrl(url) === undefined) {
      throw invalidArgument(
        'url',
        url,
        "an address with a database, such as 'mysql://user:password@127.0.0.1:3306/jobs'"
      )
    }
    if (typeof prefix !== 'string' || !/^\w{1,50}$/.test(prefix)) {
      throw invalidArgument('prefix', prefix, '1 to 50 letters, digits and _')
    }
    if (ssl !== undefined && (typeof ssl !== 'object' || ssl === null)) {
      throw invalidArgument('ssl', ssl, 'an object, such as { ca }')
    }
    checkedCount('connectionLimit', connectionLimit, 1000)
    const timeoutMs = checkedTimeout(options.timeout)
    this.#database = new MySQLDatabase({ url, ssl, timeoutMs })
    this.#tables = new MySQLTables(this.#database, prefix)
    this.#jobs = this.#tables.jobs
    this.#about = this.#tables.about
    this.#puts = new MySQLPuts(this.#database, this.#tables)
    this.#results = new MySQLResults(this.#database, this.#tables)
    this.#flows = new MySQLFlows(this.#database, this.#tables, this.#puts, this.#results)
    this.#statuses = new MySQLStatuses(this.#database, this.#tables)
    this.#schedules = new MySQLSchedules(this.#database, this.#tables, this.#puts)
    this.#rounds = new CallRounds(
      { put: putCallsMax, change: connectionLimit, read: connectionLimit, status: statusCallsMax, alone: 1 },
      timeoutMs
    )
  }

  async open (): Promise<void> {
    await this.#database.open()
    try {
      await this.#tables.prepare()
    } catch (error) {
      await this.close()
      throw error
    }
  }

  async close (): Promise<void> {
    await this.#database.close()
  }

  async put (jobs: readonly NewJob[]): Promise<number[]> {
    const tables = this.#tables
    const needsUpgrade = !tables.isUpgraded && jobs.some(({ keepMs }) => keepMs !== undefined)
    if (!needsUpgrade && (tables.has('unique_id') || jobs.every(({ uniqueId }) => uniqueId === undefined))) {
      return await this.#rounds.run('put', async () => await this.#puts.put(jobs))
    }
    return await this.#rounds.run('alone', async () => {
      await (needsUpgrade ? tables.upgrade() : tables.add('unique_id'))
      return await this.#puts.put(jobs)
    })
  }

  async claim (topics: readonly string[], count: number, token: string): Promise<StoredJob[]> {
    return await this.#rounds.run('alone', async () => {
      for (let left = claimTriesMax; left > 0; left--) {
        const shares = topics.length === 1
          ? [[Buffer.from(topics[0]!), count] as const]
          : await this.#shares(topics, count)
        const claimed = shares.length === 0
          ? []
          : await this.#database.transact(async session => await this.#claim(session, shares, token))
        if (claimed.length > 0 || shares.length === 0 || topics.length === 1) return claimed
      }
      return []
    })
  }

  async finish ({ id }: JobKey, token: string | undefined, outcome: Outcome): Promise<boolean> {
    const tables = this.#tables
    return await this.#rounds.run('change', async () => {
      // A plain job takes one statement. Without the column, all jobs are plain until another program has upgraded.
      const hasKinds = tables.has('kind')
      const isPlain = hasKinds ? 'kind IS NULL' : `(SELECT version FROM ${this.#about}) = 1`
      const [isHeld, holder] = heldBy(token)
      const move = moveStatement(tables, id, token, outcome, [`${isHeld} AND ${isPlain}`, holder])
      if ((await this.#database.run(...move)).affectedRows === 1) return true
      return await tables.checkUpgraded() && await this.#flows.finish(id, token, outcome)
    }, id)
  }

  async extend ({ id }: JobKey, token: string, progress?: Buffer): Promise<boolean> {
    const [isHeld, holder] = heldBy(token)
    const [setProgress, values] = progress !== undefined && this.#tables.has('kind')
      ? ['progress = ?,', [progress]]
      : ['', []]
    const sql = `UPDATE ${this.#jobs} SET ${setProgress} sort_key = ${now} + ttr_ms WHERE id = ? AND ${isHeld}`
    return await this.#rounds.run(
      'change',
      async () => (await this.#database.run(sql, [...values, id, ...holder])).affectedRows === 1,
      id
    )
  }

  async sweep (topics: readonly string[]): Promise<number> {
    if (topics.length === 0) return Infinity
    const names = topics.map(topic => Buffer.from(topic))
    return await this.#rounds.run('alone', async () => {
      let times = await this.#times(names)
      if (Math.abs(times.now - times.clock) > clockStepMs) {
        await this.#setClock(times)
        times = await this.#times(names)
      }
      if (times.nextExpiry <= times.now) await this.#results.removeExpired()
      if (Math.min(times.next, times.nextTick) > times.now) return Math.min(times.next, times.nextTick) - times.now
      if (times.next <= times.now) await this.#makeReady(names)
      const tickPauseMs = times.nextTick <= times.now ? await this.#schedules.tick(names) : 0
      times = await this.#times(names)
      return Math.max(0, Math.min(times.next - times.now, Math.max(times.nextTick - times.now, tickPauseMs)))
    })
  }

  async find (id: number): Promise<SeenJob | undefined> {
    return (await this.#see('WHERE id = ?', [id]))[0]
  }

  async first (topic: string, state: JobState, count: number): Promise<SeenJob[]> {
    return await this.#see(
      `FORCE INDEX (in_order) WHERE topic = ? AND state = '${state}' ORDER BY sort_key, id LIMIT ?`,
      [Buffer.from(topic), count]
    )
  }

  async counts (topic?: string): Promise<Map<string, JobCounts>> {
    const [where, values] = topic === undefined ? ['', []] : ['WHERE topic = ?', [Buffer.from(topic)]]
    return await this.#rounds.run('read', async () => {
      const rows = await this.#database.rows(
        `SELECT topic, state, COUNT(*) AS jobs FROM ${this.#jobs} ${where} GROUP BY topic, state`,
        values
      )
      const counts = new Map<string, Record<JobState, number> & { blocked?: number, failed?: number }>()
      for (const { topic, state, jobs } of rows) {
        const name = String(topic)
        if (!counts.has(name)) counts.set(name, { delayed: 0, ready: 0, reserved: 0, buried: 0 })
        counts.get(name)![state as JobState | 'blocked'] = Number(jobs)
      }
      if (rows.every(({ state }) => state !== 'blocked')) return counts
      for (const [name, failed] of await this.#statuses.failedCounts()) {
        const known = counts.get(name)
        if (known?.blocked !== undefined) known.failed = failed
      }
      return counts
    })
  }

  async status (id: number): Promise<StoredStatus> {
    return await this.#rounds.run('status', async () => await this.#statuses.of(id))
  }

  async putFlow (jobs: readonly NewFlowJob[], onChildFailure: ChildFailurePolicy): Promise<number> {
    return await this.#rounds.run('alone', async () => await this.#flows.put(jobs, onChildFailure))
  }

  async children (id: number): Promise<StoredChild[]> {
    return await this.#rounds.run('read', async () => await this.#statuses.children(id))
  }

  async setSchedule (schedule: NewSchedule): Promise<void> {
    await this.#rounds.run('alone', async () => await this.#schedules.set(schedule))
  }

  async deleteSchedule (name: string): Promise<boolean> {
    return await this.#rounds.run('alone', async () => await this.#schedules.delete(name))
  }

  async listSchedules (): Promise<SeenSchedule[]> {
    return await this.#rounds.run('read', async () => await this.#schedules.list())
  }

  /** Returns how many of the next `count` jobs belong to each topic. */
  async #shares (
    topics: readonly string[],
    count: number
  ): Promise<ReadonlyArray<readonly [topic: Buffer, count: number]>> {
    const found = await this.#database.rows(
      `SELECT DISTINCT topic FROM ${this.#jobs} WHERE topic IN (?) AND state = 'ready'`,
      [topics.map(topic => Buffer.from(topic))]
    )
    if (found.length === 0) return []
    const heads = found.map(() => `(SELECT topic, id, sort_key FROM ${this.#jobs} FORCE INDEX (in_order)
        WHERE topic = ? AND state = 'ready' ORDER BY sort_key, id LIMIT ?)`)
    const next = await this.#database.rows(`${heads.join(' UNION ALL ')} ORDER BY sort_key, id LIMIT ?`, [
      ...found.flatMap(row => [row['topic'] as Buffer, count]),
      count
    ])
    return [...Map.groupBy(next, row => String(row['topic']))].map(([topic, rows]) => [Buffer.from(topic), rows.length])
  }

  async #claim (
    session: Session,
    shares: ReadonlyArray<readonly [topic: Buffer, count: number]>,
    token: string
  ): Promise<StoredJob[]> {
    const ids: number[] = []
    for (const share of shares) {
      const rows = await session.rows(
        `
        SELECT id FROM ${this.#jobs} FORCE INDEX (in_order) WHERE topic = ? AND state = 'ready'
        ORDER BY sort_key, id LIMIT ? FOR UPDATE SKIP LOCKED
      `,
        share
      )
      ids.push(...rows.map(row => Number(row['id'])))
    }
    if (ids.length === 0) return []
    // The index only yields candidates. The rows are authoritative, so check them again and lock them.
    const rows = await session.rows(
      `SELECT * FROM ${this.#jobs} FORCE INDEX (PRIMARY) WHERE id IN (?) AND state = 'ready' FOR UPDATE`,
      [ids]
    )
    if (rows.length === 0) return []
    // Older versions kick a job without resetting its crashes.
    await session.run(
      `
      UPDATE ${this.#jobs} FORCE INDEX (PRIMARY) SET state = 'reserved', sort_key = ${now} + ttr_ms, wait_ms = ttr_ms,
        ${this.#tables.set('crashes', 'crashes = LEAST(crashes, attempts)')}
        ${this.#tables.set('kind', 'progress = NULL')} attempts = attempts + 1, token = ? WHERE id IN (?)
    `,
      [Buffer.from(token), rows.map(row => Number(row['id']))]
    )
    // Sorted here: MySQL would need sort memory for the bodies.
    return rows.map(stored).map(job => ({ ...job, attempts: job.attempts + 1 })).sort((a, b) =>
      a.priority - b.priority || a.id - b.id
    )
  }

  async #times (topics: readonly Buffer[]): Promise<Times> {
    const { isUpgraded } = this.#tables
    const features = isUpgraded
      ? `${this.#schedules.nextTick} AS tick_ms, ${this.#results.nextExpiry} AS expiry_ms,`
      : ''
    const [row] = await this.#database.rows(
      `
      SELECT ${now} AS now_ms, clock_ms, version, ${features} (SELECT MIN(first_ms) FROM (
        SELECT MIN(sort_key) AS first_ms FROM ${this.#jobs} WHERE topic IN (?) AND ${isTimed} GROUP BY topic, state
      ) AS firsts) AS next_ms FROM ${this.#about}
    `,
      isUpgraded ? [topics, topics, topics] : [topics]
    )
    this.#tables.noteVersion(row!['version'])
    if (this.#tables.isUpgraded !== isUpgraded) return await this.#times(topics)
    const timeOf = (column: string): number => Number(row![column] ?? Infinity)
    return {
      now: timeOf('now_ms'),
      clock: timeOf('clock_ms'),
      next: timeOf('next_ms'),
      nextTick: timeOf('tick_ms'),
      nextExpiry: timeOf('expiry_ms')
    }
  }

  /**
   * Records the clock. If it was set back, deadlines are first clamped so that no job waits longer than its delay or
   * TTR from now. Several programs may do this at once.
   */
  async #setClock (times: Times): Promise<void> {
    if (times.now < times.clock) {
      const clamp = async (): Promise<number> =>
        (await this.#database.run(`
        UPDATE ${this.#jobs} SET sort_key = ${now} + wait_ms
        WHERE ${isTimed} AND sort_key > ${now} + wait_ms LIMIT ${clampJobsMax}
      `)).affectedRows
      while (await clamp() === clampJobsMax);
    }
    await this.#database.run(`UPDATE ${this.#about} SET clock_ms = ${now}`)
  }

  async #makeReady (topics: readonly Buffer[]): Promise<void> {
    const tables = this.#tables
    const isDue = `${isTimed} AND sort_key <= ${now}`
    const leftOut = await this.#database.transact(async session => {
      const rows = await session.rows(
        `
        SELECT id FROM ${this.#jobs} FORCE INDEX (in_order) WHERE topic IN (?) AND ${isDue}
        LIMIT ${sweepJobsMax} FOR UPDATE SKIP LOCKED
      `,
        [topics]
      )
      if (rows.length === 0) return []
      const ids = rows.map(row => Number(row['id']))
      const { affectedRows } = await session.run(
        `
        UPDATE ${this.#jobs} FORCE INDEX (PRIMARY) SET ${
          tables.set('crashes', "crashes = crashes + (state = 'reserved')")
        }
          ${tables.set('kind', `progress = NULL, last_error = IF(state = 'reserved', ${expiredHex}, last_error)`)}
          state = 'ready', sort_key = priority, token = NULL
        WHERE id IN (?) AND ${isDue} ${tables.has('kind') ? "AND NOT (kind <=> 'orphan')" : ''}
      `,
        [ids]
      )
      return affectedRows < ids.length ? ids : []
    })
    // Cancelling an orphan needs the lock of its flow, which must be taken before that of any job.
    if (leftOut.length > 0 && tables.has('kind')) await this.#flows.cancelExpiredOrphans(leftOut)
  }

  async #see (where: string, values: readonly Value[]): Promise<SeenJob[]> {
    return await this.#rounds.run('read', async () => {
      const rows = await this.#database.rows(`SELECT *, ${now} AS now_ms FROM ${this.#jobs} ${where}`, values)
      const parents = await this.#flows.parentsOf(rows.filter(isChild).map(row => Number(row['id'])))
      return rows.map(row => {
        const state = row['state'] as JobState | 'blocked'
        const waitsForTime = state === 'delayed' || state === 'reserved'
        const parent = parents.get(Number(row['id']))
        return {
          ...stored(row),
          ...seenState(state),
          remainingMs: waitsForTime ? Math.max(0, Number(row['sort_key']) - Number(row['now_ms'])) : 0,
          ...Buffer.isBuffer(row['last_error']) && { lastError: String(row['last_error']) },
          ...parent !== undefined && { parent }
        }
      })
    })
  }
}

const isChild = ({ kind }: Row): boolean => kind === 'child' || kind === 'orphan'

function stored (row: Row): StoredJob {
  const [body, rest] = [row['body'] as Buffer, row['body_rest'] as Buffer | null]
  return {
    id: Number(row['id']),
    topic: String(row['topic']),
    body: rest === null ? body : Buffer.concat([body, rest]),
    priority: Number(row['priority']),
    ttrMs: Number(row['ttr_ms']),
    attempts: Number(row['attempts']),
    crashes: row['crashes'] === undefined ? undefined : Math.min(Number(row['crashes']), Number(row['attempts'])),
    ...(isChild(row) || Number(row['keep_ms']) > 0) && { keepsResult: true },
    ...Number(row['is_run']) === 1 && { schedule: tickOfRunKey(String(row['unique_id'])) }
  }
}
