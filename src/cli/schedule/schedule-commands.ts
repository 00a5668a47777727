/** Implements `schedule set`, `list` and `delete`, for topics and for tubes. */
import { jobsTopic } from '../../base/domain/internal-topics.ts'
import {
  missedPolicies,
  namesakeText,
  overlapPolicies,
  scheduleNameProblem,
  type Timing,
  timingProblem
} from '../../base/timing/timing.ts'
import { Admission } from '../../client/admission.ts'
import { TopicRouter } from '../../client/cluster/topic-router.ts'
import { isDenial } from '../../client/errors/broker-error.ts'
import { JobClient } from '../../client/jobs/job-client.ts'
import type { JobStatus } from '../../client/jobs/job-status.ts'
import { timingOf } from '../../client/schedule-timing.ts'
import { MessageSchedules } from '../../client/schedules/message-schedules.ts'
import type { ClientFlags, Session } from '../client-session.ts'
import { commandLine } from '../command-line.ts'
import { CliError, exitCode } from '../failure.ts'
import { checkTubes, parseJobShape } from '../jobs/job-arguments.ts'
import { parseHeader } from '../terminal/headers.ts'
import { printJson, printLine, printNote } from '../terminal/output.ts'
import { parseSpan, reject } from '../terminal/times.ts'
import { type AnySchedule, scheduleAsLines, schedulesAsText } from './schedule-view.ts'

export interface ScheduleFlags extends ClientFlags {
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
  readonly keep?: string
}

type Place = { readonly tube: string } | { readonly topic: string, readonly partition: number | undefined }

const topicFlags = ['partition', 'header'] as const
const tubeFlags = ['overlap', 'priority', 'ttr', 'keep'] as const

const usage = (text: string): CliError => new CliError(text, exitCode.usage)
const ofTopics = ({ cluster }: Session): MessageSchedules =>
  new MessageSchedules(new TopicRouter(cluster), new Admission())

export async function setSchedule (session: Session, flags: ScheduleFlags, [name]: readonly string[]): Promise<void> {
  const place = requirePlace(session, flags)
  const timing = parseTiming(flags, 'tube' in place ? 'jobs' : 'messages')
  const problem = scheduleNameProblem(name!) ?? timingProblem(timing)
  if (problem !== undefined) throw usage(problem)
  const { message: value = '', key, header = [] } = flags
  const { cluster } = session
  let schedule: AnySchedule
  if ('tube' in place) {
    const job = { ...parseJobShape(place.tube, flags), body: Buffer.from(value) }
    await cluster.brokers()
    const { schedules } = new JobClient(cluster)
    schedule = await schedules.set(name!, job, timing, other => printNote(namesakeText(name!, place.tube, other)))
  } else {
    const message = { ...place, value, key, headers: Object.fromEntries(header.map(parseHeader)) }
    await cluster.brokers()
    const isNew = (await cluster.existingTopics([place.topic])).length === 0
    schedule = await ofTopics(session).set(name!, message, timing)
    // Without this note, a misspelt topic name would go unnoticed until the first run.
    if (isNew) printNote(`there was no topic ${place.topic}: the broker created it`)
  }
  if (flags.json === true) printJson(schedule)
  else for (const line of scheduleAsLines(schedule)) printLine(line)
}

export async function listSchedules (session: Session, flags: ScheduleFlags): Promise<void> {
  const place = placeOf(session, flags)
  await session.cluster.brokers()
  const schedules: AnySchedule[] = []
  if (place === undefined || 'topic' in place) schedules.push(...await ofTopics(session).list(place?.topic))
  if ((place === undefined || 'tube' in place) && await mayHaveJobs(session)) {
    schedules.push(...await new JobClient(session.cluster).schedules.list(place?.tube))
  }
  if (flags.json === true) printJson(schedules)
  else if (schedules.length > 0) console.log(schedulesAsText(schedules, await lastJobs(session, schedules)))
  else if (place !== undefined) printLine(`${placeText(place)} has no schedules`)
  else printLine(`there are no schedules${session.cluster.isSecured ? ' that this client may read' : ''}`)
}

export async function deleteSchedule (
  session: Session,
  flags: ScheduleFlags,
  [name]: readonly string[]
): Promise<void> {
  const place = requirePlace(session, flags)
  await session.cluster.brokers()
  const isDeleted = 'topic' in place
    ? await ofTopics(session).delete({ ...place, name: name! })
    : await mayHaveJobs(session) && await new JobClient(session.cluster).schedules.delete(name!, place.tube)
  if (!isDeleted) {
    const list = commandLine('schedule list', session.config)
    throw new CliError(`${placeText(place)} has no schedule ${name}; see ${list}`, exitCode.notFound)
  }
  if (flags.json === true) printJson({ name, ...place, isDeleted })
  else printLine(`deleted the schedule ${name} of ${placeText(place)}`)
}

/** A tube takes precedence over the topic of a configuration file. */
function placeOf ({ config: { topic, partition } }: Session, flags: ScheduleFlags): Place | undefined {
  const { tube } = flags
  if (tube !== undefined && flags.topic !== undefined) throw usage('--topic and --tube exclude each other')
  if (tube === undefined && topic === '') return undefined
  const misplaced = (tube === undefined ? tubeFlags : topicFlags).find(name => flags[name] !== undefined)
  if (misplaced !== undefined) throw usage(`--${misplaced} needs ${tube === undefined ? '--tube' : '--topic'}`)
  if (tube === undefined) return { topic, partition: partition < 0 ? undefined : partition }
  checkTubes([tube])
  return { tube }
}

function requirePlace (session: Session, flags: ScheduleFlags): Place {
  const place = placeOf(session, flags)
  if (place === undefined) throw usage('use --topic NAME for a schedule of messages, or --tube NAME for one of jobs')
  return place
}

const placeText = (place: Place): string => 'tube' in place ? `tube ${place.tube}` : `topic ${place.topic}`

function parseTiming (flags: ScheduleFlags, kind: 'messages' | 'jobs'): Timing {
  const { cron, timeZone, every, everyOffset, window, missed, overlap } = flags
  if ((cron === undefined) === (every === undefined)) {
    throw usage("specify the ticks with either --cron '0 9 * * *' or --every 5m")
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

/** A run only puts a job, so the job's state shows whether the schedule's work gets done. */
async function lastJobs ({ cluster }: Session, schedules: readonly AnySchedule[]): Promise<JobStatus[]> {
  const ids = schedules.flatMap(({ lastRun }) => lastRun !== null && 'jobId' in lastRun ? [lastRun.jobId] : [])
  return await new JobClient(cluster).statuses(ids)
}

/** The first request to the job queue would create its topic. */
async function mayHaveJobs ({ cluster }: Session): Promise<boolean> {
  try {
    return (await cluster.existingTopics([jobsTopic.name])).length > 0
  } catch (error) {
    if (isDenial(error)) return true
    throw error
  }
}
