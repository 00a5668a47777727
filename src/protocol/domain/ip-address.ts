/** Normalizes IP addresses for comparison, because Java and Node.js write the same IPv6 address differently. */

/**
 * Returns an IP address in the form that a caller's host has, or undefined if the text is not an IP address. For
 * example, Java's `0:0:0:0:0:0:0:1` becomes `::1`, and an IPv4 address loses its IPv6 form.
 */
export function canonicalAddress (text: string): string | undefined {
  if (/^(?:(?:25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)(?:\.(?!$)|$)){4}$/.test(text)) return text
  const address = /^([\da-f:.]+)(?:%.+)?$/i.exec(text)?.[1]
  const short = address === undefined ? undefined : URL.parse(`http://[${address}]`)?.hostname.slice(1, -1)
  const mapped = /^::ffff:(\w+):(\w+)$/.exec(short ?? '')
  if (mapped === null) return short
  return mapped.slice(1).map(half => parseInt(half, 16)).flatMap(half => [half >> 8, half & 0xff]).join('.')
}
