/** PROXY v2 headers, written by hand from the specification. */

const signature = '0d0a0d0a000d0a515549540a'

/** @param kind  the bytes for command and family, and `body` the bytes after the length, in hex */
export const proxyHeader = (kind: string, body: string): Buffer =>
  Buffer.from(`${signature}${kind}${(body.length / 2).toString(16).padStart(4, '0')}${body}`, 'hex')

/** From 203.0.113.7:4660 to 192.0.2.1:9092. */
export const fromDocumentationHost = proxyHeader('2111', 'cb007107c000020112342384')
