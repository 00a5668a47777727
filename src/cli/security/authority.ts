/**
 * A private certificate authority, which issues certificates and revocation lists. All keys are ECDSA P-256, which
 * every Kafka client supports and which makes the cheapest handshakes. No other module uses @peculiar/x509.
 */
import 'reflect-metadata'
import { createPrivateKey, KeyObject, randomBytes, subtle, type webcrypto, X509Certificate } from 'node:crypto'
import * as x509 from '@peculiar/x509'
import { systemClock } from '../../base/clock.ts'
import { RevocationList } from '../../net/tls/revocation-list.ts'
import { tags } from '../../net/tls/x509-fields.ts'
import { canonicalIp } from '../ip-address.ts'

/** A certificate and its private key (PKCS #8), both as PEM text. */
export interface Identity {
  readonly cert: string
  readonly key: string
}

/** With `hosts`, the certificate is valid only for a server; without them, only for a client. */
export interface CertificateRequest {
  readonly commonName: string
  /** Host names, which may begin with `*.`, and IP addresses. */
  readonly hosts?: readonly string[]
  /** How long the certificate is valid from now on. It never outlives the CA's own certificate. */
  readonly validMs: number
}

export const dayMs = 86_400_000
const authorityValidMs = 3650 * dayMs
/** Validity begins in the past, so that a machine whose clock is behind accepts a new certificate at once. */
const backdateMs = dayMs
const algorithm = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' }
/** Raises the x509 package's parser limit, with which a list of more than about 1,200 revocations would fail. */
const listOptions = { berOptions: { maxNodes: 10_000_000 } }

export class Authority {
  readonly identity: Identity
  readonly #certificate: x509.X509Certificate
  readonly #signingKey: webcrypto.CryptoKey

  /** @throws Error  the certificate and the key are malformed, or do not belong together */
  constructor (identity: Identity) {
    const key = createPrivateKey(identity.key)
    const certificate = new X509Certificate(identity.cert)
    if (!certificate.checkPrivateKey(key)) throw new Error('the key does not belong to the certificate')
    if (key.asymmetricKeyDetails?.namedCurve !== 'prime256v1') throw new Error('the key is not an ECDSA P-256 key')
    this.identity = identity
    this.#certificate = new x509.X509Certificate(new Uint8Array(certificate.raw))
    this.#signingKey = key.toCryptoKey(algorithm, false, ['sign'])
  }

  static async create (): Promise<Authority> {
    const keys = await newKeys()
    const certificate = await x509.X509CertificateGenerator.createSelfSigned({
      // Trust stores find a CA by its name, so the CAs of two clusters need different names.
      name: nameOf(`RingMQ CA ${randomBytes(4).toString('hex')}`),
      keys,
      ...serialAndValidity(systemClock.wallMs() + authorityValidMs),
      extensions: [
        new x509.BasicConstraintsExtension(true, 0, true),
        new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign, true),
        await x509.SubjectKeyIdentifierExtension.create(keys.publicKey)
      ]
    })
    return new Authority(identityOf(certificate, keys))
  }

  get expiresMs (): number {
    return this.#certificate.notAfter.getTime()
  }

  /** Issues a certificate for a new key. */
  async issue ({ commonName, hosts, validMs }: CertificateRequest): Promise<Identity> {
    const keys = await newKeys()
    const { serverAuth, clientAuth } = x509.ExtendedKeyUsage
    const names = hosts?.map(value => ({
      type: canonicalIp(value) === undefined ? 'dns' as const : 'ip' as const,
      value
    }))
    const certificate = await x509.X509CertificateGenerator.create({
      subject: nameOf(commonName),
      issuer: this.#certificate.subjectName,
      publicKey: keys.publicKey,
      signingKey: this.#signingKey,
      ...serialAndValidity(Math.min(systemClock.wallMs() + validMs, this.expiresMs)),
      extensions: [
        new x509.BasicConstraintsExtension(false, undefined, true),
        new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
        new x509.ExtendedKeyUsageExtension([names === undefined ? clientAuth : serverAuth]),
        ...names === undefined ? [] : [new x509.SubjectAlternativeNameExtension(names)],
        // Python 3.13 and later reject a certificate that lacks the key identifiers.
        await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
        await x509.AuthorityKeyIdentifierExtension.create(this.#certificate.publicKey)
      ]
    })
    return identityOf(certificate, keys)
  }

  /** Whether this authority signed the certificate. */
  hasIssued (cert: string): boolean {
    return new X509Certificate(cert).verify(new X509Certificate(this.identity.cert).publicKey)
  }

  /**
   * Returns a PEM list that revokes `certs`. It stays valid until the CA expires, because nothing renews it.
   *
   * @param previous this CA's earlier lists, in DER format. The certificates on them stay revoked.
   */
  async revocationList (certs: readonly string[], previous: readonly Uint8Array[] = []): Promise<string> {
    const nowMs = systemClock.wallMs()
    const dates = new Map([
      ...certs.map(cert => [new x509.X509Certificate(cert).serialNumber, new Date(nowMs)] as const),
      ...previous.flatMap(der => new x509.X509Crl(new Uint8Array(der), listOptions).entries).map(
        entry => [entry.serialNumber, entry.revocationDate] as const
      )
    ])
    const list = await x509.X509CrlGenerator.create({
      issuer: this.#certificate.subjectName,
      thisUpdate: new Date(nowMs - backdateMs),
      nextUpdate: this.#certificate.notAfter,
      signingAlgorithm: algorithm,
      signingKey: this.#signingKey,
      extensions: [
        await x509.AuthorityKeyIdentifierExtension.create(this.#certificate.publicKey),
        numberAfter(previous)
      ],
      entries: Array.from(dates, ([serialNumber, revocationDate]) => ({
        serialNumber,
        revocationDate,
        // Always give a reason. Without one, @peculiar/x509 writes an empty list of extensions, which X.509 forbids.
        reason: x509.X509CrlReason.cessationOfOperation
      }))
    })
    // Set the PEM label explicitly, because the x509 package would write "CRL", which OpenSSL does not read.
    return `${x509.PemConverter.encode(list.rawData, 'X509 CRL')}\n`
  }
}

/** Returns the CRL Number extension for the next revocation list. It orders lists even if their dates do not. */
function numberAfter (lists: readonly Uint8Array[]): x509.Extension {
  const last = lists.map(der => new RevocationList(Buffer.from(der)).number ?? 0n).reduce((a, b) => a > b ? a : b, 0n)
  const hex = (last + 1n).toString(16).replace(/^[89a-f]/, '0$&') // the first bit is the sign
  const bytes = Buffer.from(hex.length % 2 === 0 ? hex : `0${hex}`, 'hex')
  return new x509.Extension('2.5.29.20', false, Uint8Array.of(tags.integer, bytes.length, ...bytes))
}

const newKeys = async (): Promise<webcrypto.CryptoKeyPair> =>
  await subtle.generateKey(algorithm, true, ['sign', 'verify'])

/** The explicit string type keeps the package from interpreting quotes and escapes in the name. */
const nameOf = (commonName: string): x509.Name => new x509.Name([{ CN: [{ utf8String: commonName }] }])

function serialAndValidity (expiresMs: number): x509.X509CertificateCreateParamsBase {
  return {
    // The first byte keeps the number positive and its length constant.
    serialNumber: `40${randomBytes(15).toString('hex')}`,
    notBefore: new Date(systemClock.wallMs() - backdateMs),
    notAfter: new Date(expiresMs),
    signingAlgorithm: algorithm
  }
}

function identityOf (certificate: x509.X509Certificate, { privateKey }: webcrypto.CryptoKeyPair): Identity {
  return {
    cert: `${certificate.toString('pem')}\n`,
    key: KeyObject.from(privateKey).export({ type: 'pkcs8', format: 'pem' }).toString()
  }
}
