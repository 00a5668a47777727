/** Raw requests outwait a partition that is not served yet, and neither duplicate nor reorder a batch. */
import t, { type Test } from 'tap'
import { ErrorCode } from '../../src/protocol/domain/error-code.ts'
import type { RawClient } from '../support/raw-client.ts'
import { openBroker, openClient } from './kit.ts'
import { append, batchOf, createTopic, deleteTopic, fetchFrom, readAll } from './requests.ts'

const { NONE, NOT_CONTROLLER, NOT_LEADER_OR_FOLLOWER } = ErrorCode
const broker = await openBroker(t)

/** Replaces the next response with an error. The broker has applied the request only if `isApplied`. */
function failNext (client: RawClient, errorCode: number, isApplied = false): void {
  const call = client.call.bind(client)
  client.call = async (api, version, request): Promise<any> => {
    client.call = call
    if (isApplied) await call(api, version, request)
    return { topics: [{ errorCode, errorMessage: null, partitions: [{ errorCode }] }] }
  }
}

async function open (t: Test, topic: string) {
  const client = await openClient(t, broker)
  await createTopic(client, topic)
  return {
    client,
    send: async (value: string) => (await append(client, topic, 0, batchOf([value]))).errorCode,
    stored: async () => (await readAll(client, topic)).map(({ value }) => value)
  }
}

t.test('only the first batch and the first fetch are repeated, but every read of a whole log', async t => {
  const { client, send, stored } = await open(t, 'first')
  for (const expected of [NONE, NOT_LEADER_OR_FOLLOWER]) {
    failNext(client, NOT_LEADER_OR_FOLLOWER)
    t.equal(await send(`${expected}`), expected)
    failNext(client, NOT_LEADER_OR_FOLLOWER)
    t.equal((await fetchFrom(client, [{ topic: 'first' }])).topics[0]!.partitions[0]!.errorCode, expected)
  }
  failNext(client, NOT_LEADER_OR_FOLLOWER)
  t.same(await stored(), [`${NONE}`])
})

t.test('a refused batch that is in the log is not repeated', async t => {
  const { client, send, stored } = await open(t, 'stored')
  failNext(client, NOT_LEADER_OR_FOLLOWER, true)
  t.equal(await send('a'), NOT_LEADER_OR_FOLLOWER)
  t.same(await stored(), ['a'])
})

t.test('a batch is not repeated after a later one', async t => {
  const { client, send, stored } = await open(t, 'pipelined')
  failNext(client, NOT_LEADER_OR_FOLLOWER)
  t.same(await Promise.all([send('a'), send('b')]), [NOT_LEADER_OR_FOLLOWER, NONE])
  t.same(await stored(), ['b'])
})

t.test('a creation or deletion with an unknown outcome succeeds', async t => {
  const client = await openClient(t, broker)
  for (const isApplied of [false, true]) {
    failNext(client, NOT_CONTROLLER, isApplied)
    t.match(await createTopic(client, 'changed'), /^[\da-f]{32}$/)
    failNext(client, NOT_CONTROLLER, isApplied)
    t.equal(await deleteTopic(client, 'changed'), NONE)
  }
})
