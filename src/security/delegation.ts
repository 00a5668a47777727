/**
 * The protocol by which a broker lets the web console's process act on behalf of a client. That process is trusted like
 * a broker, because it runs as the same OS user and could read the secrets anyway.
 *
 * ```
 *  thread --HTTP request with a Delegation--> console --DialRequest--> the same thread
 *                                                     <--DialResponse--  then Kafka requests on this connection,
 *                                                                        or on one to another broker's link port
 * ```
 */
import type { HostPort } from '../base/address.ts'
import type { Destination } from '../base/destination.ts'
import type { RegistryAccess } from '../config/registry-settings.ts'
import type { Caller } from './caller.ts'

/** A local socket and its random key. Any local user can connect, so only peers that know the key are served. */
export interface LocalSocket {
  /** A Unix socket, or a loopback port, which is 0 until its server listens. */
  address: { readonly path: string } | HostPort
  readonly key: string
}

/** The headers that a broker adds to requests it forwards to the console. It removes a client's own copies. */
export const keyHeader = 'ringmq-console-key'
export const delegationHeader = 'ringmq-console-delegation'
/** The largest body that a broker forwards to the console. */
export const bodyBytesMax = 4 * 1024 * 1024

/** Tells the web console for whom it acts in an HTTP request. A request without this gets only static files. */
export interface Delegation {
  readonly caller: Caller
  /** Whether the caller has a session cookie from the console's login form. */
  readonly hasCookie: boolean
  readonly broker: HostPort & { readonly nodeId: number, readonly clusterId: string }
  /** The path of `http.public_url`. */
  readonly pathPrefix?: string
  /** How far the broker's date is ahead of its machine's clock, if other brokers contradict that. */
  readonly clockCorrectionMs?: number | undefined
  /** The socket to which the console sends a {@link DialRequest} to get a Kafka connection as this caller. */
  readonly dialAt: LocalSocket
}

export const writeDelegation = (delegation: Delegation): string =>
  Buffer.from(JSON.stringify(delegation)).toString('base64')

let lastRead: { readonly header: string, readonly delegation: Delegation } | undefined

/** A busy caller's requests all have the same header, so the last one is remembered. */
export function readDelegation (header: string): Delegation {
  if (lastRead?.header !== header) {
    lastRead = { header, delegation: JSON.parse(Buffer.from(header, 'base64').toString()) }
  }
  return lastRead.delegation
}

/** The console's request for a connection to a broker. It and its response are JSON, after an int32 length. */
export interface DialRequest {
  readonly key: string
  readonly caller: Caller
  /** Identifies the target broker by its default listener's address, which serves only as a name here. */
  readonly to: HostPort
}

export type DialResponse =
  { readonly kind: 'connected' } |
  { readonly kind: 'refused', readonly reason: string } |
  ({ readonly kind: 'elsewhere' } & LinkRoute)

export interface LinkRoute {
  readonly address: Destination
  /** The frame that opens the connection, in base64. The broker responds with a frame whose key is `welcomeKey`. */
  readonly hello: string
  readonly welcomeKey: number
  /** The TLS settings, or absent if connections between brokers are not encrypted. `psk` is in base64. */
  readonly tls?: { readonly options: object, readonly identity: string, readonly psk: string } | undefined
}

export function dialFrame (message: DialRequest | DialResponse): Buffer {
  const frame = Buffer.from(`\0\0\0\0${JSON.stringify(message)}`)
  frame.writeInt32BE(frame.length - 4)
  return frame
}

/** The messages from the console's process to the broker's main thread. */
export type ConsoleNews = { readonly kind: 'ready' } | { readonly kind: 'idle', readonly connections: number }

/** The broker's first message to the console's process. Each later message hands over a connection. */
export interface ConsoleStart {
  readonly key: string
  readonly idleMs: number
  readonly registry?: RegistryAccess | undefined
}
