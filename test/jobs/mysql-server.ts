/**
 * A real MariaDB or MySQL 8 in its own folder, which stops when the test ends. It listens on a Unix socket, because
 * another process could take a port while the server is down. MySQL 8 has a port too, because its logins differ
 * there. `TEST_MYSQL=8` runs all tests of MariaDB on MySQL.
 */
import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { userInfo } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { Test } from 'tap'
import { MySQLDatabase } from '../../src/jobs/mysql/database.ts'
import { type Teardowns, temporaryFolder } from '../broker/kit.ts'
import { freePort } from '../support/ports.ts'
import { until } from '../support/until.ts'

const programs = {
  MariaDB: { path: '/usr/sbin/mariadbd', remedy: 'Debian: apt-get install mariadb-server' },
  'MySQL 8': { path: join(import.meta.dirname, '../../.peers/mysql/bin/mysqld'), remedy: '.ci/run programs' }
}
type Product = keyof typeof programs
export const usualProduct: Product = process.env.TEST_MYSQL === '8' ? 'MySQL 8' : 'MariaDB'
const database = 'test'

/** Why tests with this server cannot run here; undefined: they can, or must. */
export const withoutMySQL = missing(usualProduct)
export const withoutMySQL8 = missing('MySQL 8')

function missing (product: Product): string | undefined {
  if (process.env.CI === 'true') return undefined
  const { path, remedy } = programs[product]
  if (!existsSync(path)) return `there is no ${path} (${remedy})`
  try {
    import.meta.resolve('mysql2')
    return undefined
  } catch {
    return 'the package mysql2 is not installed: npm install'
  }
}

export class MySQLServer {
  readonly socket: string
  readonly port: number | undefined
  readonly url: string
  /** For the test's own statements. */
  readonly database: MySQLDatabase
  readonly #program: string
  readonly #args: readonly string[]
  #process: ChildProcess | undefined

  private constructor (program: string, socket: string, port: number | undefined, args: readonly string[]) {
    this.port = port
    this.#program = program
    this.socket = socket
    this.url = `mysql://root@localhost/${database}?socketPath=${socket}`
    this.#args = args
    this.database = new MySQLDatabase({ url: this.url, ssl: undefined, timeoutMs: 10_000 })
  }

  static async start (t: Teardowns, flags: readonly string[] = [], product = usualProduct): Promise<MySQLServer> {
    const { path } = programs[product]
    const folder = await temporaryFolder(t)
    const data = [
      '--no-defaults',
      `--datadir=${join(folder, 'data')}`,
      `--user=${userInfo().username}`,
      // A server that starts deletes the temporary tables of all others that share this folder.
      `--tmpdir=${folder}`,
      ...product === 'MariaDB'
        ? ['--innodb-log-file-size=16M']
        : ['--innodb-redo-log-capacity=32M', '--performance-schema=OFF', '--loose-mysqlx=OFF'],
      ...flags
    ]
    const socket = join(folder, 'socket')
    const port = product === 'MariaDB' ? undefined : await freePort()
    const server = new MySQLServer(path, socket, port, [
      ...data,
      ...port === undefined ? ['--skip-networking'] : [`--port=${port}`, '--bind-address=127.0.0.1'],
      `--socket=${socket}`,
      `--pid-file=${join(folder, 'pid')}`
    ])
    t.teardown(async () => await server.kill())
    if (product === 'MariaDB') {
      await promisify(execFile)('mariadb-install-db', [...data, '--auth-root-authentication-method=normal'])
    } else {
      await writeFile(join(folder, 'first.sql'), `CREATE DATABASE ${database};`)
      await promisify(execFile)(path, [...data, '--initialize-insecure', `--init-file=${join(folder, 'first.sql')}`])
    }
    await server.run()
    return server
  }

  async run (): Promise<void> {
    const child = this.#process = spawn(this.#program, this.#args, { stdio: ['ignore', 'ignore', 'pipe'] })
    let log = ''
    child.stderr!.on('data', text => {
      log += text
    })
    await once(child, 'spawn')
    await until(async () => {
      if (child.exitCode !== null) throw new Error(`the server has ended: ${log}`)
      return await this.database.open().then(() => true, () => false)
    })
  }

  async kill (signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
    await this.database.close()
    if (this.#process === undefined || this.#process.exitCode !== null || this.#process.signalCode !== null) return
    const closed = once(this.#process, 'close')
    this.#process.kill(signal)
    await closed
  }

  /** It keeps its connections, and answers nothing until it goes on. */
  freeze (): void {
    this.#process!.kill('SIGSTOP')
  }
  goOn (): void {
    this.#process!.kill('SIGCONT')
  }

  /**
   * No test can move the server's clock. Instead, all that is stored under a prefix gets older by so much, or younger,
   * as if the clock was put back.
   */
  async age (prefix: string, ms: number): Promise<void> {
    await this.database.run(
      `UPDATE ${prefix}_jobs SET sort_key = sort_key - ? WHERE state IN ('delayed', 'reserved')`,
      [ms]
    )
    await this.database.run(`UPDATE ${prefix}_about SET clock_ms = clock_ms - ?`, [ms])
  }
}

interface Statement {
  readonly bytes: Buffer | string
  readonly near: Socket
  readonly far: Socket
}

/** A way to the server on which a statement can wait, or its answer get lost. */
export class Detour {
  readonly url: string
  /** False imitates a proxy that takes only one statement in a request. */
  allowsSeveralStatements = true
  #caught: { readonly word: string, readonly resolve: (statement: Statement) => void } | undefined

  private constructor (port: number) {
    this.url = `mysql://root@127.0.0.1:${port}/${database}`
  }

  static async open (t: Test, server: MySQLServer): Promise<Detour> {
    const { port, socket } = server
    const listener = createServer(
      { noDelay: true },
      near =>
        detour.#join(near, port === undefined ? connect(socket) : connect({ port, host: '127.0.0.1', noDelay: true }))
    )
    listener.listen(0, '127.0.0.1')
    await once(listener, 'listening')
    t.teardown(() => {
      listener.close()
    })
    const detour = new Detour((listener.address() as AddressInfo).port)
    return detour
  }

  /** Waits for the next statement with this word, which does not reach the server yet. @returns what lets it go on */
  async hold (word: string): Promise<() => void> {
    const { bytes, far } = await this.#catch(word)
    return () => {
      far.write(bytes)
    }
  }

  /** Waits for the next statement with this word, and ends its connection when the server has answered. */
  async loseResponseTo (word: string, { resets = false } = {}): Promise<void> {
    const { bytes, near, far } = await this.#catch(word)
    far.removeAllListeners('data').once('data', () => {
      if (resets && far.remotePort !== undefined) far.resetAndDestroy()
      near.destroy()
    })
    far.write(bytes)
    await once(near, 'close')
  }

  /**
   * Waits for the next statement with this word, and closes only the client's end of its connection.
   * @returns what delivers the statement, and resolves with the server's error
   */
  async cutBefore (word: string): Promise<() => Promise<string>> {
    const { bytes, near, far } = await this.#catch(word)
    near.removeAllListeners('close').destroy()
    return async () => {
      let response = ''
      far.removeAllListeners('data').on('data', bytes => (response += bytes.toString('latin1'))).write(bytes)
      await until(() => /\xff..#/s.test(response))
      far.destroy()
      return response
    }
  }

  async #catch (word: string): Promise<Statement> {
    return await new Promise(resolve => {
      this.#caught = { word, resolve }
    })
  }

  #join (near: Socket, far: Socket): void {
    for (const [from, to] of [[near, far], [far, near]] as const) {
      from.on('error', () => {}).on('close', () => to.destroy())
    }
    far.on('data', bytes => near.write(bytes))
    // The client's first packet has its capabilities, and this bit is CLIENT_MULTI_STATEMENTS.
    if (!this.allowsSeveralStatements) near.once('data', (bytes: Buffer) => (bytes[6]! &= ~1))
    near.on('data', bytes => {
      if (this.#caught === undefined || !bytes.includes(this.#caught.word)) {
        far.write(bytes)
        return
      }
      this.#caught.resolve({ bytes, near, far })
      this.#caught = undefined
    })
  }
}
