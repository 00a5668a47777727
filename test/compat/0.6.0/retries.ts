/** Messages that wait for another attempt in share groups and retry topics, with their dates and counts. */
import type { MessageContext, RingMQ } from '../../../src/index.ts'
import { until } from '../../support/until.ts'
import { dayMs } from '../0.1.0-second/jobs.ts'
import { createTopic } from '../0.1.0-second/store.ts'
import * as shareWaits from '../0.5.0/share-waits.ts'
import type { Checks, Prefix } from '../kit/copies.ts'
import type { Clients } from '../kit/installation.ts'

interface Names { readonly group: string, readonly topic: string }
type Handler = (message: { readonly value: unknown, readonly attempt: number }, context: MessageContext) => unknown
type Consume = (sdk: RingMQ, names: Names, handler: Handler, signal: AbortSignal) => Promise<void>

const policy = { backOff: () => '1d' as const, onError: () => {} }
const sharing = (orderBy: 'key' | 'none'): Consume => async (sdk, { group, topic }, handler, signal) => {
  await using consumer = sdk.shareConsumer({ group, topics: [topic], orderBy, ...policy })
  await consumer.run(handler, { signal })
}
const retrying: Consume = async (sdk, { group, topic }, handler, signal) => {
  await using consumer = sdk.retryingConsumer({ group, topics: [topic], transactionalId: group, ...policy })
  await consumer.forEach(handler, { signal })
}

const keyed = (prefix: Prefix): Names => ({ group: `${prefix}-tellers`, topic: `${prefix}-transfers` })
const retried = (prefix: Prefix): Names => ({ group: `${prefix}-mailers`, topic: `${prefix}-newsletters` })

/** Consumes until the handler has been called `count` times. Returns the calls as `VALUE:ATTEMPT:POSTPONEMENTS`. */
async function calls (
  sdk: RingMQ, consume: Consume, names: Names, count: number, handler?: Handler, isStored = async () => true
): Promise<string[]> {
  const [made, stop] = [[] as string[], new AbortController()]
  const running = consume(sdk, names, async (message, context) => {
    made.push(`${message.value}:${message.attempt}:${context.postponements}`)
    await handler?.(message, context)
  }, stop.signal)
  const isDone = async (): Promise<boolean> => made.length >= count && await isStored()
  await Promise.race([running, until(isDone, `${names.group} has had ${count} calls`)]).finally(() => stop.abort())
  await running
  return made
}

/** `postponed` is postponed twice, and `failed` fails once. Both then wait for a day. */
const putOff: Handler = async ({ value }, { postpone, postponements }) => {
  if (String(value) === 'failed') throw new Error('no response')
  await postpone(postponements === 0 ? '10ms' : '1d')
}

/** In a share group that is ordered by key, `behind` waits for `postponed`. */
export async function storeRetries (clients: Clients, prefix: Prefix): Promise<void> {
  const send = async ({ topic }: Names, ...values: string[]): Promise<void> => {
    await createTopic(clients, topic)
    await clients.sdk.producer().sendBatch(values.map(value => ({ topic, key: 'anna', value })))
  }
  await send(keyed(prefix), 'postponed', 'behind')
  await calls(clients.sdk, sharing('key'), keyed(prefix), 2, putOff)
  await send(retried(prefix), 'postponed', 'failed')
  // An attempt that a stop interrupts does not count.
  await calls(clients.sdk, retrying, retried(prefix), 3, putOff, async () =>
    (await clients.sdk.admin().getRetryInfo(retried(prefix).group))?.waiting === 2)
}

const retriesWait: Checks<unknown> = {
  async 'the retries of a consumer group go on waiting' (t, { sdk, prefix }) {
    const { waiting, nextDue } = (await sdk.admin().getRetryInfo(retried(prefix).group))!
    t.equal(waiting, 2)
    t.equal(Math.round((nextDue!.getTime() - Date.now()) / dayMs), 1)
  }
}

export const retriesContinue: Checks<unknown> = {
  ...retriesWait,
  async 'a waiting key is tried now, and keeps its count and its order' (t, { sdk, prefix }) {
    t.equal(await sdk.admin().retryNow(keyed(prefix).group, { key: 'anna' }), 1)
    t.same(await calls(sdk, sharing('key'), keyed(prefix), 2), ['postponed:1:2', 'behind:1:0'])
  }
}

export const retriesRestored: Checks<unknown> = {
  ...retriesWait,
  async 'a restore ends the wait of a key, and keeps its order' (t, { sdk, prefix }) {
    // The release's own restore forgets the count of postponements.
    t.match(await calls(sdk, sharing('key'), keyed(prefix), 2), [/^postponed:1:/, 'behind:1:0'])
  }
}

export const retriesTwoDaysLater: Checks<unknown> = {
  async 'the waits of a share group have ended while the brokers were down' (t, { sdk, prefix }) {
    t.same((await calls(sdk, sharing('none'), shareWaits.namesOf(prefix), 2)).sort(), ['failed:2:0', 'postponed:1:1'])
  },

  async 'the retries of a consumer group arrive with their counts' (t, { sdk, prefix }) {
    t.same((await calls(sdk, retrying, retried(prefix), 2)).sort(), ['failed:2:0', 'postponed:1:2'])
  }
}
