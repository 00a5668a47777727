/** Tests the mapping from a leader's node id to its broker. */
import t from 'tap'
import { brokerIdOf, leadingBroker, threadNodeId } from '../../../src/protocol/domain/thread-node.ts'

t.test('threads belong to their brokers, and high ids of other clusters stay', async t => {
  t.equal(brokerIdOf(threadNodeId(3, 255)), 3)
  t.equal(leadingBroker({ leader: threadNodeId(3, 1), replicas: [1, 3] }), 3)
  t.equal(leadingBroker({ leader: 1_200_003, replicas: [1_200_003, 3] }), 1_200_003)
  t.equal(leadingBroker({ leader: -1, replicas: [1] }), -1)
})
