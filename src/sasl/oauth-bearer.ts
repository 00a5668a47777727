/** The client's message of OAUTHBEARER (RFC 7628): a header, then pairs of key and value that each end with 0x01. */
import { SaslError } from './mechanisms.ts'
import { bytesOf, plainHeader, readHeader, textOf } from './message-text.ts'

const separator = '\x01'

/** The challenge for a rejected token. It is the same for every cause, which only the audit log learns. */
export const bearerRejection = bytesOf('{"status":"invalid_token"}')

/** A client's response to a challenge, by which a server such as Kafka reports a rejected token. */
export const bearerAcknowledgement = Uint8Array.of(1)

export interface Bearer {
  readonly token: string
  /** The identity that the client asks to act as, or '' for that of the token. */
  readonly actsAs: string
}

/** @param extensions  further pairs (KIP-342), which some hosted services need */
export function writeBearer (token: string, extensions: Readonly<Record<string, string>> = {}): Uint8Array {
  const pairs = [`auth=Bearer ${token}`, ...Object.entries(extensions).map(([key, value]) => `${key}=${value}`)]
  return bytesOf([plainHeader, ...pairs, separator].join(separator))
}

/**
 * Reads the token, and ignores extensions.
 * @throws SaslError
 */
export function readBearer (message: Uint8Array): Bearer {
  const text = textOf(message)
  const header = readHeader(text)
  const pairs = text.slice(header.text.length)
  const auth = pairs.split(separator).find(pair => pair.startsWith('auth='))
  const token = /^auth=Bearer +([\w.~+/-]+=*)$/i.exec(auth ?? '')?.[1]
  if (token === undefined || !pairs.startsWith(separator) || !pairs.endsWith(separator + separator)) {
    throw new SaslError('the OAUTHBEARER message is malformed')
  }
  return { token, actsAs: header.actsAs }
}
