/** The routes for flows (trees of dependent jobs), and for the statuses, results and progress of jobs. */
import * as v from 'valibot'
import { flattenFlow, type FlowNode } from '../../../client/jobs/flow-tree.ts'
import { timeoutSignal } from '../../../base/host/real-timers.ts'
import { fieldsFrom } from '../../../protocol/domain/job-fields.ts'
import type { NewJob } from '../../../client/jobs/job-client.ts'
import type { JobStatus } from '../../../client/jobs/job-status.ts'
import { messageMemory, unpackedBytesMax } from '../../memory-pool.ts'
import type { RouteContext } from '../../route-context.ts'
import { attachment, bytesFrom, showBytes, type Showing } from '../bytes.ts'
import { invalid, notFound } from '../problem.ts'
import { route } from '../route.ts'
import * as schemas from '../schemas/jobs.ts'
import { changeJob, hasQueue, unknownJob } from '../survey/jobs.ts'

const childSchema = v.strictObject(schemas.flowJob)

export const jobResultRoutes = [
  route(schemas.putFlow, async ({ jobs }, { body: { onChildFailure, idempotencyKey, ...root } }) => {
    return (await jobs.put(flowOf(root, onChildFailure, idempotencyKey))).at(-1)!
  }),

  route(schemas.getStatus, async (context, { params: { id }, query }) => {
    return showStatus(await requireStatus(context, id, query.wait), query)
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
    if (resultDropped) throw notFound(`job ${id} is done, but its result could not be stored`)
    return attachment(result, 'application/octet-stream', `result-${id}.bin`)
  }),

  route(schemas.putResult, async (context, { params: { id }, query: { token }, body, warnings }) => {
    const isDropped = body.length > 0 && await context.jobs.dropsResult(id)
    await changeJob(context, { id, token, to: 'deleted', value: body })
    if (isDropped) warnings.push('the result is not stored, because the job was put without keep')
  }),

  route(schemas.putProgress, async (context, { params: { id }, query: { token }, body }) => {
    await changeJob(context, { id, token, to: 'extended', value: body })
  })
]

type FlowJob = v.InferOutput<typeof childSchema>

export function flowOf (root: FlowJob, onChildFailure: 'fail' | 'run', idempotencyKey?: string): NewJob[] {
  const flow = flattenFlow(root, {
    read: (node, path) => path === '' ? flowNode(root, idempotencyKey) : flowNode(checkChild(node, path)),
    errorOf: invalid
  })
  return flow.map(job => ({ ...job, onChildFailure }))
}

function checkChild (node: unknown, path: string): FlowJob {
  const result = v.safeParse(childSchema, node, { abortEarly: true })
  if (result.success) return result.output
  const [issue] = result.issues
  throw invalid(`${`${path}${v.getDotPath(issue) ?? ''}`.replace(/\.$/, '')}: ${issue.message}`)
}

const flowNode = (job: FlowJob, uniqueId?: string): FlowNode<NewJob> => ({
  job: { ...putOptionsOf(job), tube: job.tube, body: Buffer.from(bytesFrom(job.body)!), uniqueId },
  children: job.children
})

/** Converts the options of a put from the HTTP API's names to those of the client. */
export function putOptionsOf (options: Omit<FlowJob, 'tube' | 'body' | 'children'>): Omit<NewJob, 'tube' | 'body'> {
  const { priority, delay, ttr } = options
  return { priority, delayMs: delay, ttrMs: ttr, ...fieldsFrom(({ name }) => options[name]) }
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

const showStatus = ({ result, progress, lastError, ...job }: JobStatus, showing: Showing): schemas.JobStatus => ({
  ...job,
  result: result === undefined ? null : showBytes(result, showing),
  progress: progress === undefined ? null : showBytes(progress, showing),
  lastError: lastError ?? null
})
