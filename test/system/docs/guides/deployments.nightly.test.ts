/** The worker of the guide to stopping is replaced twenty times in the middle of its calls, and repeats none. */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { RingMQ } from '../../../../src/index.ts'
import { openBroker } from '../../../broker/kit.ts'
import { until } from '../../../support/until.ts'
import { blocksOf, fileNameOf } from '../pages.ts'
import { readersProject } from './project.ts'

const deployments = 20
/** More than a worker's concurrency, so that it also holds work that it has not begun. */
const ordersEach = 25
const callMs = 1000
const timeout = 1_200_000

t.jobs = 3

const { code } = blocksOf('docs/guides/stopping.md', 'js').find(block => fileNameOf(block) === 'billing.mjs')!
const project = await readersProject()

interface Worker {
  readonly child: ChildProcess
  readonly exited: Promise<unknown[]>
  /** Its calls that the endpoint has not answered yet. */
  calls: number
}

for (const kind of ['share', 'retrying', 'task']) {
  t.test(kind, { timeout }, async t => {
    const { address } = await openBroker(t, { numPartitions: 4 })
    const client = new RingMQ({ brokers: address })
    t.teardown(async () => await client.close())
    const workers: Worker[] = []
    const [sent, received]: [string[], string[]] = [[], []]

    const endpoint = createServer(async (request, response) => {
      const worker = workers[Number(request.url!.split('/')[1])]!
      received.push(await text(request))
      worker.calls++
      await sleep(callMs)
      worker.calls--
      response.end()
    })
    await once(endpoint.listen(0, '127.0.0.1'), 'listening')
    t.teardown(() => {
      endpoint.close()
      for (const { child } of workers) child.kill('SIGKILL')
    })

    function start (): void {
      const file = join(project, `${kind}-${workers.length}.mjs`)
      const own = `127.0.0.1:${(endpoint.address() as AddressInfo).port}/${workers.length}`
      writeFileSync(file, code.replace('127.0.0.1:3000', own).replace('127.0.0.1:9092', address))
      const env = { NODE_COMPILE_CACHE: join(project, 'compile-cache') }
      const child = spawn(process.execPath, [file, kind], { env, stdio: ['ignore', 'ignore', 'inherit'] })
      workers.push({ child, exited: once(child, 'exit'), calls: 0 })
    }

    async function order (): Promise<void> {
      const values = Array.from({ length: ordersEach }, (_, index) => String(sent.length + index))
      sent.push(...values)
      if (kind === 'task') await Promise.all(values.map(value => client.jobs().put('orders', value)))
      else await client.producer().sendBatch(values.map(value => ({ topic: 'orders', key: value, value })))
    }

    async function untilCalling (worker: Worker): Promise<void> {
      await until(async () => {
        if (sent.length - new Set(received).size < ordersEach) await order()
        return worker.calls > 0
      })
    }

    async function stop ({ child, exited }: Worker): Promise<void> {
      child.kill('SIGTERM')
      t.strictSame(await exited, [0, null], 'the worker exits by itself')
    }

    start()
    for (let old = 0; old < deployments; old++) {
      // In every other deployment, the new worker joins before the old one stops.
      const overlaps = old % 2 === 1
      await untilCalling(workers[old]!)
      if (overlaps) {
        start()
        await untilCalling(workers[old + 1]!)
        await untilCalling(workers[old]!)
      }
      await stop(workers[old]!)
      if (!overlaps) start()
    }
    await untilCalling(workers.at(-1)!)
    await until(() => new Set(received).size === sent.length)
    await stop(workers.at(-1)!)
    t.strictSame(received.toSorted(), sent.toSorted(), `each of ${sent.length} calls is made once`)
    // Work that is still locked or reserved would be repeated later.
    if (kind === 'task') t.strictSame(Object.values(await client.jobs().stats('orders')).filter(Boolean), [])
    else {
      const offsets = (await client.admin().getGroupInfo('billing'))!.offsets.filter(({ topic }) => topic === 'orders')
      t.equal(offsets.reduce((sum, { offset }) => sum + offset, 0), sent.length, 'every message is finished')
    }
  })
}
