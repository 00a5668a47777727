/** Third-party consumers work through the backlog of parked keys, while the partition's leader is killed twice. */
import assert from 'node:assert/strict'
import { shareLimits } from '../../../../src/actors/partition/share/limits.ts'
import type { Rig } from '../../stream-processors/rig.ts'
import { killLeader } from '../groups/steps.ts'
import type { Task } from './history.ts'
import { Queue } from './queue.ts'

const keys = 300
const rounds = 50
/** The back-offs of this many failures add up to 25 s, which leaves the time for an election. */
const failures = 8

const round = (prefix: string, failures = 0): Task[] =>
  Array.from({ length: keys }, (_, key) => ({ key: `${prefix}-${key}`, failures }))

export async function passesParkedKeys (rig: Rig, lockMs: number): Promise<void> {
  const queue = await Queue.create(rig, { name: 'parking', partitions: 1, replicas: 3, isOrdered: true, lockMs })
  const { name, history, file } = queue
  for (let i = 0; i < rounds; i++) await queue.send(round('failing', i === 0 ? failures : 0))
  for (const client of ['java', 'franz-go'] as const) (await queue.addHost(client)).open('explicit')

  const othersPass = async (): Promise<void> => {
    const sent = history.counts.records
    await queue.send(round('healthy'))
    await rig.eventually(() => assert.equal(history.finishedAfter(sent), keys))
  }
  await othersPass()
  assert.ok(history.counts.records - history.finishedAfter(0) > shareLimits.windowMax, 'no backlog was passed')
  await killLeader(rig, [name, 0], [file], othersPass)
  await rig.eventually(() => history.assertFinished(2 * keys))
  await killLeader(rig, [name, 0], [file], othersPass)
  await queue.drain()
}
