/** The routes for the schedules of topics and tubes. */
import { systemClock } from '../../../base/clock.ts'
import { jobsTopic } from '../../../protocol/domain/internal-topics.ts'
import { fieldsFrom, typedOptions } from '../../../protocol/domain/job-fields.ts'
import { exactDuration } from '../../../base/text/units.ts'
import { Timetable } from '../../../protocol/domain/schedules/timetable.ts'
import { catchesUpAfterPause, timingProblem } from '../../../protocol/domain/schedules/timing.ts'
import { shown } from '../../../client/errors/error.ts'
import { timingOf } from '../../../client/schedule-timing.ts'
import type { JobSchedule, ScheduledChild } from '../../../client/schedules/job-schedules.ts'
import { tickOf } from '../../../client/schedules/schedule-pages.ts'
import type { Schedule, ScheduleTick } from '../../../client/schedules/schedule.ts'
import { childTrees, scheduledFlow } from '../../../client/schedules/scheduled-flow.ts'
import { messageMemory, unpackedBytesMax } from '../../memory-pool.ts'
import type { RouteContext } from '../../route-context.ts'
import { bytesFrom, headersFrom, showBytes } from '../bytes.ts'
import { Contents } from '../contents.ts'
import type { PageQuery } from '../paging.ts'
import { payloadsFor } from '../payloads.ts'
import { invalid, notFound } from '../problem.ts'
import { route } from '../route.ts'
import * as schemas from '../schemas/schedules.ts'
import { hasQueue } from '../survey/jobs.ts'
import { userTopic } from '../survey/pending.ts'
import { explainDenial } from '../survey/rights.ts'
import { schedulePage, type Source, topicSources } from '../survey/schedules.ts'
import { Survey } from '../survey/survey.ts'
import { flowOf } from './job-results.ts'

export const scheduleRoutes = [
  route(schemas.listSchedules, async (context, { query }) => {
    const survey = new Survey(context)
    const canList = await survey.mayHave('schedules', jobsTopic) && survey.gaps.length === 0
    const sources = await topicSources(survey, await context.cluster.userTopics())
    const read: Source['read'] = async part =>
      await survey.attempt('the schedules of jobs', async () => await context.jobs.schedules.listPart('', part))
    return await pageOfSchedules(survey, canList ? [{ read }, ...sources] : sources, query)
  }),

  route(schemas.previewTimetable, async (_context, { query }) => {
    const timing = timingOf(query, 'messages')
    const problem = timingProblem(timing)
    if (problem !== undefined) throw invalid(problem)
    const timetable = new Timetable(timing)
    const positions = [timetable.start(systemClock.wallMs())]
    while (positions.length < 3) positions.push(timetable.next(positions.at(-1)!))
    return { nextRuns: positions.map(({ dueMs: atMs, utcOffsetMs }) => showTick(tickOf({ atMs, utcOffsetMs }))) }
  }),

  route(schemas.listTopicSchedules, async (context, { params, query }) => {
    await explainDenial(context, 'Read', 'topic', params.topic)
    const survey = new Survey(context)
    return await pageOfSchedules(survey, await topicSources(survey, [await userTopic(context, params.topic)]), query)
  }),

  route(schemas.setTopicSchedule, async (context, { params: { topic, name }, body }) => {
    const { key: givenKey = null, value, headers, partition, ...timing } = body
    const { bytes: key } = await payloadsFor(context, topic)(givenKey, 'key')
    const message = { topic, partition, key, value: bytesFrom(value), headers: headersFrom(headers) }
    return show(await context.client.delayedProducer().setSchedule(name, message, timing))
  }),

  route(schemas.getTopicSchedule, async (context, { params, query }) => {
    await messageMemory.reserve(context, unpackedBytesMax)
    const found = await context.client.delayedProducer().getSchedule({ ...params, partition: query.partition })
    if (found === undefined) throw notInTopic(params)
    return { ...show(found), ...await new Contents(context, params.topic, query).show(found) }
  }),

  route(schemas.deleteTopicSchedule, async ({ client }, { params, query }) => {
    if (!await client.delayedProducer().deleteSchedule({ ...params, ...query })) throw notInTopic(params)
  }),

  route(schemas.pauseTopicSchedule, async ({ dependencies }, { params, query }) => {
    if (!await dependencies.delayed.schedules.setPaused({ ...params, ...query }, true)) throw notInTopic(params)
  }),

  route(schemas.resumeTopicSchedule, async ({ dependencies }, { params, query }) => {
    if (!await dependencies.delayed.schedules.setPaused({ ...params, ...query }, false)) throw notInTopic(params)
  }),

  route(schemas.triggerTopicSchedule, async ({ dependencies }, { params, query }) => {
    const items = await dependencies.delayed.schedules.trigger({ ...params, ...query })
    if (items.length === 0) throw notInTopic(params)
    return { items }
  }),

  route(schemas.listTubeSchedules, async (context, { params, query }) => {
    await explainDenial(context, 'Read', 'tube', params.tube)
    const read: Source['read'] = async part => await context.jobs.schedules.listPart(params.tube, part)
    return await pageOfSchedules(new Survey(context), await hasQueue(context) ? [{ read }] : [], query)
  }),

  route(schemas.setTubeSchedule, async ({ jobs }, { params: { tube, name }, body }) => {
    const { cron, timeZone, every, offset, window, missed, overlap, onChildFailure, ...root } = body
    const timing = { cron, timeZone, every, offset, window, missed, overlap }
    const job = scheduledFlow(flowOf({ ...root, tube, delay: 0 }, onChildFailure))
    return show(await jobs.schedules.set(name, job, timingOf(timing, 'jobs')))
  }),

  route(schemas.getTubeSchedule, async (context, { params, query }) => {
    await messageMemory.reserve(context, unpackedBytesMax)
    const { job, ...schedule } = await inTube(context, params, (name, tube) => context.jobs.schedules.find(name, tube))
    const { body, priority, ttrMs, flow } = job
    const fields = fieldsFrom(({ field }) => job[field], null)
    const retrying = { retries: job.retries ?? null, backOffMs: job.backOffMs ?? null }
    const options = { priority, ttrMs, ...fields, ...retrying, onChildFailure: flow?.onChildFailure ?? null }
    return { ...show(schedule), body: showBytes(body, query), ...options, children: childTrees(job, showChild) }
  }),

  route(schemas.deleteTubeSchedule, async (context, { params }) => {
    await inTube(context, params, (name, tube) => context.jobs.schedules.delete(name, tube))
  }),

  route(schemas.pauseTubeSchedule, async (context, { params }) => {
    await inTube(context, params, (name, tube) => context.jobs.schedules.setPaused(name, true, tube))
  }),

  route(schemas.resumeTubeSchedule, async (context, { params }) => {
    await inTube(context, params, (name, tube) => context.jobs.schedules.setPaused(name, false, tube))
  }),

  route(schemas.triggerTubeSchedule, async (context, { params }) => {
    return { id: await inTube(context, params, (name, tube) => context.jobs.schedules.trigger(name, tube)) }
  })
]

const notInTopic = ({ topic, name }: { topic: string, name: string }): Error =>
  notFound(`topic ${topic} has no schedule ${shown(name)}`)

/** Runs `call` on a tube's schedule. Throws a 404 if it returns false or undefined, meaning no such schedule. */
async function inTube<T> (
  context: RouteContext,
  { tube, name }: { tube: string, name: string },
  call: (name: string, tube: string) => Promise<T | false | undefined>
): Promise<T> {
  const result = await hasQueue(context) && await call(name, tube)
  if (result === false || result === undefined) throw notFound(`tube ${shown(tube)} has no schedule ${shown(name)}`)
  return result
}

function showChild ({ tube, body, priority, delayMs, ttrMs, ...job }: ScheduledChild): object {
  const { text, base64 } = showBytes(body, { as: 'text' })
  const [delay, ttr] = [delayMs, ttrMs].map(ms => ms ? exactDuration(ms) : undefined)
  const retrying = {
    retries: job.retries,
    backOff: job.backOffMs === undefined ? undefined : exactDuration(job.backOffMs)
  }
  return { tube, body: text ?? { base64 }, priority, delay, ttr, ...retrying, ...typedOptions(job, exactDuration) }
}

async function pageOfSchedules (survey: Survey, sources: readonly Source[], query: PageQuery) {
  const page = await schedulePage(sources, query)
  return { ...page, items: await withVerdicts(survey, page.items.map(show)), incomplete: survey.gaps }
}

/** Adds what has become of the job of each schedule's last run. */
async function withVerdicts (survey: Survey, schedules: readonly schemas.Schedule[]): Promise<schemas.Schedule[]> {
  const ids = schedules.flatMap(({ lastRun }) => lastRun?.jobId || [])
  const found = await survey.attempt('the states of the last runs', async () => await survey.context.jobs.statuses(ids))
  const byId = new Map(found?.map(({ id, verdict, lastError = null }) => [id, { verdict, lastError }]))
  return schedules.map(({ lastRun, ...schedule }) => ({
    ...schedule,
    lastRun: lastRun && { ...lastRun, ...byId.get(lastRun.jobId ?? 0) }
  }))
}

function show (schedule: Schedule | JobSchedule): schemas.Schedule {
  const { timing: stored, nextRuns, lastRun, isPaused = false, owner = null, suspension = null, ...rest } = schedule
  const { isDefaultOverlap: _, ...timing } = stored
  return {
    ...{ topic: null, partition: null, tube: null },
    ...rest,
    isPaused,
    owner,
    suspension,
    ...timing,
    catchesUpAfterPause: catchesUpAfterPause(stored),
    ...timing.cron === '' ? { cron: null, timeZone: null } : { everyMs: null, offsetMs: null },
    nextRuns: nextRuns.map(showTick),
    lastRun: lastRun && { offset: null, jobId: null, verdict: null, lastError: null, ...showTick(lastRun) }
  }
}

const showTick = <Tick extends ScheduleTick>({ at, ...tick }: Tick) => ({ atMs: at.getTime(), ...tick })
