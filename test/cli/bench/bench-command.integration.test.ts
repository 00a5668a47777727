// own process: it sets environment variables
/** Tests the examples, the measurements and the cleanup of `ringmq bench`. */
import t from 'tap'
import { openBroker, openClient, temporaryFolder } from '../../broker/kit.ts'
import { metadata } from '../../../src/protocol/apis/metadata.ts'
import { Counted, sharedCounts, ThreadCounts } from '../../../src/cli/bench/counts.ts'
import { freePort } from '../../support/ports.ts'
import { examples } from '../help-examples.ts'
import { type Output, runHere } from '../in-process.ts'
import { OutageProxy } from '../../support/outage-proxy.ts'

const broker = await openBroker(t, { jobsPort: await freePort() })
process.env.RINGMQ_BROKER = broker.address
const run = async (line: string): Promise<Output> => await runHere(t, [...line.split(' '), '--warm-up', '0'])

for (const line of examples(/^bench (?!scaling|capacity)/)) {
  t.test(line, async t => {
    // They measure for ten seconds and more as they stand.
    const [, work] = line.split(' ')
    const { code, stdout } = await run(
      `${line.replace(/ --duration \S+/, '')} --duration 1s${work === 'jobs' ? ` --jobs-port ${broker.jobsPort}` : ''}`
    )
    t.equal(code, 0)
    t.match(stdout, /127\.0\.0\.1/)
    t.match(stdout, /^workload .* of (100 B|1 KiB), \d+ per (request|batch)|"valueBytes": 100/m)
  })
}

t.test('a result states its workload, and the threads and durability of the broker', async t => {
  const { address } = await openBroker(t, { dataDir: await temporaryFolder(t), threads: 2, logFlush: 'os' })
  const { stdout } = await run(`bench produce --broker ${address} --duration 1s --size 123 --batch 7 --rate 700`)
  t.strictSame(stdout.split('\n', 5), [
    'workload  produce messages of 123 B, 7 per request, uncompressed, acks all',
    'topic     4 partitions, 1 replica',
    'client    1 thread, 1 connection, 5 requests in flight on each, 700 messages/s',
    'time      1 s after a warm-up of 0 s',
    `broker    ${address}: 2 threads, flush os (acknowledges before syncing)`
  ])
})

t.test('two brokers are compared, and nothing stays there', async t => {
  const other = await openBroker(t, { dataDir: await temporaryFolder(t), logFlush: 'always' })
  const { code, stdout } = await run(
    'bench produce --duration 1s --rounds 1 --batch 10 --size 50 --compression lz4 --compacted --flush os --json ' +
      `--compare ${other.address}`
  )
  t.equal(code, 0)
  const { results, ratio, ratioRange } = JSON.parse(stdout)
  t.equal(results[1].flush, 'os')
  t.strictSame(ratioRange, { lowest: ratio, highest: ratio })
  t.same(results.map(({ broker }: { broker: string }) => broker), [broker.address, other.address])
  for (const { messagesPerSecond, bytesPerSecond, p50Ms, p99Ms, cores, messagesPerCore } of results) {
    t.ok(messagesPerSecond > 0 && cores > 0 && messagesPerCore > 0)
    t.equal(Math.round(bytesPerSecond / messagesPerSecond), 50)
    t.ok(p50Ms > 0 && p50Ms <= p99Ms)
  }
  t.equal(ratio.messagesPerSecond, results[0].messagesPerSecond / results[1].messagesPerSecond)
  for (const one of [broker, other]) {
    t.same(
      (await (await openClient(t, one)).call(metadata, 12, { topics: null })).topics.filter(({ isInternal }) =>
        !isInternal
      ),
      []
    )
  }
})

t.test('it ends as soon as it can', async t => {
  // Two requests a minute: their turns are not waited for.
  t.equal((await run('bench latency --rate 1 --partitions 1 --duration 1s --compacted')).code, 0)
  const { code, stderr } = await run(`bench jobs --duration 1h --jobs-port ${await freePort()}`)
  t.equal(code, 5)
  t.match(stderr, /ECONNREFUSED|nothing listens/)
})

t.test('consume counts the bytes of values, and ends with the smallest batches, too', async t => {
  const { results: [{ bytesPerSecond, messagesPerSecond }] } = JSON.parse(
    (await run('bench consume --duration 1s --size 10 --batch 1 --json')).stdout
  )
  t.equal(Math.round(bytesPerSecond / messagesPerSecond), 10)
})

t.test('a broker with many threads takes requests that are larger than their share of 64 MiB', async t => {
  const many = await openBroker(t, {
    dataDir: await temporaryFolder(t),
    threads: 8,
    threadAddresses: true,
    logFlush: 'os'
  })
  const { code, stderr } = await run(
    `bench produce --broker ${many.address} --duration 1s --size 20MiB --partitions 1 --in-flight 1 --rate 2 --timeout 60s`
  )
  t.same([code, stderr], [0, ''])
})

t.test('a run that is too short for its rate is refused', async t => {
  t.match(await run('bench produce --rate 1 --batch 1000 --duration 1s'), { code: 2, stderr: /too short for one/ })
})

t.test('a rate that was missed is reported', async t => {
  t.match(await run(`bench jobs --duration 1s --rate 100000000 --jobs-port ${broker.jobsPort}`), {
    code: 0,
    stderr: /reached [\d,]+ of the 100,000,000 per second/
  })
})

t.test('a port of another protocol gets no topic', async t => {
  const { code, stderr } = await run(`bench produce --broker 127.0.0.1:${broker.jobsPort} --timeout 1s`)
  t.not(code, 0)
  t.notMatch(stderr, 'may be left')
})

t.test('a connection that is cut during the run is named in words', async t => {
  const proxy = await OutageProxy.open(t, broker.jobsPort)
  proxy.onRequest = (bytes, client) => {
    if (bytes.includes('delete ')) client.destroy()
  }
  t.match(await run(`bench jobs --duration 1h --jobs-port ${proxy.port}`), {
    code: 5,
    stderr: /failed during the run/
  })
})

t.test('what cannot be measured is refused in words', async t => {
  for (
    const [line, problem] of [
      ['produce --client-threads 0', '--client-threads: "0" is not allowed; allowed: a whole number from 1 to 64'],
      ['produce --duration 5', '--duration: "5" is not allowed; allowed: a duration such as 30m, 1h or PT1H'],
      ['produce --compare []', '--compare: "[]" is not allowed; allowed: HOST:PORT'],
      ['jobs --jobs-port none', '--jobs-port: "none" is not allowed; allowed: a whole number from 1 to 65535'],
      ['latency --size 4', '--size: "4" is not allowed; allowed: a size from 8 bytes to 64MiB'],
      [
        'produce --size 10MiB --batch 1000',
        '--batch: "1000" is not allowed; allowed: at most 6 messages of this --size, which are 64MiB'
      ],
      ['produce --replicas 3 --duration 1s', '3 replicas need as many brokers']
    ] as const
  ) {
    const { code, stderr } = await run(`bench ${line}`)
    t.not(code, 0)
    t.ok(stderr.includes(problem), stderr)
  }
})

t.test('latencies are those of a sorted list, nearly', async t => {
  const shared = sharedCounts(2)
  const threads = [new ThreadCounts(shared, 0), new ThreadCounts(shared, 1)]
  threads[0]!.add(7, 70, 5000)
  const before = Counted.now(shared)
  const latencies = Array.from({ length: 1000 }, (_, i) => 0.05 * 1.01 ** i)
  for (const [i, latency] of latencies.entries()) threads[i % 2]!.add(2, 10, latency)
  const counted = Counted.now(shared).since(before)
  t.same([counted.messages, counted.bytes], [2000, 10_000])
  for (const share of [0.001, 0.5, 0.99, 0.999]) {
    const exact = latencies[Math.ceil(share * latencies.length) - 1]!
    t.ok(Math.abs(counted.latency(share) / exact - 1) < 0.02, `${share}: ${counted.latency(share)}, ${exact}`)
  }
  t.equal(Counted.now(sharedCounts(1)).latency(0.5), 0)
})
