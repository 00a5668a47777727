/** The table of messages beside a plain list that does the same. */
import t from 'tap'
import fc from '../../support/properties.ts'
import { MessageTable } from '../../../src/actors/partition/writing/message-table.ts'

/** Many of these share a bucket, and differ in only one word. */
const hashOf = (id: number): Uint32Array => Uint32Array.of(id % 5 * 0x181, id >> 1 & 1, id & 1, Math.floor(id / 20))

/** All messages that ever stood in the log, and how many of the newest are known. */
class PlainTable {
  readonly messagesMax: number
  messages: Array<{ readonly id: number, readonly offset: number, readonly time: number }> = []

  constructor (messagesMax: number) {
    this.messagesMax = messagesMax
  }

  add (id: number, offset: number, time: number): void {
    this.messages.push({ id, offset, time })
    if (this.messages.length > this.messagesMax) this.messages.shift()
  }
}

const step = fc.oneof(
  {
    weight: 12,
    arbitrary: fc.record({ kind: fc.constant('add' as const), id: fc.nat(60), count: fc.integer({ min: 1, max: 90 }) })
  },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant('truncate' as const), back: fc.nat(200) }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant('expire' as const), back: fc.nat(300) }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant('restore' as const), back: fc.nat(50) }) }
)

t.test('finds the newest message with a hash, whatever was added, cut, forgotten and restored', async () => {
  fc.assert(
    fc.property(fc.array(step, { maxLength: 60 }), fc.constantFrom(1, 3, 255, 256, 257, 700), (steps, messagesMax) => {
      let table = new MessageTable(messagesMax)
      const plain = new PlainTable(messagesMax)
      let end = 0
      for (const one of steps) {
        switch (one.kind) {
          case 'add':
            for (let i = 0; i < one.count; i++, end++) {
              table.add(hashOf(one.id + i), end, end * 2)
              plain.add(one.id + i, end, end * 2)
            }
            break
          case 'truncate':
            end = Math.max(0, end - one.back)
            table.truncate(end)
            plain.messages = plain.messages.filter(({ offset }) => offset < end)
            break
          case 'expire':
            table.expire((end - one.back) * 2)
            plain.messages = plain.messages.filter(({ offset }) => offset >= end - one.back)
            break
          case 'restore': {
            const bytes = table.toBytes(end - one.back)
            table = new MessageTable(messagesMax)
            table.addBytes(bytes)
            end = Math.max(0, end - one.back)
            plain.messages = plain.messages.filter(({ offset }) => offset < end)
          }
        }
        if (table.count !== plain.messages.length) return false
        table.checkInvariants(end)
        const newest = new Map(plain.messages.map(message => [message.id, message]))
        for (let id = 0; id <= 150; id++) {
          const place = table.find(hashOf(id))
          const expected = newest.get(id)
          if (
            expected === undefined
              ? place !== -1
              : place === -1 || table.offsetAt(place) !== expected.offset || table.timeAt(place) !== expected.time
          ) return false
        }
      }
      return true
    }),
    { numRuns: 25 }
  )
})

t.test('bytes from anywhere in a larger message can be restored', async t => {
  const table = new MessageTable(10)
  table.add(hashOf(5), 2 ** 40, 1.5e12)
  const bytes = new Uint8Array(33)
  bytes.set(table.toBytes(Infinity), 1)
  const again = new MessageTable(10)
  again.addBytes(bytes.subarray(1))
  const place = again.find(hashOf(5))
  t.same([again.offsetAt(place), again.timeAt(place)], [2 ** 40, 1.5e12])
})

t.test('the memory of a burst is freed when its messages expire', async t => {
  const table = new MessageTable(100_000)
  for (let id = 0; id < 10_000; id++) table.add(hashOf(id), id, id)
  table.expire(8976)
  t.equal(table.capacity, 2048, 'a quarter or less is halved')
  table.expire(9990)
  t.equal(table.capacity, 256)
  t.same([table.find(hashOf(9989)), table.offsetAt(table.find(hashOf(9990)))], [-1, 9990])
})

t.test('a snapshot of a ring that has wrapped has its messages in order', async t => {
  const [wrapped, straight] = [new MessageTable(200), new MessageTable(200)]
  for (let offset = 0; offset < 400; offset++) {
    for (const table of offset < 200 ? [wrapped] : [wrapped, straight]) table.add(hashOf(offset), offset, offset)
  }
  for (const below of [0, 230, 300, Infinity]) t.ok(Buffer.from(wrapped.toBytes(below)).equals(straight.toBytes(below)))
})
