/** A program under test, through all its processes. It fails the trial if it exits by itself. */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, openSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { adopt } from '../../bench/process-stats.ts'
import { type Rig, waitMsMax } from './rig.ts'

export class Program {
  readonly #rig: Rig
  readonly #name: string
  readonly #command: readonly string[]
  #child: ChildProcess | undefined

  /** Starts the program in the rig's folder, where its output is appended to NAME.log. */
  constructor (rig: Rig, name: string, command: readonly string[]) {
    this.#rig = rig
    this.#name = name
    this.#command = command
    rig.atEnd(async () => await this.stop('SIGKILL'))
    this.start()
  }

  start (): void {
    const [command, ...args] = this.#command
    const logFile = join(this.#rig.folder, `${this.#name}.log`)
    const log = openSync(logFile, 'a')
    const child = this.#child = adopt(spawn(command!, args, { cwd: this.#rig.folder, stdio: ['ignore', log, log] }))
    closeSync(log)
    child.once('error', error => this.#rig.fail(error))
    child.once('close', (code, signal) => {
      if (this.#child !== child) return
      this.#child = undefined
      const tail = readFileSync(logFile, 'utf8').slice(-2000)
      this.#rig.fail(new Error(`${this.#name} exited with ${code ?? signal}: ${tail}`))
    })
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

  async restart (signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    await this.stop(signal)
    this.start()
  }
}
