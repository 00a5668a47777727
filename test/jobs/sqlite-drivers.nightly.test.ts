/** The SQLite storage follows all its rules with the applications' drivers too. */
import BetterSQLite from 'better-sqlite3'
import LibSQL from 'libsql'
import t from 'tap'
import { sqliteConformance } from './sqlite-conformance.ts'

t.test('better-sqlite3', async t => sqliteConformance(t, BetterSQLite))
t.test('libsql', async t => sqliteConformance(t, LibSQL))
