/** A beanstalkd client that returns each response as text. Several commands may be in flight. */
import type { Socket } from 'node:net'

export class LineClient {
  readonly socket: Socket
  readonly #waiting: Array<(response: string) => void> = []
  #input = ''

  constructor (socket: Socket) {
    this.socket = socket
    socket.setNoDelay(true).setEncoding('latin1').on('error', () => {})
    socket.on('data', (text: string) => this.#take(text))
    socket.on('close', () => {
      for (const resolve of this.#waiting.splice(0)) resolve('closed')
    })
  }

  /** Returns the response with its body and without the last line end, or `closed` if the connection ends first. */
  async ask (command: string): Promise<string> {
    if (this.socket.destroyed) return 'closed'
    this.socket.write(`${command}\r\n`)
    return await new Promise(resolve => this.#waiting.push(resolve))
  }

  #take (text: string): void {
    this.#input += text
    for (let lineEnd; (lineEnd = this.#input.indexOf('\r\n')) !== -1;) {
      const bodyBytes = /^(?:OK|FOUND \d+|RESERVED \d+) (\d+)\r/.exec(this.#input)?.[1]
      const end = bodyBytes === undefined ? lineEnd : lineEnd + 2 + Number(bodyBytes)
      if (this.#input.length < end + 2) return
      this.#waiting.shift()!(this.#input.slice(0, end))
      this.#input = this.#input.slice(end + 2)
    }
  }
}
