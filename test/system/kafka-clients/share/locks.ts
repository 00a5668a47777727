/** The locks of clients that buffer responses, in an ordered group whose topics have different leaders. */
import assert from 'node:assert/strict'
import type { Rig } from '../../stream-processors/rig.ts'
import type { ClientName } from '../groups/host.ts'
import { Queue } from './queue.ts'

export interface PollsSize {
  readonly slowConsumers: number
  /** The number of records of each key. */
  readonly rounds: number
  readonly pollLockMs: number
}

export const bufferingClients = ['java', 'franz-go'] as const
/** The size of a poll in the modes `limited` and `renewing`. */
const pollRecords = 5
const topicAttemptsMax = 40
const longSessionMs = 45_000

/** Each poll takes 0.7 of a lock, and every record must be delivered once, in the order of its key. */
export async function pollsSlowly (rig: Rig, client: ClientName, size: PollsSize): Promise<void> {
  const { slowConsumers, rounds, pollLockMs } = size
  const queue = await onThreeLeaders(rig, `${client}-slow-polls`, pollLockMs)
  const keys = slowConsumers * pollRecords * Math.min(2, rounds)
  for (let round = 0; round < rounds; round++) await sendToAll(queue, keys, Math.round(0.7 * pollLockMs))
  // These would overtake a record whose lock has expired in a buffer.
  await sendToAll(queue, keys, 0)
  const host = await queue.addHost(client)
  for (let i = 0; i < slowConsumers; i++) host.open('limited')
  const { history } = queue
  // One more consumer takes whatever expires, even if the others are still busy.
  await rig.grows('records finished', () => history.finishedAfter(0), 1)
  host.open('limited')
  for (let round = 1; round < rounds; round++) await rig.eventually(() => history.assertFinished(3 * keys * round))
  await queue.drain()
  history.assertExactDeliveries()
}

/** The only consumer outlasts its lock. It must not get the record again, and its accept must count. */
export async function acceptsLate (rig: Rig, client: ClientName, lockMs: number): Promise<void> {
  const queue = await Queue.create(rig, { name: `${client}-late`, partitions: 1, replicas: 3, isOrdered: true, lockMs })
  await queue.send([{ key: 'slow', workMs: Math.round(1.3 * lockMs) }, { key: 'slow' }])
  const host = await queue.addHost(client)
  host.open('limited')
  await queue.drain()
  queue.history.assertExactDeliveries()
}

/** A consumer renews one record for six locks, while it buffers those of other leaders. */
export async function renewsBeforeBuffer (rig: Rig, client: ClientName, lockMs: number): Promise<void> {
  const queue = await onThreeLeaders(rig, `${client}-buffer`, lockMs)
  await queue.send([{ key: 'slow', workMs: 6 * lockMs }])
  const host = await queue.addHost(client)
  host.open('renewing')
  await rig.eventually(() => assert.ok(queue.history.hasStarted(0)))
  for (let round = 0; round < 2; round++) await sendToAll(queue, pollRecords, 0)
  host.open('renewing')
  await queue.drain()
  queue.history.assertExactDeliveries()
}

/** Prints how long the key of a killed consumer waits. Its lock has four durations, and its membership fewer. */
export async function outlivesDeadMember (rig: Rig, client: ClientName, lockMs: number): Promise<void> {
  const sessionMs = Math.round(1.5 * lockMs)
  const queue = await onThreeLeaders(rig, `${client}-dead`, lockMs, sessionMs)
  const [host, spare] = [await queue.addHost(client), await queue.addHost(client)]
  // The start of a JVM must not count as waiting.
  spare.open('limited')
  await spare.close()
  host.open('limited')
  await queue.send([{ key: 'slow', workMs: Math.round(0.7 * lockMs) }, { key: 'slow' }])
  await rig.eventually(() => assert.ok(queue.history.hasStarted(0)))
  const killedAt = performance.now()
  await host.kill()
  const successor = spare.open('limited')
  await rig.eventually(() => assert.ok(queue.history.workers.has(successor)))
  console.log(`${queue.name}: waited ${Math.round(performance.now() - killedAt)} ms, with a session of ${sessionMs} ms`)
  await queue.drain()
}

async function sendToAll (queue: Queue, keys: number, workMs: number): Promise<void> {
  for (const topic of queue.topics) {
    await queue.send(Array.from({ length: keys }, (_, key) => ({ key: `${topic}/${key}`, workMs })), topic)
  }
}

/** Creates topics until each broker leads one. They have one replica, so that no election repeats a record. */
async function onThreeLeaders (rig: Rig, name: string, lockMs: number, sessionMs = longSessionMs): Promise<Queue> {
  const shape = { partitions: 1, replicas: 1 }
  const queue = await Queue.create(rig, { name, ...shape, isOrdered: true, lockMs, sessionMs })
  const leaderOf = async (topic: string): Promise<number> =>
    await rig.eventually(async () => await rig.cluster.leaderOf(topic, 0) ?? assert.fail(`${topic} has no leader`))
  const leaders = new Set([await leaderOf(name)])
  for (let attempt = 0; leaders.size < 3; attempt++) {
    assert.ok(attempt < topicAttemptsMax, 'a broker gets no topic')
    const topic = `${name}-${attempt}`
    await rig.client.admin().createTopic({ name: topic, ...shape })
    if (leaders.size < leaders.add(await leaderOf(topic)).size) queue.topics.push(topic)
  }
  return queue
}
