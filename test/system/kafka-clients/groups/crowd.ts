/** Many consumers of one process start at once, on three brokers. Each must soon receive a record. */
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { Rig } from '../../stream-processors/rig.ts'
import { feed } from '../../stream-processors/traffic.ts'
import { HistoryFile } from './history-file.ts'
import { GroupHistory } from './history.ts'
import { type ClientName, Host } from './host.ts'

export const groupTypes = ['consumer', 'share'] as const
type GroupType = typeof groupTypes[number]

export interface CrowdSize {
  readonly client: ClientName
  readonly types: readonly GroupType[]
  /** The number of consumers, and of partitions. */
  readonly consumers: number
  readonly withinMs: number
}

const topic = 'work'
const feedIntervalMs = 500

export async function runCrowd (size: CrowdSize): Promise<void> {
  await Host.prepare([size.client])
  await Rig.run({ kills: 0, workers: 0, seed: 1 }, async rig => {
    await rig.client.admin().createTopic({ name: topic, partitions: size.consumers })
    const producer = rig.client.producer()
    const send = async (sequence: number): Promise<unknown> => {
      // The hosts of share consumers read this as a task that takes no time and never fails.
      const message = { topic, key: 'key', value: `${sequence} 0 0 accept` }
      return await producer.sendBatch(
        Array.from({ length: size.consumers }, (_, partition) => ({ ...message, partition }))
      )
    }
    await send(0)
    const stopFeed = feed(rig, async index => await Promise.all([send(index + 1), sleep(feedIntervalMs)]))
    for (const type of size.types) await startTogether(rig, type, size)
    await stopFeed()
  })
}

/** The time includes the start of the consumers' process. */
async function startTogether (rig: Rig, type: GroupType, { client, consumers, withinMs }: CrowdSize): Promise<void> {
  const owners = new GroupHistory()
  const firstWorkAt = new Map<string, number>()
  const file = new HistoryFile(rig, type, {
    add (consumer, event, args, atMs) {
      if (type === 'consumer') owners.add(consumer, event, args)
      if ((event === 'read' || event === 'start') && !firstWorkAt.has(consumer)) firstWorkAt.set(consumer, atMs)
    }
  })
  const host = await Host.start(rig, { client, name: type, topic, group: type, file })
  const startedAt = Date.now()
  for (let count = 0; count < consumers; count++) host.open(type === 'share' ? 'explicit' : type)
  await rig.eventually(() => assert.equal(firstWorkAt.size, consumers, `${firstWorkAt.size} consumers have had work`))
  const waits = Array.from(firstWorkAt.values(), atMs => atMs - startedAt)
  const [firstMs, lastMs] = [Math.min(...waits), Math.max(...waits)]
  console.log(`${type} group: the first consumer had work after ${firstMs} ms, and all ${consumers} after ${lastMs} ms`)
  assert.ok(lastMs <= withinMs, `not all consumers had work within ${withinMs} ms`)
  await host.close()
}
