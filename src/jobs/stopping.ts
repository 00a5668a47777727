/** Helpers that queues and tasks share for stopping. */
import type { AsyncLocalStorage } from 'node:async_hooks'
import { nextTurn } from '../base/host/real-timers.ts'
import { currentJob, type JobCaller } from '../client/loop-stop.ts'
import { startProgramTimer } from '../client/timers.ts'
import type { Job } from './job.ts'
import type { Outcome } from './storage/storage.ts'

/** When closing times out, workers have this long to react to their abort signal before their jobs are released. */
export const reactMsMax = 100
/** When closing times out, the storage has this long to release the jobs that workers have abandoned. */
export const giveBackMsMax = 500

/** Makes a job that no handler has got ready again, as if it had not been reserved. */
export const givenBack = { to: 'ready', delayMs: 0, postpone: true, isUnstarted: true } as const satisfies Outcome
/** Makes a job ready again whose handler was stopped. It uses no attempt, but its start counts for a rate limit. */
export const interrupted = { to: 'ready', delayMs: 0, postpone: true } as const satisfies Outcome

export interface RunningHandler extends JobCaller {
  readonly job: Job
  /** Called when the handler looks up or reserves a job. It may be waiting for that job, so other jobs must run too. */
  readonly awaits: (id?: number) => void
}

export const currentHandler = currentJob as AsyncLocalStorage<RunningHandler>

/**
 * Waits until `owner` has stopped. Stopping waits for the owner's job handlers, so a call from one would deadlock. Such
 * a call therefore returns after one event loop turn, unless the handler has ended by then and waiting is safe.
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
  const cancel = startProgramTimer(ms, resolve)
  await Promise.race([work, timeout]).finally(cancel)
}
