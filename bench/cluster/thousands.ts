/**
 * The life of a cluster with thousands of partitions, in topics of 100 with three replicas: their creation, one write to
 * each, a trickle over all of them, and under that trickle a kill and a rolling restart. The SDK is the client of both
 * RingMQ and Kafka.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { RingMQ } from '../../src/client/index.ts'
import { ClusterClient, type PartitionState } from '../../test/support/cluster-client.ts'
import type { Values } from './figures.ts'
import { startSends } from './paced-sends.ts'
import { type ClusterSubject, costSince, cpuOf, memoryOf } from './subject.ts'
import { eventually } from '../../test/support/replicated-topics.ts'

const perSecond = 300

export async function thousands (subject: ClusterSubject, partitions: number, seconds: number): Promise<Values> {
  const { addresses } = subject
  const perTopic = Math.min(100, partitions)
  const names = Array.from({ length: Math.ceil(partitions / perTopic) }, (_, index) => `many-${index}`)
  const looker = new ClusterClient({ addresses, answerMs: 60_000 })
  const client = new RingMQ({ brokers: [...addresses] })
  const producer = client.producer()
  const values: Record<string, number> = { partitions }
  const messageOf = (index: number) => ({
    topic: names[Math.floor(index / perTopic)]!,
    partition: index % perTopic,
    value: 'x'
  })
  const writeAll = async () => await producer.sendBatch(Array.from({ length: partitions }, (_, at) => messageOf(at)))
  const viewOf = async (address: string): Promise<PartitionState[]> =>
    (await looker.metadataFrom(address, names)).topics.flatMap(topic => topic.partitions)
  const epochs = async () => (await viewOf(addresses[0]!)).reduce((sum, { leaderEpoch }) => sum + leaderEpoch, 0)
  const mebibytes = (): number => Math.max(...memoryOf(subject).mebibytes)

  async function untilWhole (): Promise<void> {
    for (const address of addresses) {
      await eventually('all partitions have three replicas in sync', async () => {
        const view = await viewOf(address)
        const isWhole = view.length >= partitions && view.every(one => one.leaderId >= 0 && one.isrNodes.length === 3)
        return isWhole || await sleep(1000, false)
      })
    }
  }

  async function step (name: string, work: () => Promise<unknown>): Promise<void> {
    const [before, startedAt] = [cpuOf(subject), performance.now()]
    await work()
    const { user, system } = costSince(before, cpuOf(subject))
    values[`${name}: s`] = (performance.now() - startedAt) / 1000
    values[`${name}: CPU s`] = user + system
  }

  async function underTrickle (name: string, work: () => Promise<unknown>): Promise<void> {
    const stop = startSends(perSecond, async index => await producer.send(messageOf(index % partitions)))
    await work()
    const { p50, p99, max, failed } = await stop()
    const figures = { 'median ms': p50, 'p99 ms': p99, 'longest ms': max, 'failed sends': failed }
    for (const [figure, value] of Object.entries(figures)) values[`${name}: ${figure}`] = value
  }

  try {
    const emptyMebibytes = mebibytes()
    await step('create', async () => {
      for (const name of names) await looker.createTopic(name, perTopic, 3, { 'min.insync.replicas': '2' }, 180_000)
      await untilWhole()
    })
    const firstEpochs = await epochs()
    await step('first write', writeAll)
    await step('rest', async () => await sleep(Math.min(seconds, 20) * 1000))
    values['KiB for a replica at rest'] = (mebibytes() - emptyMebibytes) * 1024 / partitions
    await step('second write', writeAll)
    await step('trickle', async () => await underTrickle('trickle', async () => await sleep(seconds * 1000)))
    values['elections without a fault'] = await epochs() - firstEpochs
    values['MiB of the largest'] = mebibytes()
    await underTrickle('kill', async () => {
      await subject.kill(2)
      await writeAll()
      await subject.start(2)
      await untilWhole()
    })
    const rollingAt = performance.now()
    await underTrickle('rolling restart', async () => {
      for (const index of addresses.keys()) {
        await subject.stop(index)
        await subject.start(index)
        await untilWhole()
      }
    })
    return { ...values, 'rolling restart: s': (performance.now() - rollingAt) / 1000 }
  } catch (error) {
    console.error('the figures until the failure:', values)
    throw error
  } finally {
    await client.close()
    await looker.close()
  }
}
