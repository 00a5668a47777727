/** One thread's listening socket. All threads share the port, and the kernel spreads connections across threads. */
import net from 'node:net'
import { formatAddress } from '../base/address.ts'
import { acceptedHandle } from './node-sockets.ts'

/** A socket that is bound but does not listen. Only newer versions of Node have it. */
const { BoundSocket } = net as {
  BoundSocket?: new(options: { host: string, port: number }) => { address(): net.AddressInfo, close(): void }
}

export interface ListenOptions {
  readonly host: string
  readonly port: number
  /** False if the platform cannot share a port, in which case only one thread listens. */
  readonly reusePort: boolean
  /** Called with the handle of each accepted socket, before anything is read from it. */
  readonly accept: (handle: unknown, remote: string) => void
  /** Called when an accept fails, for example for lack of file descriptors. The listener keeps running. */
  readonly onError: (error: Error) => void
}

export class Listener {
  readonly #server: net.Server
  readonly port: number

  private constructor (server: net.Server, port: number) {
    this.#server = server
    this.port = port
  }

  /** Listens. @throws the system's error, EADDRINUSE among them */
  static async listen (options: ListenOptions): Promise<Listener> {
    const server = net.createServer({ pauseOnConnect: true, noDelay: true }, socket => {
      const { remoteAddress: host, remotePort: port = 0 } = socket
      // A connection that the client has already reset has no address, so per-host ACLs cannot be applied to it. Drop
      // it, because the requests that it sent could still be read and carried out.
      if (host === undefined) {
        socket.destroy()
        return
      }
      options.accept(acceptedHandle(socket), formatAddress({ host, port }))
    })
    await new Promise<void>((resolve, reject) => {
      server.once('error', reject)
      const { host, port, reusePort } = options
      // Without `exclusive`, node:cluster would spread the port's connections over the brokers of all its workers.
      server.listen({ host, port, reusePort, exclusive: true, backlog: 1024 }, () => {
        server.off('error', reject)
        // Without a handler, an error event would end the thread.
        server.on('error', options.onError)
        resolve()
      })
    })
    const address = server.address() as net.AddressInfo
    return new Listener(server, address.port)
  }

  /** Stops accepting. Accepted connections stay open. */
  close (): void {
    this.#server.close()
  }
}

/**
 * Checks that no other process listens on the port, and resolves port 0, by binding the port once without sharing. Two
 * processes that share a port would silently split its connections.
 */
export async function reservePort (host: string, port: number): Promise<number> {
  // Bind without listening, so that clients that poll the port are not accepted before the broker can serve them. Older
  // versions of Node, and host names, need a listener instead.
  if (canBind(host)) {
    const bound = new BoundSocket!({ host, port })
    const address = bound.address()
    bound.close()
    return address.port
  }
  const server = net.createServer()
  return await new Promise<number>((resolve, reject) => {
    server.once('error', reject)
    server.listen({ host, port, exclusive: true }, () => {
      const { port } = server.address() as net.AddressInfo
      server.close(() => resolve(port))
    })
  })
}

/**
 * Keeps the operating system from assigning this port to another socket as an ephemeral port, until the result is
 * disposed of. Listeners that name the port can still bind it. This works only on Linux, with `net.BoundSocket` and an
 * IP address as the host; otherwise it returns undefined.
 */
export function holdPort (host: string, port: number): Disposable | undefined {
  if (!canSharePort || !canBind(host)) return undefined
  const bound = new BoundSocket!({ host, port })
  return { [Symbol.dispose]: () => bound.close() }
}

/**
 * Locks the right to share a port between threads, until the result is disposed of. {@link reservePort} cannot detect
 * a broker that is starting too and does not listen yet, and the two would then split the port's connections. The lock
 * is an abstract Unix socket: like a port, it belongs to the network namespace and ends with its process.
 *
 * @returns undefined if another broker has the lock, or the system has no such sockets. The caller must then listen
 *   without sharing, which fails for whichever broker comes second
 */
export async function lockSharing (port: number): Promise<Disposable | undefined> {
  if (!canSharePort) return undefined
  const server = net.createServer(socket => socket.destroy()).unref()
  return await new Promise(resolve => {
    server.on('error', () => resolve(undefined))
    server.listen({ path: `\0ringmq-port-${port}`, exclusive: true }, () => {
      resolve({ [Symbol.dispose]: () => server.close() })
    })
  })
}

const canBind = (host: string): boolean => BoundSocket !== undefined && net.isIP(host) !== 0

/** Whether several sockets can listen on one port here. */
export const canSharePort = process.platform === 'linux'
