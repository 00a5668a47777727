/** Bits flip in old segments of three broker processes under load, and nobody but the brokers does anything about it. */
import { spawn } from 'node:child_process'
import { openSync, readSync, statSync } from 'node:fs'
import { createInterface } from 'node:readline'
import { setTimeout } from 'node:timers/promises'
import t from 'tap'
import { RingMQ } from '../../../src/index.ts'
import { metric } from '../../storage/tiering/kit.ts'
import { damagedPaths, flipBit, flipText, segmentPaths } from '../../support/bit-flips.ts'
import { Cluster } from '../../support/cluster.ts'
import { openNetwork } from '../../support/network.ts'
import { lightJavaFlags } from '../../support/programs/jvm.ts'
import { kafkaClasspath } from '../../support/programs/kafka.ts'
import { eventually, until } from '../../support/until.ts'
import { javaClasses } from './java.ts'

const folder = t.testdir()
const cluster = await Cluster.start({
  network: await openNetwork('plain', 3),
  folder,
  flags: [
    ...['--threads', '1', '--performance-write-cache-size', '1MiB', '--archive-store', `${folder}/archive`],
    ...['--monitor-interval', '500ms', '--alerts-for', '3s']
  ]
})
const client = new RingMQ({ brokers: cluster.addresses, timeout: '2m' })
t.teardown(async () => {
  await client.close()
  await cluster.close()
})
const admin = client.admin()
const count = 4000
const textOf = (number: number): string => `<${number}>`
const all = Array.from({ length: count }, (_, number) => textOf(number))

const kinds = {
  plain: {},
  compacted: { 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': '0', 'segment.ms': '2000' },
  tiered: { 'remote.storage.enable': 'true' }
}
/** For each victim, how many places after the leader it comes. */
const victims = { leader: [0], follower: [1], both: [0, 1] }

/** Every other message has the same key, so compaction changes all batches. */
async function send (topic: string, numbers: number[]): Promise<void> {
  await client.producer().sendBatch(numbers.flatMap(number => [
    { topic, key: textOf(number), value: `v${textOf(number)}`.padEnd(500) },
    { topic, key: 'hot', value: '' }
  ]))
}

async function readWithSdk (topic: string, damage: () => Promise<void>): Promise<string[]> {
  const keys: string[] = []
  await damage()
  await using consumer = client.consumer({ group: topic, topics: [topic] })
  for await (const { key } of consumer) if (String(key) !== 'hot' && keys.push(String(key)) === count) break
  return keys
}

/**
 * The consumer waits until it has joined, or the background check would be first. After a damaged batch, it fetches
 * again only when it has refreshed its metadata, so it does that more often than every five minutes.
 */
async function readWithJava (topic: string, damage: () => Promise<void>): Promise<string[]> {
  const args = [...lightJavaFlags, '-cp', `${await javaClasses()}:${await kafkaClasspath()}`, 'Persist']
  const settings = [`group.id=java-${topic}`, 'metadata.max.age.ms=3000']
  const java = spawn('java', [...args, cluster.addresses.join(), topic, textOf(count - 1), ...settings], {
    stdio: ['pipe', 'pipe', 'ignore'],
    timeout: 300_000
  })
  const lines: string[] = []
  for await (const line of createInterface(java.stdout)) {
    if (line === 'joined') await damage().then(() => java.stdin.end())
    else lines.push(line)
  }
  t.comment(`${topic}: Java has thrown ${lines.filter(line => line.startsWith('error')).length} times`)
  return lines.filter(line => line.startsWith('<'))
}

const damageAlerts = async (which: 'firing' | 'past', sinceMs = 0) =>
  (await admin.listAlerts())[which].filter(({ rule, startsAtMs }) => rule.startsWith('Damage') && startsAtMs >= sinceMs)

for (const [kind, config] of Object.entries(kinds)) {
  for (const [name, steps] of Object.entries(victims)) {
    t.test(`${kind}, ${name}`, async t => {
      const topic = `${kind}-${name}`
      await admin.createTopic({
        name: topic,
        partitions: 1,
        replicas: 3,
        config: { 'segment.bytes': '524288', ...config }
      })
      const { id } = await admin.getTopicInfo(topic)
      let sent = 0
      const sendMore = () => send(topic, Array.from({ length: 10 }, () => sent++))
      for (let batch = 0; batch < count / 10; batch++) await sendMore()
      const load = { isOn: true }
      const loaded = (async () => {
        while (load.isOn) await setTimeout(20).then(sendMore)
      })()
      for (const [round, read] of [readWithSdk, readWithJava].entries()) {
        const sinceMs = Date.now()
        const before = await metric(cluster.addresses, 'repaired_segments_total')
        const damage = async (): Promise<void> => {
          const leader = (await cluster.leaderOf(topic, 0))!
          for (const step of steps) {
            flipText(cluster.nodes[(leader + step) % 3]!.dataDir, id, `v${textOf(300 + 1200 * step + round)}`)
          }
        }
        t.same(await read(topic, damage), all)
        await eventually(
          t,
          async () => await metric(cluster.addresses, 'repaired_segments_total') - before,
          steps.length
        )
        t.same(cluster.nodes.flatMap(({ dataDir }) => damagedPaths(dataDir, id)), [])
        await until(async () => (await damageAlerts('past', sinceMs)).length >= steps.length, 'the alerts have fired')
        await eventually(t, async () => (await damageAlerts('firing')).length, 0)
      }
      load.isOn = false
      await loaded
      await admin.deleteTopic(topic)
    })
  }
}

t.test('a segment of 1 GiB', async t => {
  const topic = 'large'
  await admin.createTopic({ name: topic, partitions: 1, replicas: 3, config: { 'segment.bytes': `${2 ** 30}` } })
  const { id } = await admin.getTopicInfo(topic)
  const value = Buffer.alloc(100_000, 'x')
  while (!cluster.nodes.every(({ dataDir }) => segmentPaths(dataDir, id).length > 1)) {
    await client.producer().sendBatch(Array.from({ length: 80 }, () => ({ topic, value })))
  }
  const node = cluster.nodes[(await cluster.leaderOf(topic, 0))!]!
  const [path] = segmentPaths(node.dataDir, id) as [string]
  const byte = Buffer.alloc(1)
  readSync(openSync(path, 'r'), byte, 0, 1, 50_000)
  const [{ size }, logged] = [statSync(path), node.process!.errors.length]
  flipBit(path, 50_000, byte[0]!)
  const startMs = performance.now()
  const seen = async (line: string): Promise<number> => {
    await until(() => node.process!.errors.includes(line, logged), line)
    return performance.now()
  }
  const read = async (): Promise<number> => {
    for await (const message of client.reader({ topic })) if (value.equals(message.value!)) break
    return performance.now()
  }
  const [foundMs, repairedMs, readMs] = await Promise.all([seen('is damaged on disk'), seen('repaired a'), read()])
  t.same([damagedPaths(node.dataDir, id), statSync(path).size], [[], size])
  const seconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`
  t.comment(`the reader waited ${seconds(readMs - startMs)}; from finding to repair ${seconds(repairedMs - foundMs)}`)
})
