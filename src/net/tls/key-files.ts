/**
 * Decodes certificates and keys as other tools save them: PEM with any text around it, DER, and PKCS #12. An error
 * names the file and the remedy, and never quotes its content.
 */
import crypto, { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto'
import { decodePem } from '../../base/text/text-encoding.ts'
import { parsePkcs12 } from './pkcs12.ts'
import { elementsIn, hasSigned, tags } from './x509-fields.ts'

export interface KeyFile {
  readonly name: string
  readonly bytes: Buffer
}

export interface Password {
  /** The name of the file or setting that should hold the password, for error messages. */
  readonly name: string
  readonly text: string | undefined
}

const passwordRemedy = ({ name, text }: Password): string =>
  text === undefined ? `put its password into ${name}` : `correct the wrong password in ${name}`

const isBinary = (bytes: Buffer): boolean => bytes[0] === tags.sequence && !bytes.includes('-----BEGIN ')

export const pemOf = (label: string, der: Buffer): string =>
  `-----BEGIN ${label}-----\n${der.toString('base64').replaceAll(/.{1,64}/g, '$&\n')}-----END ${label}-----\n`

/** Decodes each PEM block with this label to DER. Throws if a block is cut off, for example in a half-copied file. */
export function blocksIn ({ name, bytes }: KeyFile, label: string): Buffer[] {
  if (isBinary(bytes)) return attempt(`${name} is cut off or damaged`, () => [...elementsIn(bytes)].map(e => e.whole))
  const text = decodePem(bytes)
  const begin = `-----BEGIN ${label}-----`
  const blocks = [...text.matchAll(new RegExp(`${begin}([^-]+)-----END ${label}-----`, 'g'))]
  const lastLine = text.slice(text.lastIndexOf('\n') + 1)
  const isCut = blocks.length !== text.split(begin).length - 1 || (lastLine !== '' && begin.startsWith(lastLine))
  if (blocks.length > 0 && !isCut) return blocks.map(([, base64]) => Buffer.from(base64!, 'base64'))
  throw new Error(
    `${name} must be PEM text with complete blocks that begin with ${begin}, or DER` +
      (text.includes('BEGIN PKCS7') ? '; convert it with "openssl pkcs7 -print_certs"' : '')
  )
}

export const certificatesIn = (file: KeyFile): X509Certificate[] =>
  blocksIn(file, 'CERTIFICATE')
    .map(der => attempt(`${file.name} has a damaged certificate`, () => new X509Certificate(der)))

export function keyIn ({ name, bytes }: KeyFile, password: Password): KeyObject {
  const passphrase = password.text ?? ''
  if (isBinary(bytes)) {
    return attempt(
      `${name} must be a PEM private key, or PKCS #8 with its password in ${password.name}`,
      () => createPrivateKey({ key: bytes, format: 'der', type: 'pkcs8', passphrase })
    )
  }
  // Kafka accepts PEM keys without line breaks, so format the key anew. A key in OpenSSL's old encrypted format is left
  // unchanged, because it has header lines, which contain a colon.
  const [block, label, body] = /-----BEGIN ([A-Z ]*PRIVATE KEY)-----([^]+?)-----END \1-----/.exec(decodePem(bytes)) ??
    []
  if (block === undefined) throw new Error(`${name} must be a PEM private key`)
  const key = body!.includes(':') ? block : pemOf(label!, Buffer.from(body!, 'base64'))
  return attempt(
    block.includes('ENCRYPTED')
      ? `${name} cannot be decrypted; ${passwordRemedy(password)}, or if the cipher is a legacy one such ` +
        'as DES, convert it with "openssl pkey -provider legacy -provider default -aes256"'
      : `${name} has a damaged key`,
    () => createPrivateKey({ key, passphrase })
  )
}

/** Opens a PKCS #12 file. Node's option `pfx` is no substitute, because it would trust the CAs in the file. */
export function storeIn (
  { name, bytes }: KeyFile,
  password: Password
): { key: KeyObject | undefined, certificates: X509Certificate[] } {
  const { parsePKCS12 = parsePkcs12 } = crypto as { parsePKCS12?: typeof parsePkcs12 }
  const conversion = 'convert it to PEM with "openssl pkcs12 -legacy -in FILE -out all.pem"'
  if (!isBinary(bytes)) {
    throw new Error(
      `${name} is not PKCS #12; convert a JKS store with ` +
        '"keytool -importkeystore -srckeystore FILE -destkeystore new.p12 -deststoretype pkcs12", and use the new file'
    )
  }
  try {
    const { privateKey, certificate, additionalCertificates } = parsePKCS12(bytes, { passphrase: password.text })
    return { key: privateKey ?? undefined, certificates: [certificate ?? [], additionalCertificates].flat() }
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException
    const cause = `${code} ${message}`
    if (/unsupported/i.test(cause)) throw new Error(`${name} uses a legacy cipher such as RC2; ${conversion}`)
    if (/mac.verify|decrypt/i.test(cause)) {
      throw new Error(`${name} cannot be decrypted; ${passwordRemedy(password)}`)
    }
    throw new Error(`${name} is cut off or damaged; if other tools can read it, ${conversion}`)
  }
}

/**
 * Sorts certificates as TLS sends them: the key's own, and then each one's issuers.
 * @returns only the certificates of that chain, or an empty list if no certificate belongs to the key
 */
export function chainOf (key: KeyObject, certificates: readonly X509Certificate[]): X509Certificate[] {
  const chain = certificates.filter(certificate => certificate.checkPrivateKey(key)).slice(0, 1)
  for (const below of chain) {
    for (const issuer of certificates) {
      if (!chain.some(({ raw }) => raw.equals(issuer.raw)) && hasSigned(issuer, below)) chain.push(issuer)
    }
  }
  return chain
}

export const keyAsPem = (key: KeyObject): string => key.export({ type: 'pkcs8', format: 'pem' }).toString()

/** Turns a failure of OpenSSL into an error with `problem` as its text. */
export function attempt<T> (problem: string, work: () => T): T {
  try {
    return work()
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    throw new Error(code === undefined ? problem : `${problem} (${code})`)
  }
}
