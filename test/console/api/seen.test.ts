import t from 'tap'
import { shortFact } from '../../../src/console/api/schemas/endpoint.ts'
import { requireSeen } from '../../../src/console/api/seen.ts'

t.test('a request passes if it has seen nothing, or what is there', async t => {
  await t.resolves(requireSeen(undefined, () => Promise.reject(new Error('it needs a further right'))))
  await t.resolves(requireSeen({ a: [1], b: null }, () => ({ a: [1], b: undefined, c: 3 })))
})

t.test('a difference is named, and so is a field that cannot be checked', async t => {
  await t.rejects(requireSeen({ a: null }, () => ({ a: 2 })), {
    code: 'CHANGED',
    message: 'a has changed from none to 2'
  })
  await t.rejects(requireSeen({ b: 1 }, () => ({ a: 1 })), { code: 'INVALID_ARGUMENT', message: /the fields are a/ })
})

t.test("a difference is told in the user's terms, without figures that a newer preview would contradict", async t => {
  const told = async (old: Record<string, unknown>, now: Record<string, unknown>, meaning?: string) =>
    await requireSeen(old, () => now, meaning).catch((error: Error) => error.message)
  t.equal(await told({ dueMs: 1 }, { dueMs: 2 }), 'the message is due at another time')
  t.equal(await told({ id: 'a', written: 1 }, { id: 'b', written: 0 }), 'the topic was deleted and created again')
  t.equal(await told({ count: 15, b: 1 }, { count: 11, b: 2 }, 'some were dropped'), 'some were dropped')
  t.equal(
    await told({ limits: { jobs: 1, tubes: 3 } }, { limits: { jobs: 2, tubes: 3 } }),
    'jobs has changed from 1 to 2'
  )
  t.equal(await told({ limits: { rate: { max: 1 } } }, { limits: { rate: { max: 2 } } }), 'the limits are different')
})

t.test('a long fact travels as a hash, whatever the order of its fields', async t => {
  const rows = Array.from({ length: 10_000 }, (_, offset) => ({ topic: 'orders', offset }))
  const seen = { rows: shortFact(rows) }
  t.ok(JSON.stringify(seen).length < 50)
  await t.resolves(requireSeen(seen, () => ({ rows: rows.map(({ topic, offset }) => ({ offset, topic })) })))
  await t.rejects(requireSeen(seen, () => ({ rows: rows.slice(1) })), { code: 'CHANGED', message: 'rows has changed' })
})
