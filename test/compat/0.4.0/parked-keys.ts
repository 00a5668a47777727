/** Share states of form 2, with parked keys, a skipped record, a failure's age, suspects and expired locks. */
import type { Test } from 'tap'
import { decode } from '../../../src/base/encoding/msgpack.ts'
import { apis } from '../../../src/protocol/apis.ts'
import type { Cluster } from '../../support/cluster.ts'
import { sleep } from '../../support/cluster-client.ts'
import { savesOf } from '../../system/cluster/share/saves.ts'
import { until } from '../../support/until.ts'
import { createTopic } from '../0.1.0-second/store.ts'
import { topicIdOf } from '../0.3.0/consumer-groups.ts'
import { joinShareGroup, settings } from '../0.3.0/share-groups.ts'
import type { Checks, Prefix } from '../kit/copies.ts'
import type { Clients } from '../kit/installation.ts'
import type { Threshold } from '../kit/thresholds.ts'

/** A window this small lets a few records stand for the ten thousand that fill the usual one. */
export const smallWindow: Threshold = ['/share/limits.ts', 'windowMax: 10_000', 'windowMax: 10']

const chainOf = (key: string): string[] => Array.from({ length: 8 }, (_, index) => `${key}${index}`)
const accepting = (count: number): Array<'accept'> => Array(count).fill('accept')

async function send ({ sdk }: Clients, topic: string, values: readonly string[]): Promise<number[]> {
  const sent = await sdk.producer().sendBatch(values.map(value => ({ topic, key: value[0]!, value })))
  return sent.map(({ offset }) => offset)
}

/** The later records of the keys `a` and `b` are parked. `a0` has failed, `b0` is skipped, and `z0` is finished. */
export async function storeParkedKeys (clients: Clients, prefix: Prefix): Promise<void> {
  const [group, topic] = [`${prefix}-parking`, await createTopic(clients, `${prefix}-backlog`)]
  const admin = clients.sdk.admin()
  await admin.alterGroup(group, settings.ordered)
  const [a0, b0] = await send(clients, topic, [...chainOf('a').flatMap((a, index) => [a, `b${index}`]), 'z0'])
  const { take, acknowledge } = await joinShareGroup(clients, group, topic, 'holder')
  await take('hold', 'hold', 'accept')
  await acknowledge(a0!, 'release')
  // The age of a failure is saved in whole seconds.
  await sleep(2000)
  await admin.skipMessage(group, { topic, partition: 0, offset: b0! })
}

/** The locks of four records expire twice, and then those of their first group of suspects. */
export async function storeSuspects (clients: Clients, prefix: Prefix): Promise<void> {
  const [groupId, topic] = [`${prefix}-crashing`, await createTopic(clients, `${prefix}-poison`)]
  await clients.sdk.admin().alterGroup(groupId, { ...settings.ordered, 'share.record.lock.duration.ms': '1000' })
  await send(clients, topic, ['p', 'q', 'r', 's'])
  await joinShareGroup(clients, groupId, topic, 'crashing')
  const topics = [{ topicId: await topicIdOf(clients, topic), partitions: [{ index: 0 }] }]
  const request = { groupId, memberId: 'crashing', shareSessionEpoch: 0, maxWaitMs: 100, maxRecords: 10, topics }
  await until(async () => {
    const { topics } = await clients.raw.call(clients.raw.nextAddress(), apis.shareFetch, 2, request)
    return topics[0]?.partitions[0]?.acquiredRecords.some(({ deliveryCount }) => deliveryCount === 3) === true
  }, 'suspects are delivered')
  await sleep(2000)
}

/** Shows that the release has saved all this, which its responses do not reveal. */
export async function checkSaves (t: Test, cluster: Cluster): Promise<void> {
  const extrasOf = async (group: string): Promise<object> =>
    Object.assign({}, ...(await savesOf(cluster, group)).slice(-2).map(({ bytes }) => decode<unknown[]>(bytes)[6]))
  t.hasProps(await extrasOf('late-parking'), ['parked', 'failing'])
  t.hasProps(await extrasOf('late-crashing'), ['suspects', 'expired'])
}

export const parkedKeysContinue: Checks<unknown> = {
  async 'parked keys continue in order, without the skipped and the finished record' (t, copy) {
    const [group, topic] = [`${copy.prefix}-parking`, `${copy.prefix}-backlog`]
    const { take } = await joinShareGroup(copy, group, topic, 'next')
    await send(copy, topic, ['a8', 'b8', 'z1'])
    const taken = await take(...accepting(18))
    const firstAttempts = (key: string): string[] => [...chainOf(key).slice(1), `${key}8`].map(value => `${value}:1`)
    t.same(Object.groupBy(taken, value => value[0]!), { a: ['a0:2', ...firstAttempts('a')], b: firstAttempts('b'), z: ['z1:1'] })
  },

  async 'suspects keep their delivery counts' (t, copy) {
    const [group, topic] = [`${copy.prefix}-crashing`, `${copy.prefix}-poison`]
    await copy.sdk.admin().alterGroup(group, { 'share.record.lock.duration.ms': '3600000' })
    const { take } = await joinShareGroup(copy, group, topic, 'next')
    t.same((await take(...accepting(4))).sort(), ['p:4', 'q:4', 'r:3', 's:3'])
  }
}
