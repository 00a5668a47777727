/** The endpoints for the schedules of topics and tubes. */
import * as v from 'valibot'
import { boundedBytes, bytesIn, doc, duration, int32, known, page, paging, search, text } from './common.ts'
import { endpoint, type Shape } from './endpoint.ts'
import { ofTube, putOptions } from './jobs.ts'
import { newMessage } from './messages.ts'
import { ofTopic } from './topics.ts'

const name = boundedBytes(200)
const missed = doc(v.picklist(['once', 'skip']), 'Whether ticks before the window merge into one run, or are dropped.')
const overlap = doc(v.picklist(['allow', 'skip']), 'With `skip`, a tick is dropped while the last job is unfinished.')

const timing = {
  cron: v.optional(doc(text(1, 500), 'Five fields, six with seconds first, or a nickname such as `@daily`.')),
  timeZone: v.optional(doc(text(1, 100), 'The time zone of `cron`, such as `Europe/Berlin`; UTC by default.')),
  every: v.optional(duration('3650d', '3650d; in place of `cron`, it ticks at its multiples since 1970')),
  offset: v.optional(duration('3650d', '`every`, whose ticks it shifts')),
  window: v.optional(duration('3650d', '1,000 ticks; after an outage, every tick runs that is less late'), '1m'),
  missed: v.optional(missed, 'once')
}

const tick = {
  atMs: v.number(),
  localTime: doc(v.string(), "The same moment in the schedule's time zone, such as `2027-03-28 09:00:00+02:00`.")
}

export const schedule = v.object({
  name: v.string(),
  topic: doc(v.nullable(v.string()), 'Null for a schedule of jobs, like `partition`.'),
  partition: known,
  tube: doc(v.nullable(v.string()), 'Null for a schedule of messages.'),
  cron: doc(v.nullable(v.string()), 'Null for an interval, like `timeZone`.'),
  timeZone: v.nullable(v.string()),
  everyMs: known,
  offsetMs: known,
  windowMs: v.number(),
  missed,
  overlap,
  nextRuns: doc(v.array(v.object(tick)), 'The next three. The first is in the past while the disk or queue is full.'),
  lastRun: v.nullable(v.object({ ...tick, offset: known, jobId: known })),
  droppedTicks: doc(v.number(), 'The ticks that were missed, or overlapped an unfinished job.'),
  bytes: v.number()
})
export type Schedule = Shape<typeof schedule>

const listing = { query: { search, ...paging() }, response: page(schedule, { total: v.number() }) }
const upsert = 'If its ticks are unchanged, a schedule keeps its next one, so no run is lost or repeated.'

export const listSchedules = endpoint({
  method: 'GET',
  path: '/schedules',
  summary: 'List the schedules of all topics and tubes',
  right: 'Read on the topic or tube',
  ...listing
})

export const previewTimetable = endpoint({
  method: 'GET',
  path: '/timetable',
  summary: 'Check the timing of a schedule, and list its next three runs',
  right: 'none',
  query: timing,
  response: v.object({ nextRuns: v.array(v.object(tick)) })
})

export const listTopicSchedules = endpoint({
  method: 'GET',
  path: '/topics/:topic/schedules',
  summary: 'List the schedules of a topic',
  right: 'Read on the topic',
  params: ofTopic,
  ...listing
})

export const setTopicSchedule = endpoint({
  method: 'PUT',
  path: '/topics/:topic/schedules/:name',
  summary: 'Send a message at each tick of a schedule',
  description: upsert,
  right: 'Write on the topic',
  params: { ...ofTopic, name },
  body: v.strictObject({
    ...timing,
    ...v.pick(newMessage, ['key', 'headers']).entries,
    value: v.optional(v.nullable(bytesIn), ''),
    partition: v.optional(doc(int32(), 'The partition of the schedule and its messages, whatever the key.'), 0)
  }),
  response: schedule
})

export const deleteTopicSchedule = endpoint({
  method: 'DELETE',
  path: '/topics/:topic/schedules/:name',
  summary: 'Delete a schedule of a topic',
  right: 'Write on the topic',
  params: { ...ofTopic, name },
  query: { partition: v.optional(doc(int32(), 'By default the schedule is deleted in all partitions.')) }
})

export const listTubeSchedules = endpoint({
  method: 'GET',
  path: '/tubes/:tube/schedules',
  summary: 'List the schedules of a tube',
  right: 'Read on the tube',
  params: ofTube,
  ...listing
})

export const setTubeSchedule = endpoint({
  method: 'PUT',
  path: '/tubes/:tube/schedules/:name',
  summary: 'Put a job at each tick of a schedule',
  description: `${upsert} The name is unique across all tubes.`,
  right: 'Write on the tube; Delete on another tube that has a schedule with this name',
  params: { ...ofTube, name },
  body: v.strictObject({
    ...timing,
    overlap: v.optional(overlap, 'skip'),
    body: v.optional(bytesIn, ''),
    ...v.omit(v.object(putOptions), ['delay']).entries
  }),
  response: schedule
})

export const deleteTubeSchedule = endpoint({
  method: 'DELETE',
  path: '/tubes/:tube/schedules/:name',
  summary: 'Delete a schedule of a tube',
  right: 'Delete on the tube',
  params: { ...ofTube, name }
})
