/** A TCP proxy for the connections of one queue, which delays requests, loses them, or loses their responses. */
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type NetConnectOpts, type Server, type Socket } from 'node:net'

export interface Fault {
  readonly kind: 'lost request' | 'lost response'
  /** How many packets pass first, so that the fault can strike in the middle of a call. */
  packets: number
  /** Called when the fault strikes. The connection stays silent until the promise resolves, and then closes. */
  readonly strike: () => Promise<void>
}

export class Link {
  fault: Fault | undefined
  /** A distant client leaves others time to act between the requests of one call. */
  latencyMs = 0
  /** How many connections have closed. */
  closes = 0
  readonly #closers = new Set<() => void>()

  readonly #awaitsServer: boolean

  /**
   * @param awaitsServer  whether the server closes a connection first. A database has then run all requests by the time
   *   that the client sees them fail.
   */
  constructor (awaitsServer = false) {
    this.#awaitsServer = awaitsServer
  }

  join (near: Socket, server: NetConnectOpts): void {
    const far = connect(server).setNoDelay()
    const { latencyMs } = this
    let doom: Fault | undefined
    let isSilent = false
    const close = (): void => {
      isSilent = true
      if (this.#awaitsServer) far.end()
      else near.destroy()
    }
    const forward = (bytes: Buffer | string): boolean => far.writable && far.write(bytes)
    const strike = (): void => {
      isSilent = true
      doom!.strike().then(close, close)
    }
    this.#closers.add(close)
    far.on('error', () => {}).on('close', () => near.destroy())
    near.on('close', () => {
      this.closes++
      this.#closers.delete(close)
      far.destroy()
    })
    near.on('data', bytes => {
      if (!isSilent && doom === undefined && this.fault !== undefined && this.fault.packets-- === 0) {
        doom = this.fault
        this.fault = undefined
        if (doom.kind === 'lost request') strike()
      }
      if (isSilent) return
      if (latencyMs === 0) forward(bytes)
      else setTimeout(forward, latencyMs, bytes)
    })
    far.on('data', bytes => {
      if (isSilent) return
      if (doom === undefined) near.write(bytes)
      else strike()
    })
  }

  /** Closes all connections. @returns whether there was any */
  cut (): boolean {
    for (const close of this.#closers) close()
    return this.#closers.size > 0
  }
}

export async function listen (accept: (socket: Socket) => void): Promise<{ server: Server, port: number }> {
  const server = createServer({ noDelay: true }, socket => accept(socket.on('error', () => {})))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return { server, port: (server.address() as AddressInfo).port }
}
