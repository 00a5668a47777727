/**
 * A pool of connections to MySQL or MariaDB. Work that certainly had no effect is retried for a while, such as after a
 * deadlock or when the connection was lost before the commit. If the response to a commit is lost, the outcome is
 * unknown and the caller gets an error.
 */
import { type InTime, isRetriable, retrying, silenceMsOf } from '../../client/deadlines.ts'
import { RingMQError } from '../../client/errors/error.ts'
import { isCertificateProblem, messageOf } from '../storage/connection-problems.ts'
import {
  type ConnectionOptions,
  loadMySQL2,
  type MySQL2,
  MySQLConnection,
  type Result,
  type Row,
  type Session,
  type Value
} from './connection.ts'

/** The errors of a read-only server, such as after a failover. */
const readOnlyErrors: ReadonlySet<number> = new Set([1290, 1792, 1836])
/** The errors with which the server rejects a statement that had no effect and may succeed later. */
const rejectionCodes: ReadonlySet<number> = new Set([
  1205,
  1213, // lock wait timeout, deadlock
  1062, // another program has just put a job with the same unique id
  ...readOnlyErrors
])
const transientErrors: ReadonlySet<number> = new Set([
  1040,
  1203,
  1226, // too many connections, in total or for this user
  1053,
  1927,
  4031, // the server is shutting down, or is closing this connection
  2006,
  2013, // a proxy has lost its connection to the server
  ...rejectionCodes
])
/** The errors for a full disk and a full table. InnoDB may report the latter as an auto-increment failure. */
const fullErrors: ReadonlySet<number> = new Set([1021, 1114, 1467])

type Work<T> = (session: MySQLConnection, onCommit: () => void, isRetry: boolean) => Promise<T>

/** A connection pool without a size limit. Each call takes a connection, so the caller limits concurrent calls. */
export class MySQLDatabase {
  readonly #options: ConnectionOptions
  readonly #busy = new Set<MySQLConnection>()
  readonly #idle: MySQLConnection[] = []
  /** The connections in a transaction. Those that are lost stay here until the next attempt ends their sessions. */
  readonly #inTransaction = new Set<MySQLConnection>()
  /** Undefined while the database is closed. */
  #mysql2: MySQL2 | undefined

  constructor (options: ConnectionOptions) {
    this.#options = options
  }

  /** @throws RingMQError  if the database is unreachable or too old */
  async open (): Promise<void> {
    this.#mysql2 = await loadMySQL2()
    try {
      const [row] = await this.#request(async session => await session.rows('SELECT VERSION() AS version'), 0)
      const version = String(row!['version'])
      const [major = 0, minor = 0] = version.split('.').map(Number)
      const isNew = /mariadb/i.test(version) ? major > 10 || (major === 10 && minor >= 6) : major >= 8
      if (!isNew) {
        throw new RingMQError(
          'STORAGE_FAILED',
          `the database has version ${version}, which is too old: jobs need MySQL 8 or MariaDB 10.6`
        )
      }
    } catch (error) {
      await this.close()
      throw error
    }
  }

  async close (): Promise<void> {
    this.#mysql2 = undefined
    for (const connection of this.#idle.splice(0)) connection.end()
    for (const connection of this.#busy) connection.destroy(closedError())
  }

  async rows (sql: string, values: readonly Value[] = []): Promise<Row[]> {
    return await this.#request(async session => await session.rows(sql, values))
  }

  /** Runs a single statement that changes something. */
  async run (sql: string, values: readonly Value[] = []): Promise<Result> {
    return await this.#request(async (session, onCommit) => {
      await session.check()
      onCommit()
      return await session.run(sql, values)
    })
  }

  /** Like {@link run}, without retries. */
  async runOnce (sql: string): Promise<Result> {
    return await this.#request(async session => await session.run(sql), 0)
  }

  /** Runs `work` in a transaction. It may be retried from the beginning, so it must have no other side effects. */
  async transact<T> (work: (session: Session, isRetry: boolean) => Promise<T>): Promise<T> {
    return await this.#request(async (session, onCommit, isRetry) => {
      await session.run('START TRANSACTION')
      this.#inTransaction.add(session)
      const result = await work(session, isRetry)
      onCommit()
      await session.run('COMMIT').catch(error => {
        // A proxy or replication may report an error although the commit succeeded. So unless the server's error is one
        // of `rejectionCodes`, the outcome is unknown.
        throw rejectionCodes.has(errnoOf(error)) || errnoOf(error) <= 0 ? error : failure(error, 'UNAVAILABLE')
      })
      this.#inTransaction.delete(session)
      return result
    })
  }

  /** Runs queries that all see the database at the same moment. */
  async snapshot<T> (read: (session: Session) => Promise<T>): Promise<T> {
    return await this.#request(async session => {
      await session.run('SET TRANSACTION ISOLATION LEVEL REPEATABLE READ')
      await session.run('START TRANSACTION')
      const result = await read(session)
      await session.run('ROLLBACK')
      return result
    })
  }

  /** @param work  must call `onCommit` before it sends a statement that cannot be rolled back */
  async #request<T> (work: Work<T>, retryMs = this.#options.timeoutMs): Promise<T> {
    const { timeoutMs } = this.#options
    let isUndone = true
    let isRetry = false
    // Do not retry on a full database: that would delay the program's later calls, which might free the space.
    const canRetry = (error: unknown): boolean =>
      isUndone && isRetriable(error) && (error as RingMQError).code !== 'QUEUE_FULL'
    return await retrying(retryMs, async inTime => {
      isUndone = true
      // The first attempt leaves time for another. That one gets the whole timeout, in case the work is just slow.
      const stepMs = isRetry || retryMs === 0 ? timeoutMs : silenceMsOf(timeoutMs)
      try {
        return await this.#try(stepMs, async session =>
          await work(session, () => {
            isUndone = false
            session.timeoutMs = timeoutMs
          }, isRetry), inTime)
      } catch (error) {
        isRetry = true
        isUndone ||= rejectionCodes.has(errnoOf(error))
        throw failure(error)
      }
    }, canRetry)
  }

  /** Makes one attempt. After an error the connection is closed, so that the server rolls back any open transaction. */
  async #try<T> (stepMs: number, work: (session: MySQLConnection) => Promise<T>, inTime: InTime): Promise<T> {
    if (this.#mysql2 === undefined) throw closedError()
    const idle = this.#takeIdle()
    const connection = idle ?? new MySQLConnection(this.#mysql2, this.#options)
    connection.timeoutMs = stepMs
    this.#busy.add(connection)
    try {
      if (idle === undefined) await inTime(connection.prepare())
      // If the network has dropped a connection silently, the server would keep its row locks for a minute.
      for (const other of this.#inTransaction) {
        if (other.isOpen) continue
        await connection.endSessionOf(other)
        this.#inTransaction.delete(other)
      }
      const result = await work(connection)
      this.#idle.push(connection)
      return result
    } catch (error) {
      // Close the idle connections too: they lead to the same server, which is gone, silent or no longer the primary.
      if (!connection.isOpen || readOnlyErrors.has(errnoOf(error))) {
        for (const other of this.#idle.splice(0)) other.end()
      }
      if (connection.isOpen) this.#inTransaction.delete(connection)
      connection.destroy(error as Error)
      throw error
    } finally {
      this.#busy.delete(connection)
    }
  }

  #takeIdle (): MySQLConnection | undefined {
    let connection = this.#idle.pop()
    while (connection?.isOpen === false) connection = this.#idle.pop()
    return connection
  }
}

const closedError = (): RingMQError => new RingMQError('CLOSED', 'the connections to the database were closed')

/** Server errors have a positive number, while connection errors have only a code. */
const errnoOf = (error: unknown): number => (error as { errno?: number }).errno ?? 0

function isTransient (error: unknown): boolean {
  const { code, fatal } = error as { code?: string, fatal?: boolean }
  if (errnoOf(error) > 0) return transientErrors.has(errnoOf(error))
  if (code === 'HANDSHAKE_NO_SSL_SUPPORT' || code === 'AUTH_SWITCH_PLUGIN_ERROR') return false
  return !isCertificateProblem(error) && (code !== undefined || fatal === true)
}

const codeOf = (error: unknown): RingMQError['code'] =>
  fullErrors.has(errnoOf(error)) ? 'QUEUE_FULL' : isTransient(error) ? 'UNAVAILABLE' : 'STORAGE_FAILED'

function failure (error: unknown, code = codeOf(error)): RingMQError {
  if (error instanceof RingMQError) return error
  const canRetry = code !== 'STORAGE_FAILED'
  return new RingMQError(code, `the database: ${messageOf(error)}`, { canRetry, cause: error })
}
