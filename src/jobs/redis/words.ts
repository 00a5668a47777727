/** Converts jobs to the arguments of the Redis scripts, and their responses to jobs. */
import { tickOfRunKey } from '../../protocol/domain/schedules/timing.ts'
import type { Argument } from './request.ts'
import { type RedisTopics, textOf } from './topics.ts'
import type { ChildFailurePolicy, NewFlowJob } from '../storage/storage-features.ts'
import { type JobState, type NewJob, type JobInfo, seenState, type StoredJob } from '../storage/storage.ts'

/** Encodes a new job as script arguments, in the order in which the Lua function `jobAt` reads them. */
export function jobWords (topics: RedisTopics, job: NewJob, id: number): Argument[] {
  const { topic, priority, delayMs, ttrMs, body, keepMs, keepFailedMs, debounceId, trace } = job
  // In the stored form, a debounced job always has `keep`.
  // Strings are made well-formed, because Lua's JSON parser rejects half of a surrogate pair.
  const options = (keepMs ?? keepFailedMs ?? debounceId ?? trace) === undefined ? '' : JSON.stringify({
    keep: keepMs ?? (debounceId === undefined ? undefined : 0),
    keepFailed: keepFailedMs,
    debounce: debounceId?.toWellFormed(),
    trace: trace?.toWellFormed()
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
  [id, priority, ttrMs, attempts, crashes, body, keepsResult, runKey, trace, postponements]: readonly unknown[]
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
  ...trace !== 0 && { trace: String(trace) }
})

export function seenJob (topic: string, words: readonly unknown[]): JobInfo {
  const [state, remainingMs, lastError, stack, parent, debounceId] = words.slice(10).map(String)
  return {
    ...storedJob(topic, words),
    ...seenState(state as JobState | 'blocked'),
    remainingMs: Number(remainingMs),
    ...lastError !== '' && { lastError },
    ...stack !== '' && { stack },
    ...state === 'buried' && debounceId !== '' && { wasDebounced: true },
    ...parent !== '' && { parent: Number(parent) }
  }
}
