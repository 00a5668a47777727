/**
 * The tables of jobs in a SQLite file, which may also hold the program's own data.
 *
 * The table `ringmq_schema` records their version, because `PRAGMA user_version` belongs to the program. A new file is
 * created at version 1, and takes the same steps to the newest version as an old one.
 */
import { RingMQError } from '../../client/errors/error.ts'
import { column, type SQLiteDatabase } from './connection.ts'

export interface Tables {
  readonly jobs: string
  readonly bodies: string
  /** The index of the jobs by topic, state and rank. */
  readonly inOrder: string
}

/** Raise the schema version only for changes that the last release cannot work with, unlike a further column. */
const newestVersion = 3
const featuresJobs = 'ringmq_jobs_2'
const plainNames = ['jobs', 'bodies', 'jobs_in_order', 'jobs_by_deadline', 'jobs_by_unique_id']

/**
 * Creates the tables or brings them up to date. The caller has begun a transaction.
 *
 * @throws RingMQError  STORAGE_FAILED: a newer version has written them
 */
export function prepareTables (database: SQLiteDatabase, path: string): Tables {
  if (columnsOf(database, 'ringmq_schema').length === 0) {
    const hasOurTables = hasPlainNames(database)
    const names = column(database, 'SELECT lower(name) FROM sqlite_schema')
    // Prefix the table names if the application already uses one of them, such as `jobs`, for its own data.
    const prefix = !hasOurTables && plainNames.some(name => names.includes(name)) ? 'ringmq_' : ''
    if (!hasOurTables) database.exec(creation(tablesOf(prefix)))
    database.exec(`
      CREATE TABLE ringmq_schema (version INTEGER NOT NULL, prefix TEXT NOT NULL) STRICT;
      INSERT INTO ringmq_schema VALUES (1, '${prefix}');
    `)
  }
  const version = Number(column(database, 'SELECT version FROM ringmq_schema')[0])
  checkVersion(version, path)
  const first = tablesOf(column(database, 'SELECT prefix FROM ringmq_schema')[0] === 'ringmq_' ? 'ringmq_' : '')
  const newest = { ...first, jobs: featuresJobs }
  const present = version < 2 ? first : newest
  const columns = columnsOf(database, present.jobs)
  for (const [name, sql] of Object.entries(additions(present))) if (!columns.includes(name)) database.exec(sql)
  if (version < 2) addFeatures(database, first)
  if (version < 3) addKeyLimits(database)
  database.exec(laterIndexes)
  return newest
}

/** @throws RingMQError  STORAGE_FAILED: a newer version has written the tables */
export function checkVersion (version: number, path: string): void {
  if (version > newestVersion) {
    throw new RingMQError('STORAGE_FAILED', `${path} was written by a newer version of this library`)
  }
}

/** @throws RingMQError  INVALID_ARGUMENT: the file has a table that is not ours */
export function checkUnshared (database: SQLiteDatabase, path: string): void {
  const sql = `
    SELECT name FROM sqlite_schema WHERE type = 'table' AND name NOT GLOB 'sqlite_*' AND name NOT GLOB 'ringmq_*'`
  const table = column(database, sql).find(name => !plainNames.includes(name as string) || !hasPlainNames(database))
  if (table === undefined) return
  throw new RingMQError(
    'INVALID_ARGUMENT',
    `${path} has the application's table ${table}, and two copies of SQLite in one process lose each other's data: ` +
      'give SQLiteStorage the class with which the application opens the file as the option driver, such as Database ' +
      'of better-sqlite3 or DatabaseSync of node:sqlite, or keep the jobs in a file of their own'
  )
}

const columnsOf = (database: SQLiteDatabase, table: string): unknown[] =>
  column(database, 'SELECT name FROM pragma_table_info(?)', table)

/** Whether `jobs` and `bodies` are ours. */
const hasPlainNames = (database: SQLiteDatabase): boolean =>
  ['rank', 'ttr_ms', 'wait_ms', 'token'].every(name => columnsOf(database, 'jobs').includes(name))

const tablesOf = (prefix: string): Tables => ({
  jobs: `${prefix}jobs`,
  bodies: `${prefix}bodies`,
  inOrder: `${prefix}jobs_in_order`
})

const creation = ({ jobs, bodies, inOrder }: Tables): string => `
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
  CREATE INDEX ${inOrder} ON ${jobs} (topic, state, rank, id);
  CREATE INDEX ${jobs}_by_deadline ON ${jobs} (rank) WHERE state IN ('delayed', 'reserved');
  CREATE TABLE ${bodies} (id INTEGER PRIMARY KEY, body BLOB NOT NULL) STRICT;
`

/** The columns that were added without a new version, so that a file of any version may lack them. */
const additions = ({ jobs }: Tables): Record<string, string> => ({
  unique_id: `
    ALTER TABLE ${jobs} ADD COLUMN unique_id TEXT;
    CREATE UNIQUE INDEX ${jobs}_by_unique_id ON ${jobs} (topic, unique_id) WHERE unique_id IS NOT NULL;
  `,
  crashes: `ALTER TABLE ${jobs} ADD COLUMN crashes INTEGER NOT NULL DEFAULT 0`,
  postponements: `ALTER TABLE ${jobs} ADD COLUMN postponements INTEGER`,
  last_error: `ALTER TABLE ${jobs} ADD COLUMN last_error TEXT`,
  progress: `ALTER TABLE ${jobs} ADD COLUMN progress BLOB`,
  turn: `ALTER TABLE ${jobs} ADD COLUMN turn INTEGER`,
  debounce_id: `
    ALTER TABLE ${jobs} ADD COLUMN debounce_id TEXT;
    ALTER TABLE ${jobs} ADD COLUMN keep_failed_ms INTEGER;
    ALTER TABLE ${jobs} ADD COLUMN trace TEXT;
    ALTER TABLE ${jobs} ADD COLUMN stack TEXT;
    CREATE INDEX ringmq_jobs_debounced ON ${jobs} (state, topic, debounce_id) WHERE debounce_id IS NOT NULL;
    CREATE INDEX ringmq_jobs_with_stack ON ${jobs} (id) WHERE stack IS NOT NULL;
    -- For such a job, wait_ms is the time when it is cancelled, or 0 until a sweep sets that.
    CREATE INDEX ringmq_jobs_buried_until ON ${jobs} (wait_ms) WHERE state = 'buried' AND keep_failed_ms IS NOT NULL;
    CREATE TABLE ringmq_paused (topic TEXT PRIMARY KEY) STRICT;
    -- A rate is strict while ringmq_limits has the same limits.
    CREATE TABLE ringmq_windows (topic TEXT PRIMARY KEY, limits TEXT NOT NULL, starts TEXT NOT NULL) STRICT;
  `,
  hold_lead_ms: `
    -- How long before its delay a job's inherited hold ends.
    ALTER TABLE ${jobs} ADD COLUMN hold_lead_ms INTEGER;
    CREATE INDEX ringmq_jobs_by_hold_end ON ${jobs} (rank - hold_lead_ms) WHERE hold_lead_ms > 0 AND state = 'delayed';
  `
})

/** The indexes that were added without a new version. A job without options is in none of them. */
const laterIndexes = `
  CREATE INDEX IF NOT EXISTS ringmq_jobs_of_key ON ${featuresJobs} (topic, key, state) WHERE key IS NOT NULL;
  CREATE INDEX IF NOT EXISTS ringmq_jobs_by_turn ON ${featuresJobs} (topic, key, rank, turn)
    WHERE turn IS NOT NULL AND state IN ('ready', 'keyed');
  -- is_result_dropped is NULL if the job is known to have no result.
  CREATE INDEX IF NOT EXISTS ringmq_results_by_age ON ${featuresJobs} (rank - wait_ms)
    WHERE is_expiring = 1 AND is_result_dropped = 0;
`

const refusal = "SELECT RAISE(ABORT, 'this file uses features of a newer version of ringmq: upgrade this program')"

/**
 * Upgrades to schema version 2. A forgotten program of version 1 would delete the children of flows unnoticed. So the
 * jobs table is renamed, and a view with its old name rejects such writes.
 */
function addFeatures (database: SQLiteDatabase, { jobs }: Tables): void {
  database.exec(`
    PRAGMA legacy_alter_table = ON; -- The program's own views and triggers are neither checked nor changed.
    ALTER TABLE ${jobs} RENAME TO ${featuresJobs};
    CREATE VIEW ${jobs} AS SELECT * FROM ${featuresJobs};
    CREATE TRIGGER ringmq_no_insert INSTEAD OF INSERT ON ${jobs} BEGIN ${refusal}; END;
    CREATE TRIGGER ringmq_no_update INSTEAD OF UPDATE ON ${jobs} BEGIN ${refusal}; END;
    CREATE TRIGGER ringmq_no_delete INSTEAD OF DELETE ON ${jobs} BEGIN ${refusal}; END;

    ALTER TABLE ${featuresJobs} ADD COLUMN key TEXT;
    ALTER TABLE ${featuresJobs} ADD COLUMN keep_ms INTEGER;
    ALTER TABLE ${featuresJobs} ADD COLUMN parent INTEGER;
    ALTER TABLE ${featuresJobs} ADD COLUMN policy TEXT;
    ALTER TABLE ${featuresJobs} ADD COLUMN unfinished_children INTEGER;
    ALTER TABLE ${featuresJobs} ADD COLUMN buried_descendants INTEGER;
    ALTER TABLE ${featuresJobs} ADD COLUMN is_result_dropped INTEGER;
    ALTER TABLE ${featuresJobs} ADD COLUMN is_expiring INTEGER;
    ALTER TABLE ${featuresJobs} ADD COLUMN is_run INTEGER;
    CREATE INDEX ringmq_jobs_by_key ON ${featuresJobs} (topic, key, rank) WHERE state = 'keyed';
    CREATE INDEX ringmq_jobs_by_parent ON ${featuresJobs} (parent) WHERE parent IS NOT NULL;
    CREATE INDEX ringmq_jobs_by_expiry ON ${featuresJobs} (rank) WHERE is_expiring = 1;
    CREATE INDEX ringmq_jobs_by_age ON ${featuresJobs} (rank - wait_ms) WHERE is_expiring = 1;
    CREATE TABLE ringmq_finished (count INTEGER NOT NULL, bytes INTEGER NOT NULL) STRICT;
    INSERT INTO ringmq_finished VALUES (0, 0);

    CREATE TABLE ringmq_lanes (
      served INTEGER PRIMARY KEY, -- a lane that is served is inserted anew, and so gets the highest number
      topic TEXT NOT NULL,
      key TEXT NOT NULL,
      priority INTEGER, -- NULL for the empty key, whose row only records when it was served
      UNIQUE (topic, key)
    ) STRICT;
    CREATE INDEX ringmq_lanes_in_order ON ringmq_lanes (topic, priority);
    CREATE TABLE ringmq_limits (
      topic TEXT PRIMARY KEY,
      limits TEXT NOT NULL, -- JSON
      tokens REAL NOT NULL,
      at_ms INTEGER NOT NULL
    ) STRICT;

    CREATE TABLE ringmq_schedules (
      name TEXT PRIMARY KEY,
      rule TEXT NOT NULL,
      due_ms INTEGER NOT NULL,
      utc_offset_ms INTEGER NOT NULL,
      since_ms INTEGER NOT NULL,
      last_run INTEGER NOT NULL,
      dropped_ticks INTEGER NOT NULL,
      topic TEXT NOT NULL,
      priority INTEGER NOT NULL,
      ttr_ms INTEGER NOT NULL,
      key TEXT,
      keep_ms INTEGER,
      body BLOB NOT NULL
    ) STRICT;
    CREATE INDEX ringmq_schedules_by_due ON ringmq_schedules (due_ms);
    CREATE INDEX ringmq_schedules_by_since ON ringmq_schedules (since_ms);

    UPDATE ringmq_schema SET version = 2;
  `)
}

/** Upgrades from schema version 2 to 3, which has the rates and holds of fairness keys. */
function addKeyLimits (database: SQLiteDatabase): void {
  database.exec(`
    ALTER TABLE ${featuresJobs} ADD COLUMN holds_key INTEGER;
    CREATE INDEX ringmq_jobs_holding ON ${featuresJobs} (topic, key) WHERE state = 'delayed' AND holds_key = 1;
    CREATE TABLE ringmq_key_usages (
      topic TEXT NOT NULL,
      key TEXT NOT NULL,
      at_ms REAL NOT NULL, -- the next two count from this time, so that they can follow a clock that is set back
      whole_ms REAL NOT NULL,
      due_ms REAL NOT NULL,
      is_throttled INTEGER NOT NULL,
      PRIMARY KEY (topic, key)
    ) STRICT, WITHOUT ROWID;
    CREATE INDEX ringmq_key_usages_by_due ON ringmq_key_usages (at_ms + due_ms);
    UPDATE ringmq_schema SET version = 3;
  `)
}
