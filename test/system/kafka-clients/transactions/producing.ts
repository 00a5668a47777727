/** What each client's producer does with transactions, and what its readers of committed messages get of them. */
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { inspect } from 'node:util'
import { describeTransactions } from '../../../../src/protocol/apis/describe-transactions.ts'
import { RawClient } from '../../../support/raw-client.ts'
import { until } from '../../../support/until.ts'
import { newTopic, sample } from '../checks.ts'
import type { Client, Target, TransactionalProducer } from '../client.ts'
import { kafkaJs } from '../kafkajs.ts'
import type { Results } from '../results.ts'

const minuteMs = 60_000
/** Long enough for a first message on a busy machine. */
const shortMs = 5000

// Each client has its own words for an error, and Platformatic nests it in another.
const says = (words: RegExp) => (error: unknown): boolean => words.test(inspect(error))
const isFenced = says(/fenced|newer producer/i)
/** KafkaJS and aiokafka report only the state that the fencing has left them in. */
const staysFenced = says(/fenced|newer producer|transaction once ended|FATAL_ERROR/i)
/** Older versions of EndTxn report a timeout as fencing. */
const isAborted = says(/can abort the transaction|fenced|newer producer/i)

interface Stage {
  readonly client: Client
  readonly broker: string
  /** Of transactions. */
  readonly id: string
  open(timeoutMs?: number): Promise<TransactionalProducer>
}

const scenes: Readonly<Record<string, (stage: Stage) => Promise<void>>> = {
  'commits and aborts': commitsAndAborts,
  'nothing in them': empty,
  'a second instance': secondInstance,
  'time-out': timeOut
}

export async function producing (results: Results, clients: readonly Client[], broker: string): Promise<void> {
  for (const client of clients) {
    if (client.transact === undefined) continue
    for (const [title, scene] of Object.entries(scenes)) {
      if (client.endsEmpty === true && scene === empty) continue
      const producers: TransactionalProducer[] = []
      const id = `${client.name}-${randomUUID()}`
      const open = async (timeoutMs = minuteMs): Promise<TransactionalProducer> => {
        producers.push(await client.transact!(broker, id, timeoutMs))
        return producers.at(-1)!
      }
      await results.run(`${client.name}: transactions, ${title}`, async () => await scene({ client, broker, id, open }))
      for (const producer of producers) await producer.close().catch(() => {})
    }
  }
}

/** Each transaction writes to three topics, twice to one of them. The last one commits, so readers come past all. */
async function commitsAndAborts ({ client, broker, open }: Stage): Promise<void> {
  const targets = [await newTopic(broker, 1), await newTopic(broker, 1), await newTopic(broker, 1)]
  const producer = await open()
  const committed: string[] = []
  for (const [round, commits] of [true, false, false, true, true, false, true].entries()) {
    const values = Array.from({ length: 20 }, (_, i) => `${round}-${i} ${commits ? 'committed' : 'aborted'}`)
    await producer.begin()
    for (const { topic } of targets) await producer.send(topic, values)
    await producer.send(targets[0]!.topic, [`${round} again`])
    await (commits ? producer.commit() : producer.abort())
    if (commits) committed.push(...values, `${round} again`)
  }
  await reads(targets[0]!, committed, client)
  for (const target of targets.slice(1)) await reads(target, committed.filter(value => !value.endsWith('again')))
}

async function empty ({ broker, open }: Stage): Promise<void> {
  const target = await newTopic(broker, 1)
  const producer = await open()
  for (const commits of [true, false, true]) {
    await producer.begin()
    await (commits ? producer.commit() : producer.abort())
    await producer.begin()
    await producer.send(target.topic, [`after ${commits}`])
    await producer.commit()
  }
  await reads(target, ['after true', 'after false', 'after true'])
}

/** It aborts what the first one has begun, and the first one can do nothing more. */
async function secondInstance ({ broker, open }: Stage): Promise<void> {
  const target = await newTopic(broker, 1)
  const first = await open()
  await transact(first, target, 'first')
  await first.begin()
  await first.send(target.topic, ['open'])
  const second = await open()
  await second.begin()
  await assert.rejects(first.commit(), isFenced, 'the first one does not commit')
  await second.send(target.topic, ['second'])
  await assert.rejects(
    async () => {
      await first.abort()
      await transact(first, target, 'fenced')
    },
    staysFenced,
    'the first one begins nothing'
  )
  await second.commit()
  await transact(second, target, 'last')
  await reads(target, ['first', 'second', 'last'])
}

/**
 * The coordinator aborts what takes too long. The producer cannot commit it; then it goes on, or another instance does.
 */
async function timeOut ({ broker, id, open }: Stage): Promise<void> {
  const target = await newTopic(broker, 1)
  const producer = await open(shortMs)
  await transact(producer, target, 'before')
  await producer.begin()
  await producer.send(target.topic, ['too late'])
  await until(async () => await stateOf(broker, id) === 'CompleteAbort')
  await assert.rejects(producer.commit(), isAborted, 'it does not commit')
  try {
    await producer.abort()
    await transact(producer, target, 'after')
  } catch {
    await transact(await open(), target, 'after')
  }
  await reads(target, ['before', 'after'])
}

async function transact (producer: TransactionalProducer, { topic }: Target, value: string): Promise<void> {
  await producer.begin()
  await producer.send(topic, [value])
  await producer.commit()
}

/** @param client  some take seconds to start */
async function reads (target: Target, values: readonly string[], client: Client = kafkaJs): Promise<void> {
  assert.deepEqual(
    await client.consume(target, values.length, 'read_committed'),
    values.map(value => sample(null, value))
  )
}

/** By Kafka's names. */
async function stateOf (broker: string, id: string): Promise<string> {
  const client = await RawClient.connect(broker)
  try {
    const { transactions } = await client.call(describeTransactions, 0, { transactionalIds: [id] })
    return transactions[0]!.state
  } finally {
    client.close()
  }
}
