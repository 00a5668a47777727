/** Self-signed certificates with any subject. */
import 'reflect-metadata'
import { KeyObject, subtle } from 'node:crypto'
import * as x509 from '@peculiar/x509'
import type { Identity } from '../../../src/cli/security/authority.ts'

/** Returns a certificate for 127.0.0.1 that is its own authority, and is valid for servers and for clients. */
export async function selfSigned (name: x509.JsonNameParams, { fromMs = Date.now() - 60_000 } = {}): Promise<Identity> {
  const keys = await subtle.generateKey({ name: 'ECDSA', namedCurve: 'P-256' }, true, ['sign', 'verify'])
  const certificate = await x509.X509CertificateGenerator.createSelfSigned({
    name: new x509.Name(name),
    keys,
    notBefore: new Date(fromMs),
    signingAlgorithm: { name: 'ECDSA', hash: 'SHA-256' },
    extensions: [
      new x509.BasicConstraintsExtension(true),
      new x509.SubjectAlternativeNameExtension([{ type: 'ip', value: '127.0.0.1' }])
    ]
  })
  return {
    cert: `${certificate.toString('pem')}\n`,
    key: KeyObject.from(keys.privateKey).export({ type: 'pkcs8', format: 'pem' }).toString()
  }
}
