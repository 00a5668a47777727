/** Rolling restarts leave no gaps between offsets, and clients are not confused by terms without an entry. */
import t from 'tap'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { fetch } from '../../../src/protocol/apis/fetch.ts'
import { listOffsets } from '../../../src/protocol/apis/list-offsets.ts'
import { onStage, type Stage, topic } from './stage.ts'

const leaderOf = (stage: Stage, index: number) => stage.brokers.find(broker => stage.ledBy(broker).includes(index))!

function restartAll (stage: Stage): void {
  for (const broker of stage.brokers) {
    stage.world.complete('the broker has stopped', 30_000, () => new Promise<void>(resolve => broker.stop(resolve)))
    stage.world.complete('the broker is back', 60_000, async () => {
      broker.start()
      await stage.sleep(20_000)
      await stage.admin.refresh()
    })
  }
}

function writeAll (stage: Stage): void {
  stage.world.complete('each partition has a message more', 30_000, async () => {
    for (const index of stage.partitions) await stage.write(stage.admin, leaderOf(stage, index), [index])
  })
}

const endOf = (stage: Stage, index: number) =>
  stage.world.complete('the end is known', 30_000, async () => {
    const topics = [{ name: topic, partitions: [{ index, timestamp: -1 }] }]
    return (await stage.admin.send(leaderOf(stage, index), listOffsets, 7, { replicaId: -1, topics }))!
      .topics[0]!.partitions[0]!
  })

t.test('two rolling restarts take no offset, and a fetch from a term between them does not diverge', async t => {
  await onStage(3, stage => {
    writeAll(stage)
    restartAll(stage)
    const { offset: fetchOffset, leaderEpoch: lastFetchedEpoch } = endOf(stage, 0)
    t.ok(lastFetchedEpoch > 1, 'the leader has changed')
    restartAll(stage)
    writeAll(stage)
    t.same(stage.partitions.map(index => endOf(stage, index).offset), [2, 2, 2])

    const topics = [{ name: topic, partitions: [{ index: 0, fetchOffset, lastFetchedEpoch, partitionMaxBytes: 999 }] }]
    const fetched = stage.world.complete(
      'the fetch has returned',
      30_000,
      async () =>
        (await stage.admin.send(leaderOf(stage, 0), fetch, 12, { maxWaitMs: 0, minBytes: 0, topics }))!
          .topics[0]!.partitions[0]!
    )
    t.equal(fetched.errorCode, ErrorCode.NONE)
    t.ok(fetched.records!.length > 0, 'it gets the next message')
  })
})
