/** The workloads with ordinary messages: a consumer's progress, transactions, and users with their own topics. */
import assert from 'node:assert/strict'
import type { Producer } from '../../../src/index.ts'
import { commitOffset, committedOffsets } from '../../system/cluster/group-offsets.ts'
import { allow } from '../../system/stream-processors/security.ts'
import { assertPrefix, range, readAll, stepsIn, type Workload } from './load.ts'
import type { Site } from './site.ts'

/** The topic for which the groups commit offsets. Step N consumes its offset N. */
const input = 'orders'
const inputLead = 500

/** Keeps the input far ahead. A restore lowers offsets beyond its end, which could hide one that is too high. */
async function extendInput ({ client }: Site, step: number): Promise<void> {
  if (step % inputLead !== 0) return
  await Promise.all(range(inputLead).map(async () => await client.producer().send({ topic: input, value: '' })))
}

async function committedOffset ({ raw }: Site, group: string): Promise<number> {
  return (await committedOffsets(raw, group, input, [0])).get(0)!
}

/** A consumer that writes its output, and then commits its offset. */
export function shipments (): Workload {
  const name = 'shipments'
  /** The offset with which each step's output was acknowledged. */
  const offsets: number[] = []
  return {
    name,
    pauseMs: 100,
    async prepare (source) {
      for (const topic of [input, name]) await source.createTopic(topic)
    },
    async step (source, step) {
      await extendInput(source, step)
      offsets[step] = (await source.client.producer().send({ topic: name, value: String(step) })).offset
      await commitOffset(source.raw, name, input, 0, step + 1)
    },
    async check (restored, history) {
      const messages = await readAll(restored.client, name)
      const steps = stepsIn(messages)
      assertPrefix(steps, history)
      const stepAt = new Map(messages.map(({ offset }, index) => [offset, steps[index]]))
      for (const step of range(history.acknowledged)) {
        assert.equal(stepAt.get(offsets[step]!), step, `step ${step} is not at its offset`)
      }
      const [offset, outputs] = [await committedOffset(restored, name), new Set(steps).size]
      assert.ok(offset >= history.acknowledged, `the offset ${history.acknowledged} went back to ${offset}`)
      assert.ok(offset <= outputs, `the offset ${offset} is ahead of its ${outputs} outputs`)
      await commitOffset(restored.raw, name, input, 0, outputs)
      return { messages: steps.length, 'committed offsets': 1 }
    }
  }
}

/** The timeout outlasts every wait of the trial, so it cannot end a transaction that the restore has left open. */
export const transactional = ({ client }: Site, transactionalId: string): Producer =>
  client.producer({ transactionalId, timeout: '1h' })

/** Stores a message in a transaction, and then aborts the transaction. */
export async function abortOne (producer: Producer, topic: string, key: string): Promise<void> {
  const refusal = new Error('aborted on purpose')
  await producer.transaction(async tx => {
    await tx.send({ topic, partition: 0, key, value: '-1' })
    throw refusal
  }).catch((error: unknown) => {
    if (error !== refusal) throw error
  })
}

/** Transactions that each write to three partitions and commit an offset. Aborted ones lie between them. */
export function transfers (): Workload {
  const name = 'transfers'
  const partitions = range(3)
  return {
    name,
    pauseMs: 60,
    async prepare (source) {
      await source.createTopic(input)
      await source.createTopic(name, partitions.length)
    },
    async step (source, step) {
      await extendInput(source, step)
      const producer = transactional(source, name)
      if (step % 4 === 0) await abortOne(producer, name, 'aborted')
      await producer.transaction(async tx => {
        // Sending in turn makes it likely that a backup meets a transaction that is half written.
        for (const partition of partitions) await tx.send({ topic: name, partition, value: String(step) })
        await tx.sendOffsets(name, [{ topic: input, partition: 0, offset: step + 1 }])
      })
    },
    async check (restored, history) {
      const read = async (partition: number) => stepsIn(await readAll(restored.client, name, partition))
      const [steps, ...others] = await Promise.all(partitions.map(read)) as [number[], ...number[][]]
      assertPrefix(steps, history)
      for (const other of others) {
        assert.deepEqual(other, steps, `a transaction is split: partitions end at ${steps.at(-1)} and ${other.at(-1)}`)
      }
      // A new transaction also waits until the group has learned the outcome of the last restored one.
      await transactional(restored, name).transaction(async tx => {
        await tx.send({ topic: name, partition: 0, value: String(history.begun) })
      })
      assert.deepEqual(await read(0), [...steps, history.begun], 'a new transaction did not add exactly its message')
      const offset = await committedOffset(restored, name)
      assert.equal(offset, steps.at(-1)! + 1, `the offset is ${offset} after transaction ${steps.at(-1)}`)
      return { transactions: steps.length, 'committed offsets': 1 }
    }
  }
}

/** Each step creates a topic, and a user who may use only that topic. */
export function tenants (): Workload {
  const nameOf = (step: number): string => `tenant-${step}`
  const passwordOf = (name: string): string => `the password of ${name}`
  return {
    name: 'tenants',
    pauseMs: 15_000,
    async prepare () {},
    async step (source, step) {
      const [name, admin] = [nameOf(step), source.client.admin()]
      await source.createTopic(name)
      await source.client.producer().send({ topic: name, value: String(step) })
      await admin.setUser(name, { password: passwordOf(name), disconnect: false })
      await admin.createAcls(allow('Topic', name, 'Read', 'Write').map(acl => ({ principal: `User:${name}`, ...acl })))
    },
    async check (restored, { acknowledged }) {
      const admin = restored.client.admin()
      const [users, acls] = await Promise.all([admin.listUsers(), admin.listAcls()])
      for (const name of range(acknowledged).map(nameOf)) {
        assert.ok(users.some(user => user.name === name), `the user ${name} is missing`)
        const rights = acls.filter(({ principal }) => principal === `User:${name}`)
        assert.deepEqual(rights.map(acl => `${acl.operation} ${acl.resourceName}`).sort(), [
          `Read ${name}`,
          `Write ${name}`
        ])
      }
      const newest = nameOf(acknowledged - 1)
      await using client = restored.logIn(newest, passwordOf(newest))
      assert.equal(stepsIn(await readAll(client, newest))[0], acknowledged - 1)
      await assert.rejects(client.producer().send({ topic: input, value: '' }), { code: 'TOPIC_AUTHORIZATION_FAILED' })
      await restored.createTopic('new')
      assert.deepEqual(await readAll(restored.client, 'new'), [])
      return { 'users with their ACLs': acknowledged }
    }
  }
}
