/**
 * Fits the broker's threads, caches, requests and heaps to the cores and memory of its machine or container. Settings
 * that were given are never changed. docs/operations/sizing.md states the rules for operators.
 */
import { totalmem } from 'node:os'
import { type BrokerConfig, brokerConfig, type SettingName, settings } from '../../config/config.ts'
import { formatBytes } from '../../base/text/units.ts'
import { usableCores } from '../../runtime/linux/cpu-quotas.ts'
import { isSoftMemoryLimit, memoryLimit } from '../../runtime/linux/memory-limits.ts'
import { threadsMax } from '../../runtime/actors/placement.ts'
import { isPacking } from './first-threads.ts'
import { processBytes, threadBytes, usualHeapBytes, usualRequestBytes } from '../reactor/thread-budgets.ts'

const mib = 2 ** 20
/** The default thread count assumes this much memory per thread, and the same again for the rest of the process. */
const allowanceBytes = 128 * mib
/** The smallest cache sizes per thread at which one thread can carry the broker's whole load without slowing down. */
const threadWriteCacheBytes = 4 * mib
const threadReadCacheBytes = 16 * mib
const cleanerBytesMin = 32 * mib
/** A request of this size can hold the largest job, or a message or flow of 24 MiB. */
const requestBytesMin = 25 * mib
/** Nearly all objects die within milliseconds, so V8's default young generation of 48 MiB would waste memory. */
const maxYoungGenerationSizeMb = 12

/** The most compaction rounds that run at a time, on all threads together. */
export const cleanerRoundsMax = 2

export interface Machine {
  /** The cores that the process may use, within its affinity and CPU quota. */
  readonly cores: number
  /** The memory limit, or the machine's memory if there is none. */
  readonly memoryBytes: number
  readonly limit: 'none' | 'soft' | 'hard'
}

export interface Sizing {
  /** The configuration, with the settings that the user has left out adapted to this machine. */
  readonly config: BrokerConfig
  readonly defaults: BrokerConfig
  readonly threads: number
  readonly memoryBytes: number
  /** Returns the reserve. Unlike the other defaults, it follows a limit that changes, and the threads that start. */
  readonly reserveOf: (memoryBytes: number, startedThreads: number) => number
  readonly resourceLimits: { readonly maxOldGenerationSizeMb: number, readonly maxYoungGenerationSizeMb: number }
  /** Says how the number of threads was chosen. */
  readonly explanation: string
  /** Set if the broker may not fit into its memory, or its reserve looks like a mistake. */
  readonly warning: string | undefined
}

/**
 * @param limitBytes the process's memory limit; if there is none, Node reports 0 or a number near 2^63 or 2^64
 * @param givenBytes the setting `memory_limit`, which counts as a hard limit unless it is -1
 */
export function thisMachine (limitBytes = memoryLimit(), givenBytes = -1): Machine {
  const cores = usableCores()
  // `totalmem` returns 0 if the system hides the machine's memory size. Treat that as unlimited.
  const totalBytes = totalmem() || Number.MAX_SAFE_INTEGER
  if (givenBytes > 0 && givenBytes <= Math.min(limitBytes || Infinity, totalBytes)) {
    return { cores, memoryBytes: givenBytes, limit: 'hard' }
  }
  if (limitBytes === 0 || limitBytes > totalBytes) return { cores, memoryBytes: totalBytes, limit: 'none' }
  return { cores, memoryBytes: limitBytes, limit: isSoftMemoryLimit(limitBytes) ? 'soft' : 'hard' }
}

export function sizeBroker (wanted: BrokerConfig, isGiven: (name: SettingName) => boolean, machine: Machine): Sizing {
  const { memoryBytes, limit } = machine
  const [threads, reason] = chooseThreads(wanted, machine)
  const usual = brokerConfig()
  const fitted = { ...fitCaches(usual, threads, memoryBytes), maxRequestBytes: fitRequests(wanted, memoryBytes) }
  const config = {
    ...wanted,
    ...Object.fromEntries(Object.entries(fitted).filter(([name]) => !isGiven(name as SettingName)))
  }
  // The memory limit is not divided among the threads, because one, such as the job queue's, may hold most state.
  // A soft limit lowers only the default threads and caches.
  const heapBytes = limit === 'hard' ? Math.min(usualHeapBytes, memoryBytes) : usualHeapBytes
  return {
    config,
    defaults: { ...usual, ...fitted },
    threads,
    memoryBytes,
    reserveOf: (...of) => isGiven('memoryReserveBytes') ? config.memoryReserveBytes : fitReserve(usual, ...of),
    resourceLimits: { maxOldGenerationSizeMb: Math.floor(heapBytes / mib), maxYoungGenerationSizeMb },
    explanation: `using ${isPacking({ config, threads }) ? 'up to ' : ''}${counted(threads, 'thread')}, ${reason}`,
    warning: shortage(config, threads, isGiven, machine) ?? oddReserve(config, machine)
  }
}

function chooseThreads ({ dataDir, threads }: BrokerConfig, machine: Machine): [threads: number, reason: string] {
  if (dataDir === 'memory') return [1, 'because the data is in memory']
  const [cores, memory] = [counted(machine.cores, 'core'), memoryText(machine)]
  if (threads > 0) return [threads, `as configured, with ${cores} and ${memory}`]
  const fitting = Math.max(1, Math.floor(machine.memoryBytes / allowanceBytes) - 1)
  if (fitting < Math.min(machine.cores, threadsMax)) return [fitting, `because no more fit into ${memory} (${cores})`]
  if (machine.cores > threadsMax) return [threadsMax, `which is the maximum, with ${cores} and ${memory}`]
  return [machine.cores, `one for each core, with ${memory}`]
}

function fitCaches (usual: BrokerConfig, threads: number, memoryBytes: number): Partial<BrokerConfig> {
  const part = (divisor: number): number => partOf(memoryBytes, divisor)
  const writeBytes = Math.max(usual.performanceWriteCacheBytes, threads * threadWriteCacheBytes)
  const readBytes = Math.max(usual.performanceReadCacheBytes, threads * threadReadCacheBytes)
  return {
    performanceWriteCacheBytes: Math.min(writeBytes, part(16)),
    performanceReadCacheBytes: Math.min(readBytes, part(8)),
    memoryReserveBytes: fitReserve(usual, memoryBytes, 1),
    logCleanerMemoryBytes: Math.min(usual.logCleanerMemoryBytes, Math.max(cleanerBytesMin, part(8)))
  }
}

/**
 * Garbage and the least room for requests add some 70 MiB to a full broker with two threads under load, whatever its
 * limit. Each further thread loads code and makes garbage of its own.
 */
function fitReserve (usual: BrokerConfig, memoryBytes: number, startedThreads: number): number {
  const leastBytes = Math.min(96 * mib, 3 * partOf(memoryBytes, 16)) + 32 * mib * Math.max(0, startedThreads - 2)
  return Math.min(usual.memoryReserveBytes, Math.max(partOf(memoryBytes, 8), leastBytes))
}

/** With its copies and garbage, a request takes five to nine times its size, and each thread may receive one. */
function fitRequests ({ messageMaxBytes }: BrokerConfig, memoryBytes: number): number {
  const fitting = Math.floor((memoryBytes - 2 * allowanceBytes) / 16 / mib) * mib
  return Math.min(usualRequestBytes, Math.max(fitting, requestBytesMin, messageMaxBytes + mib))
}

function oddReserve ({ memoryReserveBytes: bytes }: BrokerConfig, machine: Machine): string | undefined {
  if (bytes > 0 && bytes < mib) return `memory_reserve is only ${bytes} bytes; write it with a unit, such as 256MiB`
  // The reserve is not taken from a soft limit.
  if (machine.limit === 'soft' || bytes <= machine.memoryBytes / 2) return undefined
  return `memory_reserve is ${formatBytes(bytes)}, but the broker has ${memoryText(machine)}, ` +
    'and keeps at most half of that free'
}

function shortage (
  config: BrokerConfig,
  threads: number,
  isGiven: (name: SettingName) => boolean,
  machine: Machine
): string | undefined {
  const needs: Array<[SettingName, number]> = [
    ['threads', threads * threadBytes],
    ['performanceWriteCacheBytes', config.performanceWriteCacheBytes],
    ['performanceReadCacheBytes', config.performanceReadCacheBytes],
    ['logCleanerMemoryBytes', Math.min(threads, cleanerRoundsMax) * config.logCleanerMemoryBytes]
  ]
  const neededBytes = needs.reduce((sum, [, bytes]) => sum + bytes, processBytes)
  if (neededBytes <= machine.memoryBytes) return undefined
  const keys = needs.filter(([name]) => name === 'threads' ? threads > 1 : isGiven(name))
    .sort(([, a], [, b]) => b - a)
    .map(([name]) => settings[name].key)
  return `with ${counted(threads, 'thread')} and full caches the broker needs about ${formatBytes(neededBytes)}, ` +
    `but has ${memoryText(machine)}, so the system may kill it; give it more memory` +
    (keys.length === 0 ? '' : `, or lower ${keys.join(' or ')}`)
}

const partOf = (bytes: number, divisor: number): number => Math.ceil(bytes / divisor / mib) * mib

const memoryText = ({ memoryBytes, limit }: Machine): string =>
  limit === 'none' ? `${formatBytes(memoryBytes)} of memory` : `a memory limit of ${formatBytes(memoryBytes)}`

const counted = (count: number, noun: string): string => `${count} ${noun}${count === 1 ? '' : 's'}`
