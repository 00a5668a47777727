/** The ring buffer encodings of the responses that carry results, of which there is one for each awaited job. */
import type { MessageCodec } from '../../runtime/codec.ts'
import { Fields, textBytes } from '../../runtime/fields.ts'
import type { ChildrenListed, JobStatus, JobStatuses } from './messages.ts'

type Page = Omit<JobStatuses, 'kind'>

const states = ['unknown', 'ready', 'delayed', 'reserved', 'buried', 'blocked', 'failed', 'done'] as const
const outcomes = [undefined, 'completed', 'failed', 'cancelled'] as const
const noBytes = new Uint8Array(0)

/**
 * A page is `correlation u32 | error code i32 | has more i32 | jobs`, and a job is
 * `id f64 | state, outcome, result dropped, is gone i32 | tube | last error | result | progress`.
 * Empty bytes count as absent.
 */
function pageBytes ({ jobs }: Page): number {
  let bytes = 16
  for (const { tube, lastError, result = noBytes, progress = noBytes } of jobs) {
    bytes += 32 + textBytes(tube) + textBytes(lastError ?? null) + result.length + progress.length
  }
  return bytes
}

function putPage (fields: Fields, { correlation, errorCode, hasMore, jobs }: Page): void {
  fields.putInt32(correlation)
  fields.putInt32(errorCode)
  fields.putInt32(hasMore ? 1 : 0)
  fields.putInt32(jobs.length)
  for (
    const { id, state, outcome, resultDropped, isGone, tube, lastError, result = noBytes, progress = noBytes } of jobs
  ) {
    fields.putFloat64(id)
    fields.putInt32(states.indexOf(state))
    fields.putInt32(outcomes.indexOf(outcome))
    fields.putInt32(resultDropped === true ? 1 : 0)
    fields.putInt32(isGone === true ? 1 : 0)
    fields.putText(tube)
    fields.putText(lastError ?? null)
    fields.putBytes(result)
    fields.putBytes(progress)
  }
}

const unlessEmpty = (bytes: Uint8Array): Uint8Array | undefined => bytes.length === 0 ? undefined : bytes

const readPage = (fields: Fields): Page => ({
  correlation: fields.uint32(),
  errorCode: fields.int32(),
  hasMore: fields.int32() !== 0,
  jobs: fields.list((): JobStatus => ({
    id: fields.float64(),
    state: states[fields.int32()]!,
    outcome: outcomes[fields.int32()],
    resultDropped: fields.int32() !== 0,
    isGone: fields.int32() !== 0,
    tube: fields.text()!,
    lastError: fields.text() ?? undefined,
    result: unlessEmpty(fields.bytes()),
    progress: unlessEmpty(fields.bytes())
  }))
})

export const jobStatuses: MessageCodec<JobStatuses> = {
  kind: 'job-statuses',
  code: 36,
  size: pageBytes,
  write: (message, memory, offset) => putPage(new Fields(memory, offset), message),
  read: (memory, offset) => ({ kind: 'job-statuses', ...readPage(new Fields(memory, offset)) })
}

/** page | counts i32 … */
export const childrenListed: MessageCodec<ChildrenListed> = {
  kind: 'children-listed',
  code: 37,
  size: message => pageBytes(message) + 4 + 4 * message.counts.length,
  write: (message, memory, offset) => {
    const fields = new Fields(memory, offset)
    putPage(fields, message)
    fields.putInt32(message.counts.length)
    for (const count of message.counts) fields.putInt32(count)
  },
  read: (memory, offset) => {
    const fields = new Fields(memory, offset)
    return { kind: 'children-listed', ...readPage(fields), counts: fields.list(() => fields.int32()) }
  }
}
