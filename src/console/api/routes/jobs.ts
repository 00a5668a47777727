/** The routes for tubes and jobs. */
import { jobsTopic } from '../../../domain/internal-topics.ts'
import { endlessPauseMs, jobBounds } from '../../../domain/job-bounds.ts'
import { cryptoRandom, uint53 } from '../../../base/prng.ts'
import { shown } from '../../../client/errors/error.ts'
import type { ClaimedJob, SeenJob, TubeCounts } from '../../../client/jobs/job-client.ts'
import { searchSteps } from '../../../client/jobs/search-steps.ts'
import type { Door } from '../../door.ts'
import { attachment, showBytes, type Showing } from '../bytes.ts'
import { pageOf } from '../paging.ts'
import { invalid, notFound } from '../problem.ts'
import { route } from '../route.ts'
import * as schemas from '../schemas/jobs.ts'
import { jobFindings, tubeFindings } from '../survey/job-findings.ts'
import { cancelJob, changeJob, hasQueue, requireJob } from '../survey/jobs.ts'
import { explainDenial } from '../survey/rights.ts'
import { currentSamples, type Samples } from '../survey/samples.ts'
import { Survey } from '../survey/survey.ts'
import { ownIdRoutes } from './job-own-ids.ts'
import { jobResultRoutes } from './job-results.ts'

const sampled = ['tube.put', 'tube.deleted'] as const

/** The new state that each action requests, and whether only the job's worker may ask for it. */
const actions = {
  finish: { to: 'deleted', needsToken: true },
  release: { to: 'ready', needsToken: true },
  touch: { to: 'extended', needsToken: true },
  bury: { to: 'buried', needsToken: false },
  kick: { to: 'ready', needsToken: false },
  delete: { to: 'deleted', needsToken: false }
} as const

/** The job states that are listed if the request names none. Those that need attention come first. */
const unfinished = ['buried', 'failed', 'reserved', 'ready', 'delayed', 'blocked'] as const

const searchPage = { count: 100, stepsMax: 100 }

export const jobRoutes = [
  route(schemas.listTubes, async (door, { query }) => {
    const survey = new Survey(door)
    const canList = await survey.mayHave('tubes', jobsTopic) && survey.gaps.length === 0
    const [tubes = [], sample] = await Promise.all([
      canList ? survey.attempt('the tubes', async () => await door.jobs.tubes()) : [],
      currentSamples(survey, sampled)
    ])
    const page = pageOf(tubes, ({ name }) => name, query)
    return { ...page, items: page.items.map(tube => showTube(tube, sample)), incomplete: survey.gaps }
  }),

  route(schemas.getTube, async (door, { params }) => {
    return showTube(await requireTube(door, params.tube), await currentSamples(new Survey(door), sampled))
  }),

  route(schemas.listJobs, async (door, { params, query }) => {
    await explainDenial(door, 'Read', 'tube', params.tube)
    const tube = await findTube(door, params.tube)
    const states = (query.state === undefined ? unfinished : [query.state])
      .filter(state => tube !== undefined && tube[state] > 0)
    const jobs = await Promise.all(states.map(async state => await door.jobs.first(params.tube, state, query.limit)))
    const total = states.reduce((sum, state) => sum + tube![state], 0)
    return { items: jobs.flat().map(job => showJob(job, query)), total, incomplete: [] }
  }),

  route(schemas.searchJobs, async (door, { params: { tube }, query }) => {
    await explainDenial(door, 'Read', 'tube', tube)
    if (!await hasQueue(door)) return { items: [], cursor: null, incomplete: [] }
    const { jobs, cursor = null } = await searchSteps(door.jobs, tube, query, searchPage)
    return { items: jobs.map(job => showJob(job, query)), cursor, incomplete: [] }
  }),

  route(
    schemas.putJob,
    async ({ jobs }, { params: { tube }, query: { delay, ttr, ownId, keep, keepFailed, ...options }, body }) => {
      const times = { delayMs: delay, ttrMs: ttr, keepMs: keep || undefined, keepFailedMs: keepFailed }
      return (await jobs.put([{ ...options, ...times, tube, body, uniqueId: ownId }]))[0]!
    }
  ),

  route(schemas.reserveJobs, async ({ jobs, signal }, { params, query }) => {
    const token = uint53(cryptoRandom) || 1
    const claimed = await jobs.reserve([params.tube], { token, limit: query.limit, waitMs: query.wait, signal })
    // If the HTTP client has disconnected, release the reserved jobs at once, without counting an attempt.
    if (signal.aborted && claimed.length > 0) {
      await jobs.finish(claimed.map(({ id }) => ({ id, token, to: 'ready', postpone: true })))
    }
    return { items: claimed.map(job => ({ ...job, ...textsOf(job), body: showBytes(job.body, query), token })) }
  }),

  route(schemas.kickJobs, async (door, { params: { tube }, body: { limit = Infinity, dryRun } }) => {
    await explainDenial(door, 'Alter', 'tube', tube)
    // Send no kick if no job is buried. Like beanstalkd, an older broker would then make delayed jobs run early.
    const count = Math.min(limit, (await requireTube(door, tube)).buried)
    return { executed: !dryRun, count: dryRun || count === 0 ? count : await door.jobs.kick(tube, count) }
  }),

  route(schemas.pauseTube, async ({ jobs }, { params: { tube }, body }) => {
    if (!await jobs.pause(tube, body.duration ?? Infinity)) throw unknownTube(tube)
  }),

  route(schemas.resumeTube, async ({ jobs }, { params: { tube } }) => {
    if (!await jobs.pause(tube, 0)) throw unknownTube(tube)
  }),

  route(schemas.setLimits, async ({ jobs }, { params: { tube }, body: { per, ...limits } }) => {
    await jobs.setLimits(tube, { ...limits, perMs: limits.rate === 0 ? 0 : per })
  }),

  route(schemas.getJob, async (door, { params, query }) => showJob(await requireJob(door, params.id), query)),

  route(schemas.downloadJob, async (door, { params: { id } }) => {
    const { state, body } = await requireJob(door, id)
    if (state === 'done') throw notFound(`job ${id} is done, and only its result is kept`)
    return attachment(body, 'application/octet-stream', `job-${id}.bin`)
  }),

  route(schemas.changeJob, async (door, { params: { id, action }, query, body }) => {
    if (action === 'cancel') return await cancelJob(door, id)
    const { token = 0, delay, priority, error } = query
    const { to, needsToken } = actions[action]
    if (needsToken && token === 0) throw invalid(`${action} needs ?token=, from the response to reserve`)
    // With `stream: true`, the decoder drops a last character that the size limit has cut in half.
    const stack = error && new TextDecoder().decode(body.subarray(0, jobBounds.stackBytesMax), { stream: true })
    await changeJob(door, { id, token, to, delayMs: delay, priority, error, stack })
  }),

  ...ownIdRoutes,
  ...jobResultRoutes
]

const findTube = async (door: Door, name: string): Promise<TubeCounts | undefined> =>
  await hasQueue(door) ? (await door.jobs.tubes(name))[0] : undefined

const unknownTube = (name: string): Error => notFound(`tube ${shown(name)} has no jobs and no workers`)

async function requireTube (door: Door, name: string): Promise<TubeCounts> {
  const tube = await findTube(door, name)
  if (tube === undefined) throw unknownTube(name)
  return tube
}

function showTube (tube: TubeCounts, sample: Samples): schemas.Tube {
  const { urgent, using, watching, pauses, pauseMs, ...counts } = tube
  const [inRate, outRate] = [sample('tube.put', tube.name), sample('tube.deleted', tube.name)]
  const isPauseEndless = tube.pauseLeftMs === endlessPauseMs
  return { ...counts, isPauseEndless, heldBy: tube.heldBy ?? null, inRate, outRate, findings: tubeFindings(tube) }
}

const textsOf = ({ key, runKey, trace }: ClaimedJob): Pick<schemas.Job, 'key' | 'runKey' | 'trace'> => ({
  key: key || null,
  runKey: runKey || null,
  trace: trace || null
})

function showJob (job: SeenJob, showing: Showing): schemas.Job {
  const { delayMs, body, progress, ...facts } = job
  const isDone = job.state === 'done'
  return {
    ...facts,
    ...textsOf(job),
    lastError: job.lastError || null,
    stack: job.stack || null,
    debounceId: job.debounceId || null,
    parent: job.parent || null,
    outcome: job.outcome ?? null,
    onChildFailure: job.onChildFailure ?? null,
    // The broker has replaced the body of a done job with its result.
    body: showBytes(isDone ? new Uint8Array() : body, showing),
    result: isDone && body.length > 0 ? showBytes(body, showing) : null,
    progress: progress && showBytes(progress, showing),
    findings: jobFindings(job)
  }
}
