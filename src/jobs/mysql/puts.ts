/** Inserts jobs into MySQL, in as few statements as their sizes and idempotency keys allow. */
import { systemClock } from '../../base/clock.ts'
import { realTimers } from '../../base/host/real-timers.ts'
import { RingMQError } from '../../client/errors/error.ts'
import { idsOf, type Session, type Value } from './connection.ts'
import type { MySQLDatabase } from './database.ts'
import { debounceKeyOf, type MySQLDebounces } from './debounces.ts'
import type { Sql } from './moves.ts'
import { type Kind, type MySQLTables, now } from './tables.ts'
import { bodyOf } from './views.ts'
import { keyHasOtherValue } from '../storage/new-job.ts'
import type { AddedJob } from '../storage/storage-control.ts'
import type { NewJob } from '../storage/storage.ts'

export interface JobRow extends NewJob {
  /** The job's role in its flow (a tree of jobs). Undefined for a job outside a flow. */
  readonly kind?: Kind
  readonly isBlocked?: boolean
}

/** A call of `put` that shares its transaction with others. */
interface Put {
  readonly jobs: readonly NewJob[]
  readonly resolve: (added: AddedJob[]) => void
  readonly reject: (error: unknown) => void
}

/** Limits the total size of the jobs in one statement. The SQL text is twice as large, because it uses hex. */
const statementBytesMax = 2 ** 20
/** The bytes that each job adds to a statement, on top of its body, topic and trace context. */
const rowBytes = 300
/**
 * Larger bodies are stored in two parts, because MariaDB's default packet limit cannot hold 16 MiB plus a statement.
 */
export const bodyPartBytesMax = 8 * 2 ** 20
/** Every server accepts a packet with a body of this size. */
const smallBodyBytesMax = 64 * 2 ** 10
/** The bytes that the packet of a large body needs in addition to the body. */
const packetOverheadBytes = 2048
/** How many idempotency keys one query looks for among the results. */
const checkedKeysMax = 100

export class MySQLPuts {
  readonly #database: MySQLDatabase
  readonly #tables: MySQLTables
  readonly #debounces: MySQLDebounces
  readonly #puts: Put[] = []

  constructor (database: MySQLDatabase, tables: MySQLTables, debounces: MySQLDebounces) {
    this.#database = database
    this.#tables = tables
    this.#debounces = debounces
  }

  /** Stores jobs. Calls that start in the same microtask share a transaction. */
  async put (jobs: readonly NewJob[]): Promise<AddedJob[]> {
    return await new Promise((resolve, reject) => {
      if (this.#puts.push({ jobs, resolve, reject }) === 1) {
        realTimers.queueMicrotask(() => this.#putAll(this.#puts.splice(0)))
      }
    })
  }

  /**
   * Inserts jobs within a transaction.
   * @param areNew  whether the caller found their idempotency keys unused. A later conflict restarts the transaction.
   */
  async insert (session: Session, jobs: readonly JobRow[], areNew = false): Promise<number[]> {
    return (await this.#add(session, jobs, areNew)).map(({ id }) => id)
  }

  /** Finds a job by idempotency key. The results table is read last, in case the job finishes between the reads. */
  async findId (topic: string, uniqueId: string): Promise<number | undefined> {
    const key = [Buffer.from(topic), Buffer.from(uniqueId)]
    const [job] = idsOf(
      await this.#database.rows(`SELECT id FROM ${this.#tables.jobs} WHERE topic = ? AND unique_id = ?`, key)
    )
    return job ?? idsOf(await this.#database.rows(this.#resultQuery(1), key))[0]
  }

  async #add (session: Session, jobs: readonly JobRow[], areNew: boolean): Promise<AddedJob[]> {
    // The auto-increment ids of one INSERT are `step` apart, which is more than 1 if several servers accept writes.
    const [row] = await session.rows('SELECT @@auto_increment_increment AS step, @@max_allowed_packet AS packet')
    const packetBytesMax = Number(row!['packet'])
    checkBodies(jobs, packetBytesMax)
    const bytesMax = Math.min(statementBytesMax, packetBytesMax / 4)
    const added: AddedJob[] = []
    for (const group of statementsOf(jobs, bytesMax)) {
      const { body } = group[0]!
      const known = areNew ? undefined : await this.findUnique(session, group[0]!)
      if (known !== undefined) {
        added.push({ id: known, isNew: false })
        continue
      }
      const { insertId } = await (body.length > bytesMax
        ? session.runLarge(...this.#insertion(group))
        : session.run(...this.#insertion(group)))
      if (body.length > bodyPartBytesMax) {
        await session.runLarge(`UPDATE ${this.#tables.jobs} SET body_rest = ? WHERE id = ?`, [
          body.subarray(bodyPartBytesMax),
          insertId
        ])
      }
      for (const index of group.keys()) added.push({ id: insertId + index * Number(row!['step']), isNew: true })
    }
    await this.#checkNoResults(session, jobs.filter((job, index) => isUnique(job) && added[index]!.isNew))
    return added
  }

  /** Returns the id of the job or result that has this job's key. @throws RingMQError  IDEMPOTENCY_KEY_USED */
  async findUnique (session: Session, job: NewJob): Promise<number | undefined> {
    if (job.uniqueId === undefined) return undefined
    const [{ jobs }, key] = [this.#tables, [Buffer.from(job.topic), Buffer.from(job.uniqueId)]]
    const query = `SELECT id FROM ${jobs} WHERE topic = ? AND unique_id = ? FOR UPDATE`
    const [id] = idsOf(await session.rows(`(${query}) UNION ALL (${this.#resultQuery(1)})`, [...key, ...key]))
    if (id === undefined || job.mustMatch !== true) return id
    const [row] = await session.rows(`SELECT body, body_rest FROM ${jobs} WHERE id = ?`, [id])
    if (row !== undefined && !bodyOf(row).equals(job.body)) throw keyHasOtherValue(job)
    return id
  }

  /**
   * Restarts the transaction if a finished job has the idempotency key of a new one. A job can finish and move to the
   * results table between the duplicate check and the insert, and the unique index then misses the duplicate. From the
   * insert on, the new job itself keeps duplicates out.
   */
  async #checkNoResults (session: Session, jobs: readonly JobRow[]): Promise<void> {
    for (let start = 0; start < jobs.length; start += checkedKeysMax) {
      const checked = jobs.slice(start, start + checkedKeysMax)
      const keys = checked.flatMap(({ topic, uniqueId }) => [Buffer.from(topic), Buffer.from(uniqueId!)])
      if ((await session.rows(this.#resultQuery(checked.length), keys)).length === 0) continue
      throw new RingMQError('UNAVAILABLE', 'a job with the same uniqueId has just finished', { canRetry: true })
    }
  }

  /** Returns a query for kept results. It takes a topic and an idempotency key `count` times. */
  #resultQuery (count: number): string {
    const keys = new Array<string>(count).fill('topic = ? AND unique_id = ?').join(' OR ')
    return `SELECT id FROM ${this.#tables.results} FORCE INDEX (by_unique_id)
      WHERE (${keys}) AND kept_until_ms > ${now}`
  }

  /** Stores `put` calls in one transaction. On a permanent error, retries each half to isolate the faulty call. */
  async #putAll (puts: readonly Put[]): Promise<void> {
    try {
      const added = await this.#store(puts.flatMap(({ jobs }) => jobs))
      let given = 0
      for (const { jobs, resolve } of puts) resolve(added.slice(given, given += jobs.length))
    } catch (error) {
      if (puts.length > 1 && ['STORAGE_FAILED', 'IDEMPOTENCY_KEY_USED'].includes((error as RingMQError).code)) {
        await this.#putAll(puts.slice(0, puts.length >> 1))
        await this.#putAll(puts.slice(puts.length >> 1))
      } else {
        for (const { reject } of puts) reject(error)
      }
    }
  }

  async #store (jobs: readonly NewJob[]): Promise<AddedJob[]> {
    const keys = jobs.map(debounceKeyOf)
    const locked = keys.filter(key => key !== undefined)
    if (jobs.length === 1 && locked.length === 0 && !isUnique(jobs[0]!) && jobs[0]!.body.length <= smallBodyBytesMax) {
      return [{ id: (await this.#database.run(...this.#insertion(jobs))).insertId, isNew: true }]
    }
    const startMs = systemClock.monotonicMs()
    return await this.#database.transact(async (session, isRetry) => {
      await this.#debounces.lock(session, locked)
      const added = await this.#add(session, jobs, false)
      await this.#debounces.settle(session, locked, {
        jobs: keys.flatMap((key, index) => key === undefined ? [] : [{ key, id: added[index]!.id }]),
        startMs: isRetry ? startMs : undefined
      })
      return added
    })
  }

  /** Builds the INSERT. It names optional columns only if the jobs need them, which keeps the statement short. */
  #insertion (jobs: readonly JobRow[]): Sql {
    const optional = optionalColumns.filter(([, valueOf]) => jobs.some(job => valueOf(job) !== undefined))
    const values: Value[] = []
    const rows = jobs.map(job => {
      const { topic, body, priority, delayMs, ttrMs, debounceId, isBlocked = debounceId !== undefined } = job
      const state = isBlocked ? 'blocked' : delayMs > 0 ? 'delayed' : 'ready'
      const key = state === 'ready' ? priority : delayMs
      values.push(Buffer.from(topic), key, priority, ttrMs, delayMs, body.subarray(0, bodyPartBytesMax))
      for (const [, valueOf] of optional) values.push(valueOf(job) ?? null)
      return `(?, '${state}', ${state === 'ready' ? '?' : `${now} + ?`}, ?, ?, ?, ?${', ?'.repeat(optional.length)})`
    })
    const columns = ['topic, state, sort_key, priority, ttr_ms, wait_ms, body', ...optional.map(([name]) => name)]
    return [`INSERT INTO ${this.#tables.jobs} (${columns.join()}) VALUES ${rows.join()}`, values]
  }
}

const bytesOf = (text: string | undefined): Buffer | undefined => text === undefined ? undefined : Buffer.from(text)

const optionalColumns = Object.entries<(job: JobRow) => Value | undefined>({
  unique_id: job => bytesOf(job.uniqueId),
  kind: job => bytesOf(kindOf(job)),
  keep_ms: job => kindOf(job) && (job.keepMs ?? 0),
  keep_failed_ms: job => job.keepFailedMs,
  debounce_key: debounceKeyOf,
  trace: job => bytesOf(job.trace)
})

const isUnique = ({ uniqueId }: NewJob): boolean => uniqueId !== undefined

const kindOf = ({ kind, keepMs, debounceId }: JobRow): Kind | undefined =>
  kind ?? ((keepMs ?? debounceId) === undefined ? undefined : 'kept')

/** Rejects bodies above MySQL's packet limit. Sending one would drop the connection, which looks like an outage. */
export function checkBodies (jobs: ReadonlyArray<Pick<NewJob, 'body'>>, packetBytesMax: number): void {
  const job = jobs.find(({ body }) => Math.min(body.length, bodyPartBytesMax) + packetOverheadBytes > packetBytesMax)
  if (job === undefined) return
  const limit = `the database's max_allowed_packet of ${packetBytesMax}`
  throw new RingMQError('STORAGE_FAILED', `a job of ${job.body.length} bytes is too large for ${limit}`)
}

/** Groups jobs into statements. A job with a large body or an idempotency key gets a statement of its own. */
function statementsOf (jobs: readonly JobRow[], bytesMax: number): JobRow[][] {
  const groups: JobRow[][] = []
  let bytes = Infinity
  for (const job of jobs) {
    const jobBytes = isUnique(job)
      ? Infinity
      : rowBytes + Buffer.byteLength(job.topic + (job.trace ?? '')) + job.body.length
    bytes += jobBytes
    if (bytes > bytesMax) {
      groups.push([])
      bytes = jobBytes
    }
    groups.at(-1)!.push(job)
  }
  return groups
}
