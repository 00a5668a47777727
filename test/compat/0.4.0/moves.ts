/** A rebalance in progress, which gives topics with one replica three. Its throttle keeps the moves from ending. */
import type { Test } from 'tap'
import { until } from '../../support/until.ts'
import { committed } from '../0.1.0-second/checks.ts'
import { type Prefix, prefixes } from '../kit/copies.ts'
import type { Clients } from '../kit/installation.ts'

/** They are too large for the one request that the throttle lets through, and take little room when they are packed. */
export const values = Array.from({ length: 8 }, (_, index) => String(index).padEnd(500_000, '.'))
const throttle = 100

export async function storeMoves ({ sdk }: Clients, prefix: Prefix): Promise<void> {
  const [admin, topic] = [sdk.admin(), `${prefix}-moving`]
  await admin.createTopic({ name: topic, partitions: 1, replicas: 1 })
  for (const value of values) await sdk.producer().send({ topic, value })
  await admin.rebalance({ execute: true, replicas: 3, throttle })
  if (prefix === 'early') return
  await admin.cancelRebalance()
  await admin.rebalance({ execute: true, replicas: 3, throttle })
}

export async function finishMoves (t: Test, { sdk }: Clients): Promise<void> {
  const admin = sdk.admin()
  const { rebalance } = await admin.getPlacement()
  t.ok(rebalance.left >= prefixes.length, 'the moves are still planned')
  t.equal(rebalance.bytesPerSecond, throttle)
  // Without `replicas`, only the stored plan can add any.
  await admin.rebalance({ execute: true, throttle: 0 })
  const topics = prefixes.map(prefix => `${prefix}-moving`)
  await until(async () => (await admin.getPlacement()).rebalance.left === 0, 'the rebalance has ended')
  for (const topic of topics) {
    t.equal((await admin.getTopicInfo(topic)).replicas, 3)
    t.ok((await committed(sdk, topic)).join() === values.join(), `${topic} is whole`)
  }
}
