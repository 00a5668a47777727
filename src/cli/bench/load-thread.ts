/** The entry point of a `ringmq bench` thread, which runs its share of the load until it is told to stop. */
import { ConnectionError } from '../../client/errors/connection-error.ts'
import { ThreadCounts } from './counts.ts'
import type { ThreadLoad } from './load.ts'

/** Describes a failed connection as plain data, because an error loses its class between threads. */
export interface ConnectionFailure {
  readonly address: string
  readonly code: string
}

/** @returns the connection failure, or undefined if the thread was told to stop */
export async function runLoad (load: ThreadLoad): Promise<ConnectionFailure | undefined> {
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
    case 'saturate':
      return await (await import('./saturate-load.ts')).saturate(load, counts)
    case 'consume':
      return await (await import('./consume-load.ts')).consume(load, counts)
    case 'latency':
      return await (await import('./latency-load.ts')).measureLatency(load, counts)
    case 'jobs':
      return await (await import('./jobs-load.ts')).doJobs(load, counts)
  }
}
