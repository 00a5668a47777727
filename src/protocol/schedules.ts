/** The fields that the APIs for schedules share. Times are in milliseconds since 1970. */
import { childFailurePolicies, orNull, ownRetries } from './jobs.ts'
import { array, bool, byteString, int16, int32, int64, oneOf, string, struct } from './schema.ts'

/** The request goes to the leader of this partition or, if `topic` is empty, to the leader of the job queue. */
export const schedulePlace = { topic: string().or(''), partition: int32().or(0) }

/** Either `cron` and `timeZone` are set, or `everyMs` and `offsetMs`; see schedules/timing.ts. */
export const scheduleTiming = struct({
  cron: string(),
  timeZone: string(),
  everyMs: int64(),
  offsetMs: int64(),
  windowMs: int64(),
  /** What to do with missed runs that are older than `windowMs`: `once` merges them into one, `skip` drops them. */
  missed: string(),
  /** What to do if the previous run is unfinished: `allow` the next run or, only for jobs, `skip` it or `wait`. */
  overlap: string(),
  /** With `wait`, a pause drops runs all the same. It is ignored below feature level 19. */
  isDefaultOverlap: bool().tagged(0)
}).or({
  cron: '',
  timeZone: '',
  everyMs: 0,
  offsetMs: 0,
  windowMs: 0,
  missed: '',
  overlap: '',
  isDefaultOverlap: false
})

/**
 * The version that the schedule must have, as `show` has reported it. If it has another, the request fails with
 * INVALID_UPDATE_VERSION. The empty text creates a schedule, or fails with DUPLICATE_RESOURCE.
 */
export const ifVersion = string().nullable().tagged(1)

export const scheduleActions = ['show', 'find', 'pause', 'resume', 'trigger'] as const

/** The message or job that each run creates. `flowsVersion` is the API's first version with job flows. */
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
  ...ownRetries,
  /** What happens if a child job is buried. It is set only if the job is the root of a flow. */
  onChildFailure: oneOf(childFailurePolicies, orNull).since(flowsVersion).or(undefined),
  /** The flow's other jobs, children first. `parent` is an index into this list, or its length for the root. */
  descendants: array({
    tube: string(),
    priority: int64(),
    delayMs: int64().or(0),
    ttrMs: int64(),
    body: byteString(),
    key: string().or(''),
    keepMs: int64().or(0),
    keepFailedMs: int64().or(0),
    parent: int32().or(-1),
    ...ownRetries
  }).since(flowsVersion).or([])
})

/** The time of a scheduled run, with the UTC offset that the schedule's time zone has at that moment. */
const tick = { atMs: int64(), utcOffsetMs: int32() }

export const schedulesResponse = {
  throttleTimeMs: int32().or(0),
  errorCode: int16(),
  errorMessage: string().nullable().or(null),
  schedules: array({
    name: string(),
    /** The tube that the schedule puts jobs into, or empty if it stores messages. */
    tube: string(),
    timing: scheduleTiming,
    /** The next three run times. The first is in the past if the run is waiting for space or for the previous run. */
    nextTicks: array(tick),
    /** The scheduled time of the last run; its `atMs` is -1 if there was none. */
    lastTick: struct(tick),
    /** The id of the last run's job, or the offset of its message; -1 if there was none. */
    lastRun: int64(),
    droppedTicks: int64(),
    /** The size of the message or of the job's body. */
    bytes: int32(),
    isPaused: bool().tagged(0),
    /** The principal whose rights and quota apply to the runs; empty if the schedule has no owner. */
    owner: string().tagged(1),
    /** Why the schedule cannot run with its owner's permissions, or empty if it can. */
    suspension: string().tagged(2)
  }).or([]),
  /** Whether more schedules follow on another page. */
  hasMore: bool().or(false),
  /** Whether this is a retry of a call that already took effect. The schedule may have been deleted since. */
  isRepeated: bool().tagged(0),
  /** Warns of a name clash: another tube, readable by the client, that has a schedule with the new one's name. */
  otherTube: string().tagged(1)
}
