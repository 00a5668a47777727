/** The routes for tubes and jobs. */
import { jobsTopic } from '../../../base/domain/internal-topics.ts'
import { cryptoRandom, uint53 } from '../../../base/prng.ts'
import { shown } from '../../../client/errors/error.ts'
import type { SeenJob, TubeCounts } from '../../../client/jobs/job-client.ts'
import { whyUnchanged } from '../../../client/jobs/unchanged-job.ts'
import type { Door } from '../../door.ts'
import { attachment, showBytes, type Showing } from '../bytes.ts'
import { pageOf } from '../paging.ts'
import { conflict, invalid, notFound } from '../problem.ts'
import { route } from '../route.ts'
import * as schemas from '../schemas/jobs.ts'
import { jobFindings, tubeFindings } from '../survey/job-findings.ts'
import { explainDenial } from '../survey/rights.ts'
import { currentSamples, type Samples } from '../survey/samples.ts'
import { Survey } from '../survey/survey.ts'

const sampled = ['tube.put', 'tube.deleted'] as const

/** The new state that each action requests, and the right that it needs without a token. */
const actions = {
  finish: { to: 'deleted', right: undefined },
  release: { to: 'ready', right: undefined },
  touch: { to: 'extended', right: undefined },
  bury: { to: 'buried', right: 'Alter' },
  kick: { to: 'ready', right: 'Alter' },
  delete: { to: 'deleted', right: 'Delete' }
} as const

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
    const states = (['buried', 'reserved', 'ready', 'delayed'] as const)
      .filter(state => (query.state ?? state) === state && tube !== undefined && tube[state] > 0)
    const jobs = await Promise.all(states.map(async state => await door.jobs.first(params.tube, state, query.limit)))
    const total = states.reduce((sum, state) => sum + tube![state], 0)
    return { items: jobs.flat().map(job => showJob(job, query)), total, incomplete: [] }
  }),

  route(schemas.putJob, async ({ jobs }, { params: { tube }, query: { priority, delay, ttr, ownId }, body }) => {
    return (await jobs.put([{ tube, body, priority, delayMs: delay, ttrMs: ttr, uniqueId: ownId }]))[0]!
  }),

  route(schemas.reserveJobs, async ({ jobs, signal }, { params, query }) => {
    const token = uint53(cryptoRandom) || 1
    const claimed = await jobs.reserve([params.tube], { token, limit: query.limit, waitMs: query.wait, signal })
    // The client has left. Its jobs go back at once, and without an attempt that would count against them.
    if (signal.aborted && claimed.length > 0) {
      await jobs.finish(claimed.map(({ id }) => ({ id, token, to: 'ready', postpone: true })))
    }
    return { items: claimed.map(job => ({ ...job, body: showBytes(job.body, query), token })) }
  }),

  route(schemas.kickJobs, async (door, { params: { tube }, body: { limit = Infinity, dryRun } }) => {
    await explainDenial(door, 'Alter', 'tube', tube)
    // Without buried jobs the broker would kick delayed ones, as beanstalkd does, and they would run too early.
    const count = Math.min(limit, (await requireTube(door, tube)).buried)
    return { executed: !dryRun, count: dryRun || count === 0 ? count : await door.jobs.kick(tube, count) }
  }),

  route(schemas.pauseTube, async ({ jobs }, { params: { tube }, body }) => {
    if (!await jobs.pause(tube, body.duration)) throw unknownTube(tube)
  }),

  route(schemas.getJob, async (door, { params, query }) => showJob(await requireJob(door, params.id), query)),

  route(schemas.downloadJob, async (door, { params: { id } }) => {
    return attachment((await requireJob(door, id)).body, 'application/octet-stream', `job-${id}.bin`)
  }),

  route(schemas.changeJob, async (door, { params: { id, action }, query: { token = 0, delay, priority, error } }) => {
    const { to, right } = actions[action]
    if (right === undefined && token === 0) throw invalid(`${action} needs ?token=, from the response to reserve`)
    const [result] = await door.jobs.finish([{ id, token, to, delayMs: delay, priority, error }])
    if (result!.isDone) return
    const job = await requireJob(door, id)
    if (token === 0) await explainDenial(door, right!, 'tube', job.tube)
    throw conflict('NOT_RESERVED', whyUnchanged(id, job, token))
  })
]

/** The first job request would create the queue's topic. */
async function hasQueue (door: Door): Promise<boolean> {
  const survey = new Survey(door)
  const exists = await survey.mayHave('jobs', jobsTopic)
  survey.requireComplete()
  return exists
}

const findTube = async (door: Door, name: string): Promise<TubeCounts | undefined> =>
  await hasQueue(door) ? (await door.jobs.tubes(name))[0] : undefined

const unknownTube = (name: string): Error => notFound(`tube ${shown(name)} has no jobs and no workers`)

async function requireTube (door: Door, name: string): Promise<TubeCounts> {
  const tube = await findTube(door, name)
  if (tube === undefined) throw unknownTube(name)
  return tube
}

async function requireJob (door: Door, id: number): Promise<SeenJob> {
  const job = await hasQueue(door) ? await door.jobs.find(id) : undefined
  if (job === undefined) throw notFound(`there is no job ${id}: it is finished, or you lack Read on its tube`)
  return job
}

function showTube (tube: TubeCounts, sample: Samples): schemas.Tube {
  const { urgent, using, watching, pauses, pauseMs, ...counts } = tube
  const [inRate, outRate] = [sample('tube.put', tube.name), sample('tube.deleted', tube.name)]
  return { ...counts, inRate, outRate, findings: tubeFindings(tube) }
}

function showJob (job: SeenJob, showing: Showing): schemas.Job {
  const { delayMs, body, lastError, ...facts } = job
  return { ...facts, lastError: lastError || null, body: showBytes(body, showing), findings: jobFindings(job) }
}
