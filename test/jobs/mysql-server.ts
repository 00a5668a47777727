/**
 * A real MariaDB in its own folder, which stops when the test ends. It listens on a Unix socket, because another
 * process could take a port while the server is down.
 */
import { type ChildProcess, execFile, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { userInfo } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { Test } from 'tap'
import { MySQLDatabase } from '../../src/jobs/mysql/database.ts'
import { type Teardowns, temporaryFolder } from '../broker/kit.ts'
import { until } from '../until.ts'

const program = '/usr/sbin/mariadbd'
/** Every new server has it. */
const database = 'test'

/** Why tests with MariaDB cannot run here; undefined: they can, or must. */
export const withoutMySQL: string | undefined = process.env.CI === 'true' ? undefined : missing()

function missing (): string | undefined {
  if (spawnSync(program, ['--version']).status !== 0) {
    return `there is no ${program} (Debian: apt-get install mariadb-server)`
  }
  try {
    import.meta.resolve('mysql2')
    return undefined
  } catch {
    return 'the package mysql2 is not installed: npm install'
  }
}

export class MySQLServer {
  readonly socket: string
  readonly url: string
  /** For the test's own statements. */
  readonly database: MySQLDatabase
  readonly #args: readonly string[]
  #process: ChildProcess | undefined

  private constructor (socket: string, args: readonly string[]) {
    this.socket = socket
    this.url = `mysql://root@localhost/${database}?socketPath=${socket}`
    this.#args = args
    this.database = new MySQLDatabase({ url: this.url, ssl: undefined, timeoutMs: 10_000 })
  }

  static async start (t: Teardowns, flags: readonly string[] = []): Promise<MySQLServer> {
    const folder = await temporaryFolder(t)
    const data = [
      '--no-defaults',
      `--datadir=${join(folder, 'data')}`,
      `--user=${userInfo().username}`,
      // A server that starts deletes the temporary tables of all others that share this folder.
      `--tmpdir=${folder}`,
      '--innodb-log-file-size=16M',
      ...flags
    ]
    const socket = join(folder, 'socket')
    const server = new MySQLServer(socket, [
      ...data,
      '--skip-networking',
      `--socket=${socket}`,
      `--pid-file=${join(folder, 'pid')}`
    ])
    t.teardown(async () => await server.kill())
    await promisify(execFile)('mariadb-install-db', [...data, '--auth-root-authentication-method=normal'])
    await server.run()
    return server
  }

  async run (): Promise<void> {
    const child = this.#process = spawn(program, this.#args, { stdio: ['ignore', 'ignore', 'pipe'] })
    let log = ''
    child.stderr!.on('data', text => {
      log += text
    })
    await once(child, 'spawn')
    await until(async () => {
      if (child.exitCode !== null) throw new Error(`MariaDB has ended: ${log}`)
      return await this.database.open().then(() => true, () => false)
    })
  }

  async kill (): Promise<void> {
    await this.database.close()
    if (this.#process === undefined || this.#process.exitCode !== null || this.#process.signalCode !== null) return
    const closed = once(this.#process, 'close')
    this.#process.kill('SIGKILL')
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
  #caught: { readonly word: string, readonly resolve: (statement: Statement) => void } | undefined

  private constructor (port: number) {
    this.url = `mysql://root@127.0.0.1:${port}/${database}`
  }

  static async open (t: Test, server: MySQLServer): Promise<Detour> {
    const listener = createServer(near => detour.#join(near, connect(server.socket)))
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
  async loseResponseTo (word: string): Promise<void> {
    const { bytes, near, far } = await this.#catch(word)
    far.removeAllListeners('data').once('data', () => near.destroy())
    far.write(bytes)
    await once(near, 'close')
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
