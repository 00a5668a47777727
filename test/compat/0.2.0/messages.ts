/** Compacted topics, schedules, conditions and released slots: how the release stored them, and how they go on. */
import type { RingMQ } from '../../../src/index.ts'
import { sleep } from '../../support/cluster-client.ts'
import { until } from '../../support/until.ts'
import { arrive, committed } from '../0.1.0-second/checks.ts'
import { readTopic } from '../0.1.0-second/contents.ts'
import { dayMs } from '../0.1.0-second/jobs.ts'
import { createTopic } from '../0.1.0-second/store.ts'
import type { Checks, Prefix } from '../kit/copies.ts'
import { type Clients, keyOption } from '../kit/installation.ts'
import { commit } from '../kit/offsets.ts'

export interface MessageHandles {
  /** The tick of the daily schedule that ran during the writing. */
  readonly tickMs: number
}

/** Long enough to be stored compressed while it waits. */
const letter = 'Dear customer, '.repeat(200)

export async function storeMessages (clients: Clients, prefix: Prefix): Promise<MessageHandles> {
  await storePrices(clients, prefix)
  await storeConditions(clients, prefix)
  await storeReleasedSlots(clients, prefix)
  const topic = await createTopic(clients, `${prefix}-stamped`, { 'message.timestamp.type': 'LogAppendTime' })
  await clients.sdk.producer().send({ topic, value: 'stamped', timestamp: Date.now() - dayMs })
  return { tickMs: await storeSchedules(clients, prefix) }
}

/** Compaction has removed a whole batch and a part of another, and has kept a tombstone. */
async function storePrices (clients: Clients, prefix: Prefix): Promise<void> {
  const config = { 'cleanup.policy': 'compact', 'max.compaction.lag.ms': '1000' }
  const topic = await createTopic(clients, `${prefix}-prices`, config)
  const producer = clients.sdk.producer({ compression: 'zstd', compressionThreshold: 0 })
  for (const batch of [{ tea: '1', lamp: '20', pen: '5' }, { tea: '2' }, { pen: null }, { tea: '3' }]) {
    await producer.sendBatch(Object.entries(batch).map(([key, value]) => ({ topic, key, value })))
  }
  await until(async () => (await committed(clients.sdk, topic)).length === 3, 'the topic is compacted')
}

async function storeConditions (clients: Clients, prefix: Prefix): Promise<void> {
  const topic = await createTopic(clients, `${prefix}-chains`)
  const messages = [
    ['held', 0, { name: 'held', hold: '7d' }],
    ['expiring', 0, { name: 'expiring', hold: '1d' }],
    ['reminder', 1, { name: 'reminder', hold: '7d', priority: 3 }],
    ['welcome', '1d', { name: 'welcome', release: 'reminder' }],
    ['unpaid', '30d', { name: 'unpaid' }],
    ['paid', '1d', { name: 'paid', cancel: 'unpaid' }],
    ['draft', '1d', { name: 'letter' }],
    [letter, '1d', { name: 'letter', replace: true }]
  ] as const
  for (const [value, delay, { name, ...options }] of messages) {
    const conditions = { ...keyOption(clients.sdk, name), ...options }
    // Before 0.7.0, only `partitionBy` kept a chain together.
    if ('ownId' in conditions) Object.assign(conditions, { partitionBy: 'anna' })
    await clients.sdk.delayedProducer().produceDelayedAfter({ topic, partition: 0, value }, delay, conditions)
  }
}

const groups = [...'abcdefgh'].map(messageGroup => ({ messageGroup, value: 'created' }))

/** All message groups had their slots in the only partition, before the topic grew. */
async function storeReleasedSlots (clients: Clients, prefix: Prefix): Promise<void> {
  const [{ sdk }, topic] = [clients, await createTopic(clients, `${prefix}-released`)]
  const sent = await sdk.orderedProducer().sendOrderedMessages(topic, groups)
  await commit(clients.raw, topic, { topic, partition: 0 }, Math.max(...sent.map(({ offset }) => offset)) + 1)
  await sdk.admin().addPartitions(topic, 2, { force: true })
  await sdk.admin().releaseSlots(topic, { deleteMessages: true, oldProducersStopped: true })
}

async function storeSchedules (clients: Clients, prefix: Prefix): Promise<number> {
  const [delayed, topic] = [clients.sdk.delayedProducer(), await createTopic(clients, `${prefix}-reports`)]
  const tickMs = 1000 * Math.ceil(Date.now() / 1000 + 15)
  const message = { topic, key: 'key', value: 'report', headers: { trace: 'ü' } }
  await delayed.setSchedule('daily', message, { every: '1d', offset: tickMs % dayMs })
  await delayed.setSchedule('leap', message, { cron: '0 9 29 2 *', timeZone: 'Europe/Berlin', missed: 'skip' })
  await delayed.setSchedule('deleted', message, { every: '1d' })
  await delayed.deleteSchedule({ topic, name: 'deleted' })
  await sleep(tickMs - Date.now())
  await until(async () => (await committed(clients.sdk, topic)).length === 1, 'the schedule has run')
  return tickMs
}

async function readTable (sdk: RingMQ, topic: string): Promise<Record<string, string>> {
  await using table = sdk.table({ topic, deserializers: { key: String, value: String } })
  await table.ready()
  return Object.fromEntries(table)
}

export const messagesAtOnce: Checks<MessageHandles> = {
  async 'a compacted topic has the newest values' (t, { sdk, prefix }) {
    const topic = `${prefix}-prices`
    t.same(await readTable(sdk, topic), { lamp: '20', tea: '3' })
    await sdk.producer().send({ topic, key: 'tea', value: '4' })
  },

  async 'messages keep their conditions, and a held one is released' (t, { sdk, prefix }) {
    const [delayed, topic] = [sdk.delayedProducer(), `${prefix}-chains`]
    t.hasStrict(await delayed.queryNamed({ topic, delayName: 'reminder' }), { state: 'held', priority: 3, afterReleaseMs: 1 })
    t.hasStrict(await delayed.queryNamed({ topic, delayName: 'welcome' }), { state: 'waiting', releases: 'reminder' })
    t.hasStrict(await delayed.queryNamed({ topic, delayName: 'paid' }), { state: 'waiting', cancels: 'unpaid' })
    await delayed.releaseNamed({ topic, delayName: 'held' })
    await arrive(t, sdk, topic, ['held'])
  },

  async 'released slots are spread over all partitions' (t, { sdk, prefix }) {
    const sent = await sdk.orderedProducer().sendOrderedMessages(`${prefix}-released`, groups)
    t.same(new Set(sent.map(({ partition }) => partition)), new Set([0, 1]))
  },

  async 'schedules keep their timing and their last run' (t, { sdk, prefix, handles: { tickMs } }) {
    const [daily, leap, ...others] = await sdk.delayedProducer().listSchedules({ topic: `${prefix}-reports` })
    t.same([daily?.name, daily?.lastRun?.at, daily?.nextRuns[0]?.at], ['daily', new Date(tickMs), new Date(tickMs + dayMs)])
    t.hasStrict(leap, { name: 'leap', timing: { cron: '0 9 29 2 *', timeZone: 'Europe/Berlin', missed: 'skip' } })
    t.same(others, [])
  }
}

export const messagesTwoDaysLater: Checks<MessageHandles> = {
  async 'compaction goes on' (t, { sdk, prefix }) {
    const topic = `${prefix}-prices`
    await until(async () => !(await committed(sdk, topic)).includes('3'), 'the replaced value is gone')
    t.same(await readTable(sdk, topic), { lamp: '20', tea: '4' })
  },

  async 'conditions take effect' (t, { sdk, prefix }) {
    const topic = `${prefix}-chains`
    await until(async () => (await sdk.delayedProducer().stats({ topic })).pending === 0, 'no message waits')
    await arrive(t, sdk, topic, ['held', 'welcome', 'reminder', 'paid', letter])
  },

  async 'the missed ticks of a schedule merge into one run' (t, { sdk, prefix, handles: { tickMs } }) {
    await arrive(t, sdk, `${prefix}-reports`, ['report', 'report'])
    const { key, headers } = (await readTopic(sdk, `${prefix}-reports`, 'read-committed'))[1]!
    t.same([key, headers['trace'], headers['ringmq-schedule']].map(String), ['key', 'ü', 'daily'])
    t.ok([tickMs + dayMs, tickMs + 2 * dayMs].includes(Number(headers['ringmq-tick'])))
  }
}
