/**
 * Rolling deployments of the programs in `examples/services` under load, on three broker processes. Each order must be
 * done exactly once by each service, and only the orders that always fail may become dead letters or buried jobs.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { seededRandom } from '../../../src/base/prng.ts'
import { RingMQ } from '../../../src/index.ts'
import { BrokerStorage, JobQueue } from '../../../src/jobs/index.ts'
import { Cluster } from '../../support/cluster.ts'
import { openNetwork } from '../../support/network.ts'
import { count, Service } from './service.ts'

export interface TrialOptions {
  readonly folder: string
  /** Of each service. */
  readonly deployments: number
  readonly workMsMax: number
  readonly seed: number
  /** Whether some orders fail every time. With the default retry policy they take a while to become dead letters. */
  readonly hasHopeless: boolean
  readonly print?: (line: string) => void
}

export interface ServiceResult {
  readonly service: string
  readonly orders: number
  readonly slowestStopMs: number
  /** Dead letters or buried jobs. */
  readonly givenUp: number
  readonly problems: readonly string[]
  readonly warnings: ReadonlyMap<string, number>
}

interface Order {
  readonly id: number
  readonly workMs: number
  readonly failures: number
}

const hopeless = 1000
const orderPauseMs = 100
/** One order in so many takes long; the first of them takes `workMsMax`. */
const slowEvery = 400
const drainMsMax = 600_000
const resultTopics = { group: 'shipments', retries: 'receipts', transactions: 'invoices' } as const

export async function runTrial (options: TrialOptions): Promise<ServiceResult[]> {
  const cluster = await Cluster.start({ network: await openNetwork('plain', 3), folder: options.folder })
  const services = [...Object.keys(resultTopics), 'tasks'].map(name =>
    new Service(name, options.folder, cluster.addresses)
  )
  const client = new RingMQ({ brokers: cluster.addresses, timeout: 60_000 })
  const queue = new JobQueue({ storage: new BrokerStorage({ brokers: cluster.addresses }) })
  try {
    for (const name of ['orders', ...Object.values(resultTopics)]) {
      await client.admin().createTopic({ name, partitions: 6, replicas: 3 })
    }
    await queue.start()
    const deployed = new AbortController()
    const [orders] = await Promise.all([
      sendOrders(client, queue, options, deployed.signal),
      Promise.all(services.map(async (service, i) => await deploy(service, options, options.seed + i))).finally(() =>
        deployed.abort()
      )
    ])
    return await Promise.all(services.map(async service => await judge(service, orders, client, queue)))
  } finally {
    for (const service of services) service.kill()
    await Promise.allSettled([client.close(), queue.stop()])
    await cluster.close()
  }
}

async function sendOrders (
  client: RingMQ,
  queue: JobQueue,
  options: TrialOptions,
  stop: AbortSignal
): Promise<Order[]> {
  const { workMsMax, seed, hasHopeless } = options
  const random = seededRandom(seed)
  const orders: Order[] = []
  for (let id = 0; !stop.aborted; id++) {
    const isSlow = id % slowEvery === 20
    const slowMs = id % (3 * slowEvery) === 20 ? workMsMax : workMsMax * random.next()
    const workMs = Math.round(isSlow ? slowMs : 300 ** random.next())
    const order = { id, workMs, failures: hasHopeless && id % 200 === 7 ? hopeless : id % 25 === 3 ? 1 : 0 }
    const value = JSON.stringify(order)
    orders.push(order)
    await Promise.all([
      client.producer().send({ topic: 'orders', key: `customer-${id % 97}`, value }),
      queue.put('parcels', value, { idempotencyKey: String(id), keep: 0 }),
      sleep(orderPauseMs)
    ])
  }
  return orders
}

/**
 * Two processes serve. A deployment starts the new one before it stops the old one, at the same time, or afterwards.
 */
async function deploy (service: Service, { deployments, print }: TrialOptions, seed: number): Promise<void> {
  const random = seededRandom(seed)
  await Promise.all([service.start(), service.start()])
  for (let i = 1; i <= deployments; i++) {
    await sleep(5000 * random.next())
    if (i % 3 === 0) await Promise.all([service.stopOldest(), service.start()])
    else if (i % 3 === 1) await service.start().then(async () => await service.stopOldest())
    else await service.stopOldest().then(async () => await service.start())
    if (i % 10 === 0) print?.(`${service.name}: ${i} deployments, ${service.done.size} orders done`)
  }
}

/** Waits until the service has caught up, stops it, and compares what it did with the orders. */
async function judge (
  service: Service,
  orders: readonly Order[],
  client: RingMQ,
  queue: JobQueue
): Promise<ServiceResult> {
  const { name, done } = service
  const canFail = name === 'retries' || name === 'tasks'
  const failing = new Set(orders.filter(({ failures }) => canFail && failures === hopeless).map(({ id }) => id))
  const good = orders.map(({ id }) => id).filter(id => !failing.has(id))
  const countGivenUp = async (): Promise<number> =>
    name === 'tasks'
      ? (await queue.stats('parcels')).buried
      : name === 'retries'
      ? (await Array.fromAsync(client.deadLetters({ group: 'mailing', topic: 'orders' }).list())).length
      : 0
  const endMs = performance.now() + drainMsMax
  while (performance.now() < endMs && (done.size < good.length || await countGivenUp() < failing.size)) await sleep(500)
  await service.stopAll()

  const results = name === 'tasks'
    ? await takeLabels(queue)
    : await readResults(client, resultTopics[name as keyof typeof resultTopics])
  const givenUp = await countGivenUp()
  const listed = (what: string, ids: readonly number[]): string[] =>
    ids.length === 0 ? [] : [`${ids.length} ${what}: ${ids.slice(0, 10).join()}`]
  const problems = [
    ...service.problems,
    ...listed('not done', good.filter(id => !done.has(id))),
    ...listed('done more than once', good.filter(id => (done.get(id) ?? 0) > 1)),
    ...listed('without exactly one result', good.filter(id => results.get(id) !== 1)),
    // All good orders are done, so with the right count only the hopeless ones were given up.
    ...givenUp === failing.size ? [] : [`${givenUp} given up in place of ${failing.size}`]
  ]
  return {
    service: name,
    orders: orders.length,
    slowestStopMs: service.slowestStopMs,
    givenUp,
    problems,
    warnings: service.warnings
  }
}

async function readResults (client: RingMQ, topic: string): Promise<Map<number, number>> {
  const results = new Map<number, number>()
  const reader = client.reader({ topic })
  for (let partition = 0; partition < 6; partition++) {
    for (let offset = 0, previous = -1; offset > previous;) {
      const { messages, nextOffset } = await reader.fetch({ partition, offset })
      for (const { value } of messages) count(results, Number(String(value)))
      previous = offset
      offset = nextOffset
    }
  }
  return results
}

async function takeLabels (queue: JobQueue): Promise<Map<number, number>> {
  const results = new Map<number, number>()
  while ((await queue.stats('labels')).ready > 0) {
    const jobs = await queue.reserveBatch('labels', 1000)
    for (const { body } of jobs) count(results, Number(String(body)))
    await queue.deleteBatch(jobs)
  }
  return results
}
