/**
 * Runs all kinds of work together on a broker with many threads and partitions. A small machine cannot show the speed of
 * many threads, but it shows their results, their memory and where the work lands.
 * All rounds share one data folder, and each starts the broker anew.
 *
 * The trial in `test/trials/threads` compiles a checkout's broker and SDK, and runs them with 256 partitions and fixed
 * caches. Producers of the SDK and kafkajs, transactions, delayed messages, a consumer group and jobs all run at once.
 * Each round ends with a kill or a stop while messages and jobs wait, and the next continues with the same data.
 *
 * - **results:** No message or job is lost, doubled, damaged or early. Messages keep their order, and aborted ones stay
 *   hidden. A second group reads them after the restart.
 * - **shares:** Each thread has between half and twice the mean of partitions and of appended records. Connections do
 *   not gather on one thread.
 * - **memory:** After a garbage collection on every thread, the broker keeps at most its caches, a fixed amount, and an
 *   amount for each thread.
 *
 * The trial counts and does not time anything, so two cores are enough. The nightly tier runs one round on 16 threads,
 * and then a small one with TLS on three.
 */
import { join, resolve } from 'node:path'
import type { Test } from 'tap'
import { builtCommand } from '../../support/start-command.ts'
import { projectRoot } from '../../support/folders.ts'
import { memoryOfProcess } from '../../support/process-stats.ts'
import { temporaryFolder } from '../../broker/kit.ts'
import { BrokerProcess } from '../../support/broker-process.ts'
import { securityFolder } from '../../security/kit.ts'
import { metricIn, securityFlags } from '../security/stage.ts'
import { until } from '../../support/until.ts'
import { Ledger, Recipient } from './ledger.ts'
import { Load, partitions, topic } from './load.ts'

export interface Round {
  readonly threads: number
  /** A secured data folder stays secured, so the rounds with TLS come last. */
  readonly hasTls: boolean
  /** A heavy round sends over 1 MiB from each of 16 threads to each other, which shows memory kept for each pair. */
  readonly isHeavy: boolean
}

const mebibyte = 2 ** 20
/** How far the caches fill is chance, and would hide what else the threads keep, so the bound leaves them out. */
const [writeCacheMiB, readCacheMiB] = [32, 64]
const cacheFlags = [
  ...['--performance-write-cache-size', `${writeCacheMiB}MiB`],
  ...['--performance-read-cache-size', `${readCacheMiB}MiB`]
]
/** The fixed part is what a broker plans for its process. It includes some 60 MiB of the executable's pages. */
const keptMiBMax = ({ threads, hasTls }: Round): number => 112 + 42 * threads + (hasTls ? 8 + 3 * threads : 0)
export const roundMsMax = 600_000

/** @param checkout  the one whose broker and SDK run */
export async function runTrial (t: Test, rounds: readonly Round[], checkout = projectRoot): Promise<void> {
  const root = resolve(checkout)
  builtCommand(root)
  // The checkout's own SDK is used, because where the work lands depends on both sides.
  const sdk = { ...await import(join(root, 'dist/jobs/index.js')), ...await import(join(root, 'dist/client/index.js')) }
  const env = {
    NODE_OPTIONS: `-r ${JSON.stringify(join(import.meta.dirname, 'collect.cjs'))}`,
    COMPILED_ROOT: root
  }
  const dataDir = await temporaryFolder(t)
  const folder = await securityFolder(t)
  const [messages, jobs] = [new Ledger(), new Ledger()]
  const [live, late, workers] = [new Recipient(messages), new Recipient(messages), new Recipient(jobs)]
  for (const [index, round] of rounds.entries()) {
    // A round that broke off has left messages in the ledgers that it never sent.
    if (!t.passing()) break
    const { threads, hasTls, isHeavy } = round
    const name = `round ${index + 1}: ${threads} threads ${hasTls ? 'with' : 'without'} TLS`
    await t.test(name, { timeout: roundMsMax }, async t => {
      const flags = [
        '--threads',
        String(threads),
        '--thread-placement',
        'spread',
        '--jobs-port',
        '0',
        ...hasTls ? securityFlags(folder) : []
      ]
      const broker = await BrokerProcess.start({ dataDir, flags: [...flags, ...cacheFlags], root, env })
      const { address } = broker
      const load = new Load({ sdk, address, security: hasTls ? folder : undefined, messages, jobs })
      t.teardown(async () => {
        if (!t.passing()) t.comment(broker.errors.slice(-4000))
        await load.close().finally(async () => await broker.kill())
      })
      const untilAllReach = async (...recipients: Recipient[]): Promise<void> =>
        // The faults of the recipients say more than a timeout.
        await until(() => load.errors.length > 0 || recipients.every(({ hasAll }) => hasAll)).catch(() => {})

      if (index === 0) await load.client().admin().createTopic({ name: topic, partitions })
      else {
        load.consume('late', 1, late)
        await untilAllReach(late)
        await load.close()
        t.same(late.faults, [], 'a group that reads only after the restart gets each message once and in order')
      }

      load.consume('live', 3, live)
      load.work(3, workers)
      await Promise.all([
        load.produce(3 * threads, isHeavy ? 56_000 : 100),
        load.produceWithKafkajs(2),
        load.transact(8),
        load.delay(),
        load.putJobs(3)
      ])
      await untilAllReach(live, workers)
      const readMetrics = async (): Promise<string> =>
        hasTls ? await folder.getText(broker, '/metrics') : await (await fetch(`http://${address}/metrics`)).text()
      const page = await readMetrics()
      await load.close()
      t.same(live.faults, [], `the group has got ${live.count} messages once, in order, and none early or aborted`)
      t.same(workers.faults, [], `${workers.count} jobs have run once, and none early`)
      t.same(load.errors, [], 'no error has reached a client')
      checkThreads(t, page, threads)
      if (isHeavy) await checkMemory(t, broker, round, readMetrics)

      // These wait through the restart.
      if (index < rounds.length - 1) await Promise.all([load.delay(), load.putJobs(1)])
      await load.close()
      if (index % 2 === 0) await broker.kill()
      else t.equal((await broker.signal('SIGTERM')).code, 0, 'the broker stops cleanly')
      t.same(broker.errors.split('\n').filter(line => /"level":"(error|fatal)"/.test(line)), [], 'it logs no error')
    })
  }
}

function checkThreads (t: Test, page: string, threads: number): void {
  const countsOf = (name: string): [counts: number[], mean: number] => [
    Array.from({ length: threads }, (_, thread) => metricIn(page, `thread_${name}{thread="${thread}"}`)),
    metricIn(page, name) / threads
  ]
  for (const name of ['partitions', 'appended_records_total']) {
    const [counts, mean] = countsOf(name)
    const isEven = counts.every(count => count >= mean / 2 && count <= 2 * mean)
    t.ok(isEven, `each thread has half to twice its share of ${name}: ${counts.join(' ')}`)
  }
  // The kernel assigns connections by chance, and those of jobs and groups may follow their work.
  const [counts, mean] = countsOf('connections')
  t.ok(Math.max(...counts) <= 2 * mean + 12, `the connections do not gather on one thread: ${counts.join(' ')}`)
  for (const name of ['actor_restarts_total', 'thread_restarts_total', 'connections_refused_total']) {
    t.equal(metricIn(page, name), 0, `${name} is 0`)
  }
}

async function checkMemory (
  t: Test,
  broker: BrokerProcess,
  round: Round,
  readMetrics: () => Promise<string>
): Promise<void> {
  process.kill(broker.pid, 'SIGUSR2')
  for (let id = 0; id <= round.threads; id++) await until(() => broker.output.includes(`thread ${id} has collected`))
  const { rssBytes, peakRssBytes } = memoryOfProcess(broker.pid)
  const cacheBytes = metricIn(await readMetrics(), 'memory_use_bytes{use="caches"}')
  // What the caches hold beyond their settings counts as kept.
  const caches = Math.min(Math.round(cacheBytes / mebibyte), writeCacheMiB + readCacheMiB)
  const [kept, peak] = [Math.round(rssBytes / mebibyte) - caches, Math.round(peakRssBytes / mebibyte)]
  t.ok(
    kept <= keptMiBMax(round),
    `beside ${caches} MiB of caches, it keeps ${kept} of the allowed ${keptMiBMax(round)} MiB, after a peak of ${peak}`
  )
}
