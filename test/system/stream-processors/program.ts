/** A program under test, through all its processes. It fails the trial if it exits by itself. */
import assert from 'node:assert/strict'
import { type ChildProcess, spawn, type StdioOptions } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, fstatSync, openSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { adopt } from '../../support/process-stats.ts'
import { type Rig, waitMsMax } from './rig.ts'

export class Program {
  readonly #rig: Rig
  readonly #name: string
  readonly #command: readonly string[]
  readonly #env: NodeJS.ProcessEnv
  readonly #logFile: string
  readonly #history: number | undefined
  #child: ChildProcess | undefined
  /** The size of the log when the newest process started. */
  #logStart = 0

  /**
   * Starts the program in the rig's folder, where its output is appended to NAME.log.
   * @param history  a file descriptor for the standard output of a program that takes commands through {@link tell}
   */
  constructor (rig: Rig, name: string, command: readonly string[], env: NodeJS.ProcessEnv = {}, history?: number) {
    this.#rig = rig
    this.#name = name
    this.#command = command
    this.#env = { ...process.env, ...env }
    this.#logFile = join(rig.folder, `${name}.log`)
    this.#history = history
    rig.atEnd(async () => await this.stop('SIGKILL'))
    this.start()
  }

  start (): void {
    const [command, ...args] = this.#command
    const log = openSync(this.#logFile, 'a')
    this.#logStart = fstatSync(log).size
    const stdio: StdioOptions = this.#history === undefined ? ['ignore', log, log] : ['pipe', this.#history, log]
    const child = this.#child = adopt(spawn(command!, args, { cwd: this.#rig.folder, env: this.#env, stdio }))
    closeSync(log)
    child.stdin?.on('error', () => {}) // The exit is reported below.
    child.once('error', error => this.#rig.fail(error))
    child.once('close', (code, signal) => {
      if (this.#child !== child) return
      this.#child = undefined
      this.#rig.fail(new Error(`${this.#name} exited with ${code ?? signal}: ${this.output.slice(-2000)}`))
    })
  }

  /** Writes a line to the program's standard input. */
  tell (line: string): void {
    this.#child?.stdin!.write(`${line}\n`)
  }

  /** What the newest process has printed. */
  get output (): string {
    return readFileSync(this.#logFile).toString('utf8', this.#logStart)
  }

  /** Waits until the newest process has printed the text. */
  async prints (text: string): Promise<void> {
    await this.#rig.eventually(() => assert.ok(this.output.includes(text), `${this.#name} has not printed "${text}"`))
  }

  /** Sends the signal and waits for the exit. A program that ignores it is killed, and fails the trial. */
  async stop (signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    const child = this.#child
    if (child === undefined) return
    this.#child = undefined
    const late = setTimeout(() => {
      this.#rig.fail(new Error(`${this.#name} did not exit after ${signal}`))
      child.kill('SIGKILL')
    }, waitMsMax)
    child.kill(signal)
    await once(child, 'close')
    clearTimeout(late)
  }

  /** Freezes the process, as a long pause of its machine would. */
  async freeze (durationMs: number): Promise<void> {
    this.#child?.kill('SIGSTOP')
    await sleep(durationMs)
    this.#child?.kill('SIGCONT')
  }

  async restart (signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    await this.stop(signal)
    this.start()
  }
}
