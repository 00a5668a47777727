/** Workers of an ordered group during rolling restarts of the brokers. No key may stall, and no record may repeat. */
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { electLeaders } from '../../../../src/protocol/apis/elect-leaders.ts'
import { RawClient } from '../../../support/raw-client.ts'
import { type Rig, waitMsMax } from '../../stream-processors/rig.ts'
import { feed } from '../../stream-processors/traffic.ts'
import { coordinatingPartition, listCounts } from '../groups/steps.ts'
import { Queue } from './queue.ts'

export interface RestartsSize {
  readonly restarts: number
  readonly partitions: number
  /** How long a worker needs for the records of one poll. */
  readonly pollMs: number
  readonly keyWaitMsMax: number
}

type Client = 'java' | 'franz-go' | 'sdk'

const workers = 3
/** The default, so that one lost acknowledgement stalls its key far beyond the allowed wait. */
const lockMs = 30_000

export async function survivesRestarts (rig: Rig, client: Client, size: RestartsSize): Promise<void> {
  const { cluster } = rig
  const { partitions } = size
  const keys = Math.max(30, partitions)
  const name = `restarts-${client}`
  const queue = await Queue.create(rig, { name, partitions, replicas: 3, isOrdered: true, lockMs })
  const { history } = queue
  const closeWorkers = await startWorkers(rig, queue, client)
  // The workers of franz-go take the records of a poll in turn, and the others all at once.
  const workMs = client === 'franz-go' ? Math.floor(size.pollMs / keys) : size.pollMs
  const stopFeed = feed(rig, async () => {
    if (history.counts.records - history.finishedAfter(0) >= 3 * keys) return
    await queue.send(Array.from({ length: keys }, (_, key) => ({ key: `key-${key}`, workMs })))
  })
  const progresses = async (): Promise<void> => await rig.grows('accepts', () => history.counts.accepts, keys)
  await progresses()

  const coordinator = await cluster.leaderOf(...coordinatingPartition(name)) ?? 0
  for (let restart = 0; restart < size.restarts; restart++) {
    const broker = (coordinator + restart) % cluster.nodes.length
    const { exit, tookMs } = await cluster.stop(broker)
    assert.equal(exit.code, 0)
    await cluster.start(broker)
    await cluster.isHealthy(name, waitMsMax)
    await leadershipReturns(rig, name, restart % 2 === 0)
    await progresses()
    console.log(listCounts({ restarts: restart + 1, 'ms for the stop': Math.round(tookMs) }))
  }
  await stopFeed()
  await queue.drain(client === 'sdk' ? [`${name}.${name}.retry`] : [])
  await closeWorkers()
  console.log(`${name}: the longest wait of a key was ${history.keyWaitMsMax} ms`)
  history.assertExactDeliveries()
  assert.ok(history.keyWaitMsMax <= size.keyWaitMsMax, `a key waited for ${history.keyWaitMsMax} ms`)
}

/** Waits until the workers have joined, and returns a function that closes those that have no host. */
async function startWorkers (rig: Rig, queue: Queue, client: Client): Promise<() => Promise<unknown>> {
  const host = client === 'sdk' ? undefined : await queue.addHost(client)
  const consumers: Array<{ close(): Promise<void> }> = []
  for (let i = 0; i < workers; i++) {
    if (host === undefined) consumers.push(startSdkWorker(rig, queue, `sdk.${i}`))
    else host.open(client === 'java' ? (['implicit', 'explicit', 'confirming'] as const)[i % 3]! : 'explicit')
  }
  await rig.eventually(async () => {
    assert.equal((await rig.client.admin().getGroupInfo(queue.name))?.members?.length, workers)
  })
  return async () => await Promise.all(consumers.map(async consumer => await consumer.close()))
}

function startSdkWorker (rig: Rig, { name, file }: Queue, worker: string): { close(): Promise<void> } {
  const consumer = rig.connect(rig.brokers).shareConsumer({ group: name, topics: [name], orderBy: 'key' })
  consumer.forEach(async ({ key, value, attempt }) => {
    const [number, workMs] = String(value).split(' ')
    file.append(worker, `start ${key} ${number} ${attempt}`)
    await sleep(Number(workMs))
    file.append(worker, `accept ${key} ${number}`)
  }, { concurrency: 30 }).catch(error => rig.fail(error))
  return consumer
}

/** @param byCommand  whether to elect all preferred leaders at once, the coordinator too, or leave it to the cluster */
async function leadershipReturns (rig: Rig, topic: string, byCommand: boolean): Promise<void> {
  await rig.eventually(async () => {
    if (byCommand) {
      const admin = await RawClient.connect(rig.cluster.addresses[0]!)
      await admin.call(electLeaders, 2, { electionType: 0, topics: null, timeoutMs: 10_000 }).finally(() =>
        admin.close()
      )
    }
    const { partitions } = (await rig.cluster.check([topic])).topics[0]!
    assert.ok(
      partitions.every(({ leaderId, replicaNodes }) => leaderId === replicaNodes[0]),
      'a leader has not returned'
    )
  })
}
