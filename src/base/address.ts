/** Parses and formats `HOST:PORT` (IPv6 addresses in brackets), and defines the addresses of peer brokers. */
import type { MemberId, NodeId } from './ids.ts'

export interface HostPort {
  readonly host: string
  readonly port: number
}

/** A member of the cluster, with the `raft_addr` at which other brokers reach it. */
export interface PeerAddress extends HostPort {
  readonly member: MemberId
  readonly nodeId: NodeId
}

/** One of the initial voters of the metadata group. */
export interface Founder extends PeerAddress {
  readonly nodeName: string
  /**
   * The id of this initial voter's data folder. A broker with another folder does not count as this voter, even if it
   * has the same name and address.
   */
  readonly directoryId: string
  /** Set only in a cluster that restores a backup, which places replicas before any broker has registered its rack. */
  readonly rack?: string
  /** The defaults of topics that its configuration names. Also set only for a restore. */
  readonly topicDefaults?: Readonly<Record<string, string>>
}

/**
 * The host names that are accepted from another broker. A null byte would make node:net throw, whereas other bad names
 * only fail to connect.
 */
export const hostPattern = /^[^\s\0]{0,255}$/

/** Matches `HOST:PORT`, where the host has no colon or is an IPv6 address in brackets. */
const pattern = /^(?:\[([\da-f:.]+(?:%[\w.-]+)?)\]|([^\s:[\]/@?#]{1,255})):(\d{1,5})$/i

/** Parses `HOST:PORT`. Returns undefined if the text is malformed or the port is not from 1 to 65535. */
export function parseAddress (text: string): HostPort | undefined {
  const [, inBrackets, plain, digits] = pattern.exec(text.trim()) ?? []
  const port = Number(digits)
  const host = (inBrackets ?? plain)?.toLowerCase()
  return host === undefined || !(port >= 1 && port <= 65535) ? undefined : { host, port }
}

/** As {@link parseAddress}, but also accepts port 0, for which the operating system chooses a free one. */
export function parseBindAddress (text: string): HostPort | undefined {
  if (!text.endsWith(':0')) return parseAddress(text)
  const address = parseAddress(`${text.slice(0, -1)}1`)
  return address === undefined ? undefined : { host: address.host, port: 0 }
}

export const defaultPort = 9092

/** Splits a valid `HOST` or `HOST:PORT`. */
export function parseBroker (address: string): HostPort {
  const { host, port } = /^\[?(?<host>[^\]]+?)\]?(?::(?<port>\d+))?$/.exec(address)!.groups!
  return { host: host!, port: port === undefined ? defaultPort : Number(port) }
}

export function formatAddress ({ host, port }: HostPort): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`
}

/** Whether the text is a host name, an IPv4 address, or an IPv6 address without brackets. */
export function isHost (text: string): boolean {
  return /^[^\s\0:/@?#[\],]{1,255}$/.test(text) || /^(?=.*:.*:)[\da-f:.]+(%[\w.-]+)?$/i.test(text)
}

/** Whether a valid host is a name, and not an IP address. */
export function isHostName (host: string): boolean {
  return !/^[\d.]+$|:/.test(host)
}

/** Whether the host stands for all interfaces of the machine. Other machines cannot connect to such an address. */
export function isWildcard (host: string): boolean {
  return host === '0.0.0.0' || host === '::'
}

/** Whether only programs on this machine can connect to the host. */
export function isLoopback (host: string): boolean {
  return /^(127(\.\d+){3}|::1|localhost)$/i.test(host)
}
