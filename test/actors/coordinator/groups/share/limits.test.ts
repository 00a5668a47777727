/** Where exactly the limits on share states and on resets lie. */
import t from 'tap'
import { ErrorCode } from '../../../../../src/protocol/domain/error-code.ts'
import { atAndBelow } from '../../limits.ts'
import { Kit, reset, save, topicId } from './share-kit.ts'

const { NONE, COORDINATOR_NOT_AVAILABLE, POLICY_VIOLATION } = ErrorCode
const [objectBytes, topicBytes, offsetBytes, stateBytes] = [512, 256, 32, 192]

t.test('a reset counts its new group and its new offsets', async t => {
  const first = { ...reset, topics: [[topicId, [[0, 0]]]] } as const
  const second = { ...reset, topics: [[topicId, [[0, 5], [1, 5]]]] } as const
  const afterFirst = (bytesMax: number): number => {
    const kit = new Kit({ bytesMax })
    kit.send(first)
    return kit.codes(second)[0]!
  }
  const outcomes = [
    atAndBelow(1, groupsMax => new Kit({ groupsMax }).codes(first)[0]!),
    atAndBelow(objectBytes + 1 + offsetBytes, bytesMax => new Kit({ bytesMax }).codes(first)[0]!),
    atAndBelow(2 * objectBytes + 1 + topicBytes + 2 * offsetBytes, afterFirst)
  ]
  t.same(outcomes, Array(3).fill([NONE, POLICY_VIOLATION]))
})

t.test('the states are full at 8 MiB, and may grow to 12 MiB with their changes and uncommitted saves', async t => {
  const kit = new Kit()
  const epoch = kit.start()
  const sized = (sequence: number, length: number) => ({
    ...save(epoch, sequence, '', 1),
    bytes: new Uint8Array(length)
  })
  const isFullAfter = (sequence: number, length: number): boolean =>
    kit.ask('share-state-checked', sized(sequence, length)).isFull
  t.same([isFullAfter(1, (8 << 20) - stateBytes - 1), isFullAfter(2, 1)], [false, true])
  const room = 4 << 20
  t.same(kit.codes(sized(3, room + 2), sized(4, room + 1), sized(5, 2)), [
    COORDINATOR_NOT_AVAILABLE,
    NONE,
    COORDINATOR_NOT_AVAILABLE
  ])
  t.equal(kit.log.table.shares.bytes, 12 << 20)
})
