/**
 * The scripts for schedules in Redis. A schedule is stored in its topic, so that one script can advance it and
 * put the job:
 *
 * ```
 *   :schedules, :templates    hashes by name: the schedule's record, and the body of its job
 *   :due, :since              sorted sets of names by the two times of their position
 * ```
 *
 * The client computes the ticks, so a script treats the record as opaque, and changes it only by compare-and-set.
 */
import { aheadMsMax } from '../../base/timing/timetable.ts'
import { schedulesMax } from '../../base/timing/timing.ts'
import { putting, script } from './lua.ts'
import { sweepStepsMax } from '../ticking.ts'

/** The function that returns the names of the schedules that are due. */
export const findingDue = `
local function dueSchedules (count)
  local ahead = redis.call('ZRANGEBYSCORE', base .. 'since', now + ${aheadMsMax} + 1, '+inf', 'LIMIT', 0, count)
  return #ahead > 0 and ahead or redis.call('ZRANGEBYSCORE', base .. 'due', '-inf', now, 'LIMIT', 0, count)
end
`

/** Begins a script that takes a name and the record that the client has read, or ''. It returns 0 if that is stale. */
const comparing = `
local name = ARGV[1]
if (redis.call('HGET', base .. 'schedules', name) or '') ~= ARGV[2] then return 0 end

local function store (record, due, since)
  redis.call('HSET', base .. 'schedules', name, record)
  redis.call('ZADD', base .. 'due', due, name)
  redis.call('ZADD', base .. 'since', since, name)
end
`

/** Also takes the new record, its two times, and the body. */
const writing = `
store(ARGV[3], ARGV[4], ARGV[5])
redis.call('HSET', base .. 'templates', name, ARGV[6])
return 1
`

export const scheduleScripts = {
  /** Takes `due`, `all`, or `one` and a name. Returns the time, and the records. */
  readSchedules: script(
    'no-writes',
    findingDue,
    `
if ARGV[1] == 'all' then return { now, redis.call('HVALS', base .. 'schedules') } end
local found = {}
for _, name in ipairs(ARGV[1] == 'due' and dueSchedules(${sweepStepsMax}) or { ARGV[2] }) do
  found[#found + 1] = redis.call('HGET', base .. 'schedules', name) or nil
end
return { now, found }
`
  ),

  /** Takes an id. Returns the state of the job without its body, or nil if it is finished or gone. */
  stateOf: script(
    'no-writes',
    `
local job = load(keys, ARGV[1])
return job and not job.outcome and job.state
`
  ),

  addSchedule: script('', comparing, writing),

  /** It works in a full Redis, so that a program that sets its schedules can start and work off the backlog. */
  replaceSchedule: script('allow-oom', comparing, writing),

  /**
   * Also takes the record for a step without a job, and its two times. To put a job, it then takes the record for that
   * case, and the job's id, unique id, priority, TTR, and keep or ''.
   */
  stepSchedule: script(
    '',
    comparing,
    putting,
    `
local puts = ARGV[6] and not holderOf(ARGV[8])
if puts then
  local job = { priority = tonumber(ARGV[9]), ttr = tonumber(ARGV[10]), keep = tonumber(ARGV[11]), isRun = true }
  put(keys, ARGV[7], job, redis.call('HGET', base .. 'templates', name), 0, ARGV[8])
end
store(puts and ARGV[6] or ARGV[3], ARGV[4], ARGV[5])
return 1
`
  ),

  /** Ends the ticks. Also takes `remove` to remove the record and the body, or `stop` to leave them. */
  endSchedule: script(
    'allow-oom',
    comparing,
    `
redis.call('ZREM', base .. 'due', name)
redis.call('ZREM', base .. 'since', name)
if ARGV[3] == 'remove' then
  redis.call('HDEL', base .. 'schedules', name)
  redis.call('HDEL', base .. 'templates', name)
end
return 1
`
  ),

  /** Runs in the directory. Takes a name and its topic. Returns the former topic or '', or 0 if there are too many. */
  registerSchedule: script(
    '',
    `
local former = redis.call('HGET', base .. 'topics', ARGV[1])
if not former and redis.call('HLEN', base .. 'topics') >= ${schedulesMax} then return 0 end
redis.call('HSET', base .. 'topics', ARGV[1], ARGV[2])
return former or ''
`
  ),

  /** Runs in the directory. Takes a name. Returns its topic or ''. */
  unregisterSchedule: script(
    'allow-oom',
    `
local former = redis.call('HGET', base .. 'topics', ARGV[1])
redis.call('HDEL', base .. 'topics', ARGV[1])
return former or ''
`
  )
} as const
