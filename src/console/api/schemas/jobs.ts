/** The endpoints for tubes and jobs. */
import * as v from 'valibot'
import {
  boundedBytes,
  bytes,
  doc,
  dryRun,
  duration,
  finding,
  incomplete,
  page,
  paging,
  search,
  showing,
  text,
  whole
} from './common.ts'
import { endpoint, type Shape } from './endpoint.ts'
import { rate } from './topics.ts'

const ofTube = { tube: boundedBytes(200) }
const ofJob = { id: whole(1) }
const priority = doc(whole(0, 2 ** 32 - 1), 'The job with the smallest number goes first.')
const state = v.picklist(['ready', 'delayed', 'reserved', 'buried'])

export const tube = v.object({
  name: v.string(),
  ready: v.number(),
  delayed: v.number(),
  reserved: v.number(),
  buried: v.number(),
  oldestReadyMs: doc(v.number(), 'The longest time that a ready job has been waiting.'),
  waiting: doc(v.number(), 'The number of workers that wait for a job.'),
  put: doc(v.number(), "Like `deleted` and `timeouts`, counted since the election of the queue's leader."),
  deleted: v.number(),
  timeouts: v.number(),
  inRate: rate,
  outRate: rate,
  pauseLeftMs: v.number(),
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
  body: bytes
}

export const job = v.object({
  ...reserved,
  state,
  createdMs: v.number(),
  remainingMs: doc(v.number(), 'The time until the job is due, or until its reservation expires.'),
  reserves: v.number(),
  timeouts: doc(v.number(), "Like `releases`, `buries` and `kicks`, counted since the election of the queue's leader."),
  releases: v.number(),
  buries: v.number(),
  kicks: v.number(),
  lastError: doc(v.nullable(v.string()), "The last error that a worker has reported to the queue's current leader."),
  findings: doc(v.array(finding), 'What went wrong with the job, as far as the broker knows.')
})
export type Job = Shape<typeof job>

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
  right: 'Describe on the tube',
  params: ofTube,
  response: tube
})

export const listJobs = endpoint({
  method: 'GET',
  path: '/tubes/:tube/jobs',
  summary: 'Show the first jobs of a tube, without reserving them',
  description: 'The broker shows only the front of each state: at most 1,000 jobs and 1 MiB of bodies.',
  right: 'Read on the tube',
  params: ofTube,
  query: { state: v.optional(state), limit: v.optional(doc(whole(1, 1000), 'For each state.'), 100), ...showing },
  response: v.object({ items: v.array(job), total: v.number(), incomplete })
})

export const putJob = endpoint({
  method: 'POST',
  path: '/tubes/:tube/jobs',
  summary: 'Put the body as a job',
  right: 'Write on the tube',
  params: ofTube,
  query: {
    priority: v.optional(priority, 1024),
    delay: v.optional(duration(), 0),
    ttr: v.optional(duration('24d'), '60s'),
    ownId: v.optional(doc(boundedBytes(255), 'No job is added while the tube has one with this idempotency key.'))
  },
  body: 'bytes',
  response: v.object({ id: v.number(), isNew: v.boolean() })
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
  summary: 'Hand out no jobs of a tube for a while; 0 ends a pause',
  right: 'Alter on the tube',
  params: ofTube,
  body: v.strictObject({ duration: duration() })
})

export const getJob = endpoint({
  method: 'GET',
  path: '/jobs/:id',
  summary: 'Show a job, and explain its failures',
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

export const changeJob = endpoint({
  method: 'POST',
  path: '/jobs/:id/:action',
  summary: 'Finish, release, bury, touch, kick or delete a job',
  description:
    '`finish`, `release` and `touch` need the token of the reservation, as does any change of a reserved job.',
  right: 'Read on the tube with a token; otherwise Alter, or Delete to delete',
  params: { ...ofJob, action: v.picklist(['finish', 'release', 'bury', 'touch', 'kick', 'delete']) },
  query: {
    token: v.optional(whole(1)),
    delay: v.optional(duration(), 0),
    priority: v.optional(priority),
    error: v.optional(doc(text(), 'Why the job is released or buried. The broker keeps 256 bytes of it.'))
  }
})
