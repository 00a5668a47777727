/** Normalizes the IP addresses in arguments, because brokers compare them as text. */
import { isIP, SocketAddress } from 'node:net'

/** Returns an IP address as Node.js reports a client's, or undefined if the text is none. */
export function canonicalIp (text: string): string | undefined {
  if (isIP(text) !== 6) return isIP(text) === 4 ? text : undefined
  return new SocketAddress({ address: text, family: 'ipv6' }).address.replace(/^::ffff:(?=\d+\.)/, '')
}
