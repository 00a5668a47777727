import t from 'tap'
import fc from '../../support/properties.ts'
import { FetchWaiters } from '../../../src/actors/partition/reading/fetch-waiters.ts'
import type { Fetch } from '../../../src/actors/partition/messages.ts'
import { WaitingAppends } from '../../../src/actors/partition/writing/waiting-appends.ts'
import type { ActorId, Offset } from '../../../src/base/ids.ts'

t.test('appends are answered in their order, up to the high watermark, each once', t => {
  fc.assert(fc.property(
    fc.array(
      fc.oneof(
        fc.record({ push: fc.integer({ min: 1, max: 300 }) }),
        fc.record({ take: fc.nat(2000) })
      ),
      { maxLength: 50 }
    ),
    steps => {
      const waiting = new WaitingAppends()
      const model: number[] = []
      let end = 0
      for (const step of steps) {
        if ('push' in step) {
          for (let i = 0; i < step.push; i++) {
            waiting.push(++end as Offset, end - 1, 5 as ActorId, end)
            model.push(end)
          }
        } else {
          const responded: number[] = []
          waiting.take(step.take, (replyTo, correlation, baseOffset) => {
            if (replyTo !== 5 || baseOffset !== correlation - 1) throw new Error('mixed up')
            responded.push(correlation)
          })
          const expected = model.splice(
            0,
            model.findIndex(end => end > step.take) === -1 ? model.length : model.findIndex(end => end > step.take)
          )
          if (JSON.stringify(responded) !== JSON.stringify(expected)) return false
        }
      }
      return waiting.count === model.length
    }
  ))
  t.end()
})

t.test('fetches wait for the high watermark to pass what they know, within a bound', t => {
  let end = 10
  const woken: number[] = []
  const waiters = new FetchWaiters({
    hasNews: ({ beyond }) => end > beyond,
    respondToFetch: ({ correlation }) => woken.push(correlation)
  }, 2)
  const wokenAt = (offset: number): number[] => {
    end = offset
    waiters.wake(undefined as never)
    return woken.splice(0)
  }
  const fetch = (correlation: number, beyond: number): Fetch => ({
    kind: 'fetch',
    replyTo: 1 as ActorId,
    correlation,
    offset: beyond,
    bytesMax: 1,
    leaderEpoch: -1,
    beyond
  })
  t.ok(waiters.add(fetch(1, 10)))
  t.ok(waiters.add(fetch(2, 20)))
  t.notOk(waiters.add(fetch(3, 15)), 'no room')
  t.same(wokenAt(10), [])
  t.same(wokenAt(11), [1])
  t.notOk(waiters.add(fetch(4, 10)), 'it has something to read')
  t.ok(waiters.add(fetch(5, 11)))
  waiters.remove(1, 99)
  waiters.remove(1, 2)
  t.same(wokenAt(30), [5])
  t.end()
})
