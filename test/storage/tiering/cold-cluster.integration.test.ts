/** Cold reads on three brokers: from followers, across a change of leader, and from a replaced broker. */
import t from 'tap'
import { offsetQuery } from '../../../src/actors/partition/messages.ts'
import { fetch } from '../../../src/protocol/apis/fetch.ts'
import { offsetForLeaderEpoch } from '../../../src/protocol/apis/offset-for-leader-epoch.ts'
import { leaderEpochOf } from '../../../src/protocol/record/record-batch.ts'
import { openClient } from '../../broker/kit.ts'
import { offsetAt, recordsIn } from '../../broker/requests.ts'
import { Brokers } from '../../support/brokers.ts'
import { until } from '../../support/until.ts'
import { fetchOne, openHelper, valuesFrom } from './cold-kit.ts'
import { connect, createTiered, fill, numbers, untilCold } from './kit.ts'

t.test('three brokers', async t => {
  const topic = 'history'
  const { folder } = await openHelper(t, 20_000)
  const brokers = await Brokers.three(t, { runsHere: true, archiveStore: folder, enableFollowerRead: true })
  const client = connect(t, [...brokers.running.values()].map(({ address }) => address))
  const id = await createTiered(client, topic, 3)
  const raws = await Promise.all(numbers(3).map(index => openClient(t, brokers.running.get(index)!)))
  async function findLeader (): Promise<number> {
    let index = 0
    await until(async () =>
      brokers.running.has(index = (index + 1) % 3) &&
      (await offsetAt(raws[index]!, topic, offsetQuery.latest)).errorCode === 0
    )
    return index
  }

  await fill(client, topic, 100)
  const replaced = await findLeader()
  const oldEpoch = leaderEpochOf((await fetchOne(raws[replaced]!, { topic, offset: 40 })).records!, 0)
  await brokers.stop(replaced)
  const offsets = await fill(client, topic, 100, 100)
  await t.rejects(
    client.producer({ transactionalId: 'aborts' }).transaction(async transaction => {
      for (let n = 0; n < 20; n++) await transaction.send({ topic, value: 'aborted'.padEnd(10_000) })
      throw new RangeError()
    }),
    RangeError
  )
  await untilCold([...brokers.running.keys()].map(index => brokers.dataDir(index)), id, offsets.at(-1)! + 8)

  await t.test('a consumer in the middle of the archive sees no truncation after a change of leader', async t => {
    const raw = raws[await findLeader()]!
    const { topics: [ended] } = await raw.call(offsetForLeaderEpoch, 4, {
      topics: [{ name: topic, partitions: [{ index: 0, leaderEpoch: oldEpoch }] }]
    })
    t.match(ended!.partitions, [{ errorCode: 0, leaderEpoch: oldEpoch }])
    t.ok(ended!.partitions[0]!.endOffset >= 100)
    const partitions = [{ index: 0, fetchOffset: 41, lastFetchedEpoch: oldEpoch, partitionMaxBytes: 1 }]
    const { topics: [fetched] } = await raw.call(fetch, 12, {
      maxWaitMs: 60_000,
      minBytes: 1,
      topics: [{ name: topic, partitions }]
    })
    t.ok(recordsIn(fetched!.partitions[0]!.records).some(({ offset }) => offset === 41))
    t.ok((await offsetAt(raw, topic, offsetQuery.earliest)).leaderEpoch <= oldEpoch)
  })

  await t.test('a replaced broker hides an aborted transaction that begins in the archive and ends in the log', async t => {
    await brokers.start(replaced, 'empty')
    raws[replaced] = await openClient(t, brokers.running.get(replaced)!)
    const { offset: end } = await offsetAt(raws[await findLeader()]!, topic, offsetQuery.latest)
    const options = { isolationLevel: 1, rackId: 'any' }
    for (const raw of raws) {
      // A replica refuses readers while it joins, or while the lead changes.
      let values: string[] | undefined
      await until(async () => {
        if ((await fetchOne(raw, { topic }, options)).lastStableOffset < end) return false
        values = await valuesFrom(raw, { topic }, options).catch(() => undefined)
        return values !== undefined
      })
      t.same(values, numbers(200).map(String))
    }
  })
})
