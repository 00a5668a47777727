import t from 'tap'
import { usesHttps } from '../../../../src/net/http/console/browser-safety.ts'
import { Cookies } from '../../../../src/net/http/console/cookies.ts'
import { callerOf } from '../../../../src/security/caller.ts'

const loginMs = 8 * 3600_000
const origin = { host: '10.0.0.1', listener: 'default', isTls: true }
const caller = callerOf(origin, 'User:alice', 'PLAIN')
const [first, second] = [Buffer.from('first'), Buffer.from('second')]

function open (expiresAtMs = Infinity) {
  const state = { clusterId: 'one', secrets: [first], stamp: 'a', nowMs: 1000 }
  const cookies = (): Cookies =>
    new Cookies({
      clusterId: state.clusterId,
      loginMs,
      secrets: () => state.secrets,
      stampOf: () => state.stamp,
      wallMs: () => state.nowMs
    })
  const header = cookies().issue({ caller, expiresAtMs }, false)
  const cookie = header.split(';')[0]!
  return { state, header, cookie, cookies, read: (text = cookie, at = origin) => cookies().read(text, at, false) }
}

t.test('a cookie names its user at any address, among other cookies', async t => {
  const { header, cookie, read } = open()
  t.notMatch(header, /Secure|__Host-/, 'browsers would drop it for an http origin')
  t.match(read(`a=b; ${cookie}; c`, { ...origin, host: '::1' }), { caller: { principal: 'User:alice', host: '::1' } })
})

t.test('a cookie ends after eight hours, or with its token', async t => {
  for (const [expiresAtMs, endMs] of [[Infinity, 1000 + loginMs], [5000, 5000]] as const) {
    const { state, read } = open(expiresAtMs)
    state.nowMs = endMs - 1
    t.ok(read())
    state.nowMs = endMs
    t.notOk(read())
  }
})

t.test('a cookie survives the rotation of the secret, but no other change', async t => {
  for (
    const [change, isValid] of [
      [{ secrets: [second, first] }, true],
      [{ secrets: [second] }, false],
      [{ stamp: 'b' }, false],
      [{ clusterId: 'two' }, false]
    ] as const
  ) {
    const { state, read } = open()
    Object.assign(state, change)
    t.equal(read() !== undefined, isValid, Object.keys(change)[0]!)
  }
})

t.test('a changed or malformed cookie is no login', async t => {
  const { cookie, read } = open()
  const [name, claims, signature] = cookie.split(/[=.]/) as [string, string, string]
  const encoded = (json: string): string => Buffer.from(json).toString('base64url')
  const asAdmin = encoded(Buffer.from(claims, 'base64url').toString().replace('alice', 'admin'))
  const values = [asAdmin, encoded('null'), encoded('{}'), encoded('[1,2,3]'), '%', ''].map(c => `${c}.${signature}`)
  for (const value of [...values, claims, `${claims}.`, `${claims}.${signature.slice(1)}`]) {
    t.notOk(read(`${name}=${value}`), value)
  }
})

t.test('over https, a cookie needs exactly the prefix that browsers protect', async t => {
  const { cookie, cookies } = open()
  const prefixes = ['__Host-', '', '\u00a0__Host-', '__host-', '=__Host-']
  t.same(prefixes.filter(prefix => cookies().read(`a=b; ${prefix}${cookie}`, origin, true)), ['__Host-'])
  t.ok(usesHttps({}, true, ''))
  t.notOk(usesHttps({ referer: 'http://proxy/ui' }, true, ''), 'a plain proxy in front of a TLS listener')
  t.ok(usesHttps({ referer: 'http://sibling/', 'sec-fetch-site': 'same-site' }, true, ''))
  t.ok(usesHttps({ 'x-forwarded-proto': 'https' }, false, ''))
  t.ok(usesHttps({ referer: 'https://a/ui' }, false, ''))
  t.ok(usesHttps({ host: 'a', origin: 'http://a' }, false, 'https://a/mq'))
  t.notOk(usesHttps({ host: 'localhost:8080' }, false, 'https://a/mq'))
})

t.test('attempts to sign in are signed, expire, and do not pile up', async t => {
  const { state, cookies } = open()
  const jar = new Map<string, string>()
  const header = (): string => [...jar].map(pair => pair.join('=')).join('; ')
  for (let count = 0; count < 100; count++) {
    for (const line of cookies().keepAttempt(header(), { state: `s${count}` }, true)) {
      const [name, value] = line.split(/[=;]/) as [string, string]
      if (value === '') jar.delete(name)
      else jar.set(name, value)
    }
  }
  t.same(['s0', 's98', 's99', 'other'].filter(one => cookies().takeAttempt(header(), one, true)), ['s98', 's99'])
  t.notOk(cookies().takeAttempt(`${header()}x`, 's99', true))
  state.nowMs += 15 * 60_000
  t.notOk(cookies().takeAttempt(header(), 's99', true))
})
