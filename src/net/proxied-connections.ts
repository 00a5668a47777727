/**
 * Reads the PROXY header of each connection that comes from a listener's proxies, and passes the connection on with the
 * address of the real client. Connections from other addresses pass unchanged, so their headers are never believed.
 */
import net from 'node:net'
import { parseAddress } from '../base/address.ts'
import { realTimers } from '../base/host/real-timers.ts'
import { FirstReader } from './first-reader.ts'
import type { ListenOptions } from './listener.ts'
import { bodyBytesOf, clientOf, prefixBytes } from './proxy-header.ts'

export interface ProxiedOptions {
  /** IP addresses, or networks such as `10.0.0.0/8`. */
  readonly proxies: readonly string[]
  /** Called with the socket's handle. The PROXY header has been read, but none of the client's own bytes. */
  readonly accept: ListenOptions['accept']
  /** Called for a connection that is closed because its header is wrong or missing. */
  readonly onRejected: (remote: string, reason: string) => void
  /** The timeout for a header, and the most connections that may wait for one before the oldest is closed. */
  readonly limits?: { readonly headerMs: number, readonly waitingMax: number }
}

const defaultLimits = { headerMs: 10_000, waitingMax: 1024 }

export class ProxiedConnections {
  readonly #options: ProxiedOptions
  readonly #proxies = new net.BlockList()
  /** For each connection without a complete header, oldest first, the function that closes it. */
  readonly #waiting = new Set<(reason?: string) => void>()

  constructor (options: ProxiedOptions) {
    this.#options = options
    for (const proxy of options.proxies) {
      const [host, bits] = proxy.split('/') as [string, string?]
      if (bits === undefined) this.#proxies.addAddress(host, familyOf(host))
      else this.#proxies.addSubnet(host, Number(bits), familyOf(host))
    }
  }

  accept (handle: unknown, remote: string): void {
    const host = parseAddress(remote)?.host ?? ''
    if (this.#proxies.check(host, familyOf(host))) this.#readHeader(handle, remote)
    else this.#options.accept(handle, remote)
  }

  /** Closes the connections that have not been passed on. */
  close (): void {
    for (const drop of this.#waiting) drop()
  }

  #readHeader (handle: unknown, remote: string): void {
    const { accept, onRejected, limits: { headerMs, waitingMax } = defaultLimits } = this.#options
    const prefix = Buffer.alloc(prefixBytes)
    let part = prefix
    let filled = 0
    const drop = (reason?: string): void => {
      if (!this.#waiting.delete(drop)) return
      realTimers.clearTimeout(timer)
      socket.destroy()
      if (reason !== undefined) onRejected(remote, reason)
    }
    const passOn = (): void => {
      if (socket.destroyed || !this.#waiting.delete(drop)) return
      realTimers.clearTimeout(timer)
      accept(reader.release(), clientOf(prefix, part) ?? remote)
    }
    const callback = (count: number): boolean => {
      filled += count
      if (filled < part.length) return true
      const bodyBytes = part === prefix ? bodyBytesOf(prefix) : 0
      if (bodyBytes === undefined) drop('it does not begin with a PROXY v2 header')
      else if (bodyBytes > 0) [part, filled] = [Buffer.alloc(bodyBytes), 0]
      return part.length > filled
    }
    // Each read asks for no more than the rest of the header, so that the client's own bytes stay unread.
    const buffer = (): Uint8Array => filled < part.length ? part.subarray(filled) : prefix
    const reader = new FirstReader(handle, { buffer, callback }, passOn)
    const { socket } = reader
    const timer = realTimers.setTimeout(drop, headerMs, `no PROXY v2 header arrived within ${headerMs} ms`).unref()
    // A health check that only connects and leaves is not worth a log line.
    socket.on('error', () => drop()).on('close', () => drop())
    this.#waiting.add(drop)
    const [oldest] = this.#waiting
    if (this.#waiting.size > waitingMax) oldest!('too many connections wait for their PROXY v2 header')
  }
}

const familyOf = (host: string): net.IPVersion => host.includes(':') ? 'ipv6' : 'ipv4'
