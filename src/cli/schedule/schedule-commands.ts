/** Implements the `schedule` commands, for topics and for tubes. */
import { systemClock } from '../../base/clock.ts'
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import { jobsTopic } from '../../protocol/domain/internal-topics.ts'
import { type OptionName, optionNames } from '../../protocol/domain/job-fields.ts'
import {
  missedPolicies,
  namesakeText,
  overlapPolicies,
  scheduleNameProblem,
  type Timing,
  timingProblem
} from '../../protocol/domain/schedules/timing.ts'
import { Admission } from '../../client/admission.ts'
import { TopicRouter } from '../../client/cluster/topic-router.ts'
import { BrokerError, isDenial } from '../../client/errors/broker-error.ts'
import { JobClient } from '../../client/jobs/job-client.ts'
import type { JobStatus } from '../../client/jobs/job-status.ts'
import { timingOf } from '../../client/schedule-timing.ts'
import type { JobSchedules, ScheduledJob } from '../../client/schedules/job-schedules.ts'
import { MessageSchedules } from '../../client/schedules/message-schedules.ts'
import type { ScheduleName } from '../../client/schedules/schedule.ts'
import { scheduledFlow } from '../../client/schedules/scheduled-flow.ts'
import type { ClientRun } from '../client-command.ts'
import type { ClientFlags, Session } from '../client-session.ts'
import { commandLine } from '../command-line.ts'
import { notFoundError, usageError } from '../failure.ts'
import { checkTubes, parseJobShape } from '../jobs/job-arguments.ts'
import { readFlow } from '../jobs/jobs-put-command.ts'
import { flagOf } from '../jobs/option-flags.ts'
import { groupHeaders, parseHeader } from '../terminal/headers.ts'
import { printJson, printLine, printNote } from '../terminal/output.ts'
import { parseSpan, reject } from '../terminal/times.ts'
import {
  type AnySchedule,
  contentAsLines,
  type FullSchedule,
  scheduleAsJson,
  scheduleAsLines,
  schedulesAsText
} from './schedule-view.ts'

export interface ScheduleFlags extends ClientFlags, Readonly<Partial<Record<OptionName, string>>> {
  readonly tube?: string
  readonly cron?: string
  readonly timeZone?: string
  readonly every?: string
  readonly everyOffset?: string
  readonly window?: string
  readonly missed?: string
  readonly overlap?: string
  readonly header?: readonly string[]
  readonly priority?: string
  readonly ttr?: string
  readonly retries?: string
  readonly backOff?: string
  readonly flow?: string
}

type Place = { readonly tube: string } | { readonly topic: string, readonly partition: number | undefined }

const topicFlags = ['partition', 'header'] as const
/** The options of a job, without `key`, which a message has too. */
const ownOptions = ['retries', 'backOff', ...optionNames.filter(name => name !== 'key')] as const
const tubeFlags = ['overlap', 'priority', 'ttr', ...ownOptions] as const
/** The flags that cannot be combined with --flow, because the flow's JSON file describes its jobs itself. */
const jobFlags = ['topic', 'message', 'key', 'priority', 'ttr', ...ownOptions] as const

const ofTopics = ({ cluster }: Session): MessageSchedules =>
  new MessageSchedules(new TopicRouter(cluster), new Admission())

export async function setSchedule (session: Session, flags: ScheduleFlags, [name]: readonly string[]): Promise<void> {
  const flow = flags.flow === undefined ? undefined : await flowOf(flags)
  const place = requirePlace(session, { ...flags, ...flow && { tube: flow.tube } })
  const timing = parseTiming(flags, 'tube' in place ? 'jobs' : 'messages')
  const problem = scheduleNameProblem(name!) ?? timingProblem(timing)
  if (problem !== undefined) throw usageError(problem)
  const { message: value = '', key, header = [] } = flags
  const { cluster } = session
  let schedule: AnySchedule
  if ('tube' in place) {
    const job = flow ?? { ...parseJobShape(place.tube, flags), body: Buffer.from(value) }
    await cluster.brokers()
    const { schedules } = new JobClient(cluster)
    schedule = await schedules.set(name!, job, timing, other => printNote(namesakeText(name!, place.tube, other)))
  } else {
    const message = { ...place, value, key, headers: groupHeaders(header.map(parseHeader)) }
    await cluster.brokers()
    const isNew = (await cluster.existingTopics([place.topic])).length === 0
    schedule = await ofTopics(session).set(name!, message, timing)
    // Without this note, a misspelt topic name would go unnoticed until the first run.
    if (isNew) printNote(`there was no topic ${place.topic}: the broker created it`)
  }
  if (flags.json === true) printJson(schedule)
  else for (const line of scheduleAsLines(schedule, systemClock.wallMs())) printLine(line)
}

/** Returns the schedules of one topic or tube or, without `place`, all schedules that the client may read. */
export async function schedulesIn (session: Session, place?: Place): Promise<AnySchedule[]> {
  await session.cluster.brokers()
  const schedules: AnySchedule[] = []
  if (place === undefined || 'topic' in place) schedules.push(...await ofTopics(session).list(place?.topic))
  if ((place === undefined || 'tube' in place) && await mayHaveJobs(session)) {
    schedules.push(...await new JobClient(session.cluster).schedules.list(place?.tube))
  }
  return schedules
}

export async function listSchedules (session: Session, flags: ScheduleFlags): Promise<void> {
  const place = placeOf(session, flags)
  const schedules = await schedulesIn(session, place).catch((error: unknown) => {
    if (place !== undefined || !(error instanceof BrokerError) || error.code !== 'LEADER_NOT_AVAILABLE') throw error
    const text = `without --topic or --tube, the list needs every partition, but ${error.message}`
    throw new BrokerError(ErrorCode.LEADER_NOT_AVAILABLE, text)
  })
  if (flags.json === true) printJson(schedules)
  else if (schedules.length > 0) {
    console.log(schedulesAsText(schedules, await lastJobs(session, schedules), systemClock.wallMs()))
  } else if (place !== undefined) printLine(`${placeText(place)} has no schedules`)
  else printLine(`there are no schedules${session.cluster.isSecured ? ' that this client may read' : ''}`)
}

export async function showSchedule (session: Session, flags: ScheduleFlags, [name]: readonly string[]): Promise<void> {
  const { result } = await callOn<FullSchedule>(session, flags, name!, {
    topic: (schedules, schedule) => schedules.find(schedule),
    tube: (schedules, tube) => schedules.find(name!, tube)
  })
  if (flags.json === true) return printJson(scheduleAsJson(result))
  for (const line of [...scheduleAsLines(result, systemClock.wallMs()), ...contentAsLines(result)]) printLine(line)
}

const setPaused =
  (isPaused: boolean) => async (session: Session, flags: ScheduleFlags, [name]: readonly string[]): Promise<void> => {
    const { place } = await callOn(session, flags, name!, {
      topic: (schedules, schedule) => schedules.setPaused(schedule, isPaused),
      tube: (schedules, tube) => schedules.setPaused(name!, isPaused, tube)
    })
    if (flags.json === true) printJson({ name, ...place, isPaused })
    else printLine(`${isPaused ? 'paused' : 'resumed'} the schedule ${name} of ${placeText(place)}`)
  }
export const pauseSchedule = setPaused(true)
export const resumeSchedule = setPaused(false)

export const triggerSchedule: ClientRun<ScheduleFlags> = async (session, flags, [name]) => {
  const { place, result } = await callOn<number | Array<{ partition: number, offset: number }>>(session, flags, name!, {
    topic: (schedules, schedule) => schedules.trigger(schedule).then(sent => sent.length > 0 && sent),
    tube: (schedules, tube) => schedules.trigger(name!, tube)
  })
  if (flags.json === true) printJson({ name, ...place, [typeof result === 'number' ? 'id' : 'messages']: result })
  else if (typeof result === 'number') printLine(String(result))
  else for (const { partition, offset } of result) printLine(`sent to partition ${partition} at offset ${offset}`)
}

export const deleteSchedule: ClientRun<ScheduleFlags> = async (session, flags, [name]) => {
  const { place } = await callOn(session, flags, name!, {
    topic: (schedules, schedule) => schedules.delete(schedule),
    tube: (schedules, tube) => schedules.delete(name!, tube)
  })
  if (flags.json === true) printJson({ name, ...place, isDeleted: true })
  else printLine(`deleted the schedule ${name} of ${placeText(place)}`)
}

/** An operation on a schedule, for a topic and for a tube. Each returns false or undefined if it is not found. */
interface Calls<T> {
  topic(schedules: MessageSchedules, schedule: ScheduleName): Promise<T | false | undefined>
  tube(schedules: JobSchedules, tube: string): Promise<T | false | undefined>
}

async function callOn<T> (
  session: Session,
  flags: ScheduleFlags,
  name: string,
  calls: Calls<T>
): Promise<{ place: Place, result: T }> {
  const place = requirePlace(session, flags)
  await session.cluster.brokers()
  const result = 'topic' in place
    ? await calls.topic(ofTopics(session), { ...place, name }).catch((error: { code?: string }) => {
      if (error.code !== 'UNKNOWN_TOPIC_OR_PARTITION') throw error
      throw notFoundError(`there is no topic ${place.topic}; for a schedule of jobs, use --tube`)
    })
    : await mayHaveJobs(session) && await calls.tube(new JobClient(session.cluster).schedules, place.tube)
  if (result !== false && result !== undefined) return { place, result }
  const list = commandLine('schedule list', session.config)
  throw notFoundError(`${placeText(place)} has no schedule ${name}; see ${list}`)
}

async function flowOf (flags: ScheduleFlags): Promise<ScheduledJob> {
  const misplaced = jobFlags.find(name => flags[name] !== undefined)
  if (misplaced !== undefined) throw usageError(`--flow and ${flagOf(misplaced)} exclude each other`)
  const jobs = await readFlow(flags.flow === '-' ? undefined : flags.flow)
  const { tube, uniqueId, delayMs } = jobs.at(-1)!
  if (uniqueId !== undefined || delayMs > 0) {
    throw usageError('the root of a scheduled flow cannot have idempotencyKey or delay')
  }
  if (tube !== (flags.tube ?? tube)) {
    throw usageError(`the root of the flow is in tube ${tube}, and not in ${flags.tube}`)
  }
  return scheduledFlow(jobs)
}

/** Returns the topic or tube that the flags select. --tube overrides a topic from the configuration file. */
function placeOf ({ config: { topic, partition } }: Session, flags: ScheduleFlags): Place | undefined {
  const { tube } = flags
  if (tube !== undefined && flags.topic !== undefined) throw usageError('--topic and --tube exclude each other')
  if (tube === undefined && topic === '') return undefined
  const misplaced = (tube === undefined ? tubeFlags : topicFlags).find(name => flags[name] !== undefined)
  if (misplaced !== undefined) {
    throw usageError(`${flagOf(misplaced)} needs ${tube === undefined ? '--tube' : '--topic'}`)
  }
  if (tube === undefined) return { topic, partition: partition < 0 ? undefined : partition }
  checkTubes([tube])
  return { tube }
}

function requirePlace (session: Session, flags: ScheduleFlags): Place {
  const place = placeOf(session, flags)
  if (place === undefined) {
    throw usageError('use --topic NAME for a schedule of messages, or --tube NAME for one of jobs')
  }
  return place
}

const placeText = (place: Place): string => 'tube' in place ? `tube ${place.tube}` : `topic ${place.topic}`

function parseTiming (flags: ScheduleFlags, kind: 'messages' | 'jobs'): Timing {
  const { cron, timeZone, every, everyOffset, window, missed, overlap } = flags
  if ((cron === undefined) === (every === undefined)) {
    throw usageError("specify the times with either --cron '0 9 * * *' or --every 5m")
  }
  const span = (flag: string, text?: string): number | undefined => text === undefined ? text : parseSpan(flag, text)
  return timingOf({
    cron,
    timeZone,
    every: span('--every', every),
    offset: span('--every-offset', everyOffset),
    window: span('--window', window),
    missed: parsePolicy('--missed', missed, missedPolicies),
    ...overlap !== undefined && { overlap: parsePolicy('--overlap', overlap, overlapPolicies) }
  }, kind)
}

function parsePolicy<Policy> (flag: string, text: string | undefined, policies: readonly Policy[]): Policy | undefined {
  return text === undefined ? text : policies.find(policy => policy === text) ?? reject(flag, text, policies.join(', '))
}

/** Returns the status of the job that each schedule put last, which shows whether its work really gets done. */
async function lastJobs ({ cluster }: Session, schedules: readonly AnySchedule[]): Promise<JobStatus[]> {
  const ids = schedules.flatMap(({ lastRun }) => lastRun !== null && 'jobId' in lastRun ? [lastRun.jobId] : [])
  return await new JobClient(cluster).statuses(ids)
}

/** Whether the job queue's internal topic may exist. Check this first, because any job request creates the topic. */
async function mayHaveJobs ({ cluster }: Session): Promise<boolean> {
  try {
    return (await cluster.existingTopics([jobsTopic.name])).length > 0
  } catch (error) {
    if (isDenial(error)) return true
    throw error
  }
}
