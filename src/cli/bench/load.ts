/** The load that `ringmq bench` puts on brokers, and how threads and connections share it. */
import type { HostPort } from '../../base/address.ts'
import type { Compression } from '../../client/producer/producer-options.ts'

export type Work = 'produce' | 'consume' | 'latency' | 'jobs'

/** Plain data: it is sent to the threads. */
export interface Load {
  readonly work: Work
  readonly brokers: readonly HostPort[]
  readonly timeoutMs: number
  readonly topic: string
  readonly threads: number
  /** Of all threads together. */
  readonly connections: number
  /** Requests of one connection that are under way. */
  readonly inFlight: number
  readonly valueBytes: number
  /** Messages of a request. */
  readonly batch: number
  readonly acks: -1 | 0 | 1
  readonly compression: Compression
  /** Messages a second of all threads together; 0: as fast as the broker answers. */
  readonly rate: number
}

export interface ThreadLoad extends Load {
  readonly thread: number
  readonly counts: SharedArrayBuffer
}

/** The numbers of the connections that this thread has, of all there are. */
export const ownConnections = ({ connections, thread, threads }: ThreadLoad): number[] =>
  Array.from({ length: connections }, (_, index) => index).filter(index => index % threads === thread)

/** What belongs to one connection: an equal part, or one that it shares if there are more connections. */
export function shareOf<T> (all: readonly T[], connection: number, { connections }: Load): T[] {
  const own = all.filter((_, index) => index % connections === connection)
  return own.length > 0 ? own : [all[connection % all.length]!]
}
