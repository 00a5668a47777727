/** Reads the names in a certificate's subject. */
import type { X509Certificate } from 'node:crypto'
import type { PeerCertificate } from '../client-socket.ts'
import { childrenOf, type Element, fieldsOf, tags } from './x509-fields.ts'

/**
 * Returns the subject in the form of RFC 2253. Node escapes the values as that demands, but lists the relative names
 * in the opposite order, one a line, and returns undefined for an empty subject.
 */
export function subjectOf (certificate: X509Certificate): string {
  const lines = (certificate.subject as string | undefined)?.split('\n') ?? []
  return lines.reverse().map(line => line.split(' + ').reverse().join('+')).join(',')
}

/** Returns the common name without escapes, or undefined unless there is exactly one. */
export function commonNameOf (certificate: X509Certificate): string | undefined {
  const names = (certificate.toLegacyObject().subject as { CN?: string | string[] } | undefined)?.CN
  return typeof names === 'string' ? names : undefined
}

/** The attribute types of a subject that RFC 2253 has names for, by OID. */
const typeNames: Readonly<Partial<Record<string, string>>> = {
  '2.5.4.3': 'CN',
  '2.5.4.6': 'C',
  '2.5.4.7': 'L',
  '2.5.4.8': 'ST',
  '2.5.4.9': 'STREET',
  '2.5.4.10': 'O',
  '2.5.4.11': 'OU',
  '0.9.2342.19200300.100.1.1': 'UID',
  '0.9.2342.19200300.100.1.25': 'DC'
}
const utf8String = 0x0c
/** The DER tags of the one-byte string types: PrintableString, TeletexString, IA5String and GeneralString. */
const byteStrings = [0x13, 0x14, 0x16, 0x1b]

/** Formats the subject as Kafka does: with Java's extra escapes, and unnamed attribute types as `OID=#hex`. */
export function kafkaSubjectOf (certificate: X509Certificate): string {
  const [, , , , subject] = fieldsOf(certificate)
  return childrenOf(subject).reverse().map(name => childrenOf(name).map(attributeAsText).join('+')).join(',')
}

function attributeAsText (attribute: Element): string {
  const [id, value] = childrenOf(attribute) as [Element, Element]
  const oid = oidOf(id.content)
  const [name, text] = [typeNames[oid], stringOf(value)]
  if (name === undefined || text === undefined) return `${name ?? oid}=#${value.whole.toString('hex')}`
  const escaped = text.replaceAll(/[,=+<>#;"\\]|^[ \r]+|[ \r]+$/g, found => found.replaceAll(/./gs, '\\$&'))
  return `${name}=${escaped.replaceAll('\0', '\\00')}`
}

function stringOf ({ tag, content }: Element): string | undefined {
  if (tag === tags.bmpString) return Buffer.from(content).swap16().toString('utf16le')
  return tag === utf8String ? content.toString() : byteStrings.includes(tag) ? content.toString('latin1') : undefined
}

function oidOf (bytes: Buffer): string {
  const arcs: bigint[] = []
  let arc = 0n
  for (const byte of bytes) {
    arc = arc << 7n | BigInt(byte & 0x7f)
    if (byte >= 0x80) continue
    // DER encodes the first two components of an OID as one number, 40 * first + second.
    arcs.push(...arcs.length > 0 ? [arc] : arc < 80n ? [arc / 40n, arc % 40n] : [2n, arc - 80n])
    arc = 0n
  }
  return arcs.join('.')
}

export function namesOf (certificate: X509Certificate): PeerCertificate {
  const [subject, kafkaSubject] = [subjectOf(certificate), kafkaSubjectOf(certificate)]
  return { subject, commonName: commonNameOf(certificate), ...kafkaSubject === subject ? {} : { kafkaSubject } }
}
