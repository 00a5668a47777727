/** The routes for flows (trees of dependent jobs), and for the statuses, results and progress of jobs. */
import * as v from 'valibot'
import { flattenFlow, type FlowNode } from '../../../client/jobs/flow-tree.ts'
import { timeoutSignal } from '../../../base/host/real-timers.ts'
import { givenFields } from '../../../protocol/domain/job-fields.ts'
import type { NewJob } from '../../../client/jobs/job-client.ts'
import type { JobStatus } from '../../../client/jobs/job-status.ts'
import { keyNeedsKeepText, stateOfStatus } from '../../../jobs/broker/shown-jobs.ts'
import { messageMemory, unpackedBytesMax } from '../../memory-pool.ts'
import type { RouteContext } from '../../route-context.ts'
import { attachment, bytesFrom, showBytes, type Showing } from '../bytes.ts'
import { conflict, invalid, notFound } from '../problem.ts'
import { route } from '../route.ts'
import * as schemas from '../schemas/jobs.ts'
import { changeJob, hasQueue, unknownJob } from '../survey/jobs.ts'
import { validated } from '../validation.ts'

const childSchema = v.strictObject(schemas.flowJob)
const headerKeepMs = 86_400_000

export const jobResultRoutes = [
  route(schemas.putFlow, async ({ jobs }, { body: { onChildFailure, ...root }, headers }) => {
    const flow = flowOf(root, onChildFailure)
    return (await jobs.put(flow.with(-1, { ...flow.at(-1)!, ...idempotencyOf(root, headers) }))).at(-1)!
  }),

  route(schemas.getStatus, async (context, { params: { id }, query }) => {
    // Such a job vanishes when it ends, so a wait would succeed only if it began in time.
    if (query.wait > 0 && await hasQueue(context) && await context.jobs.dropsResult(id)) {
      throw invalid(`job ${id} was put without keep, so its end is not stored; put it with ?keep=1h`)
    }
    const status = await requireStatus(context, id, query.wait)
    if (query.wait > 0 && status.verdict === 'done' && (status.resultDropped || status.isGone)) {
      throw conflict('RESULT_DROPPED', droppedText(id))
    }
    return showStatus(status, query)
  }),

  route(schemas.listChildren, async (context, { params: { id }, query }) => {
    const after = Number(query.cursor ?? 0)
    if (!Number.isSafeInteger(after) || after < 0) throw invalid('cursor is not that of a previous page')
    await messageMemory.reserve(context, unpackedBytesMax)
    await requireStatus(context, id)
    const { jobs, hasMore } = await context.jobs.childrenPage(id, after, query.limit)
    const cursor = hasMore ? String(jobs.at(-1)!.id) : null
    return { items: jobs.map(job => showStatus(job, query)), cursor, incomplete: [] }
  }),

  route(schemas.downloadResult, async (context, { params: { id } }) => {
    const { verdict, result = new Uint8Array(), resultDropped } = await requireStatus(context, id)
    if (verdict !== 'done') throw notFound(`job ${id} has no result: it is ${verdict}`)
    if (resultDropped) throw notFound(droppedText(id))
    return attachment(result, 'application/octet-stream', `result-${id}.bin`)
  }),

  route(schemas.putResult, async (context, { params: { id }, query: { token }, body }) => {
    await changeJob(context, { id, token, to: 'deleted', value: body })
    // A worker serves jobs with and without `keep`, so an unwanted result is no reason to refuse the completion.
    const [status] = await context.jobs.statuses([id]).catch(() => [])
    // The job is complete even if this lookup has failed.
    if (status === undefined) return undefined
    const isStored = status.verdict === 'done' && !status.resultDropped && !status.isGone
    return new Response(null, { status: 204, headers: { 'RingMQ-Result': isStored ? 'stored' : 'dropped' } })
  }),

  route(schemas.putProgress, async (context, { params: { id }, query: { token }, body }) => {
    await changeJob(context, { id, token, to: 'extended', value: body })
  })
]

const droppedText = (id: number): string => `job ${id} is done, but its result could not be stored, or was evicted`

type FlowJob = v.InferOutput<typeof childSchema>

export function flowOf (root: FlowJob, onChildFailure: 'fail' | 'run'): NewJob[] {
  const flow = flattenFlow(root, {
    read: (node, path) => flowNode(path === '' ? root : validated(`body.${path}`.slice(0, -1), childSchema, node)),
    errorOf: invalid
  })
  return flow.map(job => ({ ...job, onChildFailure }))
}

const flowNode = (job: FlowJob): FlowNode<Omit<NewJob, 'priority'>> => ({
  job: { ...putOptionsOf(job), tube: job.tube, body: Buffer.from(bytesFrom(job.body)!) },
  children: job.children
})

/** Converts the options of a put from the HTTP API's names to those of the client. */
export function putOptionsOf (options: Omit<FlowJob, 'tube' | 'body' | 'children'>) {
  const { priority, delay: delayMs, ttr: ttrMs, retries, backOff: backOffMs } = options
  return { priority, delayMs, ttrMs, retries, backOffMs, ...givenFields(({ name }) => options[name]) }
}

/** Returns what the idempotency key of a put adds to its job. The key comes from the options, or from a header. */
export function idempotencyOf (
  { idempotencyKey, keep }: { readonly idempotencyKey?: string | undefined, readonly keep?: number | undefined },
  { 'Idempotency-Key': uniqueId }: { readonly 'Idempotency-Key'?: string | undefined }
): Pick<NewJob, 'uniqueId' | 'mustMatch' | 'keepMs'> {
  if (uniqueId === undefined) {
    if (idempotencyKey === undefined) return {}
    if (keep === undefined) throw invalid(keyNeedsKeepText('idempotencyKey', 'keep'))
    return { uniqueId: idempotencyKey, mustMatch: true }
  }
  if (uniqueId !== (idempotencyKey ?? uniqueId)) throw invalid('the header Idempotency-Key and idempotencyKey differ')
  return { uniqueId, mustMatch: true, ...keep === undefined && { keepMs: headerKeepMs } }
}

async function requireStatus (context: RouteContext, id: number, waitMs = 0): Promise<JobStatus> {
  if (!await hasQueue(context)) throw unknownJob(id)
  const settled = waitMs === 0
    ? undefined
    : await context.jobs.wait(id, AbortSignal.any([context.signal, timeoutSignal(waitMs)]))
  const status = settled ?? (await context.jobs.statuses([id]))[0]!
  if (status.state === 'unknown') throw unknownJob(id)
  return status
}

const showStatus = (job: JobStatus, showing: Showing): schemas.JobStatus => ({
  ...job,
  topic: job.tube,
  state: stateOfStatus(job),
  result: job.result === undefined ? null : showBytes(job.result, showing),
  isResultDropped: job.resultDropped,
  progress: job.progress === undefined ? null : showBytes(job.progress, showing),
  error: job.lastError ?? null,
  lastError: job.lastError ?? null
})
