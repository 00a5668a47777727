/** Retries of idempotent producers are stored once, among 100,000 short-lived producers and through a failover. */
import t from 'tap'
import { producersMaxDefault } from '../../../src/actors/partition/writing/producer-state.ts'
import { apis } from '../../../src/protocol/apis.ts'
import { batchBytesOf, isControl, nextOffsetOf, recordCountOf } from '../../../src/protocol/record/record-batch.ts'
import { buildBatch } from '../../../src/protocol/record/records.ts'
import { temporaryFolder } from '../../broker/kit.ts'
import { Cluster } from '../../support/cluster.ts'
import { ClusterClient } from '../../support/cluster-client.ts'
import { openNetwork } from '../../support/network.ts'

const [name, rounds, perRound, withinMs] = ['events', 200, 500, 120_000]
/** The producers of these rounds are packed, but have not been evicted. */
const rememberedRounds = 0.8 * producersMaxDefault / perRound

t.test('each retry gets the offset of its original', async t => {
  const network = await openNetwork('plain', 3)
  const cluster = await Cluster.start({ network, folder: await temporaryFolder(t), flags: ['--threads', '1'] })
  t.teardown(async () => await cluster.close())
  const client = new ClusterClient({ addresses: cluster.addresses, answerMs: 30_000 })
  t.teardown(async () => await client.close())
  await client.createTopic(name, 1, 3)
  await cluster.isHealthy(name, withinMs)

  const newId = async (): Promise<number> =>
    await client.ask(
      apis.initProducerId,
      1,
      { transactionalId: null, transactionTimeoutMs: 60_000 },
      ({ errorCode, producerId }) => errorCode === 0 ? producerId : undefined,
      withinMs
    )
  async function send (producerId: number, baseSequence = 0): Promise<number> {
    const records = buildBatch({
      records: [{ value: 'x' }],
      timestamp: Date.now(),
      producerId,
      producerEpoch: 0,
      baseSequence
    })
    const request = {
      transactionalId: null,
      acks: -1,
      timeoutMs: 30_000,
      topics: [{ name, partitions: [{ index: 0, records }] }]
    }
    let offset = -1
    await cluster.eventually('the batch is acknowledged', withinMs, async () => {
      const address = await client.leaderOf(name, 0).catch(() => undefined)
      if (address === undefined) return false
      const result = (await client.call(address, apis.produce, 7, request).catch(() => undefined))?.topics[0]!
        .partitions[0]
      if (result?.errorCode === 0) offset = result.baseOffset
      else client.forget(name, 0, address)
      return offset >= 0
    })
    return offset
  }

  const steady = await newId()
  const firsts: Array<{ id: number, offset: number }> = []
  const storedTwice: number[] = []
  for (let round = 0; round < rounds; round++) {
    const steadyOffset = await send(steady, round)
    const ids = await Promise.all(Array.from({ length: perRound }, newId))
    const leader = round === 0.75 * rounds ? await cluster.leaderOf(name, 0) : undefined
    const sends = ids.map(async id => await send(id))
    firsts.push({ id: ids[0]!, offset: await sends[0]! })
    if (leader !== undefined) await cluster.kill(leader)
    await Promise.all(sends)
    if (await send(steady, round) !== steadyOffset) storedTwice.push(steady)
    for (const { id, offset } of [firsts.at(-1)!, firsts.at(-rememberedRounds) ?? firsts[0]!]) {
      if (await send(id) !== offset) storedTwice.push(id)
    }
  }
  t.same(storedTwice, [])

  const leader = (await client.leaderOf(name, 0))!
  let stored = 0
  for (let fetchOffset = 0, end = await client.endOf(name, 0); fetchOffset < end;) {
    const topics = [{ name, partitions: [{ index: 0, fetchOffset, partitionMaxBytes: 1 << 20 }] }]
    const response = await client.call(leader, apis.fetch, 11, { maxWaitMs: 0, minBytes: 1, maxBytes: 1 << 20, topics })
    const batches = response.topics[0]!.partitions[0]!.records!
    for (let at = 0; at < batches.length; at += batchBytesOf(batches, at)) {
      if (!isControl(batches, at)) stored += recordCountOf(batches, at)
      fetchOffset = nextOffsetOf(batches, at)
    }
  }
  t.equal(stored, rounds * (perRound + 1))
})
