/** Delayed messages with names, and cancellations that have yet to be forwarded to the partitions of their targets. */
import { eventually } from '../../support/until.ts'
import { committed } from '../0.1.0-second/checks.ts'
import { createTopic } from '../0.1.0-second/store.ts'
import type { Checks, Prefix } from '../kit/copies.ts'
import type { Clients } from '../kit/installation.ts'

const reminder = (topic: string, delayName: string) =>
  ({ topic, key: 'anna', value: delayName, delayName, delay: '1d' } as const)

async function waitingIn ({ sdk }: Clients, topic: string): Promise<number> {
  return (await sdk.delayedProducer().stats({ topic })).pending
}

/** The topic has no `ringmq.delay`, so only the request of a transaction says that its headers act. */
export async function storeNamed (clients: Clients, prefix: Prefix): Promise<void> {
  const [topic, payments] = [await createTopic(clients, `${prefix}-dunning`), await createTopic(clients, `${prefix}-settled`)]
  const producer = clients.sdk.producer({ transactionalId: topic })
  await producer.send(reminder(topic, 'plain'))
  await producer.transaction(async tx => {
    for (const name of ['unpaid', 'paid', 'paid later']) await tx.send(reminder(topic, name))
  })
  await producer.transaction(async tx =>
    await tx.send({ topic: payments, value: 'paid', cancelDelayed: { topic, delayName: 'paid' } }))
}

export async function storeForwarded (clients: Clients, prefix: Prefix): Promise<void> {
  const [{ sdk }, topic] = [clients, await createTopic(clients, `${prefix}-widened`, { 'ringmq.delay': 'true' })]
  const producer = sdk.producer()
  for (const name of ['kept', 'cancelled']) await producer.send(reminder(topic, name))
  await sdk.admin().alterTopic(topic, { 'ringmq.delay.key.partitions': '1' })
  await sdk.admin().addPartitions(topic, 2, { force: true })
  await producer.send({ topic, partition: 1, key: 'anna', value: null, headers: { 'ringmq-delay-cancel': 'cancelled' } })
  if (await waitingIn(clients, topic) < 2) throw new Error('the release has forwarded the cancellation')
}

export const remindersContinue: Checks<unknown> = {
  async 'a message of a transaction is cancelled by its name' (t, copy) {
    const topic = `${copy.prefix}-dunning`
    t.equal(await waitingIn(copy, topic), 3)
    const payment = { topic: `${copy.prefix}-settled`, value: 'paid', cancelDelayed: { topic, delayName: 'paid later' } }
    t.hasStrict(await copy.sdk.producer().send(payment), { matched: true })
  },

  async 'a cancellation is forwarded' (t, copy) {
    await eventually(t, async () => await waitingIn(copy, `${copy.prefix}-widened`), 1)
  }
}

export const remindersTwoDaysLater: Checks<unknown> = {
  async 'only the messages that nobody has cancelled arrive' (t, { sdk, prefix }) {
    await eventually(t, async () => (await committed(sdk, `${prefix}-dunning`)).sort(), ['plain', 'unpaid'])
    await eventually(t, async () => await committed(sdk, `${prefix}-widened`), ['kept'])
  }
}
