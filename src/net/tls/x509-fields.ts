/** Reads DER, and the fields of certificates that Node does not expose (RFC 5280, section 4.1). */
import type { X509Certificate } from 'node:crypto'

export interface Element {
  readonly tag: number
  readonly content: Buffer
  /** The element with its tag and length. */
  readonly whole: Buffer
}

/** Identifies a certificate authority (CA). The key id is needed because two CAs may have the same name. */
export interface IssuerId {
  readonly name: string
  readonly keyId: string | undefined
}

export const tags = { integer: 2, bmpString: 0x1e, sequence: 0x30, keyId: 0x80, first: 0xa0, extensions: 0xa3 } as const
const [subjectKeyOid, authorityKeyOid] = ['551d0e', '551d23']

/** Splits bytes into DER elements. @throws Error  the last one is cut off */
export function* elementsIn (bytes: Buffer): Generator<Element> {
  for (let at = 0; at < bytes.length;) {
    const first = bytes.readUInt8(at + 1)
    const lengthBytes = first < 0x80 ? 0 : first - 0x80
    const start = at + 2 + lengthBytes
    const end = start + (first < 0x80 ? first : bytes.readUIntBE(at + 2, lengthBytes))
    if (end > bytes.length) throw new Error('it is cut off')
    yield { tag: bytes[at]!, content: bytes.subarray(start, end), whole: bytes.subarray(at, end) }
    at = end
  }
}

export const childrenOf = (parent: Pick<Element, 'content'> | undefined): Element[] =>
  parent === undefined ? [] : [...elementsIn(parent.content)]

export const hexOf = (element: Element | undefined): string | undefined => element?.content.toString('hex')

/** Returns the signed fields of a certificate, without its version. */
export const fieldsOf = ({ raw }: X509Certificate): Element[] =>
  childrenOf(childrenOf(childrenOf({ content: raw })[0])[0]).filter(({ tag }) => tag !== tags.first)

/** Returns a certificate's serial number, and the ids of its issuer and of itself. */
export function idsOf (certificate: X509Certificate): { serial: string, issuer: IssuerId, subject: IssuerId } {
  const fields = fieldsOf(certificate)
  const [serial, , issuer, , subject] = fields
  const extensions = fields.find(({ tag }) => tag === tags.extensions)
  return {
    serial: hexOf(serial)!,
    issuer: issuerIdOf(issuer!, extensions),
    subject: { name: nameOf(subject!), keyId: hexOf(extensionOf(extensions, subjectKeyOid)) }
  }
}

export function issuerIdOf (name: Element, extensions: Element | undefined): IssuerId {
  const keyId = childrenOf(extensionOf(extensions, authorityKeyOid)).find(({ tag }) => tag === tags.keyId)
  return { name: nameOf(name), keyId: hexOf(keyId) }
}

export const isSameName = (a: IssuerId, b: IssuerId): boolean => a.name.toLowerCase() === b.name.toLowerCase()

export const isSameIssuer = (a: IssuerId, b: IssuerId): boolean =>
  isSameName(a, b) && (a.keyId === undefined || b.keyId === undefined || a.keyId === b.keyId)

export const hasSigned = (issuer: X509Certificate, certificate: X509Certificate): boolean =>
  certificate.checkIssued(issuer) && certificate.verify(issuer.publicKey)

export function extensionOf (wrapper: Element | undefined, oid: string): Element | undefined {
  const extensions = childrenOf(childrenOf(wrapper)[0]).map(childrenOf)
  return childrenOf(extensions.find(([id]) => hexOf(id) === oid)?.at(-1))[0]
}

/** Normalizes an X.509 name for comparison. A CA's revocation lists may encode or space its name differently. */
function nameOf (name: Element): string {
  return childrenOf(name).flatMap(childrenOf).reverse().map(attribute => {
    const { tag, content } = childrenOf(attribute)[1]!
    const text = tag === tags.bmpString ? Buffer.from(content).swap16().toString('utf16le') : content.toString()
    return text.trim().replaceAll(/\s+/g, ' ')
  }).join(', ')
}
