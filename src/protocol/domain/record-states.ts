/** The states of a job's record. The console's page imports this file, so it must not use Node.js. */

export const recordStates = [
  'delayed',
  'blocked',
  'ready',
  'reserved',
  'buried',
  'failed',
  'done',
  'cancelled'
] as const

/**
 * The state of a job. A `blocked` job waits for its children, or for the running job that has its debounce id. A
 * `failed` job is held up by a buried descendant, or has ended as failed in a flow. As a filter or a count, `failed`
 * includes the buried jobs.
 */
export type RecordState = typeof recordStates[number]

/** The number of jobs in each exact state. */
export type RecordCounts = Record<RecordState, number>

/** A fairness key's jobs are counted as a tube's are; see {@link recordCounts}. */
export const keyCountNames = [...recordStates, 'givenUp'] as const
export type CountsOfKey = Record<typeof keyCountNames[number], number>

/** Returns the exact state of a job that a broker has described. */
export const exactState = (
  { state, outcome = 'completed' }: {
    readonly state: Exclude<RecordState, 'cancelled'>
    readonly outcome?: 'completed' | 'failed' | 'cancelled' | undefined
  }
): RecordState => state !== 'done' || outcome === 'completed' ? state : outcome

/** Returns the exact counts of a broker's tube, whose `done` includes the jobs that were cancelled or given up. */
export function recordCounts (tube: Readonly<Partial<Record<RecordState | 'givenUp', number>>>): RecordCounts {
  const { delayed = 0, blocked = 0, ready = 0, reserved = 0, buried = 0, failed = 0, done = 0 } = tube
  const { cancelled = 0, givenUp = 0 } = tube
  const completed = done - cancelled - givenUp
  return { delayed, blocked, ready, reserved, buried, failed: failed + givenUp, done: completed, cancelled }
}
