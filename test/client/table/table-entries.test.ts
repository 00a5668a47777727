/** A table's contents depend only on the last message of each key in each partition. */
import assert from 'node:assert/strict'
import t from 'tap'
import { TableEntries } from '../../../src/client/table/table-entries.ts'
import fc from '../../support/properties.ts'

const messages = fc.array(
  fc.record({
    partition: fc.nat(2),
    key: fc.constantFrom('a', 'b', ''),
    value: fc.option(fc.string({ maxLength: 2 }), { freq: 3 }),
    timestamp: fc.nat(3)
  }),
  { maxLength: 30 }
)
type Messages = typeof messages extends fc.Arbitrary<infer T> ? T : never

/** Returns the contents as a listener has seen them, and checks that they are the real ones. */
function replayed (log: Messages): Map<string, string> {
  const entries = new TableEntries('topic', Infinity)
  const seen = new Map<string, string>()
  for (const [offset, { partition, key, value, timestamp }] of log.entries()) {
    const message = { offset, timestamp, key: Buffer.from(key), value: value === null ? null : Buffer.from(value) }
    entries.apply(partition, { ...message, headers: [] }, (key, entry, previous) => {
      assert.equal(previous?.value, seen.get(key))
      if (entry === undefined) seen.delete(key)
      else seen.set(key, entry.value)
    })
  }
  assert.deepEqual(seen, new Map(entries.newest.entries().map(([key, { value }]) => [key, value])))
  return seen
}

t.test('neither compaction nor the order of the partitions changes the contents', async t => {
  fc.assert(fc.property(messages, log => {
    const compacted = log.filter((message, index) =>
      message.value !== null &&
      !log.slice(index + 1).some(({ key, partition }) => key === message.key && partition === message.partition)
    )
    assert.deepEqual(replayed(compacted.toSorted((a, b) => b.partition - a.partition)), replayed(log))
  }))
  t.pass()
})
