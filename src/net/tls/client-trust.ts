/**
 * Decides whether a chain that OpenSSL has accepted is still valid. OpenSSL checks purposes and constraints, but only
 * during a handshake, and knows nothing of the revocation lists.
 */
import { X509Certificate } from 'node:crypto'
import type { Revocations, TlsFiles } from '../../security/security-files.ts'
import { isRevoked } from './revocation-list.ts'
import { hasSigned, idsOf, isSameIssuer } from './x509-fields.ts'

/** The number of certificates that a client may send. Java has the same limit. */
export const chainLengthMax = 10

export class ClientTrust {
  /** The certificates of `ca.pem` that a list revokes, with the CAs below them. */
  readonly revoked: ReadonlySet<X509Certificate>
  /** The other certificates of `ca.pem`. */
  readonly anchors: readonly X509Certificate[]
  /** The revoked ones, except those whose key has another certificate in `ca.pem`. */
  readonly #barred: readonly X509Certificate[]
  readonly #lists: readonly Revocations[]

  constructor ({ ca, crl }: Pick<TlsFiles, 'ca' | 'crl'>) {
    const all = ca.map(pem => new X509Certificate(pem))
    const revoked = new Set(all.filter(certificate => isRevoked(certificate, crl)))
    for (const issuer of revoked) for (const below of all) if (hasSigned(issuer, below)) revoked.add(below)
    this.revoked = revoked
    this.anchors = all.filter(certificate => !revoked.has(certificate))
    this.#barred = [...revoked].filter(({ publicKey }) => !this.anchors.some(ca => ca.publicKey.equals(publicKey)))
    this.#lists = crl
  }

  /**
   * @param chain  the client's certificate, and then the others that it sent, in any order
   * @returns the time at which the chain expires, or OpenSSL's name for the reason why it is invalid
   */
  check (chain: readonly X509Certificate[], nowMs: number): number | string {
    if (chain.length > chainLengthMax) return 'CERT_CHAIN_TOO_LONG'
    try {
      if (chain.some(certificate => isRevoked(certificate, this.#lists))) return 'CERT_REVOKED'
      // Node does not tell which path OpenSSL has verified, and no other path has had its constraints checked.
      if (expiryOf(chain, this.#barred) !== undefined) return 'CERT_REVOKED'
      const expiresAtMs = expiryOf(chain, this.anchors)
      if (expiresAtMs === undefined) return 'CERT_UNTRUSTED'
      return expiresAtMs > nowMs ? expiresAtMs : 'CERT_HAS_EXPIRED'
    } catch {
      return 'CERT_REJECTED' // the client may have added a malformed certificate, which OpenSSL had no use for
    }
  }

  /** Returns the name of a valid certificate's issuer, if lists are in use and neither they nor `ca.pem` have it. */
  unlistedIssuerOf (certificate: X509Certificate): string | undefined {
    if (this.#lists.length === 0) return undefined
    const { issuer } = idsOf(certificate)
    const isKnown = this.#lists.some(list => isSameIssuer(list.issuer, issuer)) ||
      this.anchors.some(ca => certificate.checkIssued(ca) || ca.raw.equals(certificate.raw))
    return isKnown ? undefined : issuer.name
  }
}

/**
 * Returns the end of the longest-lived path from an anchor to the first certificate, or undefined without a path. It
 * searches from the anchors down, so that it never computes with a key that no CA has vouched for.
 */
function expiryOf (chain: readonly X509Certificate[], anchors: readonly X509Certificate[]): number | undefined {
  const reached = anchors.map(certificate => ({ certificate, untilMs: certificate.validToDate.getTime() }))
  const left = new Set(chain)
  const { raw: leaf } = chain[0]!
  while (reached.length > 0) {
    const { certificate: issuer, untilMs } = reached.sort((a, b) => a.untilMs - b.untilMs).pop()!
    if (issuer.raw.equals(leaf)) return untilMs
    // An old root may lack the extension that marks a CA.
    if (!issuer.ca && !anchors.includes(issuer)) continue
    for (const certificate of left) {
      if (!hasSigned(issuer, certificate)) continue
      left.delete(certificate)
      reached.push({ certificate, untilMs: Math.min(untilMs, certificate.validToDate.getTime()) })
    }
  }
  return undefined
}
