/**
 * The scripts for schedules in Redis. A schedule is stored under its topic's keys, so that one script can advance it
 * and put the job. An index (the *directory*), possibly on another cluster node, maps schedule names to topics:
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
import { schedulesMax } from '../../protocol/domain/schedules/timing.ts'
import { dueRanges, hidingOffsetMs } from '../schedules/rows.ts'
import { sweepStepsMax } from '../schedules/ticking.ts'
import { puttingFlow, referring } from './flows.ts'
import { checkingIds } from './ids.ts'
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
  for _, shift in ipairs({ 0, ${hidingOffsetMs} }) do
    local last = shift + ${hidingOffsetMs}
    local due = redis.call('ZRANGEBYSCORE', base .. 'due', shift, last, 'WITHSCORES', 'LIMIT', 0, 1)[2]
    if due then first = math.min(first or math.huge, due - shift) end
  end
  return first
end
`

/**
 * Begins a script that changes a schedule by compare-and-set. It takes an id, the record that the client has read or
 * '', and the new record with its `due` and `since` times. It returns 0 if the schedule has changed since. Changes to
 * the schedule's job are ignored, since programs that keep setting it during a deployment would prevent every run.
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

/** A Lua fragment that stores a schedule and its job's body (ARGV[6]). It must come after the fragment `comparing`. */
const writing = `
redis.call('HSET', base .. 'templates', id, ARGV[6])
return store(ARGV[3])
`

/** What the script `runSchedule` returns, without any change, if a job already has the run's idempotency key. */
export const keyIsTaken = 2

export const scheduleScripts = {
  /**
   * Reads a topic's schedules. ARGV[1] selects `all`, those that are `due` (skipping ARGV[2] of them), or the `one`
   * whose id is ARGV[2]; `body` is like `one` but also reads the job's body. Returns the current time and, for each
   * schedule, [its record, 1 if a job of its last run can still run, the body].
   */
  readSchedules: script(
    'no-writes',
    findingDue,
    referring,
    `
-- The same rule as canRun in flow-rules.ts.
local function canRun (at, id, job)
  if not job then return false end
  if job.outcome then return (job.open or 0) > 0 end
  if (job.buried or 0) == 0 then return job.state ~= 'buried' end
  if job.open > job.buried then return true end
  for _, reference in ipairs(childrenOf(at, id)) do
    if canRun(follow(reference)) then return true end
  end
  return false
end

local ids = ARGV[1] == 'all' and redis.call('HKEYS', base .. 'schedules') or
  ARGV[1] == 'due' and dueSchedules(${sweepStepsMax}, tonumber(ARGV[2])) or { ARGV[2] }
local found = {}
for _, id in ipairs(ids) do
  local text = redis.call('HGET', base .. 'schedules', id)
  if text then
    local isRunning = ARGV[1] ~= 'all' and canRun(follow(string.format('%016.0f', cjson.decode(text).lastRun) .. base))
    local body = ARGV[1] == 'body' and redis.call('HGET', base .. 'templates', id) or ''
    found[#found + 1] = { text, isRunning and 1 or 0, body }
  end
end
return { now, found }
`
  ),

  addSchedule: script('', comparing, writing),

  /** Allowed in a full Redis, so that a program which sets its schedules at startup can start and process jobs. */
  replaceSchedule: script('allow-oom', comparing, writing),

  advanceSchedule: script('allow-oom', comparing, 'return advance()'),

  /**
   * Puts a schedule's job or flow, and advances the schedule to its next run. From ARGV[6] on, the arguments are those
   * of `putFlow`. To put a single job instead of a flow, pass '' in ARGV[6].
   */
  runSchedule: script(
    '',
    comparing,
    checkingIds(8),
    putting,
    puttingFlow,
    `
if findUnique(ARGV[7]) then return ${keyIsTaken} end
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

  /**
   * Deletes the schedule with the id ARGV[1], and returns 1. If ARGV[2] is given, nothing is deleted and 0 is returned:
   * the schedule is only stopped from firing, provided that its stored record equals ARGV[2].
   */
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

  /** Returns the id and topic of each schedule named ARGV[1], in any topic, up to ARGV[2] + 1 schedules. */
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
   * Adds a schedule to the index of names. Takes its name, a fallback id in case a schedule of another topic has that
   * name, its topic and a new version stamp. Returns `{ id, 1 if new }`, or nil if there are too many schedules.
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

  /** Takes a schedule's name, id, topic and version. Removes it from the name index if the last two still match. */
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
