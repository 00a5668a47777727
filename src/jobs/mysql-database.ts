/**
 * Connections to MySQL or MariaDB. Work that certainly had no effect is done again for a while: after a deadlock, or when a connection was lost
 * before its commit. When the answer to a commit is lost, nobody knows, and the caller is told.
 */
import { type InTime, isRetriable, retrying } from '../client/deadlines.ts'
import { RingMQError } from '../client/errors/error.ts'
import { isCertificateProblem, messageOf } from './connection-problems.ts'
import {
  type ConnectionOptions,
  loadMySQL2,
  type MySQL2,
  MySQLConnection,
  type Result,
  type Row,
  type Session,
  type Value
} from './mysql-connection.ts'

/** The server takes no writes, as after a change of the primary. */
const readOnlyErrors: ReadonlySet<number> = new Set([1290, 1792, 1836])
/** The server has refused the statement, which had no effect and may succeed later. */
const rejectionCodes: ReadonlySet<number> = new Set([
  1205,
  1213, // a lock that another transaction had for too long, a deadlock
  1062, // another program has put a job with the same unique id at this moment
  ...readOnlyErrors
])
const passingErrors: ReadonlySet<number> = new Set([
  1040,
  1203,
  1226, // too many connections, in all or of this user
  1053,
  1927,
  4031, // the server stops, or ends this connection
  ...rejectionCodes
])
/** The disk, and the space that tables may take. */
const fullErrors: ReadonlySet<number> = new Set([1021, 1114])

type Work<T> = (session: Session, onCommit: () => void) => Promise<T>

/** Each call in flight has a connection of its own, so the caller limits their number. */
export class MySQLDatabase {
  readonly #options: ConnectionOptions
  readonly #busy = new Set<MySQLConnection>()
  readonly #idle: MySQLConnection[] = []
  /** Undefined while the database is closed. */
  #mysql2: MySQL2 | undefined

  constructor (options: ConnectionOptions) {
    this.#options = options
  }

  /** @throws RingMQError  it cannot be reached now, or is too old */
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
      onCommit()
      return await session.run(sql, values)
    })
  }

  /** The same with a single attempt. */
  async runOnce (sql: string): Promise<Result> {
    return await this.#request(async session => await session.run(sql), 0)
  }

  /** Commits what the work does, or does it again from the beginning: it must have no other effects. */
  async transact<T> (work: (session: Session) => Promise<T>): Promise<T> {
    return await this.#request(async (session, onCommit) => {
      await session.run('START TRANSACTION')
      const result = await work(session)
      onCommit()
      await session.run('COMMIT')
      return result
    })
  }

  /** @param work  calls `onCommit` before it sends what cannot be taken back */
  async #request<T> (work: Work<T>, retryMs = this.#options.timeoutMs): Promise<T> {
    let isUndone = true
    return await retrying(retryMs, async inTime => {
      isUndone = true
      try {
        return await this.#try(async session =>
          await work(session, () => {
            isUndone = false
          }), inTime)
      } catch (error) {
        isUndone ||= rejectionCodes.has(errnoOf(error))
        throw failure(error)
      }
    }, error => isUndone && isRetriable(error))
  }

  /** A connection is not used again after an error: the server ends whatever had begun on it. */
  async #try<T> (work: (session: Session) => Promise<T>, inTime: InTime): Promise<T> {
    if (this.#mysql2 === undefined) throw closedError()
    const idle = this.#takeIdle()
    const connection = idle ?? new MySQLConnection(this.#mysql2, this.#options)
    this.#busy.add(connection)
    try {
      if (idle === undefined) await inTime(connection.prepare())
      const result = await work(connection)
      this.#idle.push(connection)
      return result
    } catch (error) {
      // The idle connections lead to the same server, which is gone, silent, or no longer the primary.
      if (!connection.isOpen || readOnlyErrors.has(errnoOf(error))) {
        for (const other of this.#idle.splice(0)) other.end()
      }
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

/** Errors of the server have a number above 0, those of the connection a code only. */
const errnoOf = (error: unknown): number => (error as { errno?: number }).errno ?? 0

function isPassing (error: unknown): boolean {
  const { code, fatal } = error as { code?: string, fatal?: boolean }
  if (errnoOf(error) > 0) return passingErrors.has(errnoOf(error))
  if (code === 'HANDSHAKE_NO_SSL_SUPPORT' || code === 'AUTH_SWITCH_PLUGIN_ERROR') return false
  return !isCertificateProblem(error) && (code !== undefined || fatal === true)
}

function failure (error: unknown): RingMQError {
  if (error instanceof RingMQError) return error
  const code = fullErrors.has(errnoOf(error)) ? 'QUEUE_FULL' : isPassing(error) ? 'UNAVAILABLE' : 'STORAGE_FAILED'
  const canRetry = code !== 'STORAGE_FAILED'
  return new RingMQError(code, `the database: ${messageOf(error)}`, { canRetry, cause: error })
}
