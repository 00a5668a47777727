/** A reassignment that the plan of moves remembers, and transfers of leadership that have written no entry. */
import type { Test } from 'tap'
import { apis } from '../../../src/protocol/apis.ts'
import { until } from '../../support/until.ts'
import { committed } from '../0.1.0-second/checks.ts'
import { createTopic } from '../0.1.0-second/store.ts'
import * as earlier from '../0.4.0/moves.ts'
import { type Prefix, prefixes } from '../kit/copies.ts'
import type { Clients } from '../kit/installation.ts'
import { firstPartition } from '../kit/offsets.ts'

const partitionOf = async ({ sdk }: Clients, topic: string) => (await sdk.admin().getTopicInfo(topic)).partitions[0]!

async function reassign ({ raw }: Clients, name: string, replicas: readonly number[]): Promise<void> {
  await raw.ask(apis.alterPartitionReassignments, 0, { topics: [{ name, partitions: [{ index: 0, replicas }] }] }, firstPartition)
}

async function transfer (clients: Clients, topic: string): Promise<void> {
  const { leader, replicas } = await partitionOf(clients, topic)
  const followers = replicas.filter(id => id !== leader)
  await reassign(clients, topic, [...followers, leader!])
  await until(async () => {
    await clients.raw.call(clients.raw.nextAddress(), apis.electLeaders, 2, { topics: [{ name: topic, partitions: [0] }] })
    return (await partitionOf(clients, topic)).leader === followers[0]
  }, `${topic} has another leader`)
}

/** The throttle of the earlier release's rebalance keeps the reassignment from ending. */
export async function storeMoves (clients: Clients, prefix: Prefix): Promise<void> {
  const [{ sdk }, transferred] = [clients, await createTopic(clients, `${prefix}-transferred`)]
  for (const value of ['first', 'second']) {
    await sdk.producer().send({ topic: transferred, value })
    await transfer(clients, transferred)
  }
  const topic = `${prefix}-also-moving`
  await sdk.admin().createTopic({ name: topic, partitions: 1, replicas: 1 })
  for (const value of earlier.values) await sdk.producer().send({ topic, value })
  await reassign(clients, topic, (await partitionOf(clients, transferred)).replicas)
}

export async function finishMoves (t: Test, clients: Clients): Promise<void> {
  const { sdk } = clients
  await earlier.finishMoves(t, clients)
  for (const prefix of prefixes) {
    const [moved, transferred] = [`${prefix}-also-moving`, `${prefix}-transferred`]
    await until(async () => (await partitionOf(clients, moved)).inSync.length === 3, `${moved} has three replicas`)
    t.ok((await committed(sdk, moved)).join() === earlier.values.join(), `${moved} is whole`)
    await sdk.producer().send({ topic: transferred, value: 'third' })
    t.same(await committed(sdk, transferred), ['first', 'second', 'third'])
  }
}
