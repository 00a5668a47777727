/** Turns the flags of `bench scaling` into a list of measurements, and validates them before any broker starts. */
import { accessSync, constants, statfsSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, resolve } from 'node:path'
import { formatBytes, parseSize } from '../../../base/text/units.ts'
import { usageError } from '../../failure.ts'
import { reject } from '../../terminal/times.ts'
import { type BenchFlags, benchOptions, wholeNumber } from '../options.ts'
import { batchOf } from '../sample-batch.ts'
import type { RoundOptions } from '../round.ts'
import { blockBytesOf } from '../../../storage/disk/systems.ts'

export interface ScalingFlags extends BenchFlags {
  readonly threads?: string
  readonly threadAddresses?: boolean
  readonly dir?: string
  readonly diskSpace?: string
  readonly svg?: string
}

/** One measurement of the series: how many threads the broker has, and which load it gets. */
export interface Step extends RoundOptions {
  readonly brokerThreads: number
}

export interface Plan {
  /** The cores that this process may use. */
  readonly cores: number
  readonly flush: string
  readonly threadAddresses: boolean
  readonly dir: string
  readonly isDirInMemory: boolean
  readonly diskBytesMax: number
  /** The measurements, by ascending thread count. They differ only in threads, partitions and connections. */
  readonly steps: readonly Step[]
}

const brokerThreadsMax = 256
const clientThreadsMax = 64
export const defaultWarmUpMs = 3000
const partitionsPerThread = 2
const connectionsPerThread = 32
/** The request timeout is long, because a saturated disk can delay a response for many seconds. */
const timeoutMs = 30_000
/** TMPFS_MAGIC in statfs(2). */
const tmpfsType = 0x01021994

export function planScaling (flags: ScalingFlags, cores: number): Plan {
  const { flush = 'os', threadAddresses = false, diskSpace = '16GiB' } = flags
  const dir = resolve(flags.dir ?? tmpdir())
  if (!isWritableFolder(dir)) reject('--dir', dir, 'an existing folder that you can write to')
  if (flags.svg !== undefined && (!isWritableFolder(dirname(flags.svg)) || isWritableFolder(resolve(flags.svg)))) {
    reject('--svg', flags.svg, 'a file in an existing folder that you can write to')
  }
  if (flags.svg?.match(/\.(png|jpe?g|pdf)$/i)) reject('--svg', flags.svg, 'the name of an SVG file, such as chart.svg')
  const diskBytesMax = Math.min(
    parseSize(diskSpace) ?? reject('--disk-space', diskSpace, 'a size such as 4GiB'),
    usableBytes(dir)
  )
  const counts = flags.threads === undefined ? doublings(Math.min(cores, brokerThreadsMax)) : threadsOf(flags.threads)
  const steps = [...new Set(counts)].sort((a, b) => a - b).map(threads => stepOf(threads, flags, cores))
  const { load } = steps.at(-1)!
  const batchBytes = batchOf(load).length
  const inFlightBytes = load.connections * load.inFlight * batchBytes
  // The warm-up, the measurement and the final writes each need disk space for one full set of requests in flight.
  if (3 * inFlightBytes > diskBytesMax) {
    throw usageError(
      `this load needs at least ${formatBytes(3 * inFlightBytes)} in ${dir}, but may use ${
        formatBytes(diskBytesMax)
      }; ` +
        (diskBytesMax < usableBytes(dir) ? 'raise --disk-space' : 'choose a --dir with twice that much free space')
    )
  }
  const messagesMax = Math.floor((diskBytesMax - inFlightBytes) / batchBytes) * load.batch
  return {
    cores,
    flush,
    threadAddresses,
    dir,
    isDirInMemory: statfsSync(dir).type === tmpfsType,
    diskBytesMax,
    steps: steps.map(step => ({ ...step, messagesMax }))
  }
}

/** Shortens a run if free disk space has shrunk since planning. Kafka, for example, keeps deleted data for a minute. */
export const fitToDisk = (step: Step, { dir, diskBytesMax }: Plan): Step => ({
  ...step,
  messagesMax: step.messagesMax! * Math.min(1, usableBytes(dir) / diskBytesMax)
})

function usableBytes (dir: string): number {
  const stats = statfsSync(dir)
  return stats.bavail * blockBytesOf(stats) / 2
}

const doublings = (last: number): number[] => [
  ...Array.from({ length: Math.ceil(Math.log2(last)) }, (_, power) => 2 ** power),
  last
]

function threadsOf (list: string): number[] {
  const counts = list.split(',').map(text => /^\d+$/.test(text.trim()) ? Number(text) : NaN)
  return counts.every(count => count >= 1 && count <= brokerThreadsMax)
    ? counts
    : reject('--threads', list, `a list of whole numbers from 1 to ${brokerThreadsMax}, such as 1,2,6`)
}

function stepOf (brokerThreads: number, flags: ScalingFlags, cores: number): Step {
  const options = benchOptions('produce', {
    duration: '5s',
    warmUp: `${defaultWarmUpMs}ms`,
    rounds: '1',
    batch: '1',
    partitions: String(partitionsPerThread * brokerThreads),
    connections: String(connectionsPerThread * brokerThreads),
    ...flags,
    clientThreads: '1'
  }, timeoutMs)
  const connections = Math.max(options.load.connections, options.partitions)
  // The client uses the cores that the broker leaves free, but at least half as many cores as the broker uses.
  const spare = Math.max(cores - brokerThreads, Math.ceil(Math.min(brokerThreads, cores) / 2))
  const fallback = Math.min(2 * brokerThreads, spare, clientThreadsMax)
  const threads = Math.min(
    connections,
    wholeNumber('--client-threads', flags.clientThreads, fallback, 1, clientThreadsMax)
  )
  return { ...options, brokerThreads, load: { ...options.load, work: 'saturate', threads, connections } }
}

function isWritableFolder (path: string): boolean {
  try {
    accessSync(path, constants.W_OK)
    return statSync(path).isDirectory()
  } catch {
    return false
  }
}
