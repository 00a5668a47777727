/**
 * Jobs over beanstalkd's protocol: many connections, each with one command under way. Each job has a number in its
 * body, and must come to one worker once.
 */
import { connect, type Socket } from 'node:net'
import { type Observed, observe } from './observe.ts'

/** What each connection does again and again. */
const works = { put: ['put'], take: ['reserve', 'delete'], cycle: ['put', 'reserve', 'delete'] } as const
export type JobWork = keyof typeof works
type Command = typeof works[JobWork][number]

export interface JobLoad {
  readonly port: number
  readonly serverPid: number
  readonly work: JobWork
  readonly connections: number
  readonly jobs: number
  readonly valueBytes: number
  /** No job is begun after that; no limit if left out. */
  readonly secondsMax?: number
}

const numberBytes = 8
const lineEnd = 0x0d
const shared = Buffer.allocUnsafeSlow(64 * 1024)

/** What the connections share. */
class Jobs {
  readonly #taken: Uint8Array
  readonly #endMs: number
  readonly #resolve: () => void
  readonly #reject: (error: Error) => void
  readonly finished: Promise<void>
  #begun = 0
  done = 0

  constructor ({ jobs, secondsMax = Infinity }: JobLoad) {
    this.#taken = new Uint8Array(jobs)
    this.#endMs = performance.now() + 1000 * secondsMax
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    this.finished = promise
    this.#resolve = resolve
    this.#reject = reject
  }

  /** -1: no other one is to be begun. */
  next (): number {
    if (this.#begun < this.#taken.length && performance.now() < this.#endMs) return this.#begun++
    if (this.done === this.#begun) this.#resolve()
    return -1
  }

  take (number: number): void {
    if (this.#taken[number] !== 0) throw new Error(`job ${number} came twice, or was never put`)
    this.#taken[number] = 1
  }

  fail (error: Error): void {
    this.#reject(error)
  }
}

class Connection {
  readonly #jobs: Jobs
  readonly #commands: readonly Command[]
  readonly #socket: Socket
  readonly #put: Buffer
  readonly #numberAt: number
  readonly connected: Promise<void>
  #step = 0
  /** The start of an answer that a read cut off. */
  #carry = Buffer.alloc(0)

  constructor (jobs: Jobs, { port, work, valueBytes }: JobLoad) {
    this.#jobs = jobs
    this.#commands = works[work]
    const line = `put 1024 0 600 ${valueBytes}\r\n`
    this.#numberAt = line.length
    this.#put = Buffer.from(`${line}${'0'.repeat(valueBytes)}\r\n`)
    this.#socket = connect({
      port,
      host: '127.0.0.1',
      noDelay: true,
      onread: {
        buffer: shared,
        callback: bytes => {
          this.#received(bytes)
          return true
        }
      }
    })
    this.#socket.on('error', error => jobs.fail(error))
    this.#socket.on('close', () => jobs.fail(new Error('the server closed a connection')))
    this.connected = new Promise(resolve => this.#socket.once('connect', resolve))
  }

  /** Begins with the next job, if there is one. */
  begin (): void {
    const number = this.#jobs.next()
    if (number === -1) return
    this.#step = 0
    if (this.#commands[0] === 'put') {
      this.#put.write(String(number).padStart(numberBytes, '0'), this.#numberAt, 'latin1')
    }
    this.#send(0)
  }

  close (): void {
    this.#socket.destroy()
  }

  /** @param id  of the job that is to be deleted */
  #send (id: number): void {
    switch (this.#commands[this.#step]!) {
      case 'put':
        this.#socket.write(this.#put)
        break
      case 'reserve':
        this.#socket.write('reserve\r\n', 'latin1')
        break
      case 'delete':
        this.#socket.write(`delete ${id}\r\n`, 'latin1')
        break
    }
  }

  #received (bytes: number): void {
    const response = this.#carry.length === 0
      ? shared.subarray(0, bytes)
      : Buffer.concat([this.#carry, shared.subarray(0, bytes)])
    try {
      const id = this.#take(response)
      if (id === -1) {
        this.#carry = Buffer.from(response)
        return
      }
      this.#carry = Buffer.alloc(0)
      if (++this.#step < this.#commands.length) return this.#send(id)
    } catch (error) {
      return this.#jobs.fail(error as Error)
    }
    this.#jobs.done++
    this.begin()
  }

  /**
   * @returns the id that the answer names, 0 if it names none, -1 if it is not complete. @throws when it is not the
   *   right one
   */
  #take (response: Buffer): number {
    const end = response.indexOf(lineEnd)
    if (end === -1) return -1
    const [word, id = '0', bytes = '0'] = response.toString('latin1', 0, end).split(' ')
    const command = this.#commands[this.#step]!
    if (word !== { put: 'INSERTED', reserve: 'RESERVED', delete: 'DELETED' }[command]) {
      throw new Error(`${command} was answered with ${response.toString('latin1', 0, end)}`)
    }
    if (command === 'reserve') {
      const valueAt = end + 2
      if (response.length < valueAt + Number(bytes) + 2) return -1
      this.#jobs.take(Number(response.toString('latin1', valueAt, valueAt + numberBytes)))
    } else if (response.length < end + 2) return -1
    return Number(id)
  }
}

/** Does the work. @returns also how many jobs it was done with. @throws when an answer is wrong or a connection ends */
export async function runJobs (load: JobLoad): Promise<Observed & { readonly messages: number }> {
  const jobs = new Jobs(load)
  const connections = Array.from({ length: load.connections }, () => new Connection(jobs, load))
  try {
    await Promise.race([Promise.all(connections.map(async ({ connected }) => await connected)), jobs.finished])
    const observed = await observe(load.serverPid, async () => {
      for (const connection of connections) connection.begin()
      await jobs.finished
    })
    return { ...observed, messages: jobs.done }
  } finally {
    for (const connection of connections) connection.close()
  }
}
