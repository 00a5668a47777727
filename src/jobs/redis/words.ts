/** Converts jobs to the arguments of the Redis scripts, and their responses to jobs. */
import { tickOfRunKey } from '../../protocol/domain/schedules/timing.ts'
import type { Argument } from './request.ts'
import { type RedisTopics, textOf } from './topics.ts'
import type { ChildFailurePolicy, NewFlowJob } from '../storage/storage-features.ts'
import { type JobState, type NewJob, seenState, type StoredJob, type StoredRecord } from '../storage/storage.ts'

/** Encodes a new job as script arguments, in the order in which the Lua function `jobAt` reads them. */
export function jobWords (topics: RedisTopics, job: NewJob, id: number): Argument[] {
  const { topic, priority, delayMs, ttrMs, body, keepMs, keepFailedMs, debounceId, trace, mustMatch } = job
  // In the stored form, a debounced job always has `keep`.
  // Strings are made well-formed, because Lua's JSON parser rejects half of a surrogate pair.
  const options = (keepMs ?? keepFailedMs ?? debounceId ?? trace ?? mustMatch) === undefined ? '' : JSON.stringify({
    keep: keepMs ?? (debounceId === undefined ? undefined : 0),
    keepFailed: keepFailedMs,
    debounce: debounceId?.toWellFormed(),
    trace: trace?.toWellFormed(),
    mustMatch
  })
  return [textOf(id), topics.baseOf(topic), priority, delayMs, ttrMs, body, options]
}

/** Encodes a flow as script arguments, in the order in which the Lua function `putFlow` reads them. */
export const flowWords = (
  topics: RedisTopics,
  jobs: readonly NewFlowJob[],
  ids: readonly number[],
  onChildFailure: ChildFailurePolicy | ''
): Argument[] => [
  onChildFailure,
  jobs.at(-1)!.uniqueId ?? '',
  ...jobs.flatMap((job, index) => [...jobWords(topics, job, ids[index]!), job.parent ?? ''])
]

export const storedJob = (
  topic: string,
  [id, priority, ttrMs, attempts, crashes, body, keepsResult, runKey, trace, postponements, details]: readonly unknown[]
): StoredJob => ({
  id: Number(id),
  topic,
  body: body as Buffer,
  priority: Number(priority),
  ttrMs: Number(ttrMs),
  attempts: Number(attempts),
  crashes: Number(crashes),
  ...Number(postponements) > 0 && { postponements: Number(postponements) },
  ...keepsResult === 1 && { keepsResult: true },
  ...runKey !== 0 && { schedule: tickOfRunKey(String(runKey)) },
  ...trace !== 0 && { trace: String(trace) },
  ...details !== 0 && detailsOf((details as Buffer[]).map(String))
})

const detailsOf = ([idempotencyKey, debounceId, parent, lastError]: readonly string[]): Partial<StoredJob> => ({
  ...idempotencyKey !== '' && { idempotencyKey },
  ...debounceId !== '' && { debounceId },
  ...parent !== '' && { parent: Number(parent) },
  ...lastError !== '' && { lastError }
})

export function seenJob (topic: string, words: readonly unknown[]): StoredRecord {
  type Words = [state: Buffer, timeMs: number, nowMs: number, stack: Buffer, progress: Buffer, ...counts: number[]]
  const [name, timeMs, nowMs, stack, progress, buried, isDropped] = words.slice(11) as Words
  const [state, job] = [String(name), storedJob(topic, words)]
  if (state === 'done' || state === 'failed' || state === 'cancelled') {
    // The result has replaced the body.
    const { body: result, ...rest } = job
    const dropping = isDropped === 1 && { isResultDropped: true }
    return { ...rest, state, endMs: timeMs, ...result !== null && { result }, ...dropping }
  }
  const remainingMs = state === 'delayed' || state === 'reserved' ? Math.max(0, timeMs - nowMs) : 0
  return {
    ...job,
    ...seenState(state as JobState | 'blocked'),
    remainingMs,
    ...buried! > 0 && { isFailed: true },
    ...state === 'delayed' && { dueMs: timeMs },
    ...remainingMs > 0 && progress.length > 0 && { progress },
    ...stack.length > 0 && { stack: String(stack) }
  }
}
