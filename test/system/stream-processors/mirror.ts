/**
 * MirrorMaker 2 between Apache Kafka and RingMQ, while it and RingMQ's brokers are killed: first the guide's migration
 * with a consumer group, then a copy in the other direction with half as many kills. Delivery is at least once.
 */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { lightJavaFlags } from '../../support/programs/jvm.ts'
import { startKafka } from '../../support/programs/kafka.ts'
import type { RingMQ } from '../../../src/client/index.ts'
import { CompactedTopic } from './compacted-topic.ts'
import { type Properties, quickWorker, startJava } from './java.ts'
import { fillHistory, hasHistory, kafkaDefaults } from './mirrored-history.ts'
import type { Program } from './program.ts'
import type { Rig } from './rig.ts'
import { asText, feed, follow } from './traffic.ts'

const partitions = 2

export async function mirror (rig: Rig): Promise<string> {
  const options = { heapMegabytes: 384, javaFlags: lightJavaFlags, settings: kafkaDefaults }
  const { server, port } = await startKafka(join(rig.folder, 'kafka'), options)
  rig.atEnd(async () => await server.stop('SIGKILL'))
  const address = `127.0.0.1:${port}`
  const kafka = rig.connect(address)
  return `${await migrate(rig, kafka, address)}; ${await copyBack(rig, kafka, address)}`
}

async function migrate (rig: Rig, kafka: RingMQ, kafkaAddress: string): Promise<string> {
  const [topic, group] = ['orders', 'billing']
  await kafka.admin().createTopic({ name: topic, partitions })
  // With its first messages deleted, the topic has other offsets than its copy, so an untranslated offset is wrong.
  const deleted = 1000
  const old = Array.from({ length: deleted * partitions }, (_, i) => ({
    topic,
    partition: i % partitions,
    value: 'old'
  }))
  await kafka.producer().sendBatch(old)
  await kafka.admin().deleteRecords(topic, { 0: deleted, 1: deleted })

  await fillHistory(kafka)

  const orders = new MirroredTopic(rig, topic, kafka, rig.client)
  const stopFeed = feed(rig, async () => await orders.send())
  const billed = new Set<string>()
  const bill = (client: RingMQ): () => Promise<void> => {
    const consumer = client.consumer({ group, topics: [topic], deserializers: asText })
    consumer.forEach(({ value }) => {
      if (billed.has(value!)) rig.fail(new Error(`order ${value} was billed twice`))
      billed.add(value!)
    }).catch(error => rig.fail(error))
    return async () => {
      await rig.eventually(() => assert.equal(billed.size, orders.sent, 'all orders are billed'))
      await consumer.close()
    }
  }
  const finishOnKafka = bill(kafka)

  const maker = await startMirrorMaker(rig, 'from-kafka', kafkaAddress, { 'sync.topic.configs.interval.seconds': 3 })
  const positions = await CompactedTopic.open(rig, 'mm2-offsets.kafka.internal')
  await CompactedTopic.open(rig, 'kafka.checkpoints.internal')
  await orders.surviveKills(maker, rig.size.kills)
  await positions.becomesClean()

  await stopFeed()
  await finishOnKafka()
  await orders.isCopied(orders.sent)
  await rig.eventually(async () => {
    const { offsets } = (await rig.client.admin().getGroupInfo(group))!
    assert.deepEqual(offsets.toSorted((a, b) => a.partition - b.partition).map(({ offset }) => offset), orders.copyEnds)
  })
  await hasHistory(rig, kafka)
  // These orders reach the group only through RingMQ.
  for (let i = 0; i < 10; i++) await orders.send()
  await orders.isCopied(orders.sent)
  await maker.stop('SIGKILL')
  await bill(rig.client)()
  return `${orders.sent} messages from Kafka, each read once by a group that moved with them`
}

async function copyBack (rig: Rig, kafka: RingMQ, kafkaAddress: string): Promise<string> {
  const topic = 'reminders'
  await rig.client.admin().createTopic({
    name: topic,
    partitions,
    config: { 'ringmq.delay': 'true', 'retention.ms': '1d' }
  })
  const reminders = new MirroredTopic(rig, topic, rig.client, kafka)
  const stopFeed = feed(rig, async () => await reminders.send())
  const maker = await startMirrorMaker(rig, 'to-kafka', kafkaAddress, { topics: topic })
  await reminders.surviveKills(maker, Math.floor(rig.size.kills / 2))
  await stopFeed()
  await reminders.isCopied(reminders.sent)
  assert.equal((await kafka.admin().getTopicInfo(topic)).config['retention.ms'], '86400000')
  await rig.client.admin().resetOffsets('mailing', { topic, to: 'latest' })
  await rig.eventually(async () => {
    assert.equal((await kafka.admin().getGroupInfo('mailing'))?.offsets.length, partitions)
    // Kafka's only broker could not hold the three replicas that MirrorMaker asks for by default.
    await kafka.admin().getTopicInfo('heartbeats')
  })
  return `${reminders.sent} messages to Kafka`
}

async function startMirrorMaker (rig: Rig, name: string, kafkaAddress: string, more: Properties): Promise<Program> {
  const worker = Object.entries(quickWorker).flatMap((
    [key, value]
  ) => [[`kafka.${key}`, value], [`ringmq.${key}`, value]])
  return await startJava(rig, {
    name,
    main: 'org.apache.kafka.connect.mirror.MirrorMaker',
    example: `${name}.properties`,
    overrides: {
      'kafka.bootstrap.servers': kafkaAddress,
      'ringmq.bootstrap.servers': rig.brokers,
      'plugin.discovery': 'service_load',
      // MirrorMaker tries again to create a topic only at this interval.
      'refresh.topics.interval.seconds': 5,
      'refresh.groups.interval.seconds': 2,
      'emit.checkpoints.interval.seconds': 1,
      'sync.group.offsets.interval.seconds': 1,
      ...Object.fromEntries(worker) as Properties,
      ...more
    }
  })
}

/** Numbered messages in a topic of one cluster, and their copies in the other. */
class MirroredTopic {
  readonly #rig: Rig
  readonly #topic: string
  readonly #source: RingMQ
  /** For each partition, the number of the next message that its copy lacks. */
  readonly #next = Array.from({ length: partitions }, (_, partition) => partition)
  /** For each partition of the copy, the offset after its last message. */
  readonly copyEnds = Array<number>(partitions).fill(0)
  sent = 0

  /** Fails the trial as soon as the copy skips a message. It may repeat some. */
  constructor (rig: Rig, topic: string, source: RingMQ, target: RingMQ) {
    this.#rig = rig
    this.#topic = topic
    this.#source = source
    follow(rig, target, topic, ({ partition, offset, value }) => {
      const next = this.#next[partition]!
      assert.ok(Number(value) <= next, `partition ${partition} of the copy has message ${value} before ${next}`)
      if (Number(value) === next) this.#next[partition] = next + partitions
      this.copyEnds[partition] = offset + 1
    })
  }

  async send (): Promise<void> {
    const number = this.sent++
    await this.#source.producer().send({ topic: this.#topic, partition: number % partitions, value: String(number) })
  }

  /** Waits until the first `count` messages are in the copy. */
  async isCopied (count: number): Promise<void> {
    await this.#rig.eventually(() => {
      const missing = Math.min(...this.#next)
      assert.ok(missing >= count, `the copy of ${this.#topic} lacks message ${missing}`)
    })
  }

  async surviveKills (maker: Program, kills: number): Promise<void> {
    const progress = async (): Promise<void> => await this.isCopied(this.sent + partitions)
    await progress()
    await this.#rig.killInTurn({ kills, restart: async () => await maker.restart('SIGKILL'), progress })
  }
}
