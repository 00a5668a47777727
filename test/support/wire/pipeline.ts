/** A connection whose answers come in the order of the requests, any number of them under way. */
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'

/** Returns where the answer ends that begins at `at`; -1: its end is not here yet. */
export type EndOfResponse = (bytes: Buffer, at: number) => number

interface Waiting {
  readonly resolve: (response: Buffer) => void
  readonly reject: (error: Error) => void
}

export class Pipeline {
  readonly #socket: Socket
  readonly #endOf: EndOfResponse
  #waiting: Waiting[] = []
  #answered = 0
  #chunks: Buffer[] = []
  #error: Error | undefined

  private constructor (socket: Socket, endOf: EndOfResponse) {
    this.#socket = socket
    this.#endOf = endOf
    socket.on('data', (bytes: Buffer) => this.#received(bytes))
    socket.on('error', error => this.#fail(error))
    socket.on('close', () => this.#fail(new Error('the connection was closed')))
  }

  static async connect (port: number, endOf: EndOfResponse, host = '127.0.0.1'): Promise<Pipeline> {
    const socket = connect({ port, host, noDelay: true })
    await once(socket, 'connect')
    return new Pipeline(socket, endOf)
  }

  /** Sends a request. @returns its answer, a view that stays valid */
  async ask (...request: readonly Uint8Array[]): Promise<Buffer> {
    return await new Promise((resolve, reject) => {
      if (this.#error !== undefined) return reject(this.#error)
      this.#waiting.push({ resolve, reject })
      // What is asked in one turn leaves in one write.
      if (this.#socket.writableCorked === 0) {
        this.#socket.cork()
        setImmediate(() => this.#socket.uncork())
      }
      for (const bytes of request) this.#socket.write(bytes)
    })
  }

  close (): void {
    this.#socket.destroy()
  }

  #received (bytes: Buffer): void {
    this.#chunks.push(bytes)
    const all = this.#chunks.length === 1 ? bytes : Buffer.concat(this.#chunks)
    let at = 0
    for (let end: number; at < all.length && (end = this.#endOf(all, at)) !== -1; at = end) {
      this.#waiting[this.#answered++]!.resolve(all.subarray(at, end))
    }
    this.#chunks = at === all.length ? [] : [all.subarray(at)]
    if (this.#answered < 4096) return
    this.#waiting = this.#waiting.slice(this.#answered)
    this.#answered = 0
  }

  #fail (error: Error): void {
    this.#error ??= error
    for (const { reject } of this.#waiting.splice(0).slice(this.#answered)) reject(error)
    this.#answered = 0
  }
}
