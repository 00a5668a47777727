import { format, inspect } from 'node:util'
import t from 'tap'
import { Secret } from '../../src/base/secret.ts'

t.test('a secret shows its value only when it is revealed', async t => {
  const secret = new Secret('planted')
  const holder = { secret }
  t.equal(`${secret}`, '[hidden]')
  t.equal(JSON.stringify(holder), '{"secret":"[hidden]"}')
  t.equal(inspect(holder), '{ secret: [hidden] }')
  t.notMatch(format('%o %O %s', holder, { ...secret }, inspect(secret, { customInspect: false })), 'planted')
  t.same(structuredClone(holder), { secret: {} })
  t.equal(secret.reveal(), 'planted')
})
