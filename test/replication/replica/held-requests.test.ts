import t from 'tap'
import { HeldRequests } from '../../../src/replication/replica/held-requests.ts'
import type { ActorId } from '../../../src/base/ids.ts'

const replyTo = 7 as ActorId

t.test('requests keep their order, and bytes that were only borrowed', async t => {
  const held = new HeldRequests(false)
  t.notOk(held.holds)
  held.begin(0)
  t.ok(held.holds)
  const buffer = Buffer.from('a batch')
  const first = { kind: 'append', replyTo, correlation: 1, acks: -1, records: buffer.subarray(2) }
  const second = {
    kind: 'join-group',
    replyTo,
    correlation: 2,
    id: null,
    protocols: [{ name: 'range', metadata: buffer.subarray(0, 1) }]
  }
  held.add(first, 1)
  held.add(second, 2)
  t.equal(held.count, 2)
  buffer.fill('x')
  t.same(held.release(), [
    { ...first, records: new Uint8Array(Buffer.from('batch')) },
    { ...second, protocols: [{ name: 'range', metadata: new Uint8Array(Buffer.from('a')) }] }
  ])
  t.same([held.holds, held.count], [false, 0])
})

t.test('a hand-over holds them for a second, however often it begins', async t => {
  const held = new HeldRequests(false)
  held.begin(0)
  held.begin(900)
  t.notOk(held.isOver(1000))
  t.ok(held.isOver(1001))
})

t.test('a sole replica holds requests for ten seconds from the first one', async t => {
  const held = new HeldRequests(true)
  t.ok(held.holds)
  t.notOk(held.isOver(60_000))
  held.add({ kind: 'fetch', replyTo, correlation: 1 } as never, 60_000)
  held.add({ kind: 'fetch', replyTo, correlation: 2 } as never, 65_000)
  t.notOk(held.isOver(70_000))
  t.ok(held.isOver(70_001))
})
