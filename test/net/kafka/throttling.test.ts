/** The time limit for a produce request that a deep debt holds back, on a clock that the test moves. */
import t from 'tap'
import { Throttle, throttleMsMax } from '../../../src/net/gateway/throttle.ts'
import { handleWithQuotas } from '../../../src/net/kafka/throttling.ts'
import { apis } from '../../../src/protocol/apis.ts'
import { entityKey } from '../../../src/security/quota.ts'

function setUp () {
  const state = { nowMs: 1, debtMs: 0, served: 0, closeReason: '', revision: 0 }
  const entity = { user: 'app' }
  const throttle = new Throttle(
    {
      stored: new Map([[entityKey(entity), { entity, values: { producer_byte_rate: 1 } }]]),
      get revision () {
        return state.revision
      },
      nowMs: () => state.nowMs,
      later: () => () => {},
      charge: () => state.debtMs,
      countThrottle: () => {},
      addConnection: () => undefined,
      removeConnection: () => {}
    },
    'ip',
    () => {}
  )
  throttle.logIn('User:app')
  const end = (reason: string): void => {
    state.closeReason = reason
  }
  const exchange = { session: { throttle, end }, api: apis.produce, response: undefined, respond: () => {} }
  const offer = (afterMs: number, debtMs: number): boolean => {
    state.nowMs += afterMs
    state.debtMs = debtMs
    return handleWithQuotas(() => ++state.served > 0, exchange, undefined, undefined, 1)
  }
  return { state, offer, throttle }
}

const deep = 10 * throttleMsMax

t.test('a request that has waited for longer than clients do is dropped with its connection', async t => {
  const { state, offer } = setUp()
  t.same([offer(0, deep), offer(throttleMsMax - 1, deep), state.closeReason], [false, false, ''])
  t.equal(offer(1000, deep), false)
  t.match(state, { served: 0, closeReason: /producer_byte_rate/ })
})

t.test('each request has its own time to wait', async t => {
  const { state, offer } = setUp()
  t.same([offer(0, deep), offer(throttleMsMax - 1, 0), offer(throttleMsMax, deep)], [false, true, false])
  t.same([state.served, state.closeReason], [1, ''])
})

t.test('a change of the quotas shortens a throttle to the debt that is left', async t => {
  const { state, offer, throttle } = setUp()
  offer(0, 20_000)
  for (const debtMs of [20_000, 500, 0]) {
    state.debtMs = debtMs
    state.revision++
    t.equal(throttle.remainingMs, debtMs)
  }
})
