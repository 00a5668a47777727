/** A reader with a rack returns to the leader whatever goes wrong at its follower, and misses nothing. */
import t from 'tap'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { sleep } from '../../../src/client/timers.ts'
import { RingMQ } from '../../../src/index.ts'
import { buildBatch } from '../../../src/protocol/record/records.ts'
import { serveApis, topicId } from '../kit.ts'

t.jobs = 8

const fetched = (fields: object, end = 2): object => ({
  topics: [{
    name: 'orders',
    topicId,
    partitions: [{ index: 0, errorCode: 0, highWatermark: end, lastStableOffset: end, records: null, ...fields }]
  }]
})
const idle = async (end: number): Promise<object> => await sleep(100).then(() => fetched({}, end))

function message (value: string, offset: number): object {
  const records = Buffer.from(buildBatch({ records: [{ value }], timestamp: 1 }))
  records.writeBigInt64BE(BigInt(offset))
  return fetched({ records })
}

const faults: Record<string, () => 'end' | object> = {
  dies: () => 'end',
  freezes: () => new Promise(() => {}),
  'loses the replica': () => fetched({ errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER }),
  'lacks the offset': () => fetched({ errorCode: ErrorCode.OFFSET_OUT_OF_RANGE }),
  lags: () => idle(1),
  'was the leader': () => idle(1)
}

for (const [name, fault] of Object.entries(faults)) {
  t.test(`the follower ${name}`, async t => {
    const redirects = name !== 'was the leader'
    let leaderId = redirects ? 1 : 2
    const brokers: Array<{ nodeId: number, host: string, port: number }> = await Promise.all(
      [1, 2].map(async nodeId => ({
        nodeId,
        ...await serveApis(t, (api, request) => {
          if (api === 'describeConfigs') return { results: [] }
          if (api === 'metadata') {
            const partitions = [{ errorCode: 0, index: 0, leaderId, replicaNodes: [1, 2], isrNodes: [1, 2] }]
            return { brokers, topics: [{ errorCode: 0, name: 'orders', topicId, partitions }] }
          }
          const [{ fetchOffset, timestamp }] = request.topics[0].partitions
          if (api === 'listOffsets') return fetched({ offset: timestamp === -1 ? 2 : 0 })
          leaderId = 1
          if (nodeId === 2) return fetchOffset === 0 ? message(`follower in ${request.rackId}`, 0) : fault()
          // Like Apache Kafka, this leader redirects every fetch that names the rack.
          if (redirects && request.rackId !== '') return fetched({ preferredReadReplica: 2 })
          return fetchOffset < 2 ? message('leader', fetchOffset) : idle(2)
        })
      }))
    )
    const client = new RingMQ({ brokers: `127.0.0.1:${brokers[0]!.port}`, rack: 'b', timeout: 5000 })
    const values: string[] = []
    for await (const { value } of client.reader({ topic: 'orders', onError: error => t.error(error) })) {
      if (values.push(String(value)) === 2) break
    }
    await client.close()
    t.same(values, ['follower in b', 'leader'])
  })
}

t.test('a rack is a name', async t => {
  t.throws(() => new RingMQ({ brokers: 'a', rack: '' }), { code: 'INVALID_ARGUMENT', message: /^rack/ })
})
