/** The one message of PLAIN (RFC 4616): the identity to act as, the user and the password, separated by NUL. */
import { SaslError } from './mechanisms.ts'
import { bytesOf, textOf } from './message-text.ts'

/** A limit is needed because the audit log keeps the names from failed logins in memory. Valid ones are far shorter. */
const userLengthMax = 1024

export interface PlainCredentials {
  readonly user: string
  readonly password: string
}

export function writePlain ({ user, password }: PlainCredentials): Uint8Array {
  return bytesOf(`\0${user}\0${password}`)
}

/** @throws SaslError  the message is malformed, or the client asks to act as another user */
export function readPlain (message: Uint8Array): PlainCredentials {
  const [actsAs, user = '', password = '', ...rest] = textOf(message).split('\0', 4)
  if (user === '' || password === '' || rest.length > 0) throw new SaslError('the PLAIN message is malformed')
  if (user.length > userLengthMax) throw new SaslError('the user name is too long')
  if (actsAs !== '' && actsAs !== user) throw new SaslError('a user cannot act as another')
  return { user, password }
}
