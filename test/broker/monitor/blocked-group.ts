/** A share group that is ordered by key, with one key that keeps failing. */
import type { Test } from 'tap'
import type { RingMQ } from '../../../src/index.ts'
import { until } from '../../support/until.ts'

/**
 * Creates the topic `transfers`. In each partition, `key` has the offsets 1 to 3, and the group `accounts` fails at the
 * first of them. It finishes the offsets 0, 4 and 5.
 * @returns a function that stops the consumer
 */
export async function blockGroup (t: Test, client: RingMQ, key: string, partitions = 1): Promise<() => Promise<void>> {
  const [admin, producer, topic] = [client.admin(), client.producer(), 'transfers']
  await admin.createTopic({ name: topic, partitions })
  for (let partition = 0; partition < partitions; partition++) {
    await Promise.all(['a', key, key, key, 'b', 'c'].map(key => producer.send({ topic, partition, key, value: 'x' })))
  }
  const stopping = new AbortController()
  const options = { group: 'accounts', topics: [topic], orderBy: 'key', onError: () => {} } as const
  const running = client.shareConsumer(options).forEach(async ({ offset }) => {
    if (offset === 1) throw new Error(`the handler fails for ${key}`)
  }, { signal: stopping.signal })
  const stop = async (): Promise<void> => {
    stopping.abort()
    await running
  }
  t.teardown(stop)
  await until(async () => {
    const { offsets = [] } = await admin.getGroupInfo('accounts') ?? {}
    return offsets.filter(({ unfinished }) => unfinished === 3).length === partitions &&
      (await admin.listBlockedKeys('accounts')).filter(({ failingMs }) => failingMs !== null).length === partitions
  })
  return stop
}
