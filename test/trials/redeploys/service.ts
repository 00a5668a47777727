/** One program of `examples/services`, run as several processes that are replaced one after the other. */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { withSources } from '../../system/examples/sources.ts'

/** Above the slowest handler: a platform would kill the process after this time. */
const graceMs = 120_000

interface Instance {
  readonly child: ChildProcess
  readonly ended: Promise<unknown>
}

export class Service {
  readonly name: string
  /** How often a handler has finished each order. */
  readonly done = new Map<number, number>()
  readonly problems: string[] = []
  /** What the processes wrote to stderr, such as the failures that they retry. */
  readonly warnings = new Map<string, number>()
  slowestStopMs = 0
  readonly #file: string
  readonly #brokers: string
  /** Those that were not told to stop, the oldest first. */
  readonly #serving: Instance[] = []
  readonly #children = new Set<ChildProcess>()

  constructor (name: string, folder: string, brokers: readonly string[]) {
    this.name = name
    this.#brokers = brokers.join()
    this.#file = join(folder, `${name}.mjs`)
    writeFileSync(
      this.#file,
      withSources(readFileSync(join(import.meta.dirname, `../../../examples/services/${name}.mjs`), 'utf8'))
    )
  }

  /** Resolves when the new process handles signals. */
  async start (): Promise<void> {
    const env = { ...process.env, NODE_OPTIONS: '', RINGMQ_BROKER: this.#brokers }
    const child = spawn(process.execPath, ['--no-concurrent-sparkplug', this.#file], {
      env,
      stdio: ['ignore', 'pipe', 'pipe']
    })
    this.#children.add(child)
    const ready = Promise.withResolvers<void>()
    createInterface(child.stdout).on('line', line => {
      if (line === 'ready') ready.resolve()
      else count(this.done, Number(line.slice('done '.length)))
    })
    createInterface(child.stderr).on('line', line => {
      if (!/^\s/.test(line)) count(this.warnings, line.replaceAll(/\d+/g, 'N').slice(0, 200))
    })
    const ended = once(child, 'close').then(([code, signal]) => {
      this.#children.delete(child)
      if (code !== 0 || !child.killed) {
        this.problems.push(`a process ended with ${signal ?? code}${child.killed ? '' : ' by itself'}`)
      }
    })
    this.#serving.push({ child, ended })
    await Promise.race([ready.promise, ended])
  }

  /** Sends SIGTERM to the oldest process, and resolves when it has ended. */
  async stopOldest (): Promise<void> {
    const { child, ended } = this.#serving.shift()!
    const startMs = performance.now()
    child.kill('SIGTERM')
    const timer = setTimeout(() => child.kill('SIGKILL'), graceMs)
    await ended
    clearTimeout(timer)
    this.slowestStopMs = Math.max(this.slowestStopMs, performance.now() - startMs)
  }

  async stopAll (): Promise<void> {
    await Promise.all([...this.#serving].map(async () => await this.stopOldest()))
  }

  kill (): void {
    for (const child of this.#children) child.kill('SIGKILL')
  }
}

export function count<Key> (counts: Map<Key, number>, key: Key): void {
  counts.set(key, (counts.get(key) ?? 0) + 1)
}
