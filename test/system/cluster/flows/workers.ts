/** Keeps a number of worker processes running, and kills one with kill -9 when it is told to. */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import type { Stage } from '../delayed/stage.ts'
import type { Report } from './reports.ts'

const program = fileURLToPath(new URL('worker.ts', import.meta.url))

interface Worker {
  readonly process: ChildProcess
  /** Resolves when the process has ended and all its reports are read. */
  readonly closed: Promise<unknown>
  hasReported: boolean
}

export class Workers implements AsyncDisposable {
  kills = 0
  readonly #stage: Stage
  readonly #reported: (report: Report) => void
  readonly #crashed: (errors: string) => void
  readonly #workers: Worker[]
  #starts = 0

  constructor (stage: Stage, count: number, reported: (report: Report) => void, crashed: (errors: string) => void) {
    this.#stage = stage
    this.#reported = reported
    this.#crashed = crashed
    this.#workers = Array.from({ length: count }, () => this.#start())
  }

  /** Replaces a worker, unless it is still starting. */
  killOne (): void {
    const index = this.#stage.below(this.#workers.length)
    const { process, hasReported } = this.#workers[index]!
    if (!hasReported) return
    process.kill('SIGKILL')
    this.kills++
    this.#workers[index] = this.#start()
  }

  async [Symbol.asyncDispose] (): Promise<void> {
    for (const { process } of this.#workers) process.kill('SIGKILL')
    await Promise.all(this.#workers.map(async ({ closed }) => await closed))
  }

  #start (): Worker {
    const stage = this.#stage
    const args = [program, `w${++this.#starts}`, String(stage.below(2 ** 31)), ...stage.cluster.addresses]
    const child = spawn(process.execPath, args)
    const worker: Worker = { process: child, closed: once(child, 'close'), hasReported: false }
    let errors = ''
    child.stderr.on('data', (bytes: Buffer) => {
      errors += bytes.toString()
    })
    child.on('close', () => {
      if (!child.killed) this.#crashed(errors)
    })
    createInterface(child.stdout).on('line', line => {
      worker.hasReported = true
      this.#reported(JSON.parse(line))
    })
    return worker
  }
}
