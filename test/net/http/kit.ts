/** An HTTP server on real sockets, without a broker, and raw requests for it. */
import net from 'node:net'
import { once } from 'node:events'
import type { Test } from 'tap'
import type { Backlog } from '../../../src/net/backlog.ts'
import { Connection, type ConnectionOwner } from '../../../src/net/connection.ts'
import { FramePool } from '../../../src/net/frame-pool.ts'
import { HttpServer, type HttpLimits, type HttpPages, type OpenConsole } from '../../../src/net/http/http-server.ts'
import { WriteJoiner } from '../../../src/net/write-joiner.ts'
import { Listener } from '../../../src/net/listener.ts'
import { plainListener } from '../../support/listeners.ts'
import { until } from '../../support/until.ts'

export const patient: HttpLimits = { requestMsMax: 60_000, loadMsMax: 60_000, unsentBytesMax: 1 << 20 }
/** Less than a large request, so that it comes in several reads. */
export const readBytes = 4096

const pages: HttpPages = {
  health: () => ({ healthy: true, text: { status: 'ok' } }),
  readiness: () => ({ healthy: true, text: { status: 'ready' } }),
  metrics: async () => ({ contentType: 'text/plain', text: 'metric 1\n' }),
  clusterStatus: () => ({ topics: [] }),
  guard: async () => undefined
}

/** Serves HTTP over real sockets; `closed` has one reason for each connection that has ended. */
export class Server implements ConnectionOwner {
  readonly connections: Connection[] = []
  readonly closed: Array<string | undefined> = []
  readonly listener: Listener
  backlog: Backlog | undefined
  readonly #http: HttpServer

  private constructor (http: HttpServer, listener: Listener) {
    this.#http = http
    this.listener = listener
  }

  static async open (
    t: Test,
    own: Partial<HttpPages> = {},
    limits: HttpLimits = patient,
    openConsole?: OpenConsole
  ): Promise<Server> {
    const shared = new Uint8Array(readBytes)
    const pool = new FramePool(1 << 20)
    const joiner = new WriteJoiner(16384)
    const listener = await Listener.listen({
      host: '127.0.0.1',
      port: 0,
      reusePort: false,
      onError: () => {},
      accept: (handle, remote) => server.connections.push(new Connection({
        id: 1,
        handle,
        remote,
        owner: server,
        limits: { requestBytesMax: 1 << 20, unsentBytesMax: 1 << 20 },
        shared,
        pool,
        joiner
      }))
    })
    const server = new Server(new HttpServer({ ...pages, ...own }, limits, openConsole), listener)
    t.teardown(() => {
      listener.close()
      for (const connection of server.connections) connection.destroy('')
    })
    return server
  }

  handleFrame (connection: Connection): boolean {
    connection.destroy('a frame')
    return true
  }

  handleHttp (connection: Connection, first: Uint8Array): void {
    this.#http.serve(connection, first, plainListener, { admit: () => {}, backlog: this.backlog })
    first.fill(0) // as the next read would
  }

  handleDirty (connection: Connection): void {
    setImmediate(() => connection.flush())
  }
  handleClosed (connection: Connection): void {
    this.closed.push(connection.closeReason)
  }

  async ended (count: number): Promise<void> {
    while (this.closed.length < count) await new Promise(resolve => setImmediate(resolve))
  }

  /** Resolves when an answer to the first client has begun. */
  async hasResponded (): Promise<void> {
    await until(() => this.connections.length > 0 && this.connections[0]!.takeTraffic().written > 0)
  }

  async connect (t: Test): Promise<net.Socket> {
    const client = net.connect(this.listener.port, '127.0.0.1')
    client.on('error', () => {})
    t.teardown(() => client.destroy())
    await once(client, 'connect')
    return client
  }

  /** Sends `request` and returns everything that comes until the server closes. */
  async ask (t: Test, request: string): Promise<string> {
    const client = await this.connect(t)
    client.write(request)
    return await everything(client)
  }
}

export async function everything (client: net.Socket): Promise<string> {
  const chunks: Buffer[] = []
  client.on('data', chunk => chunks.push(chunk as Buffer))
  client.resume()
  await once(client, 'close')
  return Buffer.concat(chunks).toString()
}

export const request = (line: string, headers = ''): string => `${line} HTTP/1.1\r\nhost: x\r\n${headers}\r\n`
export const statusOf = (response: string): number => Number(/^HTTP\/1\.1 (\d{3}) /.exec(response)?.[1])
export const bodyOf = (response: string): string => response.slice(response.indexOf('\r\n\r\n') + 4)
