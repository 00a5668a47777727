/**
 * Runs one round of `ringmq bench` against one broker or cluster.
 *
 * ```
 *  create topic -> [ fill ] -> start threads -> warm up -> |<-- measure -->| -> stop threads -> delete topic
 *                                                      messages, latencies, broker CPU
 * ```
 */
import { setTimeout } from 'node:timers/promises'
import { entryUrl } from '../../base/package-files.ts'
import { threadFlags } from '../../base/node-flags.ts'
import type { HostPort } from '../../base/address.ts'
import { systemClock } from '../../base/clock.ts'
import { cryptoRandom, uuidHex } from '../../base/prng.ts'
import { BrokerError } from '../../client/errors/broker-error.ts'
import { describeCluster } from '../../protocol/apis/describe-cluster.ts'
import { Offload } from '../../runtime/threads/offload.ts'
import { CliError, exitCode } from '../failure.ts'
import { printNote } from '../terminal/output.ts'
import { commandLine } from '../command-line.ts'
import { Beanstalk } from './beanstalk.ts'
import { createBenchTopic } from './bench-topic.ts'
import { brokersCpu } from './broker-cpu.ts'
import { type BrokerFacts, brokerFacts, unknownBroker } from './broker-facts.ts'
import { Counted, sharedCounts, stopThreads } from './counts.ts'
import type { Load, LoadTarget, ThreadLoad } from './load.ts'
import { openCluster } from './open-cluster.ts'
import type { ConnectionFailure } from './load-thread.ts'
import type { BenchOptions } from './options.ts'

export interface Measured {
  readonly messagesPerSecond: number
  readonly bytesPerSecond: number
  /** The latency percentiles in milliseconds. */
  readonly p50Ms: number
  readonly p99Ms: number
  readonly p999Ms: number
  /** The number of cores that the brokers kept busy, or null if that is unknown. */
  readonly cores: number | null
  readonly messagesPerCore: number | null
}

export interface Round extends BrokerFacts {
  readonly measured: Measured
  readonly measuredMs: number
}

export interface RoundOptions extends BenchOptions {
  /** The round ends early after about this many messages, of which the warm-up gets at most half. */
  readonly messagesMax?: number
  /** The consume workload first writes at most about this many messages. */
  readonly filledMax?: number
  /** Skips deleting the topic after the round, for a temporary broker whose data is deleted anyway. */
  readonly keepsTopic?: boolean
  /** Is notified when the measurement starts, after the warm-up, and when it ends. It learns the RingMQ brokers. */
  readonly observer?: { start(brokers: readonly HostPort[]): void, end(): void }
}

/** Called periodically with the progress from 0 to 1 and the current rate. */
export type OnProgress = (share: number, messagesPerSecond: number) => void

/** How often the counters are read. A longer interval would let a run exceed `messagesMax` by gigabytes. */
const checkIntervalMs = 20
/** The number of messages that are written before the consume workload starts. */
const filledMessages = 1_000_000
const filledBytesMax = 2 ** 28
/** The longest time spent writing messages for the consume workload. With small batches it could take minutes. */
const fillMsMax = 5000

export async function measure (
  target: LoadTarget,
  options: RoundOptions,
  onProgress: OnProgress,
  signal: AbortSignal
): Promise<Round> {
  const load: Load = { ...options.load, ...target, topic: `ringmq-bench-${uuidHex(cryptoRandom).slice(0, 8)}` }
  if (load.work === 'jobs') {
    return { ...unknownBroker, ...await run(load, load.brokers, [], options, onProgress, signal) }
  }
  const cluster = openCluster(load)
  try {
    // Connect first, so that an unreachable broker does not also cause a failed attempt to delete the topic.
    await cluster.any()
    try {
      await createBenchTopic(cluster, load.topic, options)
      await cluster.topic(load.topic)
      if (load.work === 'consume') await fill(load, options, signal)
      const { brokers } = await (await cluster.any()).request(describeCluster, 0, {})
      const facts = await brokerFacts(cluster, load, brokers)
      const watched = facts.brokerThreads === null ? [] : brokers
      return { ...facts, ...await run(load, brokers, watched, options, onProgress, signal) }
    } finally {
      if (options.keepsTopic !== true) {
        await cluster.deleteTopic(load.topic).catch((error: unknown) => warnTopicLeft(load, error))
      }
    }
  } finally {
    cluster.close()
  }
}

/** Checks that the brokers are reachable. A failure here gives a clearer error than one in a load thread. */
export async function reach (target: LoadTarget, { load: { work, timeoutMs } }: BenchOptions): Promise<void> {
  if (work === 'jobs') {
    const queue = new Beanstalk(target, timeoutMs)
    await queue.request('use default', 'USING').finally(() => queue.close())
  } else {
    const cluster = openCluster({ ...target, timeoutMs })
    // Connecting does not prove that the port belongs to a broker, so send a request too.
    await cluster.any().then(async connection => await connection.request(describeCluster, 0, {})).finally(() =>
      cluster.close()
    )
  }
}

function warnTopicLeft ({ topic, targetFlags }: Load, error: unknown): void {
  if (error instanceof BrokerError && error.code === 'UNKNOWN_TOPIC_OR_PARTITION') return
  const command = commandLine(`topic delete ${topic}`, { targetFlags })
  printNote(
    `ringmq: topic ${topic} may be left behind (${
      error instanceof Error ? error.message : String(error)
    }); delete it with: ${command}`
  )
}

async function fill (load: Load, { filledMax = Infinity }: RoundOptions, signal: AbortSignal): Promise<void> {
  const messages = Math.min(filledMessages, filledMax, Math.ceil(filledBytesMax / load.valueBytes))
  await withThreads({ ...load, work: 'produce', rate: 0 }, signal, async (counts, signal) => {
    await firstMessage(counts, signal)
    for (
      let passedMs = 0;
      passedMs < fillMsMax && Counted.now(counts).messages < messages;
      passedMs += checkIntervalMs
    ) {
      await setTimeout(checkIntervalMs, undefined, { signal })
    }
  })
}

async function firstMessage (counts: SharedArrayBuffer, signal: AbortSignal): Promise<void> {
  while (Counted.now(counts).messages === 0) await setTimeout(checkIntervalMs, undefined, { signal })
}

async function run (
  load: Load,
  brokers: readonly HostPort[],
  watched: readonly HostPort[],
  { warmUpMs, durationMs, messagesMax = Infinity, observer }: RoundOptions,
  onProgress: OnProgress,
  signal: AbortSignal
): Promise<Omit<Round, keyof BrokerFacts>> {
  const cpu = await brokersCpu(brokers, load.credentials)
  return await withThreads(load, signal, async (counts, signal) => {
    /** Lets the load run for `spanMs`, or until it has sent `messagesEnd` messages in all. */
    const pass = async (offsetMs: number, spanMs: number, messagesEnd: number): Promise<[Counted, ms: number]> => {
      const [before, startedMs] = [Counted.now(counts), systemClock.monotonicMs()]
      for (;;) {
        await setTimeout(checkIntervalMs, undefined, { signal })
        const [counted, passedMs] = [Counted.now(counts).since(before), systemClock.monotonicMs() - startedMs]
        onProgress(Math.min(1, (offsetMs + passedMs) / (warmUpMs + durationMs)), counted.messages / passedMs * 1000)
        if (passedMs >= spanMs || before.messages + counted.messages >= messagesEnd) return [counted, passedMs]
      }
    }
    // At a slow rate, the first request may be due only long after the run should have ended.
    if (load.rate === 0 || 1000 * load.batch / load.rate <= durationMs) await firstMessage(counts, signal)
    await pass(0, warmUpMs, messagesMax / 2)
    const cpuBefore = await cpu?.()
    observer?.start(watched)
    const [counted, measuredMs] = await pass(warmUpMs, durationMs, messagesMax).finally(() => observer?.end())
    const seconds = measuredMs / 1000
    const cpuSeconds = cpu === undefined ? NaN : await cpu() - cpuBefore!
    const cores = Number.isNaN(cpuSeconds) ? null : cpuSeconds / seconds
    const messagesPerSecond = counted.messages / seconds
    const measured = {
      messagesPerSecond,
      bytesPerSecond: counted.bytes / seconds,
      p50Ms: counted.latency(0.5),
      p99Ms: counted.latency(0.99),
      p999Ms: counted.latency(0.999),
      cores,
      messagesPerCore: cores === null || cores === 0 ? null : messagesPerSecond / cores
    }
    return { measured, measuredMs }
  })
}

function failureOf ({ address, code }: ConnectionFailure, timeoutMs: number): CliError {
  return code === 'TIMEOUT'
    ? new CliError(
      `the broker at ${address} did not respond within ${timeoutMs} ms during the run; ` +
        'try less load, or use a longer --timeout',
      exitCode.timedOut
    )
    : new CliError(
      `the connection to the broker at ${address} failed during the run (${code}); ` +
        'if the broker still runs, its log says why',
      exitCode.unreachable
    )
}

/** Runs a load on its own threads until `watch` settles. The first failure of any thread ends all of them. */
async function withThreads<T> (
  load: Load,
  signal: AbortSignal,
  watch: (counts: SharedArrayBuffer, signal: AbortSignal) => Promise<T>
): Promise<T> {
  const { threads, timeoutMs } = load
  const counts = sharedCounts(threads)
  const offload = new Offload({ threadsMax: threads, queueMax: threads, flags: threadFlags() })
  const ended = new AbortController()
  const loads = Promise.all(Array.from({ length: threads }, async (_, thread) => {
    const url = entryUrl('cli/bench/load-thread')
    const failure = await offload.run(url, 'runLoad', { ...load, thread, counts } satisfies ThreadLoad) as
      ConnectionFailure |
      undefined
    if (failure !== undefined) throw failureOf(failure, timeoutMs)
  }))
  try {
    // The threads end only when they are told to stop, or when they fail.
    return await Promise.race([
      watch(counts, AbortSignal.any([signal, ended.signal])),
      loads.then(() => {
        throw new Error('the load ended unexpectedly')
      })
    ])
  } finally {
    ended.abort()
    stopThreads(counts)
    // Wait for the requests in flight, so that no work is left half done.
    await Promise.race([loads.catch(() => {}), setTimeout(timeoutMs, undefined, { ref: false })])
    await offload.close()
  }
}
