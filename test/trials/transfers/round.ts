/** Transfers leaderships and restarts three brokers one at a time, while producers write to some partitions. */
import type { Test } from 'tap'
import { RingMQ } from '../../../src/index.ts'
import { commandLine, prepareCluster, startAll, succeeding, untilHealthy } from '../security/stage.ts'
import { sleep } from '../../support/cluster-client.ts'

export interface Plan {
  /** The checkout of each broker. The last is the oldest. */
  readonly roots: readonly string[]
  readonly level: number
  readonly transfers: number
  /** How often all three brokers restart. */
  readonly restarts: number
}

export interface Outcome {
  /** The offsets that hold no message. */
  readonly takenOffsets: number
  readonly slowestMs: number
}

const topic = 'orders'
const partitions = [0, 1, 2, 3, 4, 5]
/** The other partitions get a message only between the phases. */
const busyPartitions = partitions.slice(0, 4)
const pauseMs = 5

export async function playRound (t: Test, plan: Plan): Promise<Record<'transfers' | 'restarts', Outcome>> {
  const cluster = await prepareCluster(t, 3, { each: index => ({ root: plan.roots[index]! }) })
  const statusOf = async (address: string) => await (await fetch(`http://${address}/cluster/status`)).json()
  if (new Set(plan.roots).size > 1) await cluster.found(plan.roots.at(-1)!)
  await startAll(cluster)
  await untilHealthy(cluster, statusOf, plan.level)
  const client = new RingMQ({ brokers: cluster.addresses, timeout: '60s' })
  t.teardown(async () => await client.close())
  await client.admin().ensureTopic({ name: topic, partitions: partitions.length, replicas: 3 })
  await untilHealthy(cluster, statusOf)
  const producer = client.producer()
  const offsets = partitions.map((): number[] => [])
  const send = async (partition: number) =>
    offsets[partition]!.push(Number((await producer.send({ topic, partition, value: 'x'.repeat(200) })).offset))

  async function countTaken (): Promise<number> {
    await Promise.all(partitions.map(send))
    return offsets.reduce((sum, sent) => sum + sent.at(-1)! + 1 - sent.length, 0)
  }

  async function underLoad (count: number, step: (index: number) => Promise<void>): Promise<Outcome> {
    const before = await countTaken()
    const load = { isOver: false, slowestMs: 0 }
    const write = async (partition: number) => {
      for (; !load.isOver; await sleep(pauseMs)) {
        const beganMs = performance.now()
        await send(partition)
        load.slowestMs = Math.max(load.slowestMs, Math.round(performance.now() - beganMs))
      }
    }
    const steps = async () => {
      for (let index = 0; index < count; index++) await step(index)
    }
    await Promise.all([...busyPartitions.map(write), steps()].map(work => work.finally(() => (load.isOver = true))))
    return { takenOffsets: await countTaken() - before, slowestMs: load.slowestMs }
  }

  const ringmq = succeeding(commandLine(t, true))
  const transfers = await underLoad(plan.transfers, async index => {
    const partition = index % partitions.length
    const { leaderId, replicaNodes } = (await cluster.check([topic])).topics[0]!.partitions[partition]!
    const to = replicaNodes.findLast(id => id !== leaderId)
    await ringmq(
      'cluster',
      'transfer-leader',
      topic,
      `${partition}`,
      '--to',
      `${to}`,
      '--broker',
      cluster.addresses.join()
    )
  })
  const restarts = await underLoad(3 * plan.restarts, async step => {
    const { index, name, address } = cluster.nodes[step % 3]!
    await cluster.stop(index)
    await cluster.start(index)
    await cluster.eventually(`${name} is ready`, 120_000, async () => (await fetch(`http://${address}/ready`)).ok)
    await untilHealthy(cluster, statusOf)
  })

  const read = partitions.map((): number[] => [])
  let left = offsets.flat().length
  for await (const { partition, offset } of client.reader({ topic, from: 'earliest' })) {
    read[partition]!.push(Number(offset))
    if (--left === 0) break
  }
  t.ok(String(read) === String(offsets), `all ${offsets.flat().length} messages are read at their offsets`)
  t.comment(JSON.stringify({ transfers, restarts }))
  return { transfers, restarts }
}
