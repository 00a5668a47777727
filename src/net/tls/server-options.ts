/** The protocol versions, ciphers and options with which the broker serves TLS. */
import { constants } from 'node:crypto'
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
