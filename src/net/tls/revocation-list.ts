/**
 * Parses certificate revocation lists (RFC 5280, section 5.1). OpenSSL's own check is unusable, because it needs a list
 * from every CA in a chain. A list can name hundreds of thousands of certificates, so no object tree is built.
 */
import { constants, hash, verify, type X509Certificate } from 'node:crypto'
import { nextTurn } from '../../base/host/real-timers.ts'
import type { Revocations } from '../../security/security-files.ts'
import {
  childrenOf,
  type Element,
  elementsIn,
  extensionOf,
  hexOf,
  idsOf,
  isSameIssuer,
  type IssuerId,
  issuerIdOf,
  tags
} from './x509-fields.ts'

const entriesPerTurn = 5000
const [utcTime, generalizedTime] = [0x17, 0x18]
const [numberOid, deltaOid, distributionPointOid] = ['551d14', '551d1b', '551d1c']
const pssOid = '2a864886f70d01010a'
/** The OIDs of each hash function, and of RSA, ECDSA and DSA with it. EdDSA and ML-DSA name no hash function. */
const hashes = {
  sha1: ['2b0e03021a', '2a864886f70d010105', '2a8648ce3d0401', '2a8648ce380403'],
  sha224: ['608648016503040204', '2a864886f70d01010e', '2a8648ce3d040301', '608648016503040301'],
  sha256: ['608648016503040201', '2a864886f70d01010b', '2a8648ce3d040302', '608648016503040302'],
  sha384: ['608648016503040202', '2a864886f70d01010c', '2a8648ce3d040303'],
  sha512: ['608648016503040203', '2a864886f70d01010d', '2a8648ce3d040304']
}

export class RevocationList {
  readonly issuer: IssuerId
  /** Whether this is a delta list, which has only the changes since a full revocation list. */
  readonly isDelta: boolean
  /** The issuing distribution point, which tells lists apart if a CA divides its certificates among several. */
  readonly part: string | undefined
  /** The CRL number, which rises with each list that the CA issues. Undefined if the CA does not number them. */
  readonly number: bigint | undefined
  /** Lists with the same entries have the same digest. */
  readonly digest: string
  readonly entryBytes: number
  readonly issuedAtMs: number
  /** When the CA's next list is due (`nextUpdate`), or Infinity if this list does not say. */
  readonly expiresAtMs: number
  readonly #signed: Buffer
  readonly #algorithm: Element[]
  readonly #signature: Buffer
  readonly #entries: Buffer

  /** @throws Error  if the bytes are not a revocation list */
  constructor (der: Buffer) {
    const [signed, algorithm, signature] = childrenOf(childrenOf({ content: der })[0])
    const [, issuer, thisUpdate, ...rest] = childrenOf(signed).filter(({ tag }) => tag !== tags.integer)
    if (signature === undefined || timeOf(thisUpdate) === undefined) throw new Error('it is no revocation list')
    const extensions = rest.find(({ tag }) => tag === tags.first)
    this.issuer = issuerIdOf(issuer!, extensions)
    this.isDelta = extensionOf(extensions, deltaOid) !== undefined
    this.part = hexOf(extensionOf(extensions, distributionPointOid))
    const number = hexOf(extensionOf(extensions, numberOid))
    this.number = number === undefined ? undefined : BigInt(`0x${number}`)
    this.issuedAtMs = timeOf(thisUpdate)!
    this.expiresAtMs = timeOf(rest[0]) ?? Infinity
    this.#signed = signed!.whole
    this.#algorithm = childrenOf(algorithm)
    this.#signature = signature.content.subarray(1)
    this.#entries = rest.find(({ tag }) => tag === tags.sequence)?.content ?? Buffer.alloc(0)
    this.digest = hash('sha256', this.#entries).slice(0, 16)
    this.entryBytes = this.#entries.length
  }

  isSignedBy ({ publicKey: key }: X509Certificate): boolean {
    const [oid, parameters] = this.#algorithm
    try {
      if (hexOf(oid) !== pssOid) return verify(hashOf(oid), this.#signed, key, this.#signature)
      const [hashOid] = childrenOf(childrenOf(childrenOf(parameters).find(({ tag }) => tag === tags.first))[0])
      const padding = constants.RSA_PKCS1_PSS_PADDING
      return verify(hashOf(hashOid) ?? 'sha1', this.#signed, { key, padding }, this.#signature)
    } catch {
      return false // the algorithm is for another type of key
    }
  }

  /** Groups the revoked serial numbers by their last byte, without blocking. @throws Error  if an entry is damaged */
  async serials (): Promise<Revocations['serials']> {
    const groups: Record<string, string[]> = {}
    let count = 0
    for (const entry of elementsIn(this.#entries)) {
      const [number] = elementsIn(entry.content)
      const serial = hexOf(number)!
      const group = groups[serial.slice(-2)] ??= []
      group.push(serial)
      if (++count % entriesPerTurn === 0) await nextTurn()
    }
    return Object.fromEntries(Object.entries(groups).map(([end, serials]) => [end, `,${serials.join()},`]))
  }
}

export function isRevoked (certificate: X509Certificate, lists: readonly Revocations[]): boolean {
  if (lists.length === 0) return false
  const { serial, issuer } = idsOf(certificate)
  return lists.some(list =>
    isSameIssuer(list.issuer, issuer) && list.serials[serial.slice(-2)]?.includes(`,${serial},`)
  )
}

const hashOf = (oid: Element | undefined): string | undefined =>
  Object.entries(hashes).find(([, oids]) => oids.includes(hexOf(oid)!))?.[0]

function timeOf (element: Element | undefined): number | undefined {
  if (element?.tag !== utcTime && element?.tag !== generalizedTime) return undefined
  const text = element.content.toString()
  const century = element.tag === generalizedTime ? '' : text < '50' ? '20' : '19'
  const timeMs = Date.parse(`${century}${text}`.replace(/^(....)(..)(..)(..)(..)/, '$1-$2-$3T$4:$5:'))
  return Number.isNaN(timeMs) ? undefined : timeMs
}
