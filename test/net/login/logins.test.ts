/** What the logins of a thread decide about passwords, tokens and certificates, with a clock that the test sets. */
import { type JWTPayload, SignJWT, UnsecuredJWT } from 'jose'
import t from 'tap'
import { createMetrics, ThreadCounters, metrics } from '../../../src/runtime/metrics/metrics.ts'
import type { PeerCertificate } from '../../../src/net/client-socket.ts'
import { SecurityCache } from '../../../src/net/gateway/security-cache.ts'
import { type LoginResult, Logins, type SaslStep } from '../../../src/net/login/logins.ts'
import { createSharedPermits, SharedPermits } from '../../../src/runtime/threads/shared-permits.ts'
import { bytesOf, textOf } from '../../../src/security/sasl/message-text.ts'
import { bearerAcknowledgement, writeBearer } from '../../../src/security/sasl/oauth-bearer.ts'
import { ScramClient, ScramPassword } from '../../../src/security/sasl/scram-client.ts'
import { formatVerifier, makeVerifier } from '../../../src/security/sasl/scram-keys.ts'
import { noAudit } from '../../../src/security/audit.ts'
import { callerOf, hostOf } from '../../../src/security/caller.ts'
import type { SecurityRecord } from '../../../src/security/records.ts'
import { SecurityFiles } from '../../../src/security/security-files.ts'
import { plainListener } from '../../support/listeners.ts'
import { signingKey, TokenIssuer } from '../../security/token-issuer.ts'

const sha256 = 'SCRAM-SHA-256'
const origin = { host: '10.0.0.1', listener: 'default', isTls: true }
const [first, second] = [await makeVerifier(sha256, 'first'), await makeVerifier(sha256, 'second')]
const issuer = new TokenIssuer(await signingKey('known'))

class Kit {
  readonly users = new SecurityCache({ sync: () => {}, later: () => {} })
  readonly files = new SecurityFiles({
    adminVerifiers: [formatVerifier(sha256, first)],
    clusterSecrets: [new Uint8Array(32)],
    jwks: issuer.keySet,
    jwksLoadedAtMs: Date.now()
  })
  readonly metrics = new ThreadCounters(createMetrics(1), 0)
  readonly logins: Logins
  readonly failures: Array<string | undefined> = []
  readonly sleeps: number[] = []
  /** The number of costly checks so far. */
  checks = 0
  nowMs = Date.now()
  onSleep = (): void => {}

  constructor ({ isEnforced = true, isCurrent = true } = {}) {
    const permits = new SharedPermits(createSharedPermits(2), 0)
    const listeners = [
      plainListener,
      { ...plainListener, name: 'named', tokenName: 'name' },
      { ...plainListener, name: 'mail', tokenName: 'email' }
    ]
    this.users.isCurrent = isCurrent
    this.logins = new Logins(
      { isEnforced, listeners, issuer: issuer.issuer, audience: issuer.audience },
      {
        users: this.users,
        files: this.files,
        metrics: this.metrics,
        audit: { ...noAudit, login: (_client, { failure }) => this.failures.push(failure) },
        clock: { wallMs: () => this.nowMs, monotonicMs: () => this.nowMs },
        sleep: async ms => {
          this.sleeps.push(ms)
          this.onSleep()
        },
        permits: {
          areAllTaken: false,
          take: () => ++this.checks > 0 && permits.take(),
          release: () => permits.release()
        }
      }
    )
    this.apply({ kind: 'credential-set', user: 'alice', mechanism: sha256, verifier: first })
  }

  apply (record: object): void {
    const records = [{ author: 'User:admin', ...record } as SecurityRecord]
    this.users.change({ version: this.users.tables.version + 1, records, offset: 0 })
  }

  async plain (user: string, password: string): Promise<string> {
    return outcomeOf(await this.logins.byPassword(origin, { user, password }))
  }

  async token (token: string | Promise<string>, listener = 'default'): Promise<string> {
    return outcomeOf(await this.logins.byToken({ ...origin, listener }, await token))
  }

  async scram (user: string, password: string, between = (_challenge: string): void => {}): Promise<string> {
    const client = new ScramClient(user, new ScramPassword(sha256, password), 'nonce')
    const step = await this.logins.converse(origin, sha256)(client.first()) as SaslStep & { kind: 'challenge' }
    between(textOf(step.message))
    return outcomeOf(await step.next(await client.final(step.message)))
  }
}

const outcomeOf = (result: LoginResult | SaslStep): string =>
  result.kind === 'accepted' ? result.caller.principal : result.kind

t.test('a wrong password and an unknown user differ only in the audit log', async t => {
  const kit = new Kit()
  t.same([await kit.scram('alice', 'first'), await kit.plain('admin', 'first')], ['User:alice', 'User:admin'])
  t.same(kit.sleeps, [])
  for (const user of ['alice', 'nobody']) {
    t.same([await kit.scram(user, 'wrong'), await kit.plain(user, 'wrong')], ['rejected', 'rejected'])
  }
  t.same(kit.sleeps, [100, 100, 100, 100])
  t.equal(kit.checks, 3)
  t.match(kit.failures.slice(2), [/password/, /password/, /no such user/, /no such user/])
  t.equal(outcomeOf(await kit.logins.converse(origin, sha256)(bytesOf('garbage'))), 'rejected')
})

t.test('an unknown user has the same salt on every broker, and it looks like a real one', async t => {
  const saltOf = async (user: string): Promise<string> => {
    let salt = ''
    await new Kit().scram(user, 'x', challenge => {
      salt = atob(/,s=(.*),i=4096$/.exec(challenge)![1]!)
    })
    t.match(salt, /^[\da-z]{20,26}$/)
    return salt
  }
  t.equal(await saltOf('nobody'), await saltOf('nobody'))
  t.equal(new Set([await saltOf('nobody'), await saltOf('other'), await saltOf('alice')]).size, 3)
})

t.test('a password is confirmed once, until the credential changes', async t => {
  const kit = new Kit()
  t.same([await kit.plain('alice', 'first'), await kit.plain('alice', 'first')], ['User:alice', 'User:alice'])
  t.equal(kit.checks, 1)
  t.same([await kit.plain('alice', 'second'), await kit.plain('bob', 'first')], ['rejected', 'rejected'])
  kit.apply({ kind: 'credential-set', user: 'alice', mechanism: sha256, verifier: second })
  t.same([await kit.plain('alice', 'first'), await kit.plain('alice', 'second')], ['rejected', 'User:alice'])
  const mechanism = 'SCRAM-SHA-512'
  kit.apply({ kind: 'credential-set', user: 'alice', mechanism, verifier: await makeVerifier(mechanism, 'third') })
  t.equal(await kit.plain('alice', 'third'), 'User:alice', 'the newest credential serves')
  t.equal(await kit.plain('alice', 'second'), 'rejected', 'and the other one no longer does')
  t.equal(await kit.scram('alice', 'second'), 'User:alice', 'except for its own mechanism, as in Kafka')
  kit.apply({ kind: 'credential-set', user: 'alice', mechanism: sha256, verifier: first })
  t.same([await kit.plain('alice', 'third'), await kit.plain('alice', 'first')], ['rejected', 'User:alice'])
  t.equal(await kit.plain('admin', 'first'), 'User:admin')
  kit.files.update({ adminVerifiers: [formatVerifier(sha256, second)] })
  t.same([await kit.plain('admin', 'first'), await kit.plain('admin', 'second')], ['rejected', 'User:admin'])
})

t.test('a user that is deleted during its login stays out', async t => {
  const removal = { kind: 'credential-removed', user: 'alice', mechanism: sha256 }
  const [scram, plain] = [new Kit(), new Kit()]
  t.equal(await scram.scram('alice', 'first', () => scram.apply(removal)), 'rejected')
  const begun = plain.plain('alice', 'first')
  plain.apply(removal)
  t.equal(await begun, 'rejected')
})

t.test("a new password of the administrator closes its connections, and no other's", async t => {
  const { logins, files } = new Kit()
  const closed: string[] = []
  logins.watch(callerOf(origin, 'User:admin', sha256), () => closed.push('admin'))
  logins.watch(callerOf(origin, 'User:admin', 'PLAIN'), () => closed.push('gone'))()
  logins.watch(callerOf(origin, 'User:alice', 'PLAIN'), () => closed.push('alice'))
  files.update({ jwks: '{}' })
  t.same(closed, [])
  files.update({ adminVerifiers: [formatVerifier(sha256, second)] })
  t.same(closed, ['admin'])
})

t.test('a starting broker admits only the administrator, and tells no other client that it is wrong', async t => {
  const kit = new Kit({ isCurrent: false })
  t.same([await kit.scram('admin', 'first'), await kit.plain('admin', 'wrong')], ['User:admin', 'rejected'])
  const others = [
    kit.scram('alice', 'first'),
    kit.plain('alice', 'first'),
    kit.plain('new', 'x'),
    kit.scram('new', 'x')
  ]
  t.same(await Promise.all([...others, kit.token(issuer.token('a'))]), Array(5).fill('unavailable'))
  const alice = { user: 'alice', password: 'first' }
  t.equal(outcomeOf(await kit.logins.byPassword(origin, alice, { mayBeStale: true })), 'User:alice')
  t.equal(await kit.scram('new', 'x', () => (kit.users.isCurrent = true)), 'unavailable', 'its challenge was outdated')
  t.equal(await kit.scram('alice', 'first'), 'User:alice')
  t.equal(await new Kit({ isCurrent: false, isEnforced: false }).scram('alice', 'first'), 'User:alice', 'migrate')
})

t.test('a token needs the issuer, the audience, an expiry and a subject', async t => {
  const kit = new Kit()
  const nowS = Math.floor(kit.nowMs / 1000)
  t.match(await kit.logins.byToken(origin, await issuer.token('admin', { exp: nowS + 5, nbf: nowS + 20 })), {
    caller: { principal: 'User:oauth:admin', mechanism: 'OAUTHBEARER' },
    expiresAtMs: (nowS + 5) * 1000
  })
  const wrong: JWTPayload[] = [
    ...['iss', 'aud', 'exp', 'sub'].flatMap(claim => [{ [claim]: undefined }, { [claim]: '' }]),
    { iss: 'https://other.test' },
    { aud: ['other'] },
    { exp: nowS },
    { nbf: nowS + 40 },
    { sub: 'a\nb' }
  ]
  for (const claims of wrong) t.equal(await kit.token(issuer.token('a', claims)), 'rejected', JSON.stringify(claims))
  const named = async (name: unknown): Promise<string> => await kit.token(issuer.token('a', { name }), 'named')
  t.equal(await named('alice'), 'User:alice')
  for (const name of ['admin', 'ANONYMOUS', 'CN=a', 'oauth:a', '*', 7, undefined]) {
    t.equal(await named(name), 'rejected')
  }
  const actAs = async (name: string): Promise<string> => {
    const message = bytesOf(`n,a=${name},\x01auth=Bearer ${await issuer.token('a')}\x01\x01`)
    return outcomeOf(await kit.logins.converse(origin, 'OAUTHBEARER')(message))
  }
  t.same([await actAs('a'), await actAs('admin')], ['User:oauth:a', 'challenge'])
})

t.test('a rejected token gets an error challenge, after which nothing succeeds', async t => {
  const step = await new Kit().logins.converse(origin, 'OAUTHBEARER')(writeBearer('garbage'))
  const { message, next } = step as SaslStep & { kind: 'challenge' }
  t.same(JSON.parse(textOf(message)), { status: 'invalid_token' })
  for (const reply of [bearerAcknowledgement, writeBearer(await issuer.token('a'))]) {
    t.same(await next(reply), { kind: 'rejected' })
  }
})

t.test('a login waits for the reload of a key that was replaced under its id', async t => {
  const kit = new Kit()
  const key = await signingKey('known')
  kit.nowMs += 60_000
  kit.onSleep = () => {
    if (kit.metrics.at(metrics.unknownTokenKeys) === 0) return
    kit.files.update({ jwks: JSON.stringify({ keys: [key.jwk] }), jwksLoadedAtMs: kit.nowMs })
  }
  t.same(
    [await kit.token(issuer.token('a', {}, key)), await kit.token(issuer.token('a'))],
    ['User:oauth:a', 'rejected']
  )
  t.same(kit.sleeps, [100, 100], 'fresh keys are not waited for')
})

t.test('every key that fits is tried, in the forms that providers publish', async t => {
  const kit = new Kit()
  const [one, two] = [await signingKey('one', 'RS256'), await signingKey('two', 'RS256')]
  const keys = [{ ...one.jwk, use: 'enc', alg: 'RSA-OAEP' }, { ...one.jwk, n: 'AQAB' }, one.jwk, {
    ...two.jwk,
    alg: undefined
  }]
  const claims = { iss: issuer.issuer, aud: ['account', issuer.audience], sub: 'auth0|1', exp: kit.nowMs / 1000 + 60 }
  const logIn = async ({ privateKey } = two, more = {}): Promise<string> =>
    await kit.token(
      new SignJWT({ ...claims, ...more }).setProtectedHeader({ alg: 'RS256', typ: 'at+jwt' }).sign(privateKey)
    )
  kit.files.update({ jwks: JSON.stringify({ keys }) })
  t.same([await logIn(one), await logIn(two)], ['User:oauth:auth0|1', 'User:oauth:auth0|1'])
  t.equal(await logIn(two, { aud: 'other' }), 'rejected')
  kit.files.update({ jwks: JSON.stringify({ keys: keys.slice(0, -1) }) })
  t.same([await logIn(two), kit.metrics.at(metrics.unknownTokenKeys)], ['rejected', 1])
})

t.test("only a signature with one of the issuer's asymmetric keys counts", async t => {
  const kit = new Kit()
  const claims = { iss: issuer.issuer, aud: issuer.audience, sub: 'a', exp: kit.nowMs / 1000 + 60 }
  const [secret, forger] = [new Uint8Array(32), await signingKey('known')]
  const shared = { kty: 'oct', kid: 'shared', k: Buffer.from(secret).toString('base64url') }
  kit.files.update({ jwks: JSON.stringify({ keys: [issuer.keys[0]!.jwk, shared] }) })
  const forged = [
    'garbage',
    new UnsecuredJWT(claims).encode(),
    await new SignJWT(claims).setProtectedHeader({ alg: 'HS256', kid: 'shared' }).sign(secret),
    await new SignJWT(claims).setProtectedHeader({ alg: 'ES256', jwk: forger.jwk }).sign(forger.privateKey),
    await issuer.token('a', {}, forger)
  ]
  for (const token of forged) t.equal(await kit.token(token), 'rejected')
  t.equal(await kit.token(issuer.token('a')), 'User:oauth:a')
})

t.test('a token with an unknown key asks for a reload, and is rejected once the keys are newer than it', async t => {
  const kit = new Kit()
  const key = await signingKey('new', 'EdDSA')
  const token = await issuer.token('a', {}, key)
  t.equal(await kit.token(issuer.token('a', { iss: 'https://other.test' }, key)), 'rejected')
  t.equal(await kit.token(token), 'unavailable')
  kit.files.update({ jwksLoadedAtMs: Date.now() + 31_000 })
  t.equal(await kit.token(token), 'rejected')
  t.equal(kit.metrics.at(metrics.unknownTokenKeys), 1)
  kit.files.update({ jwks: JSON.stringify({ keys: [key.jwk] }) })
  t.same([await kit.token(token), await kit.token(issuer.token('a', { iat: 0 }))], ['User:oauth:a', 'rejected'])
  kit.files.update({ jwks: undefined })
  t.equal(await kit.token(token), 'unavailable', 'before the first load')
})

t.test('a certificate gives its subject, or its common name if that is a valid local name', async t => {
  const { logins } = new Kit()
  const identify = (peerCertificate: PeerCertificate, listener: object = {}): string =>
    logins.identify(
      { remote: '10.0.0.1:5', channel: { isTls: true, peerCertificate } },
      { ...plainListener, login: 'required', certificate: true, ...listener }
    ).principal
  const named = (commonName?: string): PeerCertificate => ({ subject: `CN=${commonName},O=x`, commonName })
  t.equal(identify(named('admin')), 'User:CN=admin,O=x')
  t.equal(identify(named('alice'), { certificateName: 'cn' }), 'User:alice')
  for (const name of ['admin', 'oauth:a', '', undefined]) {
    t.equal(identify(named(name), { certificateName: 'cn' }), 'User:ANONYMOUS')
  }
  const rules = { mappingRules: 'RULE:CN=([^!]*),O=x/$1/L' }
  t.equal(identify({ ...named('other'), kafkaSubject: 'CN=Alice,O=x' }, rules), 'User:alice')
  for (const name of ['Admin', 'oauth:a', '', '*', 'no rule!']) t.equal(identify(named(name), rules), 'User:ANONYMOUS')
  t.equal(identify({ subject: '', commonName: undefined }), 'User:ANONYMOUS')
  t.equal(identify(named('alice'), { certificate: false }), 'User:ANONYMOUS')
  t.same(['10.0.0.1:5', '[::ffff:10.0.0.1]:5', '[::1]:5'].map(hostOf), ['10.0.0.1', '10.0.0.1', '::1'])
})

t.test('a name that the provider marks as unverified is refused in every kind of login', async t => {
  const [kit, mail, email] = [new Kit(), { ...origin, listener: 'mail' }, 'anna@example.com']
  const outcomes = async (marks: object): Promise<string[]> => {
    const token = await issuer.token('a', { email, ...marks })
    return [
      await kit.token(token, 'mail'),
      outcomeOf(await kit.logins.bySignIn(mail, { claims: { email, exp: kit.nowMs, ...marks } })),
      outcomeOf(await kit.logins.converse(mail, 'OAUTHBEARER')(bytesOf(`n,,\x01auth=Bearer ${token}\x01\x01`)))
    ]
  }
  for (const marks of [{}, { email_verified: true }, { email_verified: 'true' }]) {
    t.same(await outcomes(marks), Array(3).fill(`User:${email}`))
  }
  for (
    const marks of [...[false, 'false', 'False', 0].map(value => ({ email_verified: value })), { xms_edov: false }]
  ) {
    kit.failures.length = 0
    // OAUTHBEARER reports a rejection in a challenge.
    t.same(await outcomes(marks), ['rejected', 'rejected', 'challenge'])
    t.match(kit.failures, Array(3).fill(/has not verified the claim email/))
  }
  t.equal(await kit.token(issuer.token('a', { email, email_verified: false })), 'User:oauth:a')
})
