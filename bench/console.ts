/**
 * `npm run bench console [-- --rows list,producer,memory --smoke]`: how fast the console shows a long list, and what it
 * costs a producer and an idle broker. Each case starts its own brokers as `npm start` does, without fsync.
 */
import { spawn } from 'node:child_process'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { RingMQ } from '../src/client/index.ts'
import { openBrowser, Tab } from '../test/system/browser/kit.ts'
import { until } from '../test/support/until.ts'
import { countersOf } from '../test/support/programs/broker-metrics.ts'
import { benchOptions, figure, median, settleDisk, wants, warmMemory } from './harness.ts'
import { Client } from '../test/support/wire/client.ts'
import type { ProducerLoad } from './loads/own-producer.ts'
import { adopt } from '../test/support/process-stats.ts'
import { runLoad } from './raw-loader.ts'
import { dataFolder, startRingmq, type Subject } from '../test/support/programs/subjects.ts'

/** What was measured, its samples, and the goal for their median. */
type Line = readonly [title: string, samples: readonly number[], goal?: string]

const options = benchOptions()
const sized = (real: number, smoke: number): number => options.smoke ? smoke : real
let brokers = 0

async function startBroker (stack: AsyncDisposableStack, ...flags: string[]): Promise<Subject> {
  const dataDir = dataFolder(`console-${brokers++}`)
  const broker = await startRingmq({ flush: 'os', dataDir, flags: ['--jobs-port', '0', ...flags] })
  return stack.adopt(broker, async () => await broker.stop('SIGKILL'))
}

async function openTab (stack: AsyncDisposableStack, { port }: Subject): Promise<Tab> {
  const owner = { teardown: (close: () => Promise<void>) => stack.defer(close) }
  return await Tab.open(owner, await openBrowser(owner), `http://127.0.0.1:${port}`)
}

/** The time until the browser has drawn the first rows of the topic list, which it does once it has all topics. */
async function list (stack: AsyncDisposableStack): Promise<Line[]> {
  const [topics, partitions, atOnce] = [sized(1000, 20), 10, 20]
  // On disk each partition keeps two files open, which exceeds a common limit of 20,000. The list reads no files.
  const broker = await startBroker(stack, '--data-dir', 'memory')
  const admin = stack.use(new RingMQ({ brokers: `127.0.0.1:${broker.port}`, timeout: '2m' })).admin()
  const startedMs = performance.now()
  await Promise.all(Array.from({ length: atOnce }, async (_, first) => {
    for (let at = first; at < topics; at += atOnce) await admin.createTopic({ name: `topic-${at}`, partitions })
  }))
  const createSeconds = (performance.now() - startedMs) / 1000
  const tab = await openTab(stack, broker)
  await sleep(sized(3000, 0))

  /** @param start  an expression for the page's time at which the visit began */
  const drawnMs = async (start: string): Promise<number> => {
    const ms = await tab.page.evaluate<number>(`(async start => {
      do await new Promise(requestAnimationFrame)
      while (!document.querySelector('table[aria-rowcount="${topics + 1}"] a') && performance.now() - start < 60000)
      await new Promise(resolve => setTimeout(resolve))
      return performance.now() - start
    })(${start})`)
    const text = await tab.page.getByRole('main').innerText()
    const isWhole = text.includes((topics * partitions).toLocaleString('en')) && !text.includes('Incomplete')
    if (!isWhole) throw new Error(`the list is not complete: ${text.slice(0, 500)}`)
    return ms
  }
  const load = async (): Promise<number> => {
    await tab.page.goto('/ui/topics', { waitUntil: 'commit' })
    return await drawnMs('0')
  }
  const click = async (): Promise<number> => {
    await tab.visit('/ui/jobs')
    return await drawnMs(`[performance.now(), document.querySelector('nav a[href$="/topics"]').click()][0]`)
  }
  const [first, loads, clicks] = [await load(), [] as number[], [] as number[]]
  for (let round = 0; round < options.rounds; round++) {
    loads.push(await load())
    clicks.push(await click())
  }
  return [
    [`s to create ${figure(topics)} topics with ${figure(topics * partitions)} partitions in memory`, [createSeconds]],
    ["ms to the list: first visit, which starts the console's process", [first], '≤ 1,000'],
    ['ms to the list: later page loads', loads, '≤ 1,000'],
    ['ms to the list: clicks in the navigation', clicks, '≤ 1,000']
  ]
}

/**
 * The rate of an SDK producer that sends as fast as it can. Each window without a console lies between one with a
 * console and a control without, which swap places from pair to pair. The control's ratio shows the noise.
 */
async function producer (stack: AsyncDisposableStack): Promise<Line[]> {
  const [pairs, windowMs, partitions, haystackMebibytes] = [sized(10, 1), sized(1500, 300), 4, sized(512, 192)]
  const broker = await startBroker(stack)
  const { port, server: { pid } } = broker
  const client = stack.adopt(await Client.connect(port), client => client.close())
  await client.createTopic('orders', partitions)
  await runLoad({
    load: 'produce',
    port,
    serverPid: pid,
    topic: 'haystack',
    keepTopic: true,
    valueBytes: 1024,
    recordsPerBatch: 64,
    connections: 1,
    inFlight: 4,
    warmupRequests: 0,
    requests: haystackMebibytes * 16
  })
  const tab = await openTab(stack, broker)
  await tab.visit('/ui')
  await tab.page.goto('about:blank')
  if (!options.smoke) {
    settleDisk()
    warmMemory(2 ** 32)
  }
  const load: ProducerLoad = {
    port,
    brokerPid: pid,
    topic: 'orders',
    by: 'key',
    messages: 100_000_000,
    valueBytes: 100,
    batch: 100,
    hasIds: false
  }
  const program = join(import.meta.dirname, 'loads/own-producer.ts')
  const child = adopt(spawn(process.execPath, [program, JSON.stringify(load)], { stdio: 'inherit' }))
  stack.defer(() => {
    child.kill('SIGKILL')
  })

  const produced = async (): Promise<number> => (await client.offsets('orders', partitions, -1)).reduce((a, b) => a + b)
  const searched = async (): Promise<number> => (await countersOf(broker))('topic_fetched_bytes_total')
  const searchRates: number[] = []
  /** Returns the producer's messages per second. */
  const measure = async (withConsole: boolean): Promise<number> => {
    const searching = tab.page.getByText('Searching…')
    if (withConsole) {
      await tab.page.goto('/ui/topics/haystack?order=oldest&text=not-in-any-message')
      await searching.waitFor()
    }
    // A search may read a burst at its start, and ends a moment after its page has closed.
    await sleep(windowMs / 10)
    const [bytes, messages, startedMs] = [await searched(), await produced(), performance.now()]
    // A window is shorter than the time between two refreshes of the page, so each gets one refresh.
    await Promise.all([sleep(windowMs), tab.page.evaluate("document.dispatchEvent(new Event('visibilitychange'))")])
    const [sent, seconds] = [await produced() - messages, (performance.now() - startedMs) / 1000]
    const searchRate = (await searched() - bytes) / 2 ** 20 / seconds
    if (child.exitCode !== null) throw new Error('the producer ended too early')
    if (withConsole) {
      if (!await searching.isVisible()) throw new Error('the search ended too early')
      searchRates.push(searchRate)
      await tab.page.goto('about:blank')
    }
    return sent / seconds
  }
  await until(async () => await produced() > sized(500_000, 0))
  await measure(true)
  searchRates.length = 0
  const rates: Array<{ open: number, closed: number, control: number }> = []
  for (let pair = 0; pair < pairs; pair++) {
    const isOpenFirst = pair % 2 === 0
    const [first, closed, last] = [await measure(isOpenFirst), await measure(false), await measure(!isOpenFirst)]
    rates.push(isOpenFirst ? { open: first, closed, control: last } : { open: last, closed, control: first })
  }
  return [
    ['messages/s of 100 bytes without a console', rates.map(({ closed }) => closed)],
    ['messages/s with a console and a search', rates.map(({ open }) => open)],
    ['MiB/s that the search read', searchRates],
    ['with ÷ without', rates.map(({ open, closed }) => open / closed), '≥ 0.9'],
    ['control: without ÷ without', rates.map(({ control, closed }) => control / closed)]
  ]
}

/** The resident memory of idle brokers, each read at the same age: after the monitor has taken four samples. */
async function memory (stack: AsyncDisposableStack): Promise<Line[]> {
  const readings: Array<Promise<number>> = []
  for (let round = 0; round < options.rounds; round++) {
    for (const flags of [['--http-console', 'off', '--monitor-interval', '0'], []]) {
      const { server } = await startBroker(stack, ...flags)
      readings.push(sleep(sized(45_000, 0)).then(() => server.memory.rssBytes / 2 ** 20))
    }
  }
  const mebibytes = await Promise.all(readings)
  const [off, on] = [mebibytes.filter((_, at) => at % 2 === 0), mebibytes.filter((_, at) => at % 2 === 1)]
  return [
    ['idle RSS in MiB, console and monitor off', off],
    ['idle RSS in MiB, both at their defaults and unused', on],
    ['MiB more', on.map((value, at) => value - off[at]!), '≤ 6']
  ]
}

const rows = Object.entries({ list, producer, memory }).filter(([name]) => wants(options.rows, name))
if (rows.length === 0) throw new Error('the rows are list, producer and memory')
console.log('| figure | median | range | samples | goal |\n|---|---|---|---|---|')
for (const [, row] of rows) {
  await using stack = new AsyncDisposableStack()
  for (const [title, samples, goal = ''] of await row(stack)) {
    const range = `${figure(Math.min(...samples))} to ${figure(Math.max(...samples))}`
    console.log(`| ${[title, figure(median(samples)), range, samples.length, goal].join(' | ')} |`)
  }
}
