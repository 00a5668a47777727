/** A reader's shell in an empty folder. Variables and background jobs last from one command to the next. */
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { until } from '../../../support/until.ts'

export interface Run {
  readonly hasFailed: boolean
  /** Returns what the script and its background jobs have printed so far. */
  output(): string
}

// The shell leads a process group, which it ends when its input does. So nothing outlives a test that was killed.
const setup = `
trap 'kill -9 -- -$$' EXIT
trap 'has_failed=1' ERR
shopt -s expand_aliases
alias npx=''
`

export class Terminal {
  readonly folder: string
  readonly #home: string
  readonly #shell: ChildProcessWithoutNullStreams
  readonly #exited: Promise<unknown>
  /** One digit for each script that has ended, which is 1 if it failed. */
  #statuses = ''

  constructor (project: string) {
    this.#home = mkdtempSync(join(project, 'reader-'))
    this.folder = join(this.#home, 'app')
    mkdirSync(this.folder)
    const env = {
      PATH: `${join(project, 'node_modules/.bin')}:${process.env.PATH}`,
      HOME: this.#home,
      LANG: 'C.UTF-8',
      TZ: 'UTC',
      NODE_COMPILE_CACHE: process.env.NODE_COMPILE_CACHE ?? join(project, 'compile-cache')
    }
    this.#shell = spawn('bash', { cwd: this.folder, env, detached: true })
    this.#exited = once(this.#shell, 'exit')
    this.#shell.stdout.on('data', digits => {
      this.#statuses += String(digits)
    })
    this.#shell.stderr.resume()
    this.#shell.stdin.write(setup)
  }

  /** Runs a script, which has failed if any of its commands has. */
  async run (script: string): Promise<Run> {
    const index = this.#statuses.length
    const file = join(this.#home, `output-${index}`)
    const output = (): string => readFileSync(file, 'utf8')
    this.#shell.stdin.write(
      `has_failed=0\n{\n${script}\n} </dev/null >>'${file}' 2>&1\nprintf $(($? != 0 || has_failed))\n`
    )
    await until(() => this.#statuses.length > index || this.#shell.signalCode !== null).catch(() => {
      throw new Error(`${script}\ndoes not end, and has printed:\n${output()}`)
    })
    if (this.#statuses.length === index) throw new Error(`${script}\nhas ended the shell`)
    return { hasFailed: this.#statuses[index] === '1', output }
  }

  async close (): Promise<void> {
    if (this.#shell.signalCode === null) process.kill(-this.#shell.pid!, 'SIGKILL')
    await this.#exited
  }
}
