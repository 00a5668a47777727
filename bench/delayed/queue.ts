/**
 * A server that delays messages, as the cases see it. Messages are known by their marks: whole numbers that stand in
 * their values.
 */
import type { Server } from '../../test/support/process-stats.ts'

export const serverNames = ['ringmq', 'beanstalkd', 'bullmq'] as const
export type ServerName = typeof serverNames[number]

/** How a server names a message that it has stored. */
export type MessageId = number | string

export interface QueueOptions {
  readonly valueBytes: number
  /** Of RingMQ's topic. */
  readonly partitions: number
}

export interface DelayedQueue {
  readonly name: ServerName
  readonly server: Server
  /** Where it also has topics without delays. */
  readonly port?: number
  /** Messages of one {@link put}, and how many of those may be under way. */
  readonly putMessages: number
  readonly putsMax: number
  /**
   * Stores the messages `first` to `first + count - 1`. `dues` has the time at which each is due, in milliseconds since
   * 1970; a server that cannot be told the exact time sets it to what it was told.
   * @returns their ids, once they are stored
   */
  put(first: number, count: number, dues: Float64Array): Promise<readonly MessageId[]>
  /** Takes messages as soon as they are delivered, until the queue is stopped. */
  consume(arrived: (mark: number) => void): Promise<void>
  /** @returns how many of them wait for their time */
  query(ids: readonly MessageId[]): Promise<number>
  /** @returns how many of them are cancelled now */
  cancel(ids: readonly MessageId[]): Promise<number>
  /** How many messages wait for their time. */
  pending(): Promise<number>
  /** Ends the server and starts it again on what it has stored. Nobody consumes. */
  restart(signal: NodeJS.Signals): Promise<void>
  stop(): Promise<void>
}

/** Runs `count` jobs, at most `most` at a time. */
export async function pipelined (count: number, most: number, run: (index: number) => Promise<void>): Promise<void> {
  let next = 0
  await Promise.all(Array.from({ length: Math.min(count, most) }, async () => {
    while (next < count) await run(next++)
  }))
}
