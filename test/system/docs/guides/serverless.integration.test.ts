/** The guide to serverless functions works as written, and also in a process that is frozen between invocations. */
import { spawn } from 'node:child_process'
import { mkdtempSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { RingMQ } from '../../../../src/index.ts'
import { openProxiedBroker } from '../../../client/outage-kit.ts'
import { valuesIn } from '../../../client/transaction-kit.ts'
import { blocksOf, fileNameOf } from '../pages.ts'
import { followGuide } from './follow.ts'
import { readersProject } from './project.ts'

const page = 'docs/guides/serverless.md'
/** The first is longer than the function's `timeout`, so that all of its timers are overdue. */
const freezesMs = [10_500, 100]

// test/system/platforms runs the command that bundles.
await followGuide(t, page, { follows: heading => !heading.includes('esbuild') })

t.jobs = 3
for (const fate of ['keep', 'reset', 'drop'] as const) {
  t.test(`frozen, on a network that will ${fate} its connections`, { timeout: 600_000 }, async t => {
    const { proxy } = await openProxiedBroker(t)
    await using deployer = new RingMQ({ brokers: proxy.address })
    await deployer.admin().createTopic({ name: 'orders', partitions: 1, config: { 'ringmq.dedup': 'id' } })
    const cwd = mkdtempSync(join(await readersProject(), 'function-'))
    for (const block of blocksOf(page, 'js')) writeFileSync(join(cwd, fileNameOf(block)!), block.code)
    const env = { RINGMQ_BROKER: proxy.address }
    const host = spawn(process.execPath, ['host.mjs'], { cwd, env, stdio: ['pipe', 'pipe', 'inherit'] })
    t.teardown(() => host.kill('SIGKILL'))
    const responses = createInterface(host.stdout)[Symbol.asyncIterator]()

    const orders = [1, 2, 3].map(id => JSON.stringify({ id }))
    for (const [i, order] of orders.entries()) {
      host.stdin.write(`${order}\n`)
      host.kill('SIGCONT')
      t.equal((await responses.next()).value, `{ job: ${i + 1} }`)
      host.kill('SIGSTOP')
      if (fate !== 'keep') proxy.forget(fate)
      await sleep(freezesMs[i] ?? 0)
    }
    host.kill('SIGKILL')

    await using observer = new RingMQ({ brokers: proxy.address })
    t.same((await observer.jobs().peekBatch('receipts', 'ready', 10)).map(({ body }) => String(body)), orders)
    t.same(await valuesIn(proxy.address, 'orders'), orders)
  })
}
