/** The text conventions that the SASL mechanisms share: UTF-8, escaped names and the GS2 header of RFC 5801. */
import { isUtf8 } from 'node:buffer'
import { SaslError } from './mechanisms.ts'

/** The GS2 header of a client that neither binds its login to the TLS channel nor acts as another user. */
export const plainHeader = 'n,,'

export interface Header {
  /** The header as it was sent. */
  readonly text: string
  /** The identity that the client asks to act as, or '' for its own. */
  readonly actsAs: string
}

export const bytesOf = (text: string): Uint8Array => Buffer.from(text)

/** @throws SaslError  the bytes are not UTF-8. Replacing invalid bytes would let different passwords match. */
export function textOf (message: Uint8Array): string {
  if (!isUtf8(message)) throw new SaslError('the message is not UTF-8')
  return Buffer.from(message.buffer, message.byteOffset, message.length).toString()
}

export const base64Of = (bytes: Uint8Array): string => Buffer.from(bytes).toString('base64')

/** Decodes into a new buffer outside Node's pool. Sending a pooled Buffer to a thread would copy the whole pool. */
export const fromBase64 = (text: string): Uint8Array => new Uint8Array(Buffer.from(text, 'base64'))

export const escapeName = (name: string): string => name.replaceAll('=', '=3D').replaceAll(',', '=2C')

/** @throws SaslError */
export function unescapeName (escaped: string): string {
  if (/=(?!2C|3D)/.test(escaped)) throw new SaslError('a name contains an unescaped "="')
  return escaped.replaceAll('=2C', ',').replaceAll('=3D', '=')
}

/**
 * Reads the GS2 header of a client's first message. The flag `y` says that the client supports channel binding but
 * believes the server does not. It is accepted: the broker offers none, so this cannot be a downgrade attack.
 *
 * @throws SaslError
 */
export function readHeader (message: string): Header {
  const match = /^[ny],(?:a=([^,]*))?,/.exec(message)
  if (match === null) throw new SaslError('the message has no valid header, or asks for channel binding')
  return { text: match[0], actsAs: unescapeName(match[1] ?? '') }
}
