/** How clients go on with what `store.ts` has stored. */
import type { Test } from 'tap'
import type { ConsumedMessage, RingMQ } from '../../../src/index.ts'
import { endTxn } from '../../../src/protocol/apis/end-txn.ts'
import { heartbeat } from '../../../src/protocol/apis/heartbeat.ts'
import { initProducerId } from '../../../src/protocol/apis/init-producer-id.ts'
import { jobTubes } from '../../../src/protocol/apis/jobs.ts'
import { until } from '../../support/until.ts'
import type { Checks } from '../kit/copies.ts'
import { isAccepted } from '../kit/offsets.ts'
import { type Handles, readOffsets, readTopic } from './contents.ts'
import { checkDueJobs, checkJobs, dayMs, slackMs } from './jobs.ts'
import { retryPolicy, sendInSequence } from './store.ts'

const undecided = (): 'unknown' => 'unknown'
const valuesOf = (messages: readonly ConsumedMessage[]): string[] => messages.map(({ value }) => String(value))
export const committed = async (sdk: RingMQ, topic: string): Promise<string[]> =>
  valuesOf(await readTopic(sdk, topic, 'read-committed'))

/** Waits until the topic has as many messages as `values`, and compares them in any order. */
export async function arrive (t: Test, sdk: RingMQ, topic: string, values: readonly string[]): Promise<void> {
  await until(async () => (await committed(sdk, topic)).length >= values.length, `${topic} has ${values.join('; ')}`)
  t.same((await committed(sdk, topic)).sort(), values.toSorted())
}

export const atOnce: Checks<Handles> = {
  async 'an idempotent producer goes on' (t, copy) {
    const { offset, ...producer } = copy.handles.idempotent
    t.equal(await sendInSequence(copy, copy.prefix, producer, 0), offset, 'a retry is answered with its offset')
    t.ok(await sendInSequence(copy, copy.prefix, producer, 1) > offset)
    const { producerId } =
      await copy.raw.ask(initProducerId, 4, { transactionalId: null, transactionTimeoutMs: 0 }, isAccepted)
    t.ok(producerId > copy.handles.transactions.abandoned.producerId, 'no producer id is given twice')
  },

  async 'groups go on' (t, { sdk, raw, prefix, handles }) {
    const member = { groupId: `${prefix}-shipping`, groupInstanceId: 'instance-1', ...handles.member }
    t.ok(await raw.ask(heartbeat, 3, member, isAccepted), 'the member keeps its generation')
    await using consumer = sdk.consumer({ group: `${prefix}-billing`, topics: [`${prefix}-orders`], start: 'earliest' })
    const first = new Map<number, number>()
    for await (const { partition, offset } of consumer) {
      if (!first.has(partition)) first.set(partition, offset)
      if (first.size === 2) break
    }
    t.same([...first.values()], [8, 8])
  },

  async 'an open transaction is committed' (t, { sdk, raw, prefix, handles }) {
    t.same(await committed(sdk, `${prefix}-ledger`), ['committed'])
    const identity = { transactionalId: `${prefix}-open`, ...handles.transactions.open }
    await raw.ask(endTxn, 5, { ...identity, committed: true }, isAccepted)
    await arrive(t, sdk, `${prefix}-ledger`, ['committed', 'open'])
    await until(async () => (await readOffsets(raw, `${prefix}-open`)).length > 0)
    t.same(await readOffsets(raw, `${prefix}-open`), [`${prefix}-orders/0 5`])
  },

  async 'delayed messages are found by their own ids' (t, { sdk, prefix, handles }) {
    const [delayed, topic] = [sdk.delayedProducer(), `${prefix}-reminders`]
    t.match(await delayed.queryNamed({ topic, delayName: 'own-far' }), { id: handles.pending['far'], state: 'waiting' })
    const listed = await Array.fromAsync(delayed.list({ topic }), ({ ownId }) => ownId)
    t.same(listed.sort(), ['own-far', 'own-rescheduled', 'own-waiting'])
  },

  async 'decisions about half messages stand, and one in doubt is decided' (t, { sdk, prefix, handles: { pending } }) {
    const listener = { executeLocalTransaction: undecided, checkLocalTransaction: undecided }
    const producer = sdk.transactionProducer({ group: 'shop', topics: [`${prefix}-halves`], listener })
    t.match(await producer.commit(pending['rollback']!), { state: 'rolledBack' })
    t.match(await producer.rollback(pending['commit']!), { state: 'delivered' })
    t.match(await producer.commit(pending['doubted']!), { state: 'delivered' })
    await arrive(t, sdk, `${prefix}-halves`, ['commit', 'doubted'])
  },

  async 'a dead letter is listed, and a dropped one is not' (t, { sdk, prefix }) {
    const letters =
      await Array.fromAsync(sdk.deadLetters({ group: `${prefix}-printing`, topic: `${prefix}-invoices` }).list())
    t.same(valuesOf(letters), ['dead'])
    t.match(letters[0], { topic: `${prefix}-invoices`, offset: 1, attempts: 1, error: /no paper/ })
  },

  async 'message groups keep their partitions' (t, { sdk, prefix, handles: { slots } }) {
    const messages = Object.keys(slots).reverse().map(messageGroup => ({ messageGroup, value: 'paid' }))
    const sent = await sdk.orderedProducer().sendOrderedMessages(`${prefix}-events`, messages)
    t.same(sent.map(({ partition }) => partition), Object.values(slots).reverse())
  },

  async 'messages that were stored are not stored again' (t, { sdk, prefix, handles: { firstCopies } }) {
    for (const [mode, first] of Object.entries(firstCopies)) {
      const topic = `${prefix}-dedup-${mode}`
      const send = async (value: string): Promise<number> =>
        (await sdk.producer().send({ topic, key: 'key', value, headers: { 'ringmq-id': value } })).offset
      // A send that is retried after an election names another offset, as the manual says.
      await until(async () => await send('paid') === first, 'a duplicate gets the offset of the first copy')
      for (const value of ['shipped', 'new']) await send(value)
      t.same(await committed(sdk, topic), ['paid', 'shipped', 'new'])
    }
  },

  async 'jobs keep their states, and a tube its pause' (t, { raw, jobs, prefix, handles }) {
    await checkJobs(t, jobs, `${prefix}-mail`, handles.jobs)
    const tube = `${prefix}-paused`
    const { ready, pauseLeftMs } = (await raw.ask(jobTubes, 0, { tube }, isAccepted)).tubes[0]!
    t.equal(ready, 1)
    t.ok(pauseLeftMs > dayMs - slackMs && pauseLeftMs <= dayMs, `${pauseLeftMs} ms are left`)
    t.same(await jobs.claim([tube], 1, `${tube} at once`), [])
  }
}

export const twoDaysLater: Checks<Handles> = {
  async 'a new producer aborts its open transaction; only committed ones deliver' (t, { sdk, raw, prefix }) {
    const transactionalId = `${prefix}-abandoned`
    // The abort waits for the elections of several partitions, as the brokers have only just started.
    await raw.ask(initProducerId, 4, { transactionalId, transactionTimeoutMs: 60_000 }, isAccepted, 120_000)
    await arrive(t, sdk, `${prefix}-ledger`, ['committed', 'committed, delayed', 'open', 'open, delayed'])
    t.same(await readOffsets(raw, `${prefix}-abandoned`), [])
  },

  async 'delayed messages arrive whole' (t, { sdk, prefix, handles }) {
    const topic = `${prefix}-reminders`
    await arrive(t, sdk, topic, ['delivered', 'waiting', 'rescheduled'])
    for (const { key, value, headers } of await readTopic(sdk, topic, 'read-committed')) {
      t.same([String(key), headers['trace']], ['key', value])
    }
    t.match(await sdk.delayedProducer().cancel(handles.pending['far']!), { state: 'cancelled' })
  },

  async 'the producer of a half message is asked about it' (t, { sdk, prefix }) {
    const asked = new Set<string>()
    const checkLocalTransaction = (transactionId: string): 'commit' => {
      asked.add(transactionId)
      return 'commit'
    }
    const listener = { executeLocalTransaction: undecided, checkLocalTransaction }
    sdk.transactionProducer({ group: 'shop', topics: [`${prefix}-halves`], listener })
    await arrive(t, sdk, `${prefix}-halves`, ['commit', 'doubted', 'prepared'])
    t.same([...asked], ['prepared'])
  },

  async 'a failed message is tried again' (t, { sdk, prefix }) {
    const done = new AbortController()
    const consumer =
      sdk.retryingConsumer({ group: `${prefix}-printing`, topics: [`${prefix}-invoices`], retry: retryPolicy })
    await consumer.forEach(({ value, attempt }) => {
      t.same([String(value), attempt], ['retried', 2])
      done.abort()
    }, { signal: done.signal })
  },

  async 'delayed jobs are ready, and the pause is over' (t, { jobs, prefix, handles }) {
    await checkDueJobs(t, jobs, `${prefix}-mail`, handles.jobs)
    const tube = `${prefix}-paused`
    t.same((await jobs.claim([tube], 1, `${tube} later`)).map(({ body }) => String(body)), ['waits'])
  }
}
