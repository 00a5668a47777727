/** A group with the consumer protocol on a topic of its own, so that many tests can wait side by side on one broker. */
import type { Test } from 'tap'
import { type AssignedTopic, type ConsumedMessage, type GroupOptions, RingMQ } from '../../../src/index.ts'
import { until } from '../../support/until.ts'

let scenes = 0

export type Scene = Awaited<ReturnType<typeof openScene>>

export async function openScene (t: Test, brokers: string, partitions = 2, settings = {}) {
  const name = `scene${++scenes}`
  const client = new RingMQ({ brokers })
  t.teardown(async () => await client.close({ timeout: '5s' }))
  await client.admin().createTopic({ name, partitions })
  await client.admin().alterGroup(name, { 'consumer.heartbeat.interval.ms': '100', ...settings })

  /** Sends the value to every partition. */
  const send = async (value: string, key = value): Promise<void> => {
    const messages = Array.from({ length: partitions }, (_, partition) => ({ topic: name, partition, key, value }))
    await client.producer().sendBatch(messages)
  }

  /** Returns a consumer's options, and what it has reported. `seen` has entries such as `0a`, for partition 0. */
  const member = () => {
    const [owned, revoked, seen, errors] = [new Set<number>(), [] as number[], [] as string[], [] as any[]]
    const numbersIn = (topics: readonly AssignedTopic[]) => topics.find(({ topic }) => topic === name)?.partitions ?? []
    const options = {
      group: name,
      topics: [name],
      groupProtocol: 'consumer',
      onError: error => errors.push(error),
      onAssigned: topics => numbersIn(topics).forEach(partition => owned.add(partition)),
      onRevoked: topics => revoked.push(...numbersIn(topics).filter(partition => owned.delete(partition)))
    } satisfies GroupOptions
    const note = async ({ partition, value }: ConsumedMessage): Promise<void> => {
      seen.push(`${partition}${value}`)
    }
    const owns = async (count: number): Promise<void> => await until(() => owned.size === count)
    const sees = async (...all: string[]): Promise<void> =>
      await until(() => all.every(one => seen.includes(one)), `${t.name}: ${all.join()} is seen`)
    return { options, owned, revoked, seen, errors, note, owns, sees }
  }

  /** Starts a member with a fast handler. */
  const start = (options: Partial<GroupOptions> = {}) => {
    const one = member()
    const consumer = client.consumer({ ...one.options, ...options })
    return { ...one, consumer, running: consumer.forEach(one.note) }
  }
  return { name, client, send, member, start }
}
