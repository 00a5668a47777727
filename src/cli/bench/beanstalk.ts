/** A minimal beanstalkd client for the benchmark. It uses one connection, on which responses arrive in order. */
import { connect, type Socket } from 'node:net'
import { connect as connectTls } from 'node:tls'
import { ConnectionError } from '../../client/errors/connection-error.ts'
import { tlsOptions } from '../profiles/profile.ts'
import type { LoadTarget } from './load.ts'

interface Waiting {
  readonly resolve: (words: readonly string[]) => void
  readonly reject: (error: Error) => void
}

const lineEnd = '\r\n'

export class Beanstalk {
  readonly #socket: Socket
  /** The requests that are waiting for a response, oldest first. */
  readonly #waiting: Waiting[] = []
  #input = ''
  #failure: Error | undefined

  /** The protocol has no login, so only the TLS part of the credentials applies. */
  constructor ({ brokers, credentials }: LoadTarget, timeoutMs: number) {
    const address = brokers[0]!
    const tls = tlsOptions(credentials)
    this.#socket = (tls === undefined ? connect(address) : connectTls({ ...tls, ...address }))
      .setNoDelay()
      .setEncoding('latin1')
      .setTimeout(timeoutMs)
      .on('data', (text: string) => this.#take(text))
      .on(
        'error',
        (error: NodeJS.ErrnoException) =>
          this.#fail(new ConnectionError(address, error.code ?? error.message, { cause: error }))
      )
      .on('timeout', () => this.#fail(new ConnectionError(address, 'TIMEOUT')))
      .on('close', () => this.#fail(new ConnectionError(address, 'ENDED')))
  }

  /**
   * Sends a command and returns the words of the response.
   * @throws Error  the response does not begin with `wanted`
   */
  async request (command: string, wanted: string): Promise<readonly string[]> {
    const words = await new Promise<readonly string[]>((resolve, reject) => {
      if (this.#failure !== undefined) return reject(this.#failure)
      this.#waiting.push({ resolve, reject })
      this.#socket.write(command + lineEnd, 'latin1')
    })
    if (words[0] === 'JOB_TOO_BIG') {
      throw new Error(
        'the job queue rejects jobs of this --size; see jobs_max_bytes in its configuration, or -z of beanstalkd'
      )
    }
    if (words[0] !== wanted) {
      throw new Error(`the job queue responded with ${words.join(' ')} to ${command.split(/\s/, 1)[0]!}`)
    }
    return words
  }

  close (): void {
    this.#socket.destroy()
  }

  #take (text: string): void {
    this.#input += text
    for (;;) {
      const end = this.#input.indexOf(lineEnd)
      if (end === -1) return
      const words = this.#input.slice(0, end).split(' ')
      // RESERVED is the only response here whose line is followed by a body.
      const bodyBytes = words[0] === 'RESERVED' ? Number(words[2]) + lineEnd.length : 0
      if (this.#input.length < end + lineEnd.length + bodyBytes) return
      this.#input = this.#input.slice(end + lineEnd.length + bodyBytes)
      this.#waiting.shift()?.resolve(words)
    }
  }

  #fail (failure: Error): void {
    this.#failure ??= failure
    this.#socket.destroy()
    for (const { reject } of this.#waiting.splice(0)) reject(this.#failure)
  }
}
