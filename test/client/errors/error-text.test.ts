import t from 'tap'
import { errorText } from '../../../src/client/errors/error-text.ts'

t.test('causes and the members of an AggregateError are named', async t => {
  const reset = Object.assign(new Error('other side closed'), { code: 'UND_ERR_SOCKET' })
  t.equal(
    errorText(new TypeError('fetch failed', { cause: reset }), 1024),
    'TypeError: fetch failed; caused by Error: other side closed (UND_ERR_SOCKET)'
  )
  t.equal(
    errorText(new AggregateError([new Error('first'), 'second']), 1024),
    'AggregateError; caused by Error: first; caused by second'
  )
  t.equal(errorText({ status: 503 }, 1024), '{ status: 503 }')
})

t.test('a long message leaves room for its cause, and characters stay whole', async t => {
  const text = errorText(new Error('ü'.repeat(5000), { cause: new Error('ECONNRESET') }), 101)
  t.match(text, /^Error: ü+; caused by Error: ECONNRESET$/)
  t.ok(Buffer.byteLength(text) <= 101 && Buffer.byteLength(text) >= 100)
})

t.test('cycles, passwords and errors that cannot be shown', async t => {
  const cycle = new Error('no connection to postgres://shop:hunter2@db/orders')
  cycle.cause = cycle
  t.equal(errorText(cycle, 1024), 'Error: no connection to postgres://shop:***@db/orders')
  t.equal(
    errorText(Object.assign(new Error(), { message: Object.create(null) }), 1024),
    'an error that cannot be shown'
  )
})
