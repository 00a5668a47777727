/** An identity provider for tests: it serves its public keys over HTTPS on loopback, and signs tokens. */
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { type CryptoKey, exportJWK, generateKeyPair, type JWK, type JWTPayload, SignJWT } from 'jose'
import type { BrokerOptions } from '../../src/index.ts'
import type { SecurityFolder } from './kit.ts'

export interface SigningKey {
  readonly privateKey: CryptoKey
  readonly jwk: JWK & { readonly kid: string, readonly alg: string }
}

export async function signingKey (kid: string, alg = 'ES256'): Promise<SigningKey> {
  const { privateKey, publicKey } = await generateKeyPair(alg)
  return { privateKey, jwk: { ...await exportJWK(publicKey), kid, alg } }
}

export class TokenIssuer {
  readonly issuer = 'https://issuer.test'
  readonly audience = 'ringmq'
  /** The published keys. The last one signs. */
  keys: SigningKey[]
  /** The number of requests for the keys so far. */
  requests = 0
  /** Takes the place of the usual response while it is set. */
  respond: ((response: ServerResponse) => void) | undefined
  /** The tokens of the registered clients, by their Authorization header. */
  readonly #tokens = new Map<string | undefined, string>()
  #origin = ''
  #caFile = ''

  constructor (key: SigningKey) {
    this.keys = [key]
  }

  /** Starts an issuer whose certificate is from the folder's CA. */
  static async start (t: { teardown(stop: () => void): void }, folder: SecurityFolder): Promise<TokenIssuer> {
    const issuer = new TokenIssuer(await signingKey('first'))
    const server = createServer(await folder.serverCertificate(), (request, response) => {
      if (request.url === '/token') return issuer.#grant(request, response)
      issuer.requests++
      if (issuer.respond === undefined) response.end(issuer.keySet)
      else issuer.respond(response)
    })
    await once(server.listen(0, '127.0.0.1'), 'listening')
    t.teardown(() => server.close().closeAllConnections())
    issuer.#origin = `https://127.0.0.1:${(server.address() as AddressInfo).port}`
    issuer.#caFile = folder.paths.ca
    return issuer
  }

  get keySet (): string {
    return JSON.stringify({ keys: this.keys.map(({ jwk }) => jwk) })
  }

  /** The settings with which a broker accepts this issuer's tokens. */
  brokerOptions () {
    return {
      oauthIssuer: this.issuer,
      oauthAudience: this.audience,
      oauthJwksUrl: `${this.#origin}/keys`,
      oauthCaFile: this.#caFile
    } satisfies BrokerOptions
  }

  /** The same settings, for a broker in a process of its own. */
  brokerVariables (): Record<string, string> {
    return {
      RINGMQ_SECURITY_OAUTH_ISSUER: this.issuer,
      RINGMQ_SECURITY_OAUTH_AUDIENCE: this.audience,
      RINGMQ_SECURITY_OAUTH_JWKS_URL: `${this.#origin}/keys`,
      RINGMQ_SECURITY_OAUTH_CA_FILE: this.#caFile
    }
  }

  /**
   * Returns a token for `User:oauth:SUBJECT` that is valid for an hour.
   * @param claims  replace the usual ones; undefined removes one
   */
  async token (subject: string, claims: JWTPayload = {}, { privateKey, jwk } = this.keys.at(-1)!): Promise<string> {
    const nowS = Math.floor(Date.now() / 1000)
    return await new SignJWT({
      iss: this.issuer,
      aud: this.audience,
      sub: subject,
      iat: nowS,
      exp: nowS + 3600,
      ...claims
    })
      .setProtectedHeader({ alg: jwk.alg, kid: jwk.kid })
      .sign(privateKey)
  }

  /** Returns the settings with which a client fetches `token` by OAuth's client credentials grant. */
  register (clientId: string, token: string): { tokenUrl: string, clientId: string, clientSecret: string } {
    const clientSecret = randomUUID()
    this.#tokens.set(`Basic ${btoa(`${clientId}:${clientSecret}`)}`, token)
    return { tokenUrl: `${this.#origin}/token`, clientId, clientSecret }
  }

  #grant ({ headers }: IncomingMessage, response: ServerResponse): void {
    const token = this.#tokens.get(headers.authorization)
    const body = token === undefined ? { error: 'invalid_client' } : { access_token: token, token_type: 'Bearer' }
    response.writeHead(token === undefined ? 401 : 200, { 'content-type': 'application/json' })
    response.end(JSON.stringify(body))
  }
}
