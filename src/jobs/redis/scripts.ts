/**
 * Every change to jobs in Redis is one of these scripts. Only those that add jobs or schedules are rejected when Redis
 * is out of memory. A script defines the functions for results and flows only once it has met such a job, because
 * defining them costs time in each call.
 */
import { resultsMax } from '../bounds.ts'
import { finishedJobBytes, finishing, flowScripts } from './flows.ts'
import { putting, removing, script } from './lua.ts'
import { findingDue, scheduleScripts } from './schedule-scripts.ts'
import { expiredText, sweepJobsMax } from '../storage.ts'

/** The responses of `sweep` that are not a time. */
export const Swept = { nothingWaits: -1, schedulesAreDue: -2 } as const

const holding = `
-- Whether the token holds the job or, without a token, whether the job is unreserved.
local function isHeld (id, job, token)
  if token == '' then return job.state ~= 'reserved' and not job.outcome end
  return job.state == 'reserved' and job.token == token and tonumber(redis.call('ZSCORE', keys.reserved, id)) > now
end
`

/** Whether the job keeps its result, and its unique id if a schedule has put it, or else 0. */
const options = '(job.parent or (job.keep or 0) > 0) and 1 or 0, job.isRun and job.unique or 0'

export const scripts = {
  /** Takes for each job: id, priority, delay, TTR, body, unique id or '', keep or ''. Returns the jobs' ids. */
  put: script(
    '',
    putting,
    `
local ids = {}
for i = 1, #ARGV, 7 do
  local known = holderOf(ARGV[i + 5])
  if not known then
    local job = { priority = tonumber(ARGV[i + 1]), ttr = tonumber(ARGV[i + 3]), keep = tonumber(ARGV[i + 6]) }
    put(keys, ARGV[i], job, ARGV[i + 4], tonumber(ARGV[i + 2]), ARGV[i + 5])
  end
  ids[#ids + 1] = known or ARGV[i]
end
return ids
`
  ),

  /** Takes count and token. Returns for each job: id, priority, TTR, attempts, crashes, body, and the options. */
  claim: script(
    'allow-oom',
    `
local found = {}
for _, id in ipairs(redis.call('ZRANGE', keys.ready, 0, ARGV[1] - 1)) do
  local job = load(keys, id)
  job.attempts = job.attempts + 1
  move(keys, id, job, 'reserved', job.ttr, ARGV[2])
  for _, value in ipairs({
    id, job.priority, job.ttr, job.attempts, job.crashes, redis.call('HGET', keys.bodies, id), ${options}
  }) do found[#found + 1] = value end
end
return found
`
  ),

  /**
   * Takes id, token or '', and the new state. For `deleted`, it then takes the budget for results in bytes, and
   * optionally the result and 1 if that was dropped. Otherwise it takes the delay, the priority or '', the attempts to
   * refund, and the error if there is one. Returns 1 on success.
   */
  finish: script(
    'allow-oom',
    holding,
    removing,
    `
local id, token, state = ARGV[1], ARGV[2], ARGV[3]
local job = load(keys, id)
if not job or not isHeld(id, job, token) or (job.state == 'blocked' and state ~= 'deleted') then return 0 end
if state ~= 'deleted' then job.error = ARGV[7] or job.error end
if job.keep then
  ${finishing}
  local outcome, result = nil, ''
  if state == 'deleted' and token ~= '' then
    local given = ARGV[5] or ''
    local fits = trim(${resultsMax - 1}, ARGV[4] - ${finishedJobBytes} - #given)
    outcome, result = 'done', fits and given or ''
    job.isDropped = ARGV[6] == '1' or result ~= given or nil
  elseif state == 'deleted' or isOrphan(job) then
    outcome = 'cancelled'
  elseif state == 'buried' and job.runsAnyway then
    outcome = 'failed'
  end
  if outcome then
    finish(own, id, job, outcome, result)
    return 1
  end
  if (job.state == 'buried') ~= (state == 'buried') then countBuried(id, job, state == 'buried' and 1 or -1) end
end
if state == 'deleted' then
  remove(keys, id, job)
  return 1
end
if job.state == 'buried' then job.attempts, job.crashes = 0, 0 end
job.attempts = job.attempts - ARGV[6]
job.priority = tonumber(ARGV[5]) or job.priority
local delay = tonumber(ARGV[4])
move(keys, id, job, delay > 0 and 'delayed' or state, delay)
return 1
`
  ),

  /** Takes id, token, and the progress if there is one. Returns 1 on success. */
  extend: script(
    'allow-oom',
    holding,
    `
local job = load(keys, ARGV[1])
if not job or not isHeld(ARGV[1], job, ARGV[2]) then return 0 end
job.progress = ARGV[3] or job.progress
move(keys, ARGV[1], job, 'reserved', job.ttr, job.token)
return 1
`
  ),

  /** Returns the milliseconds until the next deadline or tick, or a value of {@link Swept}. */
  sweep: script(
    'allow-oom',
    `
local timed = { keys.delayed, keys.reserved }
-- If the clock was set back, clamp deadlines so that no job waits longer than its delay or TTR from now.
if now < tonumber(redis.call('GET', keys.clock) or 0) then
  for _, key in ipairs(timed) do
    for _, id in ipairs(redis.call('ZRANGE', key, 0, -1)) do
      redis.call('ZADD', key, 'LT', now + load(keys, id).wait, id)
    end
  end
  redis.call('SET', keys.clock, now)
end

local function finishes ()
  ${removing}
  ${finishing}
  return {
    removeExpired = function () trim(math.huge, math.huge) end,
    cancelOrphan = function (id, job)
      if not isOrphan(job) then return false end
      finish(own, id, job, 'cancelled', '')
      return true
    end
  }
end

local left, next = ${sweepJobsMax}, ${Swept.nothingWaits}
local function awaitFirst (key)
  local first = redis.call('ZRANGE', key, 0, 0, 'WITHSCORES')[2]
  if not first then return end
  local wait = math.max(0, first - now)
  next = next < 0 and wait or math.min(next, wait)
end

for _, key in ipairs(timed) do
  for _, id in ipairs(redis.call('ZRANGEBYSCORE', key, '-inf', now, 'LIMIT', 0, left)) do
    local job = load(keys, id)
    if job.state == 'reserved' then job.crashes, job.error = job.crashes + 1, ${JSON.stringify(expiredText)} end
    if not (job.parent and finishes().cancelOrphan(id, job)) then move(keys, id, job, 'ready') end
    left = left - 1
  end
  awaitFirst(key)
end
if redis.call('EXISTS', base .. 'finished', base .. 'due') == 0 then return next end
finishes().removeExpired()
${findingDue}
if #dueSchedules(1) > 0 then return ${Swept.schedulesAreDue} end
awaitFirst(base .. 'due')
return next
`
  ),

  /**
   * Takes ids. Returns for each unfinished job what `claim` does, and then its state, the milliseconds left, its last
   * error or '', and its parent's id or ''.
   */
  see: script(
    'no-writes',
    `
local found = {}
for _, id in ipairs(ARGV) do
  local job = load(keys, id)
  if job and not job.outcome then
    local isTimed = job.state == 'delayed' or job.state == 'reserved'
    local left = isTimed and math.max(0, redis.call('ZSCORE', keys[job.state], id) - now) or 0
    for _, value in ipairs({
      id, job.priority, job.ttr, job.attempts, job.crashes, redis.call('HGET', keys.bodies, id), ${options},
      job.state, left, job.error or '', (job.parent or ''):sub(1, 16)
    }) do found[#found + 1] = value end
  end
end
return found
`
  ),

  /** Returns the counts of delayed, ready, reserved, buried, blocked and failed jobs, and of all jobs and results. */
  countJobs: script(
    'no-writes',
    `
local counts = {}
for i, state in ipairs({ 'delayed', 'ready', 'reserved', 'buried', 'blocked' }) do
  counts[i] = redis.call('ZCARD', base .. state)
end
counts[6], counts[7] = redis.call('SCARD', base .. 'failed'), redis.call('HLEN', keys.jobs)
return counts
`
  ),

  ...flowScripts,
  ...scheduleScripts
} as const
