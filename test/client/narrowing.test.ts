/** The functions that replace casts check their values at run time. */
import t from 'tap'
import { asDuration, asError, asSize, hasCode, RingMQError, skipTombstones } from '../../src/index.ts'
import { group, openNumbers } from './consumer-kit.ts'

t.test('hasCode accepts only errors of the library', async t => {
  const error = new RingMQError('TIMEOUT', 'late')
  t.same([hasCode(error, 'CLOSED', 'TIMEOUT'), hasCode(error, 'CLOSED')], [true, false])
  for (const other of [{ code: 'TIMEOUT' }, null, 'TIMEOUT']) t.notOk(hasCode(other, 'TIMEOUT'))
})

t.test('asError keeps an error, and wraps anything else', async t => {
  const error = new TypeError('bad')
  t.equal(asError(error), error)
  for (const [thrown, message] of [['bad', 'bad'], [{ status: 500 }, '{ status: 500 }'], [null, 'null']]) {
    t.same([asError(thrown).message, asError(thrown).cause], [message, thrown])
  }
})

t.test('durations and sizes are checked', async t => {
  t.same([asDuration('1h 30m'), asDuration(500), asSize('2KiB'), asSize(5)], ['1h 30m', 500, 2048, 5])
  for (const text of [undefined, '', 'soon', '-1s', -1]) {
    t.throws(() => asDuration(text), { code: 'INVALID_ARGUMENT' }, String(text))
    t.throws(() => asSize(text), { code: 'INVALID_ARGUMENT' }, String(text))
  }
  t.throws(() => asDuration('30'), { message: /such as '500ms'/ }, 'a text without a unit may mean seconds')
})

t.test('skipTombstones passes over null, and over nothing else', async t => {
  const { client } = await openNumbers(t, 1)
  await client.producer().sendBatch(['1', null, '0', '2'].map(value => ({ topic: 'numbers', value })))
  const consumer = client.consumer({ ...group, deserializers: { value: Number } })
  const seen: number[] = []
  await consumer.forEach(skipTombstones(({ value }, { cutoff }) => {
    if (!cutoff.aborted && seen.push(value) === 3) consumer.close()
  }))
  t.same(seen, [1, 0, 2])
  t.throws(() => skipTombstones(() => {})([] as never, {}), { message: /use forEach/ })
})
