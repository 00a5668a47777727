/**
 * Debezium captures a MariaDB table exactly once, in distributed Kafka Connect. Each round adds a column, so a restarted
 * connector can decode rows only if it has recovered its whole schema history. It reads that topic until it has the
 * message just below the end offset, and fails if there is none.
 */
import assert from 'node:assert/strict'
import { userInfo } from 'node:os'
import { join } from 'node:path'
import { runProgram } from '../../support/process-stats.ts'
import { freePort } from '../../support/ports.ts'
import { addConnector } from './connect.ts'
import { changeIdleLeaders } from './idle-changes.ts'
import { quickWorker, startJava } from './java.ts'
import { Program } from './program.ts'
import { type Rig, waitMsMax } from './rig.ts'
import { follow } from './traffic.ts'

type Row = Readonly<Record<string, number | null>>

interface Change {
  /** Read by the snapshot, created, updated or deleted. */
  readonly op: 'r' | 'c' | 'u' | 'd'
  readonly before: Row | null
  readonly after: Row | null
}

const rowsPerRound = 10

export async function debezium (rig: Rig): Promise<string> {
  const port = await freePort()
  const execute = await startMariaDB(rig, port)
  await execute(`
    CREATE USER debezium@'127.0.0.1' IDENTIFIED BY 'change-me';
    GRANT SELECT, RELOAD, SHOW DATABASES, REPLICATION SLAVE, REPLICATION CLIENT ON *.* TO debezium@'127.0.0.1';
    CREATE DATABASE shop;
    CREATE TABLE shop.orders (id INT PRIMARY KEY);
    INSERT INTO shop.orders VALUES (0)`)
  /** The events of the table's topic. A tombstone is null. */
  const expected: Array<Change | null> = [{ op: 'r', before: null, after: { id: 0 } }]

  const url = `http://127.0.0.1:${await freePort()}`
  const worker = await startJava(rig, {
    name: 'worker',
    main: 'org.apache.kafka.connect.cli.ConnectDistributed',
    example: 'connect-worker.properties',
    overrides: { ...quickWorker, 'bootstrap.servers': rig.brokers, listeners: url },
    libraries: 'debezium',
    flags: ['-Xmx512m', '-Dorg.slf4j.simpleLogger.log.io.debezium=info']
  })
  await addConnector(rig, url, 'debezium-mariadb', {
    'database.port': String(port),
    'schema.history.internal.kafka.bootstrap.servers': rig.brokers
  })
  await readsBinaryLog(rig, worker)
  let captured = 0
  follow(rig, rig.client, 'mariadb.shop.orders', ({ value }) => {
    const change = JSON.parse(value ?? 'null') as Change | null
    assert.deepEqual(change && { op: change.op, before: change.before, after: change.after }, expected[captured++])
  })

  let rounds = 0
  const changes = await changeIdleLeaders(rig, {
    topic: 'schema-history',
    async work () {
      const { statements, events } = planRound(rounds++)
      expected.push(...events)
      await execute(statements)
      await rig.eventually(() => assert.equal(captured, expected.length))
    },
    async restart () {
      await worker.restart(rounds % 2 === 1 ? 'SIGTERM' : 'SIGKILL')
      await readsBinaryLog(rig, worker)
    }
  })
  return `${captured} exact events across ${rounds} schema changes, through ${changes}`
}

/** Waits until the connector has started. A worker outlives its failed task, so only its log shows the failure. */
async function readsBinaryLog (rig: Rig, worker: Program): Promise<void> {
  await rig.eventually(() => {
    const failure = /unrecoverable exception.*\n.*/.exec(worker.output)
    if (failure !== null) rig.fail(new Error(failure[0]))
    assert.ok(worker.output.includes('Connected to binlog'), 'the connector has not started')
  })
}

/** A round adds a column, inserts rows, updates the first of them and deletes the second. */
function planRound (round: number): { statements: string, events: Array<Change | null> } {
  const column = `column_${round}`
  const olderColumns = Object.fromEntries(Array.from({ length: round }, (_, older) => [`column_${older}`, null]))
  const row = (id: number, value = id): Row => ({ id, ...olderColumns, [column]: value })
  const first = 1 + round * rowsPerRound
  const ids = Array.from({ length: rowsPerRound }, (_, index) => first + index)
  return {
    statements: `
      ALTER TABLE shop.orders ADD ${column} INT;
      INSERT INTO shop.orders (id, ${column}) VALUES ${ids.map(id => `(${id}, ${id})`).join()};
      UPDATE shop.orders SET ${column} = -1 WHERE id = ${first};
      DELETE FROM shop.orders WHERE id = ${first + 1}`,
    events: [
      ...ids.map((id): Change => ({ op: 'c', before: null, after: row(id) })),
      { op: 'u', before: row(first), after: row(first, -1) },
      { op: 'd', before: row(first + 1), after: null },
      null
    ]
  }
}

/** Starts a server with a binary log, and returns a function that executes statements on it. */
async function startMariaDB (rig: Rig, port: number): Promise<(statements: string) => Promise<unknown>> {
  const data = ['--no-defaults', `--datadir=${join(rig.folder, 'mariadb')}`, `--user=${userInfo().username}`]
  const socket = `--socket=${join(rig.folder, 'mariadb.socket')}`
  const options = { withinMs: waitMsMax }
  await runProgram('mariadb-install-db', [...data, '--auth-root-authentication-method=normal'], options)
  const network = [socket, '--bind-address=127.0.0.1', `--port=${port}`, '--skip-name-resolve']
  const binaryLog = ['--log-bin=binlog', '--binlog-format=ROW', '--server-id=1']
  const server = new Program(rig, 'mariadb', ['/usr/sbin/mariadbd', ...data, ...network, ...binaryLog])
  await server.prints('ready for connections')
  return async statements =>
    await runProgram('mariadb', ['--no-defaults', socket, '--user=root', '--execute', statements], options)
}
