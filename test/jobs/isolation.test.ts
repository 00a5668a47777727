/** The limits of isolating a suspect. What tasks do with it is in task.test.ts. */
import t from 'tap'
import { Isolation } from '../../src/jobs/isolation.ts'

const never = new AbortController().signal

t.test('neither a long neighbour nor a long suspect stalls the process for ever', async t => {
  const isolation = new Isolation(1)
  isolation.enter()
  isolation.enter()
  const { promise: ended, resolve: end } = Promise.withResolvers<void>()
  let isRunning = false
  const running = isolation.alone(never, async () => {
    isRunning = true
    await ended
  })
  t.strictSame([isolation.closed.aborted, isRunning], [true, false])
  await isolation.opened(never)
  t.strictSame([isolation.closed.aborted, isRunning, isolation.hasSuspect], [false, true, true], 'only suspects must still wait')
  end()
  await running
  t.equal(isolation.hasSuspect, false)
})

t.test('a stop ends the waits', async t => {
  const isolation = new Isolation(Infinity)
  const stopping = new AbortController()
  isolation.enter()
  isolation.enter()
  const waits = [isolation.alone(stopping.signal, async () => {}), isolation.opened(stopping.signal)]
  stopping.abort()
  await Promise.all(waits)
  t.equal(isolation.closed.aborted, false)
})
