/** The cluster's name server. It caches as CoreDNS does, so a replaced pod's name is outdated or unknown at first. */
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { isIPv4 } from 'node:net'

const cacheSeconds = 5
const headerBytes = 12
const types = { a: 1, aaaa: 28 }
const flags = { found: 0x8580, unknownName: 0x8583 }

export async function serveNames (host: string, addressesOf: (name: string) => string[]): Promise<void> {
  const cache = new Map<string, string[]>()
  const socket = createSocket(isIPv4(host) ? 'udp4' : 'udp6', (query, client) => {
    const labels: string[] = []
    let end = headerBytes
    for (; query[end]! > 0; end += 1 + query[end]!) {
      labels.push(query.toString('latin1', end + 1, end + 1 + query[end]!))
    }
    const [name, type] = [labels.join('.').toLowerCase(), query.readUInt16BE(end + 1)]
    if (!cache.has(name)) {
      cache.set(name, addressesOf(name))
      setTimeout(() => cache.delete(name), 1000 * cacheSeconds)
    }
    const addresses = cache.get(name)!
    const answers = addresses.filter(address => type === (isIPv4(address) ? types.a : types.aaaa)).map(bytesOf)
    const response = [
      words(query.readUInt16BE(0), addresses.length > 0 ? flags.found : flags.unknownName, 1, answers.length, 0, 0),
      query.subarray(headerBytes, end + 5),
      // Each answer begins with a pointer to the name in the question.
      ...answers.flatMap(bytes => [words(0xc000 + headerBytes, type, 1, 0, cacheSeconds, bytes.length), bytes])
    ]
    // The client's pod may be gone.
    socket.send(response, client.port, client.address, () => {})
  })
  await once(socket.bind(53, host), 'listening')
}

const words = (...values: number[]): Buffer => Buffer.from(values.flatMap(value => [value >> 8, value & 0xff]))

/** The node's IPv6 addresses all have the form `A::B`. */
function bytesOf (address: string): Buffer {
  if (isIPv4(address)) return Buffer.from(address.split('.').map(Number))
  return words(...address.replace('::', ':0:0:0:0:0:0:').split(':').map(group => parseInt(group, 16)))
}
