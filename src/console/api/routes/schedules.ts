/** The routes for the schedules of topics and tubes. */
import { bytesOrNull } from '../../../base/buffers.ts'
import { systemClock } from '../../../base/clock.ts'
import { jobsTopic } from '../../../protocol/domain/internal-topics.ts'
import { jobDefaults } from '../../../protocol/domain/job-bounds.ts'
import { fieldsFrom, givenFields, typedOptions } from '../../../protocol/domain/job-fields.ts'
import { exactDuration } from '../../../base/text/units.ts'
import { Timetable } from '../../../protocol/domain/schedules/timetable.ts'
import { catchesUpAfterPause, type Timing, timingProblem } from '../../../protocol/domain/schedules/timing.ts'
import { shown } from '../../../client/errors/error.ts'
import { type JobScheduleTiming, timingOf } from '../../../client/schedule-timing.ts'
import type { JobSchedule, ScheduledChild } from '../../../client/schedules/job-schedules.ts'
import { type Condition, tickOf } from '../../../client/schedules/schedule-pages.ts'
import type { Schedule, ScheduleName, ScheduleTick } from '../../../client/schedules/schedule.ts'
import { childTrees, scheduledFlow } from '../../../client/schedules/scheduled-flow.ts'
import { messageMemory, unpackedBytesMax } from '../../memory-pool.ts'
import type { RouteContext } from '../../route-context.ts'
import { bytesFrom, headersFrom, showBytes } from '../bytes.ts'
import { Contents } from '../contents.ts'
import type { PageQuery } from '../paging.ts'
import { payloadsFor } from '../payloads.ts'
import { invalid, notFound } from '../problem.ts'
import { route } from '../route.ts'
import type { BytesIn } from '../schemas/common.ts'
import * as schemas from '../schemas/schedules.ts'
import { changedMeanwhile } from '../seen.ts'
import { hasQueue } from '../survey/jobs.ts'
import { userTopic } from '../survey/pending.ts'
import { explainDenial, ownRights } from '../survey/rights.ts'
import { schedulePage, type Source, topicSources } from '../survey/schedules.ts'
import { Survey } from '../survey/survey.ts'
import { flowOf } from './job-results.ts'

export const scheduleRoutes = [
  route(schemas.listSchedules, async (context, { query }) => {
    const survey = new Survey(context)
    const canList = await survey.mayHave('schedules', jobsTopic) && survey.gaps.length === 0
    const sources = await topicSources(survey, await context.cluster.userTopics())
    if (canList && (await ownRights(context)).hasUnreadableTubes) {
      survey.noteDenied('their schedules', 'Read on some tubes')
    }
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

  route(schemas.setTopicSchedule, async (context, { params: { topic, name }, query, body }) => {
    const { key: givenKey = null, value, headers, partition, ...timing } = body
    const { bytes: key } = await payloadsFor(context, topic)(givenKey, 'key')
    const message = { topic, partition, key, value: bytesFrom(value), headers: headersFrom(headers) }
    const { schedules } = context.dependencies.delayed
    return show(await schedules.set(name, message, timingOf(timing, 'messages'), conditionOf(query)))
  }),

  route(schemas.editTopicSchedule, async (context, { params, query, body: { key, value, headers, ...timing } }) => {
    await messageMemory.reserve(context, unpackedBytesMax)
    const { schedules } = context.dependencies.delayed
    const found = await inTopic(params, query, schedule => schedules.read(schedule))
    const { schedule: stored } = found
    const raw = (given: BytesIn | null) => bytesOrNull(bytesFrom(given))
    const content = {
      key: key === undefined ? stored.key : raw(key),
      value: value === undefined ? stored.value : raw(value),
      headers: headers === undefined
        ? stored.headers
        : (headers ?? []).map(({ name, value }) => ({ key: name, value: raw(value) }))
    }
    const place = { ...params, partition: stored.partition, ...editOf(found, query) }
    return show(await schedules.setIn(place, editedTiming(stored.timing, timing, 'messages'), content))
  }),

  route(schemas.getTopicSchedule, async (context, { params, query }) => {
    await messageMemory.reserve(context, unpackedBytesMax)
    const { schedule, version } = await inTopic(params, query, one => context.dependencies.delayed.schedules.read(one))
    return { ...show(schedule), version, ...await new Contents(context, params.topic, query).show(schedule) }
  }),

  route(schemas.deleteTopicSchedule, async ({ dependencies: { delayed } }, { params, query }) => {
    await inTopic(params, query, schedule => delayed.schedules.delete(schedule, conditionOf(query)))
  }),

  route(schemas.pauseTopicSchedule, async ({ dependencies: { delayed } }, { params, query }) => {
    await inTopic(params, query, schedule => delayed.schedules.setPaused(schedule, true, conditionOf(query)))
  }),

  route(schemas.resumeTopicSchedule, async ({ dependencies: { delayed } }, { params, query }) => {
    await inTopic(params, query, schedule => delayed.schedules.setPaused(schedule, false, conditionOf(query)))
  }),

  route(schemas.triggerTopicSchedule, async ({ dependencies: { delayed } }, { params, query }) => {
    return await inTopic(params, query, async schedule => {
      const items = await delayed.schedules.trigger(schedule, conditionOf(query))
      return items.length > 0 && { items }
    })
  }),

  route(schemas.listTubeSchedules, async (context, { params, query }) => {
    await explainDenial(context, 'Read', 'tube', params.tube)
    const read: Source['read'] = async part => await context.jobs.schedules.listPart(params.tube, part)
    return await pageOfSchedules(new Survey(context), await hasQueue(context) ? [{ read }] : [], query)
  }),

  route(schemas.setTubeSchedule, async ({ jobs }, { params: { tube, name }, query, body }) => {
    const { cron, timeZone, every, offset, window, missed, overlap, onChildFailure, ...root } = body
    const timing = { cron, timeZone, every, offset, window, missed, overlap }
    const job = scheduledFlow(flowOf({ ...root, tube, delay: 0 }, onChildFailure))
    return show(await jobs.schedules.set(name, job, timingOf(timing, 'jobs'), undefined, conditionOf(query)))
  }),

  route(schemas.editTubeSchedule, async (context, { params, query, body: { body, ...edit } }) => {
    await messageMemory.reserve(context, unpackedBytesMax)
    const { schedules } = context.jobs
    const found = await inTube(context, params, (name, tube) => schedules.read(name, tube))
    const { job: stored, timing } = found.schedule
    const { priority, ttr, retries, backOff, key, keep, keepFailed, ...timingEdit } = edit
    const job = {
      ...stored,
      body: body === undefined ? stored.body : Buffer.from(bytesFrom(body) ?? ''),
      priority: edited(priority, stored.priority) ?? jobDefaults.priority,
      ttrMs: edited(ttr, stored.ttrMs) ?? jobDefaults.ttrMs,
      retries: edited(retries, stored.retries),
      backOffMs: edited(backOff, stored.backOffMs),
      ...givenFields(({ name, field }) => edited(edit[name], stored[field]))
    }
    const after = editedTiming(timing, timingEdit, 'jobs')
    return show(await schedules.set(params.name, job, after, undefined, editOf(found, query)))
  }),

  route(schemas.getTubeSchedule, async (context, { params, query }) => {
    await messageMemory.reserve(context, unpackedBytesMax)
    const found = await inTube(context, params, (name, tube) => context.jobs.schedules.read(name, tube))
    const { schedule: { job, ...schedule }, version } = found
    const { body, priority, ttrMs, flow } = job
    const fields = fieldsFrom(({ field }) => job[field], null)
    const retrying = { retries: job.retries ?? null, backOffMs: job.backOffMs ?? null }
    const options = { priority, ttrMs, ...fields, ...retrying, onChildFailure: flow?.onChildFailure ?? null }
    return {
      ...show(schedule),
      version,
      body: showBytes(body, query),
      ...options,
      children: childTrees(job, showChild)
    }
  }),

  route(schemas.deleteTubeSchedule, async (context, { params, query }) => {
    await inTube(context, params, (name, tube) => context.jobs.schedules.delete(name, tube, conditionOf(query)))
  }),

  route(schemas.pauseTubeSchedule, async (context, { params, query }) => {
    await inTube(
      context,
      params,
      (name, tube) => context.jobs.schedules.setPaused(name, true, tube, conditionOf(query))
    )
  }),

  route(schemas.resumeTubeSchedule, async (context, { params, query }) => {
    await inTube(
      context,
      params,
      (name, tube) => context.jobs.schedules.setPaused(name, false, tube, conditionOf(query))
    )
  }),

  route(schemas.triggerTubeSchedule, async (context, { params, query }) => {
    const { schedules } = context.jobs
    return { id: await inTube(context, params, (name, tube) => schedules.trigger(name, tube, conditionOf(query))) }
  })
]

/** The leader compares the version, so a caller needs no right to read the schedule. */
function conditionOf ({ seen }: { readonly seen?: Record<string, unknown> | undefined }): Condition {
  if (seen === undefined) return {}
  const { version, ...others } = seen
  if ((version === null || typeof version === 'string') && Object.keys(others).length === 0) {
    return { ifVersion: version ?? '' }
  }
  throw invalid('query.seen: expected {"version": "…"}, or {"version": null} for a new schedule')
}

/** An edit writes back what it has read, so that must still be stored. It is the way out of a suspension too. */
function editOf (
  { schedule, version }: { schedule: Schedule | JobSchedule, version: string },
  query: Parameters<typeof conditionOf>[0]
): Condition {
  if (version !== (conditionOf(query).ifVersion ?? version)) {
    throw changedMeanwhile('the schedule has changed since it was read')
  }
  return { ifVersion: version, keepsOwner: schedule.suspension === undefined }
}

/** Returns a field after an edit, in which null stands for the default. */
const edited = <Value>(given: Value | null | undefined, stored: Value): Value | undefined =>
  given === undefined ? stored : given ?? undefined

function editedTiming (
  { cron, timeZone, everyMs, offsetMs, windowMs, missed, overlap, isDefaultOverlap }: Timing,
  edit: { [Name in keyof JobScheduleTiming]: JobScheduleTiming[Name] | null },
  kind: 'messages' | 'jobs'
): Timing {
  const stored: JobScheduleTiming = {
    ...cron === '' ? !edit.cron && { every: everyMs, offset: offsetMs } : !edit.every && { cron, timeZone },
    window: windowMs,
    missed,
    ...kind === 'jobs' && !isDefaultOverlap && { overlap }
  }
  return timingOf(Object.fromEntries(Object.entries({ ...stored, ...edit }).filter(([, one]) => one !== null)), kind)
}

/** Like {@link inTube}. */
async function inTopic<T> (
  { topic, name }: { topic: string, name: string },
  { partition }: Pick<ScheduleName, 'partition'>,
  call: (schedule: ScheduleName) => Promise<T | false | undefined>
): Promise<T> {
  const result = await call({ topic, name, partition })
  if (result === false || result === undefined) throw notFound(`topic ${topic} has no schedule ${shown(name)}`)
  return result
}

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
