/**
 * Works out how many replicas a broker has files and memory for.
 *
 * Partitions may use about five sixths of the limit of open files, less a reserve and one for each connection. They may
 * use the memory that the process, its threads and its caches leave, and at least an eighth of it.
 */
import type { Capacity } from '../../actors/controller/capacities.ts'
import { formatBytes } from '../../base/text/units.ts'
import type { BrokerConfig } from '../../config/config.ts'
import type { Descriptors } from '../../storage/disk/descriptors.ts'
import { processBytes, threadBytes } from '../reactor/thread-budgets.ts'

/** The resident memory of a replica, and the heap limit that it needs; `npm run bench growth` measures the former. */
const replicaBytes = 100 * 1024
/** The descriptors of the process itself, and those of each thread: event loops, listeners, journals and links. */
const processFiles = 24
export const threadFiles = 12
/** More partitions than this gain little from sharing a thread, and would take long to spread or to restart. */
const packedReplicasMax = 500

export interface Resources {
  readonly config: Pick<BrokerConfig, 'dataDir' | 'performanceWriteCacheBytes' | 'performanceReadCacheBytes'>
  readonly threads: number
  readonly memoryBytes?: number
  /** The limit of one thread's heap. */
  readonly heapBytes: number
  readonly descriptors: Pick<Descriptors, 'max' | 'kept'>
  /** The number of clients that are connected now. */
  readonly connections: number
}

export function capacityOf (resources: Resources): Capacity {
  const [least] = [byHeap(resources), byMemory(resources), byFiles(resources)]
    .filter(capacity => capacity !== undefined).sort((a, b) => a.replicasMax - b.replicasMax)
  return { ...least!, replicasMax: Math.max(0, Math.floor(least!.replicasMax)) }
}

/** Returns how many plain partitions are packed on one thread. They leave at least half of its heap for growth. */
export const packedSizeMax = (heapBytes: number): number =>
  Math.min(packedReplicasMax, Math.floor(byHeap({ threads: 1, heapBytes }).replicasMax / 2))

function byFiles ({ config, threads, descriptors: { max, kept }, connections }: Resources): Capacity | undefined {
  if (config.dataDir === 'memory' || max === Infinity) return undefined
  // An eighth is for readers and spare descriptors. Further clients must still be able to connect.
  const others = kept + max / 8 + processFiles + threads * threadFiles + connections + max / 32
  return {
    replicasMax: max - others,
    limit: `its limit of ${max} open files and connections`,
    remedy: 'raise the limit (ulimit -n, LimitNOFILE)'
  }
}

function byMemory ({ config, threads, memoryBytes }: Resources): Capacity | undefined {
  if (memoryBytes === undefined) return undefined
  const caches = config.performanceWriteCacheBytes + config.performanceReadCacheBytes
  // A broker whose full caches would not fit has warned of that, and must still be able to hold some topics.
  const freeBytes = Math.max(memoryBytes / 8, memoryBytes - processBytes - threads * threadBytes - caches)
  return {
    replicasMax: freeBytes / replicaBytes,
    limit: `its memory of ${formatBytes(memoryBytes)}, at ${formatBytes(replicaBytes)} each,`,
    remedy: 'give it more memory'
  }
}

function byHeap ({ threads, heapBytes }: Pick<Resources, 'threads' | 'heapBytes'>): Capacity {
  return {
    replicasMax: threads * Math.max(heapBytes / 8, heapBytes - threadBytes) / replicaBytes,
    limit: `its heap memory of ${formatBytes(heapBytes)} per thread, at ${formatBytes(replicaBytes)} each,`,
    remedy: 'give it more threads or a larger heap (--max-old-space-size)'
  }
}
