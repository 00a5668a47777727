/** The work of a handler that uses every other part of its client, before and after something happens around it. */
import assert from 'node:assert/strict'
import { type RingMQ, TransactionState } from '../../../src/index.ts'
import { lettersSoFar } from '../../support/dead-letters.ts'

const input = ['a', 'b', 'c']
const onError = (): void => {}
const commit = (): TransactionState => TransactionState.Commit
const listener = { executeLocalTransaction: commit, checkLocalTransaction: commit }

/** Call it once for each broker. */
export async function createPartsTopics (client: RingMQ): Promise<void> {
  await client.admin().ensureTopic({ name: 'output' })
  await client.admin().ensureTopic({ name: 'state', config: { 'cleanup.policy': 'compact' } })
  await client.producer().sendBatch(input.map(value => ({ topic: 'input', value })))
}

/** @param meanwhile  is awaited while a table is open, and a reader and a consumer are in the middle of their loops */
export async function useEveryPart (client: RingMQ, name: string, meanwhile: () => Promise<void>): Promise<void> {
  const message = { topic: 'output', value: name }
  const half = client.halfMessageProducer({ group: name, topics: ['output'], listener, onError })
  const table = client.table({ topic: 'state', onError })
  await table.ready()
  await readInput(client.reader({ topic: 'input', onError }), async () => {
    await readInput(client.consumer({ group: name, topics: ['input'], onError }), meanwhile)
  })
  await readInput(client.reader({ topic: 'input', onError }))
  await Promise.all([
    client.producer().send(message),
    client.producer().send({ ...message, delay: '1h' }),
    client.orderedProducer().send({ ...message, messageGroup: name }),
    client.producer({ transactionalId: name }).transaction(async transaction => await transaction.send(message)),
    half.sendTransactional(message),
    table.set(name, 'done'),
    client.jobs().put('output', name),
    client.admin().getTopicInfo('output'),
    lettersSoFar(client, name, 'input')
  ])
  await table.close()
}

async function readInput (messages: AsyncIterable<{ value: unknown }>, atFirst?: () => Promise<void>): Promise<void> {
  const values = new Set<string>()
  for await (const { value } of messages) {
    if (values.size === 0) await atFirst?.()
    if (values.add(String(value)).size === input.length) break
  }
  assert.deepEqual([...values], input, 'a loop inside a handler has ended early')
}
