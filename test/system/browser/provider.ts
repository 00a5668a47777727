/** A real OpenID Connect provider on loopback, with a login page that loads nothing from elsewhere. */
import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { decodeJwt, exportJWK, generateKeyPair, type JWTPayload, SignJWT } from 'jose'
import Provider from 'oidc-provider'
import type { Test } from 'tap'
import type { SecurityFolder } from '../../security/kit.ts'

export const clientSecret = 'a secret: with+signs'

const loginPage = '<!doctype html><link rel="icon" href="data:,"><form><input name="user" aria-label="Account">' +
  '<button>Continue</button><button name="cancel">Cancel</button></form>'

export async function startProvider (
  t: Test,
  folder: SecurityFolder,
  publicUrl: string,
  proof: 'none' | 'client_secret_basic' | 'client_secret_post' = 'client_secret_post'
) {
  const server = createServer(await folder.serverCertificate())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => server.close().closeAllConnections())
  const issuer = `https://127.0.0.1:${(server.address() as AddressInfo).port}`
  const { privateKey } = await generateKeyPair('ES256', { extractable: true })
  const header = { alg: 'ES256', kid: 'only' }
  const provider = new Provider(issuer, {
    clients: [{
      client_id: 'console',
      client_secret: clientSecret,
      token_endpoint_auth_method: proof,
      redirect_uris: [`${publicUrl}/ui/sign-in/callback`],
      id_token_signed_response_alg: 'ES256'
    }],
    clientAuthMethods: [proof],
    jwks: { keys: [{ ...await exportJWK(privateKey), ...header }] },
    cookies: { keys: ['test'] },
    features: { devInteractions: { enabled: false } },
    pkce: { required: () => true },
    claims: { profile: ['preferred_username', 'email', 'email_verified'] },
    ttl: { IdToken: 300, AccessToken: 300, Interaction: 600, Session: 600, Grant: 600 },
    findAccount: (_context, sub) => ({
      accountId: sub,
      claims: () => ({
        sub,
        preferred_username: `${sub}.smith`,
        email: 'anna@example.com',
        email_verified: sub === 'anna'
      })
    }),
    renderError: (context, error) => {
      context.body = error
    }
  })

  /** `claims` replace those of ID tokens, which `key` then signs. */
  const faults: { isDown?: boolean, claims?: JWTPayload, key?: typeof privateKey } = {}
  const sign = async (claims: JWTPayload): Promise<string> =>
    await new SignJWT(claims).setProtectedHeader(header).sign(faults.key ?? privateKey)
  provider.use(async (context, next) => {
    await next()
    const body = context.body as { id_token?: string } | undefined
    if (body?.id_token && faults.claims) {
      body.id_token = await sign({ ...decodeJwt<object>(body.id_token), ...faults.claims })
    }
  })

  async function interact (request: IncomingMessage, response: ServerResponse): Promise<unknown> {
    const query = new URL(request.url!, issuer).searchParams
    const accountId = query.get('user')
    if (accountId === null) return response.setHeader('content-type', 'text/html').end(loginPage)
    if (query.has('cancel')) return await provider.interactionFinished(request, response, { error: 'access_denied' })
    const grant = new provider.Grant({ accountId, clientId: 'console' })
    grant.addOIDCScope('openid profile')
    await provider.interactionFinished(request, response, {
      login: { accountId },
      consent: { grantId: await grant.save() }
    })
  }
  const serve = provider.callback()
  server.on('request', (request, response) => {
    if (faults.isDown === true) response.destroy()
    else (request.url!.startsWith('/interaction/') ? interact : serve)(request, response)
  })

  const settings = {
    oauthIssuer: issuer,
    oauthAudience: 'ringmq',
    oauthJwksUrl: `${issuer}/jwks`,
    oauthCaFile: folder.paths.ca,
    oauthClientId: 'console',
    oauthClientSecretFile: join(folder.dir, 'client.secret'),
    oauthScopes: 'profile',
    httpPublicUrl: publicUrl
  }
  await writeFile(settings.oauthClientSecretFile, `${clientSecret}\n`)
  return { issuer, settings, faults, sign }
}
