/** Parses and validates the flags of `ringmq bench` before anything is sent. */
import type { ClientFlags } from '../client-session.ts'
import { parseAcks, parseCompression } from '../messages/produce-arguments.ts'
import { parseSpan, reject } from '../terminal/times.ts'
import { type HostPort, parseAddress } from '../../base/address.ts'
import { parseSize } from '../../base/text/units.ts'
import type { Load, LoadTarget, Work } from './load.ts'

export interface BenchFlags extends ClientFlags {
  readonly duration?: string
  readonly warmUp?: string
  readonly clientThreads?: string
  readonly connections?: string
  readonly inFlight?: string
  readonly size?: string
  readonly batch?: string
  readonly compacted?: boolean
  readonly flush?: string
  readonly rate?: string
  readonly rounds?: string
  readonly compare?: string
  readonly compareProfile?: string
  readonly jobsPort?: string
}

export interface BenchOptions {
  /** The parameters of the load, except for the brokers and the topic, which each round fills in. */
  readonly load: Omit<Load, keyof LoadTarget | 'topic'>
  readonly durationMs: number
  readonly warmUpMs: number
  readonly rounds: number
  readonly partitions: number
  readonly replicas: number
  /** Whether the topic syncs before it acknowledges. If it is undefined, the broker's default applies. */
  readonly flush: string | undefined
  readonly jobsPort: number
  /** The brokers to compare with, if any. */
  readonly compare: readonly HostPort[] | undefined
}

const durationMsMax = 24 * 3_600_000
/** The most bytes in a batch if --batch is not given, so that large messages are sent in smaller batches. */
const defaultBatchBytes = 500_000
const batchBytesMax = 2 ** 26
/** A message of the latency workload contains a time as a double. */
const latencyBytesMin = 8

export function wholeNumber (
  flag: string,
  text: string | undefined,
  fallback: number,
  min: number,
  max: number
): number {
  const value = text === undefined ? fallback : /^\d{1,12}$/.test(text) ? Number(text) : NaN
  return value >= min && value <= max ? value : reject(flag, text!, `a whole number from ${min} to ${max}`)
}

export function benchOptions (work: Work, flags: BenchFlags, timeoutMs: number): BenchOptions {
  const warmUpMs = parseSpan('--warm-up', flags.warmUp ?? '2s')
  if (warmUpMs > durationMsMax) reject('--warm-up', flags.warmUp!, 'a duration of at most 24h')
  const durationMs = parseSpan('--duration', flags.duration ?? '10s')
  if (durationMs < 1000 || durationMs > durationMsMax) {
    reject('--duration', flags.duration!, 'a duration from 1s to 24h')
  }
  const valueBytes = parseSize(flags.size ?? 100) ?? NaN
  const bytesMin = work === 'latency' ? latencyBytesMin : 1
  if (!(valueBytes >= bytesMin && valueBytes <= batchBytesMax)) {
    reject('--size', flags.size!, `a size from ${bytesMin} bytes to 64MiB`)
  }
  if (flags.compareProfile !== undefined && flags.compare === undefined) {
    reject('--compare-profile', flags.compareProfile, 'a profile only together with --compare')
  }
  const { flush } = flags
  if (flush !== undefined && flush !== 'os' && flush !== 'always') reject('--flush', flush, 'os or always')
  const threads = wholeNumber('--client-threads', flags.clientThreads, 1, 1, 64)
  const partitions = wholeNumber('--partitions', flags.partitions, 4, 1, 10_000)
  const rate = wholeNumber('--rate', flags.rate, work === 'latency' ? 1000 : 0, 0, 1e9)
  const defaultBatch = Math.max(
    1,
    Math.min(100, Math.floor(defaultBatchBytes / valueBytes), rate === 0 ? Infinity : Math.floor(rate / 100))
  )
  const batch = wholeNumber(
    '--batch',
    flags.batch,
    work === 'produce' || work === 'consume' ? defaultBatch : 1,
    1,
    100_000
  )
  if (batch * valueBytes > batchBytesMax) {
    reject(
      '--batch',
      flags.batch!,
      `at most ${Math.floor(batchBytesMax / valueBytes)} messages of this --size, which are 64MiB`
    )
  }
  return {
    load: {
      work,
      timeoutMs,
      threads,
      // In the latency workload, each partition has a producer and a consumer.
      connections: Math.max(
        threads,
        wholeNumber('--connections', flags.connections, work === 'latency' ? partitions : threads, 1, 10_000)
      ),
      inFlight: wholeNumber('--in-flight', flags.inFlight, 5, 1, 100),
      valueBytes,
      batch,
      acks: parseAcks(flags.acks ?? 'all'),
      compression: parseCompression(flags.compression ?? 'none'),
      isCompacted: flags.compacted === true,
      rate
    },
    durationMs,
    warmUpMs,
    rounds: wholeNumber('--rounds', flags.rounds, flags.compare === undefined ? 1 : 3, 1, 100),
    partitions,
    replicas: wholeNumber('--replicas', flags.replicas, 1, 1, 1000),
    flush,
    jobsPort: wholeNumber('--jobs-port', flags.jobsPort, 11_300, 1, 65_535),
    compare: flags.compare?.split(',').map(text =>
      parseAddress(text) ?? reject('--compare', flags.compare!, 'HOST:PORT')
    )
  }
}
