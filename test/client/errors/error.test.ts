/** Tests the properties and messages of the client's errors. */
import t from 'tap'
import { RingMQError } from '../../../src/index.ts'

t.test('an error says by both names whether the call may succeed later', async t => {
  for (const canRetry of [true, false]) {
    t.match(new RingMQError('TIMEOUT', 'no answer', { canRetry }), { canRetry, retriable: canRetry })
  }
})
