/** DescribeLogDirs and AlterReplicaLogDirs: the replicas that this broker has. */
import { resolve } from 'node:path'
import t from 'tap'
import type { Message } from '../../../../src/base/effect.ts'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { alterReplicaLogDirs } from '../../../../src/protocol/apis/alter-replica-log-dirs.ts'
import { describeLogDirs } from '../../../../src/protocol/apis/describe-log-dirs.ts'
import { type AnyMessage, NetworkKit, partitionId, partitionImage, topic } from '../../network-kit.ts'

t.test('sizes of the replicas on this broker, under its folder', async t => {
  let left = 2
  const kit = await NetworkKit.open(t, {
    // The second of three is on another broker.
    images: [partitionImage({ actor: partitionId }), partitionImage(), partitionImage({ actor: partitionId + 1 })],
    network: { brokerSettings: new Map([['log.dirs', { name: 'log.dirs', value: '/data' }]]) as never },
    react: ({ replyTo, correlation }: AnyMessage, out) => {
      const errorCode = left-- > 0 ? ErrorCode.NONE : ErrorCode.KAFKA_STORAGE_ERROR
      out.tell(replyTo, { kind: 'log-described', correlation, errorCode, bytes: 100, lag: 3 } as Message)
    }
  })
  const client = await kit.connect(t)
  const here = (index: number): object => ({ index, partitionSize: 100, offsetLag: 3, isFutureKey: false })
  t.match(await client.call(describeLogDirs, 4, { topics: null }), {
    errorCode: 0,
    results: [{
      errorCode: 0,
      logDir: '/data',
      topics: [{ name: topic, partitions: [here(0), here(2)] }],
      totalBytes: -1
    }]
  })
  const requested = [{ name: topic, partitions: [0, 1, 7] }, { name: 'u', partitions: [0] }]
  t.strictSame(
    (await client.call(describeLogDirs, 1, { topics: requested })).results[0]!.topics,
    [],
    'a damaged one has no size'
  )
})

t.test("a replica can be placed in the broker's own folder, and in no other", async t => {
  const kit = await NetworkKit.open(t, {
    images: [partitionImage({ actor: partitionId }), partitionImage()],
    network: { brokerSettings: new Map([['log.dirs', { name: 'log.dirs', value: './data' }]]) as never }
  })
  const client = await kit.connect(t)
  const errorsFor = async (path: string): Promise<number[]> => {
    const dirs = [{ path, topics: [{ name: topic, partitions: [0, 1] }] }]
    return (await client.call(alterReplicaLogDirs, 2, { dirs })).topics[0]!.partitions.map(({ errorCode }) => errorCode)
  }
  for (const path of ['./data', resolve('data')]) {
    t.same(await errorsFor(path), [ErrorCode.NONE, ErrorCode.REPLICA_NOT_AVAILABLE], path)
  }
  t.same(await errorsFor('/other'), [ErrorCode.LOG_DIR_NOT_FOUND, ErrorCode.LOG_DIR_NOT_FOUND])
})
