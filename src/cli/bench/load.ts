/** The load that `ringmq bench` puts on brokers, and how threads and connections share it. */
import type { HostPort } from '../../base/address.ts'
import type { Compression } from '../../client/producer/producer-options.ts'
import type { TargetFlags } from '../command-line.ts'
import type { Credentials } from '../profiles/profile.ts'

export type Work = 'produce' | 'consume' | 'latency' | 'jobs'

/** The brokers that the benchmark sends its load to, and the credentials for them. */
export interface LoadTarget extends TargetFlags {
  readonly brokers: readonly HostPort[]
  readonly credentials: Credentials
}

/** The parameters of a load. They are plain data, because they are sent to the threads. */
export interface Load extends LoadTarget {
  /** `saturate` is the produce workload of `bench scaling`. */
  readonly work: Work | 'saturate'
  readonly timeoutMs: number
  readonly topic: string
  readonly threads: number
  /** The total number of connections of all threads. */
  readonly connections: number
  /** The number of requests in flight on each connection. */
  readonly inFlight: number
  readonly valueBytes: number
  /** The number of messages per request. */
  readonly batch: number
  readonly acks: -1 | 0 | 1
  readonly compression: Compression
  /** Whether the topic is compacted, so that the messages need keys. */
  readonly isCompacted: boolean
  /** The total messages per second of all threads; 0 means as fast as the broker responds. */
  readonly rate: number
}

export interface ThreadLoad extends Load {
  readonly thread: number
  readonly counts: SharedArrayBuffer
}

/** Returns the indexes of this thread's connections among those of all threads. */
export const ownConnections = ({ connections, thread, threads }: ThreadLoad): number[] =>
  Array.from({ length: connections }, (_, index) => index).filter(index => index % threads === thread)

/** Returns the items that one connection handles, split evenly. With too few items, connections share them. */
export function shareOf<T> (all: readonly T[], connection: number, { connections }: Load): T[] {
  const own = all.filter((_, index) => index % connections === connection)
  return own.length > 0 ? own : [all[connection % all.length]!]
}
