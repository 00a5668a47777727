/**
 * A pool of connections to MySQL or MariaDB. Work that had no effect is retried until its timeout, such as after a
 * deadlock or a lost connection. If the response to a commit is lost, its receipt tells whether it had one.
 *
 * A silent connection may just be slow, so it is given up only when a second one has responded. The work then begins
 * again there, with the whole timeout for each step.
 */
import { systemClock } from '../../base/clock.ts'
import { type InTime, isRetriable, retrying, silenceMsOf } from '../../client/deadlines.ts'
import { RingMQError } from '../../client/errors/error.ts'
import { sleep, startTimer } from '../../client/timers.ts'
import { connectionFailure, isCertificateProblem, messageOf } from '../storage/connection-problems.ts'
import {
  type ConnectionOptions,
  loadMySQL2,
  type MySQL2,
  MySQLConnection,
  noResponse,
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
  1062, // another program has just put a job with the same idempotency key
  ...readOnlyErrors
])
const transientErrors: ReadonlySet<number> = new Set([
  1040,
  1203,
  1226, // too many connections, in total or for this user
  1053,
  1317,
  1927,
  4031, // the server is shutting down, or is closing this connection
  2006,
  2013, // a proxy has lost its connection to the server
  ...rejectionCodes
])
/** The driver's errors for a login that cannot succeed with these settings. */
const loginErrors: ReadonlySet<unknown> = new Set([
  'HANDSHAKE_NO_SSL_SUPPORT',
  'AUTH_SWITCH_PLUGIN_ERROR',
  'PUBLIC_KEY_RETRIEVAL_NOT_ALLOWED'
])
/** The errors for a full disk and a full table. InnoDB may report the latter as an auto-increment failure. */
const fullErrors: ReadonlySet<number> = new Set([1021, 1114, 1467])
/** The errors for a table that takes no row: it is full, forbidden or gone. */
const tableErrors: ReadonlySet<number> = new Set([...fullErrors, 1142, 1146])

/** After waiting this long for a busy connection, a call tries a new one again. */
const borrowMsMax = 1000

export interface Receipt {
  /** The statements that write the receipt and commit. */
  readonly commit: string
  /** Returns the result of the last statement before the commit, or undefined if the commit will never happen. */
  readonly find: (session: Session) => Promise<Result | undefined>
}

/** See receipts.ts. */
export interface Receipts {
  /**
   * Returns undefined while the table cannot be used.
   * @param isAlone  whether the transaction has only one statement, which needs no receipt if it changes nothing
   */
  next(session: MySQLConnection, isAlone: boolean): Receipt | undefined
  /** Tries the table again, if it could not be used and its pause is over. */
  resume(session: Session): Promise<void> | undefined
  /** Pauses the receipts if this error says that one could not be written. Its commit has then not happened. */
  pauseAfter(error: Error): boolean
  removeExpired(): Promise<void>
  /** What the user must change so that receipts can be written. */
  readonly remedy: string
}

/** A commit that has been sent. */
interface Commit<T> {
  readonly session: MySQLConnection
  /** Gets the result on another connection, if the commit has happened. Undefined if there is no way to know. */
  readonly find: ((session: Session) => Promise<{ result: T } | undefined>) | undefined
}

/** Must call `onCommit` before it sends a statement that cannot be rolled back. */
type Work<T> = (session: MySQLConnection, onCommit: (find?: Commit<T>['find']) => void, isRetry: boolean) => Promise<T>

interface Retries {
  readonly retryMs?: number
  /** Whether to wait for a server that is slow, and to give up if it rejects the work. */
  readonly isDefinition?: boolean
}

/** A connection pool without a size limit. Each call takes a connection, so the caller limits concurrent calls. */
export class MySQLDatabase {
  receipts: Receipts | undefined
  onConnectionFailed: ((error: RingMQError) => void) | undefined
  readonly #options: ConnectionOptions
  readonly #busy = new Set<MySQLConnection>()
  readonly #idle: MySQLConnection[] = []
  /** The connections in a transaction. Those that are lost stay here until the next attempt ends their sessions. */
  readonly #inTransaction = new Set<MySQLConnection>()
  /** The attempts whose new connection was refused. The oldest gets the next one that becomes free, if any does. */
  readonly #borrowers: Array<(connection?: MySQLConnection) => void> = []
  /** Undefined while the database is closed. */
  #mysql2: MySQL2 | undefined

  constructor (options: ConnectionOptions) {
    this.#options = options
  }

  /** @throws RingMQError  if the database is unreachable or too old, or the login is unsafe */
  async open (): Promise<void> {
    this.#mysql2 = await loadMySQL2()
    try {
      const [row] = await this.#request(async session => {
        await checkLogin(session)
        return await session.rows('SELECT VERSION() AS version')
      }, { retryMs: 0 })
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
    while (this.#borrowers.length > 0) this.#borrowers[0]!()
  }

  /** Runs a statement that is safe to repeat. */
  async rows (sql: string, values: readonly Value[] = []): Promise<Row[]> {
    return await this.#request(async session => await session.rows(sql, values))
  }

  /** Runs a single statement that changes something. */
  async run (sql: string, values: readonly Value[] = []): Promise<Result> {
    return await this.#request(async (session, onCommit) => {
      await this.receipts?.resume(session)
      const receipt = this.receipts?.next(session, true)
      if (receipt === undefined) {
        await session.check()
        onCommit()
        return await session.run(sql, values)
      }
      onCommit(other => receipt.find(other).then(result => result && { result }))
      const results = await session.run(`START TRANSACTION; ${sql}; ${receipt.commit}`, values) as unknown as Result[]
      return results[1]!
    })
  }

  /** Runs a statement about the schema. It must be safe to repeat, and fails at once if a table is locked. */
  async runUnlessBusy (sql: string): Promise<Result> {
    return await this.#request(async session => await session.run(sql), { isDefinition: true })
  }

  /**
   * Runs `work` in a transaction. It may be retried from the beginning, so it must have no other side effects.
   * @param refresh  updates the result, if the commit has been confirmed late
   */
  async transact<T> (
    work: (session: Session, isRetry: boolean) => Promise<T>,
    refresh = async (_session: Session, result: T): Promise<T> => result
  ): Promise<T> {
    return await this.#request<T>(async (session, onCommit, isRetry) => {
      await this.receipts?.resume(session)
      await session.run('START TRANSACTION')
      this.#inTransaction.add(session)
      const { changes } = session
      const result = await work(session, isRetry)
      const hasChanges = session.changes > changes
      const receipt = hasChanges ? this.receipts?.next(session, false) : undefined
      if (hasChanges) {
        onCommit(receipt && (async other => await receipt.find(other) && { result: await refresh(other, result) }))
      }
      await session.run(receipt?.commit ?? 'COMMIT').catch(error => {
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

  async #request<T> (work: Work<T>, { retryMs = this.#options.timeoutMs, isDefinition }: Retries = {}): Promise<T> {
    /** The commit whose outcome is unknown. Nobody ends its session meanwhile, which may be waiting for replicas. */
    let commit: Commit<T> | undefined
    let isRetry = false
    const giveUpCommit = (): void => {
      if (commit !== undefined) this.#inTransaction.add(commit.session)
      commit = undefined
    }
    const workOnce = async (session: MySQLConnection): Promise<T> => {
      const found = commit && await commit.find!(session)
      if (found !== undefined) return found.result
      giveUpCommit()
      await this.#endLostSessions(session)
      return await work(session, find => {
        commit = { session, find }
        this.#inTransaction.delete(session)
        if (find === undefined) session.onSilence = undefined
      }, isRetry)
    }
    const attempt = async (inTime: InTime, given?: MySQLConnection): Promise<T> => {
      const earlier = commit
      let replacement: MySQLConnection | undefined
      const onReplaced = isRetry || isDefinition === true || retryMs === 0
        ? undefined
        : (other: MySQLConnection) => (replacement = other)
      try {
        return await this.#try(workOnce, inTime, given, onReplaced)
      } catch (error) {
        isRetry = true
        if (replacement !== undefined) return await attempt(inTime, replacement)
        // No error may claim that the work had no effect while an earlier commit is in doubt.
        if (earlier !== undefined && commit === earlier) throw failure(error, 'UNAVAILABLE')
        const cause = ((error as Error).cause ?? error) as Error
        if (commit !== undefined && tableErrors.has(errnoOf(cause)) && this.receipts?.pauseAfter(cause) === true) {
          commit = undefined
          throw failure(error, 'UNAVAILABLE')
        }
        if (rejectionCodes.has(errnoOf(error))) commit = undefined
        throw failure(error)
      }
    }
    // Do not retry on a full database: that would delay the program's later calls, which might free the space.
    const canRetry = (error: unknown): boolean =>
      (commit === undefined || commit.find !== undefined) && isRetriable(error) &&
      (error as RingMQError).code !== 'QUEUE_FULL' &&
      !(isDefinition === true && rejectionCodes.has(errnoOf((error as Error).cause ?? error)))
    try {
      return await retrying(retryMs, attempt, canRetry)
    } catch (error) {
      const isUnknown = commit !== undefined && commit.find === undefined && this.receipts !== undefined
      giveUpCommit()
      const { code, message, cause } = error as RingMQError
      if (!isUnknown || code !== 'UNAVAILABLE') throw error
      throw new RingMQError(code, `${message}; ${this.receipts!.remedy}`, { canRetry: true, cause })
    }
  }

  /**
   * Makes one attempt. After an error the connection is closed, so that the server rolls back any open transaction.
   * @param onReplaced  lets a silent connection be replaced, and gets the new one before the attempt fails
   */
  async #try<T> (
    work: (session: MySQLConnection) => Promise<T>,
    inTime: InTime,
    given: MySQLConnection | undefined,
    onReplaced: ((other: MySQLConnection) => void) | undefined
  ): Promise<T> {
    const prepared = given ?? this.#takeIdle()
    const connection = prepared ?? this.#newConnection()
    connection.onSilence = onReplaced && (ended => this.#replace(connection, ended, onReplaced).catch(() => {}))
    this.#busy.add(connection)
    try {
      const other = prepared === undefined ? await this.#prepareOrBorrow(connection, inTime) : undefined
      if (other !== undefined) return await this.#try(work, inTime, other, onReplaced)
      const result = await work(connection)
      this.#idle.push(connection)
      this.#borrowers[0]?.(this.#takeIdle())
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

  /** Returns the next free connection if this one is refused. Puts may keep that too busy for a retry to find it. */
  async #prepareOrBorrow (connection: MySQLConnection, inTime: InTime): Promise<MySQLConnection | undefined> {
    try {
      await inTime(connection.prepare())
      return undefined
    } catch (error) {
      connection.destroy(error as Error)
      const other = error instanceof RingMQError ? undefined : this.#takeIdle() ?? await this.#nextFree()
      if (other !== undefined) return other
      const [problem, { host }] = [failure(error), new URL(this.#options.url)]
      if (problem.code === 'UNAVAILABLE') this.onConnectionFailed?.(connectionFailure(host, problem))
      throw error
    }
  }

  async #nextFree (): Promise<MySQLConnection | undefined> {
    if (!this.#busy.values().some(({ isOpen }) => isOpen)) return undefined
    return await new Promise(resolve => {
      const lend = (connection?: MySQLConnection): void => {
        cancel()
        this.#borrowers.splice(this.#borrowers.indexOf(lend), 1)
        resolve(connection)
      }
      const cancel = startTimer(Math.min(borrowMsMax, silenceMsOf(this.#options.timeoutMs) / 4), () => lend())
      this.#borrowers.push(lend)
    })
  }

  /** Closes a silent connection once another one works, unless its step has ended by then. */
  async #replace (
    silent: MySQLConnection,
    ended: AbortSignal,
    onReplaced: (other: MySQLConnection) => void
  ): Promise<void> {
    const { timeoutMs } = this.#options
    await retrying(timeoutMs, async () => {
      ended.throwIfAborted()
      const other = this.#newConnection()
      const close = (): void => other.destroy(closedError())
      ended.addEventListener('abort', close)
      try {
        await other.prepare()
        await sleep(Math.max(0, await other.uploadEndMsOf(silent) - systemClock.monotonicMs()), ended)
        ended.throwIfAborted()
      } catch (error) {
        close()
        throw failure(error)
      } finally {
        ended.removeEventListener('abort', close)
      }
      onReplaced(other)
      silent.destroy(noResponse(silenceMsOf(timeoutMs)))
    })
  }

  /** If the network has dropped a connection silently, the server would keep its row locks for a minute. */
  async #endLostSessions (session: MySQLConnection): Promise<void> {
    for (const other of this.#inTransaction) {
      if (other.isOpen) continue
      await session.endSessionOf(other)
      this.#inTransaction.delete(other)
    }
  }

  #newConnection (): MySQLConnection {
    if (this.#mysql2 === undefined) throw closedError()
    return new MySQLConnection(this.#mysql2, this.#options)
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
  if (loginErrors.has(code)) return false
  return !isCertificateProblem(error) && (code !== undefined || fatal === true)
}

const codeOf = (error: unknown): RingMQError['code'] =>
  fullErrors.has(errnoOf(error)) ? 'QUEUE_FULL' : isTransient(error) ? 'UNAVAILABLE' : 'STORAGE_FAILED'

function unsafeLogin (cause?: unknown): RingMQError {
  const message = "the database: the login needs TLS or the server's public key: give MySQLStorage the option ssl, " +
    'add serverPublicKey to the URL, or add allowPublicKeyRetrieval=true to it if you trust the network'
  return new RingMQError('STORAGE_FAILED', message, { cause })
}

/** MySQL 8 remembers a login until it restarts. A program that relied on that would start now, and fail then. */
async function checkLogin (session: MySQLConnection): Promise<void> {
  if (!session.isExposed) return
  const [user = {}] = await session.rows('SHOW CREATE USER CURRENT_USER()').catch((error: unknown) => {
    if (errnoOf(error) <= 0) throw error
    return []
  })
  if (/IDENTIFIED WITH '(caching_sha2|sha256)_password' AS /.test(Object.values(user).join())) throw unsafeLogin()
}

function failure (error: unknown, code = codeOf(error)): RingMQError {
  if (error instanceof RingMQError) return error
  const canRetry = code !== 'STORAGE_FAILED'
  if ((error as { code?: string }).code === 'PUBLIC_KEY_RETRIEVAL_NOT_ALLOWED') return unsafeLogin(error)
  return new RingMQError(code, `the database: ${messageOf(error)}`, { canRetry, cause: error })
}
