/** Normalizes the IP addresses in arguments, because brokers compare them as text. */
import { isIP, SocketAddress } from 'node:net'

/** Returns an IP address in the form in which Node.js reports clients, or undefined if the text is no address. */
export function canonicalIp (text: string): string | undefined {
  if (isIP(text) !== 6) return isIP(text) === 4 ? text : undefined
  return new SocketAddress({ address: text, family: 'ipv6' }).address.replace(/^::ffff:(?=\d+\.)/, '')
}
