/**
 * Checkpoints for SQLite before 3.51.3, which Node.js 22.15 and libsql contain. There, a checkpoint can lose the commit
 * of another process that restarts the write-ahead log at the same moment (sqlite.org/wal.html#walresetbug). So we turn
 * the automatic checkpoints off, and hold the write lock during our own.
 */
import { statSync } from 'node:fs'
import { column, fileOf, prepare, rollBack, type SQLiteDatabase, type SQLiteDriver } from './connection.ts'

/** Half of SQLite's default, so that the application's connections seldom have a reason to make checkpoints. */
const logBytesMax = 2 * 2 ** 20

/** Returns a function to call after each commit, or undefined if SQLite's own checkpoints are safe. */
export function takeOverCheckpoints (database: SQLiteDatabase, Driver: SQLiteDriver): (() => void) | undefined {
  const version = String(column(database, 'SELECT sqlite_version()')[0])
  const path = fileOf(database)
  if (path === '' || version.localeCompare('3.51.3', 'en', { numeric: true }) >= 0) return undefined
  // With this limit, the file shrinks when the log restarts, so its size tells when a checkpoint is due.
  database.exec(`PRAGMA wal_autocheckpoint = 0; PRAGMA journal_size_limit = ${logBytesMax}`)
  const totalChanges = prepare(database, 'SELECT total_changes() AS count')
  let seenCount = 0
  return () => {
    const { count } = totalChanges.get() as { count: number }
    // A call that only reads must not take the write lock.
    if (count === seenCount) return
    seenCount = count
    try {
      if (statSync(`${path}-wal`).size <= logBytesMax) return
      database.exec('BEGIN IMMEDIATE')
      // A connection cannot make a checkpoint within its own transaction.
      const other = new Driver(path)
      try {
        other.exec('PRAGMA wal_checkpoint(PASSIVE)')
      } finally {
        other.close()
      }
    } catch {
      // The commit stands, and the next one tries again. SQLite ignores the errors of its automatic checkpoints too.
    }
    rollBack(database)
  }
}
