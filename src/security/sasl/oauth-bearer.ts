/** Reads and writes an OAUTHBEARER login message (RFC 7628): a header, then key=value pairs that each end in 0x01. */
import { SaslError } from './mechanisms.ts'
import { bytesOf, plainHeader, readHeader, textOf } from './message-text.ts'

const separator = '\x01'

/** The server's reply to a rejected token. It is the same for every cause; only the audit log records the cause. */
export const bearerRejection = bytesOf('{"status":"invalid_token"}')

/** When a server such as Kafka rejects a token, the client must acknowledge the rejection by sending this byte. */
export const bearerAcknowledgement = Uint8Array.of(1)

export interface Bearer {
  readonly token: string
  /** The identity that the client asks to act as, or '' for that of the token. */
  readonly actsAs: string
}

/** @param extensions  additional key-value pairs (KIP-342), which some hosted Kafka services require */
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
