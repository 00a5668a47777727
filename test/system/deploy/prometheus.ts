/** A real Prometheus scrapes three brokers, evaluates the rules of deploy/ and runs the dashboard's queries. */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Test } from 'tap'
import { parse, stringify } from 'yaml'
import { Server } from '../../support/process-stats.ts'
import { RingMQ } from '../../../src/client/index.ts'
import { BrokerStorage, JobQueue } from '../../../src/jobs/index.ts'
import { Brokers } from '../../support/brokers.ts'
import { freePort } from '../../support/ports.ts'
import { blockGroup } from '../../broker/monitor/blocked-group.ts'
import { deployRoot, run } from './tools.ts'

const configPath = join(deployRoot, 'prometheus/prometheus.yaml')
const read = (path: string): any => parse(readFileSync(join(deployRoot, path), 'utf8'))

/**
 * @param global  the section `global` of Prometheus's configuration
 * @param pauseMs  the pause between two looks at the results, of which there are at least 100
 */
export async function testPrometheus (t: Test, global: object, pauseMs: number): Promise<void> {
  t.match((await run('promtool', 'check', 'config', configPath)).stdout, /SUCCESS: \d+ rules found/)

  const brokers = await Brokers.three(t, {
    defaultReplicationFactor: 3,
    monitorIntervalMs: 500,
    alertsKeyBlockedMs: 100
  })
  const targets = [...brokers.running.values()].map(({ address }) => address)
  const folder = t.testdir()
  writeFileSync(
    join(folder, 'prometheus.yaml'),
    stringify({
      global,
      rule_files: [join(deployRoot, 'prometheus/rules.yaml')],
      scrape_configs: [{ ...read('prometheus/prometheus.yaml').scrape_configs[0], static_configs: [{ targets }] }]
    })
  )
  const address = `127.0.0.1:${await freePort()}`
  const get = async (path: string): Promise<any> =>
    (await (await fetch(`http://${address}/api/v1/${path}`)).json() as any).data
  const query = async (query: string): Promise<any[]> => (await get(`query?${new URLSearchParams({ query })}`)).result
  const prometheus = await Server.start({
    name: 'prometheus',
    command: 'prometheus',
    args: [
      `--config.file=${folder}/prometheus.yaml`,
      `--storage.tsdb.path=${folder}`,
      `--web.listen-address=${address}`
    ],
    logFile: join(folder, 'log')
  }, async () => await get('rules') !== undefined)
  t.teardown(async () => await prometheus.stop())

  await using client = new RingMQ({ brokers: targets })
  await using queue = await new JobQueue({ storage: new BrokerStorage({ brokers: targets }) }).start()
  await client.admin().createTopic({ name: 'orders', partitions: 3 })
  await client.admin().createTopic({ name: 'billing.dlq', config: { 'ringmq.retry.of': 'orders' } })
  await client.admin().createTopic({ name: 'orders.billing.retry', config: { 'ringmq.retry.of': 'orders/billing' } })
  await client.admin().setPrefixQuota('mail', { jobs: 100 })
  const producer = client.producer()
  const consumer = client.consumer({ group: 'billing', topics: ['orders'] })
  await queue.put('mail', 'fails')
  await queue.bury((await queue.reserve('mail'))!)
  await queue.put('mail', 'waits')
  await queue.setLimits('mail', { keyConcurrency: 1 })
  await client.orderedProducer().sendOrderedMessages('orders', [{ messageGroup: 'anna', value: 'in order' }])
  const stopBlocked = await blockGroup(t, client, 'anna')
  /** Rates need traffic between two scrapes. */
  const work = async (): Promise<void> => {
    await producer.send({ topic: 'orders', value: 'later', delay: 10 })
    for (const { partition, offset } of await consumer.poll(500)) {
      await consumer.commitOffset('orders', partition, offset + 1)
    }
    await queue.put('reports', 'runs')
    await queue.delete((await queue.reserve('reports'))!)
    await sleep(pauseMs)
  }
  /** Returns the queries that still have no data after a generous number of scrapes. */
  const withoutData = async (queries: string[]): Promise<string[]> => {
    for (let round = 0; round < 100 && queries.length > 0; round++) {
      await work()
      const results = await Promise.all(queries.map(query))
      queries = queries.filter((_, i) => !results[i]!.some(({ value }) => value[1] !== 'NaN'))
    }
    return queries
  }

  t.same(await withoutData(['count(up == 1) == 3']), [], 'it scrapes all brokers')
  const plotted = read('grafana/dashboard.json').panels.flatMap(({ targets = [] }) => targets)
    .map(({ expr, interval = '15s' }: any) =>
      // Grafana's shortest window is four times a query's interval.
      expr.replaceAll('$job', 'ringmq').replaceAll('$__rate_interval', `${4 * parseInt(interval)}${interval.at(-1)}`)
    )
  t.ok(plotted.length > 30)
  t.same(await withoutData(plotted), [], 'every query of the dashboard returns data')

  const rules = async (): Promise<any[]> => (await get('rules')).groups[0].rules
  const selectors = (await rules()).flatMap(({ query }) => query.match(/ringmq_\w+(\{[^}]*\})?/g))
    // These series exist only while something depends on one rack or broker, or while the brokers' retentions differ.
    .filter(selector => !/_rack_exposed|_lacking_replicas|_retention_differs/.test(selector))
  t.same(await withoutData([...new Set<string>(selectors)]), [], 'the brokers have every series that a rule reads')
  const raises = async (alert: string): Promise<boolean> => {
    for (let round = 0; round < 240; round++, await sleep(pauseMs)) {
      if ((await rules()).find(({ name }) => name === `RingMQ${alert}`).state !== 'inactive') return true
    }
    return false
  }
  t.ok(await raises('JobsBuried'))
  t.same((await rules()).filter(({ health }) => health !== 'ok'), [])

  t.ok(await raises('KeyBlocked'))
  t.match((await rules()).find(({ name }) => name === 'RingMQKeyBlocked').alerts, [{
    labels: { consumergroup: 'accounts', topic: 'transfers', partition: '0' },
    annotations: { summary: /at offset 1$/ }
  }])
  await stopBlocked()

  await brokers.stop(2)
  t.ok(await raises('ScrapeFails'))
  t.ok(await raises('BrokerDown'))
}
