/**
 * Parses the header with which a proxy reports the address of its client.
 *
 * ```
 *  signature (12 bytes) | version, command (1) | family, transport (1) | length (2) | addresses, ports, extensions
 * ```
 * Source: HAProxy, "The PROXY protocol", section 2.2.
 */
import { SocketAddress } from 'node:net'
import { formatAddress } from '../base/address.ts'

const signature = Buffer.from('\r\n\r\n\0\r\nQUIT\n', 'latin1')
/** The size of the header's fixed part, from the signature through the length field. */
export const prefixBytes = 16
/** The limit for the header's addresses and extensions. Real headers have only a few hundred bytes. */
const bodyBytesMax = 4096

const localCommand = 0x20
const proxyCommand = 0x21
/** Maps the header's protocol byte to the size of an IP address: 0x11 is TCP over IPv4, and 0x21 is TCP over IPv6. */
const addressBytes: Readonly<Record<number, number>> = { 0x11: 4, 0x21: 16 }

/** Returns the size of the rest of the header, or undefined if the prefix is not that of a valid header. */
export function bodyBytesOf (prefix: Buffer): number | undefined {
  const command = prefix[12]
  if (!signature.equals(prefix.subarray(0, signature.length))) return undefined
  if (command !== localCommand && command !== proxyCommand) return undefined
  const bytes = prefix.readUInt16BE(14)
  const size = addressBytesOf(prefix)
  return bytes > bodyBytesMax || (size !== undefined && bytes < 2 * size + 4) ? undefined : bytes
}

/**
 * Returns the client's `HOST:PORT`, or undefined if the header has none, as in the proxy's own health checks.
 * @param body  as many bytes as {@link bodyBytesOf} returned
 */
export function clientOf (prefix: Buffer, body: Buffer): string | undefined {
  const size = addressBytesOf(prefix)
  if (size === undefined) return undefined
  const source = body.subarray(0, size)
  // Host ACLs compare text, so an IPv6 address must have the spelling that a direct connection reports.
  const host = size === 4
    ? source.join('.')
    : new SocketAddress({ family: 'ipv6', address: source.toString('hex').match(/.{4}/g)!.join(':') }).address
  return formatAddress({ host, port: body.readUInt16BE(2 * size) })
}

const addressBytesOf = (prefix: Buffer): number | undefined =>
  prefix[12] === proxyCommand ? addressBytes[prefix[13]!] : undefined
