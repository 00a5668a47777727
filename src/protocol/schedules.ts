/** The fields that the APIs for schedules share. Times are in milliseconds since 1970. */
import { array, bool, int16, int32, int64, string, struct } from './schema.ts'

/** The request goes to the leader of this partition or, if `topic` is empty, to the leader of the job queue. */
export const schedulePlace = { topic: string().or(''), partition: int32().or(0) }

/** Either `cron` and `timeZone` are set, or `everyMs` and `offsetMs`; see base/timing/timing.ts. */
export const scheduleTiming = struct({
  cron: string(),
  timeZone: string(),
  everyMs: int64(),
  offsetMs: int64(),
  windowMs: int64(),
  /** `once` or `skip`. */
  missed: string(),
  /** `allow` or, only for jobs, `skip`. */
  overlap: string()
}).or({ cron: '', timeZone: '', everyMs: 0, offsetMs: 0, windowMs: 0, missed: '', overlap: '' })

/** A tick, with the offset that the schedule's time zone has at that moment. */
const tick = { atMs: int64(), utcOffsetMs: int32() }

export const schedulesResponse = {
  throttleTimeMs: int32().or(0),
  errorCode: int16(),
  errorMessage: string().nullable().or(null),
  schedules: array({
    name: string(),
    /** Empty for a schedule of messages. */
    tube: string(),
    timing: scheduleTiming,
    /** The next three ticks. The first one is in the past while the schedule waits for space. */
    nextTicks: array(tick),
    /** The tick of the last run; its `atMs` is -1 if there was none. */
    lastTick: struct(tick),
    /** The id of the last run's job, or the offset of its message; -1 if there was none. */
    lastRun: int64(),
    droppedTicks: int64(),
    /** The size of the message or of the job's body. */
    bytes: int32()
  }).or([]),
  /** Whether a list goes on after the last of these schedules. */
  hasMore: bool().or(false)
}
