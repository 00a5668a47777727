/** Converts schedules between the library's form and that of the brokers' client. */
import { bufferOf } from '../../base/buffers.ts'
import type { JobSchedule, ScheduledJob } from '../../client/schedules/job-schedules.ts'
import { tubeOf } from '../broker/broker-jobs.ts'
import type { StoredSchedule } from '../storage/storage-control.ts'
import type { NewSchedule, JobScheduleInfo } from '../storage/storage-features.ts'

const inTube = <Job extends { topic: string }>({ topic, ...job }: Job) => ({ ...job, tube: tubeOf(topic) })
const inTopic = <Job extends ScheduledJob>({ tube, body, ...job }: Job) => ({
  ...job,
  topic: tube,
  body: bufferOf(body)
})

export const scheduledJob = ({ job, flow }: NewSchedule): ScheduledJob => ({
  ...inTube(job),
  flow: flow && { ...flow, descendants: flow.descendants.map(inTube) }
})

export const listedSchedule = (
  { name, tube, timing, nextRuns, droppedTicks, lastRun, isPaused, owner, suspension }: JobSchedule
): JobScheduleInfo => ({
  name,
  topic: tube,
  timing,
  nextTickMs: nextRuns[0]!.at.getTime(),
  droppedTicks,
  ...lastRun && { lastRun: { jobId: lastRun.jobId, tickMs: lastRun.at.getTime() } },
  ...isPaused && { isPaused },
  ...owner && { owner },
  ...suspension && { suspension }
})

export const storedSchedule = (schedule: JobSchedule, { flow, ...job }: ScheduledJob): StoredSchedule => ({
  ...listedSchedule(schedule),
  job: inTopic(job),
  ...flow && { flow: { ...flow, descendants: flow.descendants.map(inTopic) } }
})
