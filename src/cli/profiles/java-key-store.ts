/**
 * Opens Java's own format of key stores, JKS, which many client.properties name. It has a header, entries that are
 * each a trusted certificate or an encrypted key with its chain, and a SHA-1 of the password and all of these.
 */
import { createPrivateKey, hash, type KeyObject, X509Certificate } from 'node:crypto'
import { attempt, type KeyFile, type Password } from '../../net/tls/key-files.ts'
import { elementsIn } from '../../net/tls/x509-fields.ts'

const header = Buffer.from('feedfeed00000002', 'hex')
const digestBytes = 20
const keyTag = 1

export const isJavaKeyStore = ({ bytes }: KeyFile): boolean => header.equals(bytes.subarray(0, header.length))

/**
 * As in Java, the store's integrity is checked only if it is given a password.
 * @param keyPassword  decrypts the first key; without it, only the certificates are read
 */
export function javaStoreIn (
  { name, bytes }: KeyFile,
  password: Password,
  keyPassword?: Password
): { key: KeyObject | undefined, certificates: X509Certificate[] } {
  const body = bytes.subarray(0, -digestBytes)
  const { keys, certificates } = attempt(`${name} is cut off or damaged`, () => entriesIn(body))
  const isIntact = digest(password, Buffer.from('Mighty Aphrodite'), body).equals(bytes.subarray(-digestBytes))
  if (password.text !== undefined && !isIntact) {
    throw new Error(`${name} cannot be opened; correct the wrong password in ${password.name}`)
  }
  const key = keyPassword && keys[0] &&
    attempt(`the key in ${name} needs its password in ${keyPassword.name}`, () => decrypted(keys[0]!, keyPassword))
  return { key, certificates }
}

function entriesIn (body: Buffer): { keys: Buffer[], certificates: X509Certificate[] } {
  let at = header.length
  const take = (length: number): Buffer => {
    at += length
    return body.subarray(at - length, at)
  }
  const integer = (length = 4): number => take(length).readUIntBE(0, length)
  const keys: Buffer[] = []
  const certificates: X509Certificate[] = []
  for (let entries = integer(); entries > 0; entries--) {
    const isKey = integer() === keyTag
    // The alias and the time of creation.
    take(integer(2) + 8)
    if (isKey) keys.push(take(integer()))
    for (let count = isKey ? integer() : 1; count > 0; count--) {
      // The type, which is always X.509.
      take(integer(2))
      certificates.push(new X509Certificate(take(integer())))
    }
  }
  return { keys, certificates }
}

/** The key lies between a salt and a checksum, and is masked with a chain of digests that starts from the salt. */
function decrypted (entry: Buffer, password: Password): KeyObject {
  const [info] = elementsIn(entry)
  const [, data] = elementsIn(info!.content)
  let mask = data!.content.subarray(0, digestBytes)
  const plain = data!.content.subarray(digestBytes, -digestBytes).map((byte, index) => {
    if (index % digestBytes === 0) mask = digest(password, mask)
    return byte ^ mask[index % digestBytes]!
  })
  return createPrivateKey({ key: Buffer.from(plain), format: 'der', type: 'pkcs8' })
}

const digest = ({ text = '' }: Password, ...parts: Buffer[]): Buffer =>
  hash('sha1', Buffer.concat([Buffer.from(text, 'utf16le').swap16(), ...parts]), 'buffer')
