/** The protocol versions, ciphers and options with which the broker serves TLS. */
import { constants, X509Certificate } from 'node:crypto'
import type tls from 'node:tls'
import type { KeyPair } from '../../security/security-files.ts'

/** Only suites with forward secrecy and authenticated encryption. AES-128 comes first, because it costs least. */
const ciphers = [
  'TLS_AES_128_GCM_SHA256',
  'TLS_AES_256_GCM_SHA384',
  'TLS_CHACHA20_POLY1305_SHA256',
  'ECDHE+AESGCM+AES128',
  'ECDHE+AESGCM',
  'ECDHE+CHACHA20'
].join(':')

/** Turns off session tickets, Node's only default way to resume TLS. Resuming would skip certificate and key checks. */
export const secureOptions = constants.SSL_OP_NO_TICKET | constants.SSL_OP_NO_RENEGOTIATION

/** Returns the TLS options for client ports. Always sets `ca`, because Node would otherwise trust the public CAs. */
export function serverOptions ({ cert, key }: KeyPair, ca: readonly string[]): tls.SecureContextOptions {
  return {
    cert,
    key,
    ca: [...ca],
    minVersion: 'TLSv1.2',
    ciphers,
    honorCipherOrder: true,
    secureOptions
  }
}

const clientAuthentication = '1.3.6.1.5.5.7.3.2'
/** OpenSSL's trust settings in DER, with that one purpose, as `openssl x509 -addtrust clientAuth` appends them. */
const trustedForClients = Buffer.from('300c300a06082b06010505070302', 'hex')

/**
 * Marks a CA as trusted, so that OpenSSL accepts its clients even without its root. The mark overrides the purposes
 * that the CA names, so one that excludes clients gets none.
 */
export function asTrustAnchor (pem: string): string {
  const { raw, keyUsage: purposes } = new X509Certificate(pem)
  if (purposes?.includes(clientAuthentication) === false) return pem
  const lines = Buffer.concat([raw, trustedForClients]).toString('base64').match(/.{1,64}/g)!
  return ['-----BEGIN TRUSTED CERTIFICATE-----', ...lines, '-----END TRUSTED CERTIFICATE-----'].join('\n')
}
