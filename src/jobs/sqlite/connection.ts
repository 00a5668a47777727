/** A connection of any synchronous SQLite driver: node:sqlite, better-sqlite3 or libsql. It hides their differences. */
import { isError, isUint8Array } from '../../base/host/realms.ts'
import { RingMQError } from '../../client/errors/error.ts'

/** The class of a driver's connections: `DatabaseSync` of node:sqlite, or `Database` of better-sqlite3 or libsql. */
export type SQLiteDriver = new(path: string) => SQLiteDatabase

/** The part of a driver's connection that `SQLiteStorage` uses. */
export interface SQLiteDatabase {
  /** Runs statements that return nothing. */
  exec(sql: string): unknown
  /** Compiles a statement. */
  prepare(sql: string): unknown
  /** Closes the connection. */
  close(): unknown
}

export type SQLValue = string | number | Uint8Array | null

export interface Statement {
  get(...values: SQLValue[]): unknown
  all(...values: SQLValue[]): unknown[]
  run(...values: SQLValue[]): { readonly changes: number | bigint, readonly lastInsertRowid: number | bigint }
  safeIntegers?(isOn: boolean): unknown
  setReadBigInts?(isOn: boolean): unknown
  setReturnArrays?(isOn: boolean): unknown
}

/** An empty view of a one-byte buffer. Node 22 binds an empty array as NULL unless it has memory behind it. */
const emptyBlob = new Uint8Array(1).subarray(0, 0)
export const bindable = (value: SQLValue): SQLValue => isUint8Array(value) && value.length === 0 ? emptyBlob : value

/** Prepares a statement that returns objects and numbers, whatever the application has chosen for its connection. */
export function prepare (database: SQLiteDatabase, sql: string): Statement {
  const statement = database.prepare(sql) as Statement
  statement.safeIntegers?.(false)
  statement.setReadBigInts?.(false)
  statement.setReturnArrays?.(false)
  return statement
}

/** Returns the first column of each row. */
export const column = (database: SQLiteDatabase, sql: string, ...values: SQLValue[]): unknown[] =>
  prepare(database, sql).all(...values).map(row => Object.values(row as object)[0])

/** Returns the real path of a connection's file, or the empty text for a database in memory. */
export const fileOf = (database: SQLiteDatabase): string =>
  String(column(database, "SELECT file FROM pragma_database_list WHERE name = 'main'")[0])

const codes = { SQLITE_ERROR: 1, SQLITE_BUSY: 5, SQLITE_FULL: 13, SQLITE_TOOBIG: 18, SQLITE_CONSTRAINT: 19 }

/** Whether an error has one of these primary result codes. An extended code adds upper bits, or a suffix. */
export function hasCode (error: unknown, ...names: ReadonlyArray<keyof typeof codes>): boolean {
  const { errcode, rawCode = errcode, code } = error as { errcode?: number, rawCode?: number, code?: unknown }
  return names.some(name => rawCode === undefined ? String(code).startsWith(name) : (rawCode & 0xff) === codes[name])
}

/** Runs a statement that rolls back. After some errors, such as a full disk, SQLite has already done that by itself. */
export function rollBack (database: SQLiteDatabase, sql = 'ROLLBACK'): void {
  try {
    database.exec(sql)
  } catch (error) {
    if (!hasCode(error, 'SQLITE_ERROR')) throw error
  }
}

/** Tries to begin a transaction, because Node 22.15 has no other way to tell. */
export function isInTransaction (database: SQLiteDatabase): boolean {
  try {
    database.exec('BEGIN; ROLLBACK')
    return false
  } catch (error) {
    if (!hasCode(error, 'SQLITE_ERROR')) throw error
    return true
  }
}

/** @param ifBusy  the remedy if another connection was writing */
export function failure (error: unknown, path: string, ifBusy: string): RingMQError {
  if (error instanceof RingMQError) return error
  const message = `${path}: ${isError(error) ? error.message : String(error)}`
  const options = { canRetry: hasCode(error, 'SQLITE_BUSY', 'SQLITE_FULL'), cause: error }
  if (hasCode(error, 'SQLITE_BUSY')) return new RingMQError('UNAVAILABLE', `${message}; ${ifBusy}`, options)
  return new RingMQError(options.canRetry ? 'QUEUE_FULL' : 'STORAGE_FAILED', message, options)
}
