/** Checks a certificate that the broker serves, and its key. An error names the file and the remedy. */
import { X509Certificate } from 'node:crypto'
import { createSecureContext, rootCertificates } from 'node:tls'
import { attempt, certificatesIn, chainOf, keyAsPem, keyIn, storeIn } from '../../net/tls/key-files.ts'
import { serverOptions } from '../../net/tls/server-options.ts'
import { hasSigned } from '../../net/tls/x509-fields.ts'
import type { KeyPair } from '../../security/security-files.ts'
import { fileIn, type Files, textIn } from './read-security-files.ts'

export interface Identity {
  readonly file: string
  /** The broker's own certificate, and then its issuers. */
  readonly chain: readonly X509Certificate[]
  readonly pair: KeyPair
}

/** @param prefix  a listener's name and a dot, or empty for the certificate of all other listeners */
export const identityNames = (prefix: string) =>
  [`${prefix}cert.pem`, `${prefix}key.pem`, `${prefix}keystore.p12`, `${prefix}key.password`] as const

export function parseIdentity (files: Files, prefix: string): Identity {
  const [certName, keyName, storeName, passwordName] = identityNames(prefix)
  const text = files.has(passwordName) ? textIn(fileIn(files, passwordName)).split('\n')[0] : undefined
  const password = { name: passwordName, text }
  const isStore = files.has(storeName) && !files.has(certName)
  const file = isStore ? storeName : certName
  const { certificates, key } = isStore
    ? storeIn(fileIn(files, file), password)
    : { certificates: certificatesIn(fileIn(files, file)), key: keyIn(fileIn(files, keyName), password) }
  const chain = key === undefined ? [] : chainOf(key, certificates)
  if (chain.length === 0) {
    throw new Error(
      isStore
        ? `${file} must have a private key and its certificate; a trust store has neither`
        : `${keyName} is not the key of a certificate in ${certName}; replace both files together`
    )
  }
  const pair = { cert: chain.join(''), key: keyAsPem(key!) }
  attempt(`${file} cannot be used for TLS`, () => createSecureContext(serverOptions(pair, [])))
  return { file, chain, pair }
}

/** Returns why every client would reject the certificate, or undefined. */
export function flawOf ({ file, chain: [leaf] }: Identity, nowMs: number): string | undefined {
  // Only the first certificate counts: a chain may include an expired one that clients do not need.
  const { validFromDate, validToDate, keyUsage } = leaf!
  if (nowMs < validFromDate.getTime() || nowMs > validToDate.getTime()) {
    return `a certificate in ${file} has expired or is not valid yet; check its dates and the clock`
  }
  const purposes = keyUsage as readonly string[] | undefined
  return purposes?.some(oid => serverPurposes.includes(oid)) === false
    ? `${file} does not allow server authentication; ask its CA for the extended key usage serverAuth`
    : undefined
}

const serverPurposes = ['1.3.6.1.5.5.7.3.1', '2.5.29.37.0']

/**
 * Guesses whether the chain lacks an intermediate certificate. (The broker cannot know which roots its clients trust.)
 * Returns true for a lone certificate from an unknown issuer, or if a known intermediate issued the last certificate.
 *
 * @param authorities the CAs in `ca.pem`. Given a lone certificate, OpenSSL builds the rest of the chain from them.
 * @param earlier      certificates that the listener has served before
 */
export function lacksIntermediate (
  { chain }: Identity,
  authorities: readonly X509Certificate[],
  earlier: readonly X509Certificate[]
): boolean {
  const top = chain.at(-1)!
  const isIssuer = (issuer: X509Certificate): boolean => hasSigned(issuer, top)
  if (top.subject === top.issuer || (chain.length === 1 && authorities.some(isIssuer))) return false
  const known = [...authorities, ...earlier].filter(isIssuer)
  if (known.length === 0) return chain.length === 1
  // The issuer may look like an intermediate only because it is a root that another CA has cross-signed. Public CAs may
  // drop such a certificate from their chains, so it is not missing if Node trusts the issuer as a root.
  return known.every(({ subject, issuer }) => subject !== issuer) &&
    !rootCertificates.some(pem => isIssuer(new X509Certificate(pem)))
}
