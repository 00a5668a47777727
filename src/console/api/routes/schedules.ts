/** The routes for the schedules of topics and tubes. */
import { systemClock } from '../../../base/clock.ts'
import { jobsTopic } from '../../../base/domain/internal-topics.ts'
import { Timetable } from '../../../base/timing/timetable.ts'
import { timingProblem } from '../../../base/timing/timing.ts'
import type { TopicInfo } from '../../../client/cluster/cluster.ts'
import { shown } from '../../../client/errors/error.ts'
import { timingOf } from '../../../client/schedule-timing.ts'
import type { JobSchedule } from '../../../client/schedules/job-schedules.ts'
import { tickOf } from '../../../client/schedules/schedule-pages.ts'
import type { Schedule, ScheduleTick } from '../../../client/schedules/schedule.ts'
import { bytesFrom, headersFrom } from '../bytes.ts'
import { chunksOf, padded, pageOf, type PageQuery } from '../paging.ts'
import { invalid, notFound } from '../problem.ts'
import { route } from '../route.ts'
import * as schemas from '../schemas/schedules.ts'
import { hasQueue } from '../survey/jobs.ts'
import { allTotals, userTopic } from '../survey/pending.ts'
import { explainDenial } from '../survey/rights.ts'
import { Survey } from '../survey/survey.ts'

const partitionsAtOnce = 64

export const scheduleRoutes = [
  route(schemas.listSchedules, async (door, { query }) => {
    const survey = new Survey(door)
    const canList = await survey.mayHave('schedules', jobsTopic) && survey.gaps.length === 0
    const [ofTubes = [], ofTopics] = await Promise.all([
      canList ? survey.attempt('the schedules of jobs', async () => await door.jobs.schedules.list()) : [],
      topicSchedules(survey, await door.cluster.userTopics())
    ])
    return { ...pageOfSchedules([...ofTopics, ...ofTubes], query), incomplete: survey.gaps }
  }),

  route(schemas.previewTimetable, async (_door, { query }) => {
    const timing = timingOf(query, 'messages')
    const problem = timingProblem(timing)
    if (problem !== undefined) throw invalid(problem)
    const timetable = new Timetable(timing)
    const positions = [timetable.start(systemClock.wallMs())]
    while (positions.length < 3) positions.push(timetable.next(positions.at(-1)!))
    return { nextRuns: positions.map(({ dueMs: atMs, utcOffsetMs }) => showTick(tickOf({ atMs, utcOffsetMs }))) }
  }),

  route(schemas.listTopicSchedules, async (door, { params, query }) => {
    await explainDenial(door, 'Read', 'topic', params.topic)
    const survey = new Survey(door)
    const schedules = await topicSchedules(survey, [await userTopic(door, params.topic)])
    return { ...pageOfSchedules(schedules, query), incomplete: survey.gaps }
  }),

  route(schemas.setTopicSchedule, async ({ client }, { params: { topic, name }, body }) => {
    const { key = null, value, headers, partition, ...timing } = body
    const message = { topic, partition, key: bytesFrom(key), value: bytesFrom(value), headers: headersFrom(headers) }
    return show(await client.delayedProducer().setSchedule(name, message, timing))
  }),

  route(schemas.deleteTopicSchedule, async ({ client }, { params, query: { partition } }) => {
    if (await client.delayedProducer().deleteSchedule({ ...params, partition })) return
    throw notFound(`topic ${params.topic} has no schedule ${shown(params.name)}`)
  }),

  route(schemas.listTubeSchedules, async (door, { params, query }) => {
    await explainDenial(door, 'Read', 'tube', params.tube)
    const schedules = await hasQueue(door) ? await door.jobs.schedules.list(params.tube) : []
    return { ...pageOfSchedules(schedules, query), incomplete: [] }
  }),

  route(schemas.setTubeSchedule, async ({ jobs }, { params: { tube, name }, body }) => {
    const { body: bytes, priority, ttr: ttrMs, key, keep: keepMs, ...timing } = body
    const job = { tube, body: Buffer.from(bytesFrom(bytes)!), priority, ttrMs, key, keepMs }
    return show(await jobs.schedules.set(name, job, timingOf(timing, 'jobs')))
  }),

  route(schemas.deleteTubeSchedule, async (door, { params: { tube, name } }) => {
    if (await hasQueue(door) && await door.jobs.schedules.delete(name, tube)) return
    throw notFound(`tube ${shown(tube)} has no schedule ${shown(name)}`)
  })
]

/** Schedules count towards the pending bytes, so few partitions need a request of their own. */
async function topicSchedules (survey: Survey, topics: readonly TopicInfo[]): Promise<Schedule[]> {
  const { schedules } = survey.door.parts.delayed
  const used = (await allTotals(survey, topics)).filter(({ pendingBytes }) => pendingBytes > 0)
  const lists: Array<Schedule[] | undefined> = []
  for (const chunk of chunksOf(used, partitionsAtOnce)) {
    const found = chunk.map(async ({ topic, partition }) =>
      await survey.attempt(`the schedules of ${topic}`, async () => await schedules.listPartition(topic, partition))
    )
    lists.push(...await Promise.all(found))
  }
  return lists.flatMap(list => list ?? [])
}

function pageOfSchedules (schedules: ReadonlyArray<Schedule | JobSchedule>, query: PageQuery) {
  const keyOf = (schedule: Schedule | JobSchedule): string =>
    `${schedule.name}\0${'tube' in schedule ? '' : `${schedule.topic} ${padded(schedule.partition)}`}`
  const search = query.search?.toLowerCase() ?? ''
  const page = pageOf(schedules.filter(({ name }) => name.toLowerCase().includes(search)), keyOf, {
    ...query,
    search: ''
  })
  return { ...page, items: page.items.map(show) }
}

function show (schedule: Schedule | JobSchedule): schemas.Schedule {
  const { timing, nextRuns, lastRun, ...rest } = schedule
  return {
    ...{ topic: null, partition: null, tube: null },
    ...rest,
    ...timing,
    ...timing.cron === '' ? { cron: null, timeZone: null } : { everyMs: null, offsetMs: null },
    nextRuns: nextRuns.map(showTick),
    lastRun: lastRun && { offset: null, jobId: null, ...showTick(lastRun) }
  }
}

const showTick = <Tick extends ScheduleTick>({ at, ...tick }: Tick) => ({ atMs: at.getTime(), ...tick })
