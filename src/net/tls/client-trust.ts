/**
 * Decides whether a client's certificate chain is still valid after OpenSSL has accepted it. OpenSSL checks the
 * certificates' purposes and constraints, but only during the handshake, and it is not given the revocation lists.
 *
 * Node does not tell which path OpenSSL took, so a client is refused if any of its paths has a revoked CA.
 */
import { X509Certificate } from 'node:crypto'
import type { Revocations, TlsFiles } from '../../security/security-files.ts'
import { isRevoked } from './revocation-list.ts'
import { hasSigned, idsOf, isSameIssuer } from './x509-fields.ts'

/** The number of certificates that a client may send. Java has the same limit. */
export const chainLengthMax = 10

export class ClientTrust {
  /** The certificates of `ca.pem` that are on a revocation list, and the CAs that descend from them. */
  readonly revoked: ReadonlySet<X509Certificate>
  /** The trust anchors: the certificates of `ca.pem` that are not revoked. */
  readonly anchors: readonly X509Certificate[]
  /** The revoked CAs whose chains are rejected. A CA is exempt if `ca.pem` also has a trusted one with its key. */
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
      // A chain may lead to several CAs, and Node does not say which one OpenSSL used. Reject it if any is revoked.
      if (expiryOf(chain, this.#barred) !== undefined) return 'CERT_REVOKED'
      const expiresAtMs = expiryOf(chain, this.anchors)
      if (expiresAtMs === undefined) return 'CERT_UNTRUSTED'
      return expiresAtMs > nowMs ? expiresAtMs : 'CERT_HAS_EXPIRED'
    } catch {
      return 'CERT_REJECTED' // the client may have added a malformed certificate, which OpenSSL had no use for
    }
  }

  /** Returns the certificate's issuer if it has no revocation list while others do, unless it is in `ca.pem`. */
  unlistedIssuerOf (certificate: X509Certificate): string | undefined {
    if (this.#lists.length === 0) return undefined
    const { issuer } = idsOf(certificate)
    const isKnown = this.#lists.some(list => isSameIssuer(list.issuer, issuer)) ||
      this.anchors.some(ca => certificate.checkIssued(ca) || ca.raw.equals(certificate.raw))
    return isKnown ? undefined : issuer.name
  }
}

/**
 * Returns when the longest-lived path from a trust anchor to `chain[0]` expires, or undefined if there is no path. It
 * searches from the anchors down, so that it never verifies a signature with a key that no CA has vouched for.
 */
function expiryOf (chain: readonly X509Certificate[], anchors: readonly X509Certificate[]): number | undefined {
  const reached = anchors.map(certificate => ({ certificate, untilMs: certificate.validToDate.getTime() }))
  const left = new Set(chain)
  const { raw: leaf } = chain[0]!
  while (reached.length > 0) {
    const { certificate: issuer, untilMs } = reached.sort((a, b) => a.untilMs - b.untilMs).pop()!
    if (issuer.raw.equals(leaf)) return untilMs
    // Only a CA may issue certificates. Trust anchors skip this check, because old roots may lack the CA flag.
    if (!issuer.ca && !anchors.includes(issuer)) continue
    for (const certificate of left) {
      if (!hasSigned(issuer, certificate)) continue
      left.delete(certificate)
      reached.push({ certificate, untilMs: Math.min(untilMs, certificate.validToDate.getTime()) })
    }
  }
  return undefined
}
