import t from 'tap'
import { cookieMsMax, Cookies } from '../../../../src/net/http/console/cookies.ts'
import { callerOf } from '../../../../src/security/caller.ts'

const origin = { host: '10.0.0.1', listener: 'default', isTls: true }
const caller = callerOf(origin, 'User:alice', 'PLAIN')
const [first, second] = [Buffer.from('first'), Buffer.from('second')]

function open (expiresAtMs = Infinity) {
  const state = { clusterId: 'one', secrets: [first], stamp: 'a', nowMs: 1000 }
  const cookies = (): Cookies =>
    new Cookies({
      clusterId: state.clusterId,
      secrets: () => state.secrets,
      stampOf: () => state.stamp,
      wallMs: () => state.nowMs
    })
  const header = cookies().issue({ caller, expiresAtMs }, false)
  const cookie = header.split(';')[0]!
  return { state, header, cookie, read: (text = cookie, at = origin) => cookies().read(text, at) }
}

t.test('a cookie names its user at any address, among other cookies', async t => {
  const { header, cookie, read } = open()
  t.notMatch(header, /Secure|__Host-/, 'browsers would drop it for an http origin')
  t.match(read(`a=b; ${cookie}; c`, { ...origin, host: '::1' }), { caller: { principal: 'User:alice', host: '::1' } })
})

t.test('a cookie ends after eight hours, or with its token', async t => {
  for (const [expiresAtMs, endMs] of [[Infinity, 1000 + cookieMsMax], [5000, 5000]] as const) {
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
