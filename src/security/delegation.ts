/**
 * How a broker lets the console's process act for a caller. That process is trusted like a broker, because it runs as
 * the same user and could read the secrets anyway.
 *
 * ```
 *  thread --HTTP request with a Delegation--> console --DialRequest--> the same thread
 *                                                     <--DialResponse--  then Kafka requests on this connection,
 *                                                                        or on one to another broker's link port
 * ```
 */
import type { HostPort } from '../base/address.ts'
import type { Caller } from './caller.ts'

/** A Unix socket. Any local user can connect to it, so it serves only peers that know its random key. */
export interface LocalSocket {
  readonly path: string
  readonly key: string
}

/** The headers that a thread adds to a request. It removes any that the client has sent under these names. */
export const keyHeader = 'ringmq-console-key'
export const delegationHeader = 'ringmq-console-delegation'

/** A request without a delegation gets only the files of the page. */
export interface Delegation {
  readonly caller: Caller
  /** Whether the caller has logged in with the form. */
  readonly hasCookie: boolean
  readonly broker: HostPort & { readonly nodeId: number, readonly clusterId: string }
  /** The path of `http.public_url`. */
  readonly pathPrefix?: string
  /** Takes a {@link DialRequest}. */
  readonly dialAt: LocalSocket
}

export const writeDelegation = (delegation: Delegation): string =>
  Buffer.from(JSON.stringify(delegation)).toString('base64')

export const readDelegation = (header: string): Delegation => JSON.parse(Buffer.from(header, 'base64').toString())

/** The request and the response are JSON text, each after its length as an int32. */
export interface DialRequest {
  readonly key: string
  readonly caller: Caller
  /** A broker's address on the default listener, which may be unreachable from here. */
  readonly to: HostPort
}

export type DialResponse =
  { readonly kind: 'connected' } |
  { readonly kind: 'refused', readonly reason: string } |
  ({ readonly kind: 'elsewhere' } & LinkRoute)

export interface LinkRoute {
  readonly address: HostPort
  /** The frame that opens the connection, in base64. The broker responds with a frame whose key is `welcomeKey`. */
  readonly hello: string
  readonly welcomeKey: number
  /** Absent if the links are not encrypted. `psk` is in base64. */
  readonly tls?: { readonly options: object, readonly identity: string, readonly psk: string } | undefined
}

export function dialFrame (message: DialRequest | DialResponse): Buffer {
  const frame = Buffer.from(`\0\0\0\0${JSON.stringify(message)}`)
  frame.writeInt32BE(frame.length - 4)
  return frame
}

/** The messages from the console's process to the broker's main thread. */
export type ConsoleNews = { readonly kind: 'ready' } | { readonly kind: 'idle', readonly connections: number }

/** The first message in the other direction. Each later one comes with a connection. */
export interface ConsoleStart {
  readonly key: string
  readonly idleMs: number
}
