/**
 * A client in a process of its own, that does what it is told line by line: `[command, ...arguments]` in, `{"answer":
 * …}` or `{"refusal": …}` out.
 */
import { type ChildProcessByStdio, spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import type { Readable, Writable } from 'node:stream'
import { adopt } from '../../support/process-stats.ts'
import type { TransactionalProducer } from './client.ts'

/** An answer of the server that the client made an error of. */
export class Rejection extends Error {}

export class ClientProcess {
  readonly #child: ChildProcessByStdio<Writable, Readable, Readable>
  readonly #gone: Promise<unknown>
  #waiting: Array<PromiseWithResolvers<unknown>> = []
  #errors = ''

  constructor ([program, ...words]: readonly [string, ...string[]], env: Readonly<Record<string, string>> = {}) {
    this.#child = spawn(program, words, { stdio: 'pipe', env: { ...process.env, ...env } })
    adopt(this.#child)
    createInterface(this.#child.stdout).on('line', line => {
      const { answer, refusal } = JSON.parse(line) as { answer?: unknown, refusal?: string }
      const call = this.#waiting.shift()!
      if (refusal === undefined) call.resolve(answer)
      else call.reject(new Rejection(refusal))
    })
    this.#child.stderr.setEncoding('utf8').on('data', (text: string) => {
      this.#errors = (this.#errors + text).slice(-2_000)
    })
    this.#child.stdin.on('error', () => {})
    this.#gone = once(this.#child, 'close').catch(() => {}).then(() => {
      for (const call of this.#waiting) call.reject(new Error(`the client has ended: ${this.#errors}`))
      this.#waiting = []
    })
  }

  /**
   * @throws Refusal
   * @throws Error  when the client has ended
   */
  async ask (command: string, ...args: readonly unknown[]): Promise<unknown> {
    const call = Promise.withResolvers<unknown>()
    this.#waiting.push(call)
    if (this.#child.exitCode !== null || this.#child.signalCode !== null) {
      call.reject(new Error(`the client has ended: ${this.#errors}`))
    } else this.#child.stdin.write(`${JSON.stringify([command, ...args])}\n`)
    return await call.promise
  }

  async close (): Promise<void> {
    this.#child.kill('SIGKILL')
    await this.#gone
  }
}

/** A program that has the commands of {@link TransactionalProducer}. */
export class ProcessProducer extends ClientProcess implements TransactionalProducer {
  async begin (): Promise<void> {
    await this.ask('begin')
  }
  async send (topic: string, values: readonly string[]): Promise<void> {
    await this.ask('send', topic, ...values)
  }
  async commit (): Promise<void> {
    await this.ask('commit')
  }
  async abort (): Promise<void> {
    await this.ask('abort')
  }
}
