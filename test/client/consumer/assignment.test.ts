import t from 'tap'
import {
  assignedTopics,
  assignmentBytes,
  subscribedTopics,
  subscriptionBytes
} from '../../../src/client/consumer/assignment.ts'

// version 1; two topics: "b" with partitions 2 and 0, "a" with none; user data that is null
const bytes = Buffer.from(
  '0001 00000002 0001 62 00000002 00000002 00000000 0001 61 00000000 ffffffff'.replaceAll(' ', ''),
  'hex'
)

t.test('topics and partitions in order', async t => {
  t.same(assignedTopics(bytes), [{ topic: 'a', partitions: [] }, { topic: 'b', partitions: [0, 2] }])
  t.same(assignedTopics(new Uint8Array(0)), [])
})

t.test('bytes of another kind are no assignment', async t => {
  for (let end = 1; end < bytes.length - 4; end++) {
    t.equal(assignedTopics(bytes.subarray(0, end)), undefined, `cut at ${end}`)
  }
  t.equal(assignedTopics(Buffer.from('{"tasks":[1,2,3]}')), undefined)
})

t.test('what members write others read', async t => {
  t.equal(subscriptionBytes(['ab', 'c']).toHex(), '0000' + '00000002' + '00026162' + '000163' + 'ffffffff')
  t.equal(
    assignmentBytes([{ topic: 'a', partitions: [1] }]).toHex(),
    '0000' + '00000001' + '000161' + '00000001' + '00000001' + 'ffffffff'
  )
  t.same(subscribedTopics(subscriptionBytes(['ab', 'c'])), ['ab', 'c'])
  t.same(assignedTopics(assignmentBytes([{ topic: 'a', partitions: [1, 5] }])), [{ topic: 'a', partitions: [1, 5] }])
})
