/** A share group whose consumer has chosen long waits, and the fence of its dead letter. */
import { until } from '../../support/until.ts'
import { committed } from '../0.1.0-second/checks.ts'
import { readOffsets, readTopic } from '../0.1.0-second/contents.ts'
import { createTopic } from '../0.1.0-second/store.ts'
import { joinShareGroup } from '../0.3.0/share-groups.ts'
import type { Checks, Prefix } from '../kit/copies.ts'
import type { Clients } from '../kit/installation.ts'

export const namesOf = (prefix: Prefix) =>
  ({ group: `${prefix}-couriers`, topic: `${prefix}-deliveries`, letters: `${prefix}-deliveries.${prefix}-couriers.dlq` })

/** `postponed` and `failed` wait for a day, and `dead` has used up its retry. */
export async function storeWaits (clients: Clients, prefix: Prefix): Promise<void> {
  const [{ sdk }, { group, topic, letters }] = [clients, namesOf(prefix)]
  await createTopic(clients, topic)
  await sdk.producer().sendBatch(['postponed', 'failed', 'dead'].map(value => ({ topic, key: value, value })))
  await using consumer = sdk.shareConsumer({
    group,
    topics: [topic],
    retries: 1,
    backOff: (_failures, _error, { value }) => String(value) === 'dead' ? '1s' : '1d',
    onError: () => {}
  })
  consumer.run(async ({ value }, { postpone }) => {
    if (String(value) !== 'postponed') throw new Error('no van')
    await postpone('1d')
  })
  await until(async () => (await committed(sdk, letters).catch(() => [])).length > 0, 'the dead letter is stored')
}

export const waitsContinue: Checks<unknown> = {
  async 'a postponed and a failed message go on waiting' (t, copy) {
    const { group, topic } = namesOf(copy.prefix)
    await copy.sdk.producer().sendBatch(['first', 'second'].map(value => ({ topic, value })))
    const { take } = await joinShareGroup(copy, group, topic, 'next')
    t.same(await take('accept', 'accept'), ['first:1', 'second:1'])
  },

  async 'a late copy of a dead letter is dropped' (t, { sdk, prefix }) {
    const topic = namesOf(prefix).letters
    const { partition, key, value, headers } = (await readTopic(sdk, topic, 'read-committed'))[0]!
    await sdk.producer().send({ topic, partition, key, value, headers })
    t.same(await committed(sdk, topic), ['dead'])
  }
}

export const waitsRestored: Checks<unknown> = {
  async 'a restore ends the waits, and keeps the attempts' (t, copy) {
    const { group, topic } = namesOf(copy.prefix)
    const { take } = await joinShareGroup(copy, group, topic, 'next')
    t.same((await take('accept', 'accept')).sort(), ['failed:2', 'postponed:1'])
  }
}

export const waitsTwoDaysLater: Checks<unknown> = {
  async 'the waits have stood still while the brokers were down' (t, copy) {
    const { group, topic } = namesOf(copy.prefix)
    await copy.sdk.producer().sendBatch(['third', 'fourth'].map(value => ({ topic, value })))
    const { take } = await joinShareGroup(copy, group, topic, 'last')
    t.same(await take('accept', 'accept'), ['third:1', 'fourth:1'])
    const { offset } = (await readTopic(copy.sdk, topic, 'read-committed'))[0]!
    const start = (await readOffsets(copy.raw, group)).find(line => line.startsWith(`${topic}/`))
    t.equal(start, `${topic}/0 ${offset}`, 'the postponed message is unfinished')
  }
}
