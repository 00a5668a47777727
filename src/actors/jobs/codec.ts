/**
 * The ring buffer encodings of the messages that put, claim and finish jobs. The other job messages are rare or only
 * list ids, and use MessagePack.
 */
import type { ActorId } from '../../base/ids.ts'
import type { MessageCodec } from '../../runtime/codec.ts'
import { Fields, textBytes } from '../../runtime/fields.ts'
import { hasOptions } from '../../domain/job-options.ts'
import type {
  ClaimJobs,
  FinishJob,
  JobCaller,
  JobDone,
  JobsClaimed,
  JobsPut,
  NewJob,
  PutJobs,
  RetryToken
} from './messages.ts'
import { childrenListed, jobStatuses } from './status-codec.ts'

/** A caller is `principal | host | listener`. It ends its message, and takes no bytes if it is absent. */
function callerBytes (caller: JobCaller | undefined): number {
  return caller === undefined ? 0 : textBytes(caller.principal) + textBytes(caller.host) + textBytes(caller.listener)
}

function putCaller (fields: Fields, { principal, host, listener }: JobCaller): void {
  fields.putText(principal)
  fields.putText(host)
  fields.putText(listener)
}

const readCaller = (fields: Fields): JobCaller => ({
  principal: fields.text()!,
  host: fields.text()!,
  listener: fields.text()!
})

/** A retry token is `sender | sequence f64 | age ms f64 | timeout ms f64`, or only a null sender if it is absent. */
const retryBytes = (retry: RetryToken | undefined): number =>
  retry === undefined ? textBytes(null) : textBytes(retry.sender) + 24

function putRetry (fields: Fields, retry: RetryToken | undefined): void {
  fields.putText(retry?.sender ?? null)
  if (retry === undefined) return
  fields.putFloat64(retry.sequence)
  fields.putFloat64(retry.ageMs)
  fields.putFloat64(retry.timeoutMs)
}

function readRetry (fields: Fields): RetryToken | undefined {
  const sender = fields.text()
  if (sender === null) return undefined
  return { sender, sequence: fields.float64(), ageMs: fields.float64(), timeoutMs: fields.float64() }
}

const policies = [undefined, 'fail', 'run'] as const

const needsOptions = (job: NewJob): boolean => hasOptions(job) || job.trace !== undefined

const optionsBytes = ({ key, debounceId, trace }: NewJob): number =>
  24 + textBytes(key ?? null) + textBytes(debounceId ?? null) + textBytes(trace ?? null)

/**
 * A job's options are `keep ms f64 | parent i32 | policy i32 | key | keep failed ms f64 | debounce id | trace`, with 0
 * or null for those that are absent.
 */
function putOptions (
  fields: Fields,
  { keepMs = 0, parent = 0, onChildFailure, key, keepFailedMs = 0, debounceId, trace }: NewJob
): void {
  fields.putFloat64(keepMs)
  fields.putInt32(parent)
  fields.putInt32(policies.indexOf(onChildFailure))
  fields.putText(key ?? null)
  fields.putFloat64(keepFailedMs)
  fields.putText(debounceId ?? null)
  fields.putText(trace ?? null)
}

function readNewJob (fields: Fields): NewJob {
  const priority = fields.float64()
  const delayMs = fields.float64()
  const ttrMs = fields.float64()
  const tube = fields.text()!
  const ownId = fields.text()!
  const body = fields.bytes()
  if (fields.int32() === 0) return { priority, delayMs, ttrMs, tube, ownId, body }
  const keepMs = fields.float64() || undefined
  const parent = fields.int32() || undefined
  const onChildFailure = policies[fields.int32()]
  return {
    priority,
    delayMs,
    ttrMs,
    tube,
    ownId,
    body,
    keepMs,
    parent,
    onChildFailure,
    key: fields.text() ?? undefined,
    keepFailedMs: fields.float64() || undefined,
    debounceId: fields.text() ?? undefined,
    trace: fields.text() ?? undefined
  }
}

/**
 * replyTo u32 | correlation u32 | jobs: priority f64 | delay ms f64 | ttr ms f64 | tube | idempotency key | body |
 * has options i32 | options, and then the retry token
 */
const putJobs: MessageCodec<PutJobs> = {
  kind: 'put-jobs',
  code: 30,
  size: ({ jobs, retry }) => {
    let bytes = 12 + retryBytes(retry)
    for (const job of jobs) {
      bytes += 32 + textBytes(job.tube) + textBytes(job.ownId) + job.body.length
      if (needsOptions(job)) bytes += optionsBytes(job)
    }
    return bytes
  },
  write: ({ replyTo, correlation, jobs, retry }, memory, offset) => {
    const fields = new Fields(memory, offset)
    fields.putInt32(replyTo)
    fields.putInt32(correlation)
    fields.putInt32(jobs.length)
    for (const job of jobs) {
      const { priority, delayMs, ttrMs, tube, ownId, body } = job
      fields.putFloat64(priority)
      fields.putFloat64(delayMs)
      fields.putFloat64(ttrMs)
      fields.putText(tube)
      fields.putText(ownId)
      fields.putBytes(body) // the one copy on the way to another thread
      const withOptions = needsOptions(job)
      fields.putInt32(withOptions ? 1 : 0)
      if (withOptions) putOptions(fields, job)
    }
    putRetry(fields, retry)
  },
  read: (memory, offset) => {
    const fields = new Fields(memory, offset)
    return {
      kind: 'put-jobs',
      replyTo: fields.uint32() as ActorId,
      correlation: fields.uint32(),
      jobs: fields.list(() => readNewJob(fields)),
      retry: readRetry(fields)
    }
  }
}

/** correlation u32 | error code i32 | ids f64 … | known u32 … | error message */
const jobsPut: MessageCodec<JobsPut> = {
  kind: 'jobs-put',
  code: 31,
  size: ({ ids, known, errorMessage }) => 16 + 8 * ids.length + 4 * known.length + textBytes(errorMessage ?? null),
  write: ({ correlation, errorCode, errorMessage, ids, known }, memory, offset) => {
    const fields = new Fields(memory, offset)
    fields.putInt32(correlation)
    fields.putInt32(errorCode)
    fields.putInt32(ids.length)
    for (const id of ids) fields.putFloat64(id)
    fields.putInt32(known.length)
    for (const index of known) fields.putInt32(index)
    fields.putText(errorMessage ?? null)
  },
  read: (memory, offset) => {
    const fields = new Fields(memory, offset)
    return {
      kind: 'jobs-put',
      correlation: fields.uint32(),
      errorCode: fields.int32(),
      ids: fields.list(() => fields.float64()),
      known: fields.list(() => fields.int32()),
      errorMessage: fields.text() ?? undefined
    }
  }
}

/** replyTo u32 | correlation u32 | limit i32 | token f64 | wait ms f64 | tubes … | has caller u32 | caller */
const claimJobs: MessageCodec<ClaimJobs> = {
  kind: 'claim-jobs',
  code: 32,
  size: ({ tubes, caller }) => {
    let bytes = 36 + callerBytes(caller)
    for (const tube of tubes) bytes += textBytes(tube)
    return bytes
  },
  write: ({ replyTo, correlation, limit, token, waitMs, tubes, caller }, memory, offset) => {
    const fields = new Fields(memory, offset)
    fields.putInt32(replyTo)
    fields.putInt32(correlation)
    fields.putInt32(limit)
    fields.putFloat64(token)
    fields.putFloat64(waitMs)
    fields.putInt32(tubes.length)
    for (const tube of tubes) fields.putText(tube)
    fields.putInt32(caller === undefined ? 0 : 1)
    if (caller !== undefined) putCaller(fields, caller)
  },
  read: (memory, offset) => {
    const fields = new Fields(memory, offset)
    return {
      kind: 'claim-jobs',
      replyTo: fields.uint32() as ActorId,
      correlation: fields.uint32(),
      limit: fields.int32(),
      token: fields.float64(),
      waitMs: fields.float64(),
      tubes: fields.list(() => fields.text()!),
      caller: fields.int32() === 0 ? undefined : readCaller(fields)
    }
  }
}

/**
 * correlation u32 | error code i32 | jobs: id f64 | priority f64 | ttr ms f64 | attempts, crashes, keeps result i32 |
 * key | run key | trace | tube | body
 */
const jobsClaimed: MessageCodec<JobsClaimed> = {
  kind: 'jobs-claimed',
  code: 33,
  size: ({ jobs }) => {
    let bytes = 12
    for (const { key = null, runKey = null, trace = null, tube, body } of jobs) {
      bytes += 40 + textBytes(key) + textBytes(runKey) + textBytes(trace) + textBytes(tube) + body.length
    }
    return bytes
  },
  write: ({ correlation, errorCode, jobs }, memory, offset) => {
    const fields = new Fields(memory, offset)
    fields.putInt32(correlation)
    fields.putInt32(errorCode)
    fields.putInt32(jobs.length)
    for (const { id, priority, ttrMs, attempts, crashes = 0, keepsResult, key, runKey, trace, tube, body } of jobs) {
      fields.putFloat64(id)
      fields.putFloat64(priority)
      fields.putFloat64(ttrMs)
      fields.putInt32(attempts)
      fields.putInt32(crashes)
      fields.putInt32(keepsResult === true ? 1 : 0)
      fields.putText(key ?? null)
      fields.putText(runKey ?? null)
      fields.putText(trace ?? null)
      fields.putText(tube)
      fields.putBytes(body)
    }
  },
  read: (memory, offset) => {
    const fields = new Fields(memory, offset)
    return {
      kind: 'jobs-claimed',
      correlation: fields.uint32(),
      errorCode: fields.int32(),
      jobs: fields.list(() => ({
        id: fields.float64(),
        priority: fields.float64(),
        ttrMs: fields.float64(),
        attempts: fields.int32(),
        crashes: fields.int32(),
        keepsResult: fields.int32() !== 0,
        key: fields.text() ?? undefined,
        runKey: fields.text() ?? undefined,
        trace: fields.text() ?? undefined,
        tube: fields.text()!,
        body: fields.bytes()
      }))
    }
  }
}

const targets = ['deleted', 'ready', 'buried'] as const

/**
 * 0 replyTo u32 | 4 correlation u32 | 8 id f64 | 16 token f64 | 24 delay ms f64 | 32 priority f64 | 40 to u16 |
 * 42 flags u8 (1: postpone, 2: has error, 4: has result, 8: is late, 16: result dropped, 32: may be late) |
 * 43 has caller u8 | 44 error and stack | result | retry token | caller
 */
const finishJob: MessageCodec<FinishJob> = {
  kind: 'finish-job',
  code: 34,
  size: ({ error, stack = null, result, retry, caller }) =>
    44 + (error === undefined ? 0 : textBytes(error) + textBytes(stack)) +
    (result === undefined ? 0 : 4 + result.length) +
    retryBytes(retry) + callerBytes(caller),
  write: (message, memory, offset) => {
    const { replyTo, correlation, id, token, delayMs, priority, to, postpone, error, result, isLate, caller } = message
    const { view } = memory
    view.setUint32(offset, replyTo, true)
    view.setUint32(offset + 4, correlation, true)
    view.setFloat64(offset + 8, id, true)
    view.setFloat64(offset + 16, token, true)
    view.setFloat64(offset + 24, delayMs, true)
    view.setFloat64(offset + 32, priority, true)
    view.setUint16(offset + 40, targets.indexOf(to), true)
    const present = (error === undefined ? 0 : 2) | (result === undefined ? 0 : 4)
    const flags = (postpone === true ? 1 : 0) | (isLate === true ? 8 : 0) | (message.resultDropped === true ? 16 : 0) |
      (message.mayBeLate === true ? 32 : 0)
    view.setUint8(offset + 42, flags | present)
    view.setUint8(offset + 43, caller === undefined ? 0 : 1)
    const fields = new Fields(memory, offset + 44)
    if (error !== undefined) {
      fields.putText(error)
      fields.putText(message.stack ?? null)
    }
    if (result !== undefined) fields.putBytes(result)
    putRetry(fields, message.retry)
    if (caller !== undefined) putCaller(fields, caller)
  },
  read: (memory, offset) => {
    const { view } = memory
    const flags = view.getUint8(offset + 42)
    const fields = new Fields(memory, offset + 44)
    return {
      kind: 'finish-job',
      replyTo: view.getUint32(offset, true) as ActorId,
      correlation: view.getUint32(offset + 4, true),
      id: view.getFloat64(offset + 8, true),
      token: view.getFloat64(offset + 16, true),
      delayMs: view.getFloat64(offset + 24, true),
      priority: view.getFloat64(offset + 32, true),
      to: targets[view.getUint16(offset + 40, true)]!,
      postpone: (flags & 1) !== 0,
      error: (flags & 2) === 0 ? undefined : fields.text()!,
      stack: (flags & 2) === 0 ? undefined : fields.text() ?? undefined,
      result: (flags & 4) === 0 ? undefined : fields.bytes(),
      resultDropped: (flags & 16) !== 0,
      isLate: (flags & 8) !== 0,
      mayBeLate: (flags & 32) !== 0,
      retry: readRetry(fields),
      caller: view.getUint8(offset + 43) === 0 ? undefined : readCaller(fields)
    }
  }
}

/**
 * 0 correlation u32 | 4 error code i32 | 8 result u32 (0: not done, 1: done, 2: done by an earlier request) |
 * 12 error message, only after an error
 */
const jobDone: MessageCodec<JobDone> = {
  kind: 'job-done',
  code: 35,
  size: ({ errorCode, errorMessage }) => errorCode === 0 ? 12 : 12 + textBytes(errorMessage ?? null),
  write: ({ correlation, errorCode, errorMessage, isDone, isRepeated }, memory, offset) => {
    const { view } = memory
    view.setUint32(offset, correlation, true)
    view.setInt32(offset + 4, errorCode, true)
    view.setUint32(offset + 8, isRepeated ? 2 : isDone ? 1 : 0, true)
    if (errorCode !== 0) new Fields(memory, offset + 12).putText(errorMessage ?? null)
  },
  read: (memory, offset) => {
    const { view } = memory
    const errorCode = view.getInt32(offset + 4, true)
    const done = view.getUint32(offset + 8, true)
    return {
      kind: 'job-done',
      correlation: view.getUint32(offset, true),
      errorCode,
      errorMessage: errorCode === 0 ? undefined : new Fields(memory, offset + 12).text() ?? undefined,
      isDone: done > 0,
      isRepeated: done === 2
    }
  }
}

export const jobCodecs = [
  putJobs,
  jobsPut,
  claimJobs,
  jobsClaimed,
  finishJob,
  jobDone,
  jobStatuses,
  childrenListed
] as unknown as readonly MessageCodec[]
