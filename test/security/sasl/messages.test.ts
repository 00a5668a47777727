/** PLAIN and OAUTHBEARER against the examples of RFC 4616 and RFC 7628. */
import t from 'tap'
import { SaslError } from '../../../src/security/sasl/mechanisms.ts'
import { bytesOf, textOf } from '../../../src/security/sasl/message-text.ts'
import { readBearer, writeBearer } from '../../../src/security/sasl/oauth-bearer.ts'
import { readPlain, writePlain } from '../../../src/security/sasl/plain.ts'

t.test('PLAIN', async t => {
  const tim = { user: 'tim', password: 'tanstaaftanstaaf' }
  t.equal(textOf(writePlain(tim)), '\0tim\0tanstaaftanstaaf')
  t.same(readPlain(writePlain(tim)), tim)
  t.same(readPlain(bytesOf('tim\0tim\0tanstaaftanstaaf')), tim)
  for (const wrong of ['Ursel\0Kurt\0xipj3plmq', '', '\0tim', '\0tim\0', '\0\0secret', '\0tim\0secret\0']) {
    t.throws(() => readPlain(bytesOf(wrong)), SaslError)
  }
  t.throws(() => readPlain(writePlain({ ...tim, user: 'x'.repeat(1025) })), /too long/)
})

t.test('OAUTHBEARER', async t => {
  const token = 'vF9dft4qmTc2Nvb3RlckBhbHRhdmlzdGEuY29tCg=='
  const example = `n,a=user@example.com,\x01host=server.example.com\x01port=143\x01auth=Bearer ${token}\x01\x01`
  t.same(readBearer(bytesOf(example)), { token, actsAs: 'user@example.com' })
  t.equal(textOf(writeBearer('a.b', { pool: 'p' })), 'n,,\x01auth=Bearer a.b\x01pool=p\x01\x01')
  t.same(readBearer(writeBearer('a.b')), { token: 'a.b', actsAs: '' })
  for (const wrong of ['\x01', 'n,,\x01auth=\x01\x01', 'n,,\x01auth=Basic a\x01\x01', 'n,,\x01auth=Bearer a\x01']) {
    t.throws(() => readBearer(bytesOf(wrong)), SaslError)
  }
})
