/**
 * Plays scripts of commands against any server of beanstalkd's protocol, and writes down what it answers.
 *
 * ```
 *  a use emails            client a sends this line, and its answer is awaited
 *  a put 0 0 60 5~hello    ~ is the end of a line
 *  a+ reserve              sent, nothing is awaited
 *  a*2 use x~use y         two answers are awaited
 *  a<, a<3                 one more answer is awaited, three more are
 *  a! pu                   sent without the end of a line, nothing is awaited
 *  a.                      the client ends its side, and takes what comes until the server ends the other one
 *  a x                     … with the word `leave`: the client closes its connection
 *  500                     milliseconds go by
 * ```
 */
import { once } from 'node:events'
import net from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'

/** How time goes by for the server. */
export interface Time {
  sleep(ms: number): Promise<void>
  /**
   * Lets what is under way happen; if an answer is awaited then all the same, time passes until something else does.
   */
  goOn?(isAwaited: () => boolean): Promise<void>
}

const realTime: Time = {
  sleep: async ms => {
    await sleep(ms)
  }
}

/** An answer with a body names its size last. */
const withBody = /^(?:RESERVED|FOUND|OK) (?:.* )?(\d+)$/

class Client {
  readonly #socket: net.Socket
  readonly #time: Time
  #bytes: Buffer = Buffer.alloc(0)
  /** That have come, the end included. */
  #pieces = 0
  #hasEnded = false
  #wake: () => void = () => {}

  constructor (port: number, time: Time) {
    this.#time = time
    this.#socket = net.connect({ port, host: '127.0.0.1', allowHalfOpen: true, noDelay: true })
    this.#socket.on('data', (bytes: Buffer) => {
      this.#pieces++
      this.#bytes = Buffer.concat([this.#bytes, bytes])
      this.#wake()
    })
    this.#socket.on('end', () => {
      this.#pieces++
      this.#hasEnded = true
      this.#wake()
    })
    this.#socket.on('error', () => {})
  }

  async send (text: string): Promise<void> {
    await new Promise(resolve => this.#socket.write(Buffer.from(text, 'latin1'), resolve))
  }

  /** Returns the next answer; what the server has ended is `(end)`. */
  async next (): Promise<string> {
    for (;;) {
      const line = this.#bytes.indexOf('\r\n')
      if (line !== -1) {
        const body = withBody.exec(this.#bytes.toString('latin1', 0, line))
        const end = line + 2 + (body === null ? 0 : Number(body[1]) + 2)
        if (this.#bytes.length >= end) {
          const response = this.#bytes.toString('latin1', 0, end)
          this.#bytes = this.#bytes.subarray(end)
          return response
        }
      }
      if (this.#hasEnded) return `${this.#bytes.toString('latin1')}(end)`
      const before = this.#pieces
      const woken = new Promise<void>(resolve => {
        this.#wake = resolve
      })
      while (this.#pieces === before) {
        await Promise.race([woken, this.#time.goOn?.(() => this.#pieces === before) ?? woken])
      }
    }
  }

  async end (): Promise<string[]> {
    this.#socket.end()
    const responses: string[] = []
    do responses.push(await this.next())
    while (!responses.at(-1)!.endsWith('(end)'))
    return responses
  }

  async leave (): Promise<void> {
    this.#socket.destroy()
    await once(this.#socket, 'close')
  }
}

/** @returns the script with the answers, each as JavaScript writes it */
export async function play (port: number, script: string, time = realTime): Promise<string> {
  const clients = new Map<string, Client>()
  let transcript = ''
  for (const step of script.trim().split('\n').map(line => line.trim())) {
    transcript += `${step}\n`
    if (/^\d+$/.test(step)) {
      await time.sleep(Number(step))
      continue
    }
    const [, name, sign, digits, rest] = /^(\w)([+*<!.]?)(\d*) ?(.*)$/.exec(step)!
    let client = clients.get(name!)
    if (client === undefined) clients.set(name!, client = new Client(port, time))
    const text = rest!.replaceAll('~', '\r\n').replaceAll(
      /\\x(..)/g,
      (_, code: string) => String.fromCharCode(parseInt(code, 16))
    ).replaceAll(/(\S+)\{(\d+)\}/g, (_, part: string, count: string) => part.repeat(Number(count)))
    const responses: string[] = []
    if (rest === 'leave') {
      await client.leave()
      clients.delete(name!)
    } else if (sign === '.') {
      responses.push(...await client.end())
      clients.delete(name!)
    } else if (sign === '<') {
      for (let i = 0; i < Number(digits || 1); i++) responses.push(await client.next())
    } else {
      await client.send(sign === '!' ? text : `${text}\r\n`)
      const count = sign === '' ? 1 : sign === '*' ? Number(digits) : 0
      for (let i = 0; i < count; i++) responses.push(await client.next())
    }
    for (const response of responses) {
      transcript += `  ${
        JSON.stringify(response.length > 2000 ? `${response.slice(0, 50)}… ${response.length} bytes` : response)
      }\n`
    }
  }
  // Whoever has been told more than was awaited is found out here.
  for (const [name, client] of clients) {
    transcript += `${name} ends\n` + (await client.end()).map(response => `  ${JSON.stringify(response)}\n`).join('')
  }
  return transcript
}
