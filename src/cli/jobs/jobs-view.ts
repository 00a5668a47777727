/** Formats jobs and tubes for the `jobs` commands, as tables or as JSON. */
import { isUtf8 } from 'node:buffer'
import { formatBytes } from '../../base/text/units.ts'
import type { ClaimedJob, SeenJob, TubeCounts } from '../../client/jobs/job-client.ts'
import { bytesAsJson } from '../terminal/output.ts'
import { plural, Table } from '../terminal/table.ts'
import { spanAsText } from '../terminal/times.ts'

const notPaused = '-'
/** Matches the prefix of a body that fits into a table row. */
const bodyBeginning = /^[^]{0,60}/u

export function tubesAsText (tubes: readonly TubeCounts[], nowMs: number): string {
  const table = new Table(['tube', 'ready', 'delayed', 'reserved', 'buried', 'waiting', 'paused until'])
  for (const { name, ready, delayed, reserved, buried, waiting, pauseLeftMs } of tubes) {
    table.push([
      name,
      ready,
      delayed,
      reserved,
      buried,
      waiting,
      pauseLeftMs === 0 ? notPaused : pauseAsText(pauseLeftMs, nowMs)
    ])
  }
  return table.toString()
}

export const tubeAsJson = ({ name, ready, delayed, reserved, buried, waiting, pauseLeftMs }: TubeCounts): object => ({
  tube: name,
  ready,
  delayed,
  reserved,
  buried,
  waiting,
  pauseLeftMs
})

/** Formats the end of a pause, and the time until then. */
export const pauseAsText = (leftMs: number, nowMs: number): string =>
  `${new Date(nowMs + leftMs).toISOString()} (in ${spanAsText(leftMs)})`

export function jobsAsText (jobs: readonly SeenJob[], nowMs: number): string {
  const table = new Table(['id', 'state', 'age', 'attempts', 'priority', 'size', 'body'])
  for (const job of jobs) {
    table.push([
      job.id,
      stateAsText(job),
      ageAsText(job, nowMs),
      job.attempts,
      job.priority,
      formatBytes(job.body.length),
      bodyAsText(job.body)
    ])
  }
  return table.toString()
}

/** Returns a summary line for the job, followed by its whole body if that is text. */
export function jobAsText (job: SeenJob, nowMs: number): string[] {
  const { id, tube, priority, ttrMs, attempts, body } = job
  const facts = [
    `job ${id}`,
    `tube ${tube}`,
    stateAsText(job),
    `put ${ageAsText(job, nowMs)} ago`,
    plural(attempts, 'attempt'),
    `priority ${priority}`,
    `time to run ${spanAsText(ttrMs)}`,
    formatBytes(body.length)
  ]
  return [facts.join('  '), ...isUtf8(body) ? linesOf(body) : ['  (no text; see it with --json)']]
}

const linesOf = (body: Uint8Array): string[] =>
  body.length === 0 ? [] : bufferOf(body).toString().replace(/\n$/, '').split('\n').map(line => `  ${line}`)

function stateAsText ({ state, remainingMs }: SeenJob): string {
  if (state === 'delayed') return `delayed for ${spanAsText(remainingMs)}`
  return state === 'reserved' ? `reserved for ${spanAsText(remainingMs)}` : state
}

/** The age is clamped to 0, because the clocks of the broker and of this machine may differ. */
const ageAsText = ({ createdMs }: SeenJob, nowMs: number): string => spanAsText(Math.max(0, nowMs - createdMs))

function bodyAsText (body: Uint8Array): string {
  if (!isUtf8(body)) return '(no text)'
  const text = bufferOf(body).toString()
  const beginning = bodyBeginning.exec(text)![0]
  return beginning.length < text.length ? `${beginning}…` : text
}

export function seenAsJson (job: SeenJob): object {
  const { state, remainingMs, createdMs } = job
  return { ...jobAsJson(job), state, remainingMs, created: new Date(createdMs) }
}

/** A UTF-8 body is shown as text, and any other body in base64 as `bodyBase64`. */
export const jobAsJson = ({ id, tube, priority, ttrMs, attempts, body }: ClaimedJob): object => ({
  id,
  tube,
  priority,
  ttrMs,
  attempts,
  ...bytesAsJson('body', body)
})

const bufferOf = (bytes: Uint8Array): Buffer => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
