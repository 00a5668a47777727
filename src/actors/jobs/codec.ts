/**
 * The ring buffer encodings of the messages that put, claim and finish jobs. All other job messages are rare, and use
 * MessagePack.
 */
import type { ActorId } from '../../base/domain/ids.ts'
import type { MessageCodec } from '../../runtime/codec.ts'
import { Fields, textBytes } from '../../runtime/fields.ts'
import type { ClaimJobs, FinishJob, JobCaller, JobDone, JobsClaimed, JobsPut, PutJobs } from './messages.ts'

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

/** replyTo u32 | correlation u32 | jobs: priority f64 | delay ms f64 | ttr ms f64 | tube | idempotency key | body */
const putJobs: MessageCodec<PutJobs> = {
  kind: 'put-jobs',
  code: 30,
  size: ({ jobs }) => {
    let bytes = 12
    for (const { tube, ownId, body } of jobs) bytes += 28 + textBytes(tube) + textBytes(ownId) + body.length
    return bytes
  },
  write: ({ replyTo, correlation, jobs }, memory, offset) => {
    const fields = new Fields(memory, offset)
    fields.putInt32(replyTo)
    fields.putInt32(correlation)
    fields.putInt32(jobs.length)
    for (const { priority, delayMs, ttrMs, tube, ownId, body } of jobs) {
      fields.putFloat64(priority)
      fields.putFloat64(delayMs)
      fields.putFloat64(ttrMs)
      fields.putText(tube)
      fields.putText(ownId)
      fields.putBytes(body) // the one copy on the way to another thread
    }
  },
  read: (memory, offset) => {
    const fields = new Fields(memory, offset)
    return {
      kind: 'put-jobs',
      replyTo: fields.uint32() as ActorId,
      correlation: fields.uint32(),
      jobs: fields.list(() => ({
        priority: fields.float64(),
        delayMs: fields.float64(),
        ttrMs: fields.float64(),
        tube: fields.text()!,
        ownId: fields.text()!,
        body: fields.bytes()
      }))
    }
  }
}

/** correlation u32 | error code i32 | ids f64 … | known u32 … */
const jobsPut: MessageCodec<JobsPut> = {
  kind: 'jobs-put',
  code: 31,
  size: ({ ids, known }) => 16 + 8 * ids.length + 4 * known.length,
  write: ({ correlation, errorCode, ids, known }, memory, offset) => {
    const fields = new Fields(memory, offset)
    fields.putInt32(correlation)
    fields.putInt32(errorCode)
    fields.putInt32(ids.length)
    for (const id of ids) fields.putFloat64(id)
    fields.putInt32(known.length)
    for (const index of known) fields.putInt32(index)
  },
  read: (memory, offset) => {
    const fields = new Fields(memory, offset)
    return {
      kind: 'jobs-put',
      correlation: fields.uint32(),
      errorCode: fields.int32(),
      ids: fields.list(() => fields.float64()),
      known: fields.list(() => fields.int32())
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

/** correlation u32 | error code i32 | jobs: id f64 | priority f64 | ttr ms f64 | attempts, crashes i32 | tube | body */
const jobsClaimed: MessageCodec<JobsClaimed> = {
  kind: 'jobs-claimed',
  code: 33,
  size: ({ jobs }) => {
    let bytes = 12
    for (const { tube, body } of jobs) bytes += 36 + textBytes(tube) + body.length
    return bytes
  },
  write: ({ correlation, errorCode, jobs }, memory, offset) => {
    const fields = new Fields(memory, offset)
    fields.putInt32(correlation)
    fields.putInt32(errorCode)
    fields.putInt32(jobs.length)
    for (const { id, priority, ttrMs, attempts, crashes = 0, tube, body } of jobs) {
      fields.putFloat64(id)
      fields.putFloat64(priority)
      fields.putFloat64(ttrMs)
      fields.putInt32(attempts)
      fields.putInt32(crashes)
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
        tube: fields.text()!,
        body: fields.bytes()
      }))
    }
  }
}

const targets = ['deleted', 'ready', 'buried'] as const

/**
 * 0 replyTo u32 | 4 correlation u32 | 8 id f64 | 16 token f64 | 24 delay ms f64 | 32 priority f64 | 40 to u16 |
 * 42 flags u8 (1: postpone, 2: has error) | 43 has caller u8 | 44 error | caller
 */
const finishJob: MessageCodec<FinishJob> = {
  kind: 'finish-job',
  code: 34,
  size: ({ error, caller }) => 44 + (error === undefined ? 0 : textBytes(error)) + callerBytes(caller),
  write: ({ replyTo, correlation, id, token, delayMs, priority, to, postpone, error, caller }, memory, offset) => {
    const { view } = memory
    view.setUint32(offset, replyTo, true)
    view.setUint32(offset + 4, correlation, true)
    view.setFloat64(offset + 8, id, true)
    view.setFloat64(offset + 16, token, true)
    view.setFloat64(offset + 24, delayMs, true)
    view.setFloat64(offset + 32, priority, true)
    view.setUint16(offset + 40, targets.indexOf(to), true)
    view.setUint8(offset + 42, (postpone === true ? 1 : 0) | (error === undefined ? 0 : 2))
    view.setUint8(offset + 43, caller === undefined ? 0 : 1)
    const fields = new Fields(memory, offset + 44)
    if (error !== undefined) fields.putText(error)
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
      caller: view.getUint8(offset + 43) === 0 ? undefined : readCaller(fields)
    }
  }
}

/** 0 correlation u32 | 4 error code i32 | 8 result u32 (0: not done, 1: done, 2: done by an earlier request) */
const jobDone: MessageCodec<JobDone> = {
  kind: 'job-done',
  code: 35,
  size: () => 12,
  write: ({ correlation, errorCode, isDone, isRepeated }, { view }, offset) => {
    view.setUint32(offset, correlation, true)
    view.setInt32(offset + 4, errorCode, true)
    view.setUint32(offset + 8, isRepeated ? 2 : isDone ? 1 : 0, true)
  },
  read: ({ view }, offset) => {
    const done = view.getUint32(offset + 8, true)
    return {
      kind: 'job-done',
      correlation: view.getUint32(offset, true),
      errorCode: view.getInt32(offset + 4, true),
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
  jobDone
] as unknown as readonly MessageCodec[]
