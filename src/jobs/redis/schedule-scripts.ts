/**
 * The scripts for schedules in Redis. A schedule is stored in its topic, so that one script can advance it and
 * put the job. A *directory*, which may be on another node of a cluster, finds the topics by name:
 *
 * ```
 *   topic       :schedules, :templates    hashes by id: the schedule's record, and the body of its job
 *               :due, :since              sorted sets of ids by the two times of their position
 *   directory   :topics, :stamps          hashes by id: its topic, and a text that changes when it is set
 *               :aliases:NAME             set of the name's aliases
 * ```
 *
 * The client computes the run times, so a script changes a schedule's record only by compare-and-set.
 */
import { schedulesMax } from '../../base/timing/timing.ts'
import { dueRanges, shiftMs } from '../schedules/rows.ts'
import { sweepStepsMax } from '../schedules/ticking.ts'
import { puttingFlow } from './flows.ts'
import { putting, script } from './lua.ts'

/** The Lua functions that return the ids of the schedules that are due, and the time of the next run or nil. */
export const findingDue = `
local function dueSchedules (count, offset)
  local found = {}
  for _, range in ipairs({ ${dueRanges('now').map(([time, from, to]) => `{ '${time}', ${from}, ${to} }`).join()} }) do
    local key, from, to = base .. range[1], range[2], range[3]
    for _, id in ipairs(redis.call('ZRANGEBYSCORE', key, from, to, 'LIMIT', offset, count - #found)) do
      found[#found + 1] = id
    end
    if offset > 0 then offset = math.max(0, offset - redis.call('ZCOUNT', key, from, to)) end
  end
  return found
end

local function nextTick ()
  local first
  for _, shift in ipairs({ 0, ${shiftMs} }) do
    local due = redis.call('ZRANGEBYSCORE', base .. 'due', shift, shift + ${shiftMs}, 'WITHSCORES', 'LIMIT', 0, 1)[2]
    if due then first = math.min(first or math.huge, due - shift) end
  end
  return first
end
`

/**
 * Begins a script that changes a schedule by compare-and-set. It takes an id, the record that the client has read or
 * '', and the new record with its `due` and `since` times. It returns 0 if the schedule has changed since. The job is
 * not compared, or programs that keep setting the schedule as they are deployed would prevent every run.
 */
const comparing = `
local id = ARGV[1]
local text = redis.call('HGET', base .. 'schedules', id) or ''
if text ~= ARGV[2] then
  if text == '' or ARGV[2] == '' then return 0 end
  local a, b = cjson.decode(text), cjson.decode(ARGV[2])
  if a.position.dueMs ~= b.position.dueMs or a.lastRun ~= b.lastRun or a.droppedTicks ~= b.droppedTicks then
    return 0
  end
  if a.rule ~= b.rule then return 0 end
end

local function store (record)
  redis.call('HSET', base .. 'schedules', id, record)
  redis.call('ZADD', base .. 'due', ARGV[4], id)
  redis.call('ZADD', base .. 'since', ARGV[5], id)
  return 1
end

-- Adds the current options of the job to the new record. It joins texts, because cjson would round the times.
local function advance ()
  local old = cjson.decode(text)
  local rest = { priority = old.priority, ttrMs = old.ttrMs, keepMs = old.keepMs, revision = old.revision }
  return store(ARGV[3]:sub(1, -2) .. ',' .. cjson.encode(rest):sub(2))
end
`

/** Follows `comparing` in a script: stores the schedule's record, and the body of its job from ARGV[6]. */
const writing = `
redis.call('HSET', base .. 'templates', id, ARGV[6])
return store(ARGV[3])
`

/** What the script `runSchedule` returns, without any change, if a job already has the run's idempotency key. */
export const keyIsTaken = 2

export const scheduleScripts = {
  /**
   * Reads a topic's schedules: `all`, those `due` from an offset, or one by id (`one` or `body`). Returns the current
   * time, and for each schedule its record, 1 if its last run is pending, and with `body` its job's body.
   */
  readSchedules: script(
    'no-writes',
    findingDue,
    `
local ids = ARGV[1] == 'all' and redis.call('HKEYS', base .. 'schedules') or
  ARGV[1] == 'due' and dueSchedules(${sweepStepsMax}, tonumber(ARGV[2])) or { ARGV[2] }
local found = {}
for _, id in ipairs(ids) do
  local text = redis.call('HGET', base .. 'schedules', id)
  if text then
    local run = ARGV[1] ~= 'all' and load(keys, string.format('%016.0f', cjson.decode(text).lastRun))
    local isRunning = run and not run.outcome and run.state ~= 'buried' and (run.buried or 0) == 0
    local body = ARGV[1] == 'body' and redis.call('HGET', base .. 'templates', id) or ''
    found[#found + 1] = { text, isRunning and 1 or 0, body }
  end
end
return { now, found }
`
  ),

  addSchedule: script('', comparing, writing),

  /** Replacing works in a full Redis, so a program that sets schedules at startup can still work off the backlog. */
  replaceSchedule: script('allow-oom', comparing, writing),

  advanceSchedule: script('allow-oom', comparing, 'return advance()'),

  /** Puts one run and advances the schedule. ARGV[6..] is as for `putFlow`, with the policy '' for a single job. */
  runSchedule: script(
    '',
    comparing,
    putting,
    puttingFlow,
    `
if holderOf(ARGV[7]) then return ${keyIsTaken} end
if ARGV[6] ~= '' then
  putFlow(6, true)
else
  local at, jobId, job, body = jobAt(8)
  job.isRun = true
  put(at, jobId, job, body, 0, ARGV[7])
end
return advance()
`
  ),

  /** Deletes a schedule by id and returns 1. If also given its current record, it only stops the schedule's runs. */
  endSchedule: script(
    'allow-oom',
    `
if ARGV[2] and redis.call('HGET', base .. 'schedules', ARGV[1]) ~= ARGV[2] then return 0 end
redis.call('ZREM', base .. 'due', ARGV[1])
redis.call('ZREM', base .. 'since', ARGV[1])
if ARGV[2] then return 0 end
redis.call('HDEL', base .. 'templates', ARGV[1])
return redis.call('HDEL', base .. 'schedules', ARGV[1])
`
  ),

  /** Finds the schedules with a name in all topics, as pairs of id and topic. ARGV[2] limits the alias ids. */
  namedSchedules: script(
    'no-writes',
    `
local found, ids = {}, redis.call('SRANDMEMBER', base .. 'aliases:' .. ARGV[1], ARGV[2])
table.insert(ids, 1, ARGV[1])
for _, id in ipairs(ids) do
  local topic = redis.call('HGET', base .. 'topics', id)
  if topic then found[#found + 1] = { id, topic } end
end
return found
`
  ),

  /**
   * Adds a schedule to the index by name. Takes the name, an alias to use as id if another topic has that name, the
   * topic and a new version stamp. Returns the id and 1 if it is new, or nil if there are too many schedules.
   */
  registerSchedule: script(
    'allow-oom',
    `
local homes = redis.call('HMGET', base .. 'topics', ARGV[1], ARGV[2])
local known = homes[1] == ARGV[3] and ARGV[1] or homes[2] and ARGV[2]
if not known and redis.call('HLEN', base .. 'topics') >= ${schedulesMax} then return nil end
local id = known or homes[1] and ARGV[2] or ARGV[1]
redis.call('HSET', base .. 'topics', id, ARGV[3])
redis.call('HSET', base .. 'stamps', id, ARGV[4])
if id ~= ARGV[1] then redis.call('SADD', base .. 'aliases:' .. ARGV[1], id) end
return { id, known and 0 or 1 }
`
  ),

  /** Removes a schedule from the index by name. Takes its name, id, and the topic and stamp it must still have. */
  unregisterSchedule: script(
    'allow-oom',
    `
if redis.call('HGET', base .. 'topics', ARGV[2]) ~= ARGV[3] then return end
if (redis.call('HGET', base .. 'stamps', ARGV[2]) or '') ~= ARGV[4] then return end
redis.call('HDEL', base .. 'topics', ARGV[2])
redis.call('HDEL', base .. 'stamps', ARGV[2])
redis.call('SREM', base .. 'aliases:' .. ARGV[1], ARGV[2])
`
  )
} as const
