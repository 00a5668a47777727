/** A real Redis on a port of its own, which ends with the test. */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { redisCall } from '../../bench/loads/redis-append.ts'
import { type Teardowns, temporaryFolder } from '../broker/kit.ts'
import { freePort } from '../support/ports.ts'
import { until } from '../support/until.ts'

const program = '/usr/bin/redis-server'

/** Why tests with Redis cannot run here; undefined: they can, or must. */
export const withoutRedis: string | undefined = process.env.CI === 'true' ? undefined : missing()

function missing (): string | undefined {
  if (spawnSync(program, ['--version']).status !== 0) {
    return `there is no ${program} (Debian: apt-get install redis-server)`
  }
  try {
    import.meta.resolve('ioredis')
    return undefined
  } catch {
    return 'the package ioredis is not installed: npm install'
  }
}

export class RedisServer {
  readonly port: number
  /** The port on which the nodes of a cluster talk to each other. */
  readonly busPort: number
  readonly #args: readonly string[]
  #process: ChildProcess | undefined

  private constructor (port: number, busPort: number, args: readonly string[]) {
    this.busPort = busPort
    this.port = port
    this.#args = args
  }

  /**
   * With `isCluster` it is a node of a cluster, which has all slots or none. It tells clients the announced port; 0 is
   * its own.
   */
  static async start (
    t: Teardowns,
    { isCluster = false, hasSlots = true, announcedPort = 0, flags = [] as readonly string[] } = {}
  ): Promise<RedisServer> {
    const [port, busPort] = [await freePort(), await freePort()]
    const cluster = isCluster
      ? [
        '--cluster-enabled',
        'yes',
        '--cluster-port',
        String(busPort),
        '--cluster-announce-ip',
        '127.0.0.1',
        '--cluster-announce-port',
        String(announcedPort)
      ]
      : []
    const server = new RedisServer(port, busPort, [
      '--port',
      String(port),
      '--bind',
      '127.0.0.1',
      '--dir',
      await temporaryFolder(t),
      '--save',
      '',
      '--appendonly',
      'yes',
      '--appendfsync',
      'no',
      ...cluster,
      ...flags
    ])
    t.teardown(async () => await server.kill())
    await server.run()
    if (isCluster && hasSlots) {
      await server.call('CLUSTER', 'ADDSLOTSRANGE', '0', '16383')
      await until(async () => await server.call('SET', 'ready', '1') === '+OK')
    }
    return server
  }

  get url (): string {
    return `redis://127.0.0.1:${this.port}`
  }

  async run (): Promise<void> {
    this.#process = spawn(program, this.#args, { stdio: 'ignore' })
    await once(this.#process, 'spawn')
    await until(async () => await this.call('PING').catch(() => '') === '+PONG')
  }

  async kill (): Promise<void> {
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

  /** @returns the first line of the answer */
  async call (...words: readonly string[]): Promise<string> {
    return await redisCall(this.port, ...words)
  }

  /**
   * Redis has its own clock, which no test can move. Instead, all that is stored under a prefix gets older by so much,
   * or younger, as if the clock was put back.
   */
  async age (prefix: string, ms: number): Promise<void> {
    const response = await this.call(
      'EVAL',
      `
      for _, key in ipairs(redis.call('KEYS', ARGV[1] .. ':{*')) do
        if key:match(':delayed$') or key:match(':reserved$') then
          for _, id in ipairs(redis.call('ZRANGE', key, 0, -1)) do redis.call('ZINCRBY', key, -ARGV[2], id) end
        elseif key:match(':clock$') then
          redis.call('SET', key, redis.call('GET', key) - ARGV[2])
        end
      end
      return 1`,
      '0',
      prefix,
      String(ms)
    )
    if (response !== ':1') throw new Error(response)
  }
}
