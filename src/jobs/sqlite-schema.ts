/**
 * The tables of jobs in a SQLite file, which may also hold the program's own data.
 *
 * The table `ringmq_schema` records their version. Versions up to 0.1 of this library used `PRAGMA user_version` for
 * that, which belongs to the program. It stays as it is, so that those versions can still share a file that they made.
 */
import { RingMQError } from '../client/errors/error.ts'

/** The names of the tables in one file. */
export interface Tables {
  readonly jobs: string
  readonly bodies: string
}

/** The part of `DatabaseSync` that this module uses. */
interface Database {
  exec(sql: string): void
  prepare(sql: string): { all(...values: string[]): Array<Record<string, unknown>> }
}

/** The schema version. It is incremented only for changes that break older versions, which ignore added columns. */
const version = 1
const plainNames = ['jobs', 'bodies', 'jobs_in_order', 'jobs_by_deadline', 'jobs_by_unique_id']

/**
 * Creates the tables or brings them up to date. The caller holds a write transaction.
 *
 * @throws RingMQError  STORAGE_FAILED: a newer version has written them
 */
export function prepareTables (database: Database, path: string): Tables {
  const columnsOf = (table: string): unknown[] =>
    database.prepare('SELECT name FROM pragma_table_info(?)').all(table).map(row => row['name'])
  if (columnsOf('ringmq_schema').length === 0) {
    const hasOurTables = ['rank', 'ttr_ms', 'wait_ms', 'token'].every(name => columnsOf('jobs').includes(name))
    const names = database.prepare('SELECT lower(name) AS name FROM sqlite_schema').all().map(row => row['name'])
    // The program may have a table `jobs` of its own.
    const prefix = !hasOurTables && plainNames.some(name => names.includes(name)) ? 'ringmq_' : ''
    if (!hasOurTables) database.exec(creation(tablesOf(prefix)))
    database.exec(`
      CREATE TABLE ringmq_schema (version INTEGER NOT NULL, prefix TEXT NOT NULL) STRICT;
      INSERT INTO ringmq_schema VALUES (${version}, '${prefix}');
    `)
  }
  const [found] = database.prepare('SELECT * FROM ringmq_schema').all()
  if (Number(found?.['version']) > version) {
    throw new RingMQError('STORAGE_FAILED', `${path} was written by a newer version of this library`)
  }
  const tables = tablesOf(found?.['prefix'] === 'ringmq_' ? 'ringmq_' : '')
  const columns = columnsOf(tables.jobs)
  for (const [column, sql] of Object.entries(additions(tables))) if (!columns.includes(column)) database.exec(sql)
  return tables
}

const tablesOf = (prefix: string): Tables => ({ jobs: `${prefix}jobs`, bodies: `${prefix}bodies` })

const creation = ({ jobs, bodies }: Tables): string => `
  CREATE TABLE ${jobs} (
    id INTEGER PRIMARY KEY AUTOINCREMENT,
    topic TEXT NOT NULL,
    state TEXT NOT NULL,
    rank INTEGER NOT NULL,
    priority INTEGER NOT NULL,
    attempts INTEGER NOT NULL DEFAULT 0,
    ttr_ms INTEGER NOT NULL,
    wait_ms INTEGER NOT NULL, -- how long the present delay or reservation is in all
    token TEXT
  ) STRICT;
  CREATE INDEX ${jobs}_in_order ON ${jobs} (topic, state, rank, id);
  CREATE INDEX ${jobs}_by_deadline ON ${jobs} (rank) WHERE state IN ('delayed', 'reserved');
  CREATE TABLE ${bodies} (id INTEGER PRIMARY KEY, body BLOB NOT NULL) STRICT;
`

/** The columns that files of older versions lack. */
const additions = ({ jobs }: Tables): Record<string, string> => ({
  unique_id: `
    ALTER TABLE ${jobs} ADD COLUMN unique_id TEXT;
    CREATE UNIQUE INDEX ${jobs}_by_unique_id ON ${jobs} (topic, unique_id) WHERE unique_id IS NOT NULL;
  `,
  crashes: `ALTER TABLE ${jobs} ADD COLUMN crashes INTEGER NOT NULL DEFAULT 0`
})
