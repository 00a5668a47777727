/** Outages on real sockets: a TCP proxy in front of any server, a broker behind one, and a blocked event loop. */
import { connect, type Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Test } from 'tap'
import type { Broker, BrokerOptions } from '../../src/index.ts'
import { openBroker, type Teardowns } from '../broker/kit.ts'
import { serve } from './kit.ts'

type State = 'up' | 'away' | 'silent' | 'mute'

/** Forwards connections to a port of 127.0.0.1 until the test ends. It keeps its own port through every outage. */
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
  #state: State = 'up'
  readonly #clients = new Set<Socket>()
  /** Connections that have lost bytes. They stay silent for ever, as after a NAT has dropped them. */
  readonly #lost = new Set<Socket>()
  readonly #forgotten = new WeakMap<Socket, 'drop' | 'reset'>()
  #lateMs = { requests: 0, responses: 0 }

  /** Use {@link open}, unless another listener passes its connections to {@link accept}. */
  constructor (targetPort: number) {
    this.targetPort = targetPort
  }

  static async open (t: Teardowns, targetPort = 0): Promise<OutageProxy> {
    const proxy = new OutageProxy(targetPort)
    proxy.port = (await serve(t, socket => proxy.accept(socket))).port
    return proxy
  }

  get address (): string {
    return `127.0.0.1:${this.port}`
  }

  /** The server is gone: open connections and new ones are reset. */
  goAway (): void {
    this.#state = 'away'
    for (const client of this.#clients) client.resetAndDestroy()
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
    if (!keepLost) { for (const client of this.#lost) client.resetAndDestroy() }
  }

  accept (client: Socket): void {
    this.accepted++
    if (this.#state === 'away') {
      client.resetAndDestroy()
      return
    }
    const server = connect({ host: '127.0.0.1', port: this.targetPort, noDelay: true }).on('error', () => {})
    this.#clients.add(client.setNoDelay(true))
    const [toServer, toClient] = [inOrder(() => this.#lateMs.requests), inOrder(() => this.#lateMs.responses)]
    client.on('data', bytes => {
      this.requestBytes += bytes.length
      if (this.#forgotten.get(client) === 'reset') client.resetAndDestroy()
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

/** Returns one direction of a connection, in which no step overtakes a delayed one. */
function inOrder (lateMs: () => number): (step: () => unknown) => void {
  let last: Promise<unknown> | undefined
  return step => {
    if (lateMs() > 0) last = Promise.all([last, sleep(lateMs())])
    if (last === undefined) step()
    else last = last.then(step)
  }
}

/** A broker in this process that advertises the address of a proxy, so that all traffic of its clients passes there. */
export async function openProxiedBroker (
  t: Test,
  options: BrokerOptions = {}
): Promise<{ broker: Broker, proxy: OutageProxy }> {
  const proxy = await OutageProxy.open(t)
  const broker = await openBroker(t, { advertisedAddr: '127.0.0.1', advertisedPort: proxy.port, ...options })
  proxy.targetPort = Number(broker.address.split(':').at(-1))
  return { broker, proxy }
}

/** Blocks the event loop as synchronous work does, but without using the CPU. A broker on this thread stops as well. */
export function blockEventLoop (ms: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms)
}
