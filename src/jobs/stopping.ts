/** Helpers that queues and tasks share for stopping. */
import { AsyncLocalStorage } from 'node:async_hooks'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { startTimer } from '../client/timers.ts'
import type { Job } from './job.ts'
import type { Outcome } from './storage/storage.ts'

/** After the timeout of a stop, workers have this long to react to their signal before their jobs are given back. */
export const reactMsMax = 100
/** After its timeout, a stop waits this long for the storage to release the abandoned jobs. */
export const giveBackMsMax = 500

/** Makes a job ready again as if it had not been reserved. */
export const givenBack: Outcome = { to: 'ready', delayMs: 0, postpone: true }

export interface RunningHandler {
  /** The task and the queue, whose stops wait for this handler. */
  readonly owners: readonly object[]
  readonly job: Job
  /** Notes that the handler asks about a job or reserves one, and so may be waiting for another handler. */
  readonly awaits: (id?: number) => void
  isRunning: boolean
}

export const currentHandler = new AsyncLocalStorage<RunningHandler>()

/**
 * Waits for a stop, unless the stop itself waits for the caller: a handler that awaits the stop of its own task or
 * queue continues in the next turn. If the handler has returned by then, it was not the one that awaited the stop.
 */
export async function untilStopped (owner: object, stopping: Promise<void>): Promise<void> {
  const handler = currentHandler.getStore()
  if (handler?.owners.includes(owner) === true) {
    stopping.catch(() => {})
    await nextTurn()
    if (handler.isRunning) return
  }
  await stopping
}

/** Waits for the work, but no longer than `ms`. */
export async function within (ms: number, work: Promise<unknown>): Promise<void> {
  const { promise: timeout, resolve } = Promise.withResolvers<void>()
  const cancel = startTimer(ms, resolve)
  await Promise.race([work, timeout]).finally(cancel)
}
