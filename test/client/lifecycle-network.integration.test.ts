/**
 * The lifecycle matrix's rows about the network: each kind of worker and call meets each kind of trouble beside a
 * healthy server, and must finish its work exactly once. Each cell has its own client and network, and they overlap.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { RingMQ } from '../../src/index.ts'
import { JobQueue, type JobStorage, MySQLStorage, RedisStorage } from '../../src/jobs/index.ts'
import { Detour, MySQLServer, withoutMySQL } from '../jobs/mysql-server.ts'
import { RedisServer, withoutRedis } from '../jobs/redis-server.ts'
import { Site } from '../trials/late-network/site.ts'
import { serve } from './kit.ts'
import { type Cell, jobCells, messageCells, type Prepared } from './lifecycle-network-cells.ts'
import { blockEventLoop } from './outage-kit.ts'
import { OutageProxy } from '../support/outage-proxy.ts'

interface Trouble {
  /** Runs beside the cell's work. */
  readonly strike?: (network: OutageProxy) => unknown
  /** How long a quota throttles the client, because of a message that it sends before the work. */
  readonly throttledSeconds?: number
  readonly isCold?: boolean
  readonly isFrozen?: boolean
}

/** Prepares a cell with a new client. */
type Column = (t: Test, trouble: Trouble) => Promise<Prepared & { network: OutageProxy, client: RingMQ | JobQueue }>
type Columns = ReadonlyArray<readonly [title: string, column: Column]>

const site = await Site.open(t)
const silent = await serve(t, () => {})
const timeout = '10s'
const lateMs = 3500
const bytesPerSecond = 20_000
let cellCount = 0
/** Rows are prepared one at a time, or a slow machine would exceed the clients' timeout without any trouble. */
let lastPreparation: Promise<unknown> = Promise.resolve()

function onBroker<C> (cells: Record<string, Cell<C>>, partOf: (client: RingMQ) => C): Columns {
  return Object.entries(cells).map(([title, cell]) => [title, async (t, trouble) => {
    const { isCold = false, isFrozen = false, throttledSeconds = 0 } = trouble
    const { address, observer } = site
    const name = `cell-${++cellCount}`
    const brokers = isCold ? [`${silent.host}:${silent.port}`, address] : address
    const client = new RingMQ({ brokers, clientId: name, timeout })
    t.teardown(async () => await client.close({ timeout: 0 }))
    if (throttledSeconds > 0) {
      await observer.admin().setQuotas({ clientId: name }, { producer_byte_rate: bytesPerSecond })
    }
    const stage = { t, name, address, client: partOf(client), observer: partOf(observer), isCold, isFrozen }
    const prepared = await cell(stage)
    const work = async (): Promise<void> => {
      // The first second's bytes pass as a burst.
      const value = Buffer.alloc((1 + throttledSeconds) * bytesPerSecond)
      if (throttledSeconds > 0) await client.producer().send({ topic: 'ballast', value })
      await prepared.work()
    }
    return { ...prepared, work, client, network: site.networkOf(name) }
  }])
}

async function onDatabase (t: Test, port: number, storageAt: (address: string) => JobStorage): Promise<Columns> {
  const open = async (address: string): Promise<JobQueue> => {
    const queue = new JobQueue({ storage: storageAt(address) })
    t.teardown(async () => await queue.close({ timeout: 0 }))
    return await queue.start()
  }
  const observer = await open(`127.0.0.1:${port}`)
  return Object.entries(jobCells).map(([title, cell]) => [title, async t => {
    const network = await OutageProxy.open(t, port)
    const [name, { address }] = [`cell-${++cellCount}`, network]
    const client = await open(address)
    return { ...await cell({ t, name, address, client, observer, isCold: false, isFrozen: false }), client, network }
  }])
}

async function runRows (t: Test, rows: Record<string, Trouble>, columns: Columns): Promise<void> {
  await Promise.all(
    Object.entries(rows).map(async ([row, trouble]) => {
      const prepare = () =>
        Promise.all(columns.map(async ([title, column]) => ({ title, ...await column(t, trouble) })))
      const preparation = lastPreparation.then(prepare)
      lastPreparation = Promise.allSettled([preparation])
      const cells = await preparation
      if (trouble.isFrozen === true) setTimeout(blockEventLoop, 100, 7000)
      await Promise.all(cells.map(async ({ title, network, client, work, read, expected }) => {
        const outcome = await Promise.all([trouble.strike?.(network), work()]).then(read).catch(String)
        t.strictSame(outcome, expected, `${row}: ${title}`)
        await client.close({ timeout: 0 })
      }))
    })
  )
}

const lateResponses = (ms: number) => async (network: OutageProxy): Promise<void> => {
  network.delay('responses', ms)
  await sleep(ms)
  network.recover()
}

const faultyLinks: Record<string, Trouble> = {
  'forgotten connections that stay silent': { strike: network => network.forget('drop') },
  'forgotten connections that are reset': { strike: network => network.forget('reset') },
  'late responses': { strike: lateResponses(lateMs) },
  'late requests that their retries overtake': {
    strike: async network => {
      network.delay('requests', lateMs)
      await sleep(1000)
      network.goAway()
      network.recover()
      await sleep(lateMs)
    }
  },
  'a reset after lost responses': {
    strike: async network => {
      network.dropResponses()
      await sleep(1000)
      network.recover()
    }
  }
}
const all = [...onBroker(messageCells, client => client), ...onBroker(jobCells, client => client.jobs())]

t.test('a faulty network', async t => {
  t.jobs = 5

  t.test('broker', async t => await runRows(t, { ...faultyLinks, 'a silent first address': { isCold: true } }, all))

  t.test('quotas', async t => {
    const withoutSends = all.filter(([title]) => /task|a consumer|touch|complete|release/.test(title))
    await Promise.all([
      runRows(t, { throttled: { throttledSeconds: 5 } }, all),
      runRows(t, { 'throttled beyond the timeout': { throttledSeconds: 25 } }, withoutSends)
    ])
    t.ok(await site.throttles() >= all.length)
  })

  t.test('Redis', { skip: withoutRedis }, async t => {
    const { port } = await RedisServer.start(t)
    const columns = await onDatabase(t, port, address => new RedisStorage({ url: `redis://${address}`, timeout }))
    await runRows(t, faultyLinks, columns.filter(([title]) => !title.includes('limits')))
  })

  t.test('MySQL, whose calls are not repeated', { skip: withoutMySQL }, async t => {
    const port = Number(new URL((await Detour.open(t, await MySQLServer.start(t))).url).port)
    const columns = await onDatabase(t, port, at => new MySQLStorage({ url: `mysql://root@${at}/test`, timeout }))
    await runRows(t, faultyLinks, columns.filter(([title]) => /task|waitFor/.test(title)))
  })
})

t.test('a process that is frozen for longer than a session, with requests in flight', async t => {
  await runRows(t, { frozen: { isFrozen: true, strike: lateResponses(300) } }, all)
})
