/** Values of another realm, such as the one in which Jest runs a test. */
import { runInNewContext as foreign } from 'node:vm'
import t from 'tap'
import { isError } from '../../../src/base/host/realms.ts'
import { messageProblem, momentMs } from '../../../src/client/arguments.ts'
import { errorText } from '../../../src/client/errors/error-text.ts'
import { Runs } from '../../../src/client/runs.ts'
import { checkedBuffer } from '../../../src/jobs/queue/arguments.ts'

t.test('bytes, dates and options are accepted', async t => {
  t.equal(messageProblem(foreign("({ topic: 'a', value: new Uint8Array(1) })")), undefined)
  t.equal(String(checkedBuffer('body', foreign('Uint8Array.of(97)'))), 'a')
  t.equal(momentMs(foreign('new Date(1.8e12)')), 1.8e12)
  await t.rejects(new Runs('client').close(foreign("({ timeout: 'soon' })")), { code: 'INVALID_ARGUMENT' })
})

t.test('errors keep their causes', async t => {
  const error = foreign("new Error('a', { cause: new AggregateError([new TypeError('c')], 'b') })")
  t.equal(errorText(error, 200), 'Error: a; caused by AggregateError: b; caused by TypeError: c')
  t.same([null, 'a', { message: 'a' }].filter(isError), [])
})
