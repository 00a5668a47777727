/** Formats the table and JSON output of the `jobs` commands. */
import { isUtf8 } from 'node:buffer'
import { bufferOf } from '../../base/buffers.ts'
import { endlessPauseMs } from '../../protocol/domain/job-bounds.ts'
import { type FieldName, fieldsFrom } from '../../protocol/domain/job-fields.ts'
import { formatBytes } from '../../base/text/units.ts'
import { tickOfRunKey } from '../../protocol/domain/schedules/timing.ts'
import type { ClaimedJob, SeenJob, TubeCounts } from '../../client/jobs/job-client.ts'
import type { JobStatus } from '../../client/jobs/job-status.ts'
import { limitsAsText } from '../../client/jobs/tube-limits.ts'
import { bytesAsJson } from '../terminal/output.ts'
import { plural, tableText } from '../terminal/table.ts'
import { spanAsText } from '../terminal/times.ts'

const notPaused = '-'
/** Matches the prefix of a body that fits into a table row. */
const bodyBeginning = /^[^]{0,60}/u

const heldTexts = {
  concurrency: 'concurrency',
  keyConcurrency: 'key concurrency',
  rate: 'rate',
  keyRate: 'key rate',
  keyHold: 'key hold',
  pause: ''
} as const

export const tubesAsText = (tubes: readonly TubeCounts[], nowMs: number): string =>
  tableText(tubes, {
    tube: tube => tube.name,
    ready: tube => tube.ready,
    delayed: tube => tube.delayed,
    reserved: tube => tube.reserved,
    buried: tube => tube.buried,
    blocked: tube => tube.blocked,
    failed: tube => tube.failed,
    done: tube => tube.done,
    waiting: tube => tube.waiting,
    'paused until': ({ pauseLeftMs }) => pauseLeftMs === 0 ? notPaused : pauseAsText(pauseLeftMs, nowMs),
    limits: ({ limits }) => limits === null ? '' : limitsAsText(limits),
    'held by': ({ heldBy }) => heldBy === undefined ? '' : heldTexts[heldBy],
    size: ({ bytes }) => formatBytes(bytes)
  }, ['blocked', 'failed', 'done', 'limits', 'held by', 'size'])

export const keysAsText = ({ busiestKeys, keys }: TubeCounts): string => tableText(busiestKeys, {
  [keys > busiestKeys.length ? `busiest of ${keys} keys` : 'key']: ({ key }) => key,
  ready: ({ ready }) => ready,
  reserved: ({ reserved }) => reserved
})

export function tubeAsJson (tube: TubeCounts): object {
  const { name, ready, delayed, reserved, buried, blocked, failed, done, waiting, pauseLeftMs } = tube
  const { limits, heldBy = null, keys, keysAtLimit, busiestKeys, bytes } = tube
  const counts = { ready, delayed, reserved, buried, blocked, failed, done, waiting }
  return { tube: name, ...counts, pauseLeftMs, limits, heldBy, keys, keysAtLimit, busiestKeys, bytes }
}

/** Formats the end of a pause, and the time until then. */
export const pauseAsText = (leftMs: number, nowMs: number): string =>
  leftMs === endlessPauseMs ? 'further notice' : `${new Date(nowMs + leftMs).toISOString()} (in ${spanAsText(leftMs)})`

export const jobsAsText = (jobs: readonly SeenJob[], nowMs: number): string =>
  tableText(jobs, {
    id: job => job.id,
    state: stateAsText,
    age: job => ageAsText(job, nowMs),
    attempts: job => job.attempts,
    priority: job => job.priority,
    key: job => job.key,
    parent: job => job.parent || '',
    size: job => formatBytes(job.body.length),
    [jobs[0]?.state === 'done' ? 'result' : 'body']: job => job.resultDropped ? '(dropped)' : bodyAsText(job.body),
    'last error': job => beginningOf(job.lastError)
  }, ['key', 'parent', 'last error'])

export const childrenAsText = (children: readonly JobStatus[]): string =>
  tableText(children, {
    child: job => job.id,
    tube: job => job.tube,
    state: job => job.state === 'done' ? job.verdict : job.state,
    result: job => job.resultDropped ? '(dropped)' : job.result ? bodyAsText(job.result) : '',
    'last error': job => beginningOf(job.lastError ?? '')
  }, ['result', 'last error'])

/** Has an entry for each option, so that a new one cannot be forgotten. The key stands with the job's other names. */
const optionFacts = ({ keepFailedMs }: SeenJob): Record<Exclude<FieldName, 'key'>, string[]> => ({
  keepMs: [],
  keepFailedMs: keepFailedMs === 0 ? [] : [`cancelled if buried for ${spanAsText(keepFailedMs)}`]
})

/** Formats a job's summary, last error and progress. Its body or result is included only if it is text. */
export function jobAsText (job: SeenJob, nowMs: number): string[] {
  const { id, tube, priority, ttrMs, attempts, key, parent, body, lastError, stack, progress, debounceId } = job
  const facts = [
    `job ${id}`,
    `tube ${tube}`,
    stateAsText(job),
    `put ${ageAsText(job, nowMs)} ago`,
    plural(attempts, 'attempt'),
    `priority ${priority}`,
    `time to run ${spanAsText(ttrMs)}`,
    ...key === '' ? [] : [`key ${key}`],
    ...job.runKey === '' ? [] : [`schedule ${tickOfRunKey(job.runKey).name}`],
    ...job.ownId === '' ? [] : [`idempotency key ${job.ownId}`],
    ...debounceId === '' ? [] : [`debounce id ${debounceId}`],
    ...Object.values(optionFacts(job)).flat(),
    ...parent === 0 ? [] : [`parent ${parent}`],
    job.resultDropped ? 'result dropped' : `${job.state === 'done' ? 'result ' : ''}${formatBytes(body.length)}`
  ]
  return [
    facts.join('  '),
    ...lastError === '' ? [] : [`last error: ${lastError}`],
    ...stack === '' ? [] : stack.trimEnd().split(/\r?\n/).map(line => `  | ${line.replaceAll('\t', '    ')}`),
    ...progress === null ? [] : [`progress: ${bodyAsText(progress)}`],
    ...isUtf8(body) ? linesOf(body) : ['  (no text; see it with --json)']
  ]
}

const linesOf = (body: Uint8Array): string[] =>
  body.length === 0 ? [] : bufferOf(body).toString().replace(/\n$/, '').split('\n').map(line => `  ${line}`)

function stateAsText ({ state, remainingMs, holdsKey, outcome, unfinishedChildren, children }: SeenJob): string {
  switch (state) {
    case 'delayed':
    case 'reserved':
      return `${state} for ${spanAsText(remainingMs)}${holdsKey ? ', holds its key' : ''}`
    case 'blocked':
      if (children === 0) return 'blocked by a running job with its debounce id'
      return `blocked by ${unfinishedChildren} of ${children === 1 ? '1 child' : `${children} children`}`
    case 'done':
      return `${outcome === 'completed' ? 'done' : outcome}${
        remainingMs > 0 ? `, kept for ${spanAsText(remainingMs)}` : ''
      }`
    case 'failed':
      return 'failed by a buried descendant'
    case 'ready':
    case 'buried':
      return state
  }
}

/** The age is clamped to 0, because the clocks of the broker and of this machine may differ. */
const ageAsText = ({ createdMs }: SeenJob, nowMs: number): string => spanAsText(Math.max(0, nowMs - createdMs))

export const bodyAsText = (body: Uint8Array): string =>
  isUtf8(body) ? beginningOf(bufferOf(body).toString()) : '(no text)'

function beginningOf (text: string): string {
  const beginning = bodyBeginning.exec(text)![0]
  return beginning.length < text.length ? `${beginning}…` : text
}

/** Formats an inspected job for --json, omitting unset fields. A done job has `result` instead of `body`. */
export function seenAsJson (job: SeenJob): object {
  const { state, remainingMs, createdMs, outcome, onChildFailure, progress } = job
  return {
    ...jobAsJson(job, state === 'done' ? 'result' : 'body'),
    ...job.resultDropped && { result: undefined },
    state,
    remainingMs,
    holdsKey: job.holdsKey || undefined,
    created: new Date(createdMs),
    ...fieldsFrom(({ field }) => job[field]),
    ownId: job.ownId || undefined,
    debounceId: job.debounceId || undefined,
    parent: job.parent || undefined,
    onChildFailure,
    outcome,
    resultDropped: job.resultDropped || undefined,
    lastError: job.lastError || undefined,
    stack: job.stack || undefined,
    ...progress !== null && bytesAsJson('progress', progress)
  }
}

/** A UTF-8 body is shown as text, and any other body in base64 as `bodyBase64`. */
export const jobAsJson = (
  { id, tube, priority, ttrMs, attempts, key, runKey, body }: ClaimedJob,
  name = 'body'
): object => ({
  id,
  tube,
  priority,
  ttrMs,
  attempts,
  key: key || undefined,
  runKey: runKey || undefined,
  ...bytesAsJson(name, body)
})

export const statusAsJson = ({ result, progress, resultDropped, isGone, ...job }: JobStatus): object => ({
  ...job,
  isGone: isGone || undefined,
  resultDropped: resultDropped || undefined,
  ...result !== undefined && bytesAsJson('result', result),
  ...progress !== undefined && bytesAsJson('progress', progress)
})
