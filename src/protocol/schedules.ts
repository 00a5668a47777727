/** The fields that the APIs for schedules share. Times are in milliseconds since 1970. */
import { array, bool, byteString, int16, int32, int64, int8, string, struct } from './schema.ts'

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

export const scheduleActions = ['show', 'pause', 'resume', 'trigger'] as const

/** What each tick stores. @param flowsVersion  the API's first version with the fields of feature level 14 */
export const scheduleTemplate = (flowsVersion: number) => ({
  /** The message's value, or the job's body. */
  value: byteString().nullable(),
  /** This field and the next are for messages. */
  key: byteString().nullable().or(null),
  headers: array({ key: string(), value: byteString().nullable() }).or([]),
  /** This field and the following ones are for jobs, as in JobPut. */
  tube: string().or(''),
  priority: int64().or(0),
  ttrMs: int64().or(0),
  jobKey: string().or(''),
  keepMs: int64().or(0),
  keepFailedMs: int64().since(flowsVersion).or(0),
  /** 0 unless the job is the root of a flow. */
  onChildFailure: int8().since(flowsVersion).or(0),
  /** The other jobs of the flow, children first. As a `parent`, the root has the index after the last of them. */
  descendants: array({
    tube: string(),
    priority: int64(),
    delayMs: int64().or(0),
    ttrMs: int64(),
    body: byteString(),
    key: string().or(''),
    keepMs: int64().or(0),
    keepFailedMs: int64().or(0),
    parent: int32().or(-1)
  }).since(flowsVersion).or([])
})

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
    /** The next three ticks. The first one is in the past while the schedule waits for space or for its last run. */
    nextTicks: array(tick),
    /** The tick of the last run; its `atMs` is -1 if there was none. */
    lastTick: struct(tick),
    /** The id of the last run's job, or the offset of its message; -1 if there was none. */
    lastRun: int64(),
    droppedTicks: int64(),
    /** The size of the message or of the job's body. */
    bytes: int32(),
    isPaused: bool().tagged(0),
    /** The principal whose rights and quota apply to the runs; empty if the schedule has no owner. */
    owner: string().tagged(1),
    /** Why the owner's rights allow no run; empty if they do. */
    suspension: string().tagged(2)
  }).or([]),
  /** Whether a list goes on after the last of these schedules. */
  hasMore: bool().or(false),
  /** Whether an earlier attempt of the call has made the change. The schedule may have been deleted since. */
  isRepeated: bool().tagged(0),
  /** For a new schedule, another tube that the client may read and that has a schedule with this name. */
  otherTube: string().tagged(1)
}
