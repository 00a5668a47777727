import t from 'tap'
import { createTopics } from '../../src/protocol/apis/create-topics.ts'
import { openBroker, openClient } from './kit.ts'

t.test('a broker in memory is registered in its own cluster, so topics can name it for their replicas', async t => {
  const client = await openClient(t, await openBroker(t))
  const { topics } = await client.call(createTopics, 7, {
    topics: [{
      name: 'placed',
      numPartitions: -1,
      replicationFactor: -1,
      assignments: [{ partitionIndex: 0, brokerIds: [1] }],
      configs: []
    }],
    timeoutMs: 30_000
  })
  t.match(topics, [{ name: 'placed', errorCode: 0, errorMessage: null }])
})
