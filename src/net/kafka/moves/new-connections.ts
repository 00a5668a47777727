/**
 * Keeps connections that cannot move later, such as those with TLS, from piling up on the threads that have started.
 * If there are too many for those, a new one waits unread for further threads, and then goes to the emptiest. Once
 * enough threads listen, the kernel spreads the connections by itself.
 *
 * The socket passes as in connection-moves.ts. Whatever fails, this thread still has it, and serves it.
 */
import type { ClientSockets } from '../../client-socket.ts'
import type { RawHandle } from '../../socket-internals.ts'
import { type MoveOptions, type NewParcel, reserveMsMax } from './connection-moves.ts'

/** Any of them may become busy enough for a core, but a thread that only holds idle ones wastes its memory. */
const connectionsPerThread = 4
/** After this time, any further thread will do. KafkaJS gives a connection one second, with its handshake. */
const patienceMs = 600
const waitingMax = 1024

export interface NewConnectionsOptions {
  readonly thread: number
  readonly threads: number
  /** Without it, connections stay where they were accepted, and only later ones reach the new threads. */
  readonly moves: Pick<MoveOptions, 'nameSocket' | 'openPort'> | undefined
  readonly scheduler: Pick<ClientSockets, 'later'>
  /** Returns the number of connections on each thread that has started. */
  connectionsByThread(): number[]
  startThreads(count: number): Promise<void>
  /** Whether this descriptor shows that they are running out. The protocol must then see the connection at once. */
  isScarce(descriptor: number): boolean
}

export interface NewConnection extends NewParcel {
  readonly handle: RawHandle
  /** Whether this thread should serve it only if no other can. */
  readonly isMisplaced: boolean
  serve(): void
}

export class NewConnections {
  readonly #options: NewConnectionsOptions
  readonly #waiting: NewConnection[] = []
  /** The connections that are on their way, each with its new thread. */
  readonly #passing = new Map<NewConnection, number>()
  #startingCount = 0
  #cancelWait: (() => void) | undefined

  constructor (options: NewConnectionsOptions) {
    this.#options = options
  }

  accept (connection: NewConnection): void {
    const { threads, moves, connectionsByThread, startThreads } = this.#options
    if (this.#options.isScarce(connection.handle.fd)) return connection.serve()
    const counts = connectionsByThread()
    const heldCount = this.#waiting.length + this.#passing.size
    const total = counts.reduce((sum, count) => sum + count, heldCount + 1)
    const wanted = Math.min(threads, Math.max(connection.isMisplaced ? 2 : 1, Math.ceil(total / connectionsPerThread)))
    if (wanted > Math.max(counts.length, this.#startingCount)) {
      this.#startingCount = wanted
      startThreads(wanted).then(() => {
        if (this.#startingCount === wanted) this.#release()
      })
    }
    const mustWait = wanted > counts.length
    if (moves === undefined || heldCount >= waitingMax || !(mustWait || connection.isMisplaced)) {
      return connection.serve()
    }
    if (!mustWait) return this.#place([connection])
    this.#waiting.push(connection)
    if (this.#cancelWait === undefined) this.#awaitMoreThan(counts.length, patienceMs)
  }

  close (): void {
    this.#cancelWait?.()
    for (const { handle } of [...this.#waiting.splice(0), ...this.#passing.keys()]) handle.close()
    this.#passing.clear()
  }

  /** The wait also ends with `startThreads`, which has a deadline. */
  #awaitMoreThan (threads: number, delayMs: number): void {
    this.#cancelWait = this.#options.scheduler.later(delayMs, () => {
      if (this.#options.connectionsByThread().length > threads) this.#release()
      else this.#awaitMoreThan(threads, patienceMs / 10)
    })
  }

  #release (): void {
    this.#cancelWait?.()
    this.#cancelWait = undefined
    this.#startingCount = 0
    this.#place(this.#waiting.splice(0))
  }

  #place (connections: readonly NewConnection[]): void {
    const { thread, connectionsByThread } = this.#options
    const counts = connectionsByThread()
    for (const to of this.#passing.values()) counts[to]!++
    for (const connection of connections) {
      const eligible = counts.with(thread, connection.isMisplaced ? Infinity : counts[thread]!)
      const to = eligible.indexOf(Math.min(...eligible))
      counts[to]!++
      if (to === thread) connection.serve()
      else this.#pass(connection, to)
    }
  }

  #pass (connection: NewConnection, to: number): void {
    const { moves, scheduler } = this.#options
    const { handle, listener, remote } = connection
    const name = moves!.nameSocket(handle.fd)
    if (name === undefined) return connection.serve()
    const port = moves!.openPort(to)
    const end = (isReserved: boolean): void => {
      cancel()
      if (this.#passing.delete(connection)) {
        if (isReserved) {
          handle.close()
          port.postMessage({ listener, remote } satisfies NewParcel)
        } else connection.serve()
      }
      port.close()
    }
    const cancel = scheduler.later(reserveMsMax, () => end(false))
    this.#passing.set(connection, to)
    port.once('close', () => end(false))
    port.once('message', () => end(true))
    port.postMessage(name)
  }
}
