/**
 * Programs count what they do, and /metrics, `top`, the HTTP API and the alerts must agree with them.
 * With the variable RINGMQ_COMMIT, the broker and `top` are those of that commit.
 */
import { execFile } from 'node:child_process'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import t from 'tap'
import { RingMQ } from '../../../src/index.ts'
import { send } from '../../console/http-kit.ts'
import { BrokerProcess } from '../../support/broker-process.ts'
import { checkOut } from '../../support/earlier-commit.ts'
import { projectRoot } from '../../support/folders.ts'
import { override } from '../../support/override.ts'
import { builtCommand } from '../../support/start-command.ts'
import { eventually, hang, until } from '../../support/until.ts'
import { temporaryFolder } from '../kit.ts'
import { Receiver } from './receiver.ts'

const { RINGMQ_COMMIT: commit } = process.env
const root = commit === undefined ? projectRoot : checkOut(commit)
// An earlier build is expected to fail, and each failure waits this long.
if (commit !== undefined) override(t, hang, { ms: 5000 })

const intervalMs = 500
const limits = { tubes: 12, topics: 12, group_partitions: 2 }
const folder = await temporaryFolder(t)
const receiver = await Receiver.open(t)
await writeFile(
  join(folder, 'config.yaml'),
  JSON.stringify({
    metrics: limits,
    monitor: { interval: `${intervalMs}ms`, series: 200 },
    alerts: { for: '0s', job_wait: '2s', disk_percent: 100, webhooks: [{ name: 'ops', url: receiver.url }] }
  })
)
const flags = ['--config', join(folder, 'config.yaml'), '--threads', '1', '--jobs-port', '0']
const broker = await BrokerProcess.start({ root, dataDir: join(folder, 'data'), flags })
const sdk = new RingMQ({ brokers: broker.address, timeout: '1m' })
t.teardown(async () => {
  await sdk.close()
  await broker.kill()
})
const [queue, admin] = [sdk.jobs(), sdk.admin()]

const get = async (path: string): Promise<any> => (await send(broker.address, `/api/v1/${path}`)).json
const ringmq = async (line: string): Promise<string> =>
  (await promisify(execFile)(process.execPath, [builtCommand(root), ...line.split(' '), '--broker', broker.address]))
    .stdout

/** Returns the lines of /metrics that have this label value, or no label, by their names. */
async function metricsOf (label?: string): Promise<Record<string, number>> {
  const lines = (await send(broker.address, '/metrics')).text.matchAll(/^ringmq_(\w+)(?:\{\w+="(.*?)".*\})? (.+)$/gm)
  return Object.fromEntries(lines.filter(line => line[2] === label).map(([, name, , value]) => [name, Number(value)]))
}

/** Returns the screen of `top`, with its rows by name. */
async function top (): Promise<any> {
  const { topics, groups, tubes, ...rest } = JSON.parse(await ringmq('top --json'))
  return { ...rest, ...Object.fromEntries([...topics, ...groups, ...tubes].map(row => [row.name, row])) }
}

/** Adds up the rates in the history. A late sample spreads over a longer time, so this is not exact. */
async function sumOf (series: string, key: string): Promise<number> {
  const values: Array<number | null> = (await get(`history?series=${series}&key=${key}`)).series[0]?.values ?? []
  return values.reduce<number>((sum, rate) => sum + (rate ?? 0), 0) * intervalMs / 1000
}

const near = (value: number | null | undefined, truth: number): string =>
  value! > truth / 2 && value! < truth * 2 ? 'agrees' : `${value} instead of ${truth}`
const firing = async (): Promise<string> =>
  (await get('alerts')).firing.filter(({ resource }: any) => resource !== 'broker')
    .map(({ rule, subject }: any) => `${rule} ${subject}`).sort().join()
const times = <T>(count: number, make: (index: number) => T): T[] => Array.from({ length: count }, (_, at) => make(at))

async function nextSamples (): Promise<void> {
  const endMs = Date.now() + 2 * intervalMs
  await until(async () => (await get('history?series=broker.memory')).times.at(-1) > endMs)
}

async function fail (tube: string): Promise<number> {
  const id = await queue.put(tube, 'x')
  await queue.bury((await queue.reserve(tube))!)
  return id
}

const did = { put: 0, finished: 0, sent: 0, read: 0 }

t.test('idle', async t => {
  for (const name of ['orders', 'reminders']) await admin.createTopic({ name, partitions: 1 })
  await ringmq('group reset-offsets --group billing --topic orders --to-earliest --execute')
  await eventually(t, top, { orders: { messagesIn: 0, pending: 0 }, billing: { lag: 0, lagSeconds: 0, members: 0 } })
  t.match(await metricsOf('orders'), { topic_appended_records_total: 0 })
  t.match(await get('topics/orders'), { inRate: 0, lag: 0 })
  await eventually(t, firing, /^$/)
})

t.test('keeping up', async t => {
  const consumer = sdk.consumer({ group: 'billing', topics: ['orders'] })
  const consuming = consumer.forEach(async () => {
    did.read++
  })
  const stop = new AbortController()
  const startMs = performance.now()
  const working = (async () => {
    while (!stop.signal.aborted) {
      await queue.put('shop-mail', 'x')
      did.put++
      await queue.delete((await queue.reserve('shop-mail'))!)
      did.finished++
      await sdk.producer().send({ topic: 'orders', value: 'x' })
      did.sent++
      await sleep(50)
    }
  })()
  const agreeing = (...rates: number[]): string[] =>
    rates.map(rate => near(rate, 1000 * did.finished / (performance.now() - startMs)))
  await until(() => did.read >= 30)
  await eventually(
    t,
    async () => {
      const { orders, 'shop-mail': tube } = await top()
      return agreeing(orders.messagesIn, tube?.put, tube?.deleted)
    },
    times(3, () => 'agrees'),
    'top shows the rates'
  )
  stop.abort()
  await working
  await until(() => did.read === did.sent)
  await consumer.close()
  await consuming

  const totals = { tube_put_total: did.put, tube_deleted_total: did.finished, tube_ready: 0 }
  await eventually(t, () => metricsOf('shop-mail'), totals, 'the metrics count the jobs of an empty tube')
  t.match(await metricsOf('orders'), { topic_appended_records_total: did.sent })
  await eventually(t, () => metricsOf('billing'), { consumergroup_lag_sum: 0, consumergroup_current_offset: did.read })
  await nextSamples()
  t.equal(near(await sumOf('tube.put', 'shop-mail'), did.put), 'agrees', 'the history has the puts')
  t.equal(near(await sumOf('tube.deleted', 'shop-mail'), did.finished), 'agrees', 'the history has the finished jobs')
  t.equal(near(await sumOf('topic.messagesIn', 'orders'), did.sent), 'agrees', 'the history has the messages')
  t.equal(await firing(), '')
})

t.test('behind', async t => {
  const sentMs = performance.now()
  await sdk.producer().sendBatch(times(7, () => ({ topic: 'orders', value: 'x' })))
  for (let count = 0; count < 20; count++) {
    await sdk.delayedProducer().send({ topic: 'reminders', value: 'x', delay: '1d' })
  }
  await queue.putBatch(times(8, at => ({ topic: 'shop-mail', body: 'x', delay: at < 5 ? 0 : '1d' })))
  const held = await queue.reserve('shop-mail')
  t.teardown(async () => await queue.delete(held!))
  await fail('shop-invoices')
  did.put += 8

  await eventually(t, firing, /^JobsBuried shop-invoices,JobsWaiting shop-mail$/)
  const counts = { ready: 4, reserved: 1, delayed: 3, buried: 0 }
  await eventually(t, top, {
    'shop-mail': counts,
    'shop-invoices': { buried: 1 },
    billing: { lag: 7 },
    reminders: { pending: 20 }
  })
  t.match(await metricsOf('shop-mail'), { tube_ready: 4, tube_reserved: 1, tube_delayed: 3, tube_buried: 0 })
  t.match(await get('tubes/shop-mail'), { ...counts, put: did.put, deleted: did.finished }, 'the API has the totals')
  t.match(await get('groups/billing'), { lag: 7 })
  t.match(await metricsOf('billing'), { consumergroup_lag_sum: 7 })
  await eventually(
    t,
    async () => {
      const ages = [(await metricsOf('billing'))['consumergroup_lag_seconds'], (await get('groups/billing')).lagSeconds]
      return ages.map(age => near(age, (performance.now() - sentMs) / 1000))
    },
    ['agrees', 'agrees'],
    'the lag is as old as its first message'
  )
  t.equal(await sumOf('topic.messagesIn', 'reminders'), 0, "tomorrow's messages have not arrived")
})

t.test('beyond metrics.tubes and monitor.series', async t => {
  await queue.putBatch(times(300, at => ({ topic: `bank-${at}`, body: 'x', delay: '1d' })))
  await nextSamples()
  t.equal(await firing(), 'JobsBuried shop-invoices,JobsWaiting shop-mail', 'the alerts go on')
  t.same(receiver.alerts('JobsBuried').map(({ status }) => status), ['firing'], 'the webhook gets no resolution')
  t.match(await metricsOf(), { tubes_omitted: 302 - limits.tubes })
  t.match(await metricsOf('shop-invoices'), { tube_buried: 1 }, 'the metrics keep a tube with an alert')
  t.match(await ringmq('top'), /^shop-invoices [^]*left out/m, 'top keeps it, and says that it lacks others')
  t.match(await get('history?series=tube.delayed&range=now&key=bank-299'), { series: [{ values: [1] }] })
  t.ok((await get('history?series=tube.delayed')).omitted >= 302 - limits.tubes, 'the history says what it lacks')
})

t.test('beyond the alerts of one rule', async t => {
  await queue.putBatch(times(150, at => ({ topic: `bank-${at}`, body: 'x' })))
  const summaries = async (): Promise<string[]> =>
    (await get('alerts')).firing.filter(({ rule }: any) => rule === 'JobsWaiting').map(({ summary }: any) => summary)
  const total = async (): Promise<number> =>
    (await summaries()).reduce((sum, text) => sum + Number(/(\d+) more tubes/.exec(text)?.[1] ?? 1), 0)
  await eventually(t, total, 151, 'each waiting tube has an alert, or is counted')
  const id = await queue.put('shop-labels', 'x')
  await eventually(t, firing, 'JobsWaiting shop-labels', 'another team gets its alert')
  await queue.delete(id)
  await eventually(t, () => receiver.alerts().findLast(({ labels }) => labels['tube'] === 'shop-labels'), {
    status: 'resolved'
  })
})

t.test('beyond metrics.topics and metrics.group_partitions', async t => {
  for (let at = 0; at < limits.topics; at++) await admin.createTopic({ name: `bank-${at}`, partitions: 1 })
  await admin.createTopic({ name: 'late', partitions: 3 })
  await ringmq('group reset-offsets --group audit --topic late --to-earliest --execute')
  await sdk.producer().sendBatch(times(9, at => ({ topic: 'late', partition: at % 3, value: 'x' })))
  await eventually(t, top, { late: { messagesIn: null }, audit: { lag: 9 } }, 'top has the lag, and no rate')
  t.match(await metricsOf('audit'), { consumergroup_lag_sum: 9 })
  t.equal((await get('topics/late')).inRate, null, 'the API does not show an unknown rate as 0')
  await sdk.deadLetters({ group: 'audit', topic: 'late', retry: { maxRetries: 0 } })
    .handleFailedMessage({ topic: 'late', partition: 0, offset: 0, value: 'x' }, new Error('timeout'))
  await eventually(t, firing, 'DeadLetters', 'a dead letter raises its alert')
})
