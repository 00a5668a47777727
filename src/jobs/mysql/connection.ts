/**
 * One connection to MySQL or MariaDB, on which every step has a deadline. The timeouts of mysql2 do not cover the
 * handshake, and fire after a blocked event loop although the response has arrived.
 */
import { isLoopback } from '../../base/address.ts'
import { systemClock } from '../../base/clock.ts'
import { realTimers } from '../../base/host/real-timers.ts'
import { cryptoRandom, uuidHex } from '../../base/prng.ts'
import { silenceMsOf, startDeadline } from '../../client/deadlines.ts'
import { RingMQError } from '../../client/errors/error.ts'
import { uploadMsOf } from '../storage/slow-uploads.ts'

/** Text is passed as bytes, so that no character set or SQL mode of the server can change it. */
export type Value = number | Buffer | null | readonly Value[]
export type Row = Readonly<Record<string, unknown>>
export interface Result {
  /** The first id that the statement generated. */
  readonly insertId: number
  /** Includes matched rows that already had the new values. */
  readonly affectedRows: number
}

export const idsOf = (rows: readonly Row[]): number[] => rows.map(row => Number(row['id']))

export interface Session {
  rows(sql: string, values?: readonly Value[]): Promise<Row[]>
  run(sql: string, values?: readonly Value[]): Promise<Result>
  /** Like `run`, for values of many megabytes. They are sent in binary, not as text of twice the size. */
  runLarge(sql: string, values: readonly Value[]): Promise<Result>
}

export interface ConnectionOptions {
  readonly url: string
  readonly ssl: object | undefined
  /** How long the server may take for one response. */
  readonly timeoutMs: number
}

type Done = (error: Error | null, result?: unknown) => void

/**
 * The part of mysql2 that this module uses. Users install mysql2 themselves, so other storages must not need its types.
 */
interface Driver {
  readonly config: {
    readonly host: string
    readonly ssl: unknown
    socketPath?: string
    allowPublicKeyRetrieval?: boolean
  }
  readonly stream: { readonly bytesRead: number, readonly bytesWritten: number, destroy(): void, unref(): void }
  on(event: 'error', listener: (error: Error) => void): void
  connect(done: Done): void
  query(sql: string, values: readonly Value[], done: Done): void
  execute(sql: string, values: readonly Value[], done: Done): void
  end(done: Done): void
  destroy(): void
}
export interface MySQL2 {
  createConnection(options: object): Driver
}

/**
 * With READ COMMITTED, statements lock only the rows that they find, not the gaps between rows. `wait_timeout` closes a
 * silent connection. Without it, a program that hangs while reserving jobs would keep them locked for hours.
 * `lock_wait_timeout` is short because waiting for a table lock blocks all later statements. Timeouts are in seconds.
 */
const settings = [
  'SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED',
  'SET SESSION autocommit = 1, innodb_lock_wait_timeout = 2, lock_wait_timeout = 1, wait_timeout = 60'
]
/**
 * The client closes an idle connection before the server does, so that no call uses a connection that is just closing.
 */
const idleMsMax = 30_000
/** A connection that has just responded needs no check, so a busy program pays for none. */
const trustMs = 100
/** How often a step looks for a part of its response before the connection counts as silent. */
const looksPerSilence = 16

export class MySQLConnection implements Session {
  /** Is called if a step is silent for its share of the timeout. `ended` is aborted when the silence ends. */
  onSilence: ((ended: AbortSignal) => void) | undefined
  /** Counts the statements that may have changed something. */
  changes = 0
  /**
   * The session holds a lock with this name, by which others can find it. Its id would not do, because after a restart
   * or failover that may belong to another program's session.
   */
  readonly name = `ringmq-${uuidHex(cryptoRandom)}`
  /** Whether the password has no safe way to MySQL 8, and the program has not said what to do about that. */
  readonly isExposed: boolean
  readonly #driver: Driver
  readonly #timeoutMs: number
  #roundTripMs = 0
  /** When the latest step began, and how many bytes had been sent before it. */
  #began = { ms: 0, bytes: 0 }
  #usedAtMs = 0
  #problem: Error | undefined
  #failStep: (error: Error) => void = () => {}
  #idleTimer: NodeJS.Timeout | undefined

  /** Must be followed by {@link prepare}. */
  constructor (mysql2: MySQL2, { url, ssl, timeoutMs }: ConnectionOptions) {
    this.#timeoutMs = timeoutMs
    const tls = ssl === undefined ? {} : { ssl }
    const options = { uri: url, connectTimeout: 0, flags: ['FOUND_ROWS'], multipleStatements: true }
    this.#driver = mysql2.createConnection({ ...options, ...tls })
    // Without TLS, MySQL 8 needs the password encrypted with its public key, at a user's first login after a restart.
    // A forged key would reveal the password, so by default only a local server is asked for it. The setting is made
    // afterwards, because older drivers print a warning for an option that they do not know.
    const [{ config }, { searchParams }] = [this.#driver, new URL(url)]
    const hasChosen = searchParams.has('allowPublicKeyRetrieval') || searchParams.has('serverPublicKey')
    const isLocal = isLoopback(config.host.replace(/^\[|\]$/g, ''))
    if (isLocal && !hasChosen) config.allowPublicKeyRetrieval = true
    this.isExposed = !isLocal && !hasChosen && !config.ssl && !config.socketPath
    this.#driver.on('error', error => this.destroy(error))
  }

  get isOpen (): boolean {
    return this.#problem === undefined
  }

  async prepare (): Promise<void> {
    await this.#step(done => this.#driver.connect(done))
    for (const sql of settings) await this.run(sql)
    this.#roundTripMs = this.#usedAtMs - this.#began.ms
    await this.#runIfAble(`DO GET_LOCK('${this.name}', 0)`)
  }

  /** Measures the link, and returns when the request of the silent connection should have reached the server. */
  async uploadEndMsOf (silent: MySQLConnection): Promise<number> {
    const { ms, bytes } = silent.#began
    const sent = silent.#driver.stream.bytesWritten - bytes
    return ms + await uploadMsOf(sent, silent.#roundTripMs, sample => this.rows(`DO '${sample}'`))
  }

  /** Makes the server end the session of a lost connection, and so free its locks. That needs no special right. */
  async endSessionOf (lost: MySQLConnection): Promise<void> {
    await this.#runIfAble(`KILL IS_USED_LOCK('${lost.name}')`)
  }

  /** Ignores the server's refusal: a session may have ended already, and some clusters have no named locks. */
  async #runIfAble (sql: string): Promise<void> {
    await this.run(sql).catch((error: { errno?: number }) => {
      if ((error.errno ?? 0) <= 0) throw error
    })
  }

  /** Finds out whether a gateway has forgotten the connection, before a statement that cannot be repeated is lost. */
  async check (): Promise<void> {
    if (systemClock.monotonicMs() - this.#usedAtMs > trustMs) await this.run('DO 0')
  }

  async rows (sql: string, values: readonly Value[] = []): Promise<Row[]> {
    return await this.#step(done => this.#driver.query(sql, values, done)) as Row[]
  }

  async run (sql: string, values: readonly Value[] = []): Promise<Result> {
    this.changes++
    return await this.#step(done => this.#driver.query(sql, values, done)) as Result
  }

  async runLarge (sql: string, values: readonly Value[]): Promise<Result> {
    this.changes++
    return await this.#step(done => this.#driver.execute(sql, values, done)) as Result
  }

  /** Closes an idle connection gracefully. The socket is unref'd, so a hung server cannot keep this process alive. */
  end (): void {
    if (!this.isOpen) return
    this.#problem = new RingMQError('CLOSED', 'the connection to the database was closed')
    this.#driver.end(() => this.#driver.stream.destroy())
    this.#driver.stream.unref()
  }

  /** Closes the socket at once, and fails the step in flight. The server rolls back what was not committed. */
  destroy (problem: Error): void {
    this.#problem ??= problem
    this.#driver.destroy()
    this.#driver.stream.destroy()
    this.#failStep(problem)
  }

  async #step (begin: (done: Done) => void): Promise<unknown> {
    if (this.#problem !== undefined) throw this.#problem
    const { promise, resolve, reject } = Promise.withResolvers()
    this.#failStep = reject
    realTimers.clearTimeout(this.#idleTimer)
    const cancel = this.#watch()
    try {
      begin((error, result) => error ? reject(error) : resolve(result))
      return await promise
    } finally {
      cancel()
      this.#usedAtMs = systemClock.monotonicMs()
      if (this.isOpen) this.#idleTimer = realTimers.setTimeout(() => this.end(), idleMsMax).unref()
    }
  }

  /** Reports the silence of a step that begins now, and ends it at its deadline. @returns what stops watching */
  #watch (): () => void {
    const [startMs, silenceMs] = [systemClock.monotonicMs(), silenceMsOf(this.#timeoutMs)]
    const deadlineMs = startMs + this.#timeoutMs
    this.#began = { ms: startMs, bytes: this.#driver.stream.bytesWritten }
    let [heardMs, heardBytes] = [startMs, this.#driver.stream.bytesRead]
    let silence: AbortController | undefined
    const look = (): void => {
      const [nowMs, { bytesRead }] = [systemClock.monotonicMs(), this.#driver.stream]
      if (nowMs >= deadlineMs) return this.destroy(noResponse(this.#timeoutMs))
      if (bytesRead !== heardBytes) {
        ;[heardMs, heardBytes] = [nowMs, bytesRead]
        silence?.abort()
        silence = undefined
      }
      if (silence === undefined && nowMs >= heardMs + silenceMs) {
        silence = new AbortController()
        this.onSilence?.(silence.signal)
      }
      const silentAtMs = silence === undefined ? heardMs + silenceMs : Infinity
      cancel = startDeadline(Math.min(nowMs + silenceMs / looksPerSilence, silentAtMs, deadlineMs), look)
    }
    let cancel = startDeadline(startMs + silenceMs / looksPerSilence, look)
    return () => {
      cancel()
      silence?.abort()
    }
  }
}

export const noResponse = (ms: number): RingMQError =>
  new RingMQError('UNAVAILABLE', `the database: no response within ${ms} ms`, { canRetry: true })

export async function loadMySQL2 (): Promise<MySQL2> {
  try {
    // `webpackIgnore` keeps mysql2 out of a program's bundle, so that the installed package is loaded at run time.
    return await import(/* webpackIgnore: true */ 'mysql2' as string) as MySQL2
  } catch (error) {
    throw new RingMQError('STORAGE_FAILED', 'MySQLStorage needs the package mysql2: npm install mysql2', {
      cause: error
    })
  }
}
