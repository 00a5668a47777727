/** The endpoints for the schedules of topics and tubes. */
import * as v from 'valibot'
import type { FieldName } from '../../../protocol/domain/job-fields.ts'
import {
  boundedBytes,
  bytes,
  bytesIn,
  doc,
  duration,
  int32,
  known,
  page,
  paging,
  search,
  seen,
  showing,
  text
} from './common.ts'
import { endpoint, type Shape } from './endpoint.ts'
import { flowJob, jobStatus, ofTube, onChildFailure } from './jobs.ts'
import { content, newMessage } from './messages.ts'
import { ofTopic } from './topics.ts'

const name = boundedBytes(200)
const missed = doc(v.picklist(['once', 'skip']), 'Whether runs before the window merge into one, or are dropped.')
const overlap = doc(
  v.picklist(['allow', 'skip', 'wait']),
  'While the last run is unfinished, `wait` (the default) holds a run back as an outage does, and `skip` drops it.'
)

const timing = {
  cron: v.optional(doc(text(1, 500), 'Five fields, six with seconds first, or a nickname such as `@daily`.')),
  timeZone: v.optional(doc(text(1, 100), 'The time zone of `cron`, such as `Europe/Berlin`; UTC by default.')),
  every: v.optional(duration('3650d', '3650d; in place of `cron`, it runs at its multiples since 1970')),
  offset: v.optional(duration('3650d', '`every`, whose runs it shifts')),
  window: v.optional(duration('3650d', '1,000 runs; a missed run is made up if it is less late than this'), '1m'),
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
  catchesUpAfterPause: doc(v.boolean(), 'True if it was set with the overlap policy `wait`, rather than with none.'),
  nextRuns: doc(v.array(v.object(tick)), 'The next three. The first is in the past while it has to wait.'),
  lastRun: v.nullable(v.object({
    ...tick,
    offset: known,
    jobId: known,
    verdict: doc(v.nullable(jobStatus.entries.verdict), "What has become of the run's job. Only lists report it."),
    lastError: doc(v.nullable(v.string()), "Why that job's last attempt has failed. Only lists report it.")
  })),
  droppedTicks: doc(v.number(), 'The runs that were missed, or overlapped an unfinished job.'),
  bytes: v.number(),
  isPaused: doc(v.boolean(), 'During a pause, `nextRuns` has the runs that would follow if it resumed now.'),
  owner: doc(v.nullable(v.string()), 'The principal that has set it. Its rights and quota apply to each run.'),
  suspension: doc(v.nullable(v.string()), 'Why the schedule is suspended; null if it is not.')
})
export type Schedule = Shape<typeof schedule>

const listing = { query: { search, ...paging() }, response: page(schedule, { total: v.number() }) }
const upsert = 'If its timing is unchanged, a schedule keeps its next run, so none is lost or repeated.'
const pausing = 'Runs that fall into the pause are skipped. A schedule that is set again stays paused.'
const triggering = 'It runs even if it is paused or its last job is unfinished. Its timing stays.'
const asSeen = { seen: seen("the schedule's `version`, or null to create it and replace nothing") }
const version = doc(v.string(), 'It changes with the timing, the owner and the content, but not with a run or a pause.')
const editing =
  'A field that is left out stays as it is, and null restores its default. The owner stays too. However, ' +
  'you become the owner of a suspended schedule, or if you change its content and are no super user.'

/** Turns the fields that set something into those that edit it. */
const edits = <Fields extends Record<string, { readonly wrapped: v.GenericSchema }>>(fields: Fields) =>
  Object.fromEntries(Object.entries(fields).map(([name, { wrapped }]) => [name, v.optional(v.nullable(wrapped))])) as {
    [Name in keyof Fields]: v.OptionalSchema<v.NullableSchema<Fields[Name]['wrapped'], undefined>, undefined>
  }

const inPartition = { partition: v.optional(doc(int32(), 'By default all partitions are searched.')) }
const changeInTopic = {
  method: 'POST',
  right: 'Write on the topic',
  params: { ...ofTopic, name },
  query: { ...inPartition, ...asSeen }
} as const
const changeInTube = { method: 'POST', right: 'Alter on the tube', params: { ...ofTube, name }, query: asSeen } as const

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
  summary: 'Send a message at each run of a schedule',
  description: upsert,
  right: 'Write on the topic',
  params: { ...ofTopic, name },
  query: asSeen,
  body: v.strictObject({
    ...timing,
    ...v.pick(newMessage, ['key', 'headers']).entries,
    value: v.optional(v.nullable(bytesIn), ''),
    partition: v.optional(doc(int32(), 'By default a schedule stays where it is, and a new one follows its key.'))
  }),
  response: schedule
})

export const editTopicSchedule = endpoint({
  ...changeInTopic,
  method: 'PATCH',
  path: '/topics/:topic/schedules/:name',
  summary: 'Change some fields of a schedule of a topic',
  description: editing,
  right: 'Read and Write on the topic',
  body: v.strictObject(edits({
    ...timing,
    key: v.optional(bytesIn),
    value: v.optional(bytesIn),
    headers: v.optional(v.array(v.strictObject({ name: v.string(), value: v.nullable(bytesIn) })))
  })),
  response: schedule
})

export const getTopicSchedule = endpoint({
  method: 'GET',
  path: '/topics/:topic/schedules/:name',
  summary: 'Show a schedule of a topic with its message',
  right: 'Read on the topic',
  params: { ...ofTopic, name },
  query: { ...inPartition, ...showing },
  response: v.object({ ...schedule.entries, version, ...content })
})

export const pauseTopicSchedule = endpoint({
  ...changeInTopic,
  path: '/topics/:topic/schedules/:name/pause',
  summary: 'Pause a schedule of a topic',
  description: pausing
})

export const resumeTopicSchedule = endpoint({
  ...changeInTopic,
  path: '/topics/:topic/schedules/:name/resume',
  summary: 'Resume a schedule of a topic'
})

export const triggerTopicSchedule = endpoint({
  ...changeInTopic,
  path: '/topics/:topic/schedules/:name/trigger',
  summary: 'Send the message of a schedule now',
  description: triggering,
  response: v.object({ items: v.array(v.object({ partition: v.number(), offset: v.number() })) })
})

export const deleteTopicSchedule = endpoint({
  method: 'DELETE',
  path: '/topics/:topic/schedules/:name',
  summary: 'Delete a schedule of a topic',
  right: 'Write on the topic',
  params: { ...ofTopic, name },
  query: { partition: v.optional(doc(int32(), 'By default the schedule is deleted in all partitions.')), ...asSeen }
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
  summary: 'Put a job at each run of a schedule',
  description: `${upsert} The name belongs to the tube. With children, each run puts a flow.`,
  right: 'Write on every tube',
  params: { ...ofTube, name },
  query: asSeen,
  body: v.strictObject({
    ...timing,
    overlap: v.optional(overlap),
    ...v.omit(v.object(flowJob), ['tube', 'delay']).entries,
    onChildFailure: v.optional(onChildFailure, 'fail')
  }),
  response: schedule
})

export const editTubeSchedule = endpoint({
  ...changeInTube,
  method: 'PATCH',
  path: '/tubes/:tube/schedules/:name',
  summary: 'Change some fields of a schedule of a tube',
  description: `${editing} The children of its job stay.`,
  right: 'Read and Write on every tube',
  body: v.strictObject(
    edits({
      ...timing,
      overlap: v.optional(overlap),
      ...v.omit(v.object(flowJob), ['tube', 'delay', 'children']).entries
    })
  ),
  response: schedule
})

export const getTubeSchedule = endpoint({
  method: 'GET',
  path: '/tubes/:tube/schedules/:name',
  summary: 'Show a schedule of a tube with its job',
  right: 'Read on every tube',
  params: { ...ofTube, name },
  query: showing,
  response: v.object(
    {
      ...schedule.entries,
      version,
      body: bytes,
      priority: v.number(),
      ttrMs: v.number(),
      key: v.nullable(v.string()),
      keepMs: known,
      keepFailedMs: known,
      retries: known,
      backOffMs: known,
      onChildFailure: v.nullable(onChildFailure),
      children: doc(v.array(v.unknown()), 'The other jobs of its flow, in the form in which they are set.')
    } satisfies v.ObjectEntries & Record<FieldName, unknown>
  )
})

export const pauseTubeSchedule = endpoint({
  ...changeInTube,
  path: '/tubes/:tube/schedules/:name/pause',
  summary: 'Pause a schedule of a tube',
  description:
    `${pausing} If it was set with the overlap policy \`wait\`, the runs are made up within its window instead.`
})

export const resumeTubeSchedule = endpoint({
  ...changeInTube,
  path: '/tubes/:tube/schedules/:name/resume',
  summary: 'Resume a schedule of a tube'
})

export const triggerTubeSchedule = endpoint({
  ...changeInTube,
  path: '/tubes/:tube/schedules/:name/trigger',
  summary: 'Put the job of a schedule now',
  description: triggering,
  right: 'Write on every tube',
  response: v.object({ id: v.number() })
})

export const deleteTubeSchedule = endpoint({
  method: 'DELETE',
  path: '/tubes/:tube/schedules/:name',
  summary: 'Delete a schedule of a tube',
  right: "Delete on the tube, or Write for the schedule's owner",
  params: { ...ofTube, name },
  query: asSeen
})
