/**
 * Stores jobs in MySQL or MariaDB, for programs on any machine.
 *
 * `sort_key` orders the jobs within a state. It is the priority of a ready job, the deadline of a delayed or reserved
 * job, and 0 for a buried job, so one index serves claims, sweeps and peeks. Claims depend on that index: a locking
 * read that has to sort locks all ready jobs, and other workers then find none.
 */
import type { Duration } from '../client/arguments.ts'
import { invalidArgument, RingMQError } from '../client/errors/error.ts'
import { checkedCount, checkedTimeout, checkOptions } from './arguments.ts'
import { CallRounds } from './call-rounds.ts'
import { parsedUrl } from './connection-problems.ts'
import type { Row, Session, Value } from './mysql-connection.ts'
import { MySQLDatabase } from './mysql-database.ts'
import { MySQLTables, now } from './mysql-tables.ts'
import {
  isPostponed,
  type JobCounts,
  type JobKey,
  type JobState,
  type JobStorage,
  type NewJob,
  type Outcome,
  type SeenJob,
  type StoredJob,
  sweepJobsMax
} from './storage.ts'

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
/** Limits the total size of the jobs in one statement, in which each byte takes two characters. */
const statementBytesMax = 2 ** 20
/** The size of a job without its body and its topic. */
const rowBytes = 300
/**
 * Larger bodies are stored in two parts, because MariaDB's default packet limit cannot hold 16 MiB plus a statement.
 */
const bodyPartBytesMax = 8 * 2 ** 20
/** Every server accepts a packet with a body of this size. */
const smallBodyBytesMax = 64 * 2 ** 10
/** The bytes that the packet of a large body needs in addition to the body. */
const packetOverheadBytes = 2048
/** The maximum number of `put` calls that share a transaction. */
const putCallsMax = 10_000

/** A call of `put` that shares its transaction with others. */
interface Put {
  readonly jobs: readonly NewJob[]
  readonly resolve: (ids: number[]) => void
  readonly reject: (error: unknown) => void
}

/** Stores jobs in MySQL 8 or MariaDB 10.6, or later, for programs on any machine. It needs the package `mysql2`. */
export class MySQLStorage implements JobStorage {
  readonly isShared = true
  readonly #database: MySQLDatabase
  readonly #tables: MySQLTables
  readonly #jobs: string
  readonly #about: string
  readonly #rounds: CallRounds<'put' | 'change' | 'read' | 'alone'>
  readonly #puts: Put[] = []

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
    this.#rounds = new CallRounds(
      { put: putCallsMax, change: connectionLimit, read: connectionLimit, alone: 1 },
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
    if (!this.#tables.has('unique_id') && jobs.some(isUnique)) {
      await this.#rounds.run('alone', async () => await this.#tables.add('unique_id'))
    }
    return await this.#rounds.run('put', async () =>
      await new Promise((resolve, reject) => {
        // The round starts all its puts synchronously, so the microtask sees all of them.
        if (this.#puts.push({ jobs, resolve, reject }) === 1) queueMicrotask(() => this.#putAll(this.#puts.splice(0)))
      }))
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
    const isHeld = token === undefined
      ? "state <> 'reserved'"
      : `state = 'reserved' AND token = ? AND sort_key > ${now}`
    const holder = token === undefined ? [id] : [id, Buffer.from(token)]
    return await this.#rounds.run('change', async () => {
      if (outcome.to === 'deleted') {
        return (await this.#database.run(`DELETE FROM ${this.#jobs} WHERE id = ? AND ${isHeld}`, holder))
          .affectedRows === 1
      }
      const delayMs = outcome.to === 'ready' ? outcome.delayMs : 0
      const priority = outcome.priority ?? null
      const [state, key, ...keys] = outcome.to === 'buried'
        ? ['buried', '0']
        : delayMs > 0
        ? ['delayed', `${now} + ?`, delayMs]
        : ['ready', 'COALESCE(?, priority)', priority]
      // MySQL assigns columns from left to right, so those that depend on the old state must come before `state`.
      const { affectedRows } = await this.#database.run(
        `
        UPDATE ${this.#jobs} SET ${this.#setCrashes("IF(state = 'buried', 0, crashes)")}
          attempts = IF(state = 'buried', 0, attempts - ?), state = '${state}', sort_key = ${key},
          priority = COALESCE(?, priority), wait_ms = ?, token = NULL
        WHERE id = ? AND ${isHeld}
      `,
        [Number(isPostponed(token, outcome)), ...keys, priority, delayMs, ...holder]
      )
      return affectedRows === 1
    }, id)
  }

  async extend ({ id }: JobKey, token: string): Promise<boolean> {
    return await this.#rounds.run('change', async () =>
      (await this.#database.run(
        `
      UPDATE ${this.#jobs} SET sort_key = ${now} + ttr_ms
      WHERE id = ? AND state = 'reserved' AND token = ? AND sort_key > ${now}
    `,
        [id, Buffer.from(token)]
      )).affectedRows === 1, id)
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
      if (times.next <= times.now) {
        await this.#makeReady(names)
        times = await this.#times(names)
      }
      return Math.max(0, times.next - times.now)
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
    const rows = await this.#rounds.run('read', async () =>
      await this.#database.rows(
        `
      SELECT topic, state, COUNT(*) AS jobs FROM ${this.#jobs} ${where} GROUP BY topic, state
    `,
        values
      ))
    const counts = new Map<string, Record<JobState, number>>()
    for (const { topic, state, jobs } of rows) {
      const name = String(topic)
      if (!counts.has(name)) counts.set(name, { delayed: 0, ready: 0, reserved: 0, buried: 0 })
      counts.get(name)![state as JobState] = Number(jobs)
    }
    return counts
  }

  /** Returns an assignment for the start of a `SET` clause, or '' while the table lacks the column. */
  #setCrashes (value: string): string {
    return this.#tables.has('crashes') ? `crashes = ${value},` : ''
  }

  /** Stores puts in one transaction. After a permanent error, it bisects them until the put at fault fails alone. */
  async #putAll (puts: readonly Put[]): Promise<void> {
    try {
      const ids = await this.#insert(puts.flatMap(({ jobs }) => jobs))
      let given = 0
      for (const { jobs, resolve } of puts) resolve(ids.slice(given, given += jobs.length))
    } catch (error) {
      if (puts.length > 1 && (error as RingMQError).code === 'STORAGE_FAILED') {
        await this.#putAll(puts.slice(0, puts.length >> 1))
        await this.#putAll(puts.slice(puts.length >> 1))
      } else {
        for (const { reject } of puts) reject(error)
      }
    }
  }

  async #insert (jobs: readonly NewJob[]): Promise<number[]> {
    if (jobs.length === 1 && !isUnique(jobs[0]!) && jobs[0]!.body.length <= smallBodyBytesMax) {
      return [(await this.#database.run(...this.#insertion(jobs))).insertId]
    }
    return await this.#database.transact(async session => {
      // The ids of one statement are `step` apart, which is more than 1 if several servers accept writes.
      const [row] = await session.rows('SELECT @@auto_increment_increment AS step, @@max_allowed_packet AS packet')
      const packetBytesMax = Number(row!['packet'])
      checkBodies(jobs, packetBytesMax)
      const bytesMax = Math.min(statementBytesMax, packetBytesMax / 4)
      const ids: number[] = []
      for (const group of statementsOf(jobs, bytesMax)) {
        const [{ topic, body, uniqueId }] = group as [NewJob]
        if (uniqueId !== undefined) {
          const [known] = await session.rows(
            `SELECT id FROM ${this.#jobs} WHERE topic = ? AND unique_id = ? FOR UPDATE`,
            [Buffer.from(topic), Buffer.from(uniqueId)]
          )
          if (known !== undefined) {
            ids.push(Number(known['id']))
            continue
          }
        }
        const { insertId } = await (body.length > bytesMax
          ? session.runLarge(...this.#insertion(group))
          : session.run(...this.#insertion(group)))
        if (body.length > bodyPartBytesMax) {
          await session.runLarge(`UPDATE ${this.#jobs} SET body_rest = ? WHERE id = ?`, [
            body.subarray(bodyPartBytesMax),
            insertId
          ])
        }
        for (const index of group.keys()) ids.push(insertId + index * Number(row!['step']))
      }
      return ids
    })
  }

  #insertion (jobs: readonly NewJob[]): [sql: string, values: Value[]] {
    const rows = jobs.map(({ delayMs }) =>
      delayMs > 0 ? `(?, 'delayed', ${now} + ?, ?, ?, ?, ?)` : "(?, 'ready', ?, ?, ?, ?, ?)"
    )
    const values = jobs.flatMap((
      { topic, body, priority, delayMs, ttrMs }
    ) => [
      Buffer.from(topic),
      delayMs > 0 ? delayMs : priority,
      priority,
      ttrMs,
      delayMs,
      body.subarray(0, bodyPartBytesMax)
    ])
    const [{ uniqueId }] = jobs as [NewJob]
    if (uniqueId !== undefined) {
      return [
        `INSERT INTO ${this.#jobs} (topic, state, sort_key, priority, ttr_ms, wait_ms, body, unique_id) VALUES ${
          rows.join().replace(/\)$/, ', ?)')
        }`,
        [...values, Buffer.from(uniqueId)]
      ]
    }
    return [
      `INSERT INTO ${this.#jobs} (topic, state, sort_key, priority, ttr_ms, wait_ms, body) VALUES ${rows.join()}`,
      values
    ]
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
        ${this.#setCrashes('LEAST(crashes, attempts)')} attempts = attempts + 1, token = ? WHERE id IN (?)
    `,
      [Buffer.from(token), rows.map(row => Number(row['id']))]
    )
    // Sorted here: MySQL would need sort memory for the bodies.
    return rows.map(stored).map(job => ({ ...job, attempts: job.attempts + 1 })).sort((a, b) =>
      a.priority - b.priority || a.id - b.id
    )
  }

  async #times (
    topics: readonly Buffer[]
  ): Promise<{ readonly now: number, readonly clock: number, readonly next: number }> {
    const [row] = await this.#database.rows(
      `
      SELECT ${now} AS now_ms, clock_ms, (SELECT MIN(first_ms) FROM (
        SELECT MIN(sort_key) AS first_ms FROM ${this.#jobs} WHERE topic IN (?) AND ${isTimed} GROUP BY topic, state
      ) AS firsts) AS next_ms FROM ${this.#about}
    `,
      [topics]
    )
    const next = row!['next_ms']
    return {
      now: Number(row!['now_ms']),
      clock: Number(row!['clock_ms']),
      next: next === null ? Infinity : Number(next)
    }
  }

  /**
   * Records the clock. If it was set back, deadlines are first clamped so that no job waits longer than its delay or
   * TTR from now. Several programs may do this at once.
   */
  async #setClock (times: { readonly now: number, readonly clock: number }): Promise<void> {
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
    const isDue = `${isTimed} AND sort_key <= ${now}`
    await this.#database.transact(async session => {
      const rows = await session.rows(
        `
        SELECT id FROM ${this.#jobs} FORCE INDEX (in_order) WHERE topic IN (?) AND ${isDue}
        LIMIT ${sweepJobsMax} FOR UPDATE SKIP LOCKED
      `,
        [topics]
      )
      if (rows.length === 0) return
      await session.run(
        `
        UPDATE ${this.#jobs} FORCE INDEX (PRIMARY) SET ${this.#setCrashes("crashes + (state = 'reserved')")}
          state = 'ready', sort_key = priority, token = NULL WHERE id IN (?) AND ${isDue}
      `,
        [rows.map(row => Number(row['id']))]
      )
    })
  }

  async #see (where: string, values: readonly Value[]): Promise<SeenJob[]> {
    const rows = await this.#rounds.run(
      'read',
      async () => await this.#database.rows(`SELECT *, ${now} AS now_ms FROM ${this.#jobs} ${where}`, values)
    )
    return rows.map(row => {
      const state = row['state'] as JobState
      const waitsForTime = state === 'delayed' || state === 'reserved'
      return {
        ...stored(row),
        state,
        remainingMs: waitsForTime ? Math.max(0, Number(row['sort_key']) - Number(row['now_ms'])) : 0
      }
    })
  }
}

function stored (row: Row): StoredJob {
  const [body, rest] = [row['body'] as Buffer, row['body_rest'] as Buffer | null]
  return {
    id: Number(row['id']),
    topic: String(row['topic']),
    body: rest === null ? body : Buffer.concat([body, rest]),
    priority: Number(row['priority']),
    ttrMs: Number(row['ttr_ms']),
    attempts: Number(row['attempts']),
    crashes: row['crashes'] === undefined ? undefined : Math.min(Number(row['crashes']), Number(row['attempts']))
  }
}

const isUnique = ({ uniqueId }: NewJob): boolean => uniqueId !== undefined

/** The server would close the connection in the middle of a packet that is too large, which looks like an outage. */
function checkBodies (jobs: readonly NewJob[], packetBytesMax: number): void {
  const job = jobs.find(({ body }) => Math.min(body.length, bodyPartBytesMax) + packetOverheadBytes > packetBytesMax)
  if (job === undefined) return
  const limit = `the database's max_allowed_packet of ${packetBytesMax}`
  throw new RingMQError('STORAGE_FAILED', `a job of ${job.body.length} bytes is too large for ${limit}`)
}

/** Groups jobs into statements. A job with a large body or a unique id gets a statement of its own. */
function statementsOf (jobs: readonly NewJob[], bytesMax: number): NewJob[][] {
  const groups: NewJob[][] = []
  let bytes = Infinity
  for (const job of jobs) {
    const jobBytes = isUnique(job) ? Infinity : rowBytes + Buffer.byteLength(job.topic) + job.body.length
    bytes += jobBytes
    if (bytes > bytesMax) {
      groups.push([])
      bytes = jobBytes
    }
    groups.at(-1)!.push(job)
  }
  return groups
}
