/** Fills three brokers with the traffic of a small web shop, in which a few things go wrong. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Test } from 'tap'
import { RingMQ, TransactionState } from '../../../src/index.ts'
import { BrokerStorage, JobQueue, Task } from '../../../src/jobs/index.ts'

type Connection = Pick<ConstructorParameters<typeof RingMQ>[0] & object, 'brokers' | 'tls' | 'sasl'>

const customers = ['anna', 'ben', 'chiara', 'dmitri', 'elif', 'farid', 'grace', 'hiro', 'ines']
const products = [
  ['desk lamp', 39.9],
  ['oak shelf', 129],
  ['wool rug', 249.5],
  ['tea pot', 24],
  ['armchair', 499]
] as const
const stepMs = 250
const stepsMax = 7200

function order (number: number) {
  const [name, price] = products[number * 7 % products.length]!
  const key = customers[number * 5 % customers.length]! + (number % 23)
  const value = {
    order: 10_000 + number,
    customer: key,
    items: [{ name, price, quantity: 1 + number % 3 }],
    currency: 'EUR',
    express: number % 4 === 0
  }
  return { topic: 'orders', key, value: JSON.stringify(value), headers: { source: number % 3 ? 'web' : 'app' } }
}

/** The traffic lasts until the test ends, or for half an hour. */
export async function runShop (t: Test, connection: Connection): Promise<void> {
  const clients: RingMQ[] = []
  const clientOf = (clientId: string): RingMQ => clients[clients.push(new RingMQ({ ...connection, clientId })) - 1]!
  const queue = await new JobQueue({ storage: new BrokerStorage(connection) }).start()
  let step = 0
  let traffic: Promise<void> = Promise.resolve()
  t.teardown(async () => {
    step = stepsMax
    await traffic
    await Promise.all([
      queue.stop({ timeout: '1s' }),
      ...clients.map(async client => await client.close({ timeout: '1s' }))
    ])
  })

  const shop = clientOf('storefront')
  const producer = shop.producer()
  for (
    const [name, partitions] of Object.entries({ orders: 6, payments: 3, 'page-views': 4, reminders: 1, shipments: 2 })
  ) {
    await shop.admin().createTopic({ name, partitions, replicas: 3 })
  }
  await shop.admin().createTopic({
    name: 'inventory',
    partitions: 1,
    replicas: 3,
    config: { 'cleanup.policy': 'compact' }
  })
  await producer.sendBatch(products.map(([key], index) => ({ topic: 'inventory', key, value: String(12 * index) })))
  await producer.sendBatch(
    customers.map((key, index) => ({
      topic: 'reminders',
      key,
      value: 'Your cart is waiting',
      delay: `${40 + 95 * index}m`
    }))
  )
  await producer.sendBatch(
    Array.from({ length: 60 }, (_, number) => ({
      topic: 'payments',
      key: `order-${10_000 + number}`,
      value: JSON.stringify({ order: 10_000 + number, amount: 20 + number })
    }))
  )

  const ignore = (): void => {}
  clientOf('fulfilment-1').consumer({ group: 'fulfilment', topics: ['orders'] }).run(ignore).catch(ignore)
  clientOf('analytics-1').consumer({ group: 'analytics', topics: ['page-views'] }).run(ignore).catch(ignore)
  clientOf('mailer-1').consumer({ group: 'mailer', topics: ['orders'], maxMessages: 20 }).run(async () =>
    await sleep(400)
  ).catch(ignore)
  clientOf('billing-1').retryingConsumer({
    group: 'billing',
    topics: ['payments'],
    retry: { maxRetries: 1, initialDelay: '100ms' }
  }).forEach(({ value }) => {
    const { order } = JSON.parse(String(value)) as { order: number }
    if (order % 4 === 0) throw new Error(`Card of order ${order} was declined: insufficient funds`)
    if (order % 9 === 0) throw new Error('The payment gateway did not respond within 5000 ms')
    if (order % 31 === 0) throw new TypeError("Cannot read properties of undefined (reading 'iban')")
  }).catch(ignore)
  const undecided = (): TransactionState => TransactionState.Unknown
  await shop.transactionProducer({
    group: 'checkout',
    topics: ['shipments'],
    listener: { executeLocalTransaction: undecided, checkLocalTransaction: undecided }
  })
    .sendTransactional({ topic: 'shipments', key: 'order-10017', value: 'one armchair' })

  const thumbnails = new Task<{ image: string }>(queue, {
    topic: 'thumbnails',
    retries: 0,
    handler: ({ image }) => {
      if (image.endsWith('.heic')) throw new Error('HEIC images are not supported')
    }
  })
  thumbnails.start()
  for (const image of ['lamp.jpg', 'rug.heic', 'shelf.png', 'chair.heic']) await thumbnails.put({ image })
  for (const [index, name] of customers.entries()) {
    await queue.put('invoices', JSON.stringify({ customer: name }), { delay: index % 3 ? 0 : '2h' })
  }

  traffic = (async () => {
    for (let number = 0; step < stepsMax; step++) {
      const wave = 1 + 0.3 * Math.sin(step / 23) + 0.15 * Math.sin(step / 7)
      const orders = Array.from({ length: Math.round(20 * wave) }, () => order(number++))
      const views = Array.from({ length: Math.round(90 * wave) }, (_, index) => ({
        topic: 'page-views',
        value: `/products/${index}`
      }))
      await Promise.all([producer.sendBatch([...orders, ...views]), sleep(stepMs)])
    }
  })()
}
