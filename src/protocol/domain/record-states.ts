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
