/** The endpoints for tubes and jobs. */
import * as v from 'valibot'
import { jobBounds } from '../../../protocol/domain/job-bounds.ts'
import {
  byOption,
  type FieldName,
  type FieldValue,
  type JobField,
  longestOf
} from '../../../protocol/domain/job-fields.ts'
import { requestJobsMax } from '../../../protocol/jobs.ts'
import {
  boundedBytes,
  bytes,
  bytesIn,
  doc,
  dryRun,
  duration,
  finding,
  flag,
  incomplete,
  int32,
  page,
  paging,
  search,
  showing,
  text,
  whole
} from './common.ts'
import { endpoint, type Shape } from './endpoint.ts'
import { rate } from './topics.ts'

export const ofTube = { tube: boundedBytes(200) }
const ofJob = { id: whole(1) }
const priority = doc(whole(0, 2 ** 32 - 1), 'The job with the smallest number goes first.')
const unfinishedStates = ['ready', 'delayed', 'reserved', 'buried', 'blocked', 'failed'] as const
const states = [...unfinishedStates, 'done'] as const
const state = doc(
  v.picklist(states),
  'A job is `blocked` while it waits for its children or for the running job with its debounce id, `failed` ' +
    'while one of its descendants is buried, and `done` while it is kept for its result.'
)
export const onChildFailure = doc(
  v.picklist(['fail', 'run']),
  'With `fail`, a buried child holds its ancestors back until it is kicked. With `run`, its parent runs anyway.'
)
const idempotencyKey = v.optional(
  doc(boundedBytes(255), 'No job is added while the tube has one with this idempotency key.')
)

type OptionSchemas = {
  [F in JobField as F['name']]: v.OptionalSchema<v.GenericSchema<string | FieldValue<F>, FieldValue<F>>, undefined>
}

function optionSchema (option: JobField): v.GenericSchema {
  const { kind, min, max, help } = option
  if (kind === 'text') return v.optional(doc(boundedBytes(max), help.http))
  const span = duration(longestOf(option), `${longestOf(option)}; ${help.http}`, 'keep')
  return min === 0
    ? v.optional(span, 0)
    : v.optional(v.pipe(span, v.check(ms => ms > 0, 'expected a duration above 0')))
}

export const putOptions = {
  priority: v.optional(priority, 1024),
  delay: v.optional(duration(), 0),
  ttr: v.optional(duration('24d', '24d', 'wait'), '60s'),
  ...byOption(optionSchema) as OptionSchemas
}
const debounceId = doc(
  boundedBytes(jobBounds.debounceIdBytesMax),
  "The job replaces the tube's delayed or ready job with this id. It cannot be combined with `idempotencyKey`."
)
const put = v.object({ id: v.number(), isNew: v.boolean() })
const token = doc(whole(1), 'The token of the reservation.')

const limitTexts = {
  concurrency: 'The most jobs that are reserved at once.',
  keyConcurrency: 'The most jobs of one key that are reserved at once.',
  rate: 'The most reservations in any period.',
  burst: 'Makes `rate` an average, and lets an idle tube save up this many reservations.',
  keyRate: 'The reservations of one key in each period, at even intervals.',
  keyBurst: 'Lets an idle key save up this many reservations. 0 equals 1.',
  attemptsMax: 'A job that loses its worker or exceeds its time to run is buried once it has had this many attempts.'
}
const limits = v.object({
  concurrency: doc(v.number(), limitTexts.concurrency),
  keyConcurrency: doc(v.number(), limitTexts.keyConcurrency),
  rate: doc(v.number(), limitTexts.rate),
  perMs: doc(v.number(), 'The period of `rate`.'),
  burst: doc(v.number(), limitTexts.burst),
  isStrict: doc(v.boolean(), 'Whether `rate` holds in any period. If not, a `burst` of 0 equals `rate`.'),
  keyRate: v.optional(doc(v.number(), `${limitTexts.keyRate} Absent, like the next two, if there is no key rate.`)),
  keyPerMs: v.optional(doc(v.number(), 'The period of `keyRate`.')),
  keyBurst: v.optional(doc(v.number(), limitTexts.keyBurst)),
  attemptsMax: doc(v.number(), limitTexts.attemptsMax)
})
export type TubeLimits = Shape<typeof limits>

export const tube = v.object({
  name: v.string(),
  ready: v.number(),
  delayed: v.number(),
  reserved: v.number(),
  buried: v.number(),
  blocked: doc(v.number(), 'The jobs that wait for their children. Each job counts in one state only.'),
  failed: doc(v.number(), 'The jobs that wait for a buried descendant.'),
  done: doc(v.number(), 'The jobs that have ended, and are kept for their results.'),
  bytes: doc(v.number(), 'The size of the bodies and results, before compression.'),
  limits: doc(v.nullable(limits), 'A limit of 0 does not apply.'),
  heldBy: doc(
    v.nullable(v.picklist(['pause', 'concurrency', 'rate', 'keyConcurrency', 'keyRate', 'keyHold'])),
    'Why the ready jobs are not handed out.'
  ),
  keys: doc(v.number(), 'The number of keys that have jobs in the tube.'),
  keysAtLimit: doc(v.number(), 'The number of keys whose ready jobs wait for `keyConcurrency`, `keyRate` or a hold.'),
  busiestKeys: doc(
    v.array(v.object({ key: v.string(), ready: v.number(), reserved: v.number() })),
    'Up to 10 keys. Empty in the list of tubes.'
  ),
  oldestReadyMs: doc(v.number(), 'The longest time that a ready job has been waiting under the current leader.'),
  waiting: doc(v.number(), 'The number of workers that wait for a job.'),
  put: doc(v.number(), "Like `deleted` and `timeouts`, counted since the election of the queue's leader."),
  deleted: v.number(),
  completed: doc(v.number(), 'The part of `deleted` that workers have completed.'),
  timeouts: v.number(),
  inRate: rate,
  outRate: rate,
  pauseLeftMs: v.number(),
  isPauseEndless: doc(v.boolean(), 'Whether the tube is paused until it is resumed.'),
  findings: v.array(finding)
})
export type Tube = Shape<typeof tube>

const reserved = {
  id: v.number(),
  tube: v.string(),
  priority: v.number(),
  ttrMs: v.number(),
  attempts: doc(v.number(), 'The number of reservations since the job was put or kicked.'),
  crashes: doc(v.number(), 'The reservations that ended because the time to run expired or the worker was lost.'),
  postponements: doc(v.number(), "How often a task's handler has postponed the job since it was put or kicked."),
  key: v.nullable(v.string()),
  keepsResult: doc(v.boolean(), 'Whether a result is stored, because the job was put with `keep` or has a parent.'),
  runKey: doc(v.nullable(v.string()), '`NAME@TIME` if a schedule has put the job, with the planned time in ms.'),
  trace: doc(v.nullable(v.string()), "The trace context of the job's producer."),
  body: bytes
}

const outcomes = {
  result: doc(v.nullable(bytes), 'The result of a done job, unless it is empty, was dropped or was not kept.'),
  resultDropped: doc(v.boolean(), 'Whether the job had a result that could not be stored.'),
  progress: doc(v.nullable(bytes), "What the job's worker has last reported to the queue's current leader."),
  lastError: doc(v.nullable(v.string()), 'Why the last attempt has failed.')
}

export const job = v.object(
  {
    ...reserved,
    state,
    createdMs: v.number(),
    remainingMs: doc(v.number(), 'The time until the job is due, or until its reservation or its result expires.'),
    dueMs: doc(v.nullable(v.number()), 'When a delayed job becomes ready; null in other states.'),
    holdsKey: v.optional(doc(v.boolean(), 'True if the job is delayed and holds its key; otherwise absent.')),
    reserves: v.number(),
    timeouts: doc(
      v.number(),
      "Like `releases`, `buries` and `kicks`, counted since the election of the queue's leader."
    ),
    releases: v.number(),
    buries: v.number(),
    kicks: v.number(),
    keepMs: v.number(),
    keepFailedMs: doc(v.number(), 'How long the job may stay buried before it is cancelled; 0 for ever.'),
    idempotencyKey: doc(v.nullable(v.string()), 'The idempotency key.'),
    debounceId: v.nullable(v.string()),
    stack: doc(v.nullable(v.string()), 'The stack trace of `lastError`. Null in lists of jobs.'),
    outcome: doc(
      v.nullable(v.picklist(['completed', 'failed', 'cancelled'])),
      'How a done job has ended. Its body is gone.'
    ),
    ...outcomes,
    parent: v.nullable(v.number()),
    children: v.number(),
    unfinishedChildren: v.number(),
    onChildFailure: v.nullable(onChildFailure),
    findings: doc(v.array(finding), 'What went wrong with the job, as far as the broker knows.')
  } satisfies v.ObjectEntries & Record<FieldName, unknown>
)
export type Job = Shape<typeof job>

export const jobStatus = v.object({
  id: v.number(),
  tube: v.string(),
  state: doc(v.picklist([...states, 'unknown']), 'As in a job. A child in a tube that you cannot read is `unknown`.'),
  verdict: doc(
    v.picklist(['pending', 'done', 'buried', 'failed', 'cancelled', 'unknown']),
    'What the state means to a client that waits for the job. Only `done` is a success.'
  ),
  isGone: doc(v.boolean(), 'Whether the job has ended during the wait without `keep`, so that any result is lost.'),
  ...outcomes
})
export type JobStatus = Shape<typeof jobStatus>

export const listTubes = endpoint({
  method: 'GET',
  path: '/tubes',
  summary: 'List tubes with the number of jobs in each state',
  right: 'Describe on the tube',
  query: { search, ...paging() },
  response: page(tube, { total: v.number() })
})

export const getTube = endpoint({
  method: 'GET',
  path: '/tubes/:tube',
  summary: 'Describe a tube',
  description: '`heldBy` names a pause or limit at once. `findings` explain a limit once a job has waited for 5 s.',
  right: 'Describe on the tube',
  params: ofTube,
  query: { emptied: flag('Also describes a tube without jobs and workers, as long as its totals are kept.') },
  response: tube
})

export const listJobs = endpoint({
  method: 'GET',
  path: '/tubes/:tube/jobs',
  summary: 'Show the first jobs of a tube, without reserving them',
  description: 'The broker shows only the front of each state: at most 1,000 jobs and 1 MiB of bodies. ' +
    'Done jobs are listed only with `state=done`.',
  right: 'Read on the tube',
  params: ofTube,
  query: { state: v.optional(state), limit: v.optional(doc(whole(1, 1000), 'For each state.'), 100), ...showing },
  response: v.object({ items: v.array(job), total: v.number(), incomplete })
})

export const searchJobs = endpoint({
  method: 'GET',
  path: '/tubes/:tube/search',
  summary: 'Find the unfinished jobs whose body or last error contains a text',
  description:
    'A page examines up to 100,000 jobs, so it can be empty and still have a `cursor`. A job can appear on ' +
    'more than one page.',
  right: 'Read on the tube',
  params: ofTube,
  query: {
    text: doc(boundedBytes(1024), 'The text, in upper or lower case.'),
    state: v.optional(v.picklist(unfinishedStates)),
    cursor: v.optional(doc(text(), 'The `cursor` of the previous page.')),
    ...showing
  },
  response: page(job, {})
})

const ofIdempotencyKey = { ...ofTube, idempotencyKey: boundedBytes(255) }

export const findByIdempotencyKey = endpoint({
  method: 'GET',
  path: '/tubes/:tube/idempotency-keys/:idempotencyKey',
  summary: 'Find the id of the job that has an idempotency key',
  right: 'Describe on the tube',
  params: ofIdempotencyKey,
  response: v.object({ id: v.number() })
})

export const cancelByIdempotencyKey = endpoint({
  method: 'POST',
  path: '/tubes/:tube/idempotency-keys/:idempotencyKey/cancel',
  summary: 'Cancel the job that has an idempotency key',
  right: 'Delete on the tube',
  params: ofIdempotencyKey,
  response: v.object({ id: v.number() })
})

export const putJob = endpoint({
  method: 'POST',
  path: '/tubes/:tube/jobs',
  summary: 'Put the body as a job',
  right: 'Write on the tube',
  params: ofTube,
  query: { ...putOptions, idempotencyKey, debounceId: v.optional(debounceId) },
  body: 'bytes',
  response: put
})

export const flowJob = {
  ...ofTube,
  body: v.optional(bytesIn, ''),
  ...putOptions,
  children: v.optional(
    doc(
      v.array(v.unknown()),
      'The jobs that must end first, with the same fields except `idempotencyKey` and `onChildFailure`.'
    ),
    []
  )
}

export const putFlow = endpoint({
  method: 'POST',
  path: '/flows',
  summary: 'Put a tree of jobs, in which each parent waits for its children',
  description: 'Either all jobs are stored or none. The response has the id of the root, whose `keepFailed` is ' +
    'the default for all jobs.',
  right: 'Write on every tube',
  body: v.strictObject({ ...flowJob, idempotencyKey, onChildFailure: v.optional(onChildFailure, 'fail') }),
  response: put
})

export const reserveJobs = endpoint({
  method: 'POST',
  path: '/tubes/:tube/reserve',
  summary: 'Reserve the next jobs, or wait for one',
  description: 'A job that is not finished with its `token` within its time to run becomes ready again.',
  right: 'Read on the tube',
  params: ofTube,
  query: { wait: v.optional(duration('60s'), 0), limit: v.optional(whole(1, 1000), 1), ...showing },
  response: v.object({ items: v.array(v.object({ ...reserved, token: v.number() })) })
})

export const kickJobs = endpoint({
  method: 'POST',
  path: '/tubes/:tube/kick',
  summary: 'Make the buried jobs of a tube ready',
  right: 'Alter on the tube',
  params: ofTube,
  body: v.strictObject({ limit: v.optional(whole(1)), dryRun }),
  response: v.object({ executed: v.boolean(), count: v.number() })
})

export const pauseTube = endpoint({
  method: 'POST',
  path: '/tubes/:tube/pause',
  summary: 'Hand out no jobs of a tube for a while, or until it is resumed',
  description: 'Without a `duration`, the pause has no end, and the tube need not exist. 0 ends a pause.',
  right: 'Alter on the tube',
  params: ofTube,
  body: v.strictObject({ duration: v.optional(duration()) })
})

export const resumeTube = endpoint({
  method: 'POST',
  path: '/tubes/:tube/resume',
  summary: 'End the pause of a tube',
  right: 'Alter on the tube',
  params: ofTube
})

export const setLimits = endpoint({
  method: 'PUT',
  path: '/tubes/:tube/limits',
  summary: 'Replace the limits of a tube',
  description: 'A limit that is left out or 0 does not apply, so `{}` removes all. The tube need not exist. ' +
    'However, a request that sets other limits and leaves out `keyRate` keeps the present key rate.',
  right: 'Alter on the tube',
  params: ofTube,
  body: v.strictObject({
    concurrency: v.optional(doc(int32(), limitTexts.concurrency), 0),
    keyConcurrency: v.optional(doc(int32(), limitTexts.keyConcurrency), 0),
    rate: v.optional(doc(int32(), limitTexts.rate), 0),
    per: v.optional(duration('1d', '1d; the period of `rate`', 'wait'), '1s'),
    burst: v.optional(doc(int32(), limitTexts.burst), 0),
    keyRate: v.optional(doc(int32(), limitTexts.keyRate)),
    keyPer: v.optional(duration('1d', '1d; the period of `keyRate`', 'wait'), '1s'),
    keyBurst: v.optional(doc(int32(), limitTexts.keyBurst), 0),
    attemptsMax: v.optional(doc(whole(0, jobBounds.attemptsMax), limitTexts.attemptsMax), 0)
  })
})

export const getJob = endpoint({
  method: 'GET',
  path: '/jobs/:id',
  summary: 'Show a job, and explain its failures',
  description: 'To see why a ready job does not start, read the `findings` of its tube.',
  right: 'Read on the tube',
  params: ofJob,
  query: showing,
  response: job
})

export const downloadJob = endpoint({
  method: 'GET',
  path: '/jobs/:id/body',
  summary: 'Download the raw body of a job',
  right: 'Read on the tube',
  params: ofJob,
  response: ['application/octet-stream']
})

export const getStatus = endpoint({
  method: 'GET',
  path: '/jobs/:id/status',
  summary: "Show a job's result or progress, or wait until it is no longer pending",
  right: 'Read on the tube',
  params: ofJob,
  query: { wait: v.optional(duration('60s'), 0), ...showing },
  response: jobStatus
})

export const listChildren = endpoint({
  method: 'GET',
  path: '/jobs/:id/children',
  summary: 'List the children of a job, with their results',
  description: 'A page ends early once it has 1 MiB of results.',
  right: "Read on the job's tube, and on those of its children",
  params: ofJob,
  query: { ...paging(100, 1000), ...showing },
  response: page(jobStatus, {})
})

export const downloadResult = endpoint({
  method: 'GET',
  path: '/jobs/:id/result',
  summary: 'Download the raw result of a job',
  right: 'Read on the tube',
  params: ofJob,
  response: ['application/octet-stream']
})

export const putResult = endpoint({
  method: 'PUT',
  path: '/jobs/:id/result',
  summary: 'Finish a reserved job, with the body as its result',
  description: 'A result has at most 64 KiB, and is stored only if the job has `keepsResult`.',
  right: 'Read on the tube',
  params: ofJob,
  query: { token },
  body: 'bytes'
})

export const putProgress = endpoint({
  method: 'PUT',
  path: '/jobs/:id/progress',
  summary: 'Touch a reserved job, with the body as its progress',
  description: 'The progress has at most 1 KiB. A new leader of the queue does not know it until it is sent again.',
  right: 'Read on the tube',
  params: ofJob,
  query: { token },
  body: 'bytes'
})

export const changeJobs = endpoint({
  method: 'PATCH',
  path: '/jobs',
  summary: 'Kick or delete several jobs',
  description: 'Reserved jobs are left alone. If no job is changed, the request fails as it would for the first one.',
  right: 'Delete on the tube, or Alter to kick',
  body: v.strictObject({
    action: v.picklist(['kick', 'delete']),
    ids: v.pipe(v.array(ofJob.id), v.minLength(1), v.maxLength(requestJobsMax)),
    state: v.optional(doc(v.picklist(['ready', 'delayed', 'buried']), 'Changes only the jobs that are in this state.'))
  }),
  response: v.object({
    count: v.number(),
    unchanged: doc(v.array(v.number()), 'The jobs that are gone, are in another state, or need a right that you lack.')
  })
})

export const changeJob = endpoint({
  method: 'POST',
  path: '/jobs/:id/:action',
  summary: 'Finish, release, bury, touch, kick, delete or cancel a job',
  description:
    '`finish`, `release` and `touch` need the token of the reservation, as does any change of a reserved job ' +
    'except `cancel`. A worker whose job was cancelled gets a 409 with the code `CANCELLED`, or a 404 if the job ' +
    'is not kept. With `error`, the body is its stack trace, of which the broker keeps 4 KiB. `delay` applies to ' +
    '`release` and `kick`, and `priority` also to `bury`.',
  right: 'Read on the tube with a token; otherwise Alter, or Delete to delete or cancel',
  params: { ...ofJob, action: v.picklist(['finish', 'release', 'bury', 'touch', 'kick', 'delete', 'cancel']) },
  query: {
    token: v.optional(whole(1)),
    delay: v.optional(duration(), 0),
    holdKey: flag('With `release` and a `delay`: no job with the same key starts while this one is delayed.'),
    priority: v.optional(priority),
    error: v.optional(doc(text(), 'Why the job is released or buried. The broker keeps 256 bytes of it.'))
  },
  body: 'bytes'
})
