/** Each client's ways to acknowledge records. No fault happens, so every delivery is predictable. */
import type { Rig } from '../../stream-processors/rig.ts'
import type { ClientName, ShareMode } from '../groups/host.ts'
import type { Task } from './history.ts'
import { Queue } from './queue.ts'

/** Accepts, releases and rejects records of six partitions, so each request involves both threads of a broker. */
export async function acknowledges (rig: Rig, client: ClientName, mode: ShareMode, isOrdered: boolean): Promise<void> {
  const name = `${client}-${mode}-${isOrdered ? 'ordered' : 'unordered'}`
  const queue = await Queue.create(rig, { name, partitions: 6, replicas: 1, isOrdered, lockMs: 60_000 })
  const tasks = Array.from({ length: 120 }, (_, index): Task => ({
    key: `key-${index % 60}`,
    ...mode !== 'implicit' && { failures: Math.max(0, index % 11 - 8), outcome: index % 7 === 0 ? 'reject' : 'accept' }
  }))
  await queue.send(tasks)
  await consume(queue, client, mode)
}

/** One consumer works for longer than its lock lasts, and the other must get neither that record nor the next. */
export async function renews (rig: Rig, client: ClientName, lockMs: number): Promise<void> {
  const queue = await Queue.create(rig, {
    name: `${client}-renewing`,
    partitions: 1,
    replicas: 1,
    isOrdered: true,
    lockMs
  })
  await queue.send([{ key: 'slow', workMs: 2 * lockMs }, { key: 'slow' }])
  await consume(queue, client, 'renewing')
}

async function consume (queue: Queue, client: ClientName, mode: ShareMode): Promise<void> {
  const host = await queue.addHost(client)
  host.open(mode)
  host.open(mode)
  await queue.drain()
  queue.history.assertExactDeliveries()
}
