/**
 * Stands in for `crypto.parsePKCS12`, which Node.js has only since 26.10. It reads the stores (RFC 7292) that OpenSSL 3
 * and Java write by default, whose certificates are encrypted with PBKDF2 and AES (RFC 8018).
 */
import { createDecipheriv, createPrivateKey, type KeyObject, pbkdf2Sync, X509Certificate } from 'node:crypto'
import { createSecureContext } from 'node:tls'
import { childrenOf, type Element, hexOf, tags } from './x509-fields.ts'

interface Pkcs12 {
  readonly privateKey: KeyObject | null
  readonly certificate: X509Certificate | null
  readonly additionalCertificates: X509Certificate[]
}

const plainDataOid = '2a864886f70d010701'
const pbes2Oid = '2a864886f70d01050d'
const keyBagOids = ['2a864886f70d010c0a0101', '2a864886f70d010c0a0102']
const certificateBagOid = '2a864886f70d010c0a0103'
const aesBits = new Map([['608648016503040102', 128], ['608648016503040116', 192], ['60864801650304012a', 256]])
const hmacSha1Oid = '2a864886f70d0207'
const hashes = new Map([[hmacSha1Oid, 'sha1'], ['2a864886f70d0209', 'sha256'], ['2a864886f70d020b', 'sha512']])

/** @throws Error  with OpenSSL's wording, by which the caller recognises the cause */
export function parsePkcs12 (bytes: Buffer, { passphrase = '' }: { passphrase: string | undefined }): Pkcs12 {
  try {
    createSecureContext({ pfx: bytes, passphrase })
  } catch (error) {
    // This error only means that the store has no key. OpenSSL has still verified the password and the checksum.
    if (!/unable to load .*PFX/i.test((error as Error).message)) throw error
  }
  const bags = childrenOf(at({ content: bytes }, 0, 1, 1, 0, 0)).flatMap(part => {
    const isPlain = hexOf(at(part, 0)) === plainDataOid
    return childrenOf(at(isPlain ? at(part, 1, 0) : { content: decrypt(at(part, 1, 0, 1), passphrase) }, 0))
  })
  const valuesOf = (oids: readonly string[]): Element[] =>
    bags.filter(bag => oids.includes(hexOf(at(bag, 0))!)).map(bag => at(bag, 1, 0))
  const key = valuesOf(keyBagOids)[0]?.whole
  return {
    privateKey: key === undefined ? null : createPrivateKey({ key, format: 'der', type: 'pkcs8', passphrase }),
    certificate: null,
    additionalCertificates: valuesOf([certificateBagOid]).map(value => new X509Certificate(at(value, 1, 0).content))
  }
}

function decrypt (encrypted: Element, passphrase: string): Buffer {
  const [scheme, parameters] = childrenOf(at(encrypted, 1))
  if (hexOf(scheme) !== pbes2Oid) throw new Error('unsupported scheme')
  const [salt, iterations, ...optional] = childrenOf(at(parameters!, 0, 1))
  const [hmac] = childrenOf(optional.find(({ tag }) => tag === tags.sequence))
  const [cipher, iv] = childrenOf(at(parameters!, 1))
  const [bits, hash] = [aesBits.get(hexOf(cipher)!), hashes.get(hexOf(hmac) ?? hmacSha1Oid)]
  if (bits === undefined || hash === undefined) throw new Error('unsupported cipher')
  const key = pbkdf2Sync(passphrase, salt!.content, parseInt(hexOf(iterations)!, 16), bits / 8, hash)
  const decipher = createDecipheriv(`aes-${bits}-cbc`, key, iv!.content)
  return Buffer.concat([decipher.update(at(encrypted, 2).content), decipher.final()])
}

/** Returns a nested DER element, given the index of the child to take at each depth. */
const at = (parent: Pick<Element, 'content'>, first: number, ...path: number[]): Element =>
  path.reduce((element, index) => childrenOf(element)[index]!, childrenOf(parent)[first]!)
