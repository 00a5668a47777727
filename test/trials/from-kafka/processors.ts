/**
 * Kafka Streams and Spark keep offsets in their own folders. Each works on Kafka, stops while more input arrives, and
 * continues on RingMQ with the same folder. Kafka is gone by then.
 */
import assert from 'node:assert/strict'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import type { RingMQ } from '../../../src/client/index.ts'
import { type Properties, startJava } from '../../system/stream-processors/java.ts'
import { compileProgram, wordCountSource } from '../../system/stream-processors/libraries.ts'
import { wordCountRights } from '../../system/stream-processors/rights.ts'
import { allow } from '../../system/stream-processors/security.ts'
import { savesCheckpoint, startSpark } from '../../system/stream-processors/spark.ts'
import { follow } from '../../system/stream-processors/traffic.ts'
import type { Move } from './move.ts'
import { messagesOf } from './verdict.ts'

const partitions = 3
const perRound = 300
const words = 20
const range = (length: number): number[] => Array.from({ length }, (_, index) => index)

/** A processor's input and output. Each message of the input leads to one of the output. */
class Pipeline {
  readonly #move: Move
  readonly #input: string
  readonly #output: string
  readonly #valueOf: (number: number) => string
  sent = 0

  constructor (move: Move, input: string, output: string, valueOf: (number: number) => string) {
    this.#move = move
    this.#input = input
    this.#output = output
    this.#valueOf = valueOf
  }

  /** The input starts above offset 0, so a copy that numbers its messages anew would not do. */
  async create (): Promise<void> {
    const { client } = this.#move.kafka
    for (const name of [this.#input, this.#output]) await client.admin().createTopic({ name, partitions })
    await this.send(client)
    await client.admin().deleteRecords(
      this.#input,
      Object.fromEntries(range(partitions).map(index => [index, perRound / partitions]))
    )
    this.sent = 0
  }

  /** Sends a round in a transaction, so that every partition ends with a marker. */
  async send (client: RingMQ): Promise<void> {
    const messages = range(perRound)
      .map(index => ({ topic: this.#input, partition: index % partitions, value: this.#valueOf(this.sent++) }))
    await client.producer({ transactionalId: 'feed' }).transaction(async transaction =>
      await Promise.all(messages.map(message => transaction.send(message)))
    )
  }

  async isProcessed (client: RingMQ): Promise<void> {
    let count = 0
    follow(this.#move.rig, client, this.#output, () => count++)
    await this.#move.rig.grows(this.#output, () => count, this.sent)
  }

  /** Moves with a round of unprocessed input. */
  async switchOver (user: string): Promise<void> {
    const { kafka } = this.#move
    await this.send(kafka.client)
    await this.#move.switchOver([user])
    await kafka.close()
  }

  /** Returns each committed message of the output as `KEY VALUE`. */
  async results (): Promise<string[]> {
    const survey = await this.#move.witness.survey(this.#move.properties())
    return messagesOf(survey, this.#output).map(({ key, value }) => `${key} ${value}`).sort()
  }
}

/** @param protocol  of the group in Kafka. In RingMQ it is `classic`. */
export async function moveStreams (move: Move, protocol: 'classic' | 'streams'): Promise<string> {
  const { rig, kafka } = move
  const state = join(rig.folder, 'state')
  const pipeline = new Pipeline(move, 'lines', 'word-counts', number => `word-${number % words}`)
  await pipeline.create()
  await kafka.addUser('counter', [...wordCountRights, ...allow('Group', 'word-count', 'DescribeConfigs')])

  /** Runs the application for two rounds, and returns how many records it has restored from its changelog. */
  const count = async (client: RingMQ, properties: Properties, between?: () => Promise<unknown>): Promise<number> => {
    const application = await startJava(rig, {
      name: 'word-count',
      main: 'WordCount',
      classes: await compileProgram(wordCountSource, 'ecosystem'),
      example: 'word-count.properties',
      flags: ['-Dorg.slf4j.simpleLogger.log.org.apache.kafka.streams.processor.internals.StoreChangelogReader=info'],
      overrides: {
        'state.dir': state,
        'commit.interval.ms': 500,
        'repartition.purge.interval.ms': 500,
        // A transaction that times out on a busy machine would wipe the state.
        'transaction.timeout.ms': 120_000,
        'session.timeout.ms': 15_000,
        'statestore.cache.max.bytes': 0,
        ...properties
      }
    })
    for (const round of range(2)) {
      if (round > 0) await between?.()
      await pipeline.send(client)
      await pipeline.isProcessed(client)
    }
    await application.stop('SIGTERM')
    const restores = [...application.output.matchAll(/Finished restoring changelog .* total number of (\d+) records/g)]
    assert.ok(restores.length >= partitions, 'Streams has not logged its restores')
    return restores.reduce((sum, [, records]) => sum + Number(records), 0)
  }

  const onKafka = { ...kafka.properties('counter'), 'group.protocol': protocol }
  await count(kafka.client, onKafka, async () => await move.importer.succeeds([]))
  await pipeline.switchOver('counter')
  const onRingmq = { ...move.properties('counter'), 'auto.offset.reset': 'none' }
  assert.equal(await count(rig.client, onRingmq), 0, 'Streams has not continued with its state folder')
  await rm(state, { recursive: true })
  const restored = await count(rig.client, onRingmq)
  const expected = range(pipeline.sent).map(number => `word-${number % words} ${Math.floor(number / words) + 1}`)
  assert.deepEqual(await pipeline.results(), expected.sort())
  return `${pipeline.sent} words were counted exactly once; Streams restored no record with its state folder, ` +
    `and ${restored} without it`
}

/** The query keeps `failOnDataLoss` on, and would copy everything again after a reset. */
export async function moveSpark (move: Move): Promise<string> {
  const { rig, kafka } = move
  const pipeline = new Pipeline(move, 'numbers', 'copies', String)
  await pipeline.create()
  await kafka.addUser('spark', [
    ...allow('Topic', 'numbers', 'Read'),
    ...allow('Topic', 'copies', 'Write'),
    ...allow('Group', 'spark-*', 'Read')
  ])
  const copy = async (client: RingMQ, login: Properties): Promise<void> => {
    const driver = await startSpark(rig, { main: 'SparkStructuredCopier' }, String(login['bootstrap.servers']), login)
    await driver.prints('waiting for messages')
    await pipeline.send(client)
    await pipeline.isProcessed(client)
    await savesCheckpoint(rig)
    await driver.stop('SIGKILL')
  }
  await copy(kafka.client, kafka.properties('spark'))
  await pipeline.switchOver('spark')
  await copy(rig.client, move.properties('spark'))
  assert.deepEqual(await pipeline.results(), range(pipeline.sent).map(number => `null ${number}`).sort())
  return `${pipeline.sent} messages were copied exactly once`
}
