/** Many of Java's share consumers on one ordered partition, while handlers fail and brokers and JVMs are killed. */
import assert from 'node:assert/strict'
import type { Rig } from '../../stream-processors/rig.ts'
import { feed } from '../../stream-processors/traffic.ts'
import type { Host } from '../groups/host.ts'
import { coordinatingPartition, killLeader, listCounts } from '../groups/steps.ts'
import type { Task } from './history.ts'
import { Queue } from './queue.ts'

export interface KillsSize {
  readonly jvms: number
  readonly consumersPerJvm: number
  readonly keys: number
  readonly kills: number
  /** The history excuses no expired lock, so this must exceed the slowest handler plus the machine's longest stall. */
  readonly lockMs: number
}

/** A slow handler outlasts an election, so the new leader has to honour its lock. */
const slowWorkMs = 5000
const keysPerBatch = 4
const hotKeys = 50
/** The feed pauses at this many unfinished records, so that the consumers on a slow machine catch up. */
const backlogMax = 500
const progressRecords = 100
/** A record must be finished this many kills after it was sent, which shows that no key is stuck. */
const killsPerRecordMax = 4

export async function survivesKills (rig: Rig, size: KillsSize): Promise<void> {
  const queue = await Queue.create(rig, {
    name: 'kills',
    partitions: 1,
    replicas: 3,
    isOrdered: true,
    lockMs: size.lockMs
  })
  const { history, hosts } = queue
  for (let i = 0; i < size.jvms; i++) await openConsumers(rig, queue, await queue.addHost('java'), size)
  let batches = 0
  const stopFeed = feed(rig, async () => {
    if (history.counts.records - history.finishedAfter(0) < backlogMax) {
      await queue.send(batch(rig, batches++, size.keys))
    }
  })
  await allHaveWorked(rig, queue)

  const sentBeforeKills: number[] = []
  for (let kill = 0; kill < size.kills; kill++) {
    sentBeforeKills.push(history.counts.records)
    await startSlowHandler(rig, queue, `key-${rig.below(size.keys)}`)
    if (kill % 2 === 0) {
      const victim = kill % 4 === 0 ? [queue.name, 0] as const : coordinatingPartition(queue.name)
      await killLeader(rig, victim, [queue.file], async () => await progresses(rig, queue))
    } else {
      const host = hosts[rig.below(hosts.length)]!
      await host.kill()
      await Promise.all([openConsumers(rig, queue, host, size), progresses(rig, queue)])
      await allHaveWorked(rig, queue)
    }
    await rig.eventually(() => history.assertFinished(sentBeforeKills.at(-killsPerRecordMax) ?? 0))
    console.log(listCounts({ kills: kill + 1, sent: history.counts.records, finished: history.finishedAfter(0) }))
  }
  while (history.counts.keys < size.keys) await progresses(rig, queue)
  await stopFeed()
  await queue.drain()
}

/** Java's consumer spins until it has joined, so opening all at once would starve the brokers on the same machine. */
async function openConsumers (rig: Rig, queue: Queue, host: Host, { consumersPerJvm }: KillsSize): Promise<void> {
  for (let i = 0; i < consumersPerJvm; i++) {
    const name = host.open(i % 2 === 0 ? 'explicit' : 'confirming')
    await rig.eventually(async () => {
      const group = await rig.client.admin().getGroupInfo(queue.name)
      assert.ok(group?.members?.some(({ clientId }) => clientId === name), `${name} has not joined`)
    })
  }
}

async function allHaveWorked (rig: Rig, { hosts, history }: Queue): Promise<void> {
  for (const name of hosts.flatMap(({ consumers }) => consumers)) {
    await rig.eventually(() => assert.ok(history.workers.has(name), `${name} has received no record`))
  }
}

/** Each key comes twice in a batch, and a few keys come often. Otherwise no record would wait for its predecessor. */
function batch (rig: Rig, index: number, keys: number): Task[] {
  const next = Array.from({ length: keysPerBatch }, (_, i) => index * keysPerBatch + i)
  return [...next, rig.below(hotKeys), ...next].map(key => ({
    key: `key-${key % keys}`,
    workMs: rig.below(50),
    failures: rig.below(10) === 0 ? 1 + rig.below(2) : 0,
    outcome: rig.below(50) === 0 ? 'reject' : 'accept'
  }))
}

async function startSlowHandler (rig: Rig, queue: Queue, key: string): Promise<void> {
  const position = queue.history.counts.records
  await queue.send([{ key, workMs: slowWorkMs }, { key }])
  await rig.eventually(() => assert.ok(queue.history.hasStarted(position), `the slow record of ${key} has not started`))
}

/** Waits until handlers have finished records that were sent after this call. */
async function progresses (rig: Rig, { history }: Queue): Promise<void> {
  const sent = history.counts.records
  await rig.grows('new records finished', () => history.finishedAfter(sent), progressRecords)
}
