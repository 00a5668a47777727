import t from 'tap'
import type { ActorId } from '../../../src/base/ids.ts'
import { RequestsInFlight } from '../../../src/net/gateway/requests-in-flight.ts'
import type { Reply } from '../../../src/runtime/actor.ts'

const reply = (correlation: number): Reply => ({ kind: 'answer', correlation })
const target = 9 as ActorId

t.test('an answer finds its requester once; late and doubled ones find nobody; credit goes back once', t => {
  const settled: number[] = []
  const inFlight = new RequestsInFlight(0, (_target, bytes) => settled.push(bytes))
  const responses: number[] = []
  const requester = {
    handleResponse: (part: number) => {
      responses.push(part)
    }
  }
  const first = inFlight.add(requester, 1, target, 10)
  const second = inFlight.add(requester, 2, target, 20)
  t.not(first, 0)
  t.equal(inFlight.capacity, 65_534)
  inFlight.respond(reply(second))
  inFlight.respond(reply(second))
  inFlight.forget(second)
  t.same(responses, [2])
  let third = inFlight.add(requester, 3, target, 30)
  while ((third & 0xffff) !== (second & 0xffff)) {
    inFlight.forget(third)
    t.equal(settled.pop(), 30)
    third = inFlight.add(requester, 3, target, 30)
  }
  inFlight.respond(reply(second))
  t.same(responses, [2], "an answer to the slot's earlier request")
  inFlight.forget(third)
  inFlight.respond(reply(third))
  inFlight.respond(reply(first))
  t.same(responses, [2, 1])
  t.same(settled, [20, 30, 10])
  t.equal(inFlight.capacity, 65_536)
  inFlight.respond(reply(0))
  inFlight.respond(reply(0xffffffff))
  t.end()
})

t.test('a correlation comes again late, is never 0, and never that of a life before', t => {
  const requester = { handleResponse: () => {} }
  const used = new Set<number>()
  for (let incarnation = 0; incarnation < 3; incarnation++) {
    const inFlight = new RequestsInFlight(incarnation, () => {})
    const seen = new Set<number>()
    for (
      let correlation = inFlight.add(requester, 0, target, 0);
      !seen.has(correlation);
      correlation = inFlight.add(requester, 0, target, 0)
    ) {
      seen.add(correlation)
      inFlight.respond(reply(correlation))
    }
    t.ok(seen.size > 250_000, `${seen.size} requests one after the other`)
    t.notOk(seen.has(0))
    for (const correlation of seen) {
      if (used.has(correlation)) t.fail(`life ${incarnation} uses ${correlation} again`)
      used.add(correlation)
    }
  }
  t.end()
})

t.test('all slots can be open at once', t => {
  const inFlight = new RequestsInFlight(7, () => {})
  const responded: number[] = []
  const requester = {
    handleResponse: (part: number) => {
      responded.push(part)
    }
  }
  const correlations: number[] = []
  while (inFlight.capacity > 0) correlations.push(inFlight.add(requester, correlations.length, target, 0))
  t.equal(new Set(correlations).size, 65_536)
  inFlight.respond(reply(correlations[5]!))
  correlations.push(inFlight.add(requester, 65_536, target, 0))
  inFlight.respond(reply(correlations.at(-1)!))
  t.same(responded, [5, 65_536])
  t.end()
})
