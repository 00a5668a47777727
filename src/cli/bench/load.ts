/** What a thread of `ringmq bench` runs: its share of a load, until it is told to stop. Loaded by the thread itself. */
import type { HostPort } from '../../base/address.ts'
import { ConnectionError } from '../../client/errors/connection-error.ts'
import type { Compression } from '../../client/producer/producer-options.ts'
import { ThreadCounts } from './counts.ts'

export const works = ['produce', 'consume', 'latency', 'jobs'] as const
export type Work = typeof works[number]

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

export type RunLoad = (load: ThreadLoad, counts: ThreadCounts) => Promise<void>

/** A connection that failed. Plain data: an error loses its class between threads. */
export interface Cut {
  readonly address: string
  readonly code: string
}

/** @returns undefined when it was told to stop */
export async function runLoad (load: ThreadLoad): Promise<Cut | undefined> {
  try {
    await runWork(load)
    return undefined
  } catch (error) {
    if (error instanceof ConnectionError) return { address: error.address, code: error.code }
    throw error
  }
}

async function runWork (load: ThreadLoad): Promise<void> {
  const counts = new ThreadCounts(load.counts, load.thread)
  switch (load.work) {
    case 'produce':
      return await (await import('./produce-load.ts')).produce(load, counts)
    case 'consume':
      return await (await import('./consume-load.ts')).consume(load, counts)
    case 'latency':
      return await (await import('./latency-load.ts')).measureLatency(load, counts)
    case 'jobs':
      return await (await import('./jobs-load.ts')).doJobs(load, counts)
  }
}

/** The numbers of the connections that this thread has, of all there are. */
export const ownConnections = ({ connections, thread, threads }: ThreadLoad): number[] =>
  Array.from({ length: connections }, (_, index) => index).filter(index => index % threads === thread)

/** What belongs to one connection: an equal part, or one that it shares if there are more connections. */
export function shareOf<T> (all: readonly T[], connection: number, { connections }: Load): T[] {
  const own = all.filter((_, index) => index % connections === connection)
  return own.length > 0 ? own : [all[connection % all.length]!]
}
