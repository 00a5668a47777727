/** A TCP proxy in front of any server, which can fail, delay, slow down and inspect its connections. */
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'

type State = 'up' | 'away' | 'silent' | 'mute'

/** Forwards connections from a port of 127.0.0.1, which it keeps through every outage. */
export class OutageProxy {
  port = 0
  /** Where new connections go. */
  targetPort: number
  /** Connections that clients have made, also those that were reset at once. */
  accepted = 0
  /** Bytes of clients that have arrived, forwarded or not. */
  requestBytes = 0
  /** The speed of each connection towards the server. */
  uploadBytesPerMs = Infinity
  /** Sees a client's bytes first, and may close its connection. They wait for a promise that it returns. */
  onRequest: ((bytes: Buffer, client: Socket) => Promise<unknown> | void) | undefined
  readonly #targetHost: string
  #listener: Server | undefined
  #state: State = 'up'
  readonly #clients = new Set<Socket>()
  /** Connections that have lost bytes. They stay silent for ever, as after a NAT has dropped them. */
  readonly #lost = new Set<Socket>()
  readonly #forgotten = new WeakMap<Socket, 'drop' | 'reset'>()
  #lateMs = { requests: 0, responses: 0 }

  /** Call {@link listen}, unless another listener passes its connections to {@link accept}. */
  constructor (targetPort: number, targetHost = '127.0.0.1') {
    this.#targetHost = targetHost
    this.targetPort = targetPort
  }

  /** Returns a proxy that listens until the test ends. */
  static async open (t: { teardown(close: () => void): unknown }, targetPort = 0): Promise<OutageProxy> {
    const proxy = new OutageProxy(targetPort)
    await proxy.listen()
    t.teardown(() => proxy.close())
    return proxy
  }

  async listen (port = 0): Promise<Server> {
    const listener = this.#listener = createServer(client => this.accept(client.on('error', () => {})))
    await once(listener.listen(port, '127.0.0.1'), 'listening')
    this.port = (listener.address() as AddressInfo).port
    return listener
  }

  close (): void {
    for (const client of this.#clients) client.destroy()
    this.#listener?.close()
  }

  get address (): string {
    return `127.0.0.1:${this.port}`
  }

  /** The server is gone: open connections and new ones are reset. */
  goAway (): void {
    this.#state = 'away'
    for (const client of this.#clients) reset(client)
  }

  /** The server is frozen: connections are accepted, and all bytes are dropped in both directions. */
  goSilent (): void {
    this.#state = 'silent'
  }

  /** The server gets requests and works on them, but its responses are dropped. */
  dropResponses (): void {
    this.#state = 'mute'
  }

  /** Bytes that are sent until {@link recover} arrive late, even if their sender has closed the connection by then. */
  delay (direction: 'requests' | 'responses', ms: number): void {
    this.#lateMs[direction] = ms
  }

  /**
   * Forgets the open connections as a NAT does, and tells neither end. A client's next bytes are dropped, or answered
   * with a reset. New connections work.
   */
  forget (how: 'drop' | 'reset'): void {
    for (const client of this.#clients) this.#forgotten.set(client, how)
  }

  /** Ends the outage. Connections that have lost bytes are reset, unless `keepLost` leaves them silent. */
  recover ({ keepLost = false } = {}): void {
    this.#state = 'up'
    this.#lateMs = { requests: 0, responses: 0 }
    if (!keepLost) { for (const client of this.#lost) reset(client) }
  }

  accept (client: Socket): void {
    this.accepted++
    if (this.#state === 'away') {
      reset(client)
      return
    }
    const server = connect({ host: this.#targetHost, port: this.targetPort, noDelay: true }).on('error', () => {})
    this.#clients.add(client.setNoDelay(true))
    const [toServer, toClient] = [inOrder(() => this.#lateMs.requests), inOrder(() => this.#lateMs.responses)]
    client.on('data', (bytes: Buffer) => {
      this.requestBytes += bytes.length
      const held = this.onRequest?.(bytes, client)
      if (held !== undefined) {
        client.pause()
        toServer(() => client.resume(), held)
      }
      if (this.#forgotten.get(client) === 'reset') reset(client)
      if (this.#forgotten.has(client)) return
      if (this.#state === 'silent') this.#lost.add(client)
      if (this.#state === 'mute' || !this.#lost.has(client)) toServer(() => server.write(bytes))
      if (this.uploadBytesPerMs === Infinity) return
      client.pause()
      setTimeout(() => client.resume(), bytes.length / this.uploadBytesPerMs)
    })
    server.on('data', bytes => {
      if (this.#forgotten.has(client)) return
      if (this.#state !== 'up') this.#lost.add(client)
      if (!this.#lost.has(client)) toClient(() => client.write(bytes))
    })
    server.on('close', () => {
      if (this.#state === 'up' && !this.#lost.has(client) && !this.#forgotten.has(client)) toClient(() => client.end())
    })
    client.on('close', () => {
      this.#clients.delete(client)
      this.#lost.delete(client)
      if (this.#forgotten.has(client)) server.unref()
      else toServer(() => server.destroy())
    })
  }
}

/** Node.js never closes a socket that is reset while its `end` is in flight, and the process then spins at its exit. */
function reset (socket: Socket): void {
  if (socket.writableEnded) socket.destroy()
  else socket.resetAndDestroy()
}

/** Returns one direction of a connection, in which no step overtakes a delayed one. */
function inOrder (lateMs: () => number): (step: () => unknown, after?: Promise<unknown>) => void {
  let last: Promise<unknown> | undefined
  return (step, after) => {
    if (after !== undefined) last = Promise.all([last, after]).then(() => {})
    if (lateMs() > 0) last = Promise.all([last, sleep(lateMs())])
    if (last === undefined) step()
    else last = last.then(step)
  }
}
