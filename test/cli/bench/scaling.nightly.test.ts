/** Runs `ringmq bench scaling` as users do, and ends each of its processes in turn. */
import { once } from 'node:events'
import { globSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { metadata } from '../../../src/protocol/apis/metadata.ts'
import { openBroker, openClient } from '../../broker/kit.ts'
import { freePort } from '../../support/ports.ts'
import { until } from '../../support/until.ts'
import { examples } from '../help-examples.ts'
import { ringmq, startRingmq } from '../kit.ts'

const argsOf = (line: string, dir: string): string[] => [...line.split(' '), '--warm-up', '0', '--dir', dir]

/** Returns the id and the command line of the keeper and the broker that use this test's folder. */
function processesIn (dir: string): string[] {
  return readdirSync('/proc').map(pid => {
    try {
      return `${pid} ${readFileSync(`/proc/${pid}/cmdline`, 'utf8')}`
    } catch {
      return '' // It is not a process, or it has ended.
    }
  }).filter(line => line.includes(join(dir, 'ringmq-bench-')))
}

for (const line of examples(/^bench scaling/)) {
  t.test(line, async t => {
    const dir = t.testdir()
    const svg = join(dir, 'chart.svg')
    const threads = line.includes('--threads') ? '' : ' --threads 1'
    const env = { RINGMQ_SECURITY_MODE: 'on', RINGMQ_MAX_CONNECTIONS: '1', RINGMQ_PROFILE: 'missing' }
    const run = await ringmq([...argsOf(`${line}${threads} --duration 1s --disk-space 64MiB`, dir), '--svg', svg], {
      env
    })
    t.strictSame([run.code, run.stderr], [0, ''])
    t.match(String(run.stdout), /^workload {2}produce messages of .*│ 1 thread +│ [1-9].*1 thread +▇+ .*^Limit "/ms)
    t.match(readFileSync(svg, 'utf8'), /1 thread.*workload/s)
    t.strictSame([readdirSync(dir), processesIn(dir)], [['chart.svg'], []])
  })
}

t.test('another broker gets the same load, the disk space ends each run, and no topic stays', async t => {
  const other = await openBroker(t, { threads: 1, logFlush: 'always' })
  const line = `bench scaling --threads 1 --duration 1h --disk-space 4MiB --json --compare ${other.address}`
  const { stdout, stderr } = await ringmq([...line.split(' '), '--dir', t.testdir(), '--warm-up', '10ms'])
  const both = { brokerThreads: 1, partitions: 2, connections: 32, messagesPerSecond: /^[1-9]/ }
  t.match(JSON.parse(String(stdout)), {
    valueBytes: 100,
    batch: 1,
    results: [{ ...both, broker: 'RingMQ', flush: 'os' }, { ...both, broker: other.address, flush: 'always' }]
  })
  t.match(stderr, /used up its --disk-space.*differ in durability/s)
  const { topics } = await (await openClient(t, other)).call(metadata, 12, { topics: null })
  t.strictSame(topics.filter(({ isInternal }) => !isInternal), [])
})

t.test('a wrong address is reported before anything is measured', async t => {
  const { code, stdout } = await ringmq(argsOf(`bench scaling --compare 127.0.0.1:${await freePort()}`, t.testdir()))
  t.strictSame([code, String(stdout)], [5, ''])
})

const endings = [
  ['command', 'SIGINT', 130, /^ringmq: stopped\n$/],
  ['command', 'SIGKILL', null, /^$/],
  ['keeper', 'SIGKILL', 1, /^ringmq: the broker with 1 thread ended unexpectedly\n$/],
  ['broker', 'SIGKILL', 1, /^ringmq: the broker with 1 thread ended unexpectedly\n$/]
] as const

for (const [victim, signal, code, message] of endings) {
  t.test(`nothing is left after ${signal} to the ${victim}`, async t => {
    const dir = t.testdir()
    const { child, stderr } = startRingmq(argsOf('bench scaling --threads 1 --duration 2m', dir))
    t.teardown(() => child.kill())
    const closed = once(child, 'close')
    await until(() => globSync('*/topics/*-1', { cwd: dir }).length > 0)
    const line = processesIn(dir).find(line => line.includes('keeper.js') === (victim === 'keeper'))!
    process.kill(victim === 'command' ? child.pid! : parseInt(line), signal)
    t.equal((await closed)[0], code)
    t.match(stderr(), message)
    if (code === null) await until(() => processesIn(dir).length === 0)
    t.strictSame([readdirSync(dir), processesIn(dir)], [[], []])
  })
}
