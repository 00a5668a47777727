/**
 * The operating system's lock on a file, which ends with its process. Node.js has no call for it, but its SQLite takes
 * one for a transaction: with fcntl on Unix, and LockFileEx on Windows. The file stays empty.
 */
import type { DatabaseSync } from 'node:sqlite'

const sqliteBusy = 5
/** SQLite takes its lock in steps. Without a short wait, two processes that start at once could both give up. */
const busyMs = 100

/** Keeps the garbage collector from closing a database, which would release its lock. */
const held = new Set<DatabaseSync>()

/** @returns the function that releases the lock, 'taken', or the reason why this file cannot be locked at all */
export function lockFile (path: string): (() => void) | 'taken' | Error {
  let database: DatabaseSync | undefined
  try {
    const opened = database = new (loadSqlite().DatabaseSync)(path)
    opened.exec(`PRAGMA busy_timeout = ${busyMs}; PRAGMA journal_mode = MEMORY; BEGIN EXCLUSIVE`)
    held.add(opened)
    return () => {
      if (held.delete(opened)) opened.close()
    }
  } catch (error) {
    database?.close()
    return (error as { errcode?: number }).errcode === sqliteBusy ? 'taken' : error as Error
  }
}

/** Older versions of Node.js warn that the module is experimental, which tells the user of a broker nothing. */
function loadSqlite (): typeof import('node:sqlite') {
  const { emitWarning } = process
  process.emitWarning = () => {}
  try {
    const sqlite = process.getBuiltinModule('node:sqlite') as typeof import('node:sqlite') | undefined
    if (sqlite === undefined) throw new Error('this Node.js runs without SQLite')
    return sqlite
  } finally {
    process.emitWarning = emitWarning
  }
}
