/** Reads the fields of certificates and revocation lists that Node does not expose. OpenSSL has parsed them before. */

interface Element {
  readonly tag: number
  readonly content: Buffer
}

const [utcTime, generalizedTime] = [0x17, 0x18]
const extensionsTag = 0xa3
const authorityKeyOid = '551d23'

/** Returns the time at which a revocation list in PEM form expires, or undefined if it does not. */
export function nextUpdateMs (crl: string): number | undefined {
  const fields = signedFields(Buffer.from(crl.replaceAll(/-----[^-]+-----/g, ''), 'base64'))
  const [, next] = fields.filter(({ tag }) => tag === utcTime || tag === generalizedTime)
  if (next === undefined) return undefined
  const text = next.content.toString()
  const century = next.tag === generalizedTime ? '' : text < '50' ? '20' : '19'
  const timeMs = Date.parse(`${century}${text}`.replace(/^(....)(..)(..)(..)(..)/, '$1-$2-$3T$4:$5:'))
  return Number.isNaN(timeMs) ? undefined : timeMs
}

/** Identifies the issuer by its name and its key, because two authorities may have the same name. */
export function issuerOf ({ issuer, raw }: { readonly issuer: string, readonly raw: Buffer }): string {
  const wrapper = signedFields(raw).find(({ tag }) => tag === extensionsTag)
  const extensions = wrapper === undefined ? [] : childrenOf(childrenOf(wrapper)[0]).map(childrenOf)
  const authorityKey = extensions.find(([oid]) => oid?.content.toString('hex') === authorityKeyOid)?.at(-1)
  const [keyId] = childrenOf(childrenOf(authorityKey)[0])
  return `${issuer} ${keyId?.content.toString('hex') ?? ''}`
}

const signedFields = (der: Buffer): Element[] => childrenOf(childrenOf(childrenOf({ content: der })[0])[0])

/** Splits the content of a DER element into the elements in it. */
function childrenOf (parent: Pick<Element, 'content'> | undefined): Element[] {
  const children: Element[] = []
  for (let rest = parent?.content; rest !== undefined && rest.length >= 2;) {
    const isLong = rest[1]! >= 0x80
    const start = isLong ? 2 + rest[1]! - 0x80 : 2
    const length = isLong ? rest.subarray(2, start).reduce((sum, byte) => sum * 256 + byte, 0) : rest[1]!
    children.push({ tag: rest[0]!, content: rest.subarray(start, start + length) })
    rest = rest.subarray(start + length)
  }
  return children
}
