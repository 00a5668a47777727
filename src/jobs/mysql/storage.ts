/**
 * Stores jobs in MySQL or MariaDB, for programs on any machine.
 *
 * The column `sort_key` orders the jobs within each state, so that one index serves reserving, expiring and peeking. It
 * holds a ready job's priority (see places.ts), a delayed or reserved job's deadline, the end of a blocked job's delay,
 * or a buried job's expiry (0 for none). Without that index, reserving would sort and thereby lock all ready jobs, and
 * other workers would find none.
 */
import { recogniseCopies } from '../../base/host/copies.ts'
import { Semaphore } from '../../base/semaphore.ts'
import type { Duration } from '../../client/arguments.ts'
import { invalidArgument, RingMQError } from '../../client/errors/error.ts'
import { LostClaims } from '../../client/jobs/lost-claims.ts'
import { givenBack } from '../stopping.ts'
import { checkedCount, checkedTimeout, checkOptions } from '../queue/arguments.ts'
import { CallRounds } from '../storage/call-rounds.ts'
import { parsedUrl } from '../storage/connection-problems.ts'
import { isFinished } from '../storage/flow-rules.ts'
import { conditionOf, heldBy, type Sql } from './moves.ts'
import { idsOf, type Session } from './connection.ts'
import { MySQLDatabase } from './database.ts'
import { MySQLDebounces } from './debounces.ts'
import { MySQLFlows } from './flows.ts'
import { FreedKeys } from './freed-keys.ts'
import { MySQLPauses } from './pauses.ts'
import { inClaimOrder, nextReady } from './places.ts'
import { MySQLPuts } from './puts.ts'
import { MySQLReceipts } from './receipts.ts'
import { MySQLResults } from './results.ts'
import { MySQLSchedules } from './schedules.ts'
import { StackBudget } from './stacks.ts'
import { MySQLStatuses } from './statuses.ts'
import { MySQLSweeps } from './sweeps.ts'
import { MySQLTables, now } from './tables.ts'
import { MySQLViews, storedJob } from './views.ts'
import type { AddedJob, Cancellation, JobSearch, SearchPage, StoredSchedule } from '../storage/storage-control.ts'
import type {
  ChildFailurePolicy,
  NewFlowJob,
  NewSchedule,
  JobScheduleInfo,
  StoredChild,
  StoredStatus
} from '../storage/storage-features.ts'
import type {
  JobCounts,
  JobKey,
  JobState,
  JobStorage,
  NewJob,
  Outcome,
  JobInfo,
  StoredJob,
  StoredRecord
} from '../storage/storage.ts'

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
  /** How long a call keeps waiting for a response or retrying before failing with `UNAVAILABLE`; `'10s'` by default. */
  readonly timeout?: Duration | undefined
}

const defaultConnections = 10
/** How often to try reserving jobs from several topics. Other workers may take the jobs right after they are found. */
const claimTriesMax = 5
/** The maximum number of `put` calls that share a transaction. */
const putCallsMax = 10_000
/** The maximum number of `status` calls that share their queries. */
const statusCallsMax = 1000

/** A job may have come back from elsewhere as JSON. The driver's escaping of text does not hold in every SQL mode. */
const idOf = ({ id }: JobKey): number => Number(id) || 0

/**
 * Stores jobs in MySQL 8 or MariaDB 10.6, or later, for programs on any machine. It needs the package `mysql2`. It has
 * all features except fairness keys and rate or concurrency limits.
 */
export class MySQLStorage implements JobStorage {
  readonly isShared = true
  /** @internal */
  readonly marksStarts = true
  readonly #database: MySQLDatabase
  readonly #tables: MySQLTables
  readonly #receipts: MySQLReceipts
  readonly #jobs: string
  readonly #rounds: CallRounds<'put' | 'change' | 'read' | 'status' | 'alone'>
  /** A reservation expires while its call waits. So renewals overtake all other calls. */
  readonly #renewals: CallRounds<'change'>
  readonly #puts: MySQLPuts
  readonly #flows: MySQLFlows
  readonly #results: MySQLResults
  readonly #statuses: MySQLStatuses
  readonly #schedules: MySQLSchedules
  readonly #sweeps: MySQLSweeps
  readonly #views: MySQLViews
  readonly #pauses: MySQLPauses
  readonly #stacks: StackBudget
  readonly #timeoutMs: number
  readonly #lostClaims = new LostClaims()
  readonly #freedKeys = new FreedKeys()
  /** @internal */
  readonly reservedKeys = this.#freedKeys.reserved

  /** @throws RingMQError  INVALID_ARGUMENT */
  constructor (options: MySQLStorageOptions) {
    checkOptions(options, ['url', 'prefix', 'connectionLimit', 'ssl', 'timeout'])
    const { url, prefix = 'ringmq', connectionLimit = defaultConnections, ssl } = options ?? {}
    if (typeof url !== 'string' || !/^mysql:\/\/[^/]+\/./.test(url) || parsedUrl(url) === undefined) {
      throw invalidArgument(
        'url',
        url,
        "an address with a database, such as 'mysql://user:password@127.0.0.1:3306/jobs', " +
          'with a percent-encoded password'
      )
    }
    if (typeof prefix !== 'string' || !/^\w{1,50}$/.test(prefix)) {
      throw invalidArgument('prefix', prefix, '1 to 50 letters, digits and _')
    }
    if (ssl !== undefined && (typeof ssl !== 'object' || ssl === null)) {
      throw invalidArgument('ssl', ssl, 'an object, such as { ca }')
    }
    checkedCount('connectionLimit', connectionLimit, 1000)
    const timeoutMs = this.#timeoutMs = checkedTimeout(options.timeout)
    this.#database = new MySQLDatabase({ url, ssl, timeoutMs })
    this.#tables = new MySQLTables(this.#database, prefix)
    this.#receipts = new MySQLReceipts(this.#database, prefix, timeoutMs)
    this.#jobs = this.#tables.jobs
    const results = this.#results = new MySQLResults(this.#database, this.#tables)
    const debounces = new MySQLDebounces(this.#database, this.#tables, results)
    this.#puts = new MySQLPuts(this.#database, this.#tables, debounces)
    this.#flows = new MySQLFlows(this.#database, this.#tables, this.#puts, results, debounces)
    this.#statuses = new MySQLStatuses(this.#database, this.#tables)
    this.#schedules = new MySQLSchedules(this.#database, this.#tables, this.#puts, this.#flows)
    this.#sweeps = new MySQLSweeps(this.#database, this.#tables, {
      results,
      debounces,
      flows: this.#flows,
      schedules: this.#schedules
    })
    this.#views = new MySQLViews(this.#database, this.#tables, this.#statuses)
    this.#pauses = new MySQLPauses(this.#database, this.#tables)
    this.#stacks = new StackBudget(this.#database, this.#tables)
    const free = new Semaphore(connectionLimit)
    // Reads may be large, so they leave a connection for renewals.
    const [change, read] = [connectionLimit, Math.max(1, connectionLimit - 1)]
    const roundCallsMax = { put: putCallsMax, change, read, status: statusCallsMax, alone: 1 }
    this.#rounds = new CallRounds(roundCallsMax, timeoutMs, { free, sharedBy: ['put', 'status'] })
    this.#renewals = new CallRounds({ change }, timeoutMs, { free, sharedBy: [] })
  }

  /** @internal */
  onConnectionFailed (listener: (error: RingMQError) => void): void {
    this.#database.onConnectionFailed = listener
  }

  async open (): Promise<void> {
    await this.#database.open()
    try {
      await this.#tables.prepare(this.#timeoutMs)
      await this.#receipts.prepare()
    } catch (error) {
      await this.close()
      throw error
    }
  }

  async close (): Promise<void> {
    await this.#database.close()
  }

  async put (jobs: readonly NewJob[]): Promise<number[]> {
    return (await this.add(jobs)).map(({ id }) => id)
  }

  async add (jobs: readonly NewJob[]): Promise<AddedJob[]> {
    const passes = jobs.some(job => this.#freedKeys.affects(job)) ? undefined : 'change'
    return await this.#rounds.run('put', async () => await this.#puts.put(jobs), {}, passes)
  }

  async claim (topics: readonly string[], count: number, token: string): Promise<StoredJob[]> {
    return await this.#rounds.run('alone', async () => {
      for (let left = claimTriesMax; left > 0; left--) {
        const shares = topics.length === 1
          ? [[Buffer.from(topics[0]!), count] as const]
          : await this.#shares(topics, count)
        const claimed = shares.length === 0 ? [] : await this.#commitClaim(shares, token)
        if (claimed === undefined) continue
        if (claimed.length > 0 || shares.length === 0 || topics.length === 1) return claimed
      }
      return []
    })
  }

  async finish (job: JobKey, token: string | undefined, outcome: Outcome, onCancelled?: () => void): Promise<boolean> {
    const id = idOf(job)
    const finish = (outcome: Outcome): Promise<boolean> =>
      this.#flows.finish(id, { condition: conditionOf(token, outcome), token, outcome, onCancelled })
    const finishing = this.#rounds.run('change', async () => {
      const extra = outcome.to === 'deleted' ? outcome.result : outcome.stack
      if (extra === undefined) return await finish(outcome)
      const lean = outcome.to === 'deleted'
        ? { ...outcome, result: undefined, isResultDropped: true }
        : { ...outcome, stack: undefined }
      if (typeof extra === 'string' && !await this.#stacks.admits(extra)) return await finish(lean)
      return await finish(outcome).catch(async (error: RingMQError) => {
        if (error.code !== 'QUEUE_FULL') throw error
        return await finish(lean)
      })
    }, id)
    return await this.#freedKeys.during(id, finishing)
  }

  async extend (job: JobKey, token: string, progress?: Buffer): Promise<boolean> {
    const id = idOf(job)
    const [isHeld, holder] = heldBy(token)
    const [setProgress, values] = progress === undefined ? ['', []] : ['progress = ?,', [progress]]
    const sql = `UPDATE ${this.#jobs} SET ${setProgress} sort_key = ${now} + ttr_ms WHERE id = ? AND ${isHeld}`
    return await (this.#rounds.hasRoomFor('change') ? this.#rounds : this.#renewals).run(
      'change',
      async () => (await this.#database.run(sql, [...values, id, ...holder])).affectedRows === 1,
      id
    )
  }

  async sweep (topics: readonly string[]): Promise<number> {
    if (topics.length === 0) return Infinity
    const names = topics.map(topic => Buffer.from(topic))
    return await this.#rounds.run('alone', async () => await this.#sweeps.sweep(names))
      .catch(error => this.#schedules.ticking.failed(error))
  }

  async find (id: number): Promise<StoredRecord | undefined> {
    return (await this.#rounds.run('read', async () => await this.#views.byIds([id])))[0]
  }

  async first (topic: string, state: JobState, count: number): Promise<JobInfo[]> {
    return await this.#rounds.run('read', async () => await this.#views.first(topic, state, count))
  }

  async counts (topic?: string): Promise<Map<string, JobCounts>> {
    return await this.#rounds.run('read', async () => await this.#statuses.counts(topic))
  }

  async status (id: number, _waiting?: AbortSignal, topic?: string): Promise<StoredStatus> {
    return await this.#rounds.run('status', async () => await this.#statuses.of(id, topic))
  }

  async forget (job: JobKey): Promise<boolean> {
    return await this.#rounds.run('alone', async () => await this.#results.forget({ ...job, id: idOf(job) }))
  }

  async putFlow (jobs: readonly NewFlowJob[], onChildFailure: ChildFailurePolicy): Promise<number> {
    return (await this.addFlow(jobs, onChildFailure)).id
  }

  async addFlow (jobs: readonly NewFlowJob[], onChildFailure: ChildFailurePolicy): Promise<AddedJob> {
    return await this.#rounds.run('alone', async () => await this.#flows.put(jobs, onChildFailure))
  }

  async cancel (id: number): Promise<Cancellation> {
    // No other call may run concurrently, because cancelling a job of a flow can change the jobs of those calls too.
    return await this.#rounds.run('alone', async () => {
      if (await this.#flows.cancel(id)) return 'cancelled'
      return isFinished((await this.#statuses.ofAll([id]))[0]!.state) ? 'finished' : 'unknown'
    })
  }

  async findId (topic: string, uniqueId: string): Promise<number | undefined> {
    return await this.#rounds.run('read', async () => await this.#puts.findId(topic, uniqueId))
  }

  async setPaused (topic: string, isPaused: boolean): Promise<void> {
    await this.#rounds.run('alone', async () => await this.#pauses.set(topic, isPaused))
  }

  async isPaused (topic: string): Promise<boolean> {
    return await this.#rounds.run('read', async () => await this.#pauses.has(topic))
  }

  async search (topic: string, search: JobSearch): Promise<SearchPage> {
    return await this.#rounds.run('read', async () => await this.#views.search(topic, search))
  }

  async children (id: number): Promise<StoredChild[]> {
    return await this.#rounds.run('read', async () => await this.#statuses.children(id))
  }

  async setSchedule (schedule: NewSchedule): Promise<void> {
    await this.#rounds.run('alone', async () => await this.#schedules.set(schedule))
  }

  async deleteSchedule (name: string, topic?: string): Promise<boolean> {
    return await this.#rounds.run('alone', async () => await this.#schedules.delete(name, topic))
  }

  async findSchedule (name: string, topic?: string): Promise<StoredSchedule | undefined> {
    return await this.#rounds.run('alone', async () => await this.#schedules.find(name, topic))
  }

  async setSchedulePaused (name: string, topic: string | undefined, isPaused: boolean): Promise<boolean> {
    return await this.#rounds.run('alone', async () => await this.#schedules.setPaused(name, topic, isPaused))
  }

  async triggerSchedule (name: string, topic?: string): Promise<number | undefined> {
    return await this.#rounds.run('alone', async () => await this.#schedules.trigger(name, topic))
  }

  async listSchedules (): Promise<JobScheduleInfo[]> {
    return await this.#rounds.run('read', async () => await this.#schedules.list())
  }

  /** Finds the next `count` ready jobs across the topics, and returns how many of them belong to each topic. */
  async #shares (
    topics: readonly string[],
    count: number
  ): Promise<ReadonlyArray<readonly [topic: Buffer, count: number]>> {
    const found = await this.#database.rows(
      `SELECT DISTINCT topic FROM ${this.#jobs} WHERE topic IN (?) AND state = 'ready'`,
      [topics.map(topic => Buffer.from(topic))]
    )
    if (found.length === 0) return []
    const next = await this.#database.rows(...this.#nextReady(found.map(({ topic }) => topic as Buffer), count))
    return [...Map.groupBy(next, row => String(row['topic']))].map(([topic, rows]) => [Buffer.from(topic), rows.length])
  }

  #nextReady (topics: readonly Buffer[], count: number, locking?: string): Sql {
    return nextReady(this.#jobs, topics, count, topic => this.#pauses.isRunning(topic), locking)
  }

  /**
   * Reserves jobs in a transaction. If the outcome of its commit stays unknown, they are given back later.
   * @returns undefined if the claim must be repeated
   */
  async #commitClaim (
    shares: ReadonlyArray<readonly [topic: Buffer, count: number]>,
    token: string
  ): Promise<StoredJob[] | undefined> {
    let jobs: StoredJob[] | undefined
    return await this.#database.transact<StoredJob[] | undefined>(
      async session => (jobs = await this.#claim(session, shares, token)),
      async session => await this.#renew(session, jobs!, token)
    ).catch(error => {
      const keys = jobs?.map(({ id, topic }) => ({ id, topic })) ?? []
      if (keys.length > 0) this.#lostClaims.add(token, () => this.#giveBack(keys, token))
      throw error
    })
  }

  /** Returns those jobs of a claim that are still reserved after an outage, if any, with their full TTR again. */
  async #renew (session: Session, jobs: readonly StoredJob[], token: string): Promise<StoredJob[] | undefined> {
    const [isHeld, holder] = heldBy(token)
    const [where, values] = [`WHERE id IN (?) AND ${isHeld}`, [jobs.map(({ id }) => id), ...holder]]
    await session.run(`UPDATE ${this.#jobs} FORCE INDEX (PRIMARY) SET sort_key = ${now} + ttr_ms ${where}`, values)
    const held = new Set(idsOf(await session.rows(`SELECT id FROM ${this.#jobs} ${where}`, values)))
    return held.size === 0 ? undefined : jobs.filter(({ id }) => held.has(id))
  }

  /** If a lost session cannot be ended, its rows stay locked for a minute. Waiting would hold up all calls. */
  async #giveBack (keys: readonly JobKey[], token: string): Promise<void> {
    const count = async (locking: string): Promise<number> => {
      const sql = `SELECT id FROM ${this.#jobs} FORCE INDEX (PRIMARY) WHERE id IN (?) ${locking}`
      return (await this.#database.rows(sql, [keys.map(({ id }) => id)])).length
    }
    if (await this.#rounds.run('read', async () => await count('') > await count('FOR UPDATE SKIP LOCKED'))) {
      throw new RingMQError('UNAVAILABLE', 'the jobs of a lost claim are still locked', { canRetry: true })
    }
    await Promise.all(keys.map(key => this.finish(key, token, givenBack)))
  }

  async #claim (
    session: Session,
    shares: ReadonlyArray<readonly [topic: Buffer, count: number]>,
    token: string
  ): Promise<StoredJob[]> {
    const ids: number[] = []
    const locking = 'FOR UPDATE SKIP LOCKED'
    for (const [topic, count] of shares) {
      const rows = await session.rows(
        `SELECT id, sort_key FROM ${this.#jobs} FORCE INDEX (in_order) WHERE topic = ? AND state = 'ready'
        AND ${this.#pauses.isRunning(topic)} ORDER BY sort_key, id LIMIT ? ${locking}`,
        [topic, count]
      )
      const hasPlaces = Number(rows[0]?.['sort_key']) < 0
      ids.push(...idsOf(hasPlaces ? await session.rows(...this.#nextReady([topic], count, locking)) : rows))
    }
    if (ids.length === 0) return []
    // The ids from the index are only candidates. Lock the jobs themselves, and check that they are still ready.
    const rows = await session.rows(
      `SELECT * FROM ${this.#jobs} FORCE INDEX (PRIMARY) WHERE id IN (?) AND state = 'ready' FOR UPDATE`,
      [ids]
    )
    if (rows.length === 0) return []
    // Old tables have kicked jobs that kept their crashes.
    await session.run(
      `
      UPDATE ${this.#jobs} FORCE INDEX (PRIMARY) SET state = 'reserved', sort_key = ${now} + ttr_ms, wait_ms = ttr_ms,
        crashes = LEAST(crashes, attempts), progress = NULL, attempts = attempts + 1, token = ? WHERE id IN (?)
    `,
      [Buffer.from(token), rows.map(row => Number(row['id']))]
    )
    for (const row of rows) this.#freedKeys.note(row)
    const jobs = (await this.#views.withRelatives(session, rows.sort(inClaimOrder))).map(storedJob)
    return jobs.map(job => ({ ...job, attempts: job.attempts + 1 }))
  }
}
recogniseCopies(MySQLStorage, 'MySQLStorage')
