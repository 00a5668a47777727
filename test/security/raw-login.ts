/** SASL for a raw client, one request at a time. */
import type { ResponseToRead } from '../../src/protocol/api.ts'
import { apis } from '../../src/protocol/apis.ts'
import type { SaslMechanism } from '../../src/security/sasl/mechanisms.ts'
import { bearerAcknowledgement, writeBearer } from '../../src/security/sasl/oauth-bearer.ts'
import { writePlain } from '../../src/security/sasl/plain.ts'
import { ScramClient, ScramPassword } from '../../src/security/sasl/scram-client.ts'
import type { RawClient } from '../support/raw-client.ts'

/**
 * Logs in, or tries to, and returns the last response.
 * @param secret  the password, or the token
 */
export async function logIn (
  client: RawClient,
  mechanism: SaslMechanism,
  user: string,
  secret: string
): Promise<ResponseToRead<typeof apis.saslAuthenticate>> {
  const send = async (authBytes: Uint8Array) => await client.call(apis.saslAuthenticate, 2, { authBytes })
  const { errorCode } = await client.call(apis.saslHandshake, 1, { mechanism })
  if (errorCode !== 0) return { errorCode, errorMessage: null, authBytes: new Uint8Array(0), sessionLifetimeMs: 0 }
  if (mechanism === 'PLAIN') return await send(writePlain({ user, password: secret }))
  if (mechanism === 'OAUTHBEARER') {
    const response = await send(writeBearer(secret))
    return response.authBytes.length === 0 ? response : await send(bearerAcknowledgement)
  }
  const scram = new ScramClient(user, new ScramPassword(mechanism, secret))
  const response = await send(await scram.final((await send(scram.first())).authBytes))
  if (response.errorCode === 0) scram.verify(response.authBytes)
  return response
}
