/** One broker in a process of its own, and the figures that were measured on it. */
import { readdirSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { RawClient } from '../../test/support/raw-client.ts'
import { total } from '../harness.ts'
import { ranSeconds, type Server } from '../../test/support/process-stats.ts'
import { startRingmq } from '../../test/support/programs/subjects.ts'

export const waitMsMax = 600_000

interface Options {
  readonly threads: number
  readonly root: string
  readonly isSmoke: boolean
}

export class MeasuredBroker {
  readonly figures = new Map<string, number>()
  readonly #options: Options
  readonly #clients: RawClient[] = []
  #server: Server | undefined
  address = ''

  constructor (options: Options) {
    this.#options = options
  }

  get residentKiB (): number {
    return this.#server!.memory.rssBytes / 1024
  }

  get openFiles (): number {
    return readdirSync(`/proc/${this.#server!.pid}/fd`).length
  }

  /** How often to repeat an operation that takes too little time to measure once. */
  get repeats (): number {
    return this.#options.isSmoke ? 2 : 500
  }

  /** Starts the broker, with the data of its last run, and waits until it serves all partitions. */
  async start (): Promise<void> {
    const keepData = this.#server !== undefined
    const flags = ['--jobs-port', '0']
    const started = await startRingmq({ ...this.#options, flush: 'always', keepData, flags, withinMs: waitMsMax })
    this.#server = started.server
    this.address = `127.0.0.1:${started.port}`
    await this.until('/health', text => text.includes('"ok"'))
  }

  async page (path: string): Promise<string> {
    return await (await fetch(`http://${this.address}${path}`)).text()
  }

  async until (path: string, holds: (text: string) => boolean): Promise<void> {
    for (const endMs = performance.now() + waitMsMax; !holds(await this.page(path)); await sleep(250)) {
      if (performance.now() > endMs) throw new Error(`${path} did not show what was expected`)
    }
  }

  async connect (): Promise<RawClient> {
    const client = await RawClient.connect(this.address)
    this.#clients.push(client)
    return client
  }

  async rest (seconds: number): Promise<void> {
    if (!this.#options.isSmoke) await sleep(seconds * 1000)
  }

  /** Records the CPU time of `work`, which consists of `count` operations. */
  async measure (what: string, count: number, work: () => Promise<unknown>): Promise<void> {
    const before = ranSeconds(this.#server!.pid)
    await work()
    this.#record(what, count, ranSeconds(this.#server!.pid) - before)
  }

  /** Records the CPU time of a whole start, with the part that an empty broker needs too. */
  async measureStart (what: string, count: number): Promise<void> {
    await this.start()
    this.#record(what, count, total(this.#server!.cpu)!)
  }

  async measureStop (what: string, count: number): Promise<void> {
    const server = this.#server!
    const before = total(server.cpu)!
    let last = before
    // The counters vanish with the process.
    const poll = setInterval(() => (last = total(server.cpu)!), 10)
    await server.stop('SIGTERM', waitMsMax)
    clearInterval(poll)
    this.#record(what, count, last - before)
  }

  async kill (): Promise<void> {
    for (const client of this.#clients.splice(0)) client.close()
    await this.#server?.stop('SIGKILL')
  }

  #record (what: string, count: number, seconds: number): void {
    if (seconds > 5) console.error(`${what}: ${seconds.toFixed(0)} s of CPU in all`)
    this.figures.set(`${what}, µs`, seconds * 1e6 / count)
  }
}
