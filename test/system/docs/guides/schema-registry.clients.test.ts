/**
 * Runs the guide's programs against Apicurio Registry, which serves Confluent's API. For the outage, a proxy in front of
 * it resets all connections. The last argument gives the least length of the outage in seconds.
 * The console and the CLI are tested with the same registry, because it is dear to start.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { adopt } from '../../../support/process-stats.ts'
import { openBroker } from '../../../broker/kit.ts'
import { connect, numbers } from '../../../client/consumer-kit.ts'
import { OutageProxy } from '../../../support/outage-proxy.ts'
import { needsChromium } from '../../browser/kit.ts'
import { confluentPath, startApicurio } from '../../../console/schemas/apicurio.ts'
import { exchangeWithConfluent } from '../../../console/schemas/confluent.ts'
import { until } from '../../../support/until.ts'
import { blocksOf, fileNameOf } from '../pages.ts'
import { readersProject } from './project.ts'
import { followRegistryGuides, shownUrl } from './registry-guides.ts'

const page = 'docs/guides/schema-registry.md'
const outageMs = 1000 * Number(process.argv.slice(2).at(-1) ?? 3)
t.setTimeout(1_200_000)

function start (t: Test, cwd: string, command: string, ...args: string[]) {
  // The environment that tap passes on silences warnings, which these programs must print.
  const child = adopt(spawn(command, args, { cwd, env: { PATH: process.env.PATH } }))
  const program = { child, stdout: '', stderr: '', ended: once(child, 'close') }
  for (const name of ['stdout', 'stderr'] as const) child[name]!.on('data', text => (program[name] += text))
  t.teardown(async () => {
    child.kill('SIGKILL')
    await program.ended
    if (!t.passing()) {
      console.error(`${args[0]} has printed: ${program.stdout.slice(-2000)}${program.stderr.slice(-2000)}`)
    }
  })
  return program
}

const proxy = await OutageProxy.open(t, await startApicurio(t))
const url = `http://${proxy.address}${confluentPath}`

await t.test(
  'an outage with a rebalance and a stop delays messages, and fails only bad ones',
  { timeout: 600_000 },
  async t => {
    const [broker, project] = [await openBroker(t, { threads: 1 }), await readersProject()]
    for (const block of blocksOf(page).filter(fileNameOf)) {
      writeFileSync(
        join(project, fileNameOf(block)!),
        block.code.replace(shownUrl, url).replace('127.0.0.1:9092', broker.address)
      )
    }
    const run = (...args: string[]) => start(t, project, process.execPath, ...args)
    const [client, items] = [connect(t, broker), numbers(200)]
    const sender = run('order.mjs', ...items)
    t.strictSame([await sender.ended, sender.stderr], [[0, null], ''])

    proxy.goAway()
    const outage = sleep(outageMs)
    const first = run('ship.mjs')
    await until(() => first.stderr.includes('the schema registry is unavailable'))
    const second = run('ship.mjs')
    await until(async () => {
      const { state, members } = (await client.admin().getGroupInfo('shipping'))!
      return state === 'Stable' && members!.length === 2
    })
    first.child.kill('SIGTERM')
    t.strictSame([await first.ended, first.stdout], [[0, null], ''])
    await until(() => second.stderr.includes('the schema registry is unavailable'))
    await outage
    proxy.recover()
    await until(() => second.stdout.includes(`a ${items.at(-1)}\n`))
    t.equal(second.stdout, items.map(item => `shipping a ${item}\n`).join(''))
    const retried = async () => (await client.admin().getTopicInfo('orders.shipping.retry')).partitions[0]!.end
    const waiting = async () => (await client.delayedProducer().stats()).pending
    const letters = await Array.fromAsync(client.deadLetters({ group: 'shipping', topic: 'orders' }).list())
    t.strictSame([letters, await retried(), await waiting()], [[], 0, 0], 'no message has failed')

    await client.producer().sendBatch(
      ['no Avro', Buffer.from([0, 0, 0, 9, 9, 0])].map(value => ({ topic: 'orders', value }))
    )
    await until(async () => await waiting() === 2, 'bad bytes and an unknown schema wait for their retries')
  }
)

await followRegistryGuides(t, url)

await t.test(
  "the console and the CLI show, find and send confluent-kafka's messages exactly",
  { ...needsChromium, timeout: 600_000 },
  async t => await exchangeWithConfluent(t, proxy)
)
