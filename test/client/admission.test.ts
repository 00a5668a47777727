import t from 'tap'
import { Admission } from '../../src/client/admission.ts'

t.test('what waits is bounded, but one call may always be made', async t => {
  const admission = new Admission()
  const half = 128 * 2 ** 20
  admission.enter(3 * half)
  t.throws(() => admission.enter(0), {
    code: 'TOO_MANY_WAITING',
    canRetry: true,
    message: /^too many calls are in flight \(1, with \d+ bytes\): await some of them first$/
  })
  admission.leave(3 * half)
  admission.enter(half)
  admission.enter(half - 1000)
  t.throws(() => admission.enter(1000), { code: 'TOO_MANY_WAITING' })
  admission.leave(half)
  admission.enter(1000)
})

t.test('closing waits for the calls under way, and refuses others', async t => {
  const admission = new Admission()
  admission.enter(1)
  admission.enter(2)
  let isClosed = false
  const closed = admission.close().then(() => {
    isClosed = true
  })
  t.throws(() => admission.enter(0), { code: 'CLOSED' })
  admission.leave(1)
  await new Promise(resolve => setImmediate(resolve))
  t.notOk(isClosed)
  admission.leave(2)
  await closed
  await admission.close()
})
