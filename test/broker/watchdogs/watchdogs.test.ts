import { join } from 'node:path'
import t from 'tap'
import type { ActorId } from '../../../src/base/ids.ts'
import { createMetrics, countersByThread, metrics } from '../../../src/runtime/metrics/metrics.ts'
import { CrashWatchdog, recoveryChecks } from '../../../src/broker/watchdogs/crash-watchdog.ts'
import { DiskWatchdog } from '../../../src/broker/watchdogs/disk-watchdog.ts'
import { abandonedMax, StalledReads } from '../../../src/broker/watchdogs/stalled-reads.ts'
import type { DiskDone } from '../../../src/storage/disk/disk.ts'
import { RealDisk } from '../../../src/storage/disk/real-disk.ts'
import type { FetchReader } from '../../../src/net/kafka/fetch-reader.ts'
import { until } from '../../support/until.ts'

const times = <T>(length: number, step: () => T): T[] => Array.from({ length }, step)

function twoThreads (dataDir: string) {
  const allCounters = countersByThread(createMetrics(2))
  const lines: string[] = []
  const log = (_: object, text: string): void => {
    lines.push(text)
  }
  const [own, other] = allCounters.map(counters => {
    const disk = new RealDisk({ syncsMax: 1, readsMax: 1, restMax: 1 })
    return {
      disk,
      counters,
      watchdog: new DiskWatchdog({ disk, dataDir, counters, allCounters, logger: { info: log, error: log } })
    }
  })
  own!.watchdog.watchBroker()
  return { ...own!, other: other!, lines }
}

t.test('every kind of operation ages until it ends, but not while it is queued', async t => {
  const disk = new RealDisk({ syncsMax: 1, readsMax: 1, restMax: 1 })
  const file = await disk.open(join(t.testdir(), 'file'), 'write')
  const bytes = new Uint8Array(1)
  const starts: Array<(done: DiskDone) => unknown> = [
    done => file.write([bytes], 0, true, done),
    done => file.write([bytes], 0, false, done),
    done => file.read(bytes, 0, done),
    done => file.sync(done),
    done => file.stat().then(() => done(undefined, 0))
  ]
  const ages = () => times(3, () => disk.operations.check())
  for (const start of starts) {
    const ended = new Promise(start)
    t.same(ages(), [0, 1, 2])
    await ended
    t.same(ages(), [0, 0, 0])
  }
  const [first] = times(2, () => new Promise(resolve => file.sync(resolve)))
  ages()
  await first
  t.same(ages(), [0, 1, 2], 'the second sync has only just begun')
  await file.close()
})

t.test('a disk is quick only after a probe, and a stall on any thread is logged once', async t => {
  const { watchdog, other, lines } = twoThreads(t.testdir({ meta: {} }))
  t.equal(watchdog.isQuick, false)
  watchdog.probe()
  await watchdog.close()
  t.equal(watchdog.isQuick, true)
  const cohort = other.disk.operations.begin()
  const check = () => [other.watchdog.check(), watchdog.check()]
  times(13, check)
  t.equal(watchdog.slowestMs, 12_000)
  cohort.count--
  await watchdog.close()
  check()
  t.same(lines, ['the disk is stalled: an operation does not end', 'the disk responds again'])
  watchdog.probe()
  await watchdog.close()
  t.equal(watchdog.isQuick, false, 'one quick probe does not outweigh the stall')
})

t.test('another thread sees an operation that blocks its own', async t => {
  const folder = t.testdir()
  const { watchdog, disk: own, other: { disk, counters } } = twoThreads(folder)
  own.freeBytes = async () => Infinity
  const file = await disk.open(join(folder, 'file'), 'write')
  file.writeNow([new Uint8Array(1)], 0)
  file.readNow(new Uint8Array(1), 0)
  await file.close()
  t.same([counters.at(metrics.diskBlockingOperations), counters.at(metrics.diskBlockedThreads)], [2, 0])
  times(4, () => [disk.operations.onBlocking(true), watchdog.check()])
  t.equal(watchdog.waitSeconds, 0, 'each check met another operation')
  times(3, () => watchdog.check())
  t.equal(watchdog.waitSeconds, 3)
})

t.test('reads that wait for an unfit disk fail once, and do not pile up', async t => {
  const waiting: Array<Parameters<FetchReader['read']>[4]> = []
  const hung: Pick<FetchReader, 'read'> = { read: (...parameters) => waiting.push(parameters[4]) }
  const reads = new StalledReads()
  const reader = reads.watch(hung as FetchReader)
  const errors: unknown[] = []
  const read = () => reader.read('', undefined as never, 1, true, error => errors.push(error?.message))
  times(abandonedMax, read)
  times(5, () => reads.check(false))
  t.same(errors, [], 'a fit broker waits')
  reads.check(true)
  read()
  let released = 0
  for (const done of waiting.splice(0)) done(undefined, { bytes: new Uint8Array(1), release: () => released++ })
  t.equal(released, abandonedMax)
  t.same(errors, times(abandonedMax + 1, () => 'the disk is stalled'))
  read()
  t.equal(waiting.length, 1, 'reads reach the disk again')
})

t.test('an actor counts as crashing from its third crash until it has run for a while', async t => {
  const watchdog = new CrashWatchdog()
  const counts = [1, 2, 3, 4].map(attempt => {
    watchdog.observe({ kind: 'actor-crashed', actor: 1 as ActorId, attempt, restartMs: 0, error: new Error('broken') })
    return watchdog.check()
  })
  t.same(counts, [0, 0, 1, 1])
  t.same(times(recoveryChecks, () => watchdog.check()).slice(-2), [1, 0])
})

t.test('a broker is full while it has next to no space, or a partition refuses writes', async t => {
  const { watchdog, disk, other } = twoThreads(t.testdir({ meta: {} }))
  const isFullWith = async (freeBytes: () => Promise<number>): Promise<boolean> => {
    disk.freeBytes = freeBytes
    times(3, () => watchdog.check())
    await new Promise(setImmediate)
    return watchdog.isFull
  }
  t.equal(await isFullWith(async () => 4096), true, 'although no write has failed')
  t.equal(await isFullWith(async () => 2 ** 30), false)
  t.equal(await isFullWith(() => Promise.reject(new Error('not supported'))), false)
  other.counters.set(metrics.refusingPartitions, 1)
  t.equal(watchdog.isFull, true)
})

t.test('a lack of space outlasts the leader that reported it, until there is room or it is forgotten', async t => {
  for (const [bytes, remembered] of [[1, 0], [2 ** 52, 2 ** 52]] as const) {
    const { watchdog, other } = twoThreads(t.testdir({ meta: {} }))
    other.counters.set(metrics.diskNeededBytes, bytes)
    watchdog.check()
    t.equal(watchdog.neededBytes, bytes)
    await until(() => watchdog.freeBytes > 0)
    other.counters.set(metrics.diskNeededBytes, 0)
    watchdog.check()
    t.equal(watchdog.neededBytes, remembered)
    times(15 * 60, () => watchdog.check())
    t.equal(watchdog.neededBytes, 0)
    await watchdog.close()
  }
})
